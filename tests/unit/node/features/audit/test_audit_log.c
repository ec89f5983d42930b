/* SPDX-License-Identifier: Apache-2.0 */
/* The audit log from the counter to the verifier, over a real store and on a clock that the test sets. */
#include <stdio.h>

#include "audit/queue.h"
#include "base/clock.h"
#include "dispatch/audit_calls.h"
#include "dispatch_fixture.h"
#include "features/audit/records.h"
#include "features/audit/service.h"
#include "features/audit/writer.h"
#include "formats/audit_verify.h"
#include "state/audit_gaps.h"

#define KIB UINT64_C(1024)
#define HOUR_MS UINT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)
#define APP 7u
#define APP_COUNT_MAX 16u
#define NAME_BYTES 1000u
#define PER_SEGMENT 3u /* Events with such a name. */
#define PAGE_COUNT_MAX 8u

static struct fixture node;
static struct state_status *status;
static struct audit_writer writer;

/* The responses of the last read, in the fixture's arena. */
static Novakms__V1__ReadAuditResponse pages[PAGE_COUNT_MAX];
static size_t page_count;

/* What the verifier has found. The sums are by application. */
static struct {
    struct audit_verifier verifier;
    uint64_t counts[APP_COUNT_MAX];
    uint64_t body_counts[APP_COUNT_MAX];
    uint64_t last_numbers[APP_COUNT_MAX];
    struct wallet signer;
    uint64_t gap_counts[AUDIT_GAP_FILTERED]; /* By cause, like the next. */
    struct audit_gap last_gaps[AUDIT_GAP_FILTERED];
    char problems[2048];
} found;

/* ---- The node ---- */

static uint64_t now_cb(void *ctx) {
    (void)ctx;
    return state_clock_unix_ms(&node.clock, clock_mono_ms());
}

static void set_clock(uint64_t elapsed_ms) {
    state_clock_init(&node.clock, FIXTURE_SKEW_MS, clock_mono_ms(), FIXTURE_NOW_MS + elapsed_ms);
}

static void open_node(uint64_t bytes_max) {
    fixture_open(&node);
    set_clock(0);
    const struct state_status_cfg cfg = { .url = "", .wallet = { { 0xaa } } };
    assert_ok(state_status_init(&status, &cfg));
    assert_ok(audit_init(&node.shared.audit, &(struct audit_cfg){ .now_unix_ms = now_cb }));
    audit_writer_init(&writer, &(struct audit_writer_cfg){ &node.shared, status, bytes_max });
}

static int close_node(void **state) {
    (void)state;
    audit_verifier_close(&found.verifier);
    audit_counter_close(&node.worker.counter);
    audit_writer_close(&writer);
    audit_close(&node.shared.audit);
    state_status_close(&status);
    fixture_close(&node);
    return 0;
}

/* Logs events of a kind that is not counted, and runs the writer. Rotations are by an instance. */
static void log_events(uint64_t app_id, enum audit_kind kind, unsigned count) {
    static const uint8_t name[NAME_BYTES] = { 'n' };
    const struct audit_event event = { .kind = kind,
                                       .app_id = app_id,
                                       .instance_id = kind == AUDIT_KEY_ROTATED ? 1 : 0,
                                       .name = { name, sizeof(name) } };
    for (unsigned i = 0; i < count; i++) {
        audit_add(node.shared.audit, &event);
    }
    audit_writer_write(&writer, false);
}

/* If set, the next walk over the log is interrupted after its first record by this many events of APP. */
static unsigned interrupting_count;

/* NOLINTBEGIN(bugprone-reserved-identifier, readability-identifier-naming) */
const struct audit_listed *__real_audit_walk_next(struct audit_walk *walk);
const struct audit_listed *__wrap_audit_walk_next(struct audit_walk *walk);
const struct audit_listed *__wrap_audit_walk_next(struct audit_walk *walk) {
    const struct audit_listed *listed = __real_audit_walk_next(walk);
    const unsigned count = interrupting_count;
    interrupting_count = 0;
    if (count > 0) {
        log_events(APP, AUDIT_SECRET_SET, count);
    }
    return listed;
}
/* NOLINTEND(bugprone-reserved-identifier, readability-identifier-naming) */

static uint64_t live_bytes(void) {
    struct audit_walk walk = { .kv = node.shared.kv, .now_unix_ms = now_cb(NULL) };
    uint64_t bytes = 0;
    for (const struct audit_listed *at = audit_walk_next(&walk); at != NULL;
         at = audit_walk_next(&walk)) {
        bytes += at->bytes;
    }
    return bytes;
}

static void delete_record(struct span key) {
    const struct store_write write = {
        .app_id = STORE_AUDIT_ID, .key = key, .now_unix_ms = now_cb(NULL), .was_here = true
    };
    struct store_written written;
    assert_ok(state_store_delete(node.shared.kv, &write, &written));
}

static void rotate_secret(void) {
    static const uint8_t secret[GENERATION_SECRET_BYTES] = { 4, 5, 6 };
    static struct generation_list chain;
    const struct rotation_progress alone = { .voter_count = 1, .holder_count = 1 };
    struct status why = { 0 };
    struct rotation *rotation = keys_rotation_lock(node.shared.keys, node.master.hash);
    assert_non_null(rotation);
    chain = rotation->chain;
    rotation_note_chain(rotation, &chain);
    assert_ok(rotation_prepare(rotation, 1, secret, &why));
    chain.at[chain.count++] = rotation_pending(rotation)->entry;
    rotation_note_progress(rotation, chain.at[0].hash, &alone);
    rotation_note_chain(rotation, &chain);
    keys_rotation_unlock(node.shared.keys, rotation);
}

static struct wallet signer_of(uint32_t generation) {
    struct wallet signer = { 0 };
    assert_ok(keys_signer_address(node.shared.keys, node.master.hash, generation, &signer));
    return signer;
}

/* ---- The reader ---- */

/* Returns the page that follows pages[idx - 1]. */
static Novakms__V1__ReadAuditResponse fetch(size_t idx, ProtobufCBinaryData changed_after) {
    Novakms__V1__ReadAuditRequest in = NOVAKMS__V1__READ_AUDIT_REQUEST__INIT;
    Novakms__V1__ReadAuditResponse out = NOVAKMS__V1__READ_AUDIT_RESPONSE__INIT;
    struct dispatch_call call = { .caller = &node.caller,
                                  .arena = &node.arena,
                                  .now_unix_ms = now_cb(NULL) };
    in.read_id = fixture_text("0123456789abcdef");
    in.after = idx == 0 ? in.after : pages[idx - 1].next;
    in.changed_after = changed_after;
    assert_int_equal(audit_read_log(&node.worker, &call, status, &in, &out), DISPATCH_ANSWERED);
    return out;
}

static RC event_cb(void *ctx, const struct audit_seen *seen) {
    (void)ctx;
    assert_true(seen->app_id < APP_COUNT_MAX);
    found.counts[seen->app_id] += seen->count;
    found.body_counts[seen->app_id] += seen->has_body ? seen->count : 0;
    found.last_numbers[seen->app_id] = seen->number;
    return OK;
}

static void problem_cb(void *ctx, const char *text) {
    const size_t len = strlen(found.problems);
    (void)ctx;
    const size_t text_len = strlen(text);
    if (len + text_len + 2 > sizeof(found.problems)) {
        fail_msg("too many problems: %s", found.problems);
        return;
    }
    memcpy(found.problems + len, text, text_len);
    memcpy(found.problems + len + text_len, "\n", 2);
}

static void gap_cb(void *ctx, const struct audit_gap *gap) {
    (void)ctx;
    found.gap_counts[gap->cause]++;
    found.last_gaps[gap->cause] = *gap;
}

/* Verifies an export of the pages that the digits name, against the newest generation's signer. */
static void verify(struct span digits) {
    static uint8_t bytes[PAGE_COUNT_MAX * 160 * KIB];
    struct writer w = { bytes, 0, sizeof(bytes) };
    for (size_t i = 0; i < digits.len; i++) {
        const ProtobufCBinaryData page = pages[digits.ptr[i] - '0'].page;
        assert_ok(write_u32(&w, (uint32_t)page.len));
        assert_ok(write_span(&w, (struct span){ page.data, page.len }));
    }
    audit_verifier_close(&found.verifier);
    memset(&found, 0, sizeof(found));
    found.signer = signer_of(keys_generation_newest(node.shared.keys, node.master.hash));
    found.verifier.cfg = (struct audit_verifier_cfg){
        .signers = &found.signer,
        .signer_count = 1,
        .gap = gap_cb,
        .event = event_cb,
        .problem = problem_cb,
    };
    assert_ok(audit_verify(&found.verifier, writer_span(&w)));
}

/* Reads and verifies the whole log. App 0 is KMSRegistry's owner. */
static void read_as(uint64_t app_id) {
    node.caller.app_id = app_id;
    arena_reset(&node.arena);
    for (page_count = 0; page_count == 0 || pages[page_count - 1].next.len > 0; page_count++) {
        assert_true(page_count < PAGE_COUNT_MAX);
        pages[page_count] = fetch(page_count, (ProtobufCBinaryData){ 0 });
    }
    verify((struct span){ (const uint8_t *)"01234567", page_count });
}

/* Reads and verifies the changes since the last read, which had pages[0], as `audit --follow` does. */
static void follow(void) {
    static uint8_t bytes[160 * KIB];
    struct writer w = { bytes, 0, sizeof(bytes) };
    pages[0] = fetch(0, pages[0].position);
    assert_int_equal(pages[0].next.len, 0);
    assert_ok(write_u32(&w, (uint32_t)pages[0].page.len));
    assert_ok(write_span(&w, (struct span){ pages[0].page.data, pages[0].page.len }));
    found.verifier.cfg.allows_partial = true;
    assert_ok(audit_verify(&found.verifier, writer_span(&w)));
}

static void read_intact_as(uint64_t app_id) {
    read_as(app_id);
    assert_string_equal(found.problems, "");
}

#define assert_problem(text) assert_non_null(strstr(found.problems, text))

/* ---- Tests ---- */

static void test_repeats_are_counted_once_across_periods(void **state) {
    (void)state;
    open_node(1024 * KIB);
    assert_ok(audit_counter_init(&node.worker.counter));
    /* The pause is long enough for the counter to forget the path. */
    static const unsigned calls_by_period[] = { 5, 1, 0, 0, 0, 3 };
    for (size_t period = 0; period < TEST_ROWS(calls_by_period); period++) {
        for (unsigned i = 0; i < calls_by_period[period]; i++) {
            dispatch_audit_use(&node.worker, fixture_call(&node), AUDIT_PATH_DERIVED, SPAN_LIT("p"),
                               0);
            audit_collect(node.shared.audit, node.worker.counter, false);
        }
        audit_collect(node.shared.audit, node.worker.counter, true);
        audit_writer_write(&writer, false);
    }
    read_intact_as(APP);
    assert_int_equal(found.counts[APP], 9);
    assert_int_equal(found.last_numbers[APP], 5);
}

static void test_every_page_of_a_read_is_needed_in_order(void **state) {
    (void)state;
    open_node(4096 * KIB);
    log_events(APP - 1, AUDIT_SECRET_SET, 1);
    log_events(APP, AUDIT_SECRET_SET, 240);
    log_events(APP + 1, AUDIT_SECRET_SET, 1);
    read_intact_as(0);
    assert_int_equal(found.counts[APP], 240);
    assert_int_equal(found.body_counts[APP], 0);
    read_intact_as(APP);
    assert_int_equal(page_count, 3);
    assert_int_equal(found.body_counts[APP], 240);
    assert_int_equal(found.counts[APP - 1] + found.counts[APP + 1], 0);

    verify(SPAN_LIT("12"));
    assert_problem("page 1 does not follow");
    verify(SPAN_LIT("02"));
    assert_problem("page 2 does not follow");
    verify(SPAN_LIT("01"));
    assert_problem("the last page is missing");
    verify(SPAN_LIT("021"));
    assert_problem("page 3 does not follow");
    verify(SPAN_LIT("0122"));
    assert_problem("page 4 does not follow");
    assert_int_equal(found.counts[APP], 240);
}

/* Whoever may read the log can have the node sign any number of pages with the same read id. */
static void test_an_exporter_cannot_hide_events_with_other_pages(void **state) {
    (void)state;
    open_node(4096 * KIB);
    log_events(APP, AUDIT_SECRET_SET, 120);
    read_intact_as(APP);
    assert_int_equal(page_count, 2);
    pages[2] = fetch(1, pages[0].position);
    verify(SPAN_LIT("02"));
    assert_true(found.counts[APP] < 120);
    assert_problem("page 2 has only the changes since an earlier read");

    set_clock(DAY_MS);
    log_events(APP, AUDIT_SECRET_DELETED, 1);
    pages[0] = fetch(0, (ProtobufCBinaryData){ 0 });
    verify(SPAN_LIT("01"));
    assert_int_equal(found.counts[APP], 120);
    assert_in_range(found.verifier.read_unix_ms, FIXTURE_NOW_MS, FIXTURE_NOW_MS + DAY_MS - 1);
}

static void test_a_gap_in_the_store_is_named(void **state) {
    (void)state;
    open_node(1024 * KIB);
    log_events(APP, AUDIT_SECRET_SET, 3 * PER_SEGMENT);
    struct audit_walk walk = { .kv = node.shared.kv, .now_unix_ms = now_cb(NULL) };
    assert_non_null(audit_walk_next(&walk));
    const struct audit_listed *second = audit_walk_next(&walk);
    assert_non_null(second);
    delete_record(audit_key_span(&second->key));
    read_as(APP);
    assert_int_equal(found.verifier.problem_count, 1);
    assert_problem("events 4 to 6 of chain ");
    assert_problem("of app 7 are missing: the node did not have them");
    assert_int_equal(found.counts[APP], 2 * PER_SEGMENT);
}

static void test_an_unreadable_last_segment_is_named(void **state) {
    (void)state;
    static const uint8_t garbage[64] = { 1 };
    open_node(1024 * KIB);
    log_events(APP, AUDIT_SECRET_SET, 2 * PER_SEGMENT);
    struct audit_walk walk = { .kv = node.shared.kv, .now_unix_ms = now_cb(NULL) };
    assert_non_null(audit_walk_next(&walk));
    const struct audit_listed *last = audit_walk_next(&walk);
    assert_non_null(last);
    const struct store_write write = { .app_id = STORE_AUDIT_ID,
                                       .key = audit_key_span(&last->key),
                                       .ciphertext = { garbage, sizeof(garbage) },
                                       .now_unix_ms = now_cb(NULL),
                                       .was_here = true };
    struct store_written written;
    assert_ok(state_store_put(node.shared.kv, &write, &written));
    read_as(APP);
    assert_int_equal(found.verifier.problem_count, 1);
    assert_problem("events 4 and later of chain ");
    assert_problem("of app 7 are in a segment that the node cannot read");
    assert_int_equal(found.counts[APP], PER_SEGMENT);
}

/* The open segment is the last record of the walk's first step. It fills up, and another segment begins, before
 * the second step. */
static void test_following_misses_no_event_that_is_written_during_a_read(void **state) {
    (void)state;
    const unsigned before = (STATE_STORE_LIST_STEP - 1) * PER_SEGMENT + 1;
    open_node(8192 * KIB);
    log_events(APP, AUDIT_SECRET_SET, before);
    log_events(APP + 1, AUDIT_SECRET_SET, 1);
    read_intact_as(0);
    interrupting_count = PER_SEGMENT;
    follow();
    assert_int_equal(interrupting_count, 0);
    follow();
    assert_string_equal(found.problems, "");
    assert_int_equal(found.counts[APP], before + PER_SEGMENT);
}

static void test_events_expire_by_their_lane(void **state) {
    (void)state;
    open_node(1024 * KIB);
    log_events(APP, AUDIT_SECRET_SET, 1);
    log_events(0, AUDIT_BACKUP_TAKEN, 1);
    set_clock(31 * DAY_MS - HOUR_MS);
    log_events(0, AUDIT_BACKUP_TAKEN, 2);
    read_intact_as(0);
    assert_int_equal(found.counts[0], 3);
    set_clock(31 * DAY_MS + HOUR_MS);
    read_intact_as(0);
    assert_int_equal(found.counts[0], 2);
    assert_int_equal(found.gap_counts[AUDIT_GAP_SHORTENED], 1);
    set_clock(400 * DAY_MS - HOUR_MS);
    read_intact_as(0);
    assert_int_equal(found.counts[0], 0);
    assert_int_equal(found.counts[APP], 1);
    set_clock(400 * DAY_MS + HOUR_MS);
    read_intact_as(0);
    assert_int_equal(found.verifier.chain_count, 0);
}

static void test_a_full_log_shrinks_only_the_largest_applications(void **state) {
    (void)state;
    const unsigned large = 8 * PER_SEGMENT; /* Just within the limit of one stream. */
    open_node(128 * KIB);
    log_events(APP, AUDIT_SECRET_SET, PER_SEGMENT);
    log_events(0, AUDIT_VOTER_ADDED, large);
    log_events(0, AUDIT_BACKUP_TAKEN, large);
    log_events(1, AUDIT_SECRET_SET, large);
    audit_writer_trim(&writer);
    read_intact_as(0);
    assert_int_equal(found.gap_counts[AUDIT_GAP_SHORTENED], 0);

    for (uint64_t app_id = 2; app_id <= 4; app_id++) {
        log_events(app_id, AUDIT_SECRET_SET, large);
    }
    assert_true(live_bytes() > 128 * KIB);
    audit_writer_trim(&writer);
    assert_in_range(live_bytes(), 96 * KIB, 128 * KIB);
    read_intact_as(0);
    assert_int_equal(found.counts[0], 2 * large);
    assert_int_equal(found.counts[APP], PER_SEGMENT);
    for (uint64_t app_id = 1; app_id <= 4; app_id++) {
        assert_in_range(found.counts[app_id], PER_SEGMENT + 1, large - 1);
        assert_int_equal(found.last_numbers[app_id], large);
    }

    /* A lane of the cluster displaces only its own events. */
    log_events(0, AUDIT_BACKUP_TAKEN, large);
    audit_writer_trim(&writer);
    read_intact_as(0);
    assert_int_equal(found.counts[0], 2 * large);
    assert_int_equal(found.gap_counts[AUDIT_GAP_SHORTENED], 5);
}

/* Leaves tombstones, as trimming a flood does, until the log has more than `bytes`. */
static void add_tombstones(uint64_t bytes) {
    struct store_stats stats = { 0 };
    for (uint64_t i = 0; stats.bytes <= bytes; i++) {
        const struct audit_key key =
            audit_key_of(&(struct audit_head){ .app_id = 1, .first = i }, 1);
        delete_record(audit_key_span(&key));
        store_app_stats(state_store_lock(node.shared.kv), STORE_AUDIT_ID, &stats);
        state_store_unlock(node.shared.kv, false);
    }
}

static void test_the_tombstones_of_a_flood_delay_only_the_flood(void **state) {
    (void)state;
    const unsigned flood = 4 * PER_SEGMENT;
    open_node(128 * KIB);
    log_events(0, AUDIT_BACKUP_TAKEN, flood);
    log_events(1, AUDIT_SECRET_SET, flood);
    add_tombstones(256 * KIB);
    log_events(1, AUDIT_SECRET_SET, 1);
    log_events(APP, AUDIT_SECRET_SET, 1);
    log_events(0, AUDIT_BACKUP_TAKEN, 1);
    read_intact_as(0);
    assert_int_equal(found.counts[0], flood + 1);
    assert_int_equal(found.counts[1], flood);
    assert_int_equal(found.counts[APP], 1);

    audit_writer_trim(&writer);
    read_intact_as(1);
    assert_int_equal(found.gap_counts[AUDIT_GAP_DELAYED], 1);

    set_clock(DAY_MS);
    audit_writer_write(&writer, false);
    add_tombstones(384 * KIB);
    log_events(APP, AUDIT_SECRET_SET, 1);
    log_events(0, AUDIT_BACKUP_TAKEN, 1);
    read_intact_as(0);
    assert_int_equal(found.counts[0], flood + 2);
    assert_int_equal(found.counts[1], flood + 1);
    assert_int_equal(found.counts[APP], 1);
}

static void test_a_chain_is_verified_across_a_rotation(void **state) {
    (void)state;
    open_node(1024 * KIB);
    log_events(APP, AUDIT_SECRET_SET, PER_SEGMENT + 1);
    read_intact_as(APP);
    rotate_secret();
    verify(SPAN_LIT("0"));
    assert_problem("page 1 is not signed by");

    log_events(APP, AUDIT_SECRET_SET, PER_SEGMENT);
    read_intact_as(APP);
    assert_int_equal(found.body_counts[APP], 2 * PER_SEGMENT + 1);
    assert_int_equal(found.verifier.chain_count, 1);
    for (uint32_t generation = 0; generation <= 1; generation++) {
        const struct wallet expected = signer_of(generation);
        struct wallet named = { 0 };
        assert_true(audit_summary_signer(&found.verifier.first.summary, generation, &named));
        assert_true(wallet_equal(&named, &expected));
    }
}

static void test_instances_never_shrink_the_lane_of_an_owner(void **state) {
    (void)state;
    const unsigned large = 8 * PER_SEGMENT;
    open_node(128 * KIB);
    log_events(APP, AUDIT_SECRET_SET, large);
    log_events(APP, AUDIT_KEY_ROTATED, 1);
    for (uint64_t app_id = 1; app_id <= 5; app_id++) {
        log_events(app_id, AUDIT_KEY_ROTATED, 2 * large);
    }
    audit_writer_trim(&writer);
    assert_in_range(live_bytes(), 96 * KIB, 128 * KIB);
    read_intact_as(APP);
    assert_int_equal(found.counts[APP], large + 1);
    assert_int_equal(found.gap_counts[AUDIT_GAP_TRIMMED], 0);

    read_intact_as(1);
    assert_int_equal(found.gap_counts[AUDIT_GAP_TRIMMED], 1);
    const struct audit_gap *gap = &found.last_gaps[AUDIT_GAP_TRIMMED];
    assert_true(audit_filter_meets(&(struct audit_filter){ .kinds = SPAN_LIT("key") }, gap));
    assert_false(audit_filter_meets(&(struct audit_filter){ .kinds = SPAN_LIT("secret") }, gap));
    assert_false(audit_filter_meets(&(struct audit_filter){ .app_id = APP }, gap));
    assert_false(audit_filter_meets(
        &(struct audit_filter){ .since_unix_ms = FIXTURE_NOW_MS + DAY_MS }, gap));
}

static void test_a_loss_begins_at_the_newest_restored_backup(void **state) {
    (void)state;
    static const uint8_t hold[REPLICA_HOLD_BYTES] = { [REPLICA_HOLD_BYTES - 1] = 1 };
    const struct audit_gap *gap = &found.last_gaps[AUDIT_GAP_DATA_LOST];
    open_node(1024 * KIB);
    const struct state_own own = { &node.shared, node.master.hash, FIXTURE_NOW_MS };
    assert_ok(audit_gaps_note_loss(&own, hold, FIXTURE_NOW_MS - DAY_MS));
    assert_ok(audit_gaps_note_loss(&own, hold, FIXTURE_NOW_MS - 2 * DAY_MS));
    assert_ok(audit_gaps_note_loss(&own, hold, 0));
    read_intact_as(APP);
    assert_int_equal(found.gap_counts[AUDIT_GAP_DATA_LOST], 1);
    assert_in_range(gap->from_unix_ms, FIXTURE_NOW_MS - DAY_MS - HOUR_MS, FIXTURE_NOW_MS - DAY_MS);
    assert_int_equal(gap->to_unix_ms, FIXTURE_NOW_MS);

    /* This is all that 0.2.0 records of a loss. */
    assert_ok(state_own_put(&own, SPAN_LIT("data/lost"), SPAN_LIT("1")));
    read_intact_as(APP);
    assert_int_equal(found.gap_counts[AUDIT_GAP_DATA_LOST], 2);
    set_clock(401 * DAY_MS);
    read_intact_as(APP);
    assert_int_equal(found.gap_counts[AUDIT_GAP_DATA_LOST], 0);
}

#define TEST(name) cmocka_unit_test_teardown(name, close_node)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(test_repeats_are_counted_once_across_periods),
        TEST(test_every_page_of_a_read_is_needed_in_order),
        TEST(test_an_exporter_cannot_hide_events_with_other_pages),
        TEST(test_a_gap_in_the_store_is_named),
        TEST(test_an_unreadable_last_segment_is_named),
        TEST(test_following_misses_no_event_that_is_written_during_a_read),
        TEST(test_events_expire_by_their_lane),
        TEST(test_a_full_log_shrinks_only_the_largest_applications),
        TEST(test_the_tombstones_of_a_flood_delay_only_the_flood),
        TEST(test_instances_never_shrink_the_lane_of_an_owner),
        TEST(test_a_loss_begins_at_the_newest_restored_backup),
        TEST(test_a_chain_is_verified_across_a_rotation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

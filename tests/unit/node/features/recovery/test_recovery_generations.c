/* SPDX-License-Identifier: Apache-2.0 */
/* Shares and recovery of a master secret that has been rotated. */
#define _GNU_SOURCE
#include "keys/generations.h"
#include "novakmsctl/commands/recovery/share_file.h"
#include "recovery_fixture.h"
#include "wire/frame.h"

#define CONTRACT ((struct wallet){ { 0x55 } })

static struct desk before; /* The node that rotates. */
static struct desk after;  /* A node that lacks the secrets. */
static struct generation_list chain;
static struct home homes[3][COUNT]; /* By generation and custodian. */
static struct home spare[COUNT];
static struct recovery_given given;
static struct status why;

/* ---- Rotating ---- */

static struct rotation *lock(struct desk *d) {
    struct rotation *rotation = keys_rotation_lock(d->f.shared.keys, d->f.master.hash);
    assert_non_null(rotation);
    return rotation;
}

static void read_chain(struct desk *d) {
    struct rotation *rotation = lock(d);
    rotation_note_chain(rotation, &chain);
    keys_rotation_unlock(d->f.shared.keys, rotation);
}

/* The new secret is `seed` followed by zeros. */
static struct generation_entry prepare(uint8_t seed) {
    const uint8_t secret[GENERATION_SECRET_BYTES] = { seed };
    struct rotation *rotation = lock(&before);
    assert_ok(rotation_prepare(rotation, (uint32_t)chain.count + 1, secret, &why));
    const struct rotation_held *pending = rotation_pending(rotation);
    const struct generation_entry none = { 0 };
    const struct generation_entry entry = pending == NULL ? none : pending->entry;
    keys_rotation_unlock(before.f.shared.keys, rotation);
    return entry;
}

static void append(struct generation_entry entry) {
    const struct rotation_progress progress = { .voter_count = 1, .holder_count = 1 };
    struct rotation *rotation = lock(&before);
    rotation_note_progress(rotation, entry.hash, &progress);
    keys_rotation_unlock(before.f.shared.keys, rotation);
    chain.at[chain.count++] = entry;
    read_chain(&before);
}

static void abandon(struct generation_entry entry) {
    struct rotation *rotation = lock(&before);
    assert_ok(rotation_abandon(rotation, entry.hash, &why));
    keys_rotation_unlock(before.f.shared.keys, rotation);
}

static void fetch_all(bool is_pending, struct home *out) {
    for (uint32_t i = 0; i < COUNT; i++) {
        fetch_share(&before, i + 1, is_pending, &out[i]);
        out[i].number = i + 1;
    }
}

/* Rotates twice, to the secrets with the seeds 1 and 2. `after` has only generation 0. */
static int setup(void **state) {
    (void)state;
    chain.count = 0;
    desk_open_with(&before, NEEDED, 1, CONTRACT);
    desk_open_with(&after, NEEDED, 1, CONTRACT);
    read_chain(&before);
    fetch_all(false, homes[0]);
    for (uint8_t generation = 1; generation <= 2; generation++) {
        append(prepare(generation));
        fetch_all(false, homes[generation]);
    }
    return 0;
}

static int teardown(void **state) {
    (void)state;
    desk_close(&before);
    desk_close(&after);
    return 0;
}

/* ---- Recovering ---- */

static void lose_everything(void) {
    forget_secret(&after);
    read_chain(&after);
    assert_true(begin_wait(&after, &before, 0, &why));
}

/* Does what core/bootstrap and its driver do with a recovered generation 0. */
static void adopt(void) {
    uint8_t secret[KDF_MASTER_BYTES];
    assert_true(recovery_take(after.recovery, before.f.master.hash));
    assert_true(keys_ring_copy(after.f.shared.keys, before.f.master.hash, secret));
    assert_memory_equal(secret, before.f.master.secret, sizeof(secret));
    state_status_set_master_hash(after.status, before.f.master.hash);
    recovery_end_wait(after.recovery);
}

/* Checks that `after` uses exactly the generations up to `newest`, with the right secrets. */
static void assert_uses(uint32_t newest) {
    struct keys_ring *keys = after.f.shared.keys;
    assert_int_equal(keys_generation_newest(keys, after.f.master.hash), newest);
    for (uint32_t number = 1; number <= newest; number++) {
        uint8_t hash[KEYS_HASH_BYTES];
        uint8_t secret[KDF_MASTER_BYTES];
        const uint8_t expected[KDF_MASTER_BYTES] = { (uint8_t)number };
        assert_true(keys_generation_hash(keys, after.f.master.hash, number, hash));
        assert_true(keys_ring_copy(keys, hash, secret));
        assert_memory_equal(secret, expected, sizeof(secret));
    }
    const struct rotation *rotation = lock(&after);
    assert_int_equal(rotation->own.held_count, newest);
    keys_rotation_unlock(keys, rotation);
}

static struct recovery_view view_of(struct desk *d) {
    struct recovery_view view;
    recovery_view(d->recovery, 0, &view);
    return view;
}

static void assert_refused(uint32_t number, const struct home *home, const char *message) {
    assert_false(give(&after, number, home, &given, &why));
    assert_non_null(strstr(why.text, message));
}

static struct span hash_of(const struct generation_entry *entry) {
    return (struct span){ entry->hash, sizeof(entry->hash) };
}

static void test_marks_are_per_secret(void **state) {
    (void)state;
    struct recovery_share share = { .text = spare[0].text, .is_pending = true };
    struct store_stats stats;
    assert_false(recovery_fetch(before.recovery, 1, &share, &why));
    assert_non_null(strstr(why.text, "no rotation is waiting"));
    assert_false(confirm(&before, 1, homes[1][0].share, SPAN_EMPTY, &why));
    assert_true(confirm(&before, 1, homes[2][0].share, SPAN_EMPTY, &why));
    assert_false(confirm(&before, 1, homes[2][0].share, SPAN_LIT("short"), &why));
    assert_int_equal(why.code, STATUS_INVALID_ARGUMENT);
    assert_int_equal(recovery_fetched(before.recovery, chain.at[1].hash), 1);
    assert_int_equal(recovery_fetched(before.recovery, chain.at[0].hash), 0);
    assert_int_equal(recovery_fetched(before.recovery, before.f.master.hash), 0);
    for (uint8_t seed = 10; seed < 30; seed++) {
        const struct generation_entry entry = prepare(seed);
        assert_int_equal(recovery_fetched(before.recovery, entry.hash), 0);
        fetch_share(&before, 3, true, &spare[2]);
        assert_true(confirm(&before, 3, spare[2].share, hash_of(&entry), &why));
        assert_int_equal(recovery_fetched(before.recovery, entry.hash), 4);
        assert_int_equal(view_of(&before).fetched_pending, 4);
        assert_int_equal(view_of(&before).fetched, 1);
        abandon(entry);
    }
    state_store_stats(before.f.shared.kv, &stats);
    assert_int_equal(stats.key_count, 2);
}

static void test_newest_shares_recover_all(void **state) {
    (void)state;
    lose_everything();
    assert_gives(&after, 1, &homes[2][0], 1, false);
    assert_gives(&after, 2, &homes[1][1], 1, false);
    assert_gives(&after, 3, &homes[0][2], 1, false);
    assert_false(recovery_take(after.recovery, before.f.master.hash));
    assert_gives(&after, 0, &homes[2][1], 2, true);
    assert_uses(2);
    adopt();
    assert_true(view_of(&after).is_data_held);
    assert_int_equal(view_of(&after).collecting, 0);
    assert_refused(3, &homes[2][2], "not waiting for shares");
}

static void test_lost_texts(void **state) {
    (void)state;
    lose_everything();
    homes[2][0].text[0] = '\0';
    homes[2][2].text[0] = '\0';
    assert_gives(&after, 1, &homes[2][0], 1, false);
    assert_gives(&after, 1, &homes[1][0], 1, false);
    assert_gives(&after, 3, &homes[2][2], 2, true);
    assert_uses(2);
    adopt();
}

/* The share of generation 2 arrives first, and survives two recoveries from older shares. */
static void test_older_shares_are_not_enough(void **state) {
    (void)state;
    lose_everything();
    for (uint32_t generation = 3; generation > 0; generation--) {
        assert_gives(&after, 1, &homes[generation - 1][0], 1, false);
    }
    assert_true(give(&after, 2, &homes[0][1], &given, &why));
    assert_true(given.is_recovered);
    assert_int_equal(given.missing_generation, 2);
    adopt();
    const struct recovery_view first = view_of(&after);
    assert_int_equal(first.collecting, 2);
    assert_int_equal(first.given, 1);
    assert_refused(3, &homes[0][2], "generation 0, which this node already has");
    assert_true(give(&after, 2, &homes[1][1], &given, &why));
    assert_int_equal(given.generation, 1);
    assert_int_equal(given.missing_generation, 2);
    assert_true(give(&after, 3, &homes[2][2], &given, &why));
    assert_int_equal(given.missing_generation, 0);
    assert_uses(2);
    const struct recovery_view last = view_of(&after);
    assert_memory_equal(first.hold, last.hold, sizeof(last.hold));
}

static void test_running_cluster_starts_no_hold(void **state) {
    (void)state;
    read_chain(&after);
    recovery_note_version(after.recovery, true);
    assert_int_equal(view_of(&after).collecting, 0);
    assert_refused(1, &homes[2][0], "not waiting for shares");
    recovery_note_version(after.recovery, false);
    homes[0][0].text[0] = '\0';
    assert_refused(1, &homes[0][0], "generation 0, which this node already has");
    assert_gives(&after, 1, &homes[2][0], 1, false);
    recovery_note_version(after.recovery, false);
    homes[2][1].text[0] = '\0';
    assert_gives(&after, 2, &homes[2][1], 2, true);
    assert_uses(2);
    assert_false(recovery_take(after.recovery, before.f.master.hash));
    assert_false(view_of(&after).is_data_held);
}

static void test_skipped_generation_can_return(void **state) {
    (void)state;
    read_chain(&after);
    struct rotation *rotation = lock(&after);
    assert_ok(rotation_skip(rotation, 1, chain.at[0].hash, &why));
    assert_ok(rotation_skip(rotation, 2, chain.at[1].hash, &why));
    keys_rotation_unlock(after.f.shared.keys, rotation);
    assert_int_equal(view_of(&after).generations.missing, 0);
    assert_gives(&after, 1, &homes[2][0], 1, false);
    assert_gives(&after, 2, &homes[2][1], 2, true);
    assert_uses(2);
}

static void test_shares_that_are_not_on_chain(void **state) {
    (void)state;
    const struct generation_entry abandoned = prepare(30);
    fetch_all(true, spare);
    abandon(abandoned);
    append(prepare(3));
    lose_everything();
    char *lineage = strstr(spare[1].text, "\nparent-of-3");
    assert_non_null(lineage);
    *(lineage == NULL ? spare[1].text : lineage) = '\0';
    assert_gives(&after, 1, &spare[0], 1, false);
    assert_refused(2, &spare[1], "a secret that is not on chain");
    assert_false(recovery_take(after.recovery, before.f.master.hash));
    assert_true(give(&after, 1, &spare[0], &given, &why));
    assert_true(given.is_recovered);
    assert_int_equal(given.missing_generation, 3);
    assert_uses(2);
    adopt();
    assert_int_equal(view_of(&after).collecting, 1);
}

static void test_contract_must_match(void **state) {
    (void)state;
    const struct wallet contracts[] = { { { 0 } }, { { 0x66 } }, { { 0x55 } } };
    const char *const messages[] = {
        "has no KMSGenerations contract; start nodes of a version that has 0x55",
        "has another KMSGenerations contract", "has not read"
    };
    for (size_t i = 0; i < 3; i++) {
        desk_close(&after);
        desk_open_with(&after, NEEDED, 1, contracts[i]);
        forget_secret(&after);
        assert_true(begin_wait(&after, &before, 0, &why));
        assert_refused(1, &homes[2][0], messages[i]);
        assert_int_equal(view_of(&after).wrong, 0);
    }
}

/* Generation 0 must not be used alone if its successors could not be stored. */
static void test_full_ring_loses_nothing(void **state) {
    (void)state;
    const uint8_t *hash = after.f.master.hash;
    struct rotation *rotation = lock(&after);
    const struct rotation_vault vault = rotation->vault;
    size_t count = 0;
    while (vault.add(vault.ctx, after.f.master.secret)) {
        count++;
    }
    keys_rotation_unlock(after.f.shared.keys, rotation);
    lose_everything();
    assert_gives(&after, 1, &homes[2][0], 1, false);
    assert_refused(2, &homes[2][1], "has kept the share");
    assert_false(recovery_take(after.recovery, hash));
    for (; count > 0; count--) {
        vault.drop(vault.ctx, hash);
    }
    assert_gives(&after, 2, &homes[2][1], 2, true);
    assert_uses(2);
    adopt();
}

static void test_longest_lineage_fits_a_request(void **state) {
    (void)state;
    static struct ctl_share_file file;
    while (chain.count < GENERATION_MAX) {
        append(prepare((uint8_t)(chain.count + 1)));
    }
    fetch_all(false, spare);
    lose_everything();
    for (uint32_t i = 0; i < NEEDED; i++) {
        assert_ok(
            share_text_read_lineage(span_str(spare[i].text), &file.fields, &file.lineage, &why));
        assert_memory_equal(&file.lineage, &chain, sizeof(chain));
        ctl_share_file_abridge(&file);
        assert_in_range(strlen(file.text), 1, FRAME_BYTES_MAX_UNAUTHENTICATED / 2);
        memcpy(spare[i].text, file.text, sizeof(file.text));
        assert_gives(&after, i + 1, &spare[i], i + 1, i + 1 == NEEDED);
    }
    assert_uses(GENERATION_MAX);
    adopt();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_marks_are_per_secret, setup, teardown),
        cmocka_unit_test_setup_teardown(test_newest_shares_recover_all, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lost_texts, setup, teardown),
        cmocka_unit_test_setup_teardown(test_older_shares_are_not_enough, setup, teardown),
        cmocka_unit_test_setup_teardown(test_running_cluster_starts_no_hold, setup, teardown),
        cmocka_unit_test_setup_teardown(test_skipped_generation_can_return, setup, teardown),
        cmocka_unit_test_setup_teardown(test_shares_that_are_not_on_chain, setup, teardown),
        cmocka_unit_test_setup_teardown(test_contract_must_match, setup, teardown),
        cmocka_unit_test_setup_teardown(test_full_ring_loses_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(test_longest_lineage_fits_a_request, setup, teardown),
    };
    return cmocka_run_group_tests_name("recovery_generations", tests, NULL, NULL);
}

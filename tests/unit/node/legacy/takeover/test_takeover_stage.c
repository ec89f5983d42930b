/* SPDX-License-Identifier: Apache-2.0 */
/* Snapshots of old nodes become applications' data: in any order, without replacing a wallet, and never over
 * what an application has written since. */
#include <inttypes.h>
#include <stdio.h>

#include "auth_base/rules.h"
#include "base/hex.h"
#include "crypto/aes_gcm.h"
#include "crypto/eth.h"
#include "crypto/sha256.h"
#include "dispatch_fixture.h"
#include "takeover/bookkeeping.h"
#include "takeover/settle.h"
#include "takeover/stage.h"

#define APP 7
#define VERSION_COUNT 4

struct world {
    struct fixture f;
    struct takeover_stored_records stored_records;
    struct takeover_staged staged;   /* Of the last snapshot. */
    struct takeover_settled settled; /* Of the last settle(). */
};

static void open_world(struct world *w) {
    fixture_open(&w->f);
    w->stored_records = (struct takeover_stored_records){ .shared = &w->f.shared,
                                                          .keys = w->f.worker.keys,
                                                          .now_unix_ms = FIXTURE_NOW_MS };
    arena_init(&w->stored_records.arena, (size_t)1 << 20);
}

static void close_world(struct world *w) {
    arena_close(&w->stored_records.arena);
    fixture_close(&w->f);
}

/* ---- Earlier nodes ---- */

/* A version by its writers' counts, the time before now, and its value; NULL: it is deleted. */
struct version {
    const char *key;
    uint64_t counts[2];
    uint64_t age_ms;
    uint64_t ttl_ms;
    const char *value;
};

/* As an earlier node seals it: the same bytes each time, so that it is the same version. */
static struct span seal(struct world *w, const char *value, uint8_t *out) {
    uint8_t key[KDF_DATA_KEY_BYTES];
    const struct keys_app *keys = NULL;
    assert_ok(keys_apps_get(w->stored_records.keys, APP, &keys));
    assert_ok(kdf_data_key(&keys->derive, key));
    memset(out, 0, AES_GCM_NONCE_BYTES);
    const struct aes_gcm gcm = { key, out };
    aes_gcm_seal(&gcm, SPAN_EMPTY, span_str(value), out + AES_GCM_NONCE_BYTES);
    return (struct span){ out, AES_GCM_NONCE_BYTES + strlen(value) + AES_GCM_TAG_BYTES };
}

/* Stages a node's snapshot, which has the given records of APP in JSON. */
static void take_text(struct world *w, uint64_t node, const char *records) {
    static uint8_t bytes[3 * FIXTURE_VALUE_MAX + 64];
    struct writer text = { bytes, 0, sizeof(bytes) };
    struct takeover_source source = { .instance_id = node };
    struct status why;
    assert_ok(write_span(&text, SPAN_LIT("{\"status\":\"ok\",\"data\":{\"7\":[")));
    assert_ok(write_span(&text, span_str(records)));
    assert_ok(write_span(&text, SPAN_LIT("]}}")));
    assert_ok(takeover_snapshot_open(writer_span(&text), &source.snapshot));
    assert_ok(takeover_stage_take(&w->stored_records, &source, &w->staged, &why));
}

/* Stages a node's snapshot that has one record. */
static void take(struct world *w, uint64_t node, const struct version *v) {
    static uint8_t sealed[FIXTURE_VALUE_MAX + 64];
    static char text[3 * FIXTURE_VALUE_MAX];
    int len = snprintf(text, FIXTURE_VALUE_MAX / 2,
                       "{\"key\":\"%s\",\"tombstone\":%s,\"ttl_ms\":%" PRIu64
                       ",\"updated_at_ms\":%" PRIu64 ",\"version\":{\"0x%040d\":%" PRIu64
                       ",\"0x%040d\":%" PRIu64 "},\"value\":\"",
                       v->key, v->value == NULL ? "true" : "false", v->ttl_ms,
                       FIXTURE_NOW_MS - v->age_ms, 1, v->counts[0], 2, v->counts[1]);
    assert_in_range(len, 1, FIXTURE_VALUE_MAX / 2 - 1);
    hex_encode(v->value == NULL ? SPAN_EMPTY : seal(w, v->value, sealed), text + len);
    memcpy(text + strlen(text), "\"}", 3);
    take_text(w, node, text);
}

static uint64_t settle(struct world *w) {
    struct takeover_findings reviewed;
    struct status why;
    assert_ok(takeover_review(&w->stored_records, &reviewed));
    assert_ok(takeover_settle(&w->stored_records, &w->settled, &why));
    assert_int_equal(reviewed.count, w->settled.findings.count);
    return w->settled.record_count;
}

static void assert_finding(const struct takeover_findings *findings, enum takeover_reason reason,
                           uint32_t record_count) {
    assert_int_equal(findings->count, 1);
    assert_int_equal(findings->at[0].app_id, APP);
    assert_string_equal(takeover_reason_name(findings->at[0].reason), takeover_reason_name(reason));
    assert_int_equal(findings->at[0].record_count, record_count);
}

/* What an application reads; "": nothing. */
static const char *read_value(struct world *w, const char *key) {
    struct span value = SPAN_EMPTY;
    arena_reset(&w->stored_records.arena);
    struct rc rc = takeover_stored_records_get(&w->stored_records, APP, span_str(key), &value);
    if (rc.err == E_NOT_FOUND) {
        return "";
    }
    assert_ok(rc);
    char *text = arena_take(&w->stored_records.arena, value.len + 1);
    assert_non_null(text);
    memcpy(text, value.ptr, value.len);
    text[value.len] = '\0';
    return text;
}

/* ---- Tests ---- */

/* Versions of one key from several nodes, and what stays. */
static struct set_row {
    const char *name;
    struct version versions[VERSION_COUNT];
    const char *want;
} sets[] = {
    { "one", { { "k", { 1, 0 }, 5, 0, "a" } }, "a" },
    { "newer", { { "k", { 1, 0 }, 5, 0, "a" }, { "k", { 2, 0 }, 9, 0, "b" } }, "b" },
    { "a_chain",
      { { "k", { 1, 0 }, 5, 0, "a" }, { "k", { 1, 1 }, 9, 0, "b" }, { "k", { 2, 1 }, 9, 0, "c" } },
      "c" },
    { "concurrent", { { "k", { 1, 0 }, 5, 0, "a" }, { "k", { 0, 1 }, 9, 0, "b" } }, "a" },
    /* The later one of two has a newer version, which does not know of the first, and is older. */
    { "concurrent_and_newer",
      { { "k", { 1, 0 }, 5, 0, "a" }, { "k", { 0, 1 }, 3, 0, "b" }, { "k", { 0, 2 }, 9, 0, "c" } },
      "a" },
    { "deleted", { { "k", { 1, 0 }, 5, 0, "a" }, { "k", { 2, 0 }, 1, 0, NULL } }, "" },
    { "written_again",
      { { "k", { 1, 0 }, 5, 0, "a" }, { "k", { 2, 0 }, 4, 0, NULL }, { "k", { 3, 0 }, 3, 0, "b" } },
      "b" },
    { "expired", { { "k", { 1, 0 }, 5, 4, "a" } }, "" },
    /* After it had expired its clock began anew, so it looks older than what another node may still have. */
    { "begun_anew", { { "k", { 5, 0 }, 50, 40, "a" }, { "k", { 1, 0 }, 5, 0, "b" } }, "b" },
    { "deleted_long_ago",
      { { "k", { 5, 0 }, TAKEOVER_DELETED_KEEP_MS + 1, 0, NULL }, { "k", { 1, 0 }, 5, 0, "b" } },
      "b" },
    { "expired_over_a_stale_copy",
      { { "k", { 1, 0 }, 50, 0, "a" }, { "k", { 2, 0 }, 9, 4, "b" } },
      "" },
    /* One node forgot the key and started again, while another kept its stale copy. */
    { "restarted_beside_a_stale_copy",
      { { "k", { 3, 0 }, TAKEOVER_SKEW_MS + 6, 0, "a" }, { "k", { 1, 0 }, 5, 0, "b" } },
      "b" },
    { "skewed_clock",
      { { "k", { 3, 0 }, TAKEOVER_SKEW_MS + 5, 0, "a" }, { "k", { 1, 0 }, 5, 0, "b" } },
      "a" },
    { "lives_on", { { "k", { 1, 0 }, 5, 1000, "a" } }, "a" },
};

/* In all orders of them, and each twice. */
static void test_set(void **state) {
    const struct set_row *row = *state;
    size_t count = 0;
    while (count < VERSION_COUNT && row->versions[count].key != NULL) {
        count++;
    }
    for (size_t order = 0; order < count * count * count; order++) {
        const size_t places[] = { order % count, order / count % count, order / count / count };
        struct world w;
        open_world(&w);
        for (size_t i = 0; i < 3; i++) {
            take(&w, places[i], &row->versions[places[i]]);
        }
        for (size_t i = 0; i < count; i++) {
            take(&w, i, &row->versions[i]);
        }
        (void)settle(&w);
        assert_string_equal(read_value(&w, "k"), row->want);
        assert_int_equal(settle(&w), 0); /* A repetition writes nothing. */
        close_world(&w);
    }
}

/* The first node is hung after its round began; another has ended the takeover, and an application has written.
 * What the first one still writes is older, or nothing. */
static void test_later_write_stays(void **state) {
    (void)state;
    struct world w;
    struct status why;
    open_world(&w);
    const struct version first = { "k", { 1, 0 }, 5, 0, "old" };
    take(&w, 1, &first);
    const struct takeover_write late = { .app_id = APP,
                                         .key = SPAN_LIT("k"),
                                         .value = SPAN_LIT("old") };
    assert_ok(takeover_stored_records_put(&w.stored_records, &late, &why));
    const uint64_t late_hlc = w.stored_records.last.hlc;
    w.stored_records.now_unix_ms +=
        FIXTURE_SKEW_MS; /* The application's node has another writer, and the time. */
    const struct takeover_write own = { .app_id = APP,
                                        .key = SPAN_LIT("k"),
                                        .value = SPAN_LIT("new") };
    assert_ok(takeover_stored_records_put(&w.stored_records, &own, &why));
    assert_true(w.stored_records.last.hlc > late_hlc);
    assert_int_equal(settle(&w), 0);
    assert_string_equal(read_value(&w, "k"), "new");
    close_world(&w);
}

/* Deleted since by its application: it does not come back with a late snapshot. */
static void test_deleted_stays(void **state) {
    (void)state;
    struct world w;
    open_world(&w);
    const struct version version = { "k", { 1, 0 }, 5, 0, "a" };
    take(&w, 1, &version);
    assert_int_equal(settle(&w), 1);
    assert_ok(takeover_stored_records_delete(&w.stored_records, APP, SPAN_LIT("k")));
    const struct version again = { "k", { 2, 0 }, 4, 0, "a" };
    take(&w, 1, &again);
    assert_int_equal(settle(&w), 0);
    assert_string_equal(read_value(&w, "k"), "");
    close_world(&w);
}

/* The value was overwritten and expired between two snapshots. Node 2 never heard of that. */
static void test_dropped_value(void **state) {
    (void)state;
    const struct version old = { "k", { 3, 0 }, 50, 0, "old" };
    const struct version merged = { "k", { 3, 1 }, 50, 0, "old" };
    const struct version restarted = { "k", { 1, 0 }, 5, 0, "new" };
    for (uint64_t writer = 0; writer < 4; writer++) { /* 0: nobody writes the key again. */
        struct world w;
        open_world(&w);
        take(&w, 1, &old);
        take(&w, 1, &old);
        assert_false(w.staged.is_changed);
        take_text(&w, 1, "");
        assert_true(w.staged.is_changed);
        take_text(&w, 1, "");
        assert_false(w.staged.is_changed);
        if (writer != 1) {
            take(&w, 2, &merged);
        }
        if (writer != 0) {
            take(&w, writer, &restarted);
        }
        (void)settle(&w);
        assert_string_equal(read_value(&w, "k"), writer == 0 ? "" : "new");
        close_world(&w);
    }
}

/* The same, but no snapshot catches the moment at which the key is absent. */
static void test_restart_between_snapshots(void **state) {
    (void)state;
    struct world w;
    open_world(&w);
    take(&w, 1, &(struct version){ "k", { 3, 0 }, 50, 0, "old" });
    take(&w, 1, &(struct version){ "k", { 1, 0 }, 9, 0, "second" });
    take(&w, 1, &(struct version){ "k", { 1, 0 }, 5, 0, "third" });
    take(&w, 2, &(struct version){ "k", { 3, 0 }, 50, 0, "old" });
    assert_int_equal(settle(&w), 1);
    assert_string_equal(read_value(&w, "k"), "third");
    close_world(&w);
}

/* A key that a node never had is not dropped, and expiry does not delay the end. */
static void test_absence_and_expiry(void **state) {
    (void)state;
    struct world w;
    open_world(&w);
    take(&w, 1, &(struct version){ "k", { 1, 0 }, 5, 0, "a" });
    take(&w, 2, &(struct version){ "brief", { 0, 1 }, 5, 10, "b" });
    w.stored_records.now_unix_ms += 10;
    take_text(&w, 2, "");
    assert_false(w.staged.is_changed);
    assert_int_equal(settle(&w), 1);
    assert_string_equal(read_value(&w, "k"), "a");
    close_world(&w);
}

/* ---- Wallets ---- */

#define PRIVATE_KEY "wallet/eth/app/main/private_key"
#define ADDRESS "wallet/eth/app/main/address"
#define OLDER "11111111111111111111111111111111"
#define NEWER "22222222222222222222222222222222"

static const char *address_of(const char *private_key, char text[static WALLET_TEXT_BYTES]) {
    uint8_t bytes[ETH_KEY_BYTES];
    struct wallet address;
    memcpy(bytes, private_key, sizeof(bytes));
    assert_ok(eth_wallet_of_key(&(struct secret){ bytes, sizeof(bytes) }, &address));
    return wallet_format(&address, text);
}

static const char *read_conflict(struct world *w, const char *private_key, const char *half) {
    uint8_t hash[SHA256_BYTES];
    char hex[HEX_TEXT_BYTES(8)];
    char key[128];
    assert_ok(sha256(span_str(private_key), hash));
    hex_encode((struct span){ hash, 8 }, hex);
    (void)snprintf(key, sizeof(key), "wallet/eth/conflict/%s/main/%s", hex, half);
    return read_value(w, key);
}

/* Successive snapshots of one node. */
static struct wallet_row {
    const char *name;
    struct version versions[3];
    const char *want;
    const char *kept; /* Under a conflict name; or NULL. */
} wallets[] = {
    { "concurrent_wallets",
      { { PRIVATE_KEY, { 0, 1 }, 5, 0, NEWER }, { PRIVATE_KEY, { 1, 0 }, 9, 0, OLDER } },
      OLDER,
      NEWER },
    { "merged_by_the_old_node",
      { { PRIVATE_KEY, { 1, 0 }, 9, 0, OLDER }, { PRIVATE_KEY, { 1, 1 }, 5, 0, NEWER } },
      OLDER,
      NEWER },
    { "stored_twice",
      { { PRIVATE_KEY, { 1, 0 }, 9, 0, OLDER },
        { PRIVATE_KEY, { 2, 0 }, 3, 0, OLDER },
        { PRIVATE_KEY, { 0, 1 }, 5, 0, NEWER } },
      OLDER,
      NEWER },
    { "deleted_and_created",
      { { PRIVATE_KEY, { 1, 0 }, 9, 0, OLDER },
        { PRIVATE_KEY, { 2, 0 }, 7, 0, NULL },
        { PRIVATE_KEY, { 3, 0 }, 5, 0, NEWER } },
      NEWER,
      NULL },
    { "another_wallet_was_deleted",
      { { PRIVATE_KEY, { 1, 0 }, 9, 0, OLDER },
        { PRIVATE_KEY, { 0, 1 }, 7, 0, NEWER },
        { PRIVATE_KEY, { 0, 2 }, 5, 0, NULL } },
      OLDER,
      NULL },
    { "vanished_without_a_delete", { { PRIVATE_KEY, { 1, 0 }, 9, 0, OLDER } }, OLDER, NULL },
};

static void test_wallet(void **state) {
    const struct wallet_row *row = *state;
    char text[WALLET_TEXT_BYTES];
    struct world w;
    open_world(&w);
    for (size_t i = 0; i < 3 && row->versions[i].key != NULL; i++) {
        take(&w, 1, &row->versions[i]);
    }
    /* The address of the wallet that loses is the oldest, or the only one. */
    take(&w, 1, &(struct version){ ADDRESS, { 0, 1 }, 20, 0, address_of(NEWER, text) });
    if (row->kept != NULL) {
        take(&w, 2, &(struct version){ ADDRESS, { 1, 0 }, 1, 0, address_of(OLDER, text) });
    }
    assert_int_equal(settle(&w), row->kept == NULL ? 2 : 4);
    assert_string_equal(read_value(&w, PRIVATE_KEY), row->want);
    assert_string_equal(read_value(&w, ADDRESS), address_of(row->want, text));
    if (row->kept == NULL) {
        assert_int_equal(w.settled.findings.count, 0);
    } else {
        assert_finding(&w.settled.findings, TAKEOVER_WALLET_CONFLICT, 1);
        assert_string_equal(read_conflict(&w, row->kept, "private_key"), row->kept);
        assert_string_equal(read_conflict(&w, row->kept, "address"), address_of(row->kept, text));
    }
    close_world(&w);
}

static void test_wallet_limits(void **state) {
    (void)state;
    struct world w;
    char key[STORE_KEY_BYTES_MAX + 1];
    open_world(&w);
    (void)snprintf(key, sizeof(key), "wallet/eth/app/%01009d", 0);
    for (uint64_t i = 1; i <= TAKEOVER_WALLET_VERSION_COUNT_MAX; i++) {
        take(&w, 1, &(struct version){ key, { i, 0 }, 100 - i, 0, i == 1 ? "a" : "b" });
        assert_int_equal(w.staged.findings.count, 0);
    }
    take(&w, 1, &(struct version){ key, { 99, 0 }, 1, 0, "c" });
    assert_finding(&w.staged.findings, TAKEOVER_WALLET_VERSIONS, 1);
    assert_int_equal(settle(&w), 1);
    assert_string_equal(read_value(&w, key), "a");
    assert_finding(&w.settled.findings, TAKEOVER_KEY_LENGTH, 1); /* The conflict name of "b". */
    close_world(&w);
}

/* ---- Losses ---- */

static void test_unmigratable(void **state) {
    (void)state;
    static char large[FIXTURE_VALUE_MAX + 2];
    char key[STORE_KEY_BYTES_MAX + 2];
    struct world w;
    open_world(&w);
    (void)snprintf(key, sizeof(key), "%01025d", 0);
    memset(large, 'v', sizeof(large) - 1);
    take(&w, 1, &(struct version){ "", { 1, 0 }, 5, 0, "a" });
    assert_finding(&w.staged.findings, TAKEOVER_KEY_LENGTH, 1);
    take(&w, 1, &(struct version){ key, { 1, 0 }, 5, 0, "a" });
    assert_finding(&w.staged.findings, TAKEOVER_KEY_LENGTH, 1);
    assert_int_equal(w.staged.live_count, 1);
    take(&w, 1, &(struct version){ key, { 2, 0 }, 4, 0, NULL });
    assert_int_equal(w.staged.findings.count, 0);
    take(&w, 1, &(struct version){ "k", { 1, 0 }, 5, 0, large });
    assert_finding(&w.staged.findings, TAKEOVER_VALUE_SIZE, 1);
    take_text(
        &w, 1,
        "{\"key\":\"k\",\"value\":\"00000000000000000000000000000000000000000000000000000000\"}");
    assert_finding(&w.staged.findings, TAKEOVER_UNDECRYPTABLE, 1);
    take_text(&w, 1, "{\"key\":\"k\"},{}");
    assert_finding(&w.staged.findings, TAKEOVER_MALFORMED, 2);
    take(&w, 1, &(struct version){ key + 1, { 1, 0 }, 5, 0, "a" });
    assert_int_equal(w.staged.findings.count, 0);
    assert_int_equal(settle(&w), 1);
    close_world(&w);
}

static void test_every_record_is_counted(void **state) {
    (void)state;
    struct takeover_findings findings = { 0 };
    struct takeover_findings losses;
    for (uint64_t app_id = 200; app_id > 0; app_id--) {
        for (unsigned reason = 0; reason < TAKEOVER_REASON_COUNT; reason++) {
            takeover_findings_add(&findings, app_id, reason);
        }
    }
    assert_int_equal(takeover_findings_losses(&findings, &losses),
                     200 * (TAKEOVER_REASON_COUNT - 1));
    assert_int_equal(findings.at[0].app_id, 0);
    assert_int_equal(findings.at[findings.count - 1].app_id, 200);
}

static struct takeover_bookkeeping bookkeeping;

static const struct takeover_loss *write_member(struct world *w, const struct takeover_member *m) {
    struct status why;
    assert_ok(takeover_bookkeeping_write(&w->stored_records, m, &why));
    assert_ok(takeover_bookkeeping_read(&w->stored_records, w->f.master.hash, &bookkeeping));
    return &bookkeeping.loss;
}

/* An acceptance covers the report that was signed: it outlasts progress, but not a further loss. */
static void test_acceptance(void **state) {
    (void)state;
    struct world w;
    struct status why;
    struct takeover_member member = { .instance = { .id = 1, .wallet = { { 1 } } } };
    open_world(&w);
    assert_false(takeover_loss_is_open(write_member(&w, &member)));
    takeover_findings_add(&member.findings, APP, TAKEOVER_KEY_LENGTH);
    assert_true(takeover_loss_is_open(write_member(&w, &member)));
    assert_ok(takeover_bookkeeping_accept(&w.stored_records, bookkeeping.loss.id, &why));
    member.phase = TAKEOVER_DONE;
    member.record_count = 9;
    assert_false(takeover_loss_is_open(write_member(&w, &member)));
    member.findings.at[0].app_id++;
    assert_true(takeover_loss_is_open(write_member(&w, &member)));
    member.findings.at[0].app_id--;
    member.phase = TAKEOVER_LOST;
    assert_true(takeover_loss_is_open(write_member(&w, &member)));
    assert_int_equal(bookkeeping.loss.node_count, 1);
    assert_int_equal(bookkeeping.loss.record_count, 1);
    close_world(&w);
}

/* ---- Crashes and upgrades ---- */

/* Once the bookkeeping says "settled", a node that sees only some of the versions writes nothing. */
static void test_settled_once(void **state) {
    (void)state;
    struct world w;
    struct status why;
    struct takeover_versions versions;
    const struct takeover_member member = { .phase = TAKEOVER_DONE };
    open_world(&w);
    take(&w, 1, &(struct version){ "k", { 1, 0 }, 5, 0, "a" });
    (void)write_member(&w, &member);
    assert_ok(takeover_bookkeeping_settle(&w.stored_records, &why));
    assert_int_equal(settle(&w), 0);
    assert_ok(takeover_stage_clear(&w.stored_records));
    assert_ok(takeover_stage_find(&w.stored_records, APP, SPAN_LIT("k"), &versions));
    assert_int_equal(versions.count, 0);
    assert_ok(takeover_bookkeeping_read(&w.stored_records, w.f.master.hash, &bookkeeping));
    assert_true(bookkeeping.is_settled && bookkeeping.count == 1);
    w.stored_records.now_unix_ms += UINT64_C(8) * 86400000;
    assert_ok(takeover_bookkeeping_read(&w.stored_records, w.f.master.hash, &bookkeeping));
    assert_true(!bookkeeping.is_settled && bookkeeping.count == 0);
    close_world(&w);
}

/* Late 0.1.0 called a node done without a snapshot, so its verdict is not adopted. */
static void test_entry_of_03c4a16(void **state) {
    (void)state;
    struct world w;
    struct status why;
    /* The phase, two numbers, the wallet, and three empty texts. */
    const uint8_t entry[1 + 8 + 8 + WALLET_BYTES + 3 * 2] = { TAKEOVER_DONE };
    const struct takeover_write write = { .app_id = AUTH_APP_ID_CLUSTER,
                                          .key = SPAN_LIT("takeover/0x00"),
                                          .value = { entry, sizeof(entry) } };
    open_world(&w);
    assert_ok(takeover_stored_records_put(&w.stored_records, &write, &why));
    assert_ok(takeover_bookkeeping_read(&w.stored_records, w.f.master.hash, &bookkeeping));
    assert_int_equal(bookkeeping.count, 1);
    assert_int_equal(bookkeeping.at[0].phase, TAKEOVER_STOPPED);
    close_world(&w);
}

/* An app's quota does not keep its data out. A full store does, and the next attempt continues. */
static void test_no_room(void **state) {
    (void)state;
    struct world w;
    struct status why;
    open_world(&w);
    const struct version version = { "k", { 1, 0 }, 5, 0, "a" };
    take(&w, 1, &version);
    uint8_t *bytes = calloc(1, FIXTURE_VALUE_MAX);
    assert_non_null(bytes);
    struct takeover_write fill = { .app_id = APP, .value = { bytes, FIXTURE_VALUE_MAX } };
    struct rc rc = OK;
    uint32_t i = 0;
    for (; rc.err == E_OK; i++) {
        fill.key = (struct span){ (const uint8_t *)&i, sizeof(i) };
        arena_reset(&w.stored_records.arena);
        rc = takeover_stored_records_put(&w.stored_records, &fill, &why);
        fill.value.len =
            rc.err == E_OK || fill.value.len == 1 ? fill.value.len : fill.value.len / 2;
        rc = rc.err == E_QUOTA && fill.value.len > 1 ? OK : rc;
    }
    assert_int_equal(rc.err, E_QUOTA);
    assert_true((uint64_t)i * FIXTURE_VALUE_MAX > 2 * fixture_store_cfg().app_bytes_max);
    assert_err(takeover_settle(&w.stored_records, &w.settled, &why), QUOTA);
    assert_non_null(strstr(why.text, "app 7 exceeds a storage limit"));
    const uint32_t first = 0;
    assert_ok(takeover_stored_records_delete(&w.stored_records, APP,
                                             (struct span){ (const uint8_t *)&first, 4 }));
    assert_int_equal(settle(&w), 1);
    free(bytes);
    close_world(&w);
}

int main(void) {
    static const struct CMUnitTest singles[] = {
        cmocka_unit_test(test_later_write_stays),
        cmocka_unit_test(test_deleted_stays),
        cmocka_unit_test(test_dropped_value),
        cmocka_unit_test(test_absence_and_expiry),
        cmocka_unit_test(test_wallet_limits),
        cmocka_unit_test(test_unmigratable),
        cmocka_unit_test(test_every_record_is_counted),
        cmocka_unit_test(test_acceptance),
        cmocka_unit_test(test_settled_once),
        cmocka_unit_test(test_entry_of_03c4a16),
        cmocka_unit_test(test_no_room),
        cmocka_unit_test(test_restart_between_snapshots),
    };
    struct CMUnitTest tests[TEST_ROWS(singles) + TEST_ROWS(sets) + TEST_ROWS(wallets)];
    size_t count = TEST_ROWS(singles);
    memcpy(tests, singles, sizeof(singles));
    TEST_ADD_ROWS(tests, count, test_set, sets);
    TEST_ADD_ROWS(tests, count, test_wallet, wallets);
    return cmocka_run_group_tests_name("takeover_stage", tests, NULL, NULL);
}

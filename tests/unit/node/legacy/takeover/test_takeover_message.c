/* SPDX-License-Identifier: Apache-2.0 */
/* What earlier nodes say and hear, against vectors made with other libraries; and which of two versions of
 * a record stays, by their own table. */
#include "takeover/message.h"
#include "takeover/record.h"
#include "vectors.h"

#define ARENA_BYTES_MAX ((size_t)1024 * 1024)

static json_t *vectors;

static const json_t *at(const char *first, const char *second) {
    const json_t *value = json_object_get(vectors, first);
    return second == NULL ? value : json_object_get(value, second);
}

static int load(void **state) {
    (void)state;
    vectors = vectors_load_file("nova-http-api.json", JSON_DECODE_INT_AS_REAL);
    return 0;
}

static int unload(void **state) {
    (void)state;
    vectors_close(vectors);
    return 0;
}

/* ---- Messages ---- */

static void test_proof_text(void **state) {
    (void)state;
    const json_t *row = at("peer_pop", NULL);
    struct wallet node = { 0 };
    char text[TAKEOVER_PROOF_BYTES];
    assert_ok(wallet_parse(vectors_text(row, "node_wallet"), &node));
    const char *nonce = json_string_value(json_object_get(row, "nonce"));
    assert_true(span_equal(span_str(takeover_proof_text(nonce, &node, 1773000000, text)),
                           vectors_text(row, "message")));
}

static void add_secret(struct keys_ring *ring, uint8_t hash[static KEYS_HASH_BYTES]) {
    struct bytes secret = vectors_hex(at("master_secret", NULL), "secret");
    struct bytes want = vectors_hex(at("master_secret", NULL), "on_chain_hash_keccak256");
    keys_ring_add(ring, secret.ptr, hash);
    assert_memory_equal(hash, want.ptr, want.len);
    free(secret.ptr);
    free(want.ptr);
}

static void test_sync_signature(void **state) {
    (void)state;
    static const char *const names[] = { "sync_snapshot_request", "sync_delta" };
    struct keys_ring *ring = NULL;
    uint8_t hash[KEYS_HASH_BYTES];
    char text[TAKEOVER_HMAC_TEXT_BYTES];
    assert_ok(keys_ring_init(&ring));
    add_secret(ring, hash);
    for (size_t i = 0; i < 2; i++) {
        assert_ok(takeover_sign_body(ring, hash,
                                     vectors_text(at(names[i], NULL), "canonical_envelope"), text));
        assert_true(
            span_equal(span_str(text), vectors_text(at(names[i], NULL), "x_sync_signature")));
    }
    hash[0] ^= 1;
    assert_err(takeover_sign_body(ring, hash, SPAN_LIT("{}"), text), NOT_FOUND);
    keys_ring_close(&ring);
}

static void make_key(const json_t *row, struct envelope_key *key) {
    struct bytes scalar = vectors_hex(row, "private_scalar");
    assert_int_equal(scalar.len, ENVELOPE_SCALAR_BYTES);
    assert_ok(envelope_key_from_scalar(key, scalar.ptr));
    free(scalar.ptr);
}

static void test_requests(void **state) {
    (void)state;
    struct wallet self = { 0 };
    struct envelope_key key;
    char text[TAKEOVER_REQUEST_BYTES];
    assert_ok(wallet_parse(vectors_text(at("keys", "new_member"), "wallet"), &self));
    make_key(at("sealed_master_secret", "requester_ecdh"), &key);
    assert_true(span_equal(span_str(takeover_ask_snapshot(&self, text)),
                           vectors_text(at("sync_snapshot_request", NULL), "plaintext")));
    assert_true(span_equal(span_str(takeover_ask_secret(&self, &key.public_key, text)),
                           vectors_text(at("sync_master_secret_request", NULL), "plaintext")));
    envelope_key_close(&key);
}

static void test_secret(void **state) {
    (void)state;
    struct span answer = vectors_text(at("sync_master_secret_answer", NULL), "plaintext");
    struct bytes want = vectors_hex(at("master_secret", NULL), "secret");
    struct envelope_key key;
    uint8_t secret[KDF_MASTER_BYTES];
    make_key(at("sealed_master_secret", "requester_ecdh"), &key);
    assert_ok(takeover_open_secret(answer, &key, secret));
    assert_memory_equal(secret, want.ptr, want.len);
    free(want.ptr);
    envelope_key_close(&key);

    make_key(json_object_get(at("keys", "new_member"), "tee"), &key);
    assert_err(takeover_open_secret(answer, &key, secret), BAD_AUTH);
    envelope_key_close(&key);
}

static struct answer_row {
    const char *name;
    const char *text;
} bad_secrets[] = {
    { "nothing", "" },
    { "no_object", "[]" },
    { "no_seal", "{\"status\":\"ok\"}" },
    { "seal_is_text", "{\"sealed\":\"ab\"}" },
    { "empty_seal", "{\"sealed\":{}}" },
    { "short_nonce",
      "{\"sealed\":{\"ephemeral_pubkey\":\"\",\"nonce\":\"00\",\"encrypted_data\":\"\"}}" },
    { "no_utf8", "{\"sealed\":\"\xff\"}" },
};

static void test_bad_secret(void **state) {
    const struct answer_row *row = *state;
    struct envelope_key key;
    uint8_t secret[KDF_MASTER_BYTES];
    make_key(at("sealed_master_secret", "requester_ecdh"), &key);
    uint8_t *text = test_dup(row->text, strlen(row->text));
    struct rc rc = takeover_open_secret((struct span){ text, strlen(row->text) }, &key, secret);
    assert_true(rc.err == E_MALFORMED || rc.err == E_TRUNCATED);
    free(text);
    envelope_key_close(&key);
}

static void test_nonce(void **state) {
    (void)state;
    char nonce[TAKEOVER_NONCE_BYTES];
    char text[2 * TAKEOVER_NONCE_BYTES];
    assert_ok(takeover_nonce_read(SPAN_LIT("{\"nonce\":\"ctR2u58=\"}"), nonce));
    assert_string_equal(nonce, "ctR2u58=");
    assert_err(takeover_nonce_read(SPAN_LIT("{\"nonce\":7}"), nonce), MALFORMED);
    assert_err(takeover_nonce_read(SPAN_LIT("{\"nonce\":\"\"}"), nonce), MALFORMED);
    for (int len = TAKEOVER_NONCE_BYTES - 1; len <= TAKEOVER_NONCE_BYTES; len++) {
        (void)snprintf(text, sizeof(text), "{\"nonce\":\"%0*d\"}", len, 0);
        assert_err_equal(takeover_nonce_read(span_str(text), nonce),
                         len < TAKEOVER_NONCE_BYTES ? E_OK : E_MALFORMED);
    }
}

/* ---- Snapshots ---- */

static void check_packed(const struct takeover_record *record) {
    struct arena arena;
    arena_init(&arena, ARENA_BYTES_MAX);
    size_t len = takeover_record_bytes(record);
    struct writer w = { malloc(len), 0, len };
    assert_non_null(w.ptr);
    struct takeover_record back;
    assert_ok(takeover_record_write(record, &w));
    assert_int_equal(w.len, len);
    assert_ok(takeover_record_read(writer_span(&w), &arena, &back));
    assert_int_equal(takeover_record_compare(record, &back), TAKEOVER_SAME);
    assert_true(span_equal(back.key, record->key) && span_equal(back.value, record->value));
    assert_int_equal(back.updated_unix_ms, record->updated_unix_ms);
    assert_int_equal(back.ttl_ms, record->ttl_ms);
    assert_int_equal(back.is_deleted, record->is_deleted);
    struct rc rc = takeover_record_read((struct span){ w.ptr, 24 }, &arena, &back);
    assert_int_equal(rc.err, E_TRUNCATED);
    free(w.ptr);
    arena_close(&arena);
}

static void test_snapshot(void **state) {
    (void)state;
    const json_t *want = at("data_record", "record");
    struct bytes value = vectors_hex(want, "value");
    struct takeover_snapshot snapshot;
    struct takeover_record record;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES_MAX);
    assert_ok(takeover_snapshot_open(vectors_text(at("sync_snapshot_answer", NULL), "plaintext"),
                                     &snapshot));
    assert_ok(takeover_snapshot_next(&snapshot, &arena, &record));
    assert_int_equal(snapshot.app_id, 4242);
    assert_true(span_equal(record.key, vectors_text(want, "key")));
    assert_true(span_equal(record.value, (struct span){ value.ptr, value.len }));
    assert_int_equal(record.updated_unix_ms, 1773000000123);
    assert_int_equal(record.ttl_ms, 60000);
    assert_int_equal(record.clock_count, 2);
    assert_int_equal(record.clock[0].count, 1); /* 0xbeff.., before 0xeeda.. */
    assert_int_equal(record.clock[1].count, 2);
    check_packed(&record);
    assert_ok(takeover_snapshot_next(&snapshot, &arena, &record));
    assert_true(record.is_deleted && span_equal(record.key, SPAN_LIT("old/entry")));
    check_packed(&record);
    assert_err(takeover_snapshot_next(&snapshot, &arena, &record), NOT_FOUND);
    arena_close(&arena);
    free(value.ptr);
}

#define VALUE "\"00000000000000000000000000000000000000000000000000000000\""
#define APPS(text) "{\"data\":{" text "},\"status\":\"ok\"}"
#define RECORDS(text) APPS("\"7\":[" text "]")

static struct snapshot_row {
    const char *name;
    const char *text;
    size_t count;
    size_t refused_count;
} snapshots[] = {
    { "no_apps", "{\"data\":{},\"status\":\"ok\"}", 0, 0 },
    { "apps_without_records", APPS("\"1\":[],\"2\":[]"), 0, 0 },
    { "only_what_must_be_there", RECORDS("{\"key\":\"\",\"value\":" VALUE "}"), 1, 0 },
    { "a_ttl_over_2_63",
      RECORDS("{\"key\":\"a\",\"value\":" VALUE ",\"ttl_ms\":18446744073709551615}"), 1, 0 },
    { "no_key", RECORDS("{\"value\":" VALUE "}"), 0, 1 },
    { "no_value", RECORDS("{\"key\":\"a\"},{\"key\":\"b\",\"value\":" VALUE "}"), 1, 1 },
    { "short_value", RECORDS("{\"key\":\"a\",\"value\":\"0000\"}"), 0, 1 },
    { "a_deleted_one", RECORDS("{\"key\":\"a\",\"value\":null,\"tombstone\":true}"), 1, 0 },
    { "no_record", RECORDS("7"), 0, 1 },
    { "no_clock", RECORDS("{\"key\":\"a\",\"value\":" VALUE ",\"version\":[]}"), 0, 1 },
    { "no_wallet", RECORDS("{\"key\":\"a\",\"value\":" VALUE ",\"version\":{\"me\":1}}"), 0, 1 },
    { "reserved_app", APPS("\"0\":[{\"key\":\"a\",\"value\":" VALUE "}]"), 0, 1 },
    { "app_past_all", APPS("\"9223372036854775808\":[{\"key\":\"a\",\"value\":" VALUE "},{}]"), 0,
      2 },
    { "no_list", APPS("\"1\":7,\"2\":[{\"key\":\"a\",\"value\":" VALUE "}]"), 1, 1 },
};

static void test_snapshot_rows(void **state) {
    const struct snapshot_row *row = *state;
    uint8_t *text = test_dup(row->text, strlen(row->text));
    struct takeover_snapshot snapshot;
    struct takeover_record record;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES_MAX);
    assert_ok(takeover_snapshot_open((struct span){ text, strlen(row->text) }, &snapshot));
    size_t count = 0;
    size_t refused_count = 0;
    for (struct rc rc = OK; rc.err != E_NOT_FOUND;) {
        rc = takeover_snapshot_next(&snapshot, &arena, &record);
        count += rc.err == E_OK ? 1 : 0;
        refused_count += rc.err == E_MALFORMED ? 1 : 0;
    }
    assert_int_equal(count, row->count);
    assert_int_equal(refused_count, row->refused_count);
    arena_close(&arena);
    free(text);
}

static void test_no_snapshot(void **state) {
    (void)state;
    static const char *const texts[] = { "",
                                         "{}",
                                         "[]",
                                         "{\"status\":\"ok\",\"data\":[]}",
                                         "{\"status\":\"ok\",\"data\":{}} x",
                                         "{\"status\":\"ok\",\"data\":{}",
                                         "{\"data\":{}}",
                                         "{\"data\":{},\"status\":\"error\"}",
                                         "{\"data\":{},\"type\":\"delta\"}" };
    struct takeover_snapshot snapshot;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_true(takeover_snapshot_open(span_str(texts[i]), &snapshot).err != E_OK);
    }
}

/* The marker is a record of the recorded form, and only its own count or a later one proves freshness. */
static void test_marker(void **state) {
    (void)state;
    const struct takeover_marker marker = { 49, { { { 0xab } }, UINT64_MAX - 1 } };
    char text[TAKEOVER_REQUEST_BYTES];
    char reply[TAKEOVER_REQUEST_BYTES + 16];
    struct takeover_snapshot snapshot;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES_MAX);
    (void)takeover_ask_marker(&marker, 1773000000123, text);
    assert_err(takeover_snapshot_open(span_str(text), &snapshot), MALFORMED);
    (void)snprintf(reply, sizeof(reply), "{\"status\":\"ok\",%s", text + 1);
    assert_ok(takeover_snapshot_open(span_str(reply), &snapshot));
    struct takeover_marker others[] = { marker, marker, marker, marker };
    others[0].version.count--;
    others[1].version.count++;
    others[2].version.writer.bytes[0]++;
    others[3].app_id++;
    assert_ok(takeover_snapshot_find_marker(snapshot, &marker, &arena));
    assert_ok(takeover_snapshot_find_marker(snapshot, &others[0], &arena));
    for (size_t i = 1; i < 4; i++) {
        assert_err(takeover_snapshot_find_marker(snapshot, &others[i], &arena), NOT_FOUND);
    }
    arena_close(&arena);
}

/* ---- Which version stays ---- */

/* Writes of two nodes, the time, and the value. */
struct version {
    uint64_t first;
    uint64_t second;
    uint64_t unix_ms;
    const char *value;
};

/* The table of earlier nodes: what arrives takes the place of what is stored, or does not. */
static struct merge_row {
    const char *name;
    struct version stored;
    struct version arrives;
    enum takeover_order order;
    bool is_taken;
} merges[] = {
    { "older_in_every_part", { 1, 0, 10, "a" }, { 2, 0, 5, "a" }, TAKEOVER_NEWER, true },
    { "older_and_unknown_writer", { 1, 0, 10, "a" }, { 1, 1, 5, "a" }, TAKEOVER_NEWER, true },
    { "no_clock_is_older", { 0, 0, 10, "a" }, { 0, 1, 5, "a" }, TAKEOVER_NEWER, true },
    { "equal", { 2, 1, 10, "a" }, { 2, 1, 10, "a" }, TAKEOVER_SAME, false },
    { "newer", { 2, 1, 5, "a" }, { 2, 0, 10, "b" }, TAKEOVER_OLDER, false },
    { "neither_later", { 1, 0, 10, "b" }, { 0, 1, 11, "a" }, TAKEOVER_CONCURRENT, true },
    { "neither_sooner", { 1, 0, 11, "a" }, { 0, 1, 10, "b" }, TAKEOVER_CONCURRENT, false },
    { "neither_greater_value", { 2, 1, 10, "a" }, { 1, 2, 10, "b" }, TAKEOVER_CONCURRENT, true },
    { "neither_lesser_value", { 2, 1, 10, "b" }, { 1, 2, 10, "a" }, TAKEOVER_CONCURRENT, false },
    { "neither_longer_value", { 2, 1, 10, "a" }, { 1, 2, 10, "aa" }, TAKEOVER_CONCURRENT, true },
};

static struct takeover_record make_record(const struct version *v, struct takeover_count clock[2]) {
    size_t count = 0;
    const uint64_t counts[] = { v->first, v->second };
    for (uint8_t i = 0; i < 2; i++) {
        if (counts[i] > 0) {
            clock[count++] = (struct takeover_count){ { { i } }, counts[i] };
        }
    }
    return (struct takeover_record){ .value = span_str(v->value),
                                     .updated_unix_ms = v->unix_ms,
                                     .clock = clock,
                                     .clock_count = count };
}

static bool wins(const struct takeover_record *a, const struct takeover_record *b) {
    return takeover_record_replaces(a, b, 0) ||
           (!takeover_record_replaces(b, a, 0) && takeover_record_is_later(a, b));
}

static void test_merge(void **state) {
    const struct merge_row *row = *state;
    struct takeover_count clocks[2][2];
    const struct takeover_record stored = make_record(&row->stored, clocks[0]);
    const struct takeover_record arrives = make_record(&row->arrives, clocks[1]);
    assert_int_equal(takeover_record_compare(&arrives, &stored), row->order);
    assert_int_equal(wins(&arrives, &stored), row->is_taken);
    if (row->order != TAKEOVER_SAME) { /* The same one stays, whichever came first. */
        assert_int_equal(wins(&stored, &arrives), !row->is_taken);
    }
}

static void test_gone(void **state) {
    (void)state;
    struct takeover_record record = { .updated_unix_ms = 1000 };
    assert_false(takeover_record_is_gone(&record, UINT64_MAX));
    record.ttl_ms = 10;
    assert_false(takeover_record_is_gone(&record, 1010));
    assert_true(takeover_record_is_gone(&record, 1011));
    record.ttl_ms = UINT64_MAX; /* Which they let expire at once. */
    assert_true(takeover_record_is_gone(&record, 1001));
    record = (struct takeover_record){ .updated_unix_ms = 1000, .is_deleted = true };
    assert_false(takeover_record_is_gone(&record, 1000 + TAKEOVER_DELETED_KEEP_MS));
    assert_true(takeover_record_is_gone(&record, 1001 + TAKEOVER_DELETED_KEEP_MS));
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(bad_secrets) + TEST_ROWS(snapshots) + TEST_ROWS(merges) + 9];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_bad_secret, bad_secrets);
    TEST_ADD_ROWS(tests, count, test_snapshot_rows, snapshots);
    TEST_ADD_ROWS(tests, count, test_merge, merges);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_proof_text);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_sync_signature);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_requests);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_secret);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_nonce);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_snapshot);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_no_snapshot);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_gone);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_marker);
    return cmocka_run_group_tests_name("takeover_message", tests, load, unload);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Derive and named keys on a node whose master secret is rotated: the published vectors, a node that lags,
 * and keys whose records were lost. A second fixture with the same secrets stands for another node, or for
 * the same cluster after a recovery. */
#include "crypto/age.h"
#include "dispatch_fixture.h"
#include "features/named_keys/named_keys.h"
#include "formats/key_record.h"
#include "state/history.h"
#include "vectors.h"

static const struct adoption_data by_owner = { .source = ADOPTION_FROM_OWNER,
                                               .owner.names_wait = true };

#define DEFAULT UINT32_MAX /* The request names no generation. */
#define XAES NOVAKMS__V1__KEY_TYPE__KEY_TYPE_XAES_256_GCM
#define WALLET NOVAKMS__V1__KEY_TYPE__KEY_TYPE_SECP256K1
#define AGE NOVAKMS__V1__KEY_TYPE__KEY_TYPE_AGE

static char name[] = "wallet";
static struct fixture one;
static struct fixture two;

/* ---- Nodes ---- */

/* The secrets of generations.json. */
static void secret_of(uint32_t generation, uint8_t out[static GENERATION_SECRET_BYTES]) {
    for (uint32_t i = 0; i < GENERATION_SECRET_BYTES; i++) {
        out[i] = (uint8_t)(generation * GENERATION_SECRET_BYTES + i);
    }
    out[0] ^= (uint8_t)(generation / 8);
}

static struct generation_list *chain_of(const struct rotation *rotation) {
    static struct generation_list chain;
    chain = rotation->chain;
    return &chain;
}

/* Switches to the next generation. */
static void rotate_secret(struct fixture *f) {
    const struct rotation_progress alone = { .voter_count = 1, .holder_count = 1 };
    struct rotation *rotation = keys_rotation_lock(f->shared.keys, f->master.hash);
    assert_non_null(rotation);
    struct generation_list *chain = chain_of(rotation);
    const uint32_t number = (uint32_t)chain->count + 1;
    uint8_t secret[GENERATION_SECRET_BYTES];
    struct status why = { 0 };
    secret_of(number, secret);
    rotation_note_chain(rotation, chain);
    assert_ok(rotation_prepare(rotation, number, secret, &why));
    chain->at[chain->count++] = rotation_pending(rotation)->entry;
    rotation_note_progress(rotation, chain->at[number - 1].hash, &alone);
    rotation_note_chain(rotation, chain);
    assert_int_equal(rotation_newest(rotation), number);
    keys_rotation_unlock(f->shared.keys, rotation);
}

/* Appends an entry whose secret nobody has, and skips it. Its number stays a gap. */
static void skip_generation(struct fixture *f) {
    struct rotation *rotation = keys_rotation_lock(f->shared.keys, f->master.hash);
    assert_non_null(rotation);
    struct generation_list *chain = chain_of(rotation);
    struct generation_entry entry = { .number = (uint32_t)chain->count + 1, .hash = { 0xee } };
    struct status why = { 0 };
    memcpy(entry.parent_hash, f->master.hash, sizeof(entry.parent_hash));
    chain->at[chain->count++] = entry;
    rotation_note_chain(rotation, chain);
    assert_ok(rotation_skip(rotation, entry.number, entry.hash, &why));
    keys_rotation_unlock(f->shared.keys, rotation);
}

static void open_with_quota(struct fixture *f, uint64_t app_bytes_max) {
    struct store_cfg cfg = fixture_store_cfg();
    uint8_t root[GENERATION_SECRET_BYTES];
    secret_of(0, root);
    store_writer_tag(cfg.writer); /* For conditional writes. */
    cfg.app_bytes_max = app_bytes_max;
    fixture_open_with(f, root, &cfg);
    f->shared.chain_id = 84532;
    assert_ok(hex_decode(SPAN_LIT("6a28D24c9AEcdceC9B021ee6960FdDE592796af7"),
                         f->shared.kms_registry.bytes, WALLET_BYTES));
    assert_ok(keys_named_init(&f->worker.named, f->worker.keys, 4));
}

static struct fixture *open_at(struct fixture *f, uint32_t newest) {
    open_with_quota(f, 1 << 20);
    for (uint32_t i = 0; i < newest; i++) {
        rotate_secret(f);
    }
    return f;
}

static void close_node(struct fixture *f) {
    keys_named_close(&f->worker.named);
    fixture_close(f);
}

/* Does what a recovery does before the node serves data again. */
static void lose_data(struct fixture *f, const uint8_t hold[static REPLICA_HOLD_BYTES]) {
    replica_set_hold(f->replica, f->master.hash, hold);
    assert_ok(
        state_history_renew(&(struct state_own){ &f->shared, f->master.hash, FIXTURE_NOW_MS }));
    assert_true(replica_end_hold(f->replica, &by_owner));
}

static const uint8_t recovery[REPLICA_HOLD_BYTES] = "a recovery's id";

/* Copies the key's record to another node. */
static void replicate(struct fixture *from, struct fixture *to) {
    const struct state_store_query query = { .app_id = record_internal_id(from->caller.app_id),
                                             .key = SPAN_LIT("kwallet"),
                                             .now_unix_ms = FIXTURE_NOW_MS,
                                             .ciphertext_bytes_max = SIZE_MAX };
    struct state_store_value value = { 0 };
    struct store_written written;
    assert_ok(state_store_get(from->shared.kv, &query, &from->arena, &value));
    const struct store_write write = { .app_id = query.app_id,
                                       .key = query.key,
                                       .ciphertext = { value.ciphertext, value.ciphertext_len },
                                       .now_unix_ms = FIXTURE_NOW_MS };
    assert_ok(state_store_put(to->shared.kv, &write, &written));
}

/* ---- Calls. Each returns the status code. ---- */

/* A copy of a response's field. */
struct blob {
    uint8_t bytes[320];
    size_t len;
};

static struct blob blob_of(ProtobufCBinaryData data) {
    struct blob blob = { .len = data.len };
    assert_ok(span_copy((struct span){ data.data, data.len }, blob.bytes, sizeof(blob.bytes)));
    return blob;
}

static enum status_code code_of(const struct fixture *f, enum dispatch_outcome outcome) {
    assert_int_not_equal(outcome, DISPATCH_WAITS);
    return outcome == DISPATCH_ANSWERED ? STATUS_OK : f->call.why.code;
}

#define EXPECT(code, want) assert_int_equal(code, STATUS_##want)

static enum status_code create(struct fixture *f, Novakms__V1__KeyType type, uint32_t generation,
                               const struct blob *expected) {
    Novakms__V1__CreateKeyRequest in;
    Novakms__V1__CreateKeyResponse out;
    novakms__v1__create_key_request__init(&in);
    in.name = name;
    in.type = type;
    if (generation != DEFAULT) {
        in.optional_generation_case =
            NOVAKMS__V1__CREATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
        in.generation = generation;
    }
    if (expected != NULL) {
        in.expected_public_key = fixture_bytes(expected->bytes, expected->len);
    }
    return code_of(f, CALL(f, named_keys_create_key, create_key_response, &in, &out));
}

static enum status_code rotate(struct fixture *f, uint32_t generation) {
    Novakms__V1__RotateKeyRequest in;
    Novakms__V1__RotateKeyResponse out;
    novakms__v1__rotate_key_request__init(&in);
    in.name = name;
    if (generation != DEFAULT) {
        in.optional_generation_case =
            NOVAKMS__V1__ROTATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
        in.generation = generation;
    }
    return code_of(f, CALL(f, named_keys_rotate_key, rotate_key_response, &in, &out));
}

static uint32_t generation_of_key(struct fixture *f) {
    Novakms__V1__DescribeKeyRequest in;
    Novakms__V1__DescribeKeyResponse out;
    novakms__v1__describe_key_request__init(&in);
    in.name = name;
    EXPECT(code_of(f, CALL(f, named_keys_describe_key, describe_key_response, &in, &out)), OK);
    return out.key->generation;
}

static enum status_code get_public_key(struct fixture *f, uint32_t version,
                                       Novakms__V1__GetPublicKeyResponse *out) {
    Novakms__V1__GetPublicKeyRequest in;
    novakms__v1__get_public_key_request__init(&in);
    in.name = name;
    in.version = version;
    return code_of(f, CALL(f, named_keys_get_public_key, get_public_key_response, &in, out));
}

static struct blob public_key(struct fixture *f, uint32_t version) {
    Novakms__V1__GetPublicKeyResponse out;
    EXPECT(get_public_key(f, version, &out), OK);
    return blob_of(out.public_key);
}

static struct blob encrypt_text(struct fixture *f) {
    Novakms__V1__EncryptRequest in;
    Novakms__V1__EncryptResponse out;
    novakms__v1__encrypt_request__init(&in);
    in.name = name;
    in.plaintext = fixture_text("plain");
    EXPECT(code_of(f, CALL(f, named_keys_encrypt, encrypt_response, &in, &out)), OK);
    return blob_of(out.ciphertext);
}

static enum status_code decrypt_text(struct fixture *f, const struct blob *ciphertext,
                                     uint32_t version) {
    Novakms__V1__DecryptRequest in;
    Novakms__V1__DecryptResponse out;
    novakms__v1__decrypt_request__init(&in);
    in.name = name;
    in.ciphertext = fixture_bytes(ciphertext->bytes, ciphertext->len);
    in.version = version;
    const enum status_code code =
        code_of(f, CALL(f, named_keys_decrypt, decrypt_response, &in, &out));
    if (code == STATUS_OK) {
        assert_bytes_equal(out.plaintext, "plain");
    }
    return code;
}

static enum status_code rewrap(struct fixture *f, const struct blob *ciphertext) {
    Novakms__V1__RewrapRequest in;
    Novakms__V1__RewrapResponse out;
    novakms__v1__rewrap_request__init(&in);
    in.name = name;
    in.ciphertext = fixture_bytes(ciphertext->bytes, ciphertext->len);
    return code_of(f, CALL(f, named_keys_rewrap, rewrap_response, &in, &out));
}

static void assert_hex(ProtobufCBinaryData data, const json_t *row, const char *field) {
    struct bytes want = vectors_hex(row, field);
    assert_int_equal(data.len, want.len);
    assert_memory_equal(data.data, want.ptr, want.len);
    free(want.ptr);
}

static uint32_t number_of(const json_t *row, const char *field) {
    return (uint32_t)json_integer_value(json_object_get(row, field));
}

/* ---- Derive ---- */

static void check_derive(const json_t *row) {
    Novakms__V1__DeriveRequest in = NOVAKMS__V1__DERIVE_REQUEST__INIT;
    Novakms__V1__DeriveResponse out;
    in.path = fixture_text(json_string_value(json_object_get(row, "path")));
    in.context = fixture_text(json_string_value(json_object_get(row, "context")));
    in.length = number_of(row, "length");
    in.generation = number_of(row, "generation");
    if (span_equal(vectors_text(row, "kdf"), SPAN_LIT("nova-v2"))) {
        in.kdf = NOVAKMS__V1__KDF__KDF_NOVA_V2;
    }
    EXPECT(code_of(&one, CALL(&one, kv_derive, derive_response, &in, &out)), OK);
    assert_hex(out.key, row, "key");
    assert_true(out.generation == in.generation && out.newest_generation == 2);

    Novakms__V1__DeriveRequest *items[] = { &in };
    Novakms__V1__BatchDeriveRequest batch = NOVAKMS__V1__BATCH_DERIVE_REQUEST__INIT;
    Novakms__V1__BatchDeriveResponse keys;
    batch.items = items;
    batch.n_items = 1;
    EXPECT(code_of(&one, CALL(&one, kv_batch_derive, batch_derive_response, &batch, &keys)), OK);
    assert_hex(keys.items[0]->key, row, "key");
    assert_true(keys.items[0]->generation == in.generation && keys.newest_generation == 2);

    in.path = fixture_text("data_key");
    assert_failed(&one, CALL(&one, kv_derive, derive_response, &in, &out), INVALID_ARGUMENT);
}

static void test_derived_keys_match_the_vectors(void **state) {
    (void)state;
    open_at(&one, 2);
    vectors_each("generations.json", check_derive);
    vectors_each("generations.json", check_derive); /* The cache holds two of the three. */
    close_node(&one);
}

static void test_a_generation_that_is_not_in_use(void **state) {
    (void)state;
    struct fixture *f = open_at(&one, 0);
    Novakms__V1__DeriveRequest good = NOVAKMS__V1__DERIVE_REQUEST__INIT;
    good.path = fixture_text("disk");
    Novakms__V1__DeriveRequest in = good;
    Novakms__V1__DeriveResponse out;
    Novakms__V1__DeriveRequest *items[] = { &good, &in };
    Novakms__V1__BatchDeriveRequest batch = NOVAKMS__V1__BATCH_DERIVE_REQUEST__INIT;
    Novakms__V1__BatchDeriveResponse keys;
    batch.items = items;
    batch.n_items = 2;
    skip_generation(f);
    rotate_secret(f);
    static const uint32_t unused[] = { 1, 3, GENERATION_MAX };
    for (size_t i = 0; i < sizeof(unused) / sizeof(unused[0]); i++) {
        in.generation = unused[i];
        assert_failed(f, CALL(f, kv_derive, derive_response, &in, &out), UNAVAILABLE);
        assert_non_null(strstr(f->call.why.text, "its newest is 2"));
        assert_failed(f, CALL(f, kv_batch_derive, batch_derive_response, &batch, &keys),
                      UNAVAILABLE);
        EXPECT(create(f, XAES, in.generation, NULL), UNAVAILABLE);
    }
    in.generation = GENERATION_MAX + 1;
    assert_failed(f, CALL(f, kv_derive, derive_response, &in, &out), INVALID_ARGUMENT);
    EXPECT(code_of(f, CALL(f, kv_batch_derive, batch_derive_response, &batch, &keys)), OK);
    assert_true(keys.items[0]->key.len == 32 && keys.items[1]->key.len == 0);
    EXPECT(keys.items[1]->status->code, INVALID_ARGUMENT);
    EXPECT(create(f, XAES, in.generation, NULL), INVALID_ARGUMENT);
    in.generation = 2;
    f->caller.app_id = 0; /* The statement signer's app. */
    assert_failed(f, CALL(f, kv_derive, derive_response, &in, &out), PERMISSION_DENIED);

    uint8_t other[KEYS_HASH_BYTES]; /* Another root has none of these generations. */
    keys_ring_add(f->shared.keys, (const uint8_t[KDF_MASTER_BYTES]){ 9 }, other);
    keys_apps_use(f->worker.keys, other);
    f->caller.app_id = 7;
    assert_failed(f, CALL(f, kv_derive, derive_response, &in, &out), UNAVAILABLE);
    close_node(f);
}

/* ---- Named keys ---- */

static void check_statement(struct fixture *f, const json_t *row) {
    const json_t *want = json_object_get(row, "statement");
    Novakms__V1__GetPublicKeyResponse out;
    EXPECT(get_public_key(f, number_of(want, "version"), &out), OK);
    assert_int_equal(out.generation, number_of(want, "generation"));
    assert_hex(out.public_key, want, "public_key");
    assert_hex(out.signature, want, "signature");
}

static void test_new_keys_and_versions_use_the_newest_generation(void **state) {
    (void)state;
    json_t *keys = vectors_load_list("generations.json", "keys");
    struct fixture *f = open_at(&one, 0);
    EXPECT(create(f, WALLET, DEFAULT, NULL), OK);
    for (int i = 0; i < 2; i++) {
        rotate_secret(f);
        EXPECT(create(f, WALLET, DEFAULT, NULL), OK);
        EXPECT(rotate(f, DEFAULT), OK);
    }
    check_statement(f, json_array_get(keys, 3));
    check_statement(f, json_array_get(keys, 0));
    check_statement(f, json_array_get(keys, 2));
    EXPECT(create(f, WALLET, 0, NULL), OK);
    EXPECT(create(f, WALLET, 2, NULL), ALREADY_EXISTS);
    EXPECT(rotate(f, 1), FAILED_PRECONDITION);
    EXPECT(rotate(f, 3), UNAVAILABLE);
    EXPECT(create(open_at(&two, 1), WALLET, DEFAULT, NULL), OK);
    check_statement(&two, json_array_get(keys, 1));
    vectors_close(keys);
    close_node(&two);
    close_node(f);
}

static void test_a_node_that_lags(void **state) {
    (void)state;
    struct fixture *ahead = open_at(&one, 0);
    struct fixture *behind = open_at(&two, 0);
    EXPECT(create(ahead, XAES, DEFAULT, NULL), OK);
    const struct blob first = encrypt_text(ahead);
    rotate_secret(ahead);
    EXPECT(rotate(ahead, DEFAULT), OK);
    const struct blob second = encrypt_text(ahead);
    replicate(ahead, behind);
    EXPECT(decrypt_text(behind, &first, 0), OK);
    EXPECT(decrypt_text(behind, &second, 0), UNAVAILABLE);
    EXPECT(rewrap(behind, &first), UNAVAILABLE);
    EXPECT(rotate(behind, DEFAULT), OK);
    assert_int_equal(generation_of_key(behind), 1);
    rotate_secret(behind);
    EXPECT(decrypt_text(behind, &second, 0), OK);
    close_node(behind);
    close_node(ahead);
}

static void test_a_key_reaches_the_last_generation_with_a_full_quota(void **state) {
    (void)state;
    struct fixture *f = &one;
    Novakms__V1__GetPublicKeyResponse out;
    open_with_quota(f, 349 + strlen(name)); /* The documented cost of a key. */
    EXPECT(create(f, WALLET, DEFAULT, NULL), OK);
    for (uint32_t generation = 1; generation <= GENERATION_MAX; generation++) {
        rotate_secret(f);
        EXPECT(rotate(f, DEFAULT), OK);
    }
    EXPECT(rotate(f, DEFAULT), OK);
    assert_int_equal(generation_of_key(f), GENERATION_MAX);
    EXPECT(get_public_key(f, 18, &out), OK);
    assert_int_equal(out.generation, 17);
    name[0] = 'W';
    const enum status_code another = create(f, WALLET, DEFAULT, NULL);
    name[0] = 'w';
    EXPECT(another, RESOURCE_EXHAUSTED);
    close_node(f);
}

/* ---- After data loss ---- */

static void test_a_lost_wallet_needs_its_generation_or_public_key(void **state) {
    (void)state;
    EXPECT(create(open_at(&one, 0), WALLET, DEFAULT, NULL), OK);
    const struct blob wallet = public_key(&one, 1);
    struct blob other = wallet;
    other.bytes[9] ^= 1;
    close_node(&one);
    for (int by_key = 0; by_key < 2; by_key++) {
        struct fixture *f = open_at(&two, 0);
        lose_data(f, recovery); /* Before the rotation. */
        skip_generation(f);
        EXPECT(create(f, WALLET, DEFAULT, NULL), FAILED_PRECONDITION);
        rotate_secret(f);
        EXPECT(create(f, WALLET, DEFAULT, NULL), FAILED_PRECONDITION);
        assert_non_null(strstr(f->call.why.text, "pass the newest generation, 2"));
        EXPECT(create(f, WALLET, DEFAULT, &other), FAILED_PRECONDITION);
        EXPECT(create(f, WALLET, 2, &wallet), FAILED_PRECONDITION);
        EXPECT(by_key ? create(f, WALLET, DEFAULT, &wallet) : create(f, WALLET, 0, NULL), OK);
        EXPECT(create(f, WALLET, DEFAULT, NULL), OK); /* As at the application's next start. */
        const struct blob again = public_key(f, 1);
        assert_memory_equal(again.bytes, wallet.bytes, wallet.len);
        close_node(f);
    }
}

static void test_a_loss_without_a_rotation_and_a_takeover_require_nothing(void **state) {
    (void)state;
    lose_data(open_at(&one, 0), recovery);
    EXPECT(create(&one, WALLET, DEFAULT, NULL), OK);
    lose_data(open_at(&two, 1),
              (const uint8_t[REPLICA_HOLD_BYTES]){ REPLICA_HOLD_TAKEOVER "1234567" });
    EXPECT(create(&two, WALLET, DEFAULT, NULL), OK);
    rotate_secret(&two);
    EXPECT(rotate(&two, DEFAULT), OK);
    close_node(&two);
    close_node(&one);
}

static void test_a_skipped_generation_may_have_had_versions(void **state) {
    (void)state;
    struct fixture *f = open_at(&one, 0);
    EXPECT(create(f, WALLET, DEFAULT, NULL), OK);
    lose_data(f, recovery);
    EXPECT(rotate(f, DEFAULT), OK);
    skip_generation(f);
    EXPECT(rotate(f, DEFAULT), INVALID_ARGUMENT);
    close_node(f);
}

static void test_ciphertexts_of_lost_versions(void **state) {
    (void)state;
    struct blob of_version[4] = { 0 }; /* Of the generations 0, 0, 1 and 2. */
    struct fixture *f = open_at(&one, 0);
    EXPECT(create(f, XAES, DEFAULT, NULL), OK);
    for (size_t i = 0; i < 4; i++) {
        of_version[i] = encrypt_text(f);
        if (i > 0) {
            rotate_secret(f);
        }
        EXPECT(rotate(f, DEFAULT), OK);
    }
    close_node(f);
    EXPECT(create(open_at(f, 2), XAES, 0, NULL), OK);
    for (size_t i = 0; i < 4; i++) {
        EXPECT(decrypt_text(f, &of_version[i], 0), OK);
    }
    EXPECT(rewrap(f, &of_version[1]), FAILED_PRECONDITION);
    EXPECT(rewrap(f, &of_version[2]), FAILED_PRECONDITION);
    struct blob unknown = of_version[3];
    unknown.bytes[4] = 3; /* It must not make clients try every node. */
    EXPECT(decrypt_text(f, &unknown, 0), INVALID_ARGUMENT);
    EXPECT(rotate(f, 0), OK);
    EXPECT(rotate(f, 1), OK);
    EXPECT(rotate(f, DEFAULT), OK);
    for (size_t i = 0; i < 4; i++) {
        EXPECT(rewrap(f, &of_version[i]), OK);
    }
    /* To a key that began in generation 1, these are forgeries by a holder of the old secret. */
    EXPECT(create(open_at(&two, 1), XAES, DEFAULT, NULL), OK);
    EXPECT(decrypt_text(&two, &of_version[0], 0), INVALID_ARGUMENT);
    EXPECT(decrypt_text(&two, &of_version[1], 0), INVALID_ARGUMENT);
    close_node(&two);
    close_node(f);
}

static void test_an_age_file_of_a_lost_version(void **state) {
    (void)state;
    struct age_recipient recipient = { 0 };
    struct blob file = { 0 };
    for (size_t i = 0; i < 2; i++) {
        struct fixture *f = open_at(&one, 0);
        EXPECT(create(f, AGE, DEFAULT, NULL), OK);
        skip_generation(f);
        rotate_secret(f);
        if (i == 0) {
            EXPECT(rotate(f, DEFAULT), OK);
            const struct blob key = public_key(f, 2);
            memcpy(recipient.key, key.bytes, sizeof(recipient.key));
            assert_ok(age_seal(&recipient, SPAN_LIT("plain"), file.bytes, &file.len));
        }
        rotate_secret(f);
        EXPECT(decrypt_text(f, &file, 2), OK);
        EXPECT(decrypt_text(f, &file, 1), INVALID_ARGUMENT);
        EXPECT(decrypt_text(f, &file, 3), INVALID_ARGUMENT);
        assert_int_equal(decrypt_text(f, &file, 0), i == 0 ? STATUS_OK : STATUS_INVALID_ARGUMENT);
        close_node(f);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_derived_keys_match_the_vectors),
        cmocka_unit_test(test_a_generation_that_is_not_in_use),
        cmocka_unit_test(test_new_keys_and_versions_use_the_newest_generation),
        cmocka_unit_test(test_a_node_that_lags),
        cmocka_unit_test(test_a_key_reaches_the_last_generation_with_a_full_quota),
        cmocka_unit_test(test_a_lost_wallet_needs_its_generation_or_public_key),
        cmocka_unit_test(test_a_loss_without_a_rotation_and_a_takeover_require_nothing),
        cmocka_unit_test(test_a_skipped_generation_may_have_had_versions),
        cmocka_unit_test(test_ciphertexts_of_lost_versions),
        cmocka_unit_test(test_an_age_file_of_a_lost_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

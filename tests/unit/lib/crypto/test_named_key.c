/* SPDX-License-Identifier: Apache-2.0 */
/* Named keys and their statements, against vectors from other libraries. */

#include "crypto/named_key.h"
#include "crypto/sha256.h"
#include "formats/public_key.h"
#include "formats/signature.h"
#include "schnorr_verify.h"
#include "vectors.h"

static json_t *vectors;

static uint64_t number(const json_t *row, const char *field) {
    assert_true(json_is_integer(json_object_get(row, field)));
    return (uint64_t)json_integer_value(json_object_get(row, field));
}

static const char *text(const json_t *row, const char *field) {
    return (const char *)vectors_text(row, field).ptr;
}

static struct span span_of(struct bytes bytes) {
    return (struct span){ bytes.ptr, bytes.len };
}

static void assert_field(struct span got, const json_t *row, const char *field) {
    struct bytes want = vectors_hex(row, field);
    assert_int_equal(got.len, want.len);
    assert_memory_equal(got.ptr, want.ptr, want.len);
    free(want.ptr);
}

static void init_app(uint64_t app_id, struct kdf_app *app) {
    struct bytes master = vectors_hex(vectors, "master_secret");
    assert_ok(kdf_app_init(app, master.ptr, app_id));
    free(master.ptr);
}

static void derive(const struct named_key_id *id, struct named_key *key) {
    struct kdf_app app;
    init_app(id->app_id, &app);
    assert_ok(named_key_derive(&app, id, key));
}

static struct named_key_id id_of(const json_t *row) {
    struct named_key_id id = { number(row, "app_id"), vectors_text(row, "name"),
                               NAMED_KEY_XAES_256_GCM, (uint32_t)number(row, "generation"),
                               (uint32_t)number(row, "version") };
    if (json_object_get(row, "type") != NULL) {
        assert_ok(named_key_type_parse(vectors_text(row, "type"), &id.type));
    }
    return id;
}

static const json_t *row_at(const char *list, size_t idx) {
    return json_array_get(json_object_get(vectors, list), idx);
}

/* ---- Keys ---- */

static void check_statement(const json_t *row, const struct named_key *key) {
    const struct named_key_id id = id_of(row);
    struct kdf_app app;
    struct named_key signer;
    init_app(0, &app);
    assert_ok(named_key_derive_signer(&app, 0, &signer));
    struct public_key_statement statement = { .chain_id = number(vectors, "chain_id") };
    assert_ok(wallet_parse(vectors_text(vectors, "kms_registry"), &statement.kms_registry));
    assert_ok(public_key_statement_set(&statement, &id, named_key_public(key)));
    assert_ok(public_key_sign(&statement, &signer));
    json_t *got = public_key_to_json(&statement);
    assert_string_equal(text(got, "pem"), text(row, "pem"));
    assert_int_equal(json_object_del(got, "pem"), 0);
    assert_int_equal(json_object_del(got, "jwk"), 0);
    assert_int_equal(json_object_del(got, "address"), text(row, "address")[0] == '\0' ? -1 : 0);
    assert_true(json_equal(got, json_object_get(row, "statement")));
    json_decref(got);
}

static void check_key(const json_t *row) {
    const struct named_key_id id = id_of(row);
    struct named_key key;
    derive(&id, &key);
    if (id.type == NAMED_KEY_XAES_256_GCM) {
        assert_int_equal(named_key_public(&key).len, 0);
        return;
    }
    assert_field((struct span){ key.secret.bytes, sizeof(key.secret.bytes) }, row, "private_key");
    assert_field(named_key_public(&key), row, "public_key");
    struct public_key_texts texts;
    assert_ok(public_key_format(id.type, named_key_public(&key), &texts));
    assert_string_equal(texts.jwk, text(row, "jwk"));
    assert_string_equal(texts.address, text(row, "address"));
    check_statement(row, &key);
    if (json_object_get(row, "signature") != NULL) {
        struct bytes input = vectors_hex(row, "input");
        uint8_t signature[NAMED_KEY_SIGNATURE_BYTES_MAX];
        size_t len = 0;
        assert_ok(named_key_sign(&key, span_of(input), false, signature, &len));
        assert_field((struct span){ signature, len }, row, "signature");
        free(input.ptr);
    }
}

static void test_key_vectors(void **state) {
    (void)state;
    size_t i = 0;
    for (; row_at("keys", i) != NULL; i++) {
        check_key(row_at("keys", i));
    }
    assert_int_equal(i, 8);
}

/* Derive with NOVA_V2 can spell the same info. Only the salt separates the two. */
static void test_derive_cannot_reach_a_named_key(void **state) {
    (void)state;
    const struct kdf_input input = { SPAN_LIT("wallet"), SPAN_LIT("\0\0\0\0\2\0\0\0\1\0") };
    struct kdf_app app;
    uint8_t named[KDF_NAMED_KEY_BYTES];
    uint8_t derived[KDF_NAMED_KEY_BYTES];
    init_app(7, &app);
    assert_ok(kdf_derive_named(&app, &input, named));
    assert_field((struct span){ named, sizeof(named) }, row_at("keys", 0), "private_key");
    assert_ok(kdf_derive(&app, KDF_NOVA_V2, &input, derived, sizeof(derived)));
    assert_memory_not_equal(named, derived, sizeof(named));
}

static void test_names_and_types(void **state) {
    (void)state;
    static const char *const bad[] = { "", ".a", "-a", "/a", "a b", "a:b", "a\n", "caf\xc3\xa9" };
    uint8_t longest[NAMED_KEY_NAME_BYTES_MAX + 1];
    memset(longest, 'x', sizeof(longest));
    for (size_t i = 0; i < TEST_ROWS(bad); i++) {
        assert_false(named_key_is_name(span_str(bad[i])));
    }
    static const char *const bad_children[] = { "", "#a", "a#", "a#b#", "a#b:1", "a# ", "a@0#b" };
    for (size_t i = 0; i < TEST_ROWS(bad_children); i++) {
        assert_false(child_name_is_key(span_str(bad_children[i])));
    }
    struct writer child = { (uint8_t[5]){ 0 }, 0, 5 };
    assert_ok(child_name_drop_selector(SPAN_LIT("a@1/age#b@0"), &child));
    assert_true(span_equal(writer_span(&child), SPAN_LIT("a#b@0")));
    assert_true(child_name_is_key(writer_span(&child)));
    assert_false(named_key_is_name(writer_span(&child)));
    assert_true(named_key_is_name(SPAN_LIT("_Az09./-")));
    assert_true(named_key_is_name((struct span){ longest, sizeof(longest) - 1 }));
    assert_false(named_key_is_name((struct span){ longest, sizeof(longest) }));
    struct kdf_app app;
    struct named_key key;
    struct named_key_id id = { 0, SPAN_LIT("statement-signer"), NAMED_KEY_SIGNER, 0, 1 };
    init_app(0, &app);
    assert_err(named_key_derive(&app, &id, &key), INVALID);
    assert_err(named_key_type_parse(SPAN_LIT("unknown"), &id.type), MALFORMED);
}

/* ---- Signatures ---- */

/* mbedTLS verifies what nettle has signed. */
static void assert_p256_verifies(const struct named_key *key, const uint8_t *digest,
                                 const uint8_t *signature) {
    uint8_t bytes[72];
    struct writer der = { bytes, 0, sizeof(bytes) };
    assert_ok(signature_write_der(NAMED_KEY_P256, (struct span){ signature, 64 }, &der));
    assert_ok(signature_verify(NAMED_KEY_P256, (struct span){ key->public_key, 65 },
                               (struct span){ digest, 32 }, writer_span(&der)));
}

/* Signs until r or s starts with a zero byte (one signature in 128), which DER leaves out. */
static void test_p256_signatures(void **state) {
    (void)state;
    const struct named_key_id id = id_of(row_at("keys", 4));
    struct named_key key;
    derive(&id, &key);
    uint8_t signature[NAMED_KEY_SIGNATURE_BYTES_MAX];
    uint8_t digest[SHA256_BYTES];
    size_t len = 0;
    bool is_short = false;
    for (uint32_t i = 0; i < 32 || (i < 8192 && !is_short); i++) {
        const struct span message = { (const uint8_t *)&i, i == 0 ? 0 : sizeof(i) };
        assert_ok(sha256(message, digest));
        bool is_digest = i % 2 == 1;
        assert_ok(named_key_sign(&key,
                                 is_digest ? (struct span){ digest, sizeof(digest) } : message,
                                 is_digest, signature, &len));
        assert_int_equal(len, 64);
        is_short = signature[0] == 0 || signature[32] == 0;
        assert_true(signature[32] < 0x80); /* A low s. */
        if (i < 16 || is_short) {
            assert_p256_verifies(&key, digest, signature);
        }
    }
    assert_true(is_short);
}

static void test_inputs_that_are_not_signed(void **state) {
    (void)state;
    static const struct {
        enum named_key_type type;
        size_t len;
        enum err want;
    } rows[] = {
        { NAMED_KEY_SECP256K1, 31, E_MALFORMED }, { NAMED_KEY_SECP256K1, 33, E_MALFORMED },
        { NAMED_KEY_P256, 31, E_MALFORMED },      { NAMED_KEY_ED25519, 32, E_INVALID },
        { NAMED_KEY_AGE, 32, E_INVALID },         { NAMED_KEY_XAES_256_GCM, 32, E_INVALID },
        { NAMED_KEY_HMAC_SHA256, 32, E_INVALID }
    };
    const uint8_t input[33] = { 1 };
    for (size_t i = 0; i < TEST_ROWS(rows); i++) {
        struct named_key key;
        uint8_t signature[NAMED_KEY_SIGNATURE_BYTES_MAX];
        size_t len = 1;
        derive(&(struct named_key_id){ 7, SPAN_LIT("k"), rows[i].type, 0, 1 }, &key);
        assert_err_equal(
            named_key_sign(&key, (struct span){ input, rows[i].len }, true, signature, &len),
            rows[i].want);
        assert_int_equal(len, 0);
    }
}

/* A key remembers its last output key, which no other tweak may return. */
static void test_each_tweak_has_its_own_key(void **state) {
    (void)state;
    static const uint8_t roots[2][SCHNORR_BYTES] = { { 0 }, { [SCHNORR_BYTES - 1] = 1 } };
    const struct span digest = { roots[0], SCHNORR_BYTES };
    const struct schnorr_tweak tweaks[] = { { true, SPAN_EMPTY },
                                            { false, SPAN_EMPTY },
                                            { true, { roots[0], SCHNORR_BYTES } },
                                            { true, { roots[1], SCHNORR_BYTES } } };
    static const size_t order[] = { 0, 0, 1, 0, 2, 2, 3, 1, 3, 0 };
    const struct schnorr_key *signer = NULL;
    struct named_key key;
    derive(&(struct named_key_id){ 7, SPAN_LIT("k"), NAMED_KEY_SECP256K1, 0, 1 }, &key);
    for (size_t i = 0; i < TEST_ROWS(order); i++) {
        uint8_t signature[SCHNORR_SIGNATURE_BYTES];
        struct schnorr_public got;
        struct schnorr_public want;
        assert_ok(named_key_schnorr(&key, &tweaks[order[i]], &signer));
        assert_ok(schnorr_sign(signer, digest, roots[0], signature, &got));
        assert_ok(schnorr_public_of_point(named_key_public(&key), &tweaks[order[i]], &want));
        assert_ok(schnorr_verify(want.x, digest, (struct span){ signature, sizeof(signature) }));
    }
    assert_err(named_key_schnorr(&key, &(struct schnorr_tweak){ false, digest }, &signer),
               MALFORMED);
    derive(&(struct named_key_id){ 7, SPAN_LIT("k"), NAMED_KEY_P256, 0, 1 }, &key);
    assert_err(named_key_schnorr(&key, &tweaks[0], &signer), INVALID);
}

static void test_mac_headers(void **state) {
    (void)state;
    static const struct {
        uint8_t mac[NAMED_KEY_MAC_BYTES + 1];
        size_t len;
        uint32_t version; /* 0: malformed. */
    } rows[] = { { { 1, 0, 0, 0, 1 }, 37, 1 }, { { 1, 0, 0, 255, 255 }, 37, 65535 },
                 { { 1, 0, 1, 0, 0 }, 37, 0 }, { { 1, 0, 0, 0, 0 }, 37, 0 },
                 { { 2, 0, 0, 0, 1 }, 37, 0 }, { { 1, 0, 0, 0, 1 }, 36, 0 },
                 { { 1, 0, 0, 0, 1 }, 38, 0 }, { { 1, 0, 0, 0, 1 }, 0, 0 } };
    for (size_t i = 0; i < TEST_ROWS(rows); i++) {
        uint32_t version = 0;
        const struct rc rc =
            named_key_read_mac((struct span){ rows[i].mac, rows[i].len }, &version);
        assert_int_equal(rc.err, rows[i].version == 0 ? E_MALFORMED : E_OK);
        assert_int_equal(rc.err == E_OK ? version : 0, rows[i].version);
    }
}

/* ---- Ciphertexts ---- */

static void test_ciphertext_vectors(void **state) {
    (void)state;
    size_t i = 0;
    for (; row_at("ciphertexts", i) != NULL; i++) {
        const json_t *row = row_at("ciphertexts", i);
        const struct named_key_id id = id_of(row);
        struct bytes associated = vectors_hex(row, "associated_data");
        struct bytes ciphertext = vectors_hex(row, "ciphertext");
        struct named_key key;
        uint8_t scratch[NAMED_KEY_SCRATCH_BYTES + 16];
        uint8_t out[256];
        derive(&id, &key);
        const struct named_key_cipher cipher = { &key, &id, span_of(associated), scratch };
        const struct span plain = { out + NAMED_KEY_BODY_OFFSET,
                                    ciphertext.len - NAMED_KEY_OVERHEAD_BYTES };
        assert_ok(named_key_decrypt(&cipher, span_of(ciphertext), out + NAMED_KEY_BODY_OFFSET));
        assert_field(plain, row, "plaintext");
        named_key_encrypt(&cipher, ciphertext.ptr + NAMED_KEY_HEADER_BYTES, plain, out);
        assert_memory_equal(out, ciphertext.ptr, ciphertext.len);
        free(associated.ptr);
        free(ciphertext.ptr);
    }
    assert_int_equal(i, 3);
}

/* The key stays the same, so only the additional data can make these fail. */
static void test_ciphertext_is_bound(void **state) {
    (void)state;
    struct named_key_id id = id_of(row_at("ciphertexts", 1));
    struct bytes ciphertext = vectors_hex(row_at("ciphertexts", 1), "ciphertext");
    struct named_key key;
    uint8_t scratch[NAMED_KEY_SCRATCH_BYTES + 16];
    uint8_t out[256];
    derive(&id, &key);
    struct named_key_cipher cipher = { &key, &id, SPAN_LIT("order 17"), scratch };
    for (size_t i = 0; i < ciphertext.len; i++) {
        ciphertext.ptr[i] ^= 2;
        assert_err_equal(named_key_decrypt(&cipher, span_of(ciphertext), out),
                         i == 0 ? E_MALFORMED : E_BAD_AUTH);
        ciphertext.ptr[i] ^= 2;
        assert_err_equal(named_key_decrypt(&cipher, (struct span){ ciphertext.ptr, i }, out),
                         i < NAMED_KEY_OVERHEAD_BYTES ? E_TRUNCATED : E_BAD_AUTH);
    }
    assert_ok(named_key_decrypt(&cipher, span_of(ciphertext), out));
    id.app_id = 8;
    assert_err(named_key_decrypt(&cipher, span_of(ciphertext), out), BAD_AUTH);
    id.app_id = 7;
    cipher.associated_data = SPAN_LIT("rder 17");
    assert_err(named_key_decrypt(&cipher, span_of(ciphertext), out), BAD_AUTH);
    id.name = SPAN_LIT("orderso");
    assert_err(named_key_decrypt(&cipher, span_of(ciphertext), out), BAD_AUTH);
    free(ciphertext.ptr);
}

/* ---- Statements ---- */

/* Verifies the first vector's statement, with one member replaced. */
static enum err verify_with(const char *member, const char *value, uint64_t app_id,
                            struct status *why) {
    json_t *object = json_deep_copy(json_object_get(row_at("keys", 0), "statement"));
    assert_int_equal(json_object_set_new(object, member, json_loads(value, JSON_DECODE_ANY, NULL)),
                     0);
    char file[1024] = "\xef\xbb\xbf";
    size_t len = 3 + json_dumpb(object, file + 3, sizeof(file) - 3, JSON_INDENT(2));
    json_decref(object);
    struct public_key_statement statement;
    struct public_key_expected expected = { .app_id = app_id, .name = SPAN_LIT("wallet") };
    assert_ok(wallet_parse(vectors_text(vectors, "signer"), &expected.signer));
    const struct rc rc =
        public_key_from_json((struct span){ (const uint8_t *)file, len }, &statement, why);
    return rc.err != E_OK ? rc.err : public_key_verify(&statement, &expected, why).err;
}

static void test_statement_verification(void **state) {
    (void)state;
    static const char *const changed[][2] = {
        { "chain_id", "1" },
        { "generation", "1" },
        { "app_id", "8" },
        { "version", "2" },
        { "name", "\"wallet2\"" },
        { "type", "\"p256\"" },
        { "kms_registry", "\"0x0000000000000000000000000000000000000001\"" },
    };
    static const char *const invalid[][2] = {
        { "version", "0" },           { "version", "4294967297" }, { "app_id", "\"7\"" },
        { "app_id", "-7" },           { "name", "\"a b\"" },       { "type", "\"rsa\"" },
        { "public_key", "\"0x04\"" }, { "signature", "null" },
    };
    struct status why = { 0 };
    assert_int_equal(verify_with("comment", "1", 7, &why), E_OK);
    assert_int_equal(verify_with("comment", "1", 8, &why), E_BAD_AUTH);
    assert_non_null(strstr(why.text, "another key: \"wallet\" of app 7"));
    for (size_t i = 0; i < TEST_ROWS(changed); i++) {
        assert_int_equal(verify_with(changed[i][0], changed[i][1], 7, &why), E_BAD_AUTH);
        assert_non_null(strstr(why.text, text(vectors, "signer")));
    }
    for (size_t i = 0; i < TEST_ROWS(invalid); i++) {
        assert_int_equal(verify_with(invalid[i][0], invalid[i][1], 7, &why), E_MALFORMED);
        assert_non_null(strstr(why.text, invalid[i][0]));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_key_vectors),
        cmocka_unit_test(test_derive_cannot_reach_a_named_key),
        cmocka_unit_test(test_names_and_types),
        cmocka_unit_test(test_p256_signatures),
        cmocka_unit_test(test_inputs_that_are_not_signed),
        cmocka_unit_test(test_each_tweak_has_its_own_key),
        cmocka_unit_test(test_mac_headers),
        cmocka_unit_test(test_ciphertext_vectors),
        cmocka_unit_test(test_ciphertext_is_bound),
        cmocka_unit_test(test_statement_verification),
    };
    vectors = vectors_load_file("named-keys.json", 0);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    vectors_close(vectors);
    return failed;
}

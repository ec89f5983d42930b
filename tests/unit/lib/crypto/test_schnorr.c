/* SPDX-License-Identifier: Apache-2.0 */
/* Schnorr signatures, Taproot keys and addresses, against the vectors of BIP 340, 341, 86 and 350. */
#include "crypto/schnorr.h"
#include "schnorr_verify.h"
#include "vectors.h"

struct field {
    uint8_t bytes[SCHNORR_SIGNATURE_BYTES];
    size_t len;
};

static struct field field_of(const json_t *row, const char *name) {
    struct field out = { .len = vectors_text(row, name).len / 2 };
    assert_in_range(out.len, 0, sizeof(out.bytes));
    assert_ok(hex_decode(vectors_text(row, name), out.bytes, out.len));
    return out;
}

static struct span span_of(const struct field *field) {
    return (struct span){ field->bytes, field->len };
}

static void assert_field(const uint8_t *got, const json_t *row, const char *name) {
    const struct field want = field_of(row, name);
    assert_memory_equal(got, want.bytes, want.len);
}

static void check_each(const char *list, size_t count, void (*check_row)(const json_t *row)) {
    json_t *rows = vectors_load_list("bitcoin.json", list);
    assert_int_equal(json_array_size(rows), count);
    for (size_t i = 0; i < count; i++) {
        check_row(json_array_get(rows, i));
    }
    vectors_close(rows);
}

static void check_signature(const json_t *row) {
    const struct field message = field_of(row, "message");
    const struct field signature = field_of(row, "signature");
    const struct field x = field_of(row, "public_key");
    assert_int_equal(schnorr_verify(x.bytes, span_of(&message), span_of(&signature)).err,
                     json_is_true(json_object_get(row, "is_valid")) ? E_OK : E_BAD_AUTH);
    if (json_object_get(row, "private_key") == NULL) {
        return;
    }
    const struct field scalar = field_of(row, "private_key");
    const struct field aux = field_of(row, "aux");
    struct schnorr_key key;
    struct schnorr_public signer;
    uint8_t point[ETH_POINT_BYTES];
    uint8_t made[SCHNORR_SIGNATURE_BYTES];
    assert_ok(schnorr_key_init(&key, scalar.bytes, point));
    assert_ok(schnorr_sign(&key, span_of(&message), aux.bytes, made, &signer));
    assert_field(made, row, "signature");
    assert_field(signer.x, row, "public_key");
    assert_int_equal(signer.has_odd_y, point[ETH_POINT_BYTES - 1] & 1);
}

static void test_bip_340(void **state) {
    (void)state;
    check_each("bip340", 15, check_signature);
}

/* A row without a network is of mainnet. */
static void check_address(const json_t *row) {
    const struct field x = field_of(row, "output_key");
    char text[SCHNORR_ADDRESS_BYTES];
    assert_ok(schnorr_address(json_integer_value(json_object_get(row, "network")), x.bytes, text));
    assert_string_equal(text, json_string_value(json_object_get(row, "address")));
}

/* Both points with the internal key's x have the same output key. */
static void check_output(const json_t *row) {
    const struct field root = field_of(row, "script_root");
    const struct field internal = field_of(row, "internal_key");
    const json_t *has_odd_y = json_object_get(row, "has_odd_y");
    uint8_t point[1 + SCHNORR_BYTES];
    memcpy(point + 1, internal.bytes, SCHNORR_BYTES);
    for (point[0] = 2; point[0] <= 3; point[0]++) {
        struct schnorr_public output;
        assert_ok(schnorr_public_of_point((struct span){ point, sizeof(point) },
                                          &(struct schnorr_tweak){ true, span_of(&root) },
                                          &output));
        assert_field(output.x, row, "output_key");
        assert_true(has_odd_y == NULL || output.has_odd_y == json_is_true(has_odd_y));
    }
    check_address(row);
}

static void check_key_path(const json_t *row) {
    static const uint8_t aux[SCHNORR_BYTES];
    const struct field scalar = field_of(row, "private_key");
    const struct field root = field_of(row, "script_root");
    const struct field digest = field_of(row, "digest");
    struct schnorr_key internal;
    struct schnorr_key output;
    struct schnorr_public signer;
    uint8_t point[ETH_POINT_BYTES];
    uint8_t made[SCHNORR_SIGNATURE_BYTES];
    assert_ok(schnorr_key_init(&internal, scalar.bytes, point));
    assert_field(point + 1, row, "internal_key");
    assert_ok(schnorr_key_tweak(&internal, span_of(&root), &output));
    assert_ok(schnorr_sign(&output, span_of(&digest), aux, made, &signer));
    assert_field(made, row, "signature");
    assert_field(signer.x, row, "output_key");
}

static void test_bip_341(void **state) {
    (void)state;
    check_each("bip341", 7, check_output);
    check_each("bip341", 7, check_key_path);
}

static void test_bip_86(void **state) {
    (void)state;
    check_each("bip86", 3, check_output);
}

static void test_bip_350(void **state) {
    (void)state;
    check_each("bip350", 2, check_address);
}

static void test_invalid_input(void **state) {
    (void)state;
    uint8_t bytes[SCHNORR_SIGNATURE_BYTES] = { 0 };
    uint8_t point[ETH_POINT_BYTES];
    uint8_t made[SCHNORR_SIGNATURE_BYTES];
    char text[SCHNORR_ADDRESS_BYTES];
    const struct span whole = { point, sizeof(point) };
    const struct span digest = { bytes, SCHNORR_BYTES };
    struct schnorr_key key;
    struct schnorr_key output;
    struct schnorr_public x;
    assert_err(schnorr_key_init(&key, bytes, point), INVALID);
    bytes[0] = 1;
    assert_ok(schnorr_key_init(&key, bytes, point));
    for (size_t len = SCHNORR_BYTES - 1; len <= SCHNORR_BYTES + 1; len += 2) {
        const struct span wrong = { bytes, len };
        assert_err(schnorr_sign(&key, wrong, bytes, made, &x), MALFORMED);
        assert_err(schnorr_key_tweak(&key, wrong, &output), MALFORMED);
        assert_err(schnorr_public_of_point(whole, &(struct schnorr_tweak){ true, wrong }, &x),
                   MALFORMED);
    }
    assert_ok(schnorr_sign(&key, digest, bytes, made, &x));
    assert_err(schnorr_verify(x.x, digest, (struct span){ made, sizeof(made) - 1 }), BAD_AUTH);
    assert_err(schnorr_public_of_point(whole, &(struct schnorr_tweak){ false, digest }, &x),
               MALFORMED);
    assert_err(schnorr_public_of_point(SPAN_EMPTY, &(struct schnorr_tweak){ 0 }, &x), MALFORMED);
    point[ETH_POINT_BYTES - 1] ^= 1;
    assert_err(schnorr_public_of_point(whole, &(struct schnorr_tweak){ 0 }, &x), MALFORMED);
    assert_err(schnorr_address(-1, bytes, text), INVALID);
    assert_err(schnorr_address(4, bytes, text), INVALID);
    assert_ok(schnorr_address(3, bytes, text));
    assert_int_equal(strlen(text), sizeof(text) - 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bip_340),       cmocka_unit_test(test_bip_341),
        cmocka_unit_test(test_bip_86),        cmocka_unit_test(test_bip_350),
        cmocka_unit_test(test_invalid_input),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The messages for an enclave's refusals: each is complete, has a command, and repeats nothing but a date. */
#include "libnovakms/attest/enclave.h"
#include "libnovakms/novakms.h"
#include "test.h"

static const struct app_file file = { .app_id = UINT64_MAX, .chain_id = UINT64_MAX };

static void assert_usable(const struct status *why) {
    assert_true(strlen(why->text) < NOVAKMS_TEXT_BYTES);
    assert_true(strstr(why->text, "novakmsctl ") != NULL ||
                strstr(why->text, "vsock-proxy ") != NULL ||
                strstr(why->text, "tools/host/application ") != NULL);
    assert_null(strstr(why->text, "evil"));
}

static void test_every_refusal(void **state) {
    (void)state;
    for (unsigned i = 0; i < 8 * (STATUS_CODE_MAX + 1) * 64; i++) {
        const struct enclave_facts facts = { (i & 1u) != 0, (i & 2u) != 0, "0123456789ab" };
        const struct enclave_refusal refusal = {
            .file = &file,
            .facts = &facts,
            .port = UINT16_MAX,
            .is_of_document = (i & 4u) != 0,
            .reason = (enum status_reason)(i / 8 % 64),
            .code = (enum status_code)(i / 8 / 64),
            .text = "evil takes effect at 2026-12-30 20:00:00Z, evil"
        };
        struct status why = { 0 };
        enclave_explain_refusal(&refusal, &why);
        assert_usable(&why);
        assert_true(why.code == STATUS_UNAVAILABLE || why.code == STATUS_PERMISSION_DENIED);
    }
}

static void test_every_setback(void **state) {
    (void)state;
    static const enum rpc_setback setbacks[] = { RPC_SETBACK_NO_RELAY, RPC_SETBACK_CLOSED,
                                                 RPC_SETBACK_SILENT };
    for (size_t i = 0; i < TEST_ROWS(setbacks); i++) {
        struct status why = { 0 };
        status_set(&why, STATUS_UNAVAILABLE, "%0400d", 0);
        enclave_explain_setback(UINT16_MAX, setbacks[i], &why);
        assert_usable(&why);
    }
}

static void assert_until(const char *text, size_t len, const char *want) {
    char *copy = calloc(1, len + 1); /* Of the exact size, so that a sanitizer sees an overread. */
    assert_non_null(copy);
    const struct enclave_refusal refusal = { .file = &file,
                                             .reason = REASON_GRANT_PENDING,
                                             .text = memcpy(copy, text, len) };
    struct status why = { 0 };
    enclave_explain_refusal(&refusal, &why);
    free(copy);
    assert_non_null(strstr(why.text, want));
}

static void test_only_a_whole_date_is_shown(void **state) {
    (void)state;
    char text[] = "takes effect at 2026-12-30 20:00:00Z";
    assert_until(text, strlen(text), "until 2026-12-30 20:00:00Z,");
    for (size_t i = 0; i < sizeof(text) - 1; i++) {
        const char own = text[i];
        assert_until(text, i, "until an unknown time,");
        text[i] = '\n';
        assert_until(text, sizeof(text) - 1, "until an unknown time,");
        text[i] = own;
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_refusal),
        cmocka_unit_test(test_every_setback),
        cmocka_unit_test(test_only_a_whole_date_is_shown),
    };
    return cmocka_run_group_tests_name("enclave", tests, NULL, NULL);
}

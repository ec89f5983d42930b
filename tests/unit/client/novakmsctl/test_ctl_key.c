/* SPDX-License-Identifier: Apache-2.0 */
/* What novakmsctl opens for a node with a custodian's key. */
#include <stdarg.h>
#include <stdio.h>

#include "features/recovery/challenge.h"
#include "novakmsctl/commands/recovery/key.h"
#include "novakmsctl/common/output.h"
#include "test.h"

static char complaint[256];

void ctl_complain(const char *format, ...) {
    va_list args;
    va_start(args, format);
    (void)vsnprintf(complaint, sizeof(complaint), format, args);
    va_end(args);
}

static struct ctl_key key_of(const uint8_t *identity) {
    struct ctl_key key = { .path = "key.txt", .identity_count = 1 };
    assert_ok(secret_init(&key.identities, AGE_KEY_BYTES));
    memcpy(key.identities.ptr, identity, AGE_KEY_BYTES);
    return key;
}

/* Anybody can fetch a custodian's sealed share, and call it his challenge. */
static void test_a_share_is_no_challenge(void **state) {
    (void)state;
    const uint8_t identity[AGE_KEY_BYTES] = { 1 };
    const uint8_t share[AGE_KEY_BYTES] = { 2 };
    const uint8_t none[AGE_KEY_BYTES] = { 0 };
    uint8_t file[CHALLENGE_FILE_BYTES];
    uint8_t nonce[AGE_KEY_BYTES];
    struct age_recipient recipient;
    size_t len = 0;
    struct ctl_key key = key_of(identity);
    assert_ok(age_identity_recipient(identity, &recipient));
    assert_ok(age_seal(&recipient, (struct span){ share, sizeof(share) }, file, &len));
    assert_false(ctl_key_answer(&key, (struct span){ file, len }, nonce));
    assert_non_null(strstr(complaint, "may be one of your secrets"));
    assert_memory_equal(nonce, none, sizeof(nonce));

    const struct challenge challenge = { share, &recipient, 0, NULL };
    assert_ok(challenge_make(&challenge, file, &len));
    assert_true(ctl_key_answer(&key, (struct span){ file, len }, nonce));
    assert_true(challenge_is_met(&challenge, (struct span){ nonce, sizeof(nonce) }));
    ctl_key_close(&key);
}

int main(void) {
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_a_share_is_no_challenge) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

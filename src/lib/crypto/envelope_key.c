/* SPDX-License-Identifier: Apache-2.0 */
/* Makes P-384 key pairs in constant time. It is separate from envelope.c, because libnovakms does not
 * link nettle. See envelope.h. */
#include "crypto/curves.h"
#include "crypto/envelope.h"
#include "crypto/random.h"

/* Random bytes are an invalid key with a probability below 2^-190, so there is no second attempt. */
RC envelope_key_init(struct envelope_key *key) {
    *key = (struct envelope_key){ 0 };
    uint8_t scalar[ENVELOPE_SCALAR_BYTES];
    struct rc rc = random_bytes(scalar, sizeof(scalar));
    if (rc.err == E_OK) {
        rc = envelope_key_from_scalar(key, scalar);
    }
    secret_wipe(scalar, sizeof(scalar));
    return rc.err == E_INVALID ? ERR(CRYPTO) : rc;
}

RC envelope_key_from_scalar(struct envelope_key *key,
                            const uint8_t scalar[static ENVELOPE_SCALAR_BYTES]) {
    *key = (struct envelope_key){ 0 };
    struct envelope_key made = { 0 };
    ENSURE(curves_p384_is_key(scalar), INVALID);
    TRY(curves_p384_multiply(scalar, NULL, made.public_key.sec1));
    TRY(secret_init(&made.scalar, ENVELOPE_SCALAR_BYTES));
    memcpy(made.scalar.ptr, scalar, ENVELOPE_SCALAR_BYTES);
    *key = made;
    return OK;
}

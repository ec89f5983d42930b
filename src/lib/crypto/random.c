/* SPDX-License-Identifier: Apache-2.0 */
/* Random bytes from getrandom(2). See random.h. */
#include "crypto/random.h"

#include <errno.h>
#include <string.h>
#include <sys/random.h>

RC random_bytes(uint8_t *out, size_t len) {
    while (len > 0) {
        ssize_t got = getrandom(out, len, 0);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        ENSURE(got > 0, IO);
        out += got;
        len -= (size_t)got;
    }
    return OK;
}

RC random_nonce(struct random_nonces *nonces, uint8_t *out, size_t len) {
    ASSERT(len <= sizeof(nonces->bytes));
    if (nonces->len < len) {
        TRY(random_bytes(nonces->bytes, sizeof(nonces->bytes)));
        nonces->len = sizeof(nonces->bytes);
    }
    nonces->len -= len;
    memcpy(out, nonces->bytes + nonces->len, len);
    return OK;
}

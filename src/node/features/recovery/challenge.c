/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and verifies the stateless challenges that authenticate custodians (challenge.h). */
#include "features/recovery/challenge.h"

#include "base/secret.h"
#include "crypto/hkdf.h"
#include "crypto/sha256.h"

_Static_assert(CHALLENGE_NONCE_BYTES == SHA256_BYTES, "both answers have one length");

/* Custodians reveal what they decrypt. This prefix lets them verify that it is a nonce, and not a
 * share or another secret that an attacker presents as a challenge (recovery.proto). */
#define NONCE_START "NovaKMS:Nonce:1:"

/* Derives the nonce for one period of CHALLENGE_MS. */
static RC make_nonce(const struct challenge *c, uint64_t turn,
                     uint8_t nonce[static CHALLENGE_NONCE_BYTES]) {
    uint8_t bytes[AGE_KEY_BYTES + sizeof(turn)];
    struct writer info = { bytes, 0, sizeof(bytes) };
    TRY(write_span(&info, (struct span){ c->recipient->key, AGE_KEY_BYTES }));
    TRY(write_u64(&info, turn));
    const struct hkdf in = { SPAN_LIT("nova-kms:challenge:1"),
                             { c->key, CHALLENGE_KEY_BYTES },
                             writer_span(&info) };
    const struct span start = SPAN_LIT(NONCE_START);
    TRY(span_copy(start, nonce, CHALLENGE_NONCE_BYTES));
    return hkdf(&in, nonce + start.len, CHALLENGE_NONCE_BYTES - start.len);
}

RC challenge_make(const struct challenge *challenge, uint8_t *out, size_t *len) {
    uint8_t nonce[CHALLENGE_NONCE_BYTES];
    struct rc rc = make_nonce(challenge, challenge->now_ms / CHALLENGE_MS, nonce);
    if (rc.err == E_OK) {
        rc = age_seal(challenge->recipient, (struct span){ nonce, sizeof(nonce) }, out, len);
    }
    secret_wipe(nonce, sizeof(nonce));
    return rc;
}

static RC make_answer(const struct challenge *c, uint64_t turn,
                      uint8_t answer[static CHALLENGE_NONCE_BYTES]) {
    uint8_t both[CHALLENGE_NONCE_BYTES + AGE_KEY_BYTES];
    TRY(make_nonce(c, turn, answer));
    if (c->share == NULL) {
        return OK;
    }
    memcpy(both, answer, CHALLENGE_NONCE_BYTES);
    memcpy(both + CHALLENGE_NONCE_BYTES, c->share, AGE_KEY_BYTES);
    struct rc rc = sha256((struct span){ both, sizeof(both) }, answer);
    secret_wipe(both, sizeof(both));
    return rc;
}

bool challenge_is_met(const struct challenge *challenge, struct span answer) {
    uint64_t turn = challenge->now_ms / CHALLENGE_MS;
    bool is_met = false;
    for (uint64_t ago = 0; ago < 2 && ago <= turn && answer.len == CHALLENGE_NONCE_BYTES; ago++) {
        uint8_t wanted[CHALLENGE_NONCE_BYTES];
        bool is_made = make_answer(challenge, turn - ago, wanted).err == E_OK;
        is_met = is_met || (is_made && secret_equal(wanted, answer.ptr, sizeof(wanted)));
        secret_wipe(wanted, sizeof(wanted));
    }
    return is_met;
}

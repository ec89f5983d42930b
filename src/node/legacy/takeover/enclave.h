/* SPDX-License-Identifier: Apache-2.0 */
/* Signs, encrypts and decrypts with the enclave's keys: a blocking wrapper around odyn_pool/pool.h.
 * Open a new one for each exchange with an old node, because the enclave's wallet and key may
 * have changed. One owner thread. */
#pragma once

#include <stdatomic.h>

#include "base/arena.h"
#include "odyn_pool/pool.h"

struct takeover_enclave; /* Opaque. */

/* Parameters of takeover_enclave_open. stop and arena are borrowed until takeover_enclave_close.
 * Results are allocated in the arena. */
struct takeover_enclave_cfg {
    const char *odyn_url;
    const atomic_bool *stop;
    struct arena *arena;
    size_t plain_bytes_max; /* The largest plaintext to decrypt. */
};
/* Connects to Odyn and fetches the enclave's wallet and key. The caller owns *out; it is NULL on error.
 * This function and the three jobs below return CLOSED once stop is set, or an error of odyn_pool/pool.h. */
RC takeover_enclave_open(struct takeover_enclave **out, const struct takeover_enclave_cfg *cfg,
                         struct status *why);
/* Frees *enclave and sets it to NULL. Accepts NULL. */
void takeover_enclave_close(struct takeover_enclave **enclave);

/* The enclave's wallet and public key. Both are valid until takeover_enclave_close. */
const struct wallet *takeover_enclave_wallet(const struct takeover_enclave *enclave);
const struct envelope_public *takeover_enclave_key(const struct takeover_enclave *enclave);

RC takeover_enclave_sign(struct takeover_enclave *enclave, struct span text,
                         struct eth_signature *out, struct status *why);
RC takeover_enclave_encrypt(struct takeover_enclave *enclave, struct span plain,
                            struct span receiver_der, struct odyn_ciphertext *out,
                            struct status *why);
RC takeover_enclave_decrypt(struct takeover_enclave *enclave,
                            const struct odyn_ciphertext *ciphertext, struct span sender_der,
                            struct span *plain, struct status *why);

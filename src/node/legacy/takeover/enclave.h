/* SPDX-License-Identifier: Apache-2.0 */
/* What the enclave's keys do for one conversation: odyn/pool.h, for a thread that waits. Opened
 * anew for each, because its wallet and key may be others then. One owner thread. */
#pragma once

#include <stdatomic.h>

#include "base/arena.h"
#include "odyn/pool.h"

struct takeover_enclave; /* Opaque. */

/* Gives *out, NULL on error; it knows the wallet and the key then. stop and arena are lent until close; what
 * is made lies in the arena. CLOSED: stop is set; what odyn_pool.h has. */
struct takeover_enclave_cfg {
    const char *odyn_url;
    const atomic_bool *stop;
    struct arena *arena;
    size_t plain_bytes_max; /* Of what is opened. */
};
RC takeover_enclave_open(struct takeover_enclave **out, const struct takeover_enclave_cfg *cfg,
                         struct status *why);
/* Takes *enclave, sets NULL. Accepts a closed one. */
void takeover_enclave_close(struct takeover_enclave **enclave);

/* Lend, until close. */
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

/* SPDX-License-Identifier: Apache-2.0 */
/* Whom Odyn speaks for: the first wallet and key that it names are the only ones there may be.
 * BAD_AUTH for others, and for a signature that is not the wallet's; *why says it. One owner. */
#pragma once

#include "odyn/response.h"

/* Embedded; zero knows nobody. */
struct odyn_known {
    struct wallet wallet;
    struct envelope_public key;
    bool has_wallet;
    bool has_key;
    uint64_t signature_count; /* Of a line: one in some is checked. */
};

RC odyn_known_wallet(struct odyn_known *known, const struct wallet *wallet, struct status *why);
RC odyn_known_key(struct odyn_known *known, const struct envelope_public *key, struct status *why);
/* Of text, by the wallet that made names. */
RC odyn_known_signature(struct odyn_known *known, struct span text,
                        const struct odyn_signature *made, struct status *why);

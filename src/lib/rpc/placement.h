/* SPDX-License-Identifier: Apache-2.0 */
/* Assigns connections to workers, keeping all connections of a wallet on one worker, and enforces
 * the per-wallet limits. */
#pragma once

#include "base/err.h"
#include "base/wallet.h"
#include "net/conn.h"

/* A connection's assignment. */
struct placed {
    uint32_t worker_idx;
    struct net_budget *budget; /* Borrowed until placement_remove. */
    uint64_t anonymous_number; /* Counts the anonymous connections, from 1; otherwise 0. */
    bool is_exempt;            /* By placement_exempt. */
};

struct placement;
struct placement_cfg {
    uint32_t worker_count;
    uint32_t conn_per_wallet_max;
    uint32_t conn_anonymous_max;
    /* The borrowed budget of all connections, the share of one wallet, and the share of all
     * anonymous connections together. */
    struct net_budget *budget;
    size_t buffer_per_wallet_bytes_max;
    size_t buffer_anonymous_bytes_max;
};
RC placement_init(struct placement **out, const struct placement_cfg *cfg);
void placement_close(struct placement **p);
/* Assigns a worker and a budget to a connection of wallet (NULL: anonymous) and counts it.
 * Thread-safe. Errors: QUOTA at the connection limit, NOMEM. */
RC placement_add(struct placement *p, const struct wallet *wallet, struct placed *out);
/* Returns true if an anonymous connection should make room: over half of the anonymous places are taken, and as many
 * connections have arrived since. Thread-safe. */
bool placement_is_displaced(struct placement *p, const struct placed *placed);
/* Exempts an anonymous connection from that, unless a quarter of the anonymous places are exempt already. Thread-safe. */
void placement_exempt(struct placement *p, struct placed *placed);
/* Undoes placement_add. Thread-safe. */
void placement_remove(struct placement *p, const struct wallet *wallet,
                      const struct placed *placed);

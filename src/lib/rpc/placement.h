/* SPDX-License-Identifier: Apache-2.0 */
/* Which worker a wallet's connections are on. */
#pragma once

#include "base/err.h"
#include "base/wallet.h"
#include "net/conn.h"

/* What placement_add gives a connection. */
struct placed {
    uint32_t worker_idx;
    struct net_budget *budget; /* Lent until placement_remove. */
};

struct placement;
struct placement_cfg {
    uint32_t worker_count;
    uint32_t conn_per_wallet_max;
    uint32_t conn_anonymous_max;
    /* Of all connections' buffers (lent), and how much of it one wallet's may take, and those
     * without one together. */
    struct net_budget *budget;
    size_t buffer_per_wallet_bytes_max;
    size_t buffer_anonymous_bytes_max;
};
RC placement_init(struct placement **out, const struct placement_cfg *cfg);
void placement_close(struct placement **p);
/* Gives the worker and the budget for a connection of wallet (NULL: anonymous) and counts it. QUOTA
 * over the maximum of such connections, NOMEM. Any thread. */
RC placement_add(struct placement *p, const struct wallet *wallet, struct placed *out);
void placement_remove(struct placement *p, const struct wallet *wallet, uint32_t worker_idx);

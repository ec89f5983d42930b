/* SPDX-License-Identifier: Apache-2.0 */
/* Who does the jobs of odyn/pool.c, one at a time: Odyn over a kept connection, or a local
 * key on libuv's pool. On one loop. */
#pragma once

#include "odyn/nonces.h"
#include "odyn/odyn_known.h"
#include "odyn/odyn_url.h"
#include "odyn/pool.h"

enum odyn_ask_kind {
    ODYN_ASK_ADDRESS,
    ODYN_ASK_KEY,
    ODYN_ASK_DECRYPT,
    ODYN_ASK_ENCRYPT,
    ODYN_ASK_SIGN,
};

/* Arguments have been checked. */
struct odyn_ask {
    enum odyn_ask_kind kind;
    struct odyn_ciphertext sealed; /* DECRYPT. Without 0x. */
    struct span text;              /* ENCRYPT, SIGN. */
    struct span der;               /* DECRYPT, ENCRYPT: the other's key. */
};

const char *odyn_ask_path(enum odyn_ask_kind kind);
/* One sentence for a job that ended without an answer of Odyn's. */
void odyn_ask_explain(enum odyn_ask_kind kind, enum err err, struct status *why);

struct odyn_desk {
    const struct odyn_desk_ops *ops;
};

struct odyn_desk_cfg {
    uv_loop_t *loop;
    /* Never inside ask. Everything in done is lent until forget. The desk may be closed in it. */
    void (*answered_cb)(void *ctx, const struct odyn_done *done);
    void *ctx;
};

struct odyn_desk_ops {
    /* Copies what it needs. On error answered_cb does not run. forget comes next in any case. */
    RC (*ask)(struct odyn_desk *desk, const struct odyn_ask *ask);
    /* Wipes what the last job left. One under way is given up. */
    void (*forget)(struct odyn_desk *desk);
    /* Frees desk; closed_cb runs when everything is gone, maybe in here. */
    void (*close)(struct odyn_desk *desk, void *closed_ctx, void (*closed_cb)(void *));
};

/* Lends url and known until closed_cb. NOMEM. */
RC odyn_remote_init(struct odyn_desk **out, const struct odyn_desk_cfg *cfg,
                    const struct odyn_url *url, struct odyn_known *known);

/* What all local desks of a line share. Embedded. */
struct odyn_local {
    const struct envelope_key *key;
    struct identity_signer signer;
    uv_mutex_t lock; /* Of the signer, and of nonces. */
    struct odyn_nonces nonces;
};
RC odyn_local_init(struct odyn_desk **out, const struct odyn_desk_cfg *cfg,
                   struct odyn_local *local);

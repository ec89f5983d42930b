/* SPDX-License-Identifier: Apache-2.0 */
/* The node's side of replication that asks: one thread with one connection to each other member. It
 * does what the replica room decides, gives the answers to it, and carries what becoming ready asks
 * of the members (cluster/questions.h). A member that hangs delays nobody else.
 *
 * Functions are for any thread, _init and _close for one. */
#pragma once

#include "cluster/questions.h"
#include "keys/ring.h"
#include "net/proxy.h"
#include "net/tls.h"
#include "service/kms_methods.h"

struct cluster; /* Opaque. */

struct cluster_cfg {
    const struct service_shared *shared; /* Store, replica, clock. Lent until close, as the next. */
    const struct net_proxy *proxy;       /* To the members. */
    const char *odyn_url;
    const char *own_url;       /* While the registry has none for this node; may be empty. */
    uint64_t sync_interval_ms; /* DATA_SYNC_INTERVAL_SECONDS. */
    uint64_t members_ttl_ms;   /* An older list of members is not used. */
    uint32_t fetch_timeout_ms; /* For one member that is asked for the master secret. 0: 15 s. */
    /* Why the node may not serve as far as the others go: its data is not complete, or it is far
     * behind them. NULL when it may. Whenever that changes, on the cluster's thread. */
    void (*reason_cb)(void *ctx, const char *reason);
    void *ctx;
};

/* Gives *out, NULL on error; starts the thread. NOMEM. */
RC cluster_init(struct cluster **out, const struct cluster_cfg *cfg);
/* What waits for the cluster ends soon. */
void cluster_cancel(struct cluster *cluster);
/* Takes *cluster: stops the thread, closes the connections, frees, sets NULL. Accepts a closed
 * one. */
void cluster_close(struct cluster **cluster);

/* The members as the registry has them; copied. self is this node, whose URL is its entry's; while
 * it has none, the configuration's. */
void cluster_set_members(struct cluster *cluster, const struct wallet *self,
                         const struct registry_members *members);
/* Connections use another credential from now on (adds a reference). */
void cluster_set_tls(struct cluster *cluster, struct tls_config *tls);
/* What is to be done may have changed. */
void cluster_wake(struct cluster *cluster);
/* Like cluster_wake, for each Pull of a member. The thread reacts to a stream of them every 10 ms. */
void cluster_note_pulled(struct cluster *cluster);
/* Uses another master secret, which the ring has: received records must open under its keys. With
 * is_replaced the data is set aside, as far as there is memory for it, and the node begins again as a
 * new writer, with what was set aside under this secret before. is_new: this node has just generated
 * it. Returns when it is done; nothing here derives from the one before any more then. */
struct cluster_secret {
    uint8_t hash[KEYS_HASH_BYTES];
    bool is_replaced;
    bool is_new;
};
void cluster_adopt(struct cluster *cluster, const struct cluster_secret *secret);

/* After a step of this machine's clock: how many of the members that were heard lately have the same
 * date as it has now. step_ms is the step that they were compared with. */
struct cluster_clocks {
    int64_t step_ms;
    uint32_t heard_count;
    uint32_t same_count;
};
void cluster_clocks(struct cluster *cluster, struct cluster_clocks *out);

/* What becoming ready asks of the members; for the driver's working thread. Lent until close. */
const struct cluster_questions *cluster_peers(const struct cluster *cluster);

/* Secrets that were asked for here, for /metrics and /status. */
struct cluster_stats {
    uint64_t fetched_count;
    uint64_t fetch_failed_count;
    char fetched_from[AUTH_URL_BYTES_MAX + 1]; /* Who gave the last one. Empty: the node made it. */
};
void cluster_stats(struct cluster *cluster, struct cluster_stats *out);

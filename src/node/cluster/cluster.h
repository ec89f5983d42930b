/* SPDX-License-Identifier: Apache-2.0 */
/* The client side of replication: one thread with one connection to each other member. It sends the
 * requests that core/replica decides on, and passes the responses back to it. It also makes the
 * requests that a node needs to become ready (cluster/questions.h). A member that hangs does not
 * delay the others.
 *
 * Any thread may call these functions, except that one thread calls _init and _close. */
#pragma once

#include <novakms/v1/rotation.pb-c.h>

#include "cluster/questions.h"
#include "dispatch/call.h"
#include "features/attestation/members.h"
#include "keys/ring.h"
#include "net/proxy.h"
#include "net/tls.h"

struct admission;
struct cluster; /* Opaque. */
struct odyn_lease;

/* The result of polling one member's generations. */
struct cluster_report {
    struct wallet wallet;
    const Novakms__V1__GetRotationResponse *response; /* Unchecked. NULL if there is none. */
    bool is_trusted;                                  /* Replication may use the member. */
};

struct cluster_cfg {
    const struct state_shared *shared; /* This and `proxy` are borrowed until close. */
    const struct net_proxy *proxy;     /* For connections to the members. */
    struct admission *admission;       /* Likewise. NULL: approval is off. */
    const char *odyn_url;
    const char *own_url;       /* Used while the registry has no URL for this node. May be empty. */
    uint64_t sync_interval_ms; /* DATA_SYNC_INTERVAL_SECONDS. */
    uint64_t members_ttl_ms;   /* An older list of members is not used. */
    uint32_t fetch_timeout_ms; /* Per member, when fetching the master secret. 0: 15 s. */
    bool checks_liveness;      /* Also ask the members which of them run. */
    /* Reports why replication keeps the node from serving: its data is incomplete, or it is far
     * behind. NULL means that it may serve. Called on the cluster's thread whenever this
     * changes. */
    void (*reason_cb)(void *ctx, const char *reason);
    /* Called on the cluster's thread for cluster_poll_generations. Borrows the report. */
    void (*report_cb)(void *ctx, const struct cluster_report *report);
    void *ctx;
};

/* Creates a cluster that the caller owns, and starts its thread; *out is NULL on error. NOMEM. */
RC cluster_init(struct cluster **out, const struct cluster_cfg *cfg);
/* Makes all calls that block on the cluster return soon. */
void cluster_cancel(struct cluster *cluster);
/* Stops the thread, closes the connections, frees *cluster and sets it to NULL. Accepts NULL in
 * *cluster. */
void cluster_close(struct cluster **cluster);

/* Copies the registry's list of members. `self` is this node's wallet. Its URL comes from its entry
 * in the list, or from the configuration if it has none. */
void cluster_set_members(struct cluster *cluster, const struct wallet *self,
                         const struct registry_members *members);
/* Sets the TLS credential for new connections. Takes a reference. */
void cluster_set_tls(struct cluster *cluster, struct tls_config *tls);
/* Wakes the thread, because it may have new work. */
void cluster_wake(struct cluster *cluster);
/* Like cluster_wake, for each Pull of a member. The thread reacts to a stream of them every 10 ms. */
void cluster_note_pulled(struct cluster *cluster);
/* Switches to another master secret from the key ring; received records must then decrypt under its
 * keys. With is_replaced, the current data is set aside if memory allows, and the node continues as
 * a new incarnation with any data that it set aside earlier under the new secret. is_new: this node
 * has just generated the secret. Blocks until the cluster no longer uses the previous secret. */
struct cluster_secret {
    uint8_t hash[KEYS_HASH_BYTES];
    bool is_replaced;
    bool is_new;
};
void cluster_adopt(struct cluster *cluster, const struct cluster_secret *secret);

/* After a step of this machine's clock: how many members responded recently, and how many of them
 * agree with the new time. step_ms is the step that they were compared with. */
struct cluster_clocks {
    int64_t step_ms;
    uint32_t heard_count;
    uint32_t same_count;
};
void cluster_clocks(struct cluster *cluster, struct cluster_clocks *out);

/* Returns the requests that a starting node makes to the members, for the driver's worker thread.
 * Borrowed until close. */
const struct cluster_questions *cluster_peers(const struct cluster *cluster);

/* Asks each member that has this node's KMSGenerations contract for its generations, unless the previous
 * request is still open. Waits for the cluster's thread, but not for the responses. */
void cluster_poll_generations(struct cluster *cluster);
/* A request for the secret of a later generation. */
struct cluster_generation {
    const struct auth_instance *member;
    const uint8_t *hash;     /* KEYS_HASH_BYTES. */
    struct odyn_lease *odyn; /* The calling thread's; it decrypts the response. */
    uint8_t *secret;         /* Receives KDF_MASTER_BYTES with that hash, which the caller wipes. */
};
/* Fetches the secret from the member, and does not add it to the key ring. Blocks for fetch_timeout_ms and a
 * call of Odyn at most. UNAVAILABLE, MALFORMED, BAD_AUTH, CLOSED, NOMEM; most set *why. */
RC cluster_fetch_generation(struct cluster *cluster, const struct cluster_generation *wanted,
                            struct status *why);

/* Starts a call of a member's GetAttestation, and waits only for the cluster's thread. The outcome goes to
 * attest_members_deliver, at the latest during cluster_close. */
void cluster_request_attestation(struct cluster *cluster, struct attest_members *members,
                                 const struct attest_request *request);
/* Ends the backoff of the connection to a member. Waits only for the cluster's thread. */
void cluster_reconnect(struct cluster *cluster, const struct auth_instance *member);

/* Counts this node's fetches of the master secret, for /metrics. */
struct cluster_stats {
    uint64_t fetched_count;
    uint64_t fetch_failed_count;
};
void cluster_stats(struct cluster *cluster, struct cluster_stats *out);

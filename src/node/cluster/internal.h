/* SPDX-License-Identifier: Apache-2.0 */
/* What the source files of the cluster thread share. Private to this module. All state belongs to
 * that thread, except for fields that a mutex guards and for a page that the thread pool is merging
 * (page.c). */
#pragma once

#include <novakms/v1/node.pb-c.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/url.h"
#include "cluster/admitted.h"
#include "cluster/cluster.h"
#include "cluster/message.h"
#include "cluster/shelf.h"
#include "keys/apps.h"
#include "odyn/lease.h"
#include "rpc/channel.h"

/* The connection to one member. A change of wallet or URL makes a new peer. */
struct peer {
    struct peer *prev;
    struct peer *next;
    struct cluster *cluster;
    struct wallet wallet;
    char url[URL_NORMAL_BYTES];
    struct rpc_channel *channel;     /* NULL if there is none; see `why`. */
    uint32_t pull_ticket;            /* The ticket of the latest pull. */
    uint64_t pull_call;              /* That pull's call on the channel. */
    const char *why;                 /* Why no connection is possible, or NULL. */
    struct state_clock_witness date; /* Its wall clock at its last response; zero if none. */
    uint64_t liveness_at_ms;         /* When the open request of liveness.c was sent, or 0. */
    bool is_listed;
    struct adoption_cluster named; /* By its responses. */
    bool was_off_branch;           /* Its last response failed cluster_shares_branch. */
    bool is_polled;                /* A request of cluster_poll_generations is open. */
    uint64_t kept_until_ms;        /* An unlisted peer that was used recently is kept until then. */
};

/* Work that runs on the cluster's thread while another thread waits for it. */
struct cluster_job {
    struct cluster_job *next;
    void (*start)(struct cluster *cluster, struct cluster_job *job);
    bool is_done; /* Guarded by the cluster's mutex. */
};

/* Whether a member's Pull must wake the cluster's thread (cluster_note_pulled). */
enum cluster_pulled {
    PULLED_QUIET,    /* Yes. */
    PULLED_WATCHING, /* No: the thread looks again at pulled_until_ms. */
    PULLED_AGAIN,    /* No, and a Pull has arrived since the thread last set the state. */
};

struct cluster {
    struct cluster_cfg cfg;
    struct cluster_questions node_peers;
    struct peer_limits limits;
    uv_loop_t loop;
    uv_async_t woken;
    uv_timer_t timer;   /* Fires when the replica next has work. */
    atomic_uint pulled; /* enum cluster_pulled. Any thread. */
    uint64_t pulled_until_ms;
    struct net_budget budget;
    struct net_io *io;
    pthread_t thread;

    struct peer *peers;
    size_t peer_count; /* Includes peers that are still closing. */
    struct tls_config *tls;
    uint64_t members_at_ms;     /* When the list of members was current. */
    struct cluster_page *pages; /* Received pages; the first is being processed. */
    size_t page_bytes;          /* Their total size. */
    bool is_merging; /* The pool is merging a page. It uses scratch and keys under keys_mutex. */
    pthread_mutex_t keys_mutex;
    struct keys_apps *keys;
    struct shelf shelf;
    uint8_t data_hash[KEYS_HASH_BYTES]; /* The hash of the secret that encrypts the current data. */
    uint8_t *scratch;                   /* For trial decryption of received records. */
    size_t scratch_bytes;
    struct arena in;  /* For the response being processed. */
    struct arena out; /* For the request being built. */
    bool is_ready;    /* As last reported through reason_cb. */
    struct status why;
    bool has_logged_hold;
    bool is_complete;        /* The data was complete at the last check. */
    uint64_t snapshot_at_us; /* When the snapshot's first page was requested; 0: none is running. */
    uint64_t snapshot_record_count; /* This and the next: the counters at that time. */
    uint64_t snapshot_applied_count;
    uint64_t liveness_at_ms;
    uint64_t logged_at_ms;
    struct replica_stats logged;
    uint64_t durability_reset_count; /* As logged. */
    bool is_ending;
    struct odyn_lease odyn; /* Used by the fetching thread while it decrypts a secret. */

    pthread_mutex_t mutex; /* Guards the rest. */
    pthread_cond_t changed;
    bool is_cancelled; /* No new jobs are accepted. */
    bool is_closing;
    struct cluster_job *jobs;
    struct registry_members *new_members; /* NULL if there is no newer list. */
    struct wallet new_self;
    struct tls_config *new_tls;
    struct cluster_stats stats;
    struct cluster_clocks clocks;
};

/* ---- cluster.c ---- */

/* Copies a peer's text for the log, /status and /health, replacing all but printable ASCII with
 * "?". */
void cluster_plain(const char *text, char *out, size_t out_bytes);
/* Schedules a check for new work. */
void cluster_soon(struct cluster *c);
/* Records the wall-clock time that a member reported. */
void cluster_note_date(struct peer *peer, const Novakms__V1__PeerState *state);
/* Wakes the thread that waits for the job. */
void cluster_job_done(struct cluster *c, struct cluster_job *job);
/* Runs a job and waits for it. Returns false without starting it if the cluster is stopping. */
bool cluster_job_run(struct cluster *c, struct cluster_job *job);

/* ---- members.c ---- */

/* Returns the listed peer with that wallet, or NULL. */
struct peer *cluster_find(struct cluster *c, const struct wallet *wallet);
/* Returns the peer for a member, listed or not. Creates it if necessary, and keeps it for a while.
 * Returns NULL if memory is out. */
struct peer *cluster_reach(struct cluster *c, const struct auth_instance *member);
/* Returns true if the peer is admitted under the master secret in use. Do not hold the store's lock. */
bool cluster_admits(const struct peer *peer);
/* Apply a new list of members, or a new TLS credential. */
void cluster_take_members(struct cluster *c, const struct wallet *wallet,
                          const struct registry_members *members);
void cluster_take_tls(struct cluster *c, struct tls_config *tls);
/* Closes the peers that are neither listed nor recently used; with `all`, every peer. */
void cluster_drop_peers(struct cluster *c, bool all);
/* Called when the last peer has been freed. Defined in cluster.c. */
void cluster_peers_gone(struct cluster *c);

/* ---- pull.c ---- */

/* Performs the replica's pending work. Returns when to call it again (monotonic). */
uint64_t cluster_pump(struct cluster *c);
/* Sends a pull for the replica, or reports the failure to it. */
void cluster_pull(struct cluster *c, const struct replica_todo *todo);
/* Tells the replica that a pull has failed. */
void cluster_pull_failed(struct cluster *c, uint32_t ticket, bool is_starting, const char *reason);
/* Returns why no call can be made to the peer now, or NULL. Accepts NULL. */
const char *cluster_unreachable(const struct cluster *c, const struct peer *peer);

/* ---- generations.c ---- */

/* Returns peer_cluster_fault for the cluster that the peer has last named. */
const char *cluster_excluded(const struct cluster *c, const struct peer *peer);
/* Record the cluster that a response names. Return why the response must be ignored, or NULL. state may be NULL. */
const char *cluster_note_status(struct peer *peer, const Novakms__V1__GetStatusResponse *status);
const char *cluster_note_state(struct peer *peer, const Novakms__V1__PeerState *state);
/* Returns true if the peer uses this node's branch of generations. With NULL, its latest report counts. */
bool cluster_shares_branch(const struct peer *peer, const Novakms__V1__PeerState *state);
/* Like cluster_note_state, for a response with data or votes. Returns why it must be ignored, or NULL. */
const char *cluster_response_fault(struct peer *peer, const Novakms__V1__PeerState *state);
/* Asks a peer that has a channel for its contracts, and then sends or fails the pull. Returns false if memory
 * is out. */
bool cluster_probe(struct peer *peer, const struct replica_todo *todo);

/* ---- liveness.c ---- */

/* Records a member's sign of life. Takes the store's lock. */
void cluster_note_alive(const struct cluster *c, const struct wallet *member, uint64_t at_ms);
/* Asks the members for their status, once per sync interval. */
void cluster_check_liveness(struct cluster *c);

/* ---- vote.c ---- */

/* Advances conditional writes and sends their requests. Returns when to call it again (monotonic). */
uint64_t cluster_pump_votes(struct cluster *c);

/* ---- page.c ---- */

/* Returns true if the record's value decrypts under its app's key and name. */
bool cluster_is_genuine(struct cluster *c, const struct store_remote *record);

/* Called in a pull's closure: takes ownership of the response, and queues it behind earlier
 * pages. */
void cluster_take_page(struct peer *peer, uint32_t ticket, const Novakms__V1__PullResponse *in);
/* Empties the store and gives it a new incarnation. The caller holds its lock. */
void cluster_empty_store(struct store *store);
/* Creates a store for that secret, with any data that was set aside for it. Returns NULL if memory
 * is out. */
struct store *cluster_make_store(struct cluster *c, const uint8_t hash[static KEYS_HASH_BYTES]);
/* Takes the node out of service. Call it on the loop, before the store is emptied or replaced. */
void cluster_stop_serving(struct cluster *c);

/* ---- ask.c ---- */

RC cluster_ask(void *ctx, const struct registry_members *members, const struct bootstrap_hash *held,
               struct bootstrap_peers *out, struct status *why);

RC cluster_survey(void *ctx, const struct registry_members *members, struct cluster_survey *survey,
                  struct status *why);

/* Sets is_holder[i] if member i reports that it has the secret with that hash. UNAVAILABLE if none
 * does. */
RC cluster_find_holders(struct cluster *c, const struct registry_members *members,
                        const struct bootstrap_hash *wanted, bool *is_holder, struct status *why);

/* ---- fetch.c ---- */

RC cluster_fetch(void *ctx, const struct registry_members *members,
                 const struct bootstrap_hash *wanted, struct status *why);

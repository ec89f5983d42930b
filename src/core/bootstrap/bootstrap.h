/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether this node may serve requests, and what it must do until then: check its
 * membership, and converge with the other nodes on one master secret (see
 * docs/reference/architecture.md). Pure: time, random numbers and task results come in as
 * events, and the tasks to run go out as actions.
 *
 * This is a reconciliation loop, not a sequence of steps. It records what is known and how old
 * that knowledge is, and after every event it works on the first requirement that is not met.
 * Results that are late, duplicated, lost or contradictory therefore need no special handling.
 *
 * The secrets stay with the driver (node/app), and this module knows only their hashes. The held
 * secret is the one in use. A pending secret has just been generated or fetched. A kept secret
 * is either a former held secret, or one that was fetched before its hash was on chain. These
 * rules protect them:
 *  - The held secret is replaced in one case only: the confirmed hash on chain is a different,
 *    nonzero hash, and this node has the matching secret. A zero hash, a failure, an unreadable
 *    chain or a lost membership never replaces it.
 *  - With approval on, a node keeps its secret for life once its hash has been confirmed. It is out
 *    of service while the chain names another. The next two rules then do not apply.
 *  - A secret that is replaced after its hash was on chain becomes a former secret. It is never
 *    erased while the node runs, because keys may have been derived from it.
 *  - When the owner resets the hash, the node submits the former secret that has been out of use
 *    longest. A reset thus reverts a cluster from a secret that a new node generated, and a
 *    second reset undoes the first. A node without a former secret asks the other members for
 *    theirs, and submits it if they do not.
 *  - If a reachable member has no secret, a new secret is copied to a second member before its
 *    hash is submitted.
 *  - A node generates a secret only if it has never held one, the hash is zero, and every member
 *    has reported that it holds none. An unreachable member might hold one, so it gets
 *    BOOTSTRAP_HOLDER_TICKS to notice the zero hash and submit its own again. The wait is
 *    limited because the registry may list nodes that exited long ago.
 *  - The node serves only with a fresh registry entry that matches its wallet, its teePubkey and
 *    its URL (if configured), and with a secret that matches a freshly read confirmed hash.
 *
 * One owner thread. The state is embedded in its owner and uses no heap. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"
#include "base/status.h"
#include "base/wallet.h"

#define BOOTSTRAP_HASH_BYTES 32
#define BOOTSTRAP_TEE_PUBKEY_BYTES_MAX 160
#define BOOTSTRAP_HOLDER_TICKS 3 /* In tick_ms: one to notice, the rest for the transaction. */
/* A new secret is copied to a second member before the node serves. However, all other listed
 * members may be dead instances that nobody has stopped on chain. If none has responded for
 * tick_ms divided by this number, the node serves alone. */
#define BOOTSTRAP_ALONE_DIVISOR 2
/* Each former secret results from one change of the hash on chain. A node that has this many
 * does not switch to another secret. */
#define BOOTSTRAP_FORMER_COUNT_MAX 8

struct bootstrap_hash {
    uint8_t bytes[BOOTSTRAP_HASH_BYTES]; /* All zeros means no secret. */
};
bool bootstrap_hash_is_zero(const struct bootstrap_hash *hash);
bool bootstrap_hash_equal(const struct bootstrap_hash *a, const struct bootstrap_hash *b);

/* The tasks that the driver runs. At most one task of each kind is in flight. Each finishes with
 * exactly one event of the same kind, however long it takes. */
#define BOOTSTRAP_TASK_MAP(X)                                                      \
    X(IDENTITY)   /* Get the wallet and teePubkey from Odyn. */                    \
    X(MEMBERSHIP) /* Read this node's entry and the other members, uncached. */    \
    X(HASH)       /* Read KMSRegistry's hash, both confirmed and at the head. */   \
    X(PEERS)      /* Ask every other member for the hash of its secret, if any. */ \
    X(GENERATE)   /* Generate a pending secret: 32 bytes from Odyn's RNG. */       \
    X(SEND_TX)    /* Send setMasterSecretHash(action.hash). */                     \
    X(CHECK_TX)   /* Check the status of the last transaction. */                  \
    X(FETCH)      /* Fetch the secret with action.hash from a peer, as pending. */ \
    X(SNAPSHOT)   /* Pull all data from enough other members, if there are any. */
#define BOOTSTRAP_TASK_ENUM(name) BOOTSTRAP_##name,
enum bootstrap_task { BOOTSTRAP_TASK_MAP(BOOTSTRAP_TASK_ENUM) BOOTSTRAP_TASK_COUNT };
#undef BOOTSTRAP_TASK_ENUM
/* Returns a static name, such as "SEND_TX". */
const char *bootstrap_task_name(enum bootstrap_task task);

struct bootstrap_identity {
    struct wallet wallet;
    struct span tee_pubkey; /* DER. Borrowed during the step. */
};

struct bootstrap_membership {
    bool is_permitted;   /* The rules of auth_base/rules.h accept this node as a peer. */
    const char *verdict; /* Why not, or what is wrong with the URL. Borrowed during the step. */
    struct wallet wallet;
    struct span tee_pubkey; /* As registered. Borrowed during the step. */
    const char *url;        /* As registered; the node learns its URL from it. Borrowed too. */
    bool is_same_url;       /* The URL is usable, and equals NODE_URL if that is set. */
    uint32_t other_count;   /* Other active, verified members. */
    uint64_t as_of_mono_ms; /* When this was true, as in struct auth_facts. */
};

struct bootstrap_hashes {
    struct bootstrap_hash confirmed; /* At the newest confirmed block. */
    struct bootstrap_hash latest;    /* At the head. */
    uint64_t as_of_mono_ms;
};

struct bootstrap_peers {
    uint32_t reached_count; /* Members that responded. */
    uint32_t holder_count;  /* How many of them hold any secret. */
    uint32_t same_count;    /* How many of them hold this node's secret. */
    /* A secret that a member has and this node lacks, or zero. Former secrets take precedence,
     * and is_former is then true. */
    struct bootstrap_hash offer;
    bool is_former;
};

/* The secrets that one member says it has. A hash that it does not name is zero. */
struct bootstrap_claim {
    /* The member counts: it is admitted, or the caller only looks for a holder of a confirmed hash. With approval on
     * and no secret yet, a node admits only its own code. Any other member could choose the first secret. */
    bool is_trusted;
    struct bootstrap_hash held;
    struct bootstrap_hash next;
    struct bootstrap_hash former[BOOTSTRAP_FORMER_COUNT_MAX];
};
/* Adds a member's response to *peers, which starts as zero. Returns true if it counts, and the member has the
 * secret with the hash `own`. */
bool bootstrap_peers_add(struct bootstrap_peers *peers, const struct bootstrap_hash *own,
                         const struct bootstrap_claim *claim);

enum bootstrap_tx {
    BOOTSTRAP_TX_SENT,     /* SEND_TX: the RPC server accepted it. */
    BOOTSTRAP_TX_PENDING,  /* CHECK_TX: known, but not in a block. */
    BOOTSTRAP_TX_MINED,    /* CHECK_TX: mined, and it succeeded. */
    BOOTSTRAP_TX_REVERTED, /* CHECK_TX: mined, but another node was faster. */
    BOOTSTRAP_TX_UNKNOWN,  /* CHECK_TX: dropped, rolled back, or below the base fee. */
};

/* The input of a step: a task has finished, or (is_tick) time has passed. */
struct bootstrap_event {
    bool is_tick;
    bool doubts_membership; /* The list of members lacks this node: read its entry now. */
    uint64_t now_ms;        /* Monotonic; never goes back. */
    uint32_t random;        /* Jitter for retries. */
    /* The remaining fields describe a finished task. */
    enum bootstrap_task task;
    uint32_t ticket;    /* From the action. Results with an outdated ticket are ignored. */
    const char *reason; /* The error message, or NULL on success. Borrowed during the step. */
    uint32_t rest_ms;   /* The minimum delay before the task runs again. */
    /* FETCH: no reachable member has the secret. reason is then shown without a prefix. */
    bool is_lost;
    bool is_unapproved; /* FETCH: a member refused by the rules of approval. */
    union {
        struct bootstrap_identity identity;
        struct bootstrap_membership membership;
        struct bootstrap_hashes hashes;
        struct bootstrap_peers peers;
        struct bootstrap_hash secret_hash; /* GENERATE, FETCH: the pending secret's hash. */
        enum bootstrap_tx tx;
    } result;
};

enum bootstrap_action_kind {
    BOOTSTRAP_START, /* Start the task. */
    /* Make the pending secret the held one. The previous held secret is kept if keeps_held is
     * set, and otherwise wiped with all keys derived from it. */
    BOOTSTRAP_ADOPT,
    BOOTSTRAP_RESTORE, /* Like ADOPT, but for the kept secret with this hash. */
    BOOTSTRAP_KEEP,    /* Make the pending secret a kept one. */
    BOOTSTRAP_FORGET,  /* Wipe the kept secret with this hash. */
    BOOTSTRAP_DISCARD, /* Wipe the pending secret, which has this hash. */
};

struct bootstrap_action {
    enum bootstrap_action_kind kind;
    enum bootstrap_task task; /* For START, like ticket. */
    uint32_t ticket;
    /* SEND_TX: the hash to set. FETCH: the hash to fetch. PEERS: the held hash, or zero. */
    struct bootstrap_hash hash;
    bool is_resend;  /* SEND_TX: the server dropped it; send it unchanged. */
    bool raises_fee; /* SEND_TX: it is stuck; use the same nonce and a higher fee. */
    bool keeps_held; /* ADOPT, RESTORE. */
};

/* Besides starting tasks, a step may replace the held secret and forget a kept one. */
#define BOOTSTRAP_ACTION_COUNT_MAX (BOOTSTRAP_TASK_COUNT + 4)
struct bootstrap_actions {
    size_t count;
    struct bootstrap_action at[BOOTSTRAP_ACTION_COUNT_MAX]; /* Perform in this order. */
};

/* The first requirement for serving that is not met. */
#define BOOTSTRAP_STATE_MAP(X)                                                        \
    X(NO_IDENTITY)   /* Odyn has not responded. */                                    \
    X(NO_MEMBERSHIP) /* There is no fresh read of the registry. */                    \
    X(NOT_MEMBER)    /* The registry does not accept this node. */                    \
    X(NO_HASH)       /* There is no fresh read of KMSRegistry. */                     \
    X(ASKING)        /* The hash is zero: asking whether a member holds a secret. */  \
    X(WAITING)       /* A member will set its hash, or a hash awaits confirmation. */ \
    X(GENERATING)    /* No member holds a secret. */                                  \
    X(SUBMITTING)    /* This node is setting the hash. */                             \
    X(FETCHING)      /* Another hash is set, and a peer must supply its secret. */    \
    X(SPREADING)     /* No other member holds this node's new secret yet. */          \
    X(SYNCING)       /* The secret is correct, but the data has not arrived. */       \
    X(SERVING)
#define BOOTSTRAP_STATE_ENUM(name) BOOTSTRAP_##name,
enum bootstrap_state { BOOTSTRAP_STATE_MAP(BOOTSTRAP_STATE_ENUM) BOOTSTRAP_STATE_COUNT };
#undef BOOTSTRAP_STATE_ENUM
/* Returns a static name, such as "SERVING". */
const char *bootstrap_state_name(enum bootstrap_state state);

struct bootstrap_cfg {
    uint32_t tick_ms; /* KMS_NODE_TICK_SECONDS: how often facts are checked again. */
    /* REGISTRY_CACHE_TTL_SECONDS: the maximum age of a fact. tick_ms is limited to half of it. */
    uint32_t cache_ttl_ms;
    uint32_t poll_ms;           /* The interval while waiting for the chain or a peer. */
    uint32_t retry_min_ms;      /* The first backoff. It doubles with each failure, with jitter. */
    uint32_t retry_max_ms;      /* The longest backoff. */
    uint32_t tx_stuck_ms;       /* A transaction pending this long is resent with a higher fee. */
    struct bootstrap_hash held; /* A secret that the driver already holds, or zero. */
    bool requires_approval;     /* The build does. */
};

/* One task's schedule. */
struct bootstrap_schedule {
    bool is_running;
    uint32_t ticket;
    uint32_t failure_count;
    uint64_t next_at_ms;
    uint64_t rest_until_ms;          /* A lower bound that overrides next_at_ms. */
    char failure[STATUS_TEXT_BYTES]; /* Empty after a success. */
};

/* Only this module and its tests access the fields. */
struct bootstrap {
    struct bootstrap_cfg cfg;
    uint64_t now_ms;
    uint32_t random;
    struct bootstrap_schedule tasks[BOOTSTRAP_TASK_COUNT];

    bool has_identity;
    struct wallet wallet;
    uint8_t tee_pubkey[BOOTSTRAP_TEE_PUBKEY_BYTES_MAX];
    size_t tee_pubkey_len;

    bool has_membership;
    bool is_member;
    char verdict[STATUS_TEXT_BYTES];
    uint32_t other_count;
    uint64_t membership_as_of_ms;

    bool has_hashes;
    struct bootstrap_hashes hashes;
    uint64_t hashes_since_ms; /* Since then the hashes have been fresh and unchanged. */

    bool is_unapproved; /* From the last FETCH. */
    bool is_lost;       /* No known member has the secret with the confirmed hash. */

    /* The members were polled after the last change that outdates their responses. */
    bool has_peers;
    struct bootstrap_peers peers;
    bool is_alone;           /* No member responded to the last poll. */
    uint64_t alone_since_ms; /* When that began. */

    struct bootstrap_hash held; /* Zero if there is none. Never returns to zero. */
    bool was_set;               /* The held hash has been the confirmed hash on chain. */
    /* The held secret was generated here, has not been used to serve, and no other member is
     * known to have it. */
    bool is_own;
    uint64_t held_since_ms;
    struct bootstrap_hash former[BOOTSTRAP_FORMER_COUNT_MAX]; /* Longest out of use first. */
    size_t former_count;
    struct bootstrap_hash next; /* Fetched before its hash was on chain, or zero. */
    bool is_next_former;        /* next is a former secret of another member. */
    bool is_synced;

    bool has_tx; /* A transaction was sent, and may still take effect. */
    bool is_tx_mined;
    bool is_tx_lost;
    bool is_tx_stuck;
    bool is_hash_doubtful; /* A transaction reverted: read the hash before sending another. */
    struct bootstrap_hash tx_hash; /* The secret's hash that the transaction sets. */
    uint64_t tx_sent_at_ms;

    enum bootstrap_state state;
    struct status why; /* Empty when serving. */
};

/* Copies cfg. BAD_CONFIG if a duration is 0, or retry_max_ms is below retry_min_ms. */
RC bootstrap_init(struct bootstrap *b, const struct bootstrap_cfg *cfg);
/* Processes an event and writes the resulting actions. The driver performs them before the next
 * step. */
void bootstrap_step(struct bootstrap *b, const struct bootstrap_event *event,
                    struct bootstrap_actions *out);
/* Returns the monotonic time by which the driver must send a tick, if no other event occurs. */
uint64_t bootstrap_next_at_ms(const struct bootstrap *b);

static inline bool bootstrap_is_serving(const struct bootstrap *b) {
    return b->state == BOOTSTRAP_SERVING;
}
/* Returns why the node does not serve, or "" if it does. Borrowed until the next step. */
static inline const char *bootstrap_reason(const struct bootstrap *b) {
    return b->why.text;
}

/* Returns true if the node waits for a secret that the members refuse by the rules of approval. */
static inline bool bootstrap_awaits_approval(const struct bootstrap *b) {
    return b->state == BOOTSTRAP_FETCHING && b->is_unapproved;
}
/* Returns true if the node lacks a fresh read of its membership or of the hash. */
bool bootstrap_is_blind(const struct bootstrap *b);
/* Returns true if the node has copied the data of its secret, and the last read of the chain, however
 * old, showed no other secret. */
bool bootstrap_has_data(const struct bootstrap *b);

/* Asserts the invariants that hold after every step. */
void bootstrap_check(const struct bootstrap *b);

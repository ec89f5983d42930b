/* SPDX-License-Identifier: Apache-2.0 */
/* Whether this node may serve, and what to do until it may: membership checks and the convergence
 * on one master secret (docs/reference/architecture.md, "Becoming ready"). Pure: time, random numbers and
 * answers come in as events; what to ask for comes out as actions.
 *
 * It keeps no sequence of steps. It keeps what is known and how old that is, and after each event
 * asks what is missing first; so an answer that comes late, again or never, or takes back what an
 * earlier one said, is no special case.
 *
 * Secrets themselves stay with the driver (node/): the held one, a pending one that it has just
 * generated or fetched, and the kept ones. Here they are known by their hashes. What keeps them safe:
 *   - The held secret is replaced in one case only: the confirmed hash on chain is another one, not
 *     zero, and this node has the secret with that hash. Nothing else does: no zero hash, no failure,
 *     no unreadable chain, no lost membership.
 *   - One that is replaced after its hash was on chain becomes a former one, and nothing erases that
 *     while the node runs: keys may have been derived from it.
 *   - When the owner resets the hash, the former secret that has been out of use for longest is set
 *     again. So a reset takes a cluster back from a secret that a newcomer made, and another reset
 *     takes that back. Who keeps none asks the others for theirs, and sets it when they do not.
 *   - A new secret is with a second member before its hash is sent, when one answers that has none.
 *   - A secret is generated only by a node that has never held one, while the hash is zero, and
 *     after every member has said that it holds none. One that does not answer may hold one all the
 *     same: it gets BOOTSTRAP_HOLDER_TICKS to find the hash zero and to set its own again. It is not
 *     waited for longer, since the registry may list members that ended long ago.
 *   - The node serves only with a fresh membership that names its own wallet and teePubkey, and its
 *     URL where it was told one, and with a secret whose hash is the confirmed one on chain, read freshly too.
 *
 * One owner thread. Embedded; no heap. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"
#include "base/status.h"
#include "base/wallet.h"

#define BOOTSTRAP_HASH_BYTES 32
#define BOOTSTRAP_TEE_PUBKEY_BYTES_MAX 160
#define BOOTSTRAP_HOLDER_TICKS 3 /* Of tick_ms: one to look, the rest for its transaction. */
/* A new secret goes to a second member before the node serves. The registry may list none but past
 * instances, which nobody has stopped: when none has answered for this share of tick_ms, the node
 * serves alone. */
#define BOOTSTRAP_ALONE_DIVISOR 2
/* Each takes a change of the hash on chain. A node that has no room for another does not change. */
#define BOOTSTRAP_FORMER_COUNT_MAX 8

struct bootstrap_hash {
    uint8_t bytes[BOOTSTRAP_HASH_BYTES]; /* All zero: none. */
};
bool bootstrap_hash_is_zero(const struct bootstrap_hash *hash);
bool bootstrap_hash_equal(const struct bootstrap_hash *a, const struct bootstrap_hash *b);

/* What the driver is asked to do. At most one of each is under way; each ends with exactly one
 * event of the same kind, however long it takes. */
#define BOOTSTRAP_TASK_MAP(X)                                                         \
    X(IDENTITY)   /* Wallet and teePubkey, from Odyn. */                              \
    X(MEMBERSHIP) /* The wallet's own entry and the other members, uncached. */       \
    X(HASH)       /* KMSRegistry's hash, confirmed and at the head. */                \
    X(PEERS)      /* Every other member: does it hold a secret, and of which hash? */ \
    X(GENERATE)   /* A pending secret of 32 bytes from Odyn's RNG. */                 \
    X(SEND_TX)    /* setMasterSecretHash(action.hash). */                             \
    X(CHECK_TX)   /* What became of the transaction sent last. */                     \
    X(FETCH)      /* A pending secret with action.hash, from a peer. */               \
    X(SNAPSHOT)   /* All data of enough other members; nothing when there is no other. */
#define BOOTSTRAP_TASK_ENUM(name) BOOTSTRAP_##name,
enum bootstrap_task { BOOTSTRAP_TASK_MAP(BOOTSTRAP_TASK_ENUM) BOOTSTRAP_TASK_COUNT };
#undef BOOTSTRAP_TASK_ENUM
/* "SEND_TX" */
const char *bootstrap_task_name(enum bootstrap_task task);

struct bootstrap_identity {
    struct wallet wallet;
    struct span tee_pubkey; /* DER; lent for the event. */
};

struct bootstrap_membership {
    bool is_permitted;   /* By auth's rules, as a peer. */
    const char *verdict; /* Why not, or what is wrong with the URL, a sentence; lent likewise. */
    struct wallet wallet;
    struct span tee_pubkey; /* As registered; lent for the event. */
    const char *url;        /* As registered; lent for the event. From it the node knows its own. */
    bool is_same_url;       /* It can be dialled, and is NODE_URL when that is set. */
    uint32_t other_count;   /* Other active, verified members. */
    uint64_t as_of_mono_ms; /* The instant the chain vouches for. */
};

struct bootstrap_hashes {
    struct bootstrap_hash confirmed; /* HASH_CONFIRMATIONS below the head. */
    struct bootstrap_hash latest;    /* At the head. */
    uint64_t as_of_mono_ms;
};

struct bootstrap_peers {
    uint32_t reached_count; /* Members that answered. */
    uint32_t holder_count;  /* Of these, how many hold any secret, */
    uint32_t same_count;    /* and how many the one we hold. */
    /* A secret that one of them has and this node has not; a former one before others. Zero: none. */
    struct bootstrap_hash offer;
    bool is_former;
};

enum bootstrap_tx {
    BOOTSTRAP_TX_SENT,     /* SEND_TX: the chain's server has it. */
    BOOTSTRAP_TX_PENDING,  /* CHECK_TX: known, in no block. */
    BOOTSTRAP_TX_MINED,    /* CHECK_TX: in a block, and it succeeded. */
    BOOTSTRAP_TX_REVERTED, /* CHECK_TX: in a block, and it failed: another node was faster. */
    BOOTSTRAP_TX_UNKNOWN, /* CHECK_TX: neither; the server forgot it, or a block was rolled back. */
};

/* Something happened: a task ended, or (is_tick) time passed. */
struct bootstrap_event {
    bool is_tick;
    uint64_t now_ms; /* Monotonic; never goes back. */
    uint32_t random; /* Spreads retries. */
    /* The rest is a task's end. */
    enum bootstrap_task task;
    uint32_t ticket;    /* The action's. An answer to an earlier question changes nothing. */
    const char *reason; /* A sentence when it failed, else NULL; lent for the event. */
    uint32_t rest_ms;   /* The task is not wanted again before. */
    bool is_lost;       /* FETCH: nobody who answers has it, and reason is the whole reason. */
    union {
        struct bootstrap_identity identity;
        struct bootstrap_membership membership;
        struct bootstrap_hashes hashes;
        struct bootstrap_peers peers;
        struct bootstrap_hash secret_hash; /* GENERATE, FETCH: of the pending secret. */
        enum bootstrap_tx tx;
    } result;
};

enum bootstrap_action_kind {
    BOOTSTRAP_START,   /* Start the task. */
    BOOTSTRAP_ADOPT,   /* The pending secret becomes the held one. The one held before, if any, is
                        * wiped with all keys that were made with it, or kept (keeps_held). */
    BOOTSTRAP_RESTORE, /* The same with the kept one of this hash. */
    BOOTSTRAP_KEEP,    /* The pending secret becomes a kept one. */
    BOOTSTRAP_FORGET,  /* Wipe the kept one with this hash. */
    BOOTSTRAP_DISCARD, /* Wipe the pending secret, which has this hash. */
};

struct bootstrap_action {
    enum bootstrap_action_kind kind;
    enum bootstrap_task task; /* Of START, as the next. */
    uint32_t ticket;
    struct bootstrap_hash hash; /* SEND_TX: to set. FETCH: wanted. PEERS: held, or zero. */
    bool is_resend;             /* SEND_TX: the same transaction again, the server forgot it. */
    bool is_dearer;             /* SEND_TX: the same nonce with a higher fee, it is stuck. */
    bool keeps_held;            /* ADOPT, RESTORE. */
};

/* A step may change the secret, and forget one, besides what it starts. */
#define BOOTSTRAP_ACTION_COUNT_MAX (BOOTSTRAP_TASK_COUNT + 4)
struct bootstrap_actions {
    size_t count;
    struct bootstrap_action at[BOOTSTRAP_ACTION_COUNT_MAX]; /* Perform in this order. */
};

/* What is missing first. */
#define BOOTSTRAP_STATE_MAP(X)                                                              \
    X(NO_IDENTITY)   /* Odyn has not answered. */                                           \
    X(NO_MEMBERSHIP) /* The registry has not been read, or too long ago. */                 \
    X(NOT_MEMBER)    /* It says no. */                                                      \
    X(NO_HASH)       /* KMSRegistry has not been read, or too long ago. */                  \
    X(ASKING)        /* The hash is zero: does a member hold a secret? */                   \
    X(WAITING)       /* One does, and will set its hash; or a hash waits for its blocks. */ \
    X(GENERATING)    /* None does. */                                                       \
    X(SUBMITTING)    /* This node's hash is to be set. */                                   \
    X(FETCHING)      /* Another hash is set: its secret is with a peer. */                  \
    X(SPREADING)     /* No other member holds this node's new secret yet. */                \
    X(SYNCING)       /* The secret is right; the data is not here yet. */                   \
    X(SERVING)
#define BOOTSTRAP_STATE_ENUM(name) BOOTSTRAP_##name,
enum bootstrap_state { BOOTSTRAP_STATE_MAP(BOOTSTRAP_STATE_ENUM) BOOTSTRAP_STATE_COUNT };
#undef BOOTSTRAP_STATE_ENUM
/* "SERVING" */
const char *bootstrap_state_name(enum bootstrap_state state);

struct bootstrap_cfg {
    uint32_t tick_ms;           /* KMS_NODE_TICK_SECONDS: how often what holds is checked again; */
    uint32_t cache_ttl_ms;      /* REGISTRY_CACHE_TTL_SECONDS: how old an answer may be. At half of
                                 * this it is checked in any case. */
    uint32_t poll_ms;           /* While a change on chain or at a peer is awaited. */
    uint32_t retry_min_ms;      /* After a first failure; doubles with each, with jitter, */
    uint32_t retry_max_ms;      /* up to this. */
    uint32_t tx_stuck_ms;       /* A transaction that waits so long is sent again, dearer. */
    struct bootstrap_hash held; /* Of a secret the driver holds already; zero: none. */
};

/* One task's schedule. */
struct bootstrap_schedule {
    bool is_running;
    uint32_t ticket;
    uint32_t failure_count;
    uint64_t next_at_ms;
    uint64_t rest_until_ms;          /* Not before, whatever is next. */
    char failure[STATUS_TEXT_BYTES]; /* Empty after a success. */
};

/* Fields are for bootstrap's own files and its tests. */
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
    uint64_t hashes_since_ms; /* They have been the same since, and known all the time. */

    bool is_lost; /* Nobody has the secret with the confirmed hash, as far as was seen. */

    bool has_peers; /* Asked since the last change that makes their answer old. */
    struct bootstrap_peers peers;
    bool is_alone;           /* Nobody answered when they were asked last, */
    uint64_t alone_since_ms; /* and since then. */

    struct bootstrap_hash held; /* Zero: none; once set, never zero again. */
    bool was_set;               /* Its hash has been the confirmed one on chain. */
    bool is_own; /* Generated here, not known to be with another member, and not in service yet. */
    uint64_t held_since_ms;
    struct bootstrap_hash former[BOOTSTRAP_FORMER_COUNT_MAX]; /* Longest out of use first. */
    size_t former_count;
    struct bootstrap_hash next; /* Fetched before its hash was on chain. Zero: none. */
    bool is_next_former;        /* Elsewhere. */
    bool is_synced;

    bool has_tx; /* Sent, and neither failed nor known to be without effect. */
    bool is_tx_mined;
    bool is_tx_lost;
    bool is_tx_stuck;
    bool is_hash_doubtful; /* A transaction reverted: the hash must be read before another. */
    struct bootstrap_hash tx_hash; /* What it sets. */
    uint64_t tx_sent_at_ms;

    enum bootstrap_state state;
    struct status why; /* Empty when serving. */
};

/* BAD_CONFIG: a span of 0. Copies cfg. */
RC bootstrap_init(struct bootstrap *b, const struct bootstrap_cfg *cfg);
/* Takes in an event and gives what is to be done. The driver performs out before the next step. */
void bootstrap_step(struct bootstrap *b, const struct bootstrap_event *event,
                    struct bootstrap_actions *out);
/* When to tick at the latest, if nothing else happens before. */
uint64_t bootstrap_next_at_ms(const struct bootstrap *b);

static inline bool bootstrap_is_serving(const struct bootstrap *b) {
    return b->state == BOOTSTRAP_SERVING;
}
/* One sentence why it does not serve; empty when it does. Lent until the next step. */
static inline const char *bootstrap_reason(const struct bootstrap *b) {
    return b->why.text;
}

/* ASSERTs what must hold after every step. */
void bootstrap_check(const struct bootstrap *b);

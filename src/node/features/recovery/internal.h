/* SPDX-License-Identifier: Apache-2.0 */
/* The state that the recovery module's source files share. Private to this module. */
#pragma once

#include <pthread.h>

#include "auth_base/bucket.h"
#include "features/recovery/challenge.h"
#include "features/recovery/recovery.h"
#include "features/recovery/sets.h"
#include "rotation/rotation.h"

_Static_assert(RECOVERY_CHALLENGE_BYTES_MAX >= CHALLENGE_FILE_BYTES, "a challenge fits");
_Static_assert(RECOVERY_SHARE_BYTES_MAX >= SHARE_KEY_BYTES + AGE_OVERHEAD_BYTES_MAX,
               "a share fits");

/* In locked memory. */
struct vault {
    uint8_t challenge_key[CHALLENGE_KEY_BYTES];
    struct shares_given given; /* Shares that may be of this build's list, by custodian. */
};

/* The digests that came with one custodian's submission. */
struct submission_digests {
    uint8_t own[SHA256_BYTES]; /* Of the submitted share. */
    bool has_text;
    /* Of all shares, according to the submitted text. */
    uint8_t said[CUSTODIAN_COUNT_MAX][SHA256_BYTES];
};

struct recovery {
    struct recovery_cfg cfg;
    struct recovery_takeover takeover; /* Zero: none. */
    struct secret memory;
    struct vault *vault;      /* Points into `memory`. */
    struct keys_ring *joined; /* Holds the recovered generation 0 until the node uses it. */
    pthread_mutex_t mutex;    /* Guards the rest, and vault->given. */
    bool is_waiting;
    /* The hash of generation 0 of the secret that is awaited or in use; zero if there is none. */
    uint8_t wanted[KEYS_HASH_BYTES];
    struct wallet collector;
    uint32_t collected;
    bool is_collector; /* This node is the collector. */
    struct submission_digests submissions[CUSTODIAN_COUNT_MAX];
    uint32_t wrong;     /* A bit for each custodian whose share does not fit the others. */
    uint32_t refused;   /* A bit for each custodian whose submissions were all refused. */
    uint32_t submitted; /* A bit for each custodian whose share was accepted, of any list. */
    /* The generation that each custodian has last confirmed, or 0. */
    uint32_t confirmed_generations[CUSTODIAN_COUNT_MAX];
    uint32_t newest;        /* The node's newest generation when the shares arrived. */
    struct share_sets sets; /* Closed if the build has no custodians. */
    struct recovery_given joined_progress; /* Of the shares that last yielded a secret. */
    uint32_t collected_from; /* As the collector reports it, if that is another node. */
    struct recovery_peers peers;
    bool is_joined; /* `joined` has the wanted secret. */
    bool is_deprecated;
    uint8_t hold[REPLICA_HOLD_BYTES]; /* The id of this recovery's wait for a restore. */
    struct auth_bucket bucket;
    struct generation_list lineage; /* From the text of the current submission. */
    struct generation_list scratch;
};

/* Wipes the submitted shares. The caller holds the mutex. */
void recovery_forget(struct recovery *r);
/* Describes the wanted secret's generations, and wipes the shares that may not outlive a change of the newest. The
 * caller holds the mutex. */
void recovery_refresh(struct recovery *r, struct recovery_generations *now);
/* Returns the progress of the list with the most shares here. Only lists that a listed custodian
 * has submitted count, so an unauthenticated client cannot influence the choice of the collector.
 * The caller holds the mutex. */
struct recovery_given recovery_partial(const struct recovery *r);
/* Like recovery_partial, but counts the shares that have yielded the wanted secret, if any have. */
static inline struct recovery_given recovery_progress(const struct recovery *r) {
    return r->is_joined ? r->joined_progress : recovery_partial(r);
}
static inline struct recovery_given recovery_progress_of(const struct share_set *set) {
    return (struct recovery_given){ .count = share_set_size(set),
                                    .needed = set->text.needed,
                                    .custodian_count = set->text.count };
}
/* Returns true if the node uses the wanted secret, and accepts shares of generations that it lacks. The caller
 * holds the mutex. */
bool recovery_is_completing(const struct recovery *r, const struct recovery_generations *now);
/* Publishes the progress in the node's status, for the other members. The caller holds the
 * mutex. */
void recovery_tell(struct recovery *r);

/* ---- generations.c. The mutex may be held: it is taken before keys_rotation_lock. ---- */

/* Describes the generations of that root. A root that is zero has none. */
void recovery_read_generations(const struct recovery *r, const uint8_t root[static KEYS_HASH_BYTES],
                               struct recovery_generations *out);
/* Finds the number of generation 0, or of a held generation, by its hash. Also writes its lineage, unless
 * that is NULL. Returns false if the node does not hold it. */
bool recovery_find_generation(const struct recovery *r, const uint8_t root[static KEYS_HASH_BYTES],
                              const uint8_t hash[static KEYS_HASH_BYTES], uint32_t *number,
                              struct generation_list *lineage);
/* Appends the hashes of the entries that are missing or skipped. TOO_BIG. The caller holds the mutex. */
RC recovery_lacking_hashes(const struct recovery *r, struct writer *out);
/* Adds a recovered secret and its ancestors to the node's generations, as far as they are on chain, and
 * replaces *secret with generation 0.
 * The caller holds the mutex, and wipes the secret. BAD_AUTH: nothing leads to the
 * wanted generation 0. DENIED: core/adoption refuses it from this source. QUOTA, NOMEM, CRYPTO. */
RC recovery_unwrap(struct recovery *r, const struct rotation_shares *shares,
                   uint8_t secret[static KDF_MASTER_BYTES]);

/* ---- join.c. The caller holds the mutex. ---- */

/* A share that has just been kept. */
struct joining {
    const struct recovery_submission *submission;
    uint32_t share_number;
    const struct share_set *set; /* Of its text, whose lineage is r->lineage; or NULL. */
};
/* Tries to recover a secret, and then sets r->joined_progress. AGAIN: the shares do not yield one yet. After
 * any other error, from recovery_unwrap or random_bytes, the shares stay, and the next call tries again. */
RC recovery_join(struct recovery *r, const struct joining *joining);
/* Returns true if the node has generation 0, as a member or from the shares. */
static inline bool recovery_has_root(const struct recovery *r) {
    return r->is_joined || !r->is_waiting;
}
/* Returns true, and sets *generation, if this is the custodian's share of a generation that the node has. */
bool recovery_knows_share(const struct recovery *r, uint32_t number,
                          const uint8_t share[static SHARE_KEY_BYTES], uint32_t *generation);
/* Wipes the shares of the generations that the node has. */
void recovery_prune(struct recovery *r);

/* Returns true if any byte is not zero. */
static inline bool is_set(const uint8_t *bytes, size_t len) {
    return !span_is_zero((struct span){ bytes, len });
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The state that the recovery module's source files share. Private to this module. */
#pragma once

#include <pthread.h>

#include "base/auth_bucket.h"
#include "recovery/challenge.h"
#include "recovery/recovery.h"
#include "recovery/sets.h"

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
    struct secret memory;
    struct vault *vault;      /* Points into `memory`. */
    struct keys_ring *joined; /* Holds the recovered secret until the node uses it. */
    pthread_mutex_t mutex;    /* Guards the rest, and vault->given. */
    bool is_waiting;
    /* The hash of the secret to recover; zero before the first wait. */
    uint8_t wanted[KEYS_HASH_BYTES];
    struct wallet collector;
    uint32_t collected;
    bool is_collector; /* This node is the collector. */
    struct submission_digests submissions[CUSTODIAN_COUNT_MAX];
    uint32_t wrong;         /* A bit for each custodian whose share does not fit the others. */
    uint32_t refused;       /* A bit for each custodian whose submissions were all refused. */
    uint32_t submitted;     /* A bit for each custodian whose share was accepted, of any list. */
    struct share_sets sets; /* Closed if the build has no custodians. */
    const struct share_set *joined_set; /* In sets; NULL unless the secret came from there. */
    uint32_t collected_from;            /* As the collector reports it, if that is another node. */
    struct recovery_peers peers;
    bool is_joined;
    uint8_t hold[REPLICA_HOLD_BYTES]; /* The id of this recovery's wait for a restore. */
    struct recovery_owner owner;      /* KMSRegistry's; zero: not known. */
    uint64_t owner_at_ms;             /* When it was read. */
    struct auth_bucket bucket;
};

/* Wipes the submitted shares. The caller holds the mutex. */
void recovery_forget(struct recovery *r);
/* Returns the progress of the list with the most shares here. Only lists that a listed custodian
 * has submitted count, so an unauthenticated client cannot influence the choice of the collector.
 * The caller holds the mutex. */
struct recovery_given recovery_progress(const struct recovery *r);
static inline struct recovery_given recovery_progress_of(const struct share_set *set,
                                                         bool is_joined) {
    return (struct recovery_given){ share_set_size(set), set->text.needed, set->text.count,
                                    is_joined };
}
/* Publishes the progress in the node's status, for the other members. The caller holds the
 * mutex. */
void recovery_tell(struct recovery *r);
/* Returns true if any byte is not zero. */
static inline bool is_set(const uint8_t *bytes, size_t len) {
    return !span_is_zero((struct span){ bytes, len });
}

/* SPDX-License-Identifier: Apache-2.0 */
/* What this module's files share. Private to this module. A function whose name has `locked` requires the
 * mutex. Locks are taken in this order: the mutex, then keys_rotation_lock or the store's lock. */
#pragma once

#include <pthread.h>

#include "features/rotation/rotator.h"
#include "formats/audit_kind.h"
#include "formats/rotation_claim.h"
#include "odyn/lease.h"
#include "registry/chain_generations.h"

/* A member's latest report. */
struct rotator_member {
    struct rotator_member *next;
    struct wallet wallet;
    bool is_trusted;
    uint64_t heard_at_ms;
    uint64_t fetch_at_ms; /* No secret is requested from it before this. */
    uint32_t entry_count; /* The confirmed entries that it has read. */
    struct rotation_report report;
};

/* The owner's request for a new generation, which the thread performs. */
struct rotator_order {
    uint32_t number;        /* 0: there is none. */
    struct wallet delegate; /* Zero: the owner. */
    uint64_t failed_at_ms;  /* 0: it is in progress. */
    struct status failure;
};

struct rotator {
    struct rotator_cfg cfg;
    struct rotator_network network;
    pthread_t thread;
    bool has_thread;
    atomic_bool requires_generations; /* What struct state_shared points to. */

    /* Only the thread uses these. */
    struct chain *chain;
    struct odyn_lease odyn;
    struct chain_generations seen;
    struct generation_list confirmed;
    uint8_t document[ATTESTATION_DOCUMENT_BYTES_MAX];
    struct chain_versions versions;
    struct status versions_failure;
    struct registry_members listed;
    struct rotation_report offer; /* Of the member from which a secret is being fetched. */
    uint64_t read_at_ms;          /* When the last read of the contract ended. */
    uint64_t rest_ms;             /* The pause that it earned (chain_take_rest_ms). */
    uint64_t versions_at_ms;      /* The same for the versions. */
    uint64_t versions_rest_ms;
    uint64_t budget_wait_ms; /* What the chain sources' budget demanded after that read. */
    uint64_t polled_at_ms;

    pthread_mutex_t mutex; /* Guards the rest. */
    pthread_cond_t changed;
    bool is_stopping;
    bool has_news;                    /* The thread must look at the members' reports. */
    uint8_t root[KEYS_HASH_BYTES];    /* In use; zero: none. */
    uint8_t awaited[KEYS_HASH_BYTES]; /* The confirmed masterSecretHash. */
    bool has_awaited;
    uint64_t
        awaited_until_ms; /* Its read of the contract is recent until then; 0: there is none. */
    /* A read is due at once while asked_count exceeds answered_count. */
    uint64_t asked_count;
    uint64_t answered_count;
    struct status failure; /* As in struct rotator_view. */
    struct rotator_member *members;
    uint64_t version_id;
    struct status obstacle; /* From the versions and the members. */
    struct rotator_order order;
    struct {
        uint32_t newest;
        uint32_t missing;
        uint32_t detached;
        uint8_t ready[KEYS_HASH_BYTES];
    } logged;
};

/* ---- rotator.c ---- */

bool rotator_has_contract(const struct rotator *self);
/* Locks the state of the root in use (keys_rotation_lock). Returns NULL if there is none. */
struct rotation *rotator_locked_open(struct rotator *self);
/* Call it after each change of that state. Updates the readiness check, and logs what has changed. */
void rotator_locked_publish(struct rotator *self);
/* Adds a request of the owner to the audit log. delegate is zero if the owner has signed it. */
void rotator_audit(const struct rotator *self, enum audit_kind kind, const struct wallet *delegate,
                   uint32_t number, const uint8_t hash[static GENERATION_HASH_BYTES]);
/* Prepares a generation from fresh random bytes, and logs it. Errors set *why. */
RC rotator_locked_prepare(struct rotator *self, const struct rotator_order *order,
                          const uint8_t secret[static GENERATION_SECRET_BYTES], struct status *why);

/* ---- drive.c ---- */

/* The thread's main function; arg is the rotator. */
void *rotator_main(void *arg);

/* ---- members.c ---- */

/* Forgets the members that have not responded lately; with `all`, every member. */
void rotator_locked_forget(struct rotator *self, bool all);
/* Merges the members' reports into the state. */
void rotator_locked_hear(struct rotator *self);
/* Fetches one secret that a member has and this node lacks, if there is one. On the thread; it releases the
 * mutex meanwhile. */
void rotator_locked_fetch(struct rotator *self);

/* ---- skip.c, or strict_only.c ---- */

/* Skips all of the claim's entries or none, and logs them. Errors set *why. */
RC rotator_locked_skip(struct rotator *self, const struct rotation_claim *claim,
                       struct status *why);

/* ---- view.c ---- */

/* How far the pending generation has spread. */
struct rotator_pending {
    struct rotation_held held; /* Its number is 0 if none is pending. */
    bool is_on_chain;
    struct rotation_progress progress;
    uint32_t fetched_by;
    struct wallet voters[VOTER_COUNT_MAX];
    bool holds[VOTER_COUNT_MAX];
};
void rotator_locked_pending(struct rotator *self, struct rotator_pending *out);
/* Returns true if a rotation can start or continue. Otherwise *why has the reason. */
bool rotator_locked_may_rotate(struct rotator *self, struct status *why);

/* SPDX-License-Identifier: Apache-2.0 */
/* What the source files of this module share. Private to this module. */
#pragma once

#include <pthread.h>

#include "approval/roll.h"
#include "auth_base/bucket.h"
#include "base/secret.h"
#include "features/approval/admission.h"
#include "formats/approval_claim.h"

_Static_assert(APPROVAL_CUSTODIAN_COUNT_MAX == CUSTODIAN_COUNT_MAX, "a ledger has all custodians");
_Static_assert(APPROVAL_KEY_BYTES == AGE_KEY_BYTES, "a custodian is an age recipient");

/* The state of the replica and the keys at one moment. */
struct admission_view {
    /* Of the data in the store. The newest generation authenticates the records. */
    struct adoption_standing standing;
    bool is_complete; /* The node lacks no generation. */
    bool is_serving;  /* The node serves data. Implies is_complete. */
    uint8_t incarnation[STORE_WRITER_BYTES];
    struct voter_set voters;
    uint64_t mono_ms;
    uint64_t unix_ms;
};

/* A request for the proof that the store has every decision that was acknowledged before. */
struct admission_proof {
    uint64_t moment; /* 0: none was requested. */
    uint8_t incarnation[STORE_WRITER_BYTES];
};

struct admission {
    struct admission_cfg cfg;
    struct secret challenge_key;
    /* Only the reviewing thread uses these. */
    struct wallet candidate; /* Is admitted once `proof` is complete. */
    struct admission_proof proof;

    pthread_mutex_t mutex; /* Guards the rest. No other lock is taken while it is held. */
    struct approval_roll roll;
    struct admission_summary summary;
    struct auth_bucket bucket; /* For ApprovalService. */
    /* Under acceptance_root. At most APPROVAL_PER_CUSTODIAN_COUNT_MAX for each custodian. */
    struct approval_decision *acceptances;
    size_t acceptance_count;
    uint8_t acceptance_root[KEYS_HASH_BYTES];
};

/* ---- admission.c ---- */

void admission_look(const struct admission *a, struct admission_view *out);
/* Adds the member to the roll. `basis` is for the logs. */
void admission_add(struct admission *a, const struct wallet *wallet,
                   const struct adoption_standing *standing, const char *basis);

/* ---- records.c ---- */

/* A ledger that owns its decisions. Zero is closed. */
struct admission_ledger {
    struct approval_ledger rules;
    struct approval_decision *decisions;
};
/* Returns a ledger with this build's custodians and threshold, and no decisions. */
struct approval_ledger admission_empty_ledger(const struct admission *a);
/* Reads the decisions that are in the store now. The ledger is empty unless the node serves data. The caller
 * closes *out, also on error. AGAIN: the store was replaced since the view. TOO_BIG, NOMEM, CRYPTO. */
RC admission_ledger_read(const struct admission *a, const struct admission_view *view,
                         struct admission_ledger *out);
void admission_ledger_close(struct admission_ledger *ledger);
/* Stores a decision. Returns the errors of state_own_write. */
RC admission_decision_write(const struct admission *a, const struct admission_view *view,
                            const struct approval_decision *decision, struct store_stamp *stamp);
/* Returns true if the store has a record that admits the member. */
bool admission_is_recorded(const struct admission *a, const struct admission_view *view,
                           const struct wallet *wallet);
/* Writes that record, if the node serves data and lacks it. A failure is logged; the next review retries. */
void admission_record(const struct admission *a, const struct admission_view *view,
                      const struct wallet *wallet);

/* ---- acceptances.c ---- */

/* Like admission_ledger_read, for the acceptances of that era under the view's master secret. NOMEM. */
RC admission_acceptances_read(struct admission *a, const struct admission_view *view, uint64_t era,
                              struct admission_ledger *out);
/* Adds an acceptance, and drops those of another master secret. DENIED, with *why from approval_may_add. NOMEM. */
RC admission_acceptance_add(struct admission *a, const struct admission_view *view,
                            const struct approval_decision *decision, struct status *why);

/* ---- give.c ---- */

/* Returns true if the node can rely on a majority for approvals. Otherwise *why is UNAVAILABLE. */
bool admission_can_agree(const struct admission *a, const struct admission_view *view,
                         struct status *why);
/* Requests a proof for the view's store. */
struct admission_proof admission_ask(const struct admission *a, const struct admission_view *view);
/* Returns true if the proof is complete. Read the ledger afterwards, with a view from before the request. */
bool admission_is_proven(const struct admission *a, const struct admission_proof *proof);

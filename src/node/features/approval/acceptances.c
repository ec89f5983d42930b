/* SPDX-License-Identifier: Apache-2.0 */
/* The custodians' acceptances of backups and of a final generation. They form a second ledger without
 * withdrawals, whose "measurements" are those hashes. Its "era" is the subject and the last voided entry, so that no
 * acceptance counts for another decision with the same hash.
 * It is only in this node's memory, because a node that joins or awaits a restore has neither
 * a store that it could trust nor voters. */
#include <stdlib.h>

#include "features/approval/internal.h"

/* Returns a ledger that borrows the acceptances under that root. The caller holds the mutex. */
static struct approval_ledger ledger_of(const struct admission *a, const uint8_t *root,
                                        uint64_t era, uint64_t now_unix_ms) {
    struct approval_ledger ledger = admission_empty_ledger(a);
    ledger.era = era;
    ledger.at = a->acceptances;
    ledger.count = generation_hash_equal(root, a->acceptance_root) ? a->acceptance_count : 0;
    ledger.now_unix_s = now_unix_ms / 1000;
    return ledger;
}

/* Replaces *out with the acceptances that have not expired, and leaves space for one more. The caller holds the
 * mutex. */
static RC copy_current(const struct admission *a, const struct admission_view *view, uint64_t era,
                       struct admission_ledger *out) {
    const struct approval_ledger all = ledger_of(a, view->standing.root, era, view->unix_ms);
    admission_ledger_close(out);
    out->decisions = calloc(all.count + 1, sizeof(*out->decisions));
    ENSURE(out->decisions != NULL, NOMEM);
    out->rules = all;
    out->rules.at = out->decisions;
    out->rules.count = 0;
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i].until_unix_s > all.now_unix_s) {
            out->decisions[out->rules.count++] = all.at[i];
        }
    }
    return OK;
}

RC admission_acceptances_read(struct admission *a, const struct admission_view *view, uint64_t era,
                              struct admission_ledger *out) {
    (void)pthread_mutex_lock(&a->mutex);
    const struct rc rc = copy_current(a, view, era, out);
    (void)pthread_mutex_unlock(&a->mutex);
    return rc;
}

RC admission_acceptance_add(struct admission *a, const struct admission_view *view,
                            const struct approval_decision *decision, struct status *why) {
    struct admission_ledger next = { 0 };
    (void)pthread_mutex_lock(&a->mutex);
    struct rc rc = copy_current(a, view, decision->era, &next);
    if (rc.err == E_OK && !approval_may_add(&next.rules, decision, why)) {
        rc = ERR(DENIED);
    }
    if (rc.err == E_OK) {
        next.decisions[next.rules.count] = *decision;
        free(a->acceptances);
        a->acceptances = next.decisions;
        a->acceptance_count = next.rules.count + 1;
        memcpy(a->acceptance_root, view->standing.root, sizeof(a->acceptance_root));
        next.decisions = NULL;
    }
    (void)pthread_mutex_unlock(&a->mutex);
    admission_ledger_close(&next);
    return rc;
}

void admission_count_acceptances(struct admission *admission,
                                 const uint8_t root[static KEYS_HASH_BYTES],
                                 const uint8_t hash[static APPROVAL_MEASUREMENT_BYTES],
                                 uint64_t now_unix_ms, struct approval_tally *out) {
    (void)pthread_mutex_lock(&admission->mutex);
    const struct approval_ledger ledger =
        ledger_of(admission, root, APPROVAL_OF_BACKUP, now_unix_ms);
    approval_count(&ledger, hash, out);
    (void)pthread_mutex_unlock(&admission->mutex);
}

uint32_t admission_threshold(const struct admission *admission) {
    return admission->cfg.custodians->needed;
}

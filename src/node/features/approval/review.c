/* SPDX-License-Identifier: Apache-2.0 */
/* The periodic review of the listed members. The giver of the secret admits a joiner and records that, but the
 * giver may be of an older release, or may exit before its record is replicated. Each node therefore records
 * everybody whom it admits, and admits approved code by itself. */
#include "approval/member.h"
#include "base/log.h"
#include "features/approval/internal.h"

struct review {
    struct admission *admission;
    struct admission_view view;
    struct admission_ledger ledger;
    struct admission_summary summary;
    bool is_proven; /* The ledger has every decision from before the candidate was chosen. */
    bool has_candidate;
    struct wallet candidate; /* For the next review. */
};

static void note_waiting(struct admission_summary *summary, const struct auth_instance *member,
                         const struct approval_evidence *evidence) {
    if (summary->waiting_count < ADMISSION_SHOWN_COUNT_MAX) {
        struct admission_waiting *waiting = &summary->waiting[summary->waiting_count];
        *waiting = (struct admission_waiting){ .wallet = member->wallet,
                                               .instance_id = member->id,
                                               .version_id = member->version_id };
        memcpy(waiting->measurement, evidence->measurement, sizeof(waiting->measurement));
    }
    summary->waiting_count++;
}

/* Returns true if it has admitted the member. */
static bool consider(struct review *r, const struct auth_instance *member) {
    struct admission *a = r->admission;
    struct approval_evidence evidence;
    a->cfg.find_cb(a->cfg.ctx, &member->wallet, &evidence);
    const bool is_proven = r->is_proven && wallet_equal(&a->candidate, &member->wallet);
    const enum approval_step step =
        approval_review(&r->ledger.rules, &r->view.standing, &evidence, is_proven);
    if (step == APPROVAL_STEP_IGNORE) {
        return false;
    }
    if (step == APPROVAL_STEP_ADMIT) {
        admission_add(a, &member->wallet, &r->view.standing, "approval");
        return true;
    }
    if (step == APPROVAL_STEP_PROVE) {
        r->has_candidate = true;
        r->candidate = member->wallet;
    }
    note_waiting(&r->summary, member, &evidence);
    return false;
}

static void summarize_approvals(const struct approval_ledger *ledger,
                                struct admission_summary *summary) {
    struct approval_tally tally;
    size_t cursor = 0;
    while (approval_next(ledger, &cursor, &tally)) {
        if (summary->tally_count < ADMISSION_SHOWN_COUNT_MAX) {
            summary->tallies[summary->tally_count] = tally;
        }
        summary->tally_count++;
        summary->approved_count += tally.approved_until_unix_s != 0 ? 1 : 0;
    }
}

void admission_review(struct admission *admission, const struct wallet *self,
                      const struct registry_members *members) {
    struct admission *a = admission;
    struct status why;
    if (a == NULL) {
        return;
    }
    struct review r = { .admission = a, .summary.threshold = a->cfg.custodians->needed };
    admission_look(a, &r.view);
    admission_take_gifts(a, r.view.standing.root);
    bool can_agree = admission_can_agree(a, &r.view, &why);
    r.is_proven = can_agree && admission_is_proven(a, &a->proof) &&
                  span_equal((struct span){ r.view.incarnation, STORE_WRITER_BYTES },
                             (struct span){ a->proof.incarnation, STORE_WRITER_BYTES });
    struct rc rc = admission_ledger_read(a, &r.view, &r.ledger);
    if (rc.err != E_OK) {
        /* Event approval.review: The node could not read the approvals. It retries every second. */
        LOG_LIMITED(WARN, "approval.review", "failed reason=\"%s\"", err_text(rc.err));
        r.ledger.rules.count = 0;
    }
    for (size_t i = 0; i < members->count; i++) {
        const struct auth_instance *member = &members->at[i];
        if (!wallet_equal(&member->wallet, self) &&
            (admission_admits(a, &member->wallet, r.view.standing.root) || consider(&r, member))) {
            r.summary.admitted_count++;
            admission_record(a, &r.view, &member->wallet);
        }
    }
    summarize_approvals(&r.ledger.rules, &r.summary);
    admission_ledger_close(&r.ledger);
    a->candidate = r.candidate;
    a->proof =
        r.has_candidate && can_agree ? admission_ask(a, &r.view) : (struct admission_proof){ 0 };
    (void)pthread_mutex_lock(&a->mutex);
    a->summary = r.summary;
    (void)pthread_mutex_unlock(&a->mutex);
}

void admission_summary(struct admission *admission, struct admission_summary *out) {
    (void)pthread_mutex_lock(&admission->mutex);
    *out = admission->summary;
    (void)pthread_mutex_unlock(&admission->mutex);
}

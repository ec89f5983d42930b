/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which verified enclaves AppRegistry should list, and asks for the one transaction that does so (checks.h).
 * A new wallet at an instance's URL suggests a restart, but the host chooses where a port leads. So the instance
 * counts as gone only when the operator says so. */
#include <string.h>

#include "novakmsctl/commands/doctor/checks.h"
#include "novakmsctl/commands/doctor/guard.h"
#include "novakmsctl/common/output.h"

/* ---- Which candidates fit ---- */

/* Returns the version with this code, or 0. AppRegistry enrolls a measurement only once. */
static uint64_t version_of(const struct ctl_survey *s, const struct abi_word *measurement) {
    char text[CTL_HASH_TEXT_BYTES];
    (void)ctl_hex_text((struct span){ measurement->bytes, ABI_WORD_BYTES }, text);
    for (uint64_t id = 1; id <= s->version_count; id++) {
        if (strcmp(s->versions[id].measurement, text) == 0) {
            return id;
        }
    }
    return 0;
}

static const char *version_refusal(const struct ctl_survey *s, const struct ctl_candidate *c,
                                   uint64_t wanted_id) {
    const bool is_new = c->version_id > s->version_count;
    if (is_new && c->version_id > CTL_VERSION_COUNT_MAX) {
        return "its code is not enrolled, and the tools can read no further version";
    }
    if (wanted_id != 0 && c->version_id != wanted_id) {
        return is_new ? "its code is not enrolled, and would not become the version of this "
                        "upgrade; name the number after the newest version's"
                      : "its code is that of another version than this upgrade's";
    }
    if (is_new && !c->is_named) {
        return "its code is not enrolled: name its URL with --add to enroll it";
    }
    if (!is_new && s->versions[c->version_id].status != AUTH_VERSION_ENROLLED) {
        return "its version is deprecated or revoked";
    }
    return NULL;
}

static const char *pair_refusal(const struct ctl_survey *s, const struct ctl_candidate *c,
                                const struct ctl_candidate *other) {
    if (wallet_equal(&c->wallet, &other->wallet)) {
        return "another of these URLs leads to the same enclave";
    }
    const bool is_same_code = span_equal((struct span){ c->measurement.bytes, ABI_WORD_BYTES },
                                         (struct span){ other->measurement.bytes, ABI_WORD_BYTES });
    return c->version_id > s->version_count && other->version_id == c->version_id && !is_same_code
               ? "the new enclaves run different code, of which only one can be the next version"
               : NULL;
}

/* The nodes count only the latest instance at a URL, so a registration there acts like a stop. */
static const char *eviction_refusal(const struct ctl_survey *s, const struct ctl_candidate *c) {
    const struct ctl_set exited = ctl_exited(s);
    const struct ctl_set displaced = ctl_set_without(ctl_displaced(s, NULL), exited);
    /* One that is still heard may not have been voted out yet. */
    const unsigned heard_count = ctl_set_without(displaced, ctl_select(s, 0, IS_HEARD)).count;
    if (!c->is_named || ctl_set_without(ctl_displaced(s, c), exited).count == 0 ||
        !ctl_has_survivor(s) || ctl_select(s, IS_WORKING, LACKS_MAJORITY).count > heard_count) {
        return NULL;
    }
    return "registering it would evict the instance at its URL without a majority, which can lose "
           "writes; if that instance has exited, use `recover --gone`";
}

void ctl_judge_candidates(struct ctl_survey *s, uint64_t wanted_id) {
    const char *refusals[CTL_CANDIDATE_COUNT_MAX] = { 0 };
    for (size_t i = 0; i < s->candidate_count; i++) {
        struct ctl_candidate *c = &s->candidates[i];
        const uint64_t id = version_of(s, &c->measurement);
        c->version_id = id != 0 ? id : s->version_count + 1;
        const char *refusal =
            c->state == CTL_CANDIDATE_VERIFIED ? version_refusal(s, c, wanted_id) : NULL;
        if (refusal == NULL && c->state == CTL_CANDIDATE_VERIFIED) {
            refusal = eviction_refusal(s, c);
        }
        if (refusal != NULL) {
            ctl_candidate_refuse(c, refusal);
        }
    }
    /* Nothing says which of two conflicting candidates is meant, so both are refused. */
    for (size_t i = 0; i < s->candidate_count; i++) {
        for (size_t k = 0; k < s->candidate_count && refusals[i] == NULL; k++) {
            if (k != i && s->candidates[i].state == CTL_CANDIDATE_VERIFIED &&
                s->candidates[k].state == CTL_CANDIDATE_VERIFIED) {
                refusals[i] = pair_refusal(s, &s->candidates[i], &s->candidates[k]);
            }
        }
    }
    for (size_t i = 0; i < s->candidate_count; i++) {
        if (refusals[i] != NULL) {
            ctl_candidate_refuse(&s->candidates[i], refusals[i]);
        }
    }
}

/* ---- The step ---- */

struct ctl_set ctl_displaced(const struct ctl_survey *s, const struct ctl_candidate *by) {
    struct ctl_set set = { 0 };
    for (size_t k = 0; k < s->candidate_count; k++) {
        const struct ctl_candidate *c = &s->candidates[k];
        for (size_t i = 0; (by == NULL || by == c) && i < s->count; i++) {
            if (c->state != CTL_CANDIDATE_SILENT && ctl_instance_is(&s->at[i], 0, IS_RUNNING) &&
                strcmp(s->at[i].url, c->url) == 0 && !wallet_equal(&s->at[i].wallet, &c->wallet)) {
                ctl_set_add(&set, i);
            }
        }
    }
    return set;
}

void ctl_advise_restarts(struct ctl_item *item, const struct ctl_survey *s,
                         const struct ctl_set *set) {
    bool is_displaced = false;
    bool awaits_gone = false;
    for (size_t i = 0; i < s->candidate_count; i++) {
        const struct ctl_candidate *c = &s->candidates[i];
        const bool displaces = ctl_set_without(*set, ctl_displaced(s, c)).count < set->count;
        is_displaced = is_displaced || displaces;
        awaits_gone = awaits_gone || (displaces && !c->is_named);
    }
    if (is_displaced) {
        ctl_item_advise(item, "A new enclave responds at the URL of an instance that does not, as "
                              "after a restart.");
    }
    if (awaits_gone) {
        ctl_item_advise(item, "With --measurement, it is verified and registered once that "
                              "instance is named with --gone.");
    }
}

static bool is_due(const struct ctl_survey *s, const struct ctl_candidate *c) {
    if (c->is_named) {
        return c->state == CTL_CANDIDATE_VERIFIED ||
               (c->state == CTL_CANDIDATE_LISTED && c->funds_wei > 0);
    }
    /* A step that asks the operator to shut nodes down comes first. */
    return c->state == CTL_CANDIDATE_VERIFIED &&
           ctl_set_without(ctl_displaced(s, c), ctl_exited(s)).count == 0 &&
           ctl_select(s, IS_LEAVING | IS_RUNNING, 0).count == 0;
}

static bool is_failed(const struct ctl_candidate *c) {
    return c->is_named && (c->state == CTL_CANDIDATE_SILENT || c->state == CTL_CANDIDATE_REFUSED);
}

bool ctl_has_additions(const struct ctl_survey *s) {
    for (size_t i = 0; i < s->candidate_count; i++) {
        if (is_due(s, &s->candidates[i]) || is_failed(&s->candidates[i])) {
            return true;
        }
    }
    return false;
}

static void advise_transaction(struct ctl_item *item, const struct ctl_survey *s) {
    const struct ctl_set exited = ctl_exited(s);
    ctl_item_advise(item, "Send the transaction.");
    if (s->is_hash_unset && s->version_count > 0 && ctl_select(s, HAS_SECRET, 0).count == 0) {
        ctl_item_advise(item, "But if this cluster has served before, somebody has reset the hash: "
                              "send nothing, and follow "
                              "docs/operators/runbooks/master-secret-changed.md.");
    }
    /* After a total loss they stay listed until the restore, so that one that returns can still merge its data. */
    if (exited.count > 0 && ctl_select(s, IS_WORKING, 0).count > 0 &&
        ctl_offer_stops(item, s, &exited) == NULL) {
        ctl_item_advise(item, "It also stops the instances that have exited, which cannot be "
                              "undone.");
    }
    if (s->is_hash_unset) {
        ctl_item_advise(item, "Then wait a minute, and check the new cluster.");
        ctl_item_command(item, CTL_BY_OPERATOR, "doctor --new-cluster");
    }
}

bool ctl_check_additions(const struct ctl_survey *s, struct ctl_report *r) {
    unsigned due_count = 0;
    unsigned failed_count = 0;
    if (s->is_head_old || !ctl_has_additions(s)) {
        return false;
    }
    struct ctl_item *item = ctl_report_add(r, TOPIC_UNREGISTERED, NULL, "New enclaves:");
    for (size_t i = 0; i < s->candidate_count; i++) {
        const struct ctl_candidate *c = &s->candidates[i];
        due_count += is_due(s, c) && ctl_offer_candidate(item, s, c) ? 1 : 0;
        failed_count += is_failed(c) ? 1 : 0;
    }
    ctl_append(item->detail, sizeof(item->detail), " %u verified, %u refused or unreachable.",
               due_count, failed_count);
    if (failed_count > 0) {
        ctl_item_advise(item, "No transaction includes a refused or unreachable enclave. Wait if "
                              "it is starting. Otherwise remove the reason in the list above, or "
                              "leave its URL out of --add.");
    }
    if (due_count > 0) {
        advise_transaction(item, s);
    }
    return true;
}

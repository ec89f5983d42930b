/* SPDX-License-Identifier: Apache-2.0 */
/* Queries that work on any registry source: one wallet, the member list, and the membership
 * check. */
#include "registry/registry.h"

RC registry_lookup(struct registry *registry, const struct wallet *wallet, struct auth_facts *out,
                   struct status *why) {
    struct registry_question question = { .wallet = *wallet };
    struct registry_question *const questions[] = { &question };
    const struct registry_reading reading = { .questions = questions, .question_count = 1 };
    *out = (struct auth_facts){ 0 };
    *why = (struct status){ 0 };
    TRY(registry->ops->read(registry, &reading, why));
    if (question.rc.err != E_OK) {
        *why = question.why;
        return question.rc;
    }
    *out = question.facts;
    return OK;
}

static RC read_members(struct registry *registry, struct registry_members *out,
                       struct status *why) {
    struct registry_listing listing = { 0 };
    const struct registry_reading reading = { .listing = &listing };
    TRY(registry->ops->read(registry, &reading, why));
    if (listing.rc.err != E_OK) {
        *why = listing.why;
        return listing.rc;
    }
    return registry_choose(&listing, NULL, out);
}

RC registry_members(struct registry *registry, struct registry_members *out, struct status *why) {
    out->count = 0;
    out->as_of_mono_ms = 0;
    *why = (struct status){ 0 };
    return read_members(registry, out, why);
}

RC registry_check_member(struct registry *registry, const struct wallet *wallet,
                         struct status *why) {
    struct auth_facts facts = { 0 };
    TRY(registry_lookup(registry, wallet, &facts, why));
    enum auth_verdict verdict = auth_judge(&facts, AUTH_PEER, registry->kms_app_id);
    if (verdict != AUTH_VERDICT_PERMITTED) {
        return FAIL(why, DENIED, "%s", auth_verdict_text(verdict));
    }
    return OK;
}

void registry_close(struct registry **registry) {
    if (*registry != NULL) {
        (*registry)->ops->close(*registry);
        *registry = NULL;
    }
}

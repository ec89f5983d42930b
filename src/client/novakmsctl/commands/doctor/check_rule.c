/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the rule that a build with "strict on" needs, and stops an upgrade to a wrong one (checks.h). */
#include <inttypes.h>

#include "novakmsctl/commands/doctor/checks.h"
#include "novakmsctl/common/output.h"

bool ctl_agreed_rule(const struct ctl_survey *s, struct custody_rule *out) {
    const struct ctl_set holders = ctl_select(s, IS_MEMBER | HAS_SECRET, IS_GONE);
    if (ctl_agreed_generation(s) == NULL) {
        return false;
    }
    bool is_found = false;
    for (size_t i = 0; i < s->count; i++) {
        const struct custody_rule *rule = &s->at[i].next_rule;
        bool is_usable =
            holders.has[i] && !span_is_zero((struct span){ rule->pin, sizeof(rule->pin) });
        for (size_t k = 0; k < s->count; k++) {
            is_usable = is_usable && !(holders.has[k] && s->at[k].lacking.has[i]);
        }
        if (is_usable && (!is_found || rule->review.detached_count > out->review.detached_count)) {
            *out = *rule;
            is_found = true;
        }
    }
    return is_found;
}

void ctl_advise_rule(struct ctl_item *item, const struct ctl_survey *s) {
    const struct ctl_set working = ctl_select(s, IS_WORKING, 0);
    struct custody_rule rule = { 0 };
    if (working.count == 0 || !ctl_agreed_rule(s, &rule) ||
        (rule.review.last_entry <= s->at[ctl_set_first(&working)].generation &&
         rule.review.detached_count == 0)) {
        return;
    }
    ctl_item_advise(
        item, "With `strict on`, custodians.txt also needs these lines: `reviewed %" PRIu32 "`",
        rule.review.last_entry);
    for (uint32_t i = 0; i < rule.review.detached_count; i++) {
        char hash[CTL_HASH_TEXT_BYTES];
        ctl_append(
            item->action, sizeof(item->action), ", `detached %s`",
            ctl_hex_text((struct span){ rule.review.detached[i], GENERATION_HASH_BYTES }, hash));
    }
    ctl_append(item->action, sizeof(item->action), ".");
}

bool ctl_check_rule(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id) {
    const struct ctl_set set = ctl_of_version(s, version_id, IS_STRICT);
    for (size_t i = 0; i < s->count; i++) {
        const struct status *fault = &s->at[i].rule_fault;
        if (!set.has[i] || fault->code == STATUS_OK) {
            continue;
        }
        struct ctl_item *item =
            ctl_report_add(r, TOPIC_RULE, &set, "The strict build of version %" PRIu64 " %s.",
                           version_id, fault->text);
        ctl_item_advise(item, "Custodians must not approve it. Leave the old nodes running.");
        if (fault->code != STATUS_UNAVAILABLE) {
            ctl_item_advise(item, "Stop these instances, and build another version.");
            ctl_advise_pin(item, s);
        }
        return true;
    }
    return false;
}

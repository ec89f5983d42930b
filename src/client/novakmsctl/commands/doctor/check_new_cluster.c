/* SPDX-License-Identifier: Apache-2.0 */
/* Checks a new cluster before anybody relies on it: the origin of its master secret, and the protections that
 * cannot be added later (checks.h). */
#include <string.h>

#include "novakmsctl/commands/doctor/checks.h"

bool ctl_check_registry(const struct ctl_survey *s, struct ctl_report *r) {
    if (s->registry.is_refused) {
        ctl_item_advise(ctl_report_add(r, TOPIC_REGISTRY, NULL, "The contracts are refused: %s.",
                                       s->registry.text),
                        "%s", ctl_recognition_advice(&s->registry));
    }
    return s->registry.is_refused;
}

/* Reads the verdicts, because --ignore can grant IS_TRUSTED. */
struct ctl_set ctl_verified_holders(const struct ctl_survey *s) {
    struct ctl_set set = { 0 };
    for (size_t i = 0; s->is_code_pinned && i < s->count; i++) {
        const struct ctl_instance *node = &s->at[i];
        if (node->verdicts[TOPIC_ATTESTATION_FAILED] == CTL_PASSES &&
            node->verdicts[TOPIC_CONTRACT] == CTL_PASSES && ctl_instance_is(node, HAS_SECRET, 0) &&
            strcmp(node->secret_hash, s->secret_hash) == 0) {
            ctl_set_add(&set, i);
        }
    }
    return set;
}

static bool has_generated(const struct ctl_instance *node) {
    return strcmp(node->secret_origin, "generated") == 0;
}

size_t ctl_find_maker(const struct ctl_survey *s) {
    const struct ctl_set holders = ctl_verified_holders(s);
    size_t i = 0;
    /* This command reads the newest block. A node serves only once the hash is confirmed. */
    while (i < s->count && !(holders.has[i] && has_generated(&s->at[i]) &&
                             ctl_instance_is(&s->at[i], IS_WORKING, 0))) {
        i++;
    }
    return i;
}

/* Returns true if it has added an item. */
static bool check_origin_file(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_origin_finding *found = &s->origin;
    if (found->state == CTL_ORIGIN_UNSAVED) {
        ctl_item_advise(
            ctl_report_add(r, TOPIC_ORIGIN_UNSAVED, NULL,
                           "The origin is verified, but not saved: %s.", found->why.text),
            "Keep the first node running, and repeat this check with --save-origin and "
            "another file. An existing file may be a cluster's only proof, so keep it.");
    } else if (found->state == CTL_ORIGIN_INVALID) {
        ctl_item_advise(ctl_report_add(r, TOPIC_SECRET_ORIGIN, NULL,
                                       "The origin is not proved: %s.", found->why.text),
                        "Do not use this cluster, and fetch no shares, until this check passes.");
    }
    return found->state == CTL_ORIGIN_UNSAVED || found->state == CTL_ORIGIN_INVALID;
}

/* The hash in the newest block may not be confirmed yet. A node serves only once it is. */
static bool has_serving(const struct ctl_survey *s, const struct ctl_set *set) {
    for (size_t i = 0; i < s->count; i++) {
        if (set->has[i] && ctl_instance_is(&s->at[i], IS_WORKING, 0)) {
            return true;
        }
    }
    return false;
}

static void check_origin(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set holders = ctl_verified_holders(s);
    const bool is_verified = s->origin.state == CTL_ORIGIN_VERIFIED;
    bool has_maker = false;
    bool is_reported = false;
    if (check_origin_file(s, r) || (is_verified && has_serving(s, &holders)) ||
        ctl_find_maker(s) < s->count) {
        return;
    }
    for (size_t i = 0; i < s->count; i++) {
        has_maker = has_maker || (holders.has[i] && has_generated(&s->at[i]));
        is_reported = is_reported || (holders.has[i] && s->at[i].secret_origin[0] != '\0');
    }
    const char *detail =
        "No node of your code reports that it generated the master secret on chain.";
    const char *action =
        "If the first node still runs, make it reachable and repeat this check. "
        "If its origin was saved, add --origin FILE. "
        "Otherwise do not use this cluster, and fetch no shares: deploy a new one. "
        "For a cluster that is in use already, see docs/operators/deployment.md, step 5.";
    if (!s->is_code_pinned) {
        detail = "You expect no measurement, and the registry's is no evidence.";
        action = "Add --measurement with the value of your own build, or set your anchor.";
    } else if (is_verified && holders.count > 0) {
        detail =
            "No node serves with the origin's master secret, so its hash may not be confirmed.";
        action = "Remove the reason that the nodes report, and repeat this check once one serves.";
    } else if (s->secret_hash[0] == '\0' || has_maker) {
        detail = has_maker ? "The node that generated the master secret does not serve."
                           : "No hash of a master secret was found in KMSRegistry.";
        action =
            "Remove the reason that the first node reports, and repeat this check once it serves.";
    } else if (holders.count == 0) {
        detail = "No node that proves your measurement holds the master secret on chain.";
        action =
            "Check the measurement with `verify`, and wait for nodes that are starting. Do not "
            "use this cluster, and fetch no shares, until this check passes.";
    } else if (!is_reported) {
        detail = "These nodes do not report the master secret's origin, like 0.3.0 and older.";
        action = "Deploy a new cluster with this release, because an upgrade cannot supply the "
                 "origin. For a cluster in use, docs/older/adopt.md lists other evidence.";
    }
    ctl_item_advise(ctl_report_add(r, TOPIC_SECRET_ORIGIN, &holders, "%s", detail), "%s", action);
}

/* Switching approval on later does not protect this secret, so here its absence is more than advice. */
static void check_protections(const struct ctl_survey *s, struct ctl_report *r) {
    static const enum ctl_topic advised[] = { TOPIC_SOURCES_OFF, TOPIC_ROTATION_OFF, TOPIC_TEE_KEY,
                                              TOPIC_HTTP_API };
    const struct ctl_set exposed = ctl_select(s, HAS_SECRET, REQUIRES_APPROVAL);
    if (exposed.count > 0 ||
        (s->origin.state == CTL_ORIGIN_VERIFIED && !s->origin.proved.claim.requires_approval)) {
        struct ctl_item *item = ctl_report_add(
            r, TOPIC_APPROVAL_OFF, &exposed,
            "%s approval, so any listed instance may have fetched the secret.",
            exposed.count > 0 ? "These nodes do not require" : "The first node did not require");
        item->level = CTL_CRITICAL;
        ctl_item_advise(
            item, "Deploy a new cluster with `approval on`. If you have chosen to run without "
                  "approval, add --ignore approval-off.");
    }
    for (size_t i = 0; i < sizeof(advised) / sizeof(advised[0]); i++) {
        (void)ctl_check_verdicts(s, r, advised[i]);
    }
}

/* Nodes that start together each generate a secret, and keep theirs until one hash is confirmed. check_origin fails
 * meanwhile. */
static bool is_starting(const struct ctl_survey *s) {
    const struct ctl_set holders = ctl_verified_holders(s);
    bool has_maker = false;
    for (size_t i = 0; i < s->count; i++) {
        has_maker = has_maker || (holders.has[i] && has_generated(&s->at[i]));
    }
    return has_maker && ctl_select(s, IS_WORKING, 0).count == 0;
}

void ctl_check_new_cluster(const struct ctl_survey *s, struct ctl_report *r) {
    (void)ctl_check_old_head(s, r);
    (void)ctl_check_registry(s, r);
    if (ctl_check_additions(s, r) && s->is_hash_unset) {
        return; /* There is no secret to check yet. */
    }
    check_origin(s, r);
    check_protections(s, r);
    (void)ctl_check_verdicts(s, r, TOPIC_ATTESTATION_FAILED);
    (void)ctl_check_verdicts(s, r, TOPIC_ATTESTATION_MISSING);
    if (!ctl_check_contract(s, r) && !is_starting(s)) {
        (void)ctl_check_secret(s, r);
    }
    (void)ctl_report_add(
        r, TOPIC_UNCHECKED_PEOPLE, NULL,
        "Everything but the master secret's origin, the nodes' code and protections, and the "
        "contracts. Run doctor without --new-cluster for the rest.");
}

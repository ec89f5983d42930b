/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and verifies the collector (collector.h). */
#include "novakmsctl/commands/recovery/collector.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/hex.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/evidence.h"

static bool runs(const struct ctl_node *node, const uint8_t *measurement) {
    return measurement != NULL &&
           span_equal((struct span){ node->measurement, sizeof(node->measurement) },
                      (struct span){ measurement, sizeof(node->measurement) });
}

/* ---- Asking ---- */

static bool has_response(const struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        if (ctl_node_recovery(&nodes->at[i]) != NULL) {
            return true;
        }
    }
    return false;
}

static void judge_by_registry(const struct client_measurements *accepted,
                              const struct ctl_witnesses *witnesses, struct ctl_node *node) {
    struct ctl_testimony testimony = { 0 };
    struct status why = { 0 };
    char hex[HEX_TEXT_BYTES(sizeof(testimony.measurement))];
    if (ctl_witnesses_ask(witnesses, &node->wallet, &testimony) != CTL_DONE) {
        ctl_node_ignore(node, NOVAKMS_UNAUTHENTICATED, "its registration is not confirmed");
    } else if (client_measurements_have(accepted, testimony.measurement)) {
        memcpy(node->measurement, testimony.measurement, sizeof(node->measurement));
    } else {
        hex_encode((struct span){ testimony.measurement, sizeof(testimony.measurement) }, hex);
        status_set(&why, STATUS_UNAUTHENTICATED,
                   "it is registered with the measurement 0x%s, which is not in --measurement",
                   hex);
        ctl_node_ignore(node, NOVAKMS_UNAUTHENTICATED, why.text);
    }
}

/* Asks again without requesting documents, because the request itself may be what fails. */
static enum ctl_exit ask_unattested(const struct ctl_options *o, struct ctl_nodes *nodes,
                                    const struct ctl_witnesses *witnesses) {
    const struct client_measurements *accepted = ctl_trust_measurements(o->trust);
    struct ctl_trust registry = { .source = CTL_TRUST_REGISTRY };
    struct ctl_options waived = *o;
    if (accepted != NULL && o->trust->source != CTL_TRUST_OPTION) {
        ctl_complain("no node proves code that you accept. With --skip-attestation, whoever "
                     "controls the registry can take the share; if you mean that, also name the "
                     "code with --measurement. Nothing was given.");
        return CTL_PERMISSION;
    }
    waived.trust = &registry;
    ctl_nodes_close(nodes);
    const enum ctl_exit code = ctl_nodes_open_members(nodes, &waived, witnesses->members);
    ctl_nodes_ask(&waived, nodes);
    for (size_t i = 0; i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        if (accepted != NULL &&
            (ctl_node_status(node) != NULL || ctl_node_recovery(node) != NULL)) {
            judge_by_registry(accepted, witnesses, node);
        }
    }
    return code;
}

/* An anchor may still have the version from before approval, which gives the secret to any member. */
static void ignore_without_approval(struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(&nodes->at[i]);
        if (state != NULL && !state->requires_approval) {
            ctl_node_ignore(&nodes->at[i], NOVAKMS_UNAUTHENTICATED,
                            "its code does not require approval, and would pass the secret to any "
                            "member; if you mean that, name the code with --measurement");
        }
    }
}

enum ctl_exit ctl_collector_ask(const struct ctl_options *o, struct ctl_nodes *nodes,
                                const struct ctl_witnesses *witnesses) {
    nodes->wants_evidence = true;
    const enum ctl_exit opened = ctl_nodes_open_members(nodes, o, witnesses->members);
    ctl_nodes_ask(o, nodes);
    if (o->trust->needs_approval && o->trust->source != CTL_TRUST_OPTION) {
        ignore_without_approval(nodes);
    }
    const bool is_stuck = ctl_trust_measurements(o->trust) != NULL
                              ? !has_response(nodes)
                              : ctl_collector_choose(o->trust, nodes, NULL) == NULL;
    CTL_TRY(opened);
    if (o->skips_attestation && is_stuck) {
        CTL_TRY(ask_unattested(o, nodes, witnesses));
    }
    return ctl_recovery_check_responses(o, nodes);
}

/* ---- Choosing ---- */

/* Custodians must choose alike, although only some of them may have approved a waiting version. So code that
 * has run comes first, and a collector that already has shares keeps getting them. */
static uint64_t rank_of(const struct ctl_trust *trust, const struct ctl_node *node,
                        const uint8_t *running) {
    const Novakms__V1__GetStatusResponse *status = ctl_node_status(node);
    return (ctl_trust_lapses(trust, node->measurement) ? 0 : UINT64_C(1) << 33) |
           (status == NULL ? 0 : (uint64_t)status->collecting << 1) |
           (runs(node, running) ? 1U : 0U);
}

struct ctl_node *ctl_collector_choose(const struct ctl_trust *trust, const struct ctl_nodes *nodes,
                                      const uint8_t *running) {
    struct ctl_node *best = NULL;
    uint64_t best_rank = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        const uint64_t rank = rank_of(trust, node, running);
        if (ctl_node_is_collector(node) && ctl_recovery_counts(nodes, node) &&
            (best == NULL || rank > best_rank ||
             (rank == best_rank &&
              ctl_node_version(nodes, node) < ctl_node_version(nodes, best)))) {
            best = node;
            best_rank = rank;
        }
    }
    return best;
}

bool ctl_collector_is_peer(const struct ctl_nodes *nodes, const struct ctl_node *collector,
                           const struct ctl_node *node) {
    if (!ctl_node_recovery(collector)->requires_approval &&
        !ctl_node_recovery(node)->requires_approval) {
        return true;
    }
    return span_is_zero((struct span){ node->measurement, sizeof(node->measurement) })
               ? ctl_node_version(nodes, node) == ctl_node_version(nodes, collector)
               : runs(node, collector->measurement);
}

struct ctl_node *ctl_collector_find(const struct ctl_trust *trust, const struct ctl_nodes *nodes,
                                    const uint8_t *running) {
    struct ctl_node *collector = ctl_collector_choose(trust, nodes, running);
    bool is_waiting = false;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(node);
        if (state == NULL || !state->is_waiting) {
            continue;
        }
        is_waiting = true;
        if (collector != NULL && ctl_collector_is_peer(nodes, collector, node) &&
            !span_equal((struct span){ state->collector.data, state->collector.len },
                        wallet_span(&collector->wallet))) {
            ctl_complain("%s and %s disagree about which node collects the shares: try again when "
                         "they have found each other.",
                         collector->server, node->server);
            return NULL;
        }
    }
    if (collector == NULL && is_waiting) {
        ctl_complain("the node that collects the shares does not respond%s.",
                     ctl_nodes_ignored_count(nodes) > 0
                         ? ", or is ignored. Have the operator stop the ignored instances that wait"
                         : "");
    } else if (collector == NULL) {
        ctl_complain("no node is waiting for shares; see `novakmsctl recovery status`.");
    }
    return collector;
}

struct ctl_node *ctl_collector_find_other_branch(const struct ctl_nodes *nodes,
                                                 const struct generation_list *lineage) {
    struct ctl_node *first = NULL;
    for (size_t i = 0; lineage->count > 0 && i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        const Novakms__V1__RecoveryGenerations *own = ctl_recovery_generations(node);
        bool is_other = !own->is_strict && own->collecting != 0 && own->newest != 0 &&
                        own->missing == lineage->at[lineage->count - 1].number;
        for (size_t k = 0; k < lineage->count; k++) {
            is_other = is_other && lineage->at[k].number != own->newest;
        }
        if (is_other && (first == NULL || node->instance_id < first->instance_id)) {
            first = node;
        }
    }
    return first;
}

/* ---- Verifying ---- */

bool ctl_collector_check_silent(const struct ctl_trust *trust, const struct ctl_nodes *nodes,
                                const struct ctl_node *collector, const uint8_t *running) {
    const bool has_approval = ctl_node_recovery(collector)->requires_approval;
    bool has_any = ctl_nodes_warn_of_revoked(nodes) && has_approval;
    for (size_t i = 0; has_approval && i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (ctl_node_recovery(node) == NULL && node->version_id != collector->version_id) {
            ctl_warn(
                "warning: instance %" PRIu64 " of version %" PRIu64
                " is still listed. If it has the master secret, it can return as a second cluster.",
                node->instance_id, node->version_id);
            has_any = true;
        }
    }
    if (!has_any || runs(collector, running) || trust->source == CTL_TRUST_OPTION) {
        return true;
    }
    ctl_complain("the recovery moves to other code than the share's text names. The operator first "
                 "saves the data of these instances, if they run, and stops them on chain. If that "
                 "is impossible, name the new code with --measurement. Nothing was given.");
    return false;
}

enum ctl_exit ctl_collector_verify(const struct ctl_options *o, const struct ctl_node *node,
                                   const struct ctl_testimony *testimony, const char **summary) {
    struct ctl_findings findings = { 0 };
    struct ctl_registration registration = { .instance = testimony->instance, .is_on_chain = true };
    memcpy(registration.measurement, testimony->measurement, sizeof(registration.measurement));
    ctl_node_complete_evidence(o, node);
    const struct ctl_expectation want = { .root = o->trust->root,
                                          .measurements = ctl_trust_measurements(o->trust),
                                          .registration = &registration,
                                          .now_unix_ms = clock_unix_ms() };
    ctl_evidence_check(node->evidence, &want, &findings);
    if (findings.code == CTL_DONE && findings.is_aws_root) {
        *summary = "verified: a Nitro enclave with this wallet runs this code";
        return CTL_DONE;
    }
    if (findings.code == CTL_DONE) {
        ctl_warn(CTL_ROOT_WARNING);
        *summary = "verified under a test root, NOT under AWS's";
        return CTL_DONE;
    }
    if (!o->skips_attestation) {
        ctl_complain("%s is not verified: %s. Nothing was given. " CTL_OVERRIDE_ADVICE,
                     node->server, ctl_findings_reason(&findings));
        return findings.code;
    }
    ctl_warn("warning: %s is not verified: %s.", node->server,
             node->evidence->is_received ? ctl_findings_reason(&findings)
                                         : "it gave no attestation document that passes");
    *summary = "NOT VERIFIED, and accepted because of --skip-attestation";
    return CTL_DONE;
}

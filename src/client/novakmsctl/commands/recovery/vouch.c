/* SPDX-License-Identifier: Apache-2.0 */
/* Confirms approved code in the anchor (vouch.h). */
#include "novakmsctl/commands/recovery/vouch.h"

#include <string.h>

#include "novakms/v1/approval.pb-c.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"

static void ask_node(const struct ctl_trust *trust, struct ctl_nodes *nodes,
                     const struct ctl_node *node, struct client_measurements *vouched) {
    const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(node);
    const Novakms__V1__ListApprovalsRequest request = NOVAKMS__V1__LIST_APPROVALS_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    if (state == NULL || !state->requires_approval ||
        !client_measurements_have(&trust->anchor.accepted, node->measurement) ||
        !client_measurements_have(&trust->accepted, node->measurement) ||
        ctl_trust_lapses(trust, node->measurement)) {
        return;
    }
    ctl_node_call_approval(nodes, node, &request.base, &answer);
    const Novakms__V1__ListApprovalsResponse *list = (const void *)answer.message;
    for (size_t i = 0; list != NULL && i < list->n_approvals; i++) {
        const ProtobufCBinaryData code = list->approvals[i]->measurement;
        if (code.len == ATTESTATION_MEASUREMENT_BYTES &&
            list->approvals[i]->approved_until_unix_s != 0 && ctl_trust_lapses(trust, code.data) &&
            !client_measurements_have(vouched, code.data) &&
            vouched->count < CLIENT_MEASUREMENT_COUNT_MAX) {
            memcpy(vouched->at[vouched->count++], code.data, code.len);
        }
    }
}

void ctl_vouch_collect(const struct ctl_options *o, struct ctl_nodes *nodes,
                       struct client_measurements *vouched) {
    for (size_t i = 0; i < nodes->count; i++) {
        ask_node(o->trust, nodes, &nodes->at[i], vouched);
    }
}

enum ctl_exit ctl_vouch_confirm(const struct ctl_options *o, const struct ctl_node *node,
                                const struct client_measurements *vouched) {
    struct ctl_trust *trust = o->trust;
    struct ctl_anchor_change change = { .kind = CTL_ANCHOR_CONFIRM, .measurements.count = 1 };
    char hex[3 + 2 * ATTESTATION_MEASUREMENT_BYTES];
    if (!ctl_trust_lapses(trust, node->measurement) ||
        !client_measurements_have(vouched, node->measurement)) {
        return CTL_DONE;
    }
    memcpy(change.measurements.at[0], node->measurement, sizeof(node->measurement));
    if (!ctl_anchor_change(o, &trust->cluster, &change, &trust->anchor)) {
        ctl_warn("The share is saved, but the anchor's entry for this code will lapse.");
        return CTL_OTHER;
    }
    ctl_warn("your anchor now keeps %s, which you have approved.",
             ctl_hex_text((struct span){ node->measurement, sizeof(node->measurement) }, hex));
    return CTL_DONE;
}

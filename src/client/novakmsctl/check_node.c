/* SPDX-License-Identifier: Apache-2.0 */
/* The checks before recovery give and secret set (check_node.h). */
#include "novakmsctl/check_node.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/evidence.h"
#include "novakmsctl/output.h"

#define OVERRIDE_ADVICE \
    "--skip-attestation overrides this check, and then only the registry vouches for the node."

static void warn_of_root(const struct ctl_findings *findings) {
    if (!findings->is_aws_root) {
        ctl_warn("warning: the attestation root is not AWS's, so nothing proves a real enclave.");
    }
}

/* ---- One node ---- */

static void check_against(const struct ctl_options *o, const struct ctl_evidence *e,
                          const struct ctl_testimony *testimony, struct ctl_findings *out) {
    struct ctl_registration registration = { .instance = testimony->instance, .is_on_chain = true };
    memcpy(registration.measurement, testimony->measurement, sizeof(registration.measurement));
    const struct ctl_expectation want = { .root = o->where.attestation_root,
                                          .registration = &registration,
                                          .now_unix_ms = clock_unix_ms() };
    ctl_evidence_check(e, &want, out);
}

enum ctl_exit ctl_check_node(const struct ctl_options *o, struct ctl_nodes *nodes,
                             struct ctl_node *node, const struct ctl_testimony *testimony,
                             const char **summary) {
    const Novakms__V1__GetRecoveryRequest request = NOVAKMS__V1__GET_RECOVERY_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    struct ctl_findings findings = { 0 };
    if (!ctl_node_expect_evidence(node)) {
        return CTL_OTHER;
    }
    ctl_node_call(nodes, node, "GetRecovery", &request.base, &answer); /* Makes it connect. */
    ctl_node_complete_evidence(o, node, &answer);
    check_against(o, node->evidence, testimony, &findings);
    if (findings.code == CTL_DONE) {
        warn_of_root(&findings);
        *summary = findings.is_aws_root
                       ? "verified: a Nitro enclave with this wallet runs this code"
                       : "verified under a test root, NOT under AWS's";
        return CTL_DONE;
    }
    if (!o->skips_attestation) {
        ctl_complain("%s is not verified: %s. Nothing was given. " OVERRIDE_ADVICE, node->server,
                     ctl_findings_reason(&findings));
        return findings.code;
    }
    ctl_warn("warning: %s is not verified: %s.", node->server, ctl_findings_reason(&findings));
    if (!node->evidence->is_received) { /* The request itself may be what fails. */
        client_set_judge(node->client, &(struct client_judge){ 0 });
    }
    *summary = "NOT VERIFIED, and accepted because of --skip-attestation";
    return CTL_DONE;
}

enum ctl_exit ctl_check_share_code(const struct ctl_options *o, const struct share_text *text,
                                   const struct ctl_node *node,
                                   const struct ctl_testimony *testimony) {
    static const uint8_t absent[ATTESTATION_MEASUREMENT_BYTES] = { 0 };
    struct client_measurements accepted = { 0 };
    char hex[HEX_TEXT_BYTES(ATTESTATION_MEASUREMENT_BYTES)];
    const bool is_given = client_measurements_read(o->where.measurements, &accepted);
    /* The node can only make this stricter: the text may be older than the cluster's rule. */
    if (!is_given && !text->needs_approval && ctl_node_recovery(node)->requires_approval == 0) {
        return CTL_DONE;
    }
    if (!is_given) {
        accepted.count = 1;
        memcpy(accepted.at[0], text->measurement, sizeof(absent));
    }
    if (!is_given && client_measurements_have(&accepted, absent)) {
        ctl_complain("this cluster requires approval of its code, but the share's text names no "
                     "measurement: add --measurement 0x..., from your own records.");
        return CTL_USAGE;
    }
    if (client_measurements_have(&accepted, testimony->measurement)) {
        return CTL_DONE;
    }
    hex_encode((struct span){ testimony->measurement, sizeof(absent) }, hex);
    ctl_complain(
        "%s is registered with the measurement 0x%s, which is not %s. Nothing was given.%s",
        node->server, hex, is_given ? "in --measurement" : "the one in the share's text",
        is_given ? ""
                 : " If you have approved newer code since you fetched the share, add "
                   "--measurement 0x..., from your own records and never from a caller.");
    return CTL_PERMISSION;
}

/* ---- Any node of a client ---- */

struct guard {
    const struct ctl_options *o;
    struct client_members registry;
    struct ctl_evidence evidence;
    struct ctl_findings findings;
    bool has_accepted;
    bool has_refused;
};

static void guard_close(struct guard **guard) {
    if (*guard != NULL) {
        client_members_close(&(*guard)->registry);
        free(*guard);
    }
}

static RC judge(void *ctx, const struct client_evidence *received, struct status *why) {
    struct guard *g = ctx;
    struct ctl_registration registration = { 0 };
    struct ctl_expectation want = { .root = g->o->where.attestation_root,
                                    .measurements = g->o->where.measurements };
    ctl_evidence_keep(&g->evidence, received);
    ctl_evidence_complete(&g->evidence, g->o);
    if (g->evidence.absence.code == STATUS_OK && g->registry.source != NULL) {
        ctl_registration_read(&g->registry, received->wallet, &registration);
        want.registration = &registration;
    }
    want.now_unix_ms = clock_unix_ms();
    ctl_evidence_check(&g->evidence, &want, &g->findings);
    if (g->findings.code == CTL_DONE) {
        g->has_accepted = true;
        return OK;
    }
    g->has_refused = true;
    ctl_warn("warning: %s is skipped, because its %s check failed.", received->target,
             ctl_step_name((enum ctl_step)(g->findings.count - 1)));
    status_set(why, STATUS_UNAUTHENTICATED, "%s", ctl_findings_reason(&g->findings));
    return g->findings.code == CTL_UNAVAILABLE ? ERR(UNAVAILABLE) : ERR(DENIED);
}

/* The user's options say so, never the node: they trust a registry file, which is for development. */
static bool is_development(const struct cli_where *where) {
    const bool has_file =
        where->registry != NULL || (where->dev_dir != NULL && where->server_wallet == NULL);
    return where->rpc_url == NULL && has_file && where->measurements == NULL;
}

enum ctl_exit ctl_run_checked(const struct ctl_options *o, struct novakms *client,
                              enum ctl_exit (*run)(const struct ctl_options *o,
                                                   struct novakms *client)) {
    if (o->skips_attestation && o->where.measurements != NULL) {
        ctl_complain("--skip-attestation and --measurement exclude each other.");
        return CTL_USAGE;
    }
    if (o->skips_attestation || is_development(&o->where)) {
        if (o->skips_attestation || o->where.dev_dir == NULL) {
            ctl_warn("warning: the node's enclave is not verified, because of %s.",
                     o->skips_attestation ? "--skip-attestation" : "the registry file");
        }
        return run(o, client);
    }
    AUTO(guard_close) struct guard *g = calloc(1, sizeof(*g));
    if (g == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    g->o = o;
    enum ctl_exit code = ctl_registry_open(o, &g->registry);
    if (code != CTL_DONE) {
        return code;
    }
    client_set_judge(client,
                     &(struct client_judge){ .judge_cb = judge, .ctx = g, .wants_nonce = true });
    code = run(o, client);
    client_set_judge(client, &(struct client_judge){ 0 }); /* The guard is about to be freed. */
    if (g->has_accepted) {
        warn_of_root(&g->findings);
    } else if (g->has_refused && o->where.measurements == NULL) {
        ctl_warn("Nothing was sent. " OVERRIDE_ADVICE);
    }
    return code;
}

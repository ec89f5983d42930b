/* SPDX-License-Identifier: Apache-2.0 */
/* Opens clients under a trust policy (connect.h). */
#include "novakmsctl/trust/connect.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/nodes.h"

/* ---- Opening ---- */

static RC keep_first(void *ctx, const struct client_evidence *received, struct status *why) {
    struct ctl_evidence *e = ctx;
    if (e->is_received) {
        return FAIL(why, DENIED, "another wallet has taken the node's place");
    }
    ctl_evidence_keep(e, received);
    return OK;
}

static void require(struct novakms *client, const struct ctl_trust *trust) {
    enum { ITEM_BYTES = HEX_TEXT_BYTES(ATTESTATION_MEASUREMENT_BYTES) };
    char list[CLIENT_MEASUREMENT_COUNT_MAX * ITEM_BYTES + 1] = "";
    for (size_t i = 0; i < trust->accepted.count; i++) {
        char *item = list + i * ITEM_BYTES;
        hex_encode((struct span){ trust->accepted.at[i], ATTESTATION_MEASUREMENT_BYTES }, item);
        item[ITEM_BYTES - 1] = ',';
    }
    const enum novakms_code code = novakms_require_measurements(client, list, trust->root, NULL);
    ASSERT(code == NOVAKMS_OK); /* The option's parser has checked the root. */
}

enum novakms_code ctl_connect(const struct ctl_trust *trust,
                              const struct ctl_connection *connection, struct novakms **out,
                              char text[static NOVAKMS_TEXT_BYTES]) {
    const struct client_measurements *accepted = ctl_trust_measurements(trust);
    *out = NULL;
    if (accepted != NULL && accepted->count == 0 && connection->evidence == NULL) {
        text_copy("your anchor for this cluster is empty, so no node is accepted; see `novakmsctl "
                  "anchor --help`",
                  text, NOVAKMS_TEXT_BYTES);
        return NOVAKMS_PERMISSION_DENIED;
    }
    const enum novakms_code code = novakms_open_on(connection->loop, &connection->cfg, out, text);
    if (code != NOVAKMS_OK) {
        return code;
    }
    if (connection->evidence != NULL) {
        client_set_judge(*out, &(struct client_judge){ .judge_cb = keep_first,
                                                       .ctx = connection->evidence,
                                                       .wants_nonce = true });
    } else if (accepted != NULL) {
        require(*out, trust);
    }
    if (connection->accepts_any_wallet) {
        ASSERT(connection->evidence != NULL);
        client_trust_anybody(*out);
    }
    ctl_chain_await_members(*out, &connection->cfg);
    return NOVAKMS_OK;
}

/* ---- Sending a secret ---- */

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
                                    .measurements = ctl_trust_measurements(g->o->trust) };
    ctl_evidence_keep(&g->evidence, received);
    if (want.measurements == NULL) { /* It blocks, so a false node could use up the call's time. */
        ctl_evidence_complete(&g->evidence, g->o);
    }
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
    return where->rpc_url == NULL && has_file;
}

enum ctl_exit ctl_run_checked(const struct ctl_options *o, struct novakms *client,
                              enum ctl_exit (*run)(const struct ctl_options *o,
                                                   struct novakms *client)) {
    const bool is_pinned = ctl_trust_measurements(o->trust) != NULL;
    if (o->skips_attestation && is_pinned) {
        ctl_complain("--skip-attestation and %s exclude each other.",
                     o->trust->source == CTL_TRUST_ANCHOR ? "an anchor" : "--measurement");
        return CTL_USAGE;
    }
    if (o->skips_attestation || (!is_pinned && is_development(&o->where))) {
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
    /* The guard is about to be freed, and the client to be closed. */
    client_set_judge(client, &(struct client_judge){ 0 });
    if (g->has_accepted && !g->findings.is_aws_root) {
        ctl_warn(CTL_ROOT_WARNING);
    } else if (!g->has_accepted && g->has_refused && !is_pinned) {
        ctl_warn("Nothing was sent. " CTL_OVERRIDE_ADVICE);
    }
    return code;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a command as its description says. */
#include "novakmsctl/common/run.h"

#include <string.h>
#include <unistd.h>

#include "novakmsctl/common/app_pin.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/authorize.h"
#include "novakmsctl/trust/branches.h"
#include "novakmsctl/trust/connect.h"
#include "novakmsctl/trust/nodes.h"

void ctl_tell_warning(const char *text) {
    if (text[0] != '\0') {
        ctl_complain("warning: %s", text);
    }
}

/* Checks that the options name a node and, if needed, an identity. */
static bool check_where(const struct ctl_options *o, bool needs_identity) {
    struct status why;
    if (cli_where_check(&o->where, &why).err != E_OK) {
        ctl_complain("%s", why.text);
        return false;
    }
    if (o->where.dev_dir == NULL && needs_identity && o->where.identity == NULL) {
        ctl_complain("%s needs the caller's key: --identity FILE.", o->command->name);
        return false;
    }
    return true;
}

static enum ctl_exit call_screened(const struct ctl_options *o, ctl_call_fn call,
                                   enum ctl_identity_use identity, struct novakms *client) {
    if (o->signer != NULL && (o->command->warns_of_fork || o->command->refuses_fork)) {
        CTL_TRY(ctl_keep_to_line(o, client));
    }
    CTL_TRY(ctl_pin_apply(o, identity, client));
    return call(o, client);
}

enum ctl_exit ctl_run_call(const struct ctl_options *o, ctl_call_fn call,
                           enum ctl_identity_use identity) {
    const enum ctl_exit decided = ctl_trust_decide(o);
    if (decided != CTL_DONE) {
        return decided;
    }
    if (ctl_trust_is_chosen(o->trust) && o->where.attestation_root != NULL) {
        ctl_warn("warning: --attestation-root or its variable is set: this is only for tests.");
    }
    if (!check_where(o, identity == CTL_IDENTITY_CALLS)) {
        return CTL_USAGE;
    }
    struct ctl_connection connection = { .cfg = cli_where_cfg(&o->where) };
    if (identity == CTL_IDENTITY_SIGNS) {
        connection.cfg.identity_path = NULL;
    }
    char error[NOVAKMS_TEXT_BYTES] = "";
    AUTO(novakms_close) struct novakms *client = NULL;
    enum novakms_code code = ctl_connect(o->trust, &connection, &client, error);
    if (code != NOVAKMS_OK) {
        struct novakms_result failed = { .code = code };
        memcpy(failed.text, error, sizeof(failed.text));
        return ctl_report(&failed);
    }
    ctl_tell_warning(error);
    enum ctl_exit exit = call_screened(o, call, identity, client);
    if (exit == CTL_UNAVAILABLE || exit == CTL_OUTCOME_UNKNOWN) {
        /* Closing waits for a name lookup, which may take longer than --timeout. */
        _exit((int)ctl_finish(exit));
    }
    const bool depends_on_branch =
        exit == CTL_DONE || exit == CTL_NOT_FOUND || exit == CTL_CONDITION_FAILED;
    if (o->command->warns_of_fork && depends_on_branch && !ctl_signs_later(o)) {
        exit = ctl_finish(exit); /* A silent node must delay neither a disable nor its result. */
        ctl_warn_of_branches(o, client);
    }
    if (ctl_nodes_are_late(o->compared)) {
        _exit((int)ctl_finish(exit)); /* As above. */
    }
    return exit;
}

static enum ctl_exit run_ask(const struct ctl_options *o) {
    /* A custodian's policy also depends on their shares, so those commands decide it themselves. */
    const enum ctl_exit decided = o->command->is_custodian ? CTL_DONE : ctl_trust_decide(o);
    if (decided != CTL_DONE) {
        return decided;
    }
    if (!o->command->finds_nodes && !check_where(o, false)) {
        return CTL_USAGE;
    }
    AUTO(ctl_nodes_close) struct ctl_nodes nodes = { 0 };
    enum ctl_exit exit = o->command->ask(o, &nodes);
    if (ctl_nodes_are_late(&nodes)) {
        _exit((int)ctl_finish(exit)); /* As above. */
    }
    return exit;
}

enum ctl_exit ctl_run(const struct ctl_options *o) {
    struct ctl_trust trust = { 0 };
    AUTO(ctl_nodes_close) struct ctl_nodes compared = { 0 };
    struct ctl_options with_trust = *o;
    with_trust.trust = &trust;
    with_trust.compared = &compared;
    ctl_chain_setup(o);
    AUTO(ctl_request_close) struct ctl_request submitted = { 0 };
    CTL_TRY(ctl_signing_prepare(&with_trust, &submitted));
    const struct ctl_command *c = o->command;
    if (c->run != NULL) {
        return c->run(&with_trust);
    }
    return c->ask != NULL ? run_ask(&with_trust) : ctl_run_call(&with_trust, c->call, c->identity);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Completes a report's commands with the options of this run (shell.h). */
#include "novakmsctl/commands/doctor/shell.h"

#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "novakmsctl/commands/doctor/doctor.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/quote.h"
#include "novakmsctl/trust/trust.h"

static bool is_inherited(const char *name, const char *value) {
    const char *variable = ctl_option_named(name)->env;
    const char *set = variable == NULL ? NULL : text_variable(variable);
    return set != NULL && strcmp(set, value) == 0;
}

/* Writes nothing for NULL, or for a value that the environment supplies. */
static void print_option(FILE *out, const char *name, const char *value) {
    if (value == NULL || is_inherited(name, value)) {
        return;
    }
    (void)fprintf(out, " --%s ", name);
    ctl_print_word(out, value);
}

static void print_number(FILE *out, const char *name, uint64_t number) {
    char text[24] = "";
    ctl_append(text, sizeof(text), "%" PRIu64, number);
    print_option(out, name, number == 0 ? NULL : text);
}

static void print_cluster(FILE *out, const struct ctl_options *o) {
    if (o->cluster.file != NULL) {
        print_option(out, "cluster", o->cluster.path);
    } else {
        print_option(out, "registry", o->where.registry);
        print_number(out, "kms-app-id", o->where.kms_app_id);
        print_number(out, "chain-id", o->where.chain_id);
    }
    if (o->cluster.names_rpc_url || is_inherited("rpc-url", o->where.rpc_url)) {
        return;
    }
    /* The rest of a URL may be an API key, and cron mails this output. */
    if (!ctl_rpc_may_have_api_key(o->where.rpc_url)) {
        print_option(out, "rpc-url", o->where.rpc_url);
    } else {
        (void)fputs(" --rpc-url \"$RPC_URL\"", out);
    }
}

static void print_trust(FILE *out, const struct ctl_options *o, const struct ctl_line *line) {
    const struct client_measurements *accepted = ctl_trust_measurements(o->trust);
    char list[CLIENT_MEASUREMENT_COUNT_MAX * CTL_HASH_TEXT_BYTES] = "";
    /* A command that names only a node would not find the cluster's anchor. */
    const bool is_needed = o->trust->source == CTL_TRUST_OPTION || line->kind == CTL_LINE_NODE;
    for (size_t i = 0; is_needed && accepted != NULL && i < accepted->count; i++) {
        const struct span bytes = { accepted->at[i], sizeof(accepted->at[i]) };
        char hex[CTL_HASH_TEXT_BYTES];
        ctl_append(list, sizeof(list), "%s%s", i == 0 ? "" : ",", ctl_hex_text(bytes, hex));
    }
    print_option(out, "measurement", list[0] == '\0' ? NULL : list);
    print_option(out, "anchor-dir", o->anchor_dir);
    print_option(out, "attestation-root", o->where.attestation_root);
}

static void print_procedure(FILE *out, const struct ctl_options *o) {
    if (o->command->id == CTL_UPGRADE) {
        (void)fprintf(out, " upgrade %" PRIu64 "%s%s", ctl_upgrade_version(o),
                      o->doctor.is_vulnerable ? " --vulnerable" : "",
                      o->doctor.revoke ? " --revoke" : "");
    } else {
        (void)fputs(" recover", out);
    }
    print_number(out, "nodes", ctl_node_count(o));
    print_number(out, "client-port", o->doctor.client_port);
    print_option(out, "safe-file", o->safe_file);
    print_option(out, "stop-with", o->doctor.stop_with);
    for (size_t i = 0; i < CTL_DOCTOR_LIST_COUNT_MAX; i++) {
        /* What doctor's user does not want to hear is no permission to lose it. */
        print_option(out, "ignore", o->command->id == CTL_DOCTOR ? NULL : o->doctor.ignore[i]);
        print_option(out, "revoke-newer", o->doctor.revoke_newer[i]);
        print_option(out, "gone", o->doctor.gone[i]);
        print_option(out, "add", o->doctor.add[i]);
    }
}

void ctl_line_print(FILE *out, const struct ctl_options *o, const struct ctl_line *line) {
    if (line->kind == CTL_LINE_HOST) {
        (void)fputs(line->words, out);
        return;
    }
    (void)fputs("novakmsctl", out);
    if (line->kind == CTL_LINE_AGAIN) {
        print_procedure(out, o);
    }
    (void)fprintf(out, " %s", line->words);
    if (line->actor == CTL_BY_CUSTODIAN) {
        return; /* Custodians name the cluster and the code from their own records. */
    }
    if (strcmp(line->words, "doctor") == 0 ||
        strncmp(line->words, "upgrade ", strlen("upgrade ")) == 0) {
        print_number(out, "nodes", ctl_node_count(o));
    }
    if (line->kind == CTL_LINE_NODE) {
        print_number(out, "chain-id", o->where.chain_id);
    } else {
        print_cluster(out, o);
    }
    print_trust(out, o, line);
}

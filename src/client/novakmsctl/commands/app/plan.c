/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the commands that move the pin and the keys (plan.h). */
#include "novakmsctl/commands/app/plan.h"

#include <inttypes.h>

#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/show.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"
#include "registry/deployment.h"

uint32_t ctl_plan_last_old_version(const struct app_key *key, uint32_t newest) {
    uint32_t last = key->newest_version;
    for (size_t i = key->run_count; i > 0 && key->runs[i - 1].generation >= newest; i--) {
        last = key->runs[i - 1].first_version - 1;
    }
    return last > key->retired_version ? last : 0;
}

static void write_pin(FILE *out, const struct ctl_options *o, const struct ctl_document *doc,
                      bool needs_signer) {
    const struct cli_where *where = &o->where;
    const char *variable = text_variable("NOVAKMS_RPC_URL");
    /* The URL may contain an API key, and this output often goes to a public log. */
    const bool needs_url = where->rpc_url != NULL && !o->cluster.names_rpc_url &&
                           (variable == NULL || strcmp(variable, where->rpc_url) != 0);
    if (needs_url) {
        (void)fputs("# Set RPC_URL to the URL of --rpc-url.\n", out);
    }
    /* The check may run without a measurement, but the new signer must not rest on the registry's word. */
    const bool needs_measurement =
        where->rpc_url != NULL && !needs_signer && !ctl_trust_is_chosen(o->trust);
    if (needs_measurement) {
        (void)fputs("# Set MEASUREMENT to that of the nodes' present version.\n", out);
    }
    if (needs_signer) {
        (void)fputs("# The chain has other entries. Ask the custodians for the newest real\n"
                    "# generation's signer, and set SIGNER to it.\n",
                    out);
    }
    const bool needs_origin =
        !needs_signer && deployment_is_paired(&doc->file.app_registry, &doc->file.kms_registry);
    if (needs_origin) {
        (void)fputs("# Set ORIGIN to the cluster's origin file, and FIRST_MEASUREMENT to that of "
                    "its first version.\n",
                    out);
    }
    ctl_app_put_command(
        out, doc, "pin%s%s%s%s",
        needs_origin ? " --origin \"$ORIGIN\" --origin-measurement \"$FIRST_MEASUREMENT\"" : "",
        needs_measurement ? " --measurement \"$MEASUREMENT\"" : "",
        needs_signer ? " --signer \"$SIGNER\"" : "", needs_url ? " --rpc-url \"$RPC_URL\"" : "");
    ctl_app_put_option(out, "cluster", o->cluster.file == NULL ? NULL : o->cluster.path);
    ctl_app_put_option(out, "dev-dir", where->dev_dir);
    ctl_app_put_option(out, "server", where->server);
    ctl_app_put_option(out, "registry", where->rpc_url == NULL ? where->registry : NULL);
    ctl_app_put_option(out, "anchor-dir", o->anchor_dir);
    for (size_t i = 0; o->trust->source == CTL_TRUST_OPTION && i < o->trust->accepted.count; i++) {
        char text[2 + HEX_TEXT_BYTES(ATTESTATION_MEASUREMENT_BYTES)];
        const struct span measurement = { o->trust->accepted.at[i], ATTESTATION_MEASUREMENT_BYTES };
        (void)fprintf(out, "%s%s", i == 0 ? " --measurement " : ",",
                      ctl_hex_text(measurement, text));
    }
    ctl_app_put_option(out, "attestation-root", where->attestation_root);
    (void)fputc('\n', out);
}

enum step { STEP_ROTATE, STEP_ACTIVATE, STEP_RETIRE };

/* Writes the step's command for each key that needs it, after `lead`. Returns true if there is any. */
static bool write_step(FILE *out, const struct ctl_document *doc, uint32_t newest, enum step step,
                       const char *lead) {
    bool has_any = false;
    for (size_t i = 0; i < doc->file.key_count; i++) {
        const struct app_key *key = &doc->file.keys[i];
        const uint32_t last = ctl_plan_last_old_version(key, newest);
        const bool is_imported = named_key_is_imported(span_str(key->name));
        if (last == 0 || is_imported || (step == STEP_ROTATE && last < key->newest_version) ||
            (step == STEP_ACTIVATE && last < key->current_version)) {
            continue;
        }
        (void)fputs(has_any ? "" : lead, out);
        has_any = true;
        if (step == STEP_RETIRE && ctl_app_id_steps(key) != NULL) {
            (void)fprintf(out, "# Existing ids of %s do not move. First\n# %s.\n", key->name,
                          ctl_app_id_steps(key));
        }
        if (step == STEP_RETIRE) {
            ctl_app_put_command(out, doc, "key retire %s --version %" PRIu32, key->name, last);
        } else {
            ctl_app_put_command(out, doc, "key %s %s", step == STEP_ROTATE ? "rotate" : "activate",
                                key->name);
        }
        (void)fputc('\n', out);
    }
    return has_any;
}

/* The command is a comment, because no step above gives the application a key to use instead. */
static void write_imports(FILE *out, const struct ctl_document *doc, uint32_t newest) {
    for (size_t i = 0; i < doc->file.key_count; i++) {
        const struct app_key *key = &doc->file.keys[i];
        if (named_key_is_imported(span_str(key->name)) &&
            ctl_plan_last_old_version(key, newest) != 0) {
            (void)fprintf(
                out,
                "# No rotation or second import protects %s: the retired generation opens it.\n"
                "# If that has leaked, move the funds and rights to a new key, and then run:\n#   ",
                key->name);
            ctl_app_put_command(out, doc, "key retire %s --version 1", key->name);
            (void)fputc('\n', out);
        }
    }
}

static bool has_mac_key(const struct app_file *file) {
    size_t idx = 0;
    while (idx < file->key_count && file->keys[idx].type != NAMED_KEY_HMAC_SHA256) {
        idx++;
    }
    return idx < file->key_count;
}

void ctl_plan_write(FILE *out, const struct ctl_options *o, const struct ctl_document *doc,
                    const struct ctl_signers *signers) {
    const uint32_t newest = signers->newest;
    static const char deploy[] = "# Commit the file, and deploy it.\n";
    const bool moves_pin = doc->file.signer_generation < newest;
    if (moves_pin) {
        write_pin(out, o, doc, signers->is_forked);
    }
    if (write_step(out, doc, newest, STEP_ROTATE, "") || moves_pin) {
        (void)fputs(deploy, out);
    }
    if (write_step(out, doc, newest, STEP_ACTIVATE,
                   "# Once every running image has the new versions (addresses will change):\n")) {
        (void)fputs(deploy, out);
    }
    if (write_step(
            out, doc, newest, STEP_RETIRE,
            has_mac_key(&doc->file)
                ? "# Once every image uses them, all funds are moved, all data is rewrapped,\n"
                  "# and no former MAC must be verified any more:\n"
                : "# Once every image uses them, all funds are moved and all data is "
                  "rewrapped:\n")) {
        (void)fputs(deploy, out);
    }
    write_imports(out, doc, newest);
}

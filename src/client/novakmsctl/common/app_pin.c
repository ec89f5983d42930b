/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a command needs a pin, and applies it (app_pin.h). */
#include "novakmsctl/common/app_pin.h"

#include "base/text.h"
#include "formats/public_key.h"
#include "libnovakms/call/raw.h"
#include "libnovakms/connection/pin.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/node_status.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/entries.h"
#include "novakmsctl/trust/recognize.h"
#include "novakmsctl/trust/trust.h"
#include "registry/deployment.h"

#define STALE_PIN                                                                           \
    "the file's generation may be retired, and whoever knows it could pose as a node: %s. " \
    "Alternatively, add --measurement 0x... with the nodes' verified code."

static struct client_pin pin;

bool ctl_pin_is_required(const struct app_file *file) {
    return file->is_bound && (file->format == APP_FILE_FORMAT_ATTESTED ||
                              deployment_is_paired(&file->app_registry, &file->kms_registry));
}

void ctl_pin_set(const struct app_file *file) {
    pin = (struct client_pin){ file->signer, file->signer_generation, 0 };
}

void ctl_pin_require(struct novakms *client) {
    if (!wallet_is_zero(&pin.signer)) {
        client_set_pin(client, &pin);
    }
}

/* Only an operator's or a custodian's command that names no application is for the cluster. */
static bool is_for_app(const struct ctl_options *o, enum ctl_identity_use identity) {
    return identity == CTL_IDENTITY_CALLS ||
           (o->app_id != 0 && o->audit.reader != CTL_READER_CLUSTER) ||
           (o->command->roles & (CTL_ROLE_OPERATOR | CTL_ROLE_CUSTODIAN)) == 0;
}

/* No node has a say. AppRegistry lists nodes under only one app id, so most other clusters need no read. */
static enum ctl_exit find_app_registry(const struct ctl_options *o, const struct novakms *client,
                                       bool *is_found) {
    const struct ctl_cluster_file *file = o->cluster.file;
    struct ctl_cluster_file named = { .chain_id = client_chain_id(client) };
    struct ctl_recognition registry;
    *is_found = file != NULL && deployment_is_paired(&file->app_registry, &file->kms_registry);
    if (*is_found || o->where.rpc_url == NULL || o->where.registry == NULL ||
        o->where.kms_app_id != DEPLOYMENT_KMS_APP_ID ||
        text_read_wallet(text_setting(o->where.registry), &named.app_registry).err != E_OK) {
        return CTL_DONE;
    }
    ctl_recognize(o, &named, &registry);
    if (registry.kind == CTL_REGISTRY_UNKNOWN) {
        ctl_complain("%s.", registry.text);
        return CTL_UNAVAILABLE;
    }
    *is_found = registry.kind != CTL_REGISTRY_OTHER;
    return CTL_DONE;
}

static enum ctl_exit refuse(const struct ctl_options *o, enum ctl_identity_use identity) {
    const bool has_owner = ctl_command_use(o->command, "app-id") != NULL;
    if (identity == CTL_IDENTITY_CALLS && !has_owner) {
        ctl_complain("on AppRegistry, only an attested enclave acts as an application, so only a "
                     "false node would "
                     "accept %s. Make the call in the application, or rehearse it with --dev-dir. "
                     "Nothing was sent.",
                     o->command->name);
    } else if (strcmp(o->command->name, "restore") == 0) {
        ctl_complain("on AppRegistry, only the app's owner can restore a part of its data. They "
                     "need the backup, and "
                     "their application file: --app FILE. Nothing was sent.");
    } else {
        ctl_complain("on AppRegistry, %s needs the application file: --app FILE%s. Without its "
                     "signer, the node could have "
                     "a master secret that the operator knows. Nothing was sent.",
                     o->command->name,
                     ctl_command_use(o->command, "signer") != NULL
                         ? ", or --app-id N with --signer GENERATION=0x... from that file"
                         : "");
    }
    return CTL_USAGE;
}

/* Of a list, the newest generation counts, because older ones may have leaked. A bare address is of generation 0. */
static enum ctl_exit read_signer(const char *option) {
    const struct span text = text_setting(option);
    struct status why = { 0 };
    struct client_pin given = { 0 };
    struct rc rc = text_read_wallet(text, &given.signer);
    given.generation = wallet_equal(&given.signer, &pin.signer) ? pin.generation : 0;
    for (uint32_t generation = GENERATION_MAX + 1; rc.err != E_OK && generation-- > 0;) {
        rc = public_key_select_signer(text, generation, &given.signer, &why);
        given.generation = generation;
    }
    if (rc.err != E_OK || wallet_is_zero(&given.signer)) {
        ctl_complain("--signer must be a generation and its signer's address, such as 0=0x....");
        return CTL_USAGE;
    }
    if (wallet_is_zero(&pin.signer)) {
        pin = given;
    } else if (given.generation != pin.generation || !wallet_equal(&given.signer, &pin.signer)) {
        ctl_complain("--signer is not the application file's signer. After a rotation, move the "
                     "file's pin with "
                     "`novakmsctl app pin`. Nothing was sent.");
        return CTL_USAGE;
    }
    return CTL_DONE;
}

/* Returns CTL_DONE if the user's own RPC server shows no entry after the file's pin. Otherwise sets *why. */
static enum ctl_exit rule_out_later_entry(const struct ctl_options *o, const struct app_file *file,
                                          struct status *why) {
    const struct wallet contract = wallet_is_zero(&file->kms_generations)
                                       ? deployment_kms_generations(&file->app_registry)
                                       : file->kms_generations;
    const struct generation_list *entries = NULL;
    if (o->where.rpc_url == NULL || o->cluster.names_rpc_url) {
        status_set(why, STATUS_INVALID_ARGUMENT, "%s",
                   "only an RPC server of your own choice can rule that out, so add --rpc-url URL");
        return CTL_USAGE;
    }
    if (ctl_entries_read_at(o, wallet_span(&file->kms_registry), wallet_span(&contract), &entries,
                            why)
            .err != E_OK) {
        return CTL_UNAVAILABLE;
    }
    if (entries->count > file->signer_generation) {
        status_set(why, STATUS_PERMISSION_DENIED, "%s",
                   "the chain has a later entry, so move the pin as `novakmsctl app check` says");
        return CTL_PERMISSION;
    }
    return CTL_DONE;
}

/* Whoever knows a retired generation can prove its signer, and would hide the rotation. Only the chain or verified
 * code can rule that out. A command that sends no secret only warns, because a disable may be urgent. */
static enum ctl_exit check_pin_is_newest(const struct ctl_options *o) {
    const struct app_file *file = ctl_running_app();
    if (!o->command->changes_app || file == NULL || !ctl_pin_is_required(file) ||
        ctl_is_development(&o->where) || o->signer != NULL || ctl_trust_is_chosen(o->trust)) {
        return CTL_DONE;
    }
    struct status why = { 0 };
    const enum ctl_exit code = rule_out_later_entry(o, file, &why);
    if (code == CTL_DONE) {
        return CTL_DONE;
    }
    if (o->command->has_secret_operand) {
        ctl_complain(STALE_PIN " Nothing was sent.", why.text);
        return code;
    }
    ctl_warn("warning: " STALE_PIN, why.text);
    return CTL_DONE;
}

enum ctl_exit ctl_pin_apply(const struct ctl_options *o, enum ctl_identity_use identity,
                            struct novakms *client) {
    bool lacks_pin = false;
    if (wallet_is_zero(&pin.signer) && is_for_app(o, identity)) {
        CTL_TRY(find_app_registry(o, client, &lacks_pin));
    }
    if (lacks_pin && o->signer == NULL) {
        return refuse(o, identity);
    }
    /* ctl_keep_to_line has applied the option already, and audit verifies the log with it. */
    const bool is_applied = o->command->warns_of_fork || o->command->refuses_fork ||
                            strcmp(o->command->name, "audit") == 0;
    if (o->signer != NULL && (lacks_pin || !is_applied)) {
        CTL_TRY(read_signer(o->signer));
    }
    CTL_TRY(check_pin_is_newest(o));
    ctl_pin_require(client);
    /* A command that sends a secret must not connect before ctl_run_checked, and asks afterwards. */
    const bool asks_node = identity == CTL_IDENTITY_SIGNS && is_for_app(o, identity) &&
                           !o->command->has_secret_operand;
    return asks_node ? ctl_pin_check_build(o, client) : CTL_DONE;
}

enum ctl_exit ctl_pin_check_build(const struct ctl_options *o, struct novakms *client) {
    AUTO(ctl_status_free) Novakms__V1__GetStatusResponse *status = NULL;
    if (!wallet_is_zero(&pin.signer) || o->signer != NULL || ctl_is_development(&o->where)) {
        return CTL_DONE;
    }
    CTL_TRY(ctl_status_read(client, &status));
    return ctl_build_is_for_app_registry(status) ? refuse(o, CTL_IDENTITY_SIGNS) : CTL_DONE;
}

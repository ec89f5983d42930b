/* SPDX-License-Identifier: Apache-2.0 */
/* The commands app init and app pin, which bind an application file to a cluster and choose its signer. */
#include <inttypes.h>

#include "base/text.h"
#include "formats/created_id.h"
#include "libnovakms/app/app_notes.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/cluster_owner.h"
#include "novakmsctl/commands/app/hosts.h"
#include "novakmsctl/commands/app/like.h"
#include "novakmsctl/commands/app/listing.h"
#include "novakmsctl/commands/app/origin.h"
#include "novakmsctl/commands/app/show.h"
#include "novakmsctl/commands/app/signers.h"
#include "novakmsctl/common/app_pin.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"

/* What a command has learned about the cluster. */
struct finding {
    struct ctl_app_origin origin;
    struct ctl_signers signers;
    struct ctl_cluster_owner owner; /* Only on AppRegistry. */
    bool is_unserved;
};

static bool is_on_app_registry(const struct finding *found) {
    return found->origin.registry.kind == CTL_REGISTRY_GENUINE;
}

/* ---- The signer ---- */

/* Reads a list of GENERATION=0x... */
static RC read_numbered(struct span list, struct ctl_signers *out) {
    struct span item = SPAN_EMPTY;
    while (text_next(&list, &item)) {
        const struct span rest = text_find(item, "=");
        uint64_t generation = 0;
        ENSURE(rest.len > 0, MALFORMED);
        TRY(bytes_parse_decimal((struct span){ item.ptr, item.len - rest.len }, GENERATION_MAX,
                                &generation));
        ENSURE(wallet_is_zero(&out->at[generation]), MALFORMED);
        TRY(text_read_wallet((struct span){ rest.ptr + 1, rest.len - 1 }, &out->at[generation]));
        out->newest = generation > out->newest ? (uint32_t)generation : out->newest;
    }
    ENSURE(!wallet_is_zero(&out->at[out->newest]), MALFORMED);
    return OK;
}

static enum ctl_exit require_newest(const struct ctl_signers *signers, const struct wallet *given) {
    if (wallet_equal(given, &signers->at[signers->newest])) {
        return CTL_DONE;
    }
    bool is_retired = false;
    for (uint32_t i = 0; i < signers->newest; i++) {
        is_retired = is_retired || wallet_equal(given, &signers->at[i]);
    }
    ctl_complain("%s. Ask the cluster's custodians for the newest signer.",
                 is_retired ? "--signer is of a retired generation, so it protects nothing"
                            : "the nodes do not have the signer of --signer");
    return CTL_PERMISSION;
}

/* Finds the signer to pin, which is the newest of *out. The file's present signer has no say in that. */
static enum ctl_exit ask_signers(const struct ctl_options *o, const struct origin_claim *origin,
                                 struct ctl_signers *out) {
    if (o->signer == NULL) {
        CTL_TRY(ctl_signers_ask(o, origin, out));
        if (out->is_forked && out->is_strict) {
            ctl_complain(
                "the nodes say that an entry on chain does not count. Add --measurement to believe "
                "them, or pass the signer of the last real rotation as --signer 0x...");
            return CTL_PERMISSION;
        }
        if (out->is_forked) {
            ctl_complain(
                "the chain has two branches of the master secret, and an attacker may have made "
                "the one that these nodes use. Ask the cluster's custodians for the signer of "
                "the last real rotation, and pass it as --signer 0x...");
            return CTL_PERMISSION;
        }
        return CTL_DONE;
    }
    struct wallet given = { 0 };
    if (text_read_wallet(text_setting(o->signer), &given).err == E_OK && !wallet_is_zero(&given)) {
        CTL_TRY(ctl_signers_ask(o, origin, out));
        return require_newest(out, &given);
    }
    if (read_numbered(text_setting(o->signer), out).err != E_OK) {
        ctl_complain(
            "--signer must be 0x and 40 hex digits, or GENERATION=0x..., or a list of those "
            "with commas.");
        return CTL_USAGE;
    }
    return CTL_DONE;
}

/* Like ask_signers, for a cluster whose registry and origin pass. */
static enum ctl_exit find_signers(const struct ctl_options *o, bool is_bound, struct finding *out) {
    CTL_TRY(ctl_app_origin_verify(o, is_bound, &out->origin));
    const struct origin_claim *claim = out->origin.is_verified ? &out->origin.proved.claim : NULL;
    CTL_TRY(ask_signers(o, claim, &out->signers));
    CTL_TRY(ctl_app_origin_match(&out->origin, &out->signers));
    struct status why = { 0 };
    if (ctl_signers_check_final(o, &out->signers, &why).err != E_OK) {
        ctl_warn("warning: %s. Until then, fund no key of that generation.", why.text);
    }
    return CTL_DONE;
}

static enum ctl_exit print_json(const struct ctl_document *doc, const struct finding *found) {
    json_auto_t *all = ctl_app_json(doc);
    if (found->origin.is_verified &&
        json_object_set_new(all, "origin", ctl_provenance_json(&found->origin.proved)) != 0) {
        return ctl_json_print(NULL);
    }
    if (is_on_app_registry(found) &&
        json_object_set_new(all, "cluster_owner", ctl_cluster_owner_json(&found->owner)) != 0) {
        return ctl_json_print(NULL);
    }
    return ctl_json_print(json_incref(all));
}

static void warn_if_unproved(const struct ctl_options *o) {
    if (o->signer == NULL && !ctl_trust_is_chosen(o->trust)) {
        ctl_warn(
            "warning: only the registry vouches for this signer. To verify it, run `novakmsctl "
            "app pin` with --measurement 0x... or --signer 0x... from a source that you trust.");
    }
}

static void tell_signer(const struct ctl_options *o, const struct app_file *file,
                        const struct finding *found) {
    const struct ctl_signers *signers = &found->signers;
    char address[WALLET_TEXT_BYTES];
    printf("Its signer is %s", wallet_format(&file->signer, address));
    if (o->signer != NULL) {
        printf(", from --signer.\n");
    } else if (ctl_trust_is_chosen(o->trust)) {
        printf(", from %zu node%s with an accepted measurement.\n", signers->node_count,
               signers->node_count == 1 ? "" : "s");
    } else {
        printf(", from the nodes in the registry.\n");
    }
    if (found->origin.is_verified) {
        ctl_provenance_print(stdout, &found->origin.proved);
    }
    if (is_on_app_registry(found)) {
        ctl_cluster_owner_print(&found->owner);
    }
}

/* ---- Binding ---- */

/* A file that begins to attest needs an application that is the user's own. *o names the file's cluster. */
static enum ctl_exit check_application(const struct ctl_options *o, struct ctl_document *doc,
                                       bool was_attesting, struct finding *found) {
    const bool attests = doc->file.format == APP_FILE_FORMAT_ATTESTED;
    if ((attests && !was_attesting) || !wallet_is_zero(&o->app.owner)) {
        CTL_TRY(ctl_hosts_adopt(o, doc, &found->is_unserved));
    }
    if (!attests && is_on_app_registry(found)) {
        ctl_warn("warning: on this registry an application must attest itself, so no enclave can "
                 "start with this file. Before you build "
                 "its image, run `novakmsctl app pin` with --role ARN and --owner 0x..., which "
                 "also checks that the application is yours.");
    }
    return is_on_app_registry(found) ? ctl_cluster_owner_read(o, &found->owner) : CTL_DONE;
}

static void tell_next(const struct ctl_options *o, const struct ctl_document *doc,
                      const struct finding *found) {
    if (found->is_unserved) {
        ctl_tell_unserved(doc->file.app_id);
    }
    ctl_hosts_tell_build(o, doc);
}

/* A bound file has only real imports, so that no deployment can sign with a stand-in. */
static void drop_stand_ins(struct app_file *file) {
    size_t count = 0;
    for (size_t i = 0; i < file->key_count; i++) {
        const struct app_key *key = &file->keys[i];
        if (!named_key_is_imported(span_str(key->name)) || key->wrapped.len > 0) {
            memmove(&file->keys[count++], key, sizeof(*key));
        } else if (key->current_version != 0) {
            ctl_warn("warning: the bound file lacks %s until you run `novakmsctl app key import`.",
                     key->name);
        }
    }
    file->key_count = count;
}

/* Gives the file the options' cluster, and the newest signer. */
static enum ctl_exit bind_file(const struct ctl_options *o, struct ctl_document *doc,
                               struct finding *found) {
    struct app_file *file = &doc->file;
    const struct ctl_signers *signers = &found->signers;
    const struct ctl_cluster_file *cluster = o->cluster.file;
    if (cluster == NULL || o->app_id == 0) {
        ctl_complain("%s needs --cluster FILE and --app-id N to bind the file to a cluster.",
                     o->command->name);
        return CTL_USAGE;
    }
    CTL_TRY(find_signers(o, false, found));
    doc->note = (struct ctl_owner_note){ 0 };
    file->is_bound = true;
    file->app_id = o->app_id;
    file->chain_id = cluster->chain_id;
    file->app_registry = cluster->app_registry;
    file->kms_app_id = cluster->kms_app_id;
    file->kms_registry = cluster->kms_registry;
    file->kms_generations = cluster->kms_generations;
    file->signer = signers->at[signers->newest];
    file->signer_generation = signers->newest;
    file->derive_generation = signers->newest;
    for (size_t i = 0; i < file->key_count; i++) {
        if (!file->keys[i].has_generations) {
            file->keys[i].has_generations = true;
            file->keys[i].runs[0].generation = signers->newest;
            ctl_document_date(file, &file->keys[i]);
        }
    }
    drop_stand_ins(file);
    return check_application(o, doc, false, found);
}

/* ---- init ---- */

static enum ctl_exit keep_derived_keys(const struct ctl_options *o, struct app_file *file) {
    uint32_t latest = o->generation.number;
    for (size_t i = 0; i < file->key_count; i++) {
        const uint32_t own = app_key_generation(&file->keys[i], file->keys[i].newest_version);
        latest = own > latest ? own : latest;
    }
    if (latest > file->signer_generation) {
        ctl_complain("%s names generation %" PRIu32 ", but the signer is of generation %" PRIu32
                     ".",
                     latest == o->generation.number ? "--generation" : "the listing", latest,
                     file->signer_generation);
        return CTL_USAGE;
    }
    file->derive_generation = o->generation.number;
    file->derive_kdf = o->kv.kdf == NOVAKMS_KDF_NOVA_V2 ? NOVAKMS__V1__KDF__KDF_NOVA_V2
                                                        : NOVAKMS__V1__KDF__KDF_NOVA_V1;
    return CTL_DONE;
}

static void tell_created(const struct ctl_options *o, const struct ctl_document *doc,
                         const struct finding *found) {
    printf("Created ");
    ctl_print_text(stdout, doc->path);
    if (doc->file.is_bound) {
        printf(" for application %" PRIu64 ".\n", doc->file.app_id);
        tell_signer(o, &doc->file, found);
    } else {
        printf(" for development. Before you deploy it, bind it to a cluster:\n  ");
        ctl_app_put_command(stdout, doc, "pin --cluster FILE --app-id N --measurement 0x...");
        printf("\n");
    }
    if (o->app.like != NULL) {
        printf("It declares the other file's keys, but their addresses, and derived keys, are its "
               "own.\n"
               "Next: commit the file. To follow later changes:\n  ");
        ctl_app_put_command(stdout, doc, "key sync");
        ctl_app_put_option(stdout, "like", o->app.like);
    } else if (o->app.from == NULL) {
        printf("Next: add a key, and commit the file.\n  ");
        ctl_app_put_command(stdout, doc, "key add NAME --type TYPE");
    } else {
        printf("It has the listing's %zu key%s. Disabled versions are retired in it.\n",
               doc->file.key_count, doc->file.key_count == 1 ? "" : "s");
        for (size_t i = 0; i < doc->file.key_count; i++) {
            const struct app_key *key = &doc->file.keys[i];
            if (created_id_is_parent(span_str(key->name), key->type)) {
                printf("%s is marked per-user, so it serves only ids of the AWS port's CreateKey.\n"
                       "If you use the key itself or other children, remove that word from its "
                       "line.\n",
                       key->name);
            }
            if (key->is_public && created_id_is_parent(span_str(key->name), key->type)) {
                printf("%s is public, so the AWS port's CreateKey refuses to use it.\n", key->name);
            }
        }
        printf("Next: review the file, commit it, and start the agent with --app.\n  ");
        ctl_app_put_command(stdout, doc, "show");
    }
    if (o->app.from == NULL) {
        printf("\nIf the application already uses Nova KMS, even only to derive keys, this file "
               "would change its\n"
               "keys. In that case delete it, and run `novakmsctl app init --from`.");
    }
    printf("\n");
}

enum ctl_exit ctl_app_init(const struct ctl_options *o) {
    AUTO(ctl_document_close) struct ctl_document doc = { 0 };
    static struct finding found;
    const bool adopts = o->app.from != NULL;
    const bool binds = adopts || o->cluster.file != NULL || o->app_id != 0 || o->signer != NULL ||
                       o->origin != NULL || !wallet_is_zero(&o->app.owner);
    CTL_TRY(ctl_document_start(o, &doc));
    if (adopts) {
        CTL_TRY(ctl_listing_adopt(o, &doc));
    }
    if (o->app.like != NULL) {
        CTL_TRY(ctl_like_copy(o, &doc));
    }
    CTL_TRY(ctl_hosts_apply(o, &doc.file));
    if (binds) {
        CTL_TRY(bind_file(o, &doc, &found));
    }
    if (adopts) {
        CTL_TRY(keep_derived_keys(o, &doc.file));
    }
    CTL_TRY(ctl_document_save(&doc));
    if (binds) {
        warn_if_unproved(o);
    }
    if (o->json) {
        return print_json(&doc, &found);
    }
    tell_created(o, &doc, &found);
    if (binds && doc.file.format == APP_FILE_FORMAT_ATTESTED) {
        tell_next(o, &doc, &found);
    }
    return CTL_DONE;
}

/* ---- pin ---- */

static enum ctl_exit move_pin(const struct ctl_options *given, struct ctl_document *doc,
                              bool was_attesting, struct finding *found) {
    struct app_file *file = &doc->file;
    const struct ctl_signers *signers = &found->signers;
    struct ctl_options o = *given;
    CTL_TRY(ctl_app_aim(file, &o));
    CTL_TRY(find_signers(&o, true, found));
    const bool moves_unasked =
        signers->node_count == 0 && signers->newest > file->signer_generation;
    const bool has_former = !wallet_is_zero(&signers->at[file->signer_generation]);
    if (has_former || !moves_unasked) {
        CTL_TRY(ctl_signers_match(signers, file));
    }
    /* A list with the former signer rules out a mistake, but not an operator's lie. */
    if (moves_unasked && (!has_former || ctl_pin_is_required(file))) {
        ctl_warn(
            "warning: no node was asked, so nothing shows that this signer belongs to the file's "
            "master secret. If it does not, every key changes. --signer 0x..., without a "
            "number, verifies that before it moves the pin.");
    }
    file->signer = signers->at[signers->newest];
    file->signer_generation = signers->newest;
    file->noted_pin = signers->newest;
    for (size_t i = 0; i < file->key_count; i++) {
        app_notes_renew(file, &file->keys[i]);
    }
    return check_application(&o, doc, was_attesting, found);
}

enum ctl_exit ctl_app_pin(const struct ctl_options *o) {
    AUTO(ctl_document_close) struct ctl_document doc = { 0 };
    static struct finding found;
    CTL_TRY(ctl_document_edit(o, &doc));
    const bool was_bound = doc.file.is_bound;
    const bool was_attesting = doc.file.format == APP_FILE_FORMAT_ATTESTED;
    const uint32_t former_generation = doc.file.signer_generation;
    CTL_TRY(ctl_hosts_apply(o, &doc.file));
    const bool attests = doc.file.format == APP_FILE_FORMAT_ATTESTED;
    CTL_TRY(was_bound ? move_pin(o, &doc, was_attesting, &found) : bind_file(o, &doc, &found));
    CTL_TRY(ctl_document_save(&doc));
    warn_if_unproved(o);
    if (o->json) {
        return print_json(&doc, &found);
    }
    if (!was_bound) {
        printf("Bound the file to the cluster, for application %" PRIu64 ".\n", doc.file.app_id);
        tell_signer(o, &doc.file, &found);
        printf("Keys and addresses there differ from those of a development node.\n"
               "If the application already uses this cluster, even only to derive keys, this file "
               "would change\n"
               "its keys. In that case replace it with one from `novakmsctl app init --from`.\n"
               "%s",
               attests ? "" : "Next: commit the file, and copy it into the image.\n");
    } else if (doc.file.signer_generation != former_generation) {
        printf("Moved the pin to generation %" PRIu32 " of the master secret. No key or address "
               "changes.\n",
               doc.file.signer_generation);
        tell_signer(o, &doc.file, &found);
        printf("Next: commit the file, and deploy it. `novakmsctl app check` lists the keys to "
               "move.\n");
    } else {
        printf("%sThe pin is up to date.\n",
               doc.is_changed ? "Changed the file's nodes, hosts or note of the owner. " : "");
        tell_signer(o, &doc.file, &found);
    }
    if (attests && doc.is_changed) {
        tell_next(o, &doc, &found);
    }
    return CTL_DONE;
}

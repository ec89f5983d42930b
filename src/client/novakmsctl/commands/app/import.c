/* SPDX-License-Identifier: Apache-2.0 */
/* The app key import command, which encrypts an existing private key to the cluster, and adds it to an application
 * file. It sends nothing of the key to a node. */
#include <inttypes.h>

#include "base/text.h"
#include "formats/wrapped_key.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/key_file.h"
#include "novakmsctl/commands/app/password.h"
#include "novakmsctl/commands/app/show.h"
#include "novakmsctl/commands/app/signers.h"
#include "novakmsctl/commands/recovery/key.h"
#include "novakmsctl/common/app_pin.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/run.h"
#include "novakmsctl/signing/signing.h"
#include "novakmsctl/trust/trust.h"

/* ---- The key ---- */

static enum ctl_exit read_expected(const struct ctl_options *o, struct ctl_expected_key *out) {
    AUTO(secret_close) struct secret buffer = { 0 };
    struct span file = SPAN_EMPTY;
    struct status why = { 0 };
    static char path[PATH_MAX]; /* Keeps the frame small. */
    const char *address = o->app.address;
    if (address == NULL) {
        CTL_TRY(ctl_read_secret(ctl_path(o->app.public_key, path), &buffer, &file));
    }
    const struct rc rc = address != NULL ? ctl_expect_address(text_setting(address), out, &why)
                                         : ctl_expect_public_key(file, out, &why);
    if (rc.err != E_OK) {
        ctl_complain("%s %s.", address != NULL ? "--address" : "--public-key", why.text);
        return CTL_USAGE;
    }
    return CTL_DONE;
}

static enum ctl_exit read_key(const struct ctl_options *o, struct ctl_private_key *out) {
    AUTO(secret_close) struct secret key_buffer = { 0 };
    AUTO(secret_close) struct secret password_buffer = { 0 };
    struct ctl_key_search search = { .unlock_cb = ctl_password_unlock_cb };
    struct span file = SPAN_EMPTY;
    struct span password = SPAN_EMPTY;
    struct status why = { 0 };
    static char path[PATH_MAX]; /* Keeps the frame small. */
    CTL_TRY(read_expected(o, &search.expected));
    if (o->exit.password_file != NULL) {
        CTL_TRY(
            ctl_read_secret(ctl_path(o->exit.password_file, path), &password_buffer, &password));
        search.ctx = &password;
    }
    const char *name = ctl_path(o->file, path);
    CTL_TRY(ctl_read_secret(name, &key_buffer, &file));
    const struct rc rc = ctl_key_file_read(file, &search, out, &why);
    if (rc.err != E_OK) {
        ctl_complain("%s %s. Nothing was imported.",
                     strcmp(name, "-") == 0 ? "standard input" : name, why.text);
        return rc.err == E_NOMEM ? CTL_OTHER : CTL_USAGE;
    }
    return CTL_DONE;
}

/* ---- The recipient ---- */

/* A ctl_call_fn has no argument for these. Only the recipient's key comes from a node. */
static struct {
    struct public_key_recipient recipient;
    struct wallet signer;
} asked;

static void response_free(Novakms__V1__GetImportRecipientResponse **response) {
    novakms__v1__get_import_recipient_response__free_unpacked(*response, NULL);
}

static enum ctl_exit verify_recipient(const Novakms__V1__GetImportRecipientResponse *response) {
    const struct span signature = { response->signature.data, response->signature.len };
    if (response->recipient.len == AGE_KEY_BYTES) {
        memcpy(asked.recipient.key.key, response->recipient.data, AGE_KEY_BYTES);
        if (public_key_verify_recipient(&asked.recipient, signature, &asked.signer).err == E_OK) {
            return CTL_DONE;
        }
    }
    ctl_complain(
        "the file's signer has not signed the node's import recipient for this application "
        "and cluster, so the node may be false. Nothing was imported.");
    return CTL_PERMISSION;
}

static enum ctl_exit ask_recipient(const struct ctl_options *o, struct novakms *client) {
    (void)o;
    Novakms__V1__GetImportRecipientRequest request =
        NOVAKMS__V1__GET_IMPORT_RECIPIENT_REQUEST__INIT;
    request.app_id = asked.recipient.app_id;
    request.generation = asked.recipient.generation;
    const struct client_raw raw = { .service = &novakms__v1__public_key_service__descriptor,
                                    .method = "GetImportRecipient",
                                    .request = &request.base };
    for (uint32_t i = 0; i == 0 || i < client_server_count(client); i++) {
        AUTO(novakms_free) struct novakms_result *result = NULL;
        AUTO(response_free)
        Novakms__V1__GetImportRecipientResponse *response =
            (Novakms__V1__GetImportRecipientResponse *)ctl_signed_call(client, &raw, &result);
        if (response != NULL) {
            return verify_recipient(response);
        }
        if (result->code != NOVAKMS_UNIMPLEMENTED) {
            return ctl_report(result);
        }
        client_skip_server(client);
    }
    ctl_complain(
        "nodes up to release 0.5.0 cannot use imported keys. Ask the operator to upgrade.");
    return CTL_OTHER;
}

/* Returns why only a node's word says that the pinned signer is the real and newest one, or NULL. */
static const char *find_doubt(const struct ctl_options *o, const struct app_file *file,
                              const struct ctl_signers *signers) {
    if (signers->is_forked || signers->has_later_entry) {
        return "the chain has a generation that the nodes do not use, so theirs may have leaked. "
               "To proceed,";
    }
    if (wallet_is_zero(&o->cluster.file->kms_generations)) {
        return "the file has no kms_generations, so a node could hide a rotation. Add a --cluster "
               "FILE that names that contract, or";
    }
    if (!ctl_pin_is_required(file) && !ctl_trust_is_chosen(o->trust)) {
        return "on this registry, a false node may have supplied the file's signer. Add "
               "--measurement 0x..., or";
    }
    return NULL;
}

/* A retired generation may have leaked, and whoever knows it could decrypt the key. */
static enum ctl_exit require_newest(const struct ctl_options *o, const struct app_file *file) {
    static struct ctl_signers signers;
    if (o->where.rpc_url == NULL) {
        ctl_complain("app key import needs to read the chain: --rpc-url URL. A development node "
                     "needs no import, because it uses a stand-in for the file's key.");
        return CTL_USAGE;
    }
    CTL_TRY(ctl_signers_ask(o, NULL, &signers));
    CTL_TRY(ctl_signers_match(&signers, file));
    if (file->signer_generation < signers.newest) {
        ctl_complain("the file pins generation %" PRIu32 " of the master secret, which is retired "
                     "and may have leaked. Move the pin as `novakmsctl app check` says. Nothing "
                     "was imported.",
                     file->signer_generation);
        return CTL_PERMISSION;
    }
    const char *doubt = o->signer == NULL ? find_doubt(o, file, &signers) : NULL;
    if (doubt != NULL) {
        ctl_complain("%s ask the cluster's custodians for the newest real signer, and pass it as "
                     "--signer 0x... Nothing was imported.",
                     doubt);
        return CTL_PERMISSION;
    }
    struct status why = { 0 };
    if (ctl_signers_check_final(o, &signers, &why).err != E_OK) {
        ctl_complain("%s. Nothing was imported.", why.text);
        return CTL_UNAVAILABLE;
    }
    return CTL_DONE;
}

static enum ctl_exit find_recipient(const struct ctl_options *o, const struct app_file *file,
                                    struct age_recipient *out) {
    struct ctl_options aimed = *o;
    CTL_TRY(ctl_app_aim(file, &aimed));
    CTL_TRY(require_newest(&aimed, file));
    asked.signer = file->signer;
    asked.recipient = (struct public_key_recipient){ .chain_id = file->chain_id,
                                                     .kms_registry = file->kms_registry,
                                                     .app_id = file->app_id,
                                                     .generation = file->signer_generation };
    if (o->signer != NULL) {
        ctl_pin_set(file); /* The call then refuses a --signer other than the file's. */
    }
    CTL_TRY(ctl_run_call(&aimed, ask_recipient, CTL_IDENTITY_SIGNS));
    *out = asked.recipient.key;
    return CTL_DONE;
}

/* ---- The file ---- */

static bool is_same(const struct app_key *declared, const struct named_key *key) {
    return declared->type == key->type &&
           span_equal(app_key_public(declared), named_key_public(key));
}

static enum ctl_exit add(const struct ctl_options *o, struct ctl_document *doc,
                         const struct ctl_private_key *key) {
    const struct app_file *file = &doc->file;
    const struct named_key_id id = { .app_id = file->app_id,
                                     .name = span_str(o->operands[0]),
                                     .type = key->named.type,
                                     .generation = file->signer_generation,
                                     .version = 1 };
    struct app_key added = { .type = id.type, .has_generations = true, .current_version = 1 };
    struct age_recipient recipient = { 0 };
    CTL_TRY(find_recipient(o, file, &recipient));
    if (wrapped_key_seal(&recipient, &id, key->bytes, &added.wrapped).err != E_OK) {
        ctl_complain("the key could not be encrypted. Nothing was imported.");
        return CTL_OTHER;
    }
    for (size_t i = 0; i < file->key_count; i++) {
        if (is_same(&file->keys[i], &key->named)) {
            ctl_warn("warning: %s is the same key. Disabling one name leaves the other usable, and "
                     "the earlier import's generation still opens the key.",
                     file->keys[i].name);
        }
    }
    text_copy(o->operands[0], added.name, sizeof(added.name));
    memcpy(added.public_key, key->named.public_key, sizeof(added.public_key));
    ASSERT(app_key_add_version(&added, id.generation).err == E_OK);
    ctl_document_date(file, &added);
    CTL_TRY(ctl_document_add(doc, &added));
    return ctl_document_save(doc);
}

static void tell(const struct ctl_document *doc, const struct app_key *key) {
    char text[CTL_IMPORTED_TEXT_BYTES];
    printf("%s %s (%s): %s\n", doc->is_changed ? "Imported" : "The file already has", key->name,
           named_key_type_name(key->type), ctl_imported_text(key, text));
    if (doc->is_changed) {
        printf("The encrypted key is only in this file; no node or backup has it.\n"
               "Next: commit the file, and deploy it. Keep the original until the application has "
               "signed with the key.\n");
    } else {
        printf("Only the public key was compared, because only a node can open the encrypted key.\n"
               "If the agent rejects it, remove its line and note, and import it again: after a\n"
               "rotation of the master secret, under another name.\n");
    }
}

enum ctl_exit ctl_app_key_import(const struct ctl_options *o) {
    AUTO(ctl_document_close) struct ctl_document doc = { 0 };
    AUTO(ctl_private_key_close) struct ctl_private_key key = { 0 };
    const struct span name = span_str(o->operands[0]);
    CTL_TRY(ctl_document_edit(o, &doc));
    if (!doc.file.is_bound) {
        ctl_complain("%s is for development only, so there is no cluster to encrypt the key to. "
                     "Bind it with `novakmsctl app pin` first, or declare a stand-in with "
                     "`novakmsctl app key add`.",
                     doc.path);
        return CTL_USAGE;
    }
    CTL_TRY(read_key(o, &key));
    const struct app_key *existing = app_file_find(&doc.file, name);
    if (existing == NULL) {
        CTL_TRY(add(o, &doc, &key));
    } else if (existing->current_version == 0 || !is_same(existing, &key.named)) {
        ctl_complain("%s already has %s key %s, and a key never changes; choose another name.",
                     doc.path, existing->current_version == 0 ? "a retired" : "another",
                     existing->name);
        return CTL_OTHER;
    }
    if (o->json) {
        return ctl_app_print_json(&doc);
    }
    tell(&doc, app_file_find(&doc.file, name));
    return CTL_DONE;
}

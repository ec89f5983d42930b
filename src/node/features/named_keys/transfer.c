/* SPDX-License-Identifier: Apache-2.0 */
/* The methods that move keys out and in: ExportKey, and GetImportRecipient. key_use_derive opens imported keys. */
#include <stdio.h>

#include "dispatch/audit_calls.h"
#include "dispatch/checks.h"
#include "features/named_keys/key_use.h"
#include "formats/private_key.h"
#include "formats/public_key.h"

#define PLAIN_BYTES_MAX (PRIVATE_KEY_TEXT_BYTES_MAX + 1)

/* What an ExportKeyResponse borrows. */
struct exported {
    uint8_t file[PLAIN_BYTES_MAX + AGE_OVERHEAD_BYTES_MAX];
    uint8_t public_key[NAMED_KEY_PUBLIC_BYTES_MAX];
};

static void text_close(struct writer *text) {
    secret_wipe(text->ptr, text->len);
}

static RC encrypt_key(struct arena *arena, const struct named_key *key,
                      const struct age_recipient *recipient, Novakms__V1__ExportKeyResponse *out) {
    uint8_t plain[PLAIN_BYTES_MAX] = { 0 };
    AUTO(text_close) struct writer text = { plain, 0, sizeof(plain) };
    struct exported *made = arena_take(arena, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    TRY(private_key_write(key, &text));
    TRY(write_u8(&text, '\n'));
    memcpy(made->public_key, key->public_key, sizeof(made->public_key));
    out->public_key = (ProtobufCBinaryData){ named_key_public_len(key->type), made->public_key };
    out->age_file.data = made->file;
    return age_seal(recipient, writer_span(&text), made->file, &out->age_file.len);
}

static enum dispatch_outcome fail_recipient(struct dispatch_call *call) {
    status_set(&call->why, STATUS_INVALID_ARGUMENT,
               "recipient: must be one X25519 recipient, age1..., as age-keygen -y prints it");
    return DISPATCH_FAILED;
}

/* Unlike other uses of children, each export is an event of its own, with the child's context. */
static void audit_export(const struct key_use *use, const struct named_key_id *id,
                         const struct age_recipient *recipient) {
    struct audit_event event = dispatch_audit_event(use->call, AUDIT_KEY_EXPORTED);
    char text[AGE_RECIPIENT_TEXT_BYTES];
    char detail[AUDIT_DETAIL_BYTES];
    age_recipient_write(recipient, text);
    (void)snprintf(detail, sizeof(detail), "recipient=%s generation=%u type=%.16s", text,
                   id->generation, named_key_type_name(id->type));
    event.name = id->name;
    event.number = id->version;
    event.detail = span_str(detail);
    audit_add(use->worker->shared->audit, &event);
}

enum dispatch_outcome named_keys_export_key(struct dispatch_worker *worker,
                                            struct dispatch_call *call,
                                            const Novakms__V1__ExportKeyRequest *in,
                                            Novakms__V1__ExportKeyResponse *out) {
    struct key_use use = { .worker = worker, .call = call, .name = span_str(in->name) };
    struct age_recipient recipient = { 0 };
    struct named_key_id id = { 0 };
    struct keys_named_key *key = NULL;
    if (!named_key_is_exportable(use.name)) {
        status_set(&call->why, STATUS_FAILED_PRECONDITION,
                   "name: only a key whose name begins with .export/ can be exported; move the "
                   "funds to such a key");
        return DISPATCH_FAILED;
    }
    if (age_recipient_read(span_str(in->recipient), &recipient).err != E_OK) {
        return fail_recipient(call);
    }
    DISPATCH_TRY(key_use_take_selector(&use));
    DISPATCH_TRY(key_use_read(&use, true)); /* An export is final, so it must not miss a disable. */
    if (!key_use_check_exists(&use.record, in->version, &call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(key_use_resolve(&use, in->version));
    DISPATCH_TRY(key_use_select(&use, in->version, &id));
    DISPATCH_TRY(dispatch_take_turn(worker, call));
    DISPATCH_TRY(key_use_derive(&use, &id, &key));
    const struct rc rc = encrypt_key(call->arena, &key->key, &recipient, out);
    if (rc.err != E_OK) {
        return rc.err == E_INVALID ? fail_recipient(call) : dispatch_fail_internal(call, rc);
    }
    audit_export(&use, &id, &recipient);
    out->version = id.version;
    out->type = (Novakms__V1__KeyType)id.type;
    return DISPATCH_ANSWERED;
}

/* What a GetImportRecipientResponse borrows. */
struct signed_recipient {
    struct public_key_recipient statement;
    struct eth_signature signature;
};

static RC sign_recipient(const struct dispatch_worker *worker, struct arena *arena,
                         const Novakms__V1__GetImportRecipientRequest *in,
                         Novakms__V1__GetImportRecipientResponse *out) {
    AUTO(named_key_close) struct named_key identity = { 0 };
    AUTO(kdf_app_close) struct kdf_app app = { 0 };
    const struct named_key *signer = NULL;
    struct signed_recipient *made = arena_take(arena, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    made->statement = (struct public_key_recipient){ .chain_id = worker->shared->chain_id,
                                                     .kms_registry = worker->shared->kms_registry,
                                                     .app_id = in->app_id,
                                                     .generation = in->generation };
    TRY(keys_apps_derive_uncached(worker->keys, in->app_id, in->generation, &app));
    TRY(named_key_derive_importer(&app, in->generation, &identity));
    memcpy(made->statement.key.key, identity.public_key, AGE_KEY_BYTES);
    TRY(keys_named_signer(worker->named, in->generation, &signer));
    out->recipient = (ProtobufCBinaryData){ AGE_KEY_BYTES, made->statement.key.key };
    out->signature = (ProtobufCBinaryData){ ETH_SIGNATURE_BYTES, made->signature.bytes };
    return public_key_sign_recipient(&made->statement, signer, &made->signature);
}

enum dispatch_outcome
named_keys_get_import_recipient(struct dispatch_worker *worker, struct dispatch_call *call,
                                const Novakms__V1__GetImportRecipientRequest *in,
                                Novakms__V1__GetImportRecipientResponse *out) {
    if (in->app_id == 0 || !record_has_internal(in->app_id)) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT, "app_id: must be 1 to 2^61 - 1");
        return DISPATCH_FAILED;
    }
    if (!dispatch_check_generation(in->generation, &call->why) ||
        !dispatch_check_in_use(worker, in->generation, &call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(dispatch_take_turn(worker, call));
    const struct rc rc = sign_recipient(worker, call->arena, in, out);
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The permit command. signing/permission_file.c describes its file. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "crypto/eth.h"
#include "novakms/v1/rotation.pb-c.h"
#include "novakmsctl/commands/backup/backup_call.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/owner.h"

static enum ctl_exit print_permission(const struct ctl_options *o, const struct ctl_signed *given) {
    static char text[CTL_PERMISSION_LINE_BYTES]; /* Too large for the stack. */
    const struct span signature = { given->bytes, given->message.signature.len };
    char *hex =
        text + snprintf(text, sizeof(text), "%" PRIu64 " %s%s0x", given->message.until,
                        permission_scope_name(o->backup.scope), o->backup.scope == 0 ? "" : " ");
    hex_encode(signature, hex);
    hex[2 * signature.len] = '\n';
    const struct novakms_span line = { text, (size_t)(hex - text) + 2 * signature.len + 1 };
    enum ctl_exit code = CTL_DONE;
    if (o->out != NULL) {
        code = ctl_write_file(o, o->out, line, CTL_FORMAT_RAW);
    } else if (!o->json) {
        code = ctl_write_bytes(STDOUT_FILENO, line, CTL_FORMAT_RAW);
    }
    if (code == CTL_DONE && !o->json && o->out != NULL && o->submitted != NULL) {
        ctl_warn("the permission is written to %s.", o->out);
    }
    if (code != CTL_DONE || !o->json) {
        return code;
    }
    return ctl_json_print(json_pack("{s:s#,s:o}", "permission", text, (int)line.len - 1, "until",
                                    ctl_json_u64(given->message.until)));
}

static bool read_terms(const struct ctl_options *o, struct permission *out) {
    uint64_t now_unix_s = clock_unix_ms() / 1000;
    uint64_t span_s = o->ttl_ms == 0 ? PERMISSION_S_MAX : o->ttl_ms / 1000;
    out->until_unix_s = o->until_unix_s != 0 ? o->until_unix_s : now_unix_s + span_s;
    if (text_read_wallet(text_setting(o->operands[0]), &out->delegate).err != E_OK ||
        span_s > PERMISSION_S_MAX) {
        ctl_complain("permit needs a wallet, 0x and 40 hex digits, and a --ttl of at most 90d.");
    } else if (eth_has_wrong_checksum(text_setting(o->operands[0]))) {
        ctl_complain("the command " ETH_WRONG_CHECKSUM ".");
    } else if (o->signature != NULL && o->until_unix_s == 0) {
        ctl_complain("--signature needs --until, the number at the end of the signed text.");
    } else if (o->submitted != NULL && out->until_unix_s > now_unix_s + span_s) {
        ctl_complain("%s is for a longer permission than --ttl allows. If you did not request "
                     "that, it was altered; make a new request.",
                     o->submit[0]);
    } else if (out->until_unix_s < now_unix_s ||
               out->until_unix_s - now_unix_s > PERMISSION_S_MAX) {
        ctl_complain("--until must be a time in Unix seconds within the next 90 days.");
    } else if (o->app_id != 0 && o->backup.scope == 0) {
        ctl_complain("--app-id needs --scope with one or more of secrets, keys and audit.");
    } else if (o->app_id != 0 && (o->backup.scope & ~PERMISSION_OF_APP) != 0) {
        ctl_complain("--scope rotation is for the whole cluster; leave out --app-id.");
    } else {
        return true;
    }
    return false;
}

static bool is_development_node(struct novakms *client) {
    const Novakms__V1__GetRotationRequest request = NOVAKMS__V1__GET_ROTATION_REQUEST__INIT;
    const struct client_raw raw = { .service = &novakms__v1__rotation_service__descriptor,
                                    .method = "GetRotation",
                                    .request = &request.base };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    ProtobufCMessage *response = ctl_signed_call(client, &raw, &result);
    if (response == NULL) {
        return false;
    }
    const bool is_development =
        ((const Novakms__V1__GetRotationResponse *)response)->is_development != 0;
    protobuf_c_message_free_unpacked(response, NULL);
    return is_development;
}

/* Finds the application that the permission is for. A development node has no contracts, and is its cluster's
 * owner. */
static enum ctl_exit find_subject(const struct ctl_options *o, struct novakms *client,
                                  struct ctl_app *out) {
    const bool is_app = o->app_id != 0 || (o->backup.scope & ~PERMISSION_OF_CLUSTER) != 0;
    enum ctl_exit code = is_app ? ctl_app_find(o, client, out) : ctl_cluster_find(client, out);
    out->owner_is_key = code == CTL_DONE && o->where.rpc_url == NULL && is_development_node(client);
    if (out->owner_is_key && !is_app) {
        AUTO(novakms_free) struct novakms_result *result = NULL;
        code = novakms_status(client, NULL, &result) == NOVAKMS_OK ? CTL_DONE : ctl_report(result);
        memcpy(out->owner.bytes, result->node.wallet, WALLET_BYTES);
    }
    return code;
}

/* Returns true if the same key has signed both permissions for this delegate. */
static bool is_renewal(struct permission permission, const struct ctl_signed *given,
                       const struct ctl_signed *former) {
    const struct ctl_signed *const both[] = { given, former };
    struct wallet signers[2];
    for (size_t i = 0; i < 2; i++) {
        char text[PERMISSION_TEXT_BYTES];
        permission.until_unix_s = both[i]->message.until;
        permission.scope = both[i]->scope;
        if (!ctl_recover_signer(permission_text(&permission, text), ctl_signed_span(both[i]),
                                &signers[i])) {
            return false;
        }
    }
    return wallet_equal(&signers[0], &signers[1]);
}

/* Without the chain, the owner or its verdict is not known. Such a signature must not replace a working file. */
static bool may_write_unverified(const struct ctl_options *o, const struct permission *permission,
                                 const struct ctl_signed *given) {
    struct ctl_signed former = { 0 };
    if (o->out == NULL || !ctl_peek_permission(o->out, &former)) {
        ctl_warn("warning: the signature is not checked, which needs the chain (--rpc-url). Try "
                 "the permission before you rely on it.");
        return true;
    }
    if (is_renewal(*permission, given, &former)) {
        return true;
    }
    ctl_complain("the signature cannot be checked without the chain, so %s is not replaced. Add a "
                 "working --rpc-url, or write to a new file.",
                 o->out);
    return false;
}

enum ctl_exit ctl_permit(const struct ctl_options *o, struct novakms *client) {
    struct permission permission = { .chain_id = client_chain_id(client),
                                     .scope = o->backup.scope };
    struct ctl_app app = { 0 };
    struct ctl_signed given = { .scope = o->backup.scope };
    char text[PERMISSION_TEXT_BYTES];
    enum ctl_exit code = find_subject(o, client, &app);
    if (code != CTL_DONE) {
        return code;
    }
    if (!read_terms(o, &permission)) {
        return CTL_USAGE;
    }
    permission.kms_registry = app.kms_registry;
    permission.app_id = app.id;
    struct ctl_authorization a = ctl_authorization_begin(o, &app, permission.chain_id);
    a.until_unix_s = permission.until_unix_s;
    a.is_stored = true;
    const struct ctl_text item = { .text = permission_text(&permission, text), .out = &given };
    if (!ctl_authorize(&a, &item, 1, &code)) {
        return code;
    }
    return a.is_verified || may_write_unverified(o, &permission, &given)
               ? print_permission(o, &given)
               : CTL_OTHER;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The permit command. common/permission_file.c describes its file. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/commands/backup/backup_call.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/owner.h"

static enum ctl_exit print_permission(const struct ctl_options *o, const struct ctl_signed *given) {
    char text[CTL_PERMISSION_LINE_BYTES];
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
    if (code != CTL_DONE || !o->json) {
        return code;
    }
    return ctl_json_print(json_pack("{s:s#,s:o}", "permission", text, (int)line.len - 1, "until",
                                    ctl_json_u64(given->message.until)));
}

static enum ctl_exit show_text(const struct ctl_options *o, const struct ctl_app *app,
                               const char *text, uint64_t until_unix_s) {
    if (o->json) {
        return ctl_json_print(
            json_pack("{s:s,s:o}", "text", text, "until", ctl_json_u64(until_unix_s)));
    }
    ctl_app_show_text(app, text);
    printf("Nothing is written yet. Repeat this command with --until %" PRIu64
           " --signature 0x... to write\nthe file for --permission. It holds the line \"%" PRIu64
           " %s%s0x...\".\n",
           until_unix_s, until_unix_s, permission_scope_name(o->backup.scope),
           o->backup.scope == 0 ? "" : " ");
    return CTL_DONE;
}

static bool read_terms(const struct ctl_options *o, struct permission *out) {
    uint64_t now_unix_s = clock_unix_ms() / 1000;
    uint64_t span_s = o->ttl_ms == 0 ? PERMISSION_S_MAX : o->ttl_ms / 1000;
    out->until_unix_s = o->until_unix_s != 0 ? o->until_unix_s : now_unix_s + span_s;
    if (text_read_wallet(text_setting(o->operands[0]), &out->delegate).err != E_OK ||
        span_s > PERMISSION_S_MAX) {
        ctl_complain("permit needs a wallet, 0x and 40 hex digits, and a --ttl of at most 90d.");
    } else if (o->signature != NULL && o->until_unix_s == 0) {
        ctl_complain("--signature needs --until, the number at the end of the signed text.");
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

/* Finds the application that the permission is for. For the cluster, it only sets kms_registry. */
static enum ctl_exit find_subject(const struct ctl_options *o, struct novakms *client,
                                  struct ctl_app *out) {
    if (o->app_id != 0 || (o->backup.scope & ~PERMISSION_OF_CLUSTER) != 0) {
        return ctl_app_find(o, client, out);
    }
    return ctl_cluster_find(client, out);
}

enum ctl_exit ctl_permit(const struct ctl_options *o, struct novakms *client) {
    struct permission permission = { .chain_id = client_chain_id(client),
                                     .scope = o->backup.scope };
    struct ctl_app app = { 0 };
    struct ctl_signed given;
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
    (void)permission_text(&permission, text);
    if (o->signature != NULL) {
        code = ctl_signed_read(o, permission.until_unix_s, &given) ? CTL_DONE : CTL_USAGE;
    } else if (ctl_can_sign(o)) {
        code = ctl_sign_text(o, text, permission.until_unix_s, &given);
    } else {
        return show_text(o, &app, text, permission.until_unix_s);
    }
    return code == CTL_DONE ? print_permission(o, &given) : code;
}

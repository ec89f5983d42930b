/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the options for an application's hosts, and checks that the application is the user's own (hosts.h). */
#include "novakmsctl/commands/app/hosts.h"

#include <inttypes.h>

#include "base/text.h"
#include "novakmsctl/common/output.h"

#define DEFAULT_NODES "vsock:8001 vsock:8002 vsock:8003"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+=,.@_-"
#define NAME_BYTES 129

/* ---- Roles ---- */

bool ctl_names_hosts(const struct ctl_options *o) {
    return o->app.is_any_host || o->app.roles[0] != NULL;
}

/* Returns the first or last segment of an ARN's path, or "NAME" unless it is safe in a printed command. */
static const char *name_of(struct span resource, bool is_last, char name[static NAME_BYTES]) {
    struct span segment;
    struct span rest = text_find(resource, "/");
    do {
        const struct span after = { rest.ptr + 1, rest.len - 1 };
        rest = text_find(after, "/");
        segment = (struct span){ after.ptr, after.len - rest.len };
    } while (is_last && rest.len > 0);
    (void)text_escape(segment, name, NAME_BYTES);
    return segment.len > 0 && strspn(name, NAME_CHARACTERS) == segment.len ? name : "NAME";
}

/* The other two ARNs are those that an instance shows. Neither has the role's path, which PCR3 may include. */
static enum ctl_exit refuse_role(struct span arn) {
    const struct span profile = text_find(arn, ":instance-profile/");
    const struct span session = text_find(arn, ":assumed-role/");
    char name[NAME_BYTES];
    if (profile.len > 0) {
        ctl_complain("--role names an instance profile, but an enclave attests the profile's role. "
                     "This prints its ARN: aws iam get-instance-profile --instance-profile-name %s "
                     "--query 'InstanceProfile.Roles[0].Arn' --output text",
                     name_of(profile, true, name));
    } else if (session.len > 0) {
        ctl_complain("--role names a session of a role, but an enclave attests the role itself. "
                     "This prints its ARN: aws iam get-role --role-name %s --query Role.Arn "
                     "--output text",
                     name_of(session, false, name));
    } else {
        ctl_complain("--role must be an IAM role's ARN, exactly as AWS writes it, such as "
                     "arn:aws:iam::123456789012:role/NAME. To accept every host, use --any-host.");
    }
    return CTL_USAGE;
}

static bool has_role(const struct app_hosts *hosts, const char *role) {
    for (size_t i = 0; i < hosts->count; i++) {
        if (strcmp(hosts->roles[i], role) == 0) {
            return true;
        }
    }
    return false;
}

enum ctl_exit ctl_hosts_read(const struct ctl_options *o, struct app_hosts *out) {
    *out = (struct app_hosts){ .is_any = o->app.is_any_host };
    for (size_t i = 0; i < CTL_APP_LIST_COUNT_MAX && o->app.roles[i] != NULL; i++) {
        struct app_hosts given;
        if (!app_hosts_parse(text_setting(o->app.roles[i]), &given) || given.is_any) {
            return refuse_role(text_setting(o->app.roles[i]));
        }
        for (size_t k = 0; k < given.count; k++) {
            if (has_role(out, given.roles[k])) {
                continue;
            }
            if (out->count == APP_ROLE_COUNT_MAX) {
                ctl_complain("an application has at most %u roles.", APP_ROLE_COUNT_MAX);
                return CTL_USAGE;
            }
            text_copy(given.roles[k], out->roles[out->count++], APP_ROLE_BYTES);
        }
    }
    return CTL_DONE;
}

const char *ctl_hosts_name(const struct app_hosts *hosts, const struct grant *terms) {
    const struct span host = { terms->host, GRANT_HASH_BYTES };
    for (size_t i = 0; i < hosts->count; i++) {
        uint8_t hash[GRANT_HASH_BYTES];
        if (grant_host_of_role(span_str(hosts->roles[i]), hash).err == E_OK &&
            span_equal(host, (struct span){ hash, sizeof(hash) })) {
            return hosts->roles[i];
        }
    }
    return span_is_zero(host) ? "any host" : NULL;
}

bool ctl_hosts_cover(const struct app_hosts *hosts, const struct grant *terms) {
    return span_is_zero((struct span){ terms->host, GRANT_HASH_BYTES })
               ? hosts->is_any
               : ctl_hosts_name(hosts, terms) != NULL;
}

/* ---- The file ---- */

enum ctl_exit ctl_hosts_apply(const struct ctl_options *o, struct app_file *file) {
    const bool was_attested = file->format == APP_FILE_FORMAT_ATTESTED;
    if (!ctl_names_hosts(o) && o->nodes == NULL) {
        return CTL_DONE;
    }
    if (!ctl_names_hosts(o) && !was_attested) {
        ctl_complain("--nodes needs --role ARN, the IAM role of the parent instances, or "
                     "--any-host.");
        return CTL_USAGE;
    }
    if ((o->nodes != NULL || !was_attested) &&
        !app_nodes_parse(text_setting(o->nodes != NULL ? o->nodes : DEFAULT_NODES), &file->nodes)) {
        ctl_complain("--nodes must be " APP_NODES_RULE ".");
        return CTL_USAGE;
    }
    file->format = APP_FILE_FORMAT_ATTESTED;
    return ctl_names_hosts(o) ? ctl_hosts_read(o, &file->hosts) : CTL_DONE;
}

/* Somebody else's createApp may have come first. */
static enum ctl_exit refuse_owner(const struct ctl_target *t) {
    const struct ctl_options *o = &t->o;
    struct ctl_search search = { .owner = o->app.owner, .next_id = o->app_id + 1 };
    char owner[WALLET_TEXT_BYTES];
    char advice[96] = "Take the id from the receipt of your own `novakmsctl app create`.";
    if (ctl_record_search(o, &search) == CTL_DONE && search.found_id != 0) {
        (void)snprintf(advice, sizeof(advice), "Application %" PRIu64 " belongs to --owner.",
                       search.found_id);
    }
    ctl_complain("application %" PRIu64 " belongs to %s, not to --owner, and that account can take "
                 "its keys. %s",
                 o->app_id, wallet_format(&t->record.owner, owner), advice);
    return CTL_PERMISSION;
}

/* Only a grant that app check would report moves the number, because each change of the file needs a new image. */
static void note_owner(const struct ctl_record *record, struct ctl_document *doc) {
    doc->note.owner = record->owner;
    for (size_t i = (size_t)doc->note.reviewed_number; i < record->grant_count; i++) {
        const struct ctl_grant *grant = &record->grants[i];
        const bool is_covered = ctl_hosts_cover(&doc->file.hosts, &grant->terms);
        if (grant->state == CTL_GRANT_CANCELLED ||
            (is_covered && wallet_equal(&grant->added_by, &record->owner))) {
            continue;
        }
        doc->note.reviewed_number = grant->number;
        if (!is_covered) {
            ctl_warn("warning: grant %" PRIu64
                     " is for other hosts than the file's. Make sure that it is yours, because "
                     "`novakmsctl app check` will accept it once it is removed.",
                     grant->number);
        }
    }
}

enum ctl_exit ctl_hosts_adopt(const struct ctl_options *o, struct ctl_document *doc,
                              bool *is_unserved) {
    AUTO(ctl_target_close) struct ctl_target t = { 0 };
    char pending[WALLET_TEXT_BYTES];
    char app[APP_FILE_OPTIONS_BYTES];
    CTL_TRY(ctl_target_open_id(o, o->app_id, &t));
    CTL_TRY(ctl_target_require_fresh(&t));
    if (wallet_is_zero(&o->app.owner)) {
        ctl_complain("%s needs --owner 0x..., your own account or Safe, to check that the "
                     "application is yours. Its owner can take its keys.",
                     o->command->name);
        return CTL_USAGE;
    }
    if (!wallet_equal(&t.record.owner, &o->app.owner)) {
        return refuse_owner(&t);
    }
    if (!wallet_is_zero(&t.record.pending_owner)) {
        ctl_warn("warning: the application is offered to %s, which can accept it at any time. "
                 "`novakmsctl app transfer none %s` withdraws the offer.",
                 wallet_format(&t.record.pending_owner, pending),
                 app_file_options(&doc->file, app));
    }
    *is_unserved = !t.record.is_served;
    CTL_TRY(ctl_target_require_own_grants(&t, &o->app.owner, 0));
    note_owner(&t.record, doc);
    return CTL_DONE;
}

void ctl_hosts_tell_build(const struct ctl_options *o, const struct ctl_document *doc) {
    struct ctl_target t = { .o = *o, .doc.path = doc->path };
    t.o.app_id = doc->file.app_id;
    printf(
        "To deploy, commit the file, and copy it and novakms-agent into an image with no CMD, and\n"
        "the ENTRYPOINT `/usr/bin/novakms-agent --log-vsock 10001 --app /novakms.app -- PROGRAM`.\n"
        "Then build the image with the nodes' kernel (docs/developers/tutorial.md), and allow it:\n"
        "    docker build -t app .\n"
        "    NITRO_CLI_BLOBS=blobs nitro-cli build-enclave --docker-uri app --output-file "
        "app.eif\n");
    ctl_target_put_command(&t, "allow app.eif");
    ctl_target_end_command(&t);
    printf("That prints a transaction, or sends it with --send-with 'cast send --ledger --rpc-url "
           "URL'.\n");
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The restore command: shows what a backup holds, gets the owner's signature, and sends the file to a node.
 * A full restore may have several files; the cluster serves after the last. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "formats/backup_file.h"
#include "novakmsctl/commands/backup/backup_path.h"
#include "novakmsctl/commands/backup/restore_signer.h"
#include "novakmsctl/commands/backup/restoring.h"
#include "novakmsctl/common/app_pin.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/branches.h"

/* Heads that a salvage tries from the end of the file, to find an intact one. */
#define HEAD_COUNT_MAX 64u

/* ---- The file and the selection ---- */

static RC read_end(struct restoring *r, size_t idx, struct status *why) {
    struct backup_chunk chunk;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, BACKUP_BODY_BYTES_MAX);
    TRY(restoring_read_part(r, idx, &arena, &chunk, why));
    return span_copy(chunk.head, r->end, sizeof(r->end));
}

static RC open_parts(struct restoring *r, struct status *why) {
    const char *path = r->path;
    if (r->o->backup.salvage) {
        TRY(ctl_salvage_open(&r->salvage, path, why));
        r->header = &r->salvage.header;
        r->part_count = r->salvage.count;
    } else {
        struct rc rc = ctl_backup_open(&r->file, path, why);
        if (rc.err != E_OK && why->reason == REASON_BACKUP_DAMAGED) {
            return FAIL(why, MALFORMED, "%s is damaged; --salvage restores its intact chunks",
                        path);
        }
        TRY(rc);
        if (!r->file.is_whole) {
            return FAIL(why, MALFORMED, "%s is incomplete; --salvage restores its intact chunks",
                        path);
        }
        r->header = &r->file.header;
        r->part_count = r->file.count;
    }
    r->encoded_header = backup_header_write(r->header, r->header_bytes);
    return read_end(r, r->part_count - 1, why);
}

static enum ctl_exit open_file(struct restoring *r) {
    struct status why = { 0 };
    struct rc rc = open_parts(r, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain("%s.", why.text);
    }
    return rc.err == E_OK ? CTL_DONE : CTL_OTHER;
}

static bool read_name(const struct ctl_options *o, const char *what, const char *text,
                      struct span *out) {
    struct novakms_span name;
    if (!ctl_read_text(what, novakms_text(text), o->key_format, &name)) {
        return false;
    }
    *out = (struct span){ name.ptr, name.len };
    return true;
}

static enum ctl_exit read_selection(struct restoring *r) {
    const struct ctl_options *o = r->o;
    struct backup_wanted *wanted = &r->wanted;
    *wanted =
        (struct backup_wanted){ .is_all = o->app_id == 0, .app_id = o->app_id, .keys = r->keys };
    if (wanted->is_all && o->prefix != NULL) {
        ctl_complain("keys and --prefix need --app-id N or --app FILE.");
        return CTL_USAGE;
    }
    for (unsigned i = 1; !wanted->is_all && i < o->operand_count; i++, wanted->key_count++) {
        if (!read_name(o, "KEY", o->operands[i], &r->keys[i - 1])) {
            return CTL_USAGE;
        }
    }
    if (o->prefix != NULL && !read_name(o, "--prefix", o->prefix, &wanted->prefix)) {
        return CTL_USAGE;
    }
    if (o->prefix != NULL && wanted->prefix.len == 0 && wanted->key_count > 0) {
        ctl_complain("an empty --prefix selects every key; leave out either it or the keys.");
        return CTL_USAGE;
    }
    return CTL_DONE;
}

static enum ctl_exit begin_claim(struct restoring *r) {
    enum ctl_exit code = ctl_claim_begin(r->client, &r->claim);
    if (code == CTL_DONE && backup_terms_select(&r->claim.terms, &r->wanted).err != E_OK) {
        ctl_complain("a key or a prefix has at most %d bytes.", STORE_KEY_BYTES_MAX);
        return CTL_USAGE;
    }
    r->claim.right = BACKUP_RESTORE;
    r->claim.terms.is_salvage = r->o->backup.salvage;
    return code;
}

/* ---- What the backup holds ---- */

/* Returns false on error, which is then in *result. */
static bool ask_summary(struct restoring *r, struct novakms_result **result, bool *is_held) {
    Novakms__V1__ShowBackupRequest request = NOVAKMS__V1__SHOW_BACKUP_REQUEST__INIT;
    struct backup_terms *terms = &r->claim.terms;
    request.pass = r->is_old_node ? &r->pass.message : NULL;
    request.header = ctl_backup_bytes(r->encoded_header);
    request.end = (ProtobufCBinaryData){ sizeof(r->end), r->end };
    request.app_id = r->o->app_id;
    request.salvage = r->o->backup.salvage;
    novakms_free(result);
    Novakms__V1__ShowBackupResponse *answer = (Novakms__V1__ShowBackupResponse *)ctl_backup_call(
        r->client, "ShowBackup", &request.base, result);
    if (answer == NULL) {
        return false;
    }
    r->is_shown = answer->summary != NULL;
    if (r->is_shown) {
        r->summary = *answer->summary; /* Only its numbers are used. */
    }
    r->apart_ms_max = answer->files_apart_ms_max;
    r->acceptance_threshold = answer->acceptance_threshold;
    r->is_truncated = answer->is_truncated != 0;
    *is_held = answer->is_data_held != 0;
    if (answer->hold_id.len == sizeof(terms->hold)) {
        memcpy(terms->hold, answer->hold_id.data, sizeof(terms->hold));
    }
    protobuf_c_message_free_unpacked(&answer->base, NULL);
    return true;
}

static enum ctl_exit print_summary(const struct restoring *r, bool is_held) {
    char text[CTL_SUMMARY_BYTES];
    if (!r->is_shown) {
        ctl_complain("the node does not say what the backup holds: nothing was restored.");
        return CTL_OTHER;
    }
    restoring_print_name(r, stderr);
    (void)fprintf(stderr, "%s\n", ctl_summary_text(&r->summary, text));
    if (r->summary.generation < r->summary.newest_generation) {
        ctl_warn(
            "warning: this backup is from before the last rotation. Whoever has that older secret "
            "could have forged it, including its date: use only a file from storage that you "
            "trust.");
    }
    if (r->header->is_unproven) {
        ctl_warn("warning: this backup is unproven, and may lack acknowledged writes.");
    }
    if (is_held != r->wanted.is_all) {
        ctl_complain(is_held ? "the cluster is awaiting a full restore, which the cluster's owner "
                               "signs: they leave out --app-id and --app."
                             : "the cluster serves data: only a selective restore, with --app-id, "
                               "is possible.");
        return CTL_OTHER;
    }
    return CTL_DONE;
}

static enum ctl_exit fall_back(struct restoring *r) {
    if (ctl_running_app() != NULL && ctl_pin_is_required(ctl_running_app())) {
        ctl_complain("this node asks for a signature that names no keys, which no genuine node on "
                     "AppRegistry does. Nothing was signed. Run `novakmsctl app check`.");
        return CTL_PERMISSION;
    }
    r->is_old_node = true;
    r->claim.right = BACKUP_RESTORE_1;
    if (r->o->backup.salvage || (r->wanted.key_count > 0 && r->wanted.prefix.len > 0)) {
        ctl_complain("this node is of an older release, which has neither --salvage nor keys "
                     "together with --prefix.");
        return CTL_OTHER;
    }
    ctl_warn("warning: this node is of an older release. It shows the backup's date only after "
             "signing, writes before it has verified the file, and may replace wallets.");
    return CTL_DONE;
}

/* Asks without a signature. Only a node of an older release refuses that. */
static enum ctl_exit show(struct restoring *r) {
    struct novakms_result *result = NULL;
    struct status why;
    bool is_held = false;
    bool is_answered = ask_summary(r, &result, &is_held);
    for (size_t i = 2; r->o->backup.salvage && i <= r->part_count && i <= HEAD_COUNT_MAX; i++) {
        if (is_answered || result->reason != REASON_BACKUP_DAMAGED ||
            read_end(r, r->part_count - i, &why).err != E_OK) {
            break;
        }
        restoring_pause_ms(RETRY_MS / 4); /* Nodes limit the calls of unauthenticated clients. */
        is_answered = ask_summary(r, &result, &is_held);
    }
    enum ctl_exit code = is_answered                                 ? print_summary(r, is_held)
                         : result->code == NOVAKMS_PERMISSION_DENIED ? fall_back(r)
                                                                     : restoring_report(r, result);
    novakms_free(&result);
    struct backup_terms *terms = &r->claim.terms;
    terms->taken_unix_s = r->summary.unix_ms / 1000;
    terms->app_count = r->summary.apps;
    terms->record_count = r->summary.records;
    struct rc rc = backup_terms_set_file(terms, r->header, (struct span){ r->end, sizeof(r->end) });
    if (rc.err != E_OK) {
        ctl_complain("the text to sign could not be made: %s.", err_text(rc.err));
        return CTL_OTHER;
    }
    return code;
}

/* A signature that was made yesterday has yesterday's expiry. */
static enum ctl_exit show_on_old_node(struct restoring *r) {
    if (!r->is_old_node) {
        return CTL_DONE;
    }
    struct novakms_result *result = NULL;
    bool is_held = false;
    bool is_answered = ask_summary(r, &result, &is_held);
    if (!is_answered && result->code == NOVAKMS_PERMISSION_DENIED &&
        restoring_is_text_unknown(r->o)) {
        r->pass.message.until -= DAY_S;
        is_answered = ask_summary(r, &result, &is_held);
    }
    enum ctl_exit code = is_answered ? print_summary(r, is_held) : restoring_report(r, result);
    novakms_free(&result);
    return code;
}

/* ---- The owner's decision ---- */

/* The caller owns the details. */
static struct ctl_text text_to_sign(struct restoring *r) {
    struct ctl_text item = { .text = backup_claim_text(&r->claim, r->text),
                             .out = &r->pass,
                             .label = restoring_has_several(r->o) ? r->path : NULL };
    if (r->is_shown) {
        item.details = json_pack(
            "{s:{s:o,s:o,s:o},s:o*}", "backup", "unix_ms", ctl_json_u64(r->summary.unix_ms), "apps",
            ctl_json_u64(r->summary.apps), "records", ctl_json_u64(r->summary.records), "file",
            item.label == NULL ? NULL : ctl_json_text(item.label));
    }
    return item;
}

/* For a run that only prepares the restore. The node does not say whether custodians have accepted the file already; a
 * restore that lacks them is refused with their count. */
static enum ctl_exit tell_acceptance(struct restoring *r) {
    if (r->acceptance_threshold != 0) {
        ctl_warn("%s %s. The node restores it only after "
                 "%" PRIu32 " custodians have each run `novakmsctl approve --backup HASH "
                 "--identity KEY --text SHARE_TEXT`, with HASH from their own records.",
                 r->path,
                 r->o->backup.salvage ? "needs the custodians' acceptance for a salvage"
                                      : "is of a generation that is or may be retired",
                 r->acceptance_threshold);
    }
    return CTL_DONE;
}

static enum ctl_exit confirm(const struct ctl_options *o) {
    const bool is_yes = o->yes || ctl_input_confirm("Restore it?", "nothing was restored");
    return is_yes ? CTL_DONE : CTL_OTHER;
}

/* ---- The command ---- */

/* The files of one command, in the order in which they are restored. */
struct files {
    struct restoring *at[CTL_OPERAND_COUNT_MAX];
    size_t count;
};

static void files_close(struct files *files) {
    for (size_t i = 0; i < files->count; i++) {
        restoring_close(files->at[i]);
        free(files->at[i]);
    }
}

static enum ctl_exit add_file(struct files *files, const struct ctl_options *o,
                              struct novakms *client) {
    struct restoring *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    r->o = o;
    r->client = client;
    r->path = o->operands[files->count];
    files->at[files->count++] = r;
    if (files->count > 1 && strcmp(r->path, "-") != 0 && access(r->path, F_OK) != 0) {
        ctl_complain("%s is not a file; keys and --prefix need --app-id N or --app FILE.", r->path);
        return CTL_USAGE;
    }
    CTL_TRY(read_selection(r));
    return open_file(r);
}

static enum ctl_exit for_each(const struct files *files,
                              enum ctl_exit (*step)(struct restoring *r)) {
    enum ctl_exit code = CTL_DONE;
    for (size_t i = 0; i < files->count && code == CTL_DONE; i++) {
        code = step(files->at[i]);
    }
    return code;
}

/* Newest first, because the first wallet that is restored under a name keeps it. */
static int compare_files(const void *left, const void *right) {
    const struct restoring *a = *(struct restoring *const *)left;
    const struct restoring *b = *(struct restoring *const *)right;
    if (a->summary.unix_ms != b->summary.unix_ms) {
        return a->summary.unix_ms > b->summary.unix_ms ? -1 : 1;
    }
    return span_compare(a->encoded_header, b->encoded_header);
}

/* The node checks the same, but only after it has merged the earlier files. */
static enum ctl_exit order_files(struct files *files) {
    struct backup_series series = { 0 };
    struct status why = { 0 };
    qsort(files->at, files->count, sizeof(struct restoring *), compare_files);
    for (size_t i = 0; i < files->count; i++) {
        struct restoring *r = files->at[i];
        if (r->apart_ms_max == 0) {
            ctl_complain("this node is of an older release, which restores only one file.");
            return CTL_OTHER;
        }
        if (backup_series_add(&series, r->header, r->summary.unix_ms, r->apart_ms_max, &why).err !=
            E_OK) {
            ctl_complain("%s (%s; the newest file is %s): %s. Nothing was restored.", r->path,
                         r->header->is_unproven ? "unproven" : "proven", files->at[0]->path,
                         why.text);
            return CTL_OTHER;
        }
        r->claim.terms.has_more = i + 1 < files->count;
        r->claim.terms.earlier_count = (uint32_t)i;
    }
    return CTL_DONE;
}

/* Returns true if all files' texts are signed. */
static bool sign(const struct files *files, const struct ctl_options *o, enum ctl_exit *code) {
    const struct backup_claim *first = &files->at[0]->claim;
    struct ctl_app signer = { .kms_registry = first->kms_registry };
    *code = ctl_restore_find_signer(o, files->at[0]->client, &signer);
    if (*code != CTL_DONE) {
        return false;
    }
    struct ctl_authorization a = ctl_authorization_begin(o, &signer, first->chain_id);
    struct ctl_text texts[CTL_OPERAND_COUNT_MAX] = { 0 };
    uint64_t nonce = o->backup.nonce;
    if (o->request != NULL || o->submitted != NULL) {
        nonce = nonce != 0 ? nonce : a.issued_unix_ms; /* A text works only once. */
    } else if (o->until_unix_s == 0) {
        /* The end of tomorrow, so that a later run arrives at the text that was signed elsewhere. */
        a.until_unix_s = (a.issued_unix_ms / 1000 / DAY_S + 2) * DAY_S;
    }
    if (nonce == 0 && ctl_signs_here(o) &&
        !restoring_fill_random((uint8_t *)&nonce, sizeof(nonce))) {
        *code = CTL_OTHER;
        return false;
    }
    for (size_t i = 0; i < files->count; i++) {
        files->at[i]->claim.terms.nonce = nonce;
        files->at[i]->claim.until_unix_s = a.until_unix_s;
        texts[i] = text_to_sign(files->at[i]);
    }
    const bool is_signed = ctl_authorize(&a, texts, files->count, code);
    for (size_t i = 0; i < files->count; i++) {
        json_decref(texts[i].details);
    }
    return is_signed;
}

static enum ctl_exit prepare(struct files *files, const struct ctl_options *o,
                             struct novakms *client) {
    CTL_TRY(add_file(files, o, client));
    while (restoring_has_several(o) && files->count < o->operand_count) {
        CTL_TRY(add_file(files, o, client));
    }
    CTL_TRY(for_each(files, begin_claim));
    if (o->app_id != 0 && !ctl_signs_later(o)) {
        CTL_TRY(ctl_require_one_branch(o, client));
    }
    CTL_TRY(for_each(files, show));
    if (o->app_id != 0) {
        return CTL_DONE;
    }
    ctl_warn("warning: named keys and secrets return to their state in the backup. Versions "
             "that were disabled later are enabled again: tell the applications' owners.");
    if (!restoring_has_several(o)) {
        ctl_warn("If you have further files, such as FILE.unproven, name them all in this command: "
                 "none can be added once the cluster serves.");
        return CTL_DONE;
    }
    return order_files(files);
}

enum ctl_exit ctl_restore(const struct ctl_options *o, struct novakms *client) {
    AUTO(files_close) struct files files = { 0 };
    CTL_TRY(prepare(&files, o, client));
    enum ctl_exit code = CTL_DONE;
    if (!sign(&files, o, &code)) {
        CTL_TRY(for_each(&files, tell_acceptance));
        return code;
    }
    CTL_TRY(for_each(&files, show_on_old_node));
    CTL_TRY(confirm(o));
    return for_each(&files, restoring_send);
}

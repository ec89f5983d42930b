/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a backup to a node, last part first. The node tracks the progress (restoring.h). */
#include "base/clock.h"
#include "novakmsctl/commands/backup/restore_summary.h"
#include "novakmsctl/commands/backup/restoring.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/output.h"

#define POLL_MS 10
#define TELL_MS 3000u   /* A longer wait is explained. */
#define TRIES_MS 60000u /* An unavailable node is retried for this long. */
/* Responses that show no progress, as from a node that has to start again. */
#define SETBACK_COUNT_MAX 16u

typedef Novakms__V1__RestoreBackupResponse restore_response;

/* Moves on to the next candidate: yesterday's text, then the same two of version 1. Returns false after the
 * last. */
static bool try_another_text(struct restoring *r) {
    if (!restoring_is_text_unknown(r->o) || r->is_old_node) {
        return false;
    }
    if (r->pass.message.until == r->claim.until_unix_s) {
        r->pass.message.until -= DAY_S;
        return true;
    }
    bool has_another =
        r->claim.right == BACKUP_RESTORE && !r->o->backup.salvage && !restoring_has_several(r->o);
    r->pass.message.until = r->claim.until_unix_s;
    r->claim.right = BACKUP_RESTORE_1;
    return has_another;
}

/* ---- The result ---- */

/* Takes ownership of the object. */
static enum ctl_exit print_json(const struct restoring *r, json_t *object) {
    if (restoring_has_several(r->o) &&
        json_object_set_new(object, "file", ctl_json_text(r->path)) != 0) {
        json_decref(object);
        object = NULL;
    }
    return ctl_json_print(object);
}

static enum ctl_exit print_result(const struct restoring *r, const restore_response *done) {
    if (r->o->json) {
        return print_json(r, ctl_restore_summary_json(r->o, done, r->is_truncated));
    }
    restoring_print_name(r, stdout);
    ctl_restore_summary_print(done, r->is_truncated);
    return CTL_DONE;
}

/* ---- Sending the parts ---- */

struct progress {
    uint64_t left;    /* Parts. */
    bool is_known;    /* left comes from the latest response. */
    bool is_greeted;  /* The latest call succeeded, so its connection takes large messages. */
    bool is_accepted; /* A node has accepted the signature. */
    bool is_done;
    uint64_t failed_ms;    /* Since when the node is unavailable; 0: it responds. */
    uint64_t refused_left; /* The part that was refused last. */
    uint64_t sent_ms;      /* When the last part was staged. */
    bool has_told;
    unsigned setback_count;
};

/* Without a part, only shows the signature, in a call that is small whatever is selected. */
static restore_response *send_part(struct restoring *r, const struct backup_chunk *part,
                                   uint64_t idx, struct novakms_result **result) {
    Novakms__V1__RestoreBackupRequest request = NOVAKMS__V1__RESTORE_BACKUP_REQUEST__INIT;
    Novakms__V1__RestoreTerms terms = NOVAKMS__V1__RESTORE_TERMS__INIT;
    Novakms__V1__SelectionDigest selection = NOVAKMS__V1__SELECTION_DIGEST__INIT;
    ProtobufCBinaryData keys[CTL_OPERAND_COUNT_MAX];
    for (size_t i = 0; i < r->wanted.key_count; i++) {
        keys[i] = ctl_backup_bytes(r->keys[i]);
    }
    terms.has_more = r->claim.terms.has_more;
    terms.earlier_files = r->claim.terms.earlier_count;
    terms.nonce = r->claim.terms.nonce;
    terms.hold_id = (ProtobufCBinaryData){ sizeof(r->claim.terms.hold), r->claim.terms.hold };
    terms.salvage_parts = r->o->backup.salvage ? r->part_count : 0;
    request.terms = r->claim.right == BACKUP_RESTORE ? &terms : NULL;
    request.pass = &r->pass.message;
    request.header = ctl_backup_bytes(r->encoded_header);
    request.end = (ProtobufCBinaryData){ sizeof(r->end), r->end };
    request.restore_id = (ProtobufCBinaryData){ sizeof(r->id), r->id };
    request.app_id = r->o->app_id;
    if (part == NULL) {
        selection.keys = (uint32_t)r->wanted.key_count;
        selection.has_prefix = r->claim.terms.has_prefix;
        selection.hash = (ProtobufCBinaryData){ BACKUP_HASH_BYTES, r->claim.terms.selection };
        terms.selection = &selection;
    } else {
        request.head = ctl_backup_bytes(part->head);
        request.body = ctl_backup_bytes(part->body);
        request.part = idx;
        request.n_keys = r->wanted.key_count;
        request.keys = keys;
        request.prefix = ctl_backup_bytes(r->wanted.prefix);
    }
    return (restore_response *)ctl_backup_call(r->client, "RestoreBackup", &request.base, result);
}

/* After a failure the next call has no part: another node starts from the end, and a new connection may send
 * large messages only after a small one has shown the signature. Such a refusal is retried once per part. */
static bool may_retry(struct restoring *r, struct progress *p,
                      const struct novakms_result *result) {
    uint64_t now_ms = clock_mono_ms();
    p->failed_ms = p->failed_ms == 0 ? now_ms : p->failed_ms;
    if (result->code == NOVAKMS_UNAVAILABLE || result->code == NOVAKMS_DEADLINE_EXCEEDED) {
        restoring_pause_ms(RETRY_MS);
        return now_ms - p->failed_ms < TRIES_MS && !ctl_is_refused_for_halt(result->text);
    }
    if (result->code == NOVAKMS_PERMISSION_DENIED) {
        return !p->is_accepted && try_another_text(r);
    }
    bool is_first = result->reason == REASON_FRAME_TOO_LARGE && p->is_known && p->left > 0 &&
                    p->left != p->refused_left;
    p->refused_left = p->left;
    return is_first;
}

static void await_node(struct progress *p, const restore_response *answer) {
    uint64_t now_ms = clock_mono_ms();
    p->sent_ms = p->sent_ms == 0 ? now_ms : p->sent_ms;
    if (!p->has_told && now_ms - p->sent_ms > TELL_MS) {
        p->has_told = true;
        ctl_warn("waiting: %s.", answer->waits_for);
    }
    restoring_pause_ms(POLL_MS);
}

static enum ctl_exit take_response(struct restoring *r, struct progress *p,
                                   const restore_response *answer) {
    if (!p->is_accepted && r->claim.right == BACKUP_RESTORE_1 && !r->is_old_node) {
        ctl_warn("warning: this signature is of the deprecated version 1, which names "
                 "neither the backup's date nor the keys.");
    }
    bool has_sent = p->is_known && p->left > 0;
    bool is_setback = p->is_accepted && answer->left + (has_sent ? 1 : 0) > p->left;
    if (answer->left > r->part_count - (r->o->backup.salvage ? 0 : 1)) {
        ctl_complain("the backup is damaged: a chunk is missing. Nothing was restored. Use another "
                     "backup, or --salvage to restore the intact chunks of this one.");
        return CTL_OTHER;
    }
    if (is_setback && ++p->setback_count > SETBACK_COUNT_MAX) {
        ctl_complain("the restore makes no progress: is another one running on this node?");
        return CTL_OTHER;
    }
    p->left = answer->left;
    p->is_known = true;
    p->is_accepted = true;
    p->is_done = answer->is_done != 0;
    p->failed_ms = 0;
    ctl_progress("restore", r->part_count + (p->is_done ? 1 : 0) - p->left, r->part_count + 1);
    if (p->left == 0 && !p->is_done) {
        await_node(p, answer);
    }
    return p->is_done ? print_result(r, answer) : CTL_DONE;
}

static enum ctl_exit send_next(struct restoring *r, struct progress *p) {
    struct backup_chunk part = { 0 };
    struct novakms_result *result = NULL;
    struct status why = { 0 };
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, 2 * BACKUP_BODY_BYTES_MAX);
    uint64_t idx = p->left > 0 ? p->left - 1 : 0;
    if (p->is_known && p->left > 0 &&
        restoring_read_part(r, (size_t)idx, &arena, &part, &why).err != E_OK) {
        ctl_complain("%s.", why.text);
        return CTL_OTHER;
    }
    bool is_greeting = !p->is_greeted && r->claim.right == BACKUP_RESTORE;
    restore_response *answer = send_part(r, is_greeting ? NULL : &part, idx, &result);
    p->is_greeted = answer != NULL;
    enum ctl_exit code = CTL_DONE;
    if (answer == NULL) {
        code = may_retry(r, p, result) ? CTL_DONE : restoring_report(r, result);
        p->is_known = false;
    } else {
        code = is_greeting ? CTL_DONE : take_response(r, p, answer);
        protobuf_c_message_free_unpacked(&answer->base, NULL);
    }
    novakms_free(&result);
    return code;
}

enum ctl_exit restoring_send(struct restoring *r) {
    struct progress p = { 0 };
    enum ctl_exit code = restoring_fill_random(r->id, sizeof(r->id)) ? CTL_DONE : CTL_OTHER;
    while (code == CTL_DONE && !p.is_done) {
        code = send_next(r, &p);
    }
    (void)fflush(stdout);
    if (code != CTL_DONE && restoring_has_several(r->o)) {
        ctl_warn(
            "The restore stopped at %s. Repeat the command, with the signatures in the order of "
            "their texts. Leave a file out only if it is damaged.",
            r->path);
    }
    return code;
}

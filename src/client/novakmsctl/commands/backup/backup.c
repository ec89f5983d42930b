/* SPDX-License-Identifier: Apache-2.0 */
/* The backup command: takes or resumes a backup, verifies it and replaces the old file. With
 * --check it only verifies a file, and with --hash it only hashes a file. */
#include "novakmsctl/commands/backup/backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/commands/backup/backup_check.h"
#include "novakmsctl/commands/backup/backup_path.h"
#include "novakmsctl/commands/backup/backup_pipeline.h"
#include "novakmsctl/commands/backup/salvage.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/run.h"
#include "novakmsctl/trust/branches.h"
#include "novakmsctl/trust/trust.h"

#define PASS_S 86400u
#define HASH_TEXT_BYTES (2 + HEX_TEXT_BYTES(BACKUP_HASH_BYTES))

#define RESTART_COUNT_MAX 4u
/* A backup fails after this many passes over the log without progress, if they had this many bytes. */
#define STALLED_PASS_COUNT_MAX 4u
#define STALLED_BYTES_MAX ((uint64_t)8 * 1024 * 1024)

/* ---- backup ---- */

/* A pass reads the log up to where it ended when the pass began. The next pass reads what was written
 * meanwhile, so the backup ends only if the passes shrink. They are measured in bytes, because a position in
 * the log costs nothing to read once its key is overwritten. */
struct passes {
    uint64_t end;         /* Of the current pass, as a position in the log. 0: none has begun. */
    uint64_t bytes;       /* Of the current pass so far. */
    uint64_t least_bytes; /* Of the last pass that counted as progress. 0: none has ended. */
    unsigned stalled_count;
    uint64_t stalled_bytes;
};

struct taking {
    struct ctl_taker taker;
    struct ctl_destination to;
    bool is_continuing; /* The next call continues to.part. */
    bool is_resumed;    /* An earlier run wrote the start of to.part. */
    unsigned restart_count;
    struct passes passes;
    Novakms__V1__BackupSummary summary;
};

/* With ctl_signs_later, it only shows the text or writes the request. */
static enum ctl_exit sign_pass(struct ctl_taker *t) {
    struct backup_claim claim;
    char text[BACKUP_CLAIM_BYTES];
    if (!ctl_require_signer(t->o) ||
        (t->o->permission != NULL &&
         !ctl_read_permission(t->o->permission, false, &t->permission))) {
        return CTL_USAGE;
    }
    enum ctl_exit code = ctl_claim_begin(t->client, &claim);
    if (code != CTL_DONE) {
        return code;
    }
    const struct ctl_app cluster = { .kms_registry = claim.kms_registry };
    struct ctl_authorization a = ctl_authorization_begin(t->o, &cluster, claim.chain_id);
    if (ctl_signs_here(t->o)) {
        a.until_unix_s = a.issued_unix_ms / 1000 + PASS_S;
    }
    claim.right = BACKUP_TAKE;
    claim.until_unix_s = a.until_unix_s;
    const struct ctl_text item = { .text = backup_claim_text(&claim, text), .out = &t->pass };
    (void)ctl_authorize(&a, &item, 1, &code);
    return code;
}

static enum ctl_exit complain(struct rc rc, struct status *why) {
    status_complete(why, rc);
    ctl_complain("%s.", why->text);
    return CTL_OTHER;
}

static void response_free(Novakms__V1__ReadBackupResponse **response) {
    if (*response != NULL) {
        protobuf_c_message_free_unpacked(&(*response)->base, NULL);
    }
    *response = NULL;
}

/* ---- Calls ---- */

/* A file's header and one of its heads, as requests have them. */
struct cursor {
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    size_t header_len;
    uint8_t head[BACKUP_HEAD_BYTES];
};

static RC read_cursor(const struct backup_file *file, size_t idx, struct cursor *out,
                      struct status *why) {
    struct backup_chunk chunk;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, 2 * BACKUP_BODY_BYTES_MAX);
    out->header_len = backup_header_write(&file->header, out->header).len;
    TRY(backup_file_read(file, idx, &arena, &chunk, why));
    return span_copy(chunk.head, out->head, sizeof(out->head));
}

static Novakms__V1__ReadBackupRequest make_request(struct ctl_taker *taker) {
    Novakms__V1__ReadBackupRequest request = NOVAKMS__V1__READ_BACKUP_REQUEST__INIT;
    request.pass = &taker->pass.message;
    request.permission = taker->o->permission != NULL ? &taker->permission.message : NULL;
    request.version_max = BACKUP_VERSION_2;
    request.unproven = taker->o->backup.unproven;
    return request;
}

/* Asks for the chunk after the cursor, or for a new file if it is NULL. Replaces *result, which says why
 * if the response is NULL. */
static Novakms__V1__ReadBackupResponse *ask(struct taking *t, const struct cursor *cursor,
                                            struct novakms_result **result) {
    struct ctl_taker *taker = &t->taker;
    Novakms__V1__ReadBackupRequest request = make_request(taker);
    if (cursor != NULL) {
        request.header = ctl_backup_bytes((struct span){ cursor->header, cursor->header_len });
        request.head = ctl_backup_bytes((struct span){ cursor->head, sizeof(cursor->head) });
    }
    novakms_free(result);
    /* A node that writes only version 1 gets one call at a time, with pauses between them. */
    bool must_rest = cursor != NULL && cursor->header_len == BACKUP_HEADER_1_BYTES;
    ProtobufCMessage *response =
        must_rest
            ? ctl_backup_call(taker->client, "ReadBackup", &request.base, result)
            : ctl_backup_transfer(taker->o, taker->client, "ReadBackup", &request.base, result);
    return (Novakms__V1__ReadBackupResponse *)response;
}

/* ---- Nodes that write only version 1 ---- */

static bool is_version_1(const Novakms__V1__ReadBackupResponse *response) {
    return response != NULL && response->header.len == BACKUP_HEADER_1_BYTES;
}

static bool has_old_version_1(const struct taking *t) {
    const struct backup_file *old = &t->to.old;
    return old->is_whole && old->count >= 2 && old->header.version == BACKUP_VERSION_1;
}

/* Version 1 names no history. But a node continues a file only if the same incarnation wrote it, and an
 * incarnation never loses data. */
static bool has_node_written_old(struct taking *t) {
    struct cursor cursor;
    struct status why;
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (!has_old_version_1(t) ||
        read_cursor(&t->to.old, t->to.old.count - 2, &cursor, &why).err != E_OK) {
        return false;
    }
    AUTO(response_free) Novakms__V1__ReadBackupResponse *response = ask(t, &cursor, &result);
    return response != NULL;
}

/* Prefers a node that proves its backup, and then the node that wrote the old file. */
static Novakms__V1__ReadBackupResponse *ask_first(struct taking *t,
                                                  struct novakms_result **result) {
    Novakms__V1__ReadBackupResponse *response = ask(t, NULL, result);
    uint32_t tried_count = 1;
    while (is_version_1(response) && ctl_try_next_node(t->taker.client, tried_count)) {
        tried_count++;
        response_free(&response);
        response = ask(t, NULL, result);
    }
    if (!is_version_1(response) || tried_count == 1 || !has_old_version_1(t)) {
        return response;
    }
    tried_count = 1;
    while (!has_node_written_old(t) && ctl_try_next_node(t->taker.client, tried_count)) {
        tried_count++;
    }
    response_free(&response);
    return ask(t, NULL, result);
}

/* ---- Taking the chunks ---- */

static RC note_progress(struct passes *p, const Novakms__V1__ReadBackupResponse *response,
                        struct status *why) {
    p->bytes += response->chunks.len;
    p->end = p->end == 0 ? response->total : p->end;
    if (response->is_whole || response->done < p->end) {
        return OK;
    }
    if (p->least_bytes == 0 || p->bytes < p->least_bytes - p->least_bytes / 16) {
        *p = (struct passes){ .end = response->total, .least_bytes = p->bytes };
        return OK;
    }
    p->stalled_count++;
    p->stalled_bytes += p->bytes;
    p->end = response->total;
    p->bytes = 0;
    if (p->stalled_count < STALLED_PASS_COUNT_MAX || p->stalled_bytes < STALLED_BYTES_MAX) {
        return OK;
    }
    return FAIL(
        why, QUOTA,
        "the backup cannot finish: applications write as fast as it reads. Run it closer to "
        "the node, on a faster link, or when there are fewer writes");
}

static RC begin_file(struct taking *t, const Novakms__V1__ReadBackupResponse *response,
                     struct status *why) {
    const struct span bytes = { response->header.data, response->header.len };
    struct backup_header header;
    if (backup_header_read(bytes, &header, why).err != E_OK ||
        (header.is_unproven && !t->taker.o->backup.unproven)) {
        return FAIL(why, MALFORMED, "the node's response is not part of a backup");
    }
    TRY(ctl_destination_begin(&t->to, &header, why));
    t->is_continuing = true;
    t->is_resumed = false;
    t->passes = (struct passes){ 0 };
    return OK;
}

/* Only the responses to calls that do not follow name them. */
static void note_secrets(struct ctl_destination *to,
                         const Novakms__V1__ReadBackupResponse *response) {
    to->secret_count = 0;
    for (size_t i = 0; i < response->n_secret_hashes && i <= GENERATION_MAX; i++) {
        if (response->secret_hashes[i].len == BACKUP_HASH_BYTES) {
            memcpy(to->secrets[to->secret_count++], response->secret_hashes[i].data,
                   BACKUP_HASH_BYTES);
        }
    }
}

static RC add(struct taking *t, const Novakms__V1__ReadBackupResponse *response,
              struct status *why) {
    const struct span chunks = { response->chunks.data, response->chunks.len };
    if (response->summary == NULL || chunks.len == 0) {
        return FAIL(why, MALFORMED, "the node's response is not part of a backup");
    }
    if (!t->is_continuing) {
        TRY(begin_file(t, response, why));
    }
    TRY(backup_file_add(&t->to.part, chunks, why));
    if (t->to.part.is_whole != (response->is_whole != 0)) {
        return FAIL(why, MALFORMED, "the node does not know where the backup ends");
    }
    t->summary = *response->summary; /* Numbers only. */
    ctl_progress("backup", response->is_whole ? response->total : response->done, response->total);
    struct rc rc = note_progress(&t->passes, response, why);
    if (rc.err != E_OK) {
        ctl_destination_discard(&t->to);
    }
    return rc;
}

/* The pipelined calls after one that named a head. */
struct following {
    struct taking *taking;
    Novakms__V1__ReadBackupRequest request;
    uint8_t tag[XAES_TAG_BYTES]; /* Of the file's last head. */
    struct rc rc;
    struct status *why;
};

static void note_last_head(struct following *f, const Novakms__V1__ReadBackupResponse *response) {
    struct reader r = { response->chunks.data, response->chunks.len };
    struct backup_chunk chunk;
    while (backup_chunk_read(&r, &chunk).err == E_OK) {
        memcpy(f->tag, backup_head_tag(chunk.head), sizeof(f->tag));
    }
}

static const ProtobufCMessage *next_cb(void *ctx, struct arena *arena) {
    const struct following *f = ctx;
    (void)arena;
    return &f->request.base;
}

static bool receive_cb(void *ctx, size_t number, const ProtobufCMessage *message,
                       struct ctl_pace *pace) {
    struct following *f = ctx;
    const Novakms__V1__ReadBackupResponse *response = (const void *)message;
    (void)number;
    if (response == NULL ||
        !span_equal((struct span){ response->previous.data, response->previous.len },
                    (struct span){ f->tag, sizeof(f->tag) })) {
        return false;
    }
    f->rc = add(f->taking, response, f->why);
    note_last_head(f, response);
    *pace = (struct ctl_pace){ response->chunks.len, response->work_us };
    return f->rc.err == E_OK && !f->taking->to.part.is_whole;
}

/* Reads on until the file is complete, or a call fails or is lost. The next call then names a head again,
 * and reports the failure if it lasts. */
static RC follow(struct taking *t, const Novakms__V1__ReadBackupResponse *first,
                 struct status *why) {
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    struct following f = { .taking = t, .request = make_request(&t->taker), .why = why };
    const struct ctl_pipeline pipeline = { .o = t->taker.o,
                                           .client = t->taker.client,
                                           .method = "ReadBackup",
                                           .next = next_cb,
                                           .receive = receive_cb,
                                           .ctx = &f };
    f.request.header = ctl_backup_bytes(backup_header_write(&t->to.part.header, header));
    f.request.follow = true;
    note_last_head(&f, first);
    ctl_pipeline_run(&pipeline, (struct ctl_pace){ first->chunks.len, first->work_us });
    return f.rc;
}

static void begin_again(struct taking *t, const char *reason) {
    ctl_warn("restarting the backup: %s", reason);
    t->is_continuing = false;
    t->restart_count++;
}

/* Returns true if a node refused the file itself: it is damaged, or of another node, master secret or
 * generation. */
static bool is_file_refused(const struct novakms_result *result) {
    return result->code == NOVAKMS_ABORTED || result->code == NOVAKMS_FAILED_PRECONDITION ||
           result->code == NOVAKMS_INVALID_ARGUMENT;
}

/* Returns CTL_DONE if the backup can go on after a failed call. */
static enum ctl_exit recover(struct taking *t, const struct novakms_result *result) {
    if (t->is_continuing && is_file_refused(result) && t->restart_count < RESTART_COUNT_MAX) {
        begin_again(t, result->text);
        return CTL_DONE;
    }
    return ctl_report(result);
}

static enum ctl_exit take_chunks(struct taking *t) {
    struct cursor cursor;
    struct status why = { 0 };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    AUTO(response_free) Novakms__V1__ReadBackupResponse *response = NULL;
    if (t->is_continuing) {
        struct rc rc = read_cursor(&t->to.part, t->to.part.count - 1, &cursor, &why);
        if (rc.err != E_OK) {
            return complain(rc, &why);
        }
        response = ask(t, &cursor, &result);
    } else {
        response = ask_first(t, &result);
    }
    if (response == NULL) {
        return recover(t, result);
    }
    note_secrets(&t->to, response);
    struct rc rc = add(t, response, &why);
    if (rc.err == E_OK && !t->to.part.is_whole && t->to.part.header.version != BACKUP_VERSION_1) {
        rc = follow(t, response, &why);
    }
    return rc.err == E_OK ? CTL_DONE : complain(rc, &why);
}

/* What an earlier run wrote may have been damaged since, for example by a power loss. */
static void verify_resumed(struct taking *t) {
    struct status why = { 0 };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    t->is_resumed = false;
    if (!ctl_backup_verify(&t->taker, &t->to.part, &t->summary, &result, &why)) {
        begin_again(t, result == NULL ? why.text : result->text);
    }
}

/* A file of version 1 is not resumed, because the nodes that write it cannot verify it. */
static bool can_resume(const struct taking *t) {
    const struct backup_file *part = &t->to.part;
    return part->count > 0 && !part->is_whole && part->header.version == BACKUP_VERSION_2 &&
           part->header.is_unproven == t->taker.o->backup.unproven;
}

static enum ctl_exit take(struct taking *t) {
    enum ctl_exit code = CTL_DONE;
    t->is_resumed = can_resume(t);
    t->is_continuing = t->is_resumed;
    while (code == CTL_DONE && !(t->is_continuing && t->to.part.is_whole)) {
        code = take_chunks(t);
        if (code == CTL_DONE && t->is_resumed && t->is_continuing && t->to.part.is_whole) {
            verify_resumed(t);
        }
    }
    return code;
}

/* ---- The result ---- */

static bool is_proven(const struct backup_header *header) {
    return header->version != BACKUP_VERSION_1 && !header->is_unproven;
}

/* Tells the cluster of a published backup. The file is good even if this fails. */
static void confirm(struct taking *t) {
    Novakms__V1__ConfirmBackupRequest request = NOVAKMS__V1__CONFIRM_BACKUP_REQUEST__INIT;
    struct ctl_taker *taker = &t->taker;
    struct cursor end;
    struct status why = { 0 };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    ProtobufCMessage *response = NULL;
    if (read_cursor(&t->to.part, t->to.part.count - 1, &end, &why).err == E_OK) {
        request.pass = &taker->pass.message;
        request.permission = taker->o->permission != NULL ? &taker->permission.message : NULL;
        request.header = ctl_backup_bytes((struct span){ end.header, end.header_len });
        request.end = ctl_backup_bytes((struct span){ end.head, sizeof(end.head) });
        response = ctl_backup_call(taker->client, "ConfirmBackup", &request.base, &result);
    }
    if (response == NULL) {
        ctl_warn("the backup is complete, but the cluster's metrics do not count it: %s",
                 result == NULL ? why.text : result->text);
        return;
    }
    protobuf_c_message_free_unpacked(response, NULL);
}

static const char *hash_text(const struct backup_hash *hash, char out[static HASH_TEXT_BYTES]) {
    out[0] = '0';
    out[1] = 'x';
    hex_encode((struct span){ hash->bytes, sizeof(hash->bytes) }, out + 2);
    return out;
}

/* kept is the new name of the old file, or empty. */
static enum ctl_exit print_json(const char *path, const struct backup_file *file,
                                const Novakms__V1__BackupSummary *summary, const char *kept,
                                const char *hash) {
    const struct backup_header *header = &file->header;
    char history[HEX_TEXT_BYTES(BACKUP_HISTORY_BYTES)];
    hex_encode((struct span){ header->history, sizeof(header->history) }, history);
    return ctl_json_print(
        json_pack("{s:o,s:o,s:o,s:o,s:o,s:i,s:b,s:s?,s:o,s:I,s:s}", "file", ctl_json_text(path),
                  "bytes", ctl_json_u64(file->len), "unix_ms", ctl_json_u64(summary->unix_ms),
                  "apps", ctl_json_u64(summary->apps), "records", ctl_json_u64(summary->records),
                  "version", (int)header->version, "proven", (int)is_proven(header), "history",
                  backup_history_is_known(header->history) ? history : NULL, "kept",
                  kept[0] == '\0' ? json_null() : ctl_json_text(kept), "generation",
                  (json_int_t)summary->generation, "hash", hash));
}

/* The headers do not tell a rotation from a fork, whose branches may have the same history. A file of the new
 * file's generation is of its branch, so the nodes are asked only when the generation changes. */
static bool may_be_of_other_branch(const struct taking *t) {
    const struct ctl_destination *to = &t->to;
    return to->old.len > 0 &&
           !generation_hash_equal(to->old.header.secret_hash, to->part.header.secret_hash) &&
           ctl_may_be_forked(t->taker.o, t->taker.client, to->old.header.secret_hash);
}

static void warn_of_result(const struct taking *t) {
    const struct ctl_destination *to = &t->to;
    bool is_comparable = is_proven(&to->part.header) && is_proven(&to->old.header);
    if (to->kept[0] != '\0' && to->is_forked && t->taker.o->signer == NULL) {
        ctl_warn("the previous file is kept as %s: the cluster may have forked, and a backup has "
                 "only one branch's data. See docs/operators/runbooks/generations.md.",
                 to->kept);
    } else if (to->kept[0] != '\0') {
        ctl_warn("the previous file is kept as %s: %s.", to->kept,
                 is_comparable && !to->is_forked
                     ? "it is from another history of the cluster's data"
                     : "it may hold data that the new file lacks");
    }
    if (to->part.header.version == BACKUP_VERSION_1) {
        ctl_warn(
            "this backup is not proven: the node is of an older release, and cannot prove that "
            "it has every acknowledged write. Upgrade the nodes.");
    } else if (to->part.header.is_unproven) {
        ctl_warn("%s is not proven: it may lack acknowledged writes.", to->path);
    }
}

static enum ctl_exit publish(struct taking *t) {
    const struct ctl_options *o = t->taker.o;
    const struct backup_file *file = &t->to.part;
    char text[CTL_SUMMARY_BYTES];
    struct status why = { 0 };
    bool is_superseded =
        file->header.version == BACKUP_VERSION_1 && !o->backup.unproven && has_node_written_old(t);
    t->to.is_forked = may_be_of_other_branch(t);
    struct backup_hash hash = { 0 };
    char shown[HASH_TEXT_BYTES];
    struct rc rc = backup_file_hash(file, &hash, &why);
    rc = rc.err == E_OK ? ctl_destination_publish(&t->to, is_superseded, &why) : rc;
    if (rc.err != E_OK) {
        if (t->to.kept[0] != '\0') {
            ctl_warn("the previous file is kept as %s.", t->to.kept);
        }
        return complain(rc, &why);
    }
    if (is_proven(&file->header) && !t->to.is_device) {
        confirm(t);
    }
    warn_of_result(t);
    if (o->json) {
        return print_json(o->backup.unproven ? t->to.path : o->operands[0], file, &t->summary,
                          t->to.kept, hash_text(&hash, shown));
    }
    if (!t->to.is_stdout || isatty(STDERR_FILENO) != 0) {
        (void)fprintf(t->to.is_stdout ? stderr : stdout, "%s, %" PRIu64 " KiB\nhash %s\n",
                      ctl_summary_text(&t->summary, text), file->len / 1024,
                      hash_text(&hash, shown));
    }
    return CTL_DONE;
}

static enum ctl_exit run_backup(struct taking *t) {
    const struct ctl_options *o = t->taker.o;
    struct status why = { 0 };
    struct rc rc =
        ctl_destination_open(&t->to, o->operands[0], o->backup.unproven ? ".unproven" : "", &why);
    if (rc.err != E_OK) {
        return complain(rc, &why);
    }
    if (o->json && t->to.is_stdout) {
        ctl_complain("--json and the backup cannot both go to standard output.");
        return CTL_USAGE;
    }
    CTL_TRY(sign_pass(&t->taker));
    CTL_TRY(take(t));
    return publish(t);
}

/* ---- backup --check ---- */

static RC open_complete(struct backup_file *file, const char *path, struct status *why) {
    TRY(ctl_backup_open(file, path, why));
    if (!file->is_whole) {
        return FAIL(why, MALFORMED, "%s is damaged or incomplete: it has no end", file->path);
    }
    if (file->size > file->len) {
        return FAIL(why, MALFORMED, "%s is damaged: %" PRIu64 " bytes follow its end", file->path,
                    file->size - file->len);
    }
    return OK;
}

static enum ctl_exit run_check(struct ctl_taker *taker) {
    const char *path = taker->o->operands[0];
    char text[CTL_SUMMARY_BYTES];
    Novakms__V1__BackupSummary summary;
    struct status why = { 0 };
    AUTO(backup_file_close) struct backup_file file = { 0 };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    struct backup_hash hash = { 0 };
    char shown[HASH_TEXT_BYTES];
    struct rc rc = open_complete(&file, path, &why);
    rc = rc.err == E_OK ? backup_file_hash(&file, &hash, &why) : rc;
    enum ctl_exit code = rc.err == E_OK ? sign_pass(taker) : complain(rc, &why);
    if (code != CTL_DONE) {
        return code;
    }
    if (!ctl_backup_verify(taker, &file, &summary, &result, &why)) {
        code = result == NULL ? complain(ERR(IO), &why) : ctl_report(result);
        return code == CTL_USAGE ? CTL_OTHER : code; /* The file is wrong, not the command line. */
    }
    if (taker->o->json) {
        return print_json(path, &file, &summary, "", hash_text(&hash, shown));
    }
    printf("%s, %" PRIu64 " KiB: intact%s\n", ctl_summary_text(&summary, text), file.len / 1024,
           is_proven(&file.header) ? "" : ", but not proven to hold every acknowledged write");
    return CTL_DONE;
}

enum ctl_exit ctl_backup(const struct ctl_options *o, struct novakms *client) {
    if (o->backup.check && o->backup.unproven) {
        ctl_complain(
            "--check and --unproven exclude each other; give --check the file's full name.");
        return CTL_USAGE;
    }
    if (o->backup.unproven) {
        ctl_trust_warn(o); /* Custodians may be asked to accept this file by its hash. */
    }
    struct taking *t = calloc(1, sizeof(*t));
    if (t == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    t->taker.o = o;
    t->taker.client = client;
    enum ctl_exit code = ctl_signs_later(o) ? sign_pass(&t->taker)
                         : o->backup.check  ? run_check(&t->taker)
                                            : run_backup(t);
    ctl_destination_close(&t->to);
    free(t);
    return code;
}

/* ---- backup --hash ---- */

static RC hash_path(const struct ctl_options *o, struct backup_hash *out, struct status *why) {
    AUTO(backup_file_close) struct backup_file file = { 0 };
    AUTO(ctl_salvage_close) struct ctl_salvage salvage = { 0 };
    if (o->backup.salvage) {
        TRY(ctl_salvage_open(&salvage, o->operands[0], why));
        return ctl_salvage_hash(&salvage, out);
    }
    TRY(open_complete(&file, o->operands[0], why));
    return backup_file_hash(&file, out, why);
}

enum ctl_exit ctl_backup_run(const struct ctl_options *o) {
    struct backup_hash hash = { 0 };
    char shown[HASH_TEXT_BYTES];
    struct status why = { 0 };
    if (o->backup.hash ? o->backup.check || o->backup.unproven : o->backup.salvage) {
        ctl_complain("--hash excludes --check and --unproven, and --salvage needs --hash.");
        return CTL_USAGE;
    }
    if (!o->backup.hash) {
        return ctl_run_call(o, o->command->call, o->command->identity);
    }
    const struct rc rc = hash_path(o, &hash, &why);
    if (rc.err != E_OK) {
        return complain(rc, &why);
    }
    if (o->json) {
        return ctl_json_print(json_pack("{s:o,s:s}", "file", ctl_json_text(o->operands[0]), "hash",
                                        hash_text(&hash, shown)));
    }
    printf("%s\n", hash_text(&hash, shown));
    return CTL_DONE;
}

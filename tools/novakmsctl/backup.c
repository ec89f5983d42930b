/* SPDX-License-Identifier: Apache-2.0 */
/* backup and permit. */
#include "backup.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup/file.h"
#include "backup_call.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "output.h"

/* A permission's file: its end, a blank, the signature. */
#define PERMISSION_BYTES (20 + 3 + 2 * ETH_SIGNATURE_BYTES + 2)
#define PASS_S 86400u

/* ---- backup ---- */

struct taking {
    const struct ctl_options *o;
    struct novakms *client;
    char path[PATH_MAX]; /* What is not whole yet. */
    struct backup_file file;
    struct ctl_signed pass;
    struct ctl_signed permission;
    bool is_permitted; /* By such a permission. */
};

static bool parse_permission(const char *text, struct ctl_signed *out) {
    const char *blank = strchr(text, ' ');
    uint64_t until = 0;
    if (blank == NULL ||
        bytes_parse_decimal((struct span){ (const uint8_t *)text, (size_t)(blank - text) },
                            UINT64_MAX, &until)
                .err != E_OK ||
        hex_decode(text_setting(blank), out->signature.bytes, sizeof(out->signature.bytes)).err !=
            E_OK) {
        return false;
    }
    ctl_signed_set(out, until);
    return true;
}

static bool read_permission(const char *path, struct ctl_signed *out) {
    char text[PERMISSION_BYTES + 1] = "";
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        ctl_complain("%s could not be opened.", path);
        return false;
    }
    size_t len = fread(text, 1, PERMISSION_BYTES, file);
    (void)fclose(file);
    text[len] = '\0';
    if (!parse_permission(text, out)) {
        ctl_complain("%s is not what `novakmsctl permit` writes.", path);
        return false;
    }
    return true;
}

static enum ctl_exit sign_pass(struct taking *t) {
    struct backup_claim claim;
    if (!ctl_can_sign(t->o)) {
        ctl_complain("backup needs the key of who takes it: --identity FILE.");
        return CTL_USAGE;
    }
    t->is_permitted = t->o->permission != NULL;
    if (t->is_permitted && !read_permission(t->o->permission, &t->permission)) {
        return CTL_USAGE;
    }
    enum ctl_exit code = ctl_claim_begin(t->client, &claim);
    if (code != CTL_DONE) {
        return code;
    }
    claim.right = BACKUP_TAKE;
    claim.until_unix_s = clock_unix_ms() / 1000 + PASS_S;
    return ctl_claim_sign(t->o, &claim, &t->pass);
}

static ProtobufCBinaryData lend(struct span in) {
    return (ProtobufCBinaryData){ in.len, (uint8_t *)(uintptr_t)in.ptr };
}

/* Asks for what follows in the file; NULL with *result. */
static Novakms__V1__ReadBackupResponse *ask(struct taking *t, struct arena *arena,
                                            struct novakms_result **result) {
    Novakms__V1__ReadBackupRequest request = NOVAKMS__V1__READ_BACKUP_REQUEST__INIT;
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    struct backup_chunk chunk;
    struct status why;
    request.pass = &t->pass.message;
    request.permission = t->is_permitted ? &t->permission.message : NULL;
    if (t->file.count > 0 &&
        backup_file_read(&t->file, t->file.count - 1, arena, &chunk, &why).err == E_OK) {
        request.header = lend(backup_header_write(&t->file.header, header));
        request.head = lend(chunk.head);
    }
    return (Novakms__V1__ReadBackupResponse *)ctl_backup_call(t->client, "ReadBackup",
                                                              &request.base, result);
}

/* Whether it brings the file further: it may be of something that is no node. */
static bool is_part(const struct taking *t, const Novakms__V1__ReadBackupResponse *answer) {
    return answer->summary != NULL && answer->chunks.len > 0 &&
           (answer->header.len > 0 || t->file.count > 0);
}

static RC add(struct taking *t, const Novakms__V1__ReadBackupResponse *answer, struct status *why) {
    if (!is_part(t, answer)) {
        return FAIL(why, MALFORMED, "the node's answer is no part of a backup");
    }
    if (answer->header.len > 0) {
        struct backup_header header;
        TRY(backup_header_read((struct span){ answer->header.data, answer->header.len }, &header,
                               why));
        backup_file_close(&t->file);
        TRY(backup_file_create(&t->file, t->path, &header, why));
    }
    TRY(backup_file_add(&t->file, (struct span){ answer->chunks.data, answer->chunks.len }, why));
    return t->file.is_whole == (answer->is_whole != 0)
               ? OK
               : FAIL(why, MALFORMED, "the node does not know where the backup ends");
}

/* The node that has begun it is gone, or has another secret by now. */
static bool has_to_begin_again(struct taking *t, const struct novakms_result *result) {
    bool is_void = t->file.count > 0 &&
                   (result->code == NOVAKMS_ABORTED || result->code == NOVAKMS_FAILED_PRECONDITION);
    if (is_void) {
        (void)fprintf(stderr, "novakmsctl: begins again: ");
        ctl_print_text(stderr, result->text);
        (void)fputc('\n', stderr);
        t->file.count = 0;
    }
    return is_void;
}

/* One part; more: it is not whole yet. */
static enum ctl_exit take_part(struct taking *t, Novakms__V1__BackupSummary *summary, bool *more) {
    struct novakms_result *result = NULL;
    struct status why = { 0 };
    enum ctl_exit code = CTL_DONE;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, 2 * BACKUP_BODY_BYTES_MAX);
    Novakms__V1__ReadBackupResponse *answer = ask(t, &arena, &result);
    *more = true;
    if (answer == NULL) {
        code = has_to_begin_again(t, result) ? CTL_DONE : ctl_report(result);
    } else if (add(t, answer, &why).err != E_OK) {
        ctl_complain("%s.", why.text);
        code = CTL_OTHER;
    } else {
        ctl_progress("backup", answer->is_whole ? answer->total : answer->done, answer->total);
        *more = !answer->is_whole;
        *summary = *answer->summary; /* Numbers only. */
    }
    if (answer != NULL) {
        protobuf_c_message_free_unpacked(&answer->base, NULL);
    }
    novakms_free(&result);
    return code;
}

static enum ctl_exit publish(struct taking *t, const Novakms__V1__BackupSummary *summary) {
    char text[CTL_SUMMARY_BYTES];
    struct status why = { 0 };
    const char *path = t->o->operands[0];
    if (backup_file_publish(&t->file, path, &why).err != E_OK) {
        ctl_complain("%s.", why.text);
        return CTL_OTHER;
    }
    if (t->o->json) {
        return ctl_json_print(
            json_pack("{s:o,s:o,s:o,s:o,s:o}", "file", ctl_json_text(path), "bytes",
                      ctl_json_u64(t->file.len), "unix_ms", ctl_json_u64(summary->unix_ms), "apps",
                      ctl_json_u64(summary->apps), "records", ctl_json_u64(summary->records)));
    }
    printf("%s, %" PRIu64 " KiB\n", ctl_summary_text(summary, text), t->file.len / 1024);
    return CTL_DONE;
}

/* What an earlier run has left is gone on with. */
static enum ctl_exit open_part(struct taking *t) {
    struct status why = { 0 };
    int len = snprintf(t->path, sizeof(t->path), "%s.part", t->o->operands[0]);
    if (len < 0 || (size_t)len >= sizeof(t->path)) {
        ctl_complain("the path is too long.");
        return CTL_USAGE;
    }
    struct rc rc = backup_file_open(&t->file, t->path, &why);
    if (rc.err == E_EXISTS) {
        ctl_complain("%s.", why.text);
        return CTL_OTHER;
    }
    if (t->file.is_whole) { /* It was not renamed: so much is not worth going on with. */
        t->file.count = 0;
    }
    return CTL_DONE;
}

enum ctl_exit ctl_backup(const struct ctl_options *o, struct novakms *client) {
    struct taking t = { .o = o, .client = client };
    Novakms__V1__BackupSummary summary;
    bool more = true;
    enum ctl_exit code = sign_pass(&t);
    code = code == CTL_DONE ? open_part(&t) : code;
    while (code == CTL_DONE && more) {
        code = take_part(&t, &summary, &more);
    }
    code = code == CTL_DONE ? publish(&t, &summary) : code;
    backup_file_close(&t.file);
    return code;
}

/* ---- permit ---- */

static enum ctl_exit print_permission(const struct ctl_options *o, const struct ctl_signed *given) {
    char text[PERMISSION_BYTES + 1];
    char signature[HEX_TEXT_BYTES(ETH_SIGNATURE_BYTES)];
    hex_encode((struct span){ given->signature.bytes, sizeof(given->signature.bytes) }, signature);
    int len = snprintf(text, sizeof(text), "%" PRIu64 " 0x%s\n", given->message.until, signature);
    const struct novakms_span bytes = { text, (size_t)len };
    return o->out == NULL ? ctl_write_bytes(STDOUT_FILENO, bytes, CTL_FORMAT_RAW)
                          : ctl_write_file(o->out, bytes, CTL_FORMAT_RAW);
}

enum ctl_exit ctl_permit(const struct ctl_options *o, struct novakms *client) {
    struct backup_claim claim;
    struct ctl_signed given;
    uint64_t span_s = o->ttl_ms == 0 ? BACKUP_PERMISSION_S_MAX : o->ttl_ms / 1000;
    enum ctl_exit code = ctl_claim_begin(client, &claim);
    if (code != CTL_DONE) {
        return code;
    }
    if (text_read_wallet(text_setting(o->operands[0]), &claim.wallet).err != E_OK ||
        span_s > BACKUP_PERMISSION_S_MAX) {
        ctl_complain("permit needs a wallet, 0x and 40 hex digits, and a --ttl of at most 90d.");
        return CTL_USAGE;
    }
    claim.right = BACKUP_PERMIT;
    claim.until_unix_s = clock_unix_ms() / 1000 + span_s;
    if (!ctl_can_sign(o)) {
        ctl_claim_show(&claim);
        printf("and \"%" PRIu64 " 0x...\", with the signature, is the file for --permission.\n",
               claim.until_unix_s);
        return CTL_DONE;
    }
    code = ctl_claim_sign(o, &claim, &given);
    return code == CTL_DONE ? print_permission(o, &given) : code;
}

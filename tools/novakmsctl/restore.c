/* SPDX-License-Identifier: Apache-2.0 */
/* restore: part by part, from the last to the first. The node knows how far it is. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "backup/file.h"
#include "backup_call.h"
#include "backup_path.h"
#include "base/clock.h"
#include "crypto/random.h"
#include "output.h"

#define DAY_S 86400u
#define RESTORE_ID_BYTES 16
#define WAIT_MS 300
#define TELL_COUNT 10 /* After so many people wonder why. */
/* A node that does not answer is asked for so long, as it may come back. */
#define TRIES_MS 60000u

struct restoring {
    const struct ctl_options *o;
    struct novakms *client;
    struct backup_file file;
    struct arena end_arena;
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    struct backup_chunk end;
    struct ctl_signed pass;
    uint8_t id[RESTORE_ID_BYTES];
    ProtobufCBinaryData keys[CTL_OPERAND_COUNT_MAX];
    size_t key_count;
    struct novakms_span prefix;
};

static void restoring_close(struct restoring *r) {
    for (size_t i = 0; i < r->key_count; i++) {
        ctl_free(r->keys[i].data);
    }
    ctl_free((void *)(uintptr_t)r->prefix.ptr);
    arena_close(&r->end_arena);
    backup_file_close(&r->file);
}

static ProtobufCBinaryData lend(struct span in) {
    return (ProtobufCBinaryData){ in.len, (uint8_t *)(uintptr_t)in.ptr };
}

/* ---- What is asked for ---- */

static enum ctl_exit open_file(struct restoring *r) {
    struct status why = { 0 };
    arena_init(&r->end_arena, BACKUP_BODY_BYTES_MAX);
    struct rc rc = ctl_backup_open(&r->file, r->o->operands[0], &why);
    if (rc.err == E_OK && !r->file.is_whole) {
        rc = FAIL(&why, MALFORMED, "%s is not whole", r->file.path);
    }
    if (rc.err == E_OK) {
        rc = backup_file_read(&r->file, r->file.count - 1, &r->end_arena, &r->end, &why);
    }
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain("%s.", why.text);
        return CTL_OTHER;
    }
    (void)backup_header_write(&r->file.header, r->header);
    return CTL_DONE;
}

static enum ctl_exit read_names(struct restoring *r) {
    const struct ctl_options *o = r->o;
    struct novakms_span key;
    if (o->app_id == 0 && (o->operand_count > 1 || o->prefix != NULL)) {
        ctl_complain("keys are an application's: --app-id N names it.");
        return CTL_USAGE;
    }
    for (unsigned i = 1; i < o->operand_count; i++) {
        if (!ctl_read_text("KEY", novakms_text(o->operands[i]), o->key_format, &key)) {
            return CTL_USAGE;
        }
        r->keys[r->key_count++] = (ProtobufCBinaryData){ key.len, (uint8_t *)(uintptr_t)key.ptr };
    }
    return o->prefix == NULL ||
                   ctl_read_text("--prefix", novakms_text(o->prefix), o->key_format, &r->prefix)
               ? CTL_DONE
               : CTL_USAGE;
}

/* ---- The owner's word ---- */

/* The same all day, so that a text that was signed elsewhere can be made again. */
static uint64_t end_of_tomorrow(uint64_t now_unix_s) {
    return (now_unix_s / DAY_S + 2) * DAY_S;
}

static enum ctl_exit read_signature(struct restoring *r, uint64_t until_unix_s) {
    if (!ctl_read_signature(r->o, r->pass.signature.bytes)) {
        return CTL_USAGE;
    }
    ctl_signed_set(&r->pass, until_unix_s);
    return CTL_DONE;
}

/* Gives CTL_DONE without a signature when the text was shown. */
static enum ctl_exit sign(struct restoring *r) {
    struct backup_claim claim;
    enum ctl_exit code = ctl_claim_begin(r->client, &claim);
    if (code != CTL_DONE) {
        return code;
    }
    claim.right = BACKUP_RESTORE;
    claim.until_unix_s = end_of_tomorrow(clock_unix_ms() / 1000);
    memcpy(claim.id, r->file.header.id, sizeof(claim.id));
    claim.app_id = r->o->app_id;
    if (r->o->signature != NULL) {
        return read_signature(r, claim.until_unix_s);
    }
    if (ctl_can_sign(r->o)) {
        return ctl_claim_sign(r->o, &claim, &r->pass);
    }
    ctl_claim_show(&claim);
    printf("and the same command with --signature 0x... then restores the backup.\n");
    return CTL_DONE;
}

static Novakms__V1__ShowBackupResponse *ask_show(struct restoring *r,
                                                 struct novakms_result **result) {
    Novakms__V1__ShowBackupRequest request = NOVAKMS__V1__SHOW_BACKUP_REQUEST__INIT;
    request.pass = &r->pass.message;
    request.header = (ProtobufCBinaryData){ backup_header_len(&r->file.header), r->header };
    request.end = lend(r->end.head);
    request.app_id = r->o->app_id;
    return (Novakms__V1__ShowBackupResponse *)ctl_backup_call(r->client, "ShowBackup",
                                                              &request.base, result);
}

/* What was signed yesterday has yesterday's end. */
static Novakms__V1__ShowBackupResponse *show(struct restoring *r, struct novakms_result **result) {
    Novakms__V1__ShowBackupResponse *answer = ask_show(r, result);
    if (answer == NULL && (*result)->code == NOVAKMS_PERMISSION_DENIED && r->o->signature != NULL) {
        struct novakms_result *other = NULL;
        r->pass.message.until -= DAY_S;
        answer = ask_show(r, &other);
        novakms_free(answer == NULL ? &other : result);
        *result = answer == NULL ? *result : other;
    }
    return answer;
}

static bool confirm(const struct restoring *r) {
    char line[8] = "";
    if (r->o->yes) {
        return true;
    }
    if (isatty(STDIN_FILENO) == 0) {
        ctl_complain("nothing was restored: say --yes where nobody can be asked.");
        return false;
    }
    (void)fprintf(stderr, "Restore it? Type yes: ");
    bool is_yes = fgets(line, sizeof(line), stdin) != NULL && strcmp(line, "yes\n") == 0;
    if (!is_yes) {
        ctl_complain("nothing was restored.");
    }
    return is_yes;
}

/* Somebody may have offered an old one. */
static enum ctl_exit show_and_ask(struct restoring *r) {
    struct novakms_result *result = NULL;
    char text[CTL_SUMMARY_BYTES];
    Novakms__V1__ShowBackupResponse *answer = show(r, &result);
    enum ctl_exit code = CTL_DONE;
    if (answer == NULL) {
        code = ctl_report(result);
    } else if (answer->summary == NULL) {
        protobuf_c_message_free_unpacked(&answer->base, NULL);
        ctl_complain("the node does not say what the backup holds: nothing was restored.");
        code = CTL_OTHER;
    } else {
        (void)fprintf(stderr, "%s\n", ctl_summary_text(answer->summary, text));
        protobuf_c_message_free_unpacked(&answer->base, NULL);
        code = confirm(r) ? CTL_DONE : CTL_OTHER;
    }
    novakms_free(&result);
    return code;
}

/* ---- Part by part ---- */

static Novakms__V1__RestoreBackupResponse *
give_part(struct restoring *r, const struct backup_chunk *part, struct novakms_result **result) {
    Novakms__V1__RestoreBackupRequest request = NOVAKMS__V1__RESTORE_BACKUP_REQUEST__INIT;
    request.pass = &r->pass.message;
    request.header = (ProtobufCBinaryData){ backup_header_len(&r->file.header), r->header };
    request.end = lend(r->end.head);
    request.restore_id = (ProtobufCBinaryData){ sizeof(r->id), r->id };
    request.head = lend(part->head);
    request.body = lend(part->body);
    request.app_id = r->o->app_id;
    request.n_keys = r->key_count;
    request.keys = r->keys;
    request.prefix = lend((struct span){ r->prefix.ptr, r->prefix.len });
    return (Novakms__V1__RestoreBackupResponse *)ctl_backup_call(r->client, "RestoreBackup",
                                                                 &request.base, result);
}

static void wait_a_little(void) {
    const struct timespec span = { .tv_nsec = WAIT_MS * 1000000L };
    (void)nanosleep(&span, NULL);
}

struct progress {
    uint64_t left; /* Parts. */
    bool is_known; /* The node has said so. */
    uint64_t records;
    bool is_done;
    uint64_t failed_ms;    /* Since when the node does not answer; 0: it does. */
    uint64_t refused_left; /* The part that was refused last. */
    unsigned wait_count;
};

/* Whether to ask again. A node that was restarted, or another one in its place, begins from the end; and on a
 * new connection large parts are refused, until a small call has shown who we are. So the next call has no
 * part, and a part is given twice at most. */
static bool may_go_on(struct progress *p, const struct novakms_result *result) {
    uint64_t now_ms = clock_mono_ms();
    p->failed_ms = p->failed_ms == 0 ? now_ms : p->failed_ms;
    if (result->code == NOVAKMS_UNAVAILABLE || result->code == NOVAKMS_DEADLINE_EXCEEDED) {
        return now_ms - p->failed_ms < TRIES_MS;
    }
    bool is_first = p->is_known && p->left > 0 && p->left != p->refused_left;
    p->refused_left = p->left;
    return is_first;
}

static enum ctl_exit take_failure(struct progress *p, const struct novakms_result *result) {
    if (!may_go_on(p, result)) {
        return ctl_report(result);
    }
    p->is_known = false;
    wait_a_little();
    return CTL_DONE;
}

static void take_answer(struct restoring *r, struct progress *p,
                        const Novakms__V1__RestoreBackupResponse *answer) {
    bool waits = p->is_known && answer->left == 0 && !answer->is_done;
    p->left = answer->left < r->file.count ? answer->left : r->file.count - 1;
    p->is_known = true;
    p->records = answer->records;
    p->is_done = answer->is_done;
    p->failed_ms = 0;
    ctl_progress("restore", r->file.count - p->left - (p->is_done ? 0 : 1), r->file.count);
    if (waits) {
        if (++p->wait_count == TELL_COUNT) {
            ctl_complain("waits: %s.", answer->waits_for);
        }
        wait_a_little();
    }
}

static enum ctl_exit restore_part(struct restoring *r, struct progress *p) {
    struct backup_chunk part = { 0 };
    struct novakms_result *result = NULL;
    struct status why = { 0 };
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, 2 * BACKUP_BODY_BYTES_MAX);
    if (p->is_known && p->left > 0 &&
        backup_file_read(&r->file, (size_t)p->left - 1, &arena, &part, &why).err != E_OK) {
        ctl_complain("%s.", why.text);
        return CTL_OTHER;
    }
    Novakms__V1__RestoreBackupResponse *answer = give_part(r, &part, &result);
    enum ctl_exit code = CTL_DONE;
    if (answer == NULL) {
        code = take_failure(p, result);
    } else {
        take_answer(r, p, answer);
        protobuf_c_message_free_unpacked(&answer->base, NULL);
    }
    novakms_free(&result);
    return code;
}

static enum ctl_exit restore(struct restoring *r) {
    struct progress p = { 0 };
    enum ctl_exit code = CTL_DONE;
    if (random_bytes(r->id, sizeof(r->id)).err != E_OK) {
        return CTL_OTHER;
    }
    while (code == CTL_DONE && !p.is_done) {
        code = restore_part(r, &p);
    }
    if (code != CTL_DONE) {
        return code;
    }
    if (r->o->json) {
        return ctl_json_print(json_pack("{s:o}", "records", ctl_json_u64(p.records)));
    }
    printf("%" PRIu64 " record%s restored\n", p.records, p.records == 1 ? "" : "s");
    return CTL_DONE;
}

enum ctl_exit ctl_restore(const struct ctl_options *o, struct novakms *client) {
    __attribute__((cleanup(restoring_close))) struct restoring r = { .o = o, .client = client };
    enum ctl_exit code = open_file(&r);
    code = code == CTL_DONE ? read_names(&r) : code;
    code = code == CTL_DONE ? sign(&r) : code;
    if (code != CTL_DONE || r.pass.message.signature.len == 0) {
        return code;
    }
    code = show_and_ask(&r);
    return code == CTL_DONE ? restore(&r) : code;
}

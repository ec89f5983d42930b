/* SPDX-License-Identifier: Apache-2.0 */
/* The audit command: fetches the pages of a read into memory, or reads them from a file, and then verifies and
 * prints them the same way. */
#include "novakmsctl/commands/audit/audit.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/text.h"
#include "crypto/generation.h"
#include "crypto/random.h"
#include "formats/public_key.h"
#include "novakmsctl/commands/audit/audit_gaps.h"
#include "novakmsctl/commands/audit/audit_print.h"
#include "novakmsctl/common/app_pin.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/owner.h"
#include "novakmsctl/trust/connect.h"

/* More than the largest AUDIT_BYTES. */
#define READ_BYTES_MAX ((size_t)1280 * 1024 * 1024)
#define PAGE_COUNT_MAX 65536u
#define POSITION_BYTES 24u
#define INCARNATION_BYTES 16u
/* A read is no snapshot. If a segment is closed or deleted meanwhile, the read can have a gap. */
#define ATTEMPT_COUNT_MAX 3u
/* A signature lasts an hour. A signing program may need a person, so it runs as rarely as possible. */
#define RESIGN_MS 600000u
#define RESIGN_PROGRAM_MS 3300000u
#define MAGIC_LEN (sizeof(AUDIT_EXPORT_MAGIC) - 1)

struct session {
    const struct ctl_options *o;
    enum ctl_reader reader;
    struct ctl_owner owner;
    struct novakms *app_client;     /* For CTL_READER_APP. */
    struct novakms_result *failure; /* Of the last call; NULL if its error has been printed. */
    struct writer export;           /* The magic line and the pages of the last read. */
    uint8_t position[POSITION_BYTES];
    bool has_position;
    bool is_quiet; /* Problems are only counted. */
    struct audit_verifier verifier;
    struct ctl_audit_rows rows;
    struct ctl_audit_gaps *gaps;
    struct wallet *signers; /* One for each possible generation. */
};

static void session_close(struct session *s) {
    novakms_free(&s->failure);
    novakms_close(&s->app_client);
    free(s->export.ptr);
    free(s->gaps);
    free(s->signers);
    audit_verifier_close(&s->verifier);
    ctl_audit_rows_close(&s->rows);
}

static enum ctl_exit fail_internal(struct rc rc) {
    ctl_complain("the log cannot be read: %s.", err_text(rc.err));
    return CTL_OTHER;
}

/* ---- Verifying ---- */

static struct audit_filter filter_of(const struct ctl_options *o) {
    return (struct audit_filter){ o->app_id, o->audit.since_unix_ms, o->audit.before_unix_ms,
                                  span_str(o->audit.kinds == NULL ? "" : o->audit.kinds) };
}

static RC event_cb(void *ctx, const struct audit_seen *seen) {
    struct session *s = ctx;
    const struct audit_filter filter = filter_of(s->o);
    const struct audit_entry entry = { .unix_ms = seen->unix_ms, .kind = seen->kind };
    return audit_filter_matches(&filter, seen->app_id, &entry) ? ctl_audit_rows_add(&s->rows, seen)
                                                               : OK;
}

static void problem_cb(void *ctx, const char *text) {
    const struct session *s = ctx;
    if (!s->is_quiet) {
        ctl_warn("%s.", text);
    }
}

static void gap_cb(void *ctx, const struct audit_gap *gap) {
    struct session *s = ctx;
    const struct audit_filter filter = filter_of(s->o);
    if (audit_filter_meets(&filter, gap)) {
        ctl_audit_gaps_add(s->gaps, gap);
    }
}

static bool pin_signers(struct session *s, struct span pins) {
    size_t count = 0;
    for (uint32_t generation = 0; generation <= GENERATION_MAX; generation++) {
        struct wallet signer = { 0 };
        struct status why;
        if (public_key_select_signer(pins, generation, &signer, &why).err == E_OK &&
            !wallet_is_zero(&signer) && !wallet_equal(&signer, &s->signers[0])) {
            s->signers[count++] = signer;
        }
    }
    s->verifier.cfg.signers = s->signers;
    s->verifier.cfg.signer_count = count;
    return count > 0;
}

static bool session_init(struct session *s, const struct ctl_options *o) {
    s->o = o;
    s->gaps = calloc(1, sizeof(*s->gaps));
    s->signers = calloc(GENERATION_MAX + 1, sizeof(*s->signers));
    if (s->gaps == NULL || s->signers == NULL) {
        ctl_complain("out of memory.");
        return false;
    }
    s->verifier.cfg = (struct audit_verifier_cfg){
        .event = event_cb, .problem = problem_cb, .gap = gap_cb, .ctx = s
    };
    if (o->signer != NULL && !pin_signers(s, text_setting(o->signer))) {
        ctl_complain("--signer must be an address: 0x and 40 hex digits, not all zero; or a list "
                     "such as 0=0x...,1=0x....");
        return false;
    }
    return ctl_check_audit_options(o);
}

/* Says what the node was asked for, because an export proves nothing about other events. */
static void tell_scope(const struct audit_verifier *v) {
    const struct audit_filter *filter = &v->first.summary.filter;
    char date[CLOCK_TEXT_BYTES];
    char kinds[AUDIT_KINDS_BYTES_MAX + 1] = "";
    (void)fprintf(stderr, "Read at %s", clock_text(v->read_unix_ms / 1000, date));
    if (filter->app_id != 0) {
        (void)fprintf(stderr, ", for app %" PRIu64, filter->app_id);
    }
    if (filter->since_unix_ms != 0) {
        (void)fprintf(stderr, ", since %s", clock_text(filter->since_unix_ms / 1000, date));
    }
    if (filter->until_unix_ms != 0) {
        (void)fprintf(stderr, ", before %s", clock_text(filter->until_unix_ms / 1000, date));
    }
    if (filter->kinds.len > 0 &&
        span_copy(filter->kinds, (uint8_t *)kinds, sizeof(kinds) - 1).err == E_OK) {
        (void)fprintf(stderr, ", of the kinds ");
        ctl_print_text(stderr, kinds);
    }
    (void)fprintf(stderr, ".\n");
}

/* Prints the new events, or writes the export. Then names the new gaps. */
static enum ctl_exit output(struct session *s) {
    const struct ctl_options *o = s->o;
    const struct novakms_span export = { s->export.ptr, s->export.len };
    CTL_TRY(o->out != NULL ? ctl_write_file(o, o->out, export, CTL_FORMAT_RAW)
                           : ctl_audit_rows_print(&s->rows, o->json));
    return ctl_audit_gaps_tell(s->gaps, o->json && o->out == NULL);
}

static enum ctl_exit conclude(const struct session *s) {
    const struct audit_verifier *v = &s->verifier;
    char signer[WALLET_TEXT_BYTES];
    if (v->problem_count > 0) {
        ctl_complain("the audit log is not intact: %" PRIu64 " problems, which are named above.",
                     v->problem_count);
        return CTL_OTHER;
    }
    tell_scope(v);
    const bool is_complete = s->gaps->count == 0;
    (void)fprintf(stderr, "Verified %" PRIu64 " chains, signed by %s. %s\n", v->chain_count,
                  wallet_format(&v->first.signer, signer),
                  is_complete ? "No event is missing or altered, within the retention periods."
                              : "No event was altered, but the log may be incomplete: see above.");
    if (s->o->json && s->o->out != NULL) {
        return ctl_json_print(json_pack("{s:o,s:s,s:o,s:b,s:o}", "file", ctl_json_text(s->o->out),
                                        "signer", signer, "chains", ctl_json_u64(v->chain_count),
                                        "complete", is_complete, "gaps",
                                        ctl_audit_gaps_json(s->gaps)));
    }
    if (s->rows.has_counts) {
        (void)fprintf(stderr,
                      "Only an application and its owner see more than its counts: --app-id N.\n");
    }
    return CTL_DONE;
}

enum ctl_exit ctl_audit_file(const struct ctl_options *o) {
    AUTO(session_close) struct session s = { 0 };
    AUTO(ctl_input_close) struct ctl_input input = { 0 };
    if (!session_init(&s, o)) {
        return CTL_USAGE;
    }
    if (!ctl_input_init(&input, strcmp(o->file, "-") == 0 ? NULL : o->file, "an audit log",
                        READ_BYTES_MAX)) {
        return CTL_OTHER;
    }
    if (!span_has_prefix((struct span){ input.bytes, input.len }, SPAN_LIT(AUDIT_EXPORT_MAGIC))) {
        ctl_complain("%s is not a file that `novakmsctl audit --out` has written.", input.name);
        return CTL_OTHER;
    }
    struct rc rc =
        audit_verify(&s.verifier, (struct span){ input.bytes + MAGIC_LEN, input.len - MAGIC_LEN });
    if (rc.err != E_OK) {
        return fail_internal(rc);
    }
    if (!wallet_is_zero(&s.verifier.first.signer)) {
        const struct audit_filter asked = filter_of(o);
        ctl_audit_gaps_check_export(s.gaps, &s.verifier, &asked);
    }
    CTL_TRY(output(&s));
    return conclude(&s);
}

/* ---- Fetching ---- */

static RC append(struct writer *w, struct span bytes) {
    if (w->bytes - w->len < bytes.len) {
        ENSURE(w->len + bytes.len <= READ_BYTES_MAX, TOO_BIG);
        const size_t capacity = 2 * (w->len + bytes.len);
        uint8_t *grown = realloc(w->ptr, capacity);
        ENSURE(grown != NULL, NOMEM);
        *w = (struct writer){ grown, w->len, capacity };
    }
    return write_span(w, bytes);
}

static RC append_page(struct writer *export, ProtobufCBinaryData page) {
    uint8_t len[4];
    struct writer w = { len, 0, sizeof(len) };
    TRY(write_u32(&w, (uint32_t)page.len));
    TRY(append(export, writer_span(&w)));
    return append(export, (struct span){ page.data, page.len });
}

static void response_free(Novakms__V1__ReadAuditResponse **response) {
    if (*response != NULL) {
        novakms__v1__read_audit_response__free_unpacked(*response, NULL);
    }
    *response = NULL;
}

/* Returns NULL with s->failure set. */
static Novakms__V1__ReadAuditResponse *call(struct session *s,
                                            Novakms__V1__ReadAuditRequest *request) {
    Novakms__V1__OwnerReadAuditRequest as_owner = NOVAKMS__V1__OWNER_READ_AUDIT_REQUEST__INIT;
    /* cppcheck-suppress unreadVariable ; It is sent through `base`. */
    as_owner.authorization = &s->owner.authorization;
    as_owner.request = request;
    const bool is_app = s->reader == CTL_READER_APP;
    const struct client_raw raw = { .service = is_app ? &novakms__v1__audit_service__descriptor
                                                      : &novakms__v1__owner_service__descriptor,
                                    .method = "ReadAudit",
                                    .request = is_app ? &request->base : &as_owner.base };
    novakms_free(&s->failure);
    ProtobufCMessage *answer =
        ctl_signed_call(is_app ? s->app_client : s->owner.client, &raw, &s->failure);
    if (answer != NULL) {
        novakms_free(&s->failure);
    }
    return (Novakms__V1__ReadAuditResponse *)answer;
}

/* Keeps the first page's position, unless another node has sent a later page. */
static bool keep_position(uint8_t position[static POSITION_BYTES], struct span given,
                          bool is_first) {
    if (is_first) {
        return given.len == POSITION_BYTES &&
               span_copy(given, position, POSITION_BYTES).err == E_OK;
    }
    return span_has_prefix(given, (struct span){ position, INCARNATION_BYTES });
}

/* Fills s->export. UNAVAILABLE with s->failure set. */
static RC fetch(struct session *s, bool is_following) {
    Novakms__V1__ReadAuditRequest request = NOVAKMS__V1__READ_AUDIT_REQUEST__INIT;
    AUTO(response_free) Novakms__V1__ReadAuditResponse *last = NULL;
    uint8_t read_id[AUDIT_ID_BYTES];
    uint8_t position[POSITION_BYTES] = { 0 };
    bool has_position = true;
    TRY(random_bytes(read_id, sizeof(read_id)));
    request.read_id = (ProtobufCBinaryData){ sizeof(read_id), read_id };
    request.app_id = s->o->app_id;
    request.since_unix_ms = s->o->audit.since_unix_ms;
    request.until_unix_ms = s->o->audit.before_unix_ms;
    request.kinds = ctl_request_text(s->o->audit.kinds == NULL ? "" : s->o->audit.kinds);
    request.changed_after =
        (ProtobufCBinaryData){ is_following && s->has_position ? POSITION_BYTES : 0, s->position };
    s->export.len = 0;
    TRY(append(&s->export, SPAN_LIT(AUDIT_EXPORT_MAGIC)));
    for (unsigned i = 0; i == 0 || request.after.len > 0; i++) {
        ENSURE(i < PAGE_COUNT_MAX, TOO_BIG);
        Novakms__V1__ReadAuditResponse *response = call(s, &request);
        ENSURE(response != NULL, UNAVAILABLE);
        response_free(&last);
        last = response;
        TRY(append_page(&s->export, response->page));
        const struct span given = { response->position.data, response->position.len };
        has_position = keep_position(position, given, i == 0) && has_position;
        request.after = response->next;
    }
    memcpy(s->position, position, sizeof(position));
    s->has_position = has_position;
    return OK;
}

static RC read_log(struct session *s, bool is_following) {
    TRY(fetch(s, is_following));
    return audit_verify(&s->verifier,
                        (struct span){ s->export.ptr + MAGIC_LEN, s->export.len - MAGIC_LEN });
}

/* ---- The reader ---- */

/* Returns true if calls can be made as s->reader. Otherwise it has printed an error or the text to sign. */
static bool authorize(struct session *s, enum ctl_exit *code) {
    if (s->reader != CTL_READER_APP) {
        s->owner.is_cluster = s->reader == CTL_READER_CLUSTER;
        s->owner.claim = (struct owner_claim){ .operation = &owner_op_read_audit };
        return ctl_owner_sign(&s->owner, code);
    }
    const struct ctl_connection connection = { .cfg = cli_where_cfg(&s->o->where) };
    struct novakms_result failed = { 0 };
    if (s->app_client != NULL) {
        *code = CTL_DONE;
        return true;
    }
    failed.code = ctl_connect(s->o->trust, &connection, &s->app_client, failed.text);
    *code = failed.code == NOVAKMS_OK ? ctl_pin_apply(s->o, CTL_IDENTITY_CALLS, s->app_client)
                                      : ctl_report(&failed);
    return *code == CTL_DONE;
}

static bool is_denied(const struct session *s) {
    return s->failure != NULL && s->failure->code == NOVAKMS_PERMISSION_DENIED;
}

/* Without --as, an identity that is refused as one reader is tried as the other that fits the options. If both
 * are refused, the first refusal is reported. */
static RC read_as_either(struct session *s) {
    const struct ctl_options *o = s->o;
    enum ctl_exit code = CTL_DONE;
    struct rc rc = read_log(s, false);
    if (!is_denied(s) || o->audit.reader != CTL_READER_DEFAULT ||
        ctl_sign_mode(o) != CTL_SIGN_KEY) {
        return rc;
    }
    AUTO(novakms_free) struct novakms_result *first = s->failure;
    s->failure = NULL;
    if (s->reader == CTL_READER_OWNER) {
        s->reader = CTL_READER_CLUSTER;
        rc = authorize(s, &code) ? read_log(s, false) : rc;
    }
    if (rc.err != E_OK && o->permission == NULL) {
        s->reader = CTL_READER_APP;
        rc = authorize(s, &code) ? read_log(s, false) : rc;
    }
    if (is_denied(s) || (rc.err != E_OK && s->failure == NULL)) {
        novakms_free(&s->failure);
        s->failure = first;
        first = NULL;
    }
    return rc;
}

static enum ctl_exit fail_read(const struct session *s, struct rc rc) {
    if (s->failure != NULL && s->failure->code == NOVAKMS_UNIMPLEMENTED) {
        ctl_complain("this node's release has no audit log; use an upgraded node.");
        return CTL_OTHER;
    }
    return s->failure != NULL ? ctl_report(s->failure) : fail_internal(rc);
}

/* Runs until a signal or a lasting error. It waits for a cluster that is unavailable. */
static enum ctl_exit follow(struct session *s) {
    enum ctl_exit code = CTL_DONE;
    uint64_t signed_at_ms = clock_mono_ms();
    const uint64_t resign_ms = s->o->sign_with[0] != NULL ? RESIGN_PROGRAM_MS : RESIGN_MS;
    bool is_waiting = false;
    s->verifier.cfg.allows_partial = true;
    while (code == CTL_DONE) {
        if (s->verifier.has_other_signer) {
            ctl_complain("--signer cannot verify the log. After a rotation of the master secret, "
                         "add the new generation's signer.");
            return CTL_OTHER;
        }
        (void)nanosleep(&(struct timespec){ .tv_sec = 1 }, NULL);
        struct rc rc = read_log(s, true);
        const bool is_transient =
            s->failure != NULL && (s->failure->code == NOVAKMS_UNAVAILABLE ||
                                   s->failure->code == NOVAKMS_DEADLINE_EXCEEDED);
        if (is_transient && !is_waiting) {
            ctl_warn("no node responds; waiting.");
        }
        is_waiting = is_transient;
        const uint64_t age_ms = ctl_signs_here(s->o) ? clock_mono_ms() - signed_at_ms : 0;
        const bool may_have_expired = is_denied(s) && age_ms > RESIGN_MS; /* As after an outage. */
        if (rc.err != E_OK && !may_have_expired) {
            code = is_transient ? CTL_DONE : fail_read(s, rc);
            continue;
        }
        code = rc.err == E_OK ? output(s) : CTL_DONE;
        if (code == CTL_DONE && (may_have_expired || age_ms > resign_ms)) {
            signed_at_ms = clock_mono_ms();
            (void)authorize(s, &code);
        }
    }
    return code;
}

enum ctl_exit ctl_audit(const struct ctl_options *o, struct novakms *client) {
    AUTO(session_close)
    struct session s = { .owner = { .o = o, .client = client }, .is_quiet = true };
    enum ctl_exit code = CTL_USAGE;
    const enum ctl_reader fitting = o->app_id != 0 ? CTL_READER_OWNER : CTL_READER_CLUSTER;
    s.reader = o->audit.reader != CTL_READER_DEFAULT ? o->audit.reader : fitting;
    if (!session_init(&s, o) || !authorize(&s, &code)) {
        return code;
    }
    struct rc rc = read_as_either(&s);
    for (unsigned i = 2; i <= ATTEMPT_COUNT_MAX && rc.err == E_OK && s.verifier.problem_count > 0;
         i++) {
        audit_verifier_close(&s.verifier);
        s.rows.count = 0;
        s.gaps->count = 0;
        s.is_quiet = i < ATTEMPT_COUNT_MAX;
        rc = read_log(&s, false);
    }
    if (rc.err != E_OK) {
        return fail_read(&s, rc);
    }
    s.is_quiet = false;
    code = output(&s);
    if (code != CTL_DONE) {
        return code;
    }
    return o->audit.follow ? follow(&s) : conclude(&s);
}

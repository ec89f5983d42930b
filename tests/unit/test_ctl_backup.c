/* SPDX-License-Identifier: Apache-2.0 */
/* What novakmsctl does with answers that no node gives: it ends with a sentence, and writes nothing more. */
#include <stdio.h>
#include <unistd.h>

#include "backup_call.h"
#include "output.h"
#include "test.h"

/* The one answer, to every call. */
static Novakms__V1__ReadBackupResponse the_answer;
static unsigned call_count;

ProtobufCMessage *ctl_backup_call(struct novakms *client, const char *method,
                                  const ProtobufCMessage *request, struct novakms_result **result) {
    (void)client;
    (void)method;
    (void)request;
    *result = NULL;
    assert_int_equal(call_count++, 0); /* It must not ask for ever. */
    size_t len = protobuf_c_message_get_packed_size(&the_answer.base);
    uint8_t *bytes = malloc(len + 1);
    assert_non_null(bytes);
    (void)protobuf_c_message_pack(&the_answer.base, bytes);
    ProtobufCMessage *copy =
        protobuf_c_message_unpack(the_answer.base.descriptor, NULL, len, bytes);
    free(bytes);
    return copy;
}

void ctl_signed_set(struct ctl_signed *out, uint64_t until_unix_s) {
    (void)until_unix_s;
    novakms__v1__signed_until__init(&out->message);
}

enum ctl_exit ctl_claim_begin(struct novakms *client, struct backup_claim *claim) {
    (void)client;
    *claim = (struct backup_claim){ 0 };
    return CTL_DONE;
}

enum ctl_exit ctl_claim_sign(const struct ctl_options *o, const struct backup_claim *claim,
                             struct ctl_signed *out) {
    (void)o;
    ctl_signed_set(out, claim->until_unix_s);
    return CTL_DONE;
}

bool ctl_can_sign(const struct ctl_options *o) {
    return o != NULL;
}

void ctl_claim_show(const struct backup_claim *claim) {
    (void)claim;
}

const char *ctl_summary_text(const Novakms__V1__BackupSummary *summary,
                             char text[static CTL_SUMMARY_BYTES]) {
    (void)summary;
    text[0] = '\0';
    return text;
}

void ctl_progress(const char *what, uint64_t done, uint64_t total) {
    (void)what;
    (void)done;
    (void)total;
}

static struct answer_row {
    const char *name;
    bool has_header, has_chunk, has_summary, is_whole;
} rows[] = {
    { "nothing", false, false, false, false },       { "no_header", false, true, true, false },
    { "no_chunk", true, false, true, false },        { "no_summary", true, true, false, false },
    { "whole_without_end", true, true, true, true },
};

static void test_answer(void **state) {
    const struct answer_row *row = *state;
    char path[] = "/tmp/novakms-ctl-backup-XXXXXX";
    char part[sizeof(path) + 5];
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    uint8_t chunk[BACKUP_FRAME_BYTES + 1] = { 0, 0, 0, 1 };
    const struct ctl_options o = { .operands = { path } };
    Novakms__V1__BackupSummary summary = NOVAKMS__V1__BACKUP_SUMMARY__INIT;
    (void)close(mkstemp(path));
    (void)unlink(path);
    (void)snprintf(part, sizeof(part), "%s.part", path);
    (void)backup_header_write(&(struct backup_header){ .version = BACKUP_VERSION_2 }, header);
    novakms__v1__read_backup_response__init(&the_answer);
    the_answer.header = (ProtobufCBinaryData){ row->has_header ? sizeof(header) : 0, header };
    the_answer.chunks = (ProtobufCBinaryData){ row->has_chunk ? sizeof(chunk) : 0, chunk };
    the_answer.summary = row->has_summary ? &summary : NULL;
    the_answer.is_whole = row->is_whole;
    call_count = 0;
    assert_int_equal(ctl_backup(&o, NULL), CTL_OTHER);
    assert_int_not_equal(access(path, F_OK), 0);
    (void)unlink(part);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows)];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_answer, rows);
    return cmocka_run_group_tests_name("ctl_backup", tests, NULL, NULL);
}

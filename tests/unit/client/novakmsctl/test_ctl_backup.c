/* SPDX-License-Identifier: Apache-2.0 */
/* novakmsctl backup against scripted nodes: malformed responses, writes that outrun it, and nodes that write
 * only version 1. */
#include <stdio.h>
#include <unistd.h>

#include "novakmsctl/commands/backup/backup_pipeline.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/sign_with.h"
#include "test.h"

#define BODY_BYTES_MAX ((size_t)1024 * 1024)
#define CALL_COUNT_MAX 100

/* Fills the_answer, or returns false to refuse the call. */
static bool (*script)(const Novakms__V1__ReadBackupRequest *request);
static Novakms__V1__ReadBackupResponse the_answer;
static Novakms__V1__BackupSummary the_summary = NOVAKMS__V1__BACKUP_SUMMARY__INIT;
static unsigned call_count;
static unsigned confirmed_count;
static unsigned node_idx;
static unsigned node_count;
static char dir[64];
static char path[sizeof(dir) + 32];

ProtobufCMessage *ctl_backup_call(struct novakms *client, const char *method,
                                  const ProtobufCMessage *request, struct novakms_result **result) {
    (void)client;
    *result = NULL;
    assert_true(call_count++ < CALL_COUNT_MAX);
    if (strcmp(method, "ConfirmBackup") == 0) {
        confirmed_count++;
        return protobuf_c_message_unpack(&novakms__v1__confirm_backup_response__descriptor, NULL, 0,
                                         (const uint8_t *)"");
    }
    if (!script((const Novakms__V1__ReadBackupRequest *)request)) {
        return NULL;
    }
    size_t len = protobuf_c_message_get_packed_size(&the_answer.base);
    uint8_t *bytes = malloc(len + 1);
    assert_non_null(bytes);
    (void)protobuf_c_message_pack(&the_answer.base, bytes);
    ProtobufCMessage *copy =
        protobuf_c_message_unpack(the_answer.base.descriptor, NULL, len, bytes);
    free(bytes);
    return copy;
}

ProtobufCMessage *ctl_backup_transfer(const struct ctl_options *o, struct novakms *client,
                                      const char *method, const ProtobufCMessage *request,
                                      struct novakms_result **result) {
    (void)o;
    return ctl_backup_call(client, method, request, result);
}

/* One call at a time. */
void ctl_pipeline_run(const struct ctl_pipeline *pipeline, struct ctl_pace first) {
    bool goes_on = true;
    for (size_t number = 0; goes_on; number++) {
        struct novakms_result *result = NULL;
        ProtobufCMessage *response =
            ctl_backup_call(NULL, pipeline->method, pipeline->next(pipeline->ctx, NULL), &result);
        assert_non_null(response);
        goes_on = pipeline->receive(pipeline->ctx, number, response, &first);
        protobuf_c_message_free_unpacked(response, NULL);
    }
}

bool ctl_try_next_node(struct novakms *client, uint32_t tried_count) {
    (void)client;
    if (tried_count >= node_count) {
        return false;
    }
    node_idx = (node_idx + 1) % node_count;
    return true;
}

enum ctl_exit ctl_claim_begin(struct novakms *client, struct backup_claim *claim) {
    (void)client;
    *claim = (struct backup_claim){ 0 };
    return CTL_DONE;
}

enum ctl_exit ctl_sign_with_key(const struct ctl_options *o, struct span message,
                                struct ctl_signed *out) {
    (void)o;
    (void)message;
    ctl_signed_set(out, 0, 0);
    return CTL_DONE;
}

enum ctl_exit ctl_sign_with_program(const char *program, const char *argument,
                                    struct ctl_signed *out) {
    (void)program;
    (void)argument;
    (void)out;
    return CTL_OTHER;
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

/* ---- Helpers ---- */

static int setup(void **state) {
    (void)state;
    (void)snprintf(dir, sizeof(dir), "/tmp/novakms-ctl-backup-XXXXXX");
    assert_non_null(mkdtemp(dir));
    (void)snprintf(path, sizeof(path), "%s/backup", dir);
    node_idx = 0;
    node_count = 1;
    confirmed_count = 0;
    return 0;
}

/* Removes the file with that suffix. Returns false if there is none. */
static bool remove_file(const char *suffix) {
    char name[sizeof(path) + 16];
    (void)snprintf(name, sizeof(name), "%s%s", path, suffix);
    return unlink(name) == 0;
}

static int teardown(void **state) {
    (void)state;
    (void)remove_file("");
    (void)remove_file(".part");
    return rmdir(dir); /* Fails if anything else was written. */
}

static enum ctl_exit run(void) {
    const struct ctl_options o = { .where.identity = "backup.key", .operands = { path } };
    call_count = 0;
    return ctl_backup(&o, NULL);
}

/* Sets the_answer to one chunk of zeros, and the end if is_whole. The file's id names the node. */
static void answer_with(const Novakms__V1__ReadBackupRequest *request, uint16_t version,
                        size_t body_len, bool is_whole) {
    static uint8_t header[BACKUP_HEADER_BYTES_MAX];
    static uint8_t chunks[2 * BACKUP_FRAME_BYTES + BODY_BYTES_MAX];
    const struct backup_header fields = { .version = version,
                                          .id = { (uint8_t)node_idx },
                                          .history = { 1 } };
    size_t header_len = backup_header_write(&fields, header).len;
    assert_ok(write_u32(&(struct writer){ chunks, 0, 4 }, (uint32_t)body_len));
    novakms__v1__read_backup_response__init(&the_answer);
    the_answer.header = (ProtobufCBinaryData){ request->header.len == 0 ? header_len : 0, header };
    the_answer.chunks =
        (ProtobufCBinaryData){ (is_whole ? 2U : 1U) * BACKUP_FRAME_BYTES + body_len, chunks };
    the_answer.summary = &the_summary;
    the_answer.is_whole = is_whole;
    the_answer.previous = (ProtobufCBinaryData){ XAES_TAG_BYTES, chunks + 4 }; /* Zeros. */
}

/* ---- Malformed responses ---- */

static struct answer_row {
    const char *name;
    bool has_header, has_chunk, has_summary, is_whole;
} rows[] = {
    { "nothing", false, false, false, false },       { "no_header", false, true, true, false },
    { "no_chunk", true, false, true, false },        { "no_summary", true, true, false, false },
    { "whole_without_end", true, true, true, true },
};
static const struct answer_row *the_row;

static bool malformed_script(const Novakms__V1__ReadBackupRequest *request) {
    answer_with(request, BACKUP_VERSION_2, 1, false);
    the_answer.header.len *= the_row->has_header ? 1 : 0;
    the_answer.chunks.len *= the_row->has_chunk ? 1 : 0;
    the_answer.summary = the_row->has_summary ? &the_summary : NULL;
    the_answer.is_whole = the_row->is_whole;
    return true;
}

static void test_answer(void **state) {
    the_row = *state;
    script = malformed_script;
    assert_int_equal(setup(NULL), 0);
    assert_int_equal(run(), CTL_OTHER);
    assert_int_equal(call_count, 1);
    assert_false(remove_file(""));
    assert_int_equal(teardown(NULL), 0);
}

/* ---- Writes during the backup ---- */

/* Each response reads 10 positions of the log, while as many are written. */
static bool outrun_script(const Novakms__V1__ReadBackupRequest *request) {
    answer_with(request, BACKUP_VERSION_2, BODY_BYTES_MAX, false);
    the_answer.done = UINT64_C(10) * call_count;
    the_answer.total = the_answer.done + 20;
    return true;
}

static void test_a_backup_that_cannot_catch_up_fails(void **state) {
    (void)state;
    script = outrun_script;
    assert_int_equal(run(), CTL_OTHER);
    assert_in_range(call_count, 8, 16);
    assert_false(remove_file(""));
    assert_false(remove_file(".part")); /* The next run would only make it longer. */
}

/* One key is rewritten so often that the log's end runs away, but its old positions hold nothing. */
static bool hot_key_script(const Novakms__V1__ReadBackupRequest *request) {
    answer_with(request, BACKUP_VERSION_2, BODY_BYTES_MAX, call_count == 20);
    the_answer.done = UINT64_C(10) * call_count;
    the_answer.total = UINT64_C(1000) * call_count;
    return true;
}

static void test_a_hot_key_does_not_fail_a_backup(void **state) {
    (void)state;
    script = hot_key_script;
    assert_int_equal(run(), CTL_DONE);
    assert_int_equal(confirmed_count, 1);
}

/* The third response follows a chunk that never arrived. */
static bool lossy_script(const Novakms__V1__ReadBackupRequest *request) {
    answer_with(request, BACKUP_VERSION_2, 1, call_count >= 3);
    assert_int_equal(request->follow, call_count == 2 || call_count == 3);
    if (call_count == 3) {
        static uint8_t unknown[XAES_TAG_BYTES] = { 1 };
        the_answer.previous.data = unknown;
    }
    return true;
}

static void test_a_lost_response_leaves_no_gap(void **state) {
    (void)state;
    script = lossy_script;
    assert_int_equal(run(), CTL_DONE);
    assert_int_equal(call_count, 4 + confirmed_count);
}

/* ---- Nodes that write only version 1 ---- */

static unsigned upgraded_idx; /* The node that writes version 2. */

/* A node continues only its own files. */
static bool versions_script(const Novakms__V1__ReadBackupRequest *request) {
    answer_with(request, node_idx == upgraded_idx ? BACKUP_VERSION_2 : BACKUP_VERSION_1, 1, true);
    return request->header.len == 0 || request->header.data[16] == node_idx;
}

static void test_older_nodes(void **state) {
    (void)state;
    script = versions_script;
    node_count = 3;
    upgraded_idx = node_count;
    for (unsigned i = 0; i < node_count; i++) { /* It returns to the node that wrote the file. */
        node_idx = i;
        assert_int_equal(run(), CTL_DONE);
        assert_false(remove_file(".kept-1"));
    }
    node_count = 2; /* That node, the last one tried at first, is gone. */
    node_idx = 0;
    assert_int_equal(run(), CTL_DONE);
    assert_true(remove_file(".kept-1"));
    assert_int_equal(confirmed_count, 0);

    upgraded_idx = 1;
    node_idx = 0;
    assert_int_equal(run(), CTL_DONE);
    assert_int_equal(confirmed_count, 1);
    assert_true(remove_file(".kept-1"));
}

int main(void) {
    struct CMUnitTest tests[4 + TEST_ROWS(rows)] = {
        cmocka_unit_test_setup_teardown(test_a_backup_that_cannot_catch_up_fails, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_hot_key_does_not_fail_a_backup, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_lost_response_leaves_no_gap, setup, teardown),
        cmocka_unit_test_setup_teardown(test_older_nodes, setup, teardown),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_answer, rows);
    return cmocka_run_group_tests_name("ctl_backup", tests, NULL, NULL);
}

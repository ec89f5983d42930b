/* SPDX-License-Identifier: Apache-2.0 */
/* What the AWS port says about a CiphertextBlob that is none. */
#include <stdio.h>
#include <string.h>

#include "aws_kms/request.h"
#include "test.h"

/* The blob is 4e0161010000, and an SDK's ciphertext begins with 01. JSON adds one base64 encoding. */
static struct row {
    const char *name;
    const char *base64;
    const char *advice;
} rows[] = {
    { "a_blob_as_hex", "NGUwMTYxMDEwMDAw", "as hex text" },
    { "a_blob_as_base64", "VGdGaEFRQUE=", "as base64 text" },
    { "a_ciphertext_of_an_sdk", "AQAAAAEA", "novakmsctl or an SDK" },
    { "that_ciphertext_as_hex", "MDEwMDAwMDA=", "novakmsctl or an SDK" },
    { "a_blob_of_aws", "AQICAHgA", "looks like a blob of AWS KMS" },
    { "a_data_key_of_aws", "AQIDAHgA", "looks like a blob of AWS KMS" },
    { "an_older_blob_of_aws", "AQEBAHgA", "looks like a blob of AWS KMS" },
    { "a_blob_of_aws_as_base64", "QVFJQ0FIZ0E=", "looks like a blob of AWS KMS" },
    { "other_hex", "ZmZmZg==", "is damaged" },
    { "other_bytes", "//79", "is damaged" },
};

static void test_row(void **state) {
    const struct row *row = *state;
    char body[64];
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, (size_t)1 << 20);
    struct aws_request request = { .arena = &arena, .id.region = SPAN_LIT("us-east-1") };
    struct aws_error error = { 0 };
    (void)snprintf(body, sizeof(body), "{\"CiphertextBlob\":\"%s\"}", row->base64);
    assert_int_equal(
        aws_request_read(&request, SPAN_LIT("TrentService.Decrypt"), span_str(body), &error).err,
        E_INVALID);
    assert_string_equal(error.type, "InvalidCiphertextException");
    assert_non_null(strstr(error.why.text, row->advice));
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows)];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_row, rows);
    return cmocka_run_group_tests_name("aws_request", tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Which key an id of the AWS port names. The UUIDs are those of tests/vectors/aws-kms.json. */
#include <stdio.h>

#include "aws_kms/created.h"
#include "aws_kms/response.h"
#include "test.h"

#define ARN "arn:aws:kms:us-east-1:000000001001:"
#define WALLET "f0f1f2f3-f4f5-46f7-b8f9-faf201456cc4"
#define SECOND "f0f1f2f3-f4f5-46f7-b8f9-faf202981815"
#define CIPHER "f0f1f2f3-f4f5-46f7-b8f9-faf100daf0d2"
#define CREATE_WALLET "{\"KeySpec\":\"ECC_SECG_P256K1\",\"KeyUsage\":\"SIGN_VERIFY\"}"

static struct arena arena;
static struct aws_request request;
static struct aws_error error;
static struct aws_declared
    wallets; /* aws/secp256k1. Its version 2 and later ones have this generation. */
static const char *other_name;

static bool find(const void *ctx, struct span name, uint32_t version, struct aws_declared *out) {
    (void)ctx;
    if (span_equal(name, SPAN_LIT("aws/secp256k1"))) {
        *out = wallets;
        out->scope.generation =
            (version == 0 ? wallets.current_version : version) > 1 ? wallets.scope.generation : 0;
        return true;
    }
    *out = (struct aws_declared){ NAMED_KEY_XAES_256_GCM, true, false, 7, { .generation = 3 } };
    return span_equal(name, SPAN_LIT("aws/xaes-256-gcm")) || span_equal(name, span_str(other_name));
}

static const struct aws_file declared = { NULL, find };
static const struct aws_file *file;

static int set_up(void **state) {
    (void)state;
    arena_init(&arena, (size_t)16 << 20);
    wallets = (struct aws_declared){ NAMED_KEY_SECP256K1, true, false, 1, { .generation = 1 } };
    other_name = "aws/p256";
    file = &declared;
    return 0;
}

static int tear_down(void **state) {
    (void)state;
    arena_close(&arena);
    return 0;
}

static RC parse(const char *target, const char *body) {
    request = (struct aws_request){ .arena = &arena,
                                    .file = file,
                                    .id = { .account = 1001, .region = SPAN_LIT("us-east-1") } };
    error = (struct aws_error){ 0 };
    return aws_request_read(&request, span_str(target), span_str(body), &error);
}

/* Returns NAME#CONTEXT/VERSION, or the exception. */
static const char *describe(struct rc rc) {
    static char text[512];
    if (rc.err != E_OK) {
        return error.type;
    }
    const int len = snprintf(text, sizeof(text), "%.*s/%u", (uint8_t)request.id.name.len,
                             (const char *)request.id.name.ptr, request.id.version);
    assert_in_range(len, 1, sizeof(text) - 1);
    return text;
}

static const char *resolve(const char *id) {
    char body[AWS_KEY_ID_BYTES_MAX + 64];
    const int len = snprintf(body, sizeof(body), "{\"KeyId\":\"%s\"}", id);
    assert_in_range(len, 1, sizeof(body) - 1);
    return describe(parse("TrentService.DescribeKey", body));
}

static const char *create(const char *body) {
    uint8_t random[CREATED_ID_BYTES];
    for (size_t i = 0; i < sizeof(random); i++) {
        random[i] = (uint8_t)(0xf0 + i);
    }
    assert_ok(parse("TrentService.CreateKey", body));
    return describe(aws_created_make(&request, random, &error));
}

static void test_spellings(void **state) {
    (void)state;
    static const char *const pairs[][2] = {
        { "w~alice", "w#alice/0" },
        { "alias/w:2~a-b_c.9", "w#a-b_c.9/2" },
        { ARN "key/a/b~=41da=40x", "a/b#Ada@x/0" },
        { "w~did=3a1=23=00", "w#did%3A1%23%00/0" },
        { "w~100=25", "w#100%25/0" },
        { "w~100==", "w#100%/0" },
        { "w~==41", "w#%41/0" },
        { "w~==3a", "w#%3a/0" },
        { "w~==25==2", "w#%25%2/0" },
        { "w~====ab", "w#%%ab/0" },
        { "w~=25", "w#%25/0" },
        { "w~==id-7", "w#%id-7/0" },
        { "aws/p256#%id-7", "aws/p256#%id-7/0" }, /* That key has another type. */
        { "w#a~62", "w#a~62/0" },
        { "w:2#~", "w#~/2" },
    };
    static const char *const refused[] = {
        "w~",      "~a",     "w~Alice",    "w~=61",    "w~=3A", "w~a=4", "w~bob~40x.com",
        "w~a=",    "w~=0x",  "w~a#b",      "w~a:1",    "w:~a",  "w@0~a", "w~a/b",
        "w~===3a", "w~==25", "w~a==3=41b", "w~==x=25", "alias/"
    };
    for (size_t i = 0; i < TEST_ROWS(pairs); i++) {
        assert_string_equal(resolve(pairs[i][0]), pairs[i][1]);
    }
    for (size_t i = 0; i < TEST_ROWS(refused); i++) {
        assert_string_equal(resolve(refused[i]), "NotFoundException");
    }
}

static void test_the_longest_id_is_hashed_and_returned_as_it_came(void **state) {
    (void)state;
    char id[AWS_KEY_ID_BYTES_MAX + 2] = "w~";
    char arn[AWS_ARN_TEXT_BYTES];
    memset(id + 2, 'a', AWS_KEY_ID_BYTES_MAX - 2);
    assert_non_null(strstr(resolve(id), "w#%%"));
    assert_string_equal(aws_key_id_format(&request.id, arn), id);
    id[AWS_KEY_ID_BYTES_MAX] = 'a';
    assert_string_equal(resolve(id), "NotFoundException");
}

static void test_an_id_keeps_its_version(void **state) {
    (void)state;
    assert_string_equal(create(CREATE_WALLET), "aws/secp256k1#%id-" WALLET "/1");
    wallets.current_version = 2;
    assert_string_equal(create(CREATE_WALLET), "aws/secp256k1#%id-" SECOND "/2");
    assert_string_equal(resolve(WALLET), "aws/secp256k1#%id-" WALLET "/1");
    assert_string_equal(resolve(ARN "key/" SECOND), "aws/secp256k1#%id-" SECOND "/2");
    assert_string_equal(resolve("F0F1F2F3-F4F5-46F7-B8F9-FAF201456CC4"),
                        "aws/secp256k1#%id-" WALLET "/1");
    assert_string_equal(create("{}"), "aws/xaes-256-gcm#%id-" CIPHER "/0");
    assert_string_equal(resolve(CIPHER), "aws/xaes-256-gcm#%id-" CIPHER "/0");
}

static void assert_is_plain_name(const char *id) {
    (void)resolve(id);
    assert_true(error.type != NULL || !child_name_has_context(request.id.name));
}

static void test_no_typo_is_a_wallet(void **state) {
    (void)state;
    for (size_t i = 0; i < strlen(WALLET); i++) {
        for (const char *c = "0123456789abcdef-x"; *c != '\0'; c++) {
            char id[] = WALLET;
            id[i] = *c;
            if (strcmp(id, WALLET) != 0) {
                assert_is_plain_name(id);
            }
        }
    }
}

static void test_an_id_names_its_key_or_none(void **state) {
    (void)state;
    assert_is_plain_name("alias/" WALLET);
    assert_is_plain_name(ARN "alias/" WALLET);
    assert_is_plain_name(WALLET ":2");
    assert_string_equal(resolve("aws/secp256k1#%id-" WALLET), "NotFoundException");
    assert_string_equal(resolve("aws/secp256k1~==id-" WALLET), "NotFoundException");
    assert_string_equal(resolve("aws/secp256k1~=25id-" WALLET), "NotFoundException");
    assert_string_equal(resolve("aws/secp256k1~alice"), "NotFoundException");
    wallets.is_per_user = false;
    assert_string_equal(resolve("aws/secp256k1~alice"), "aws/secp256k1#alice/0");
    assert_string_equal(resolve("aws/secp256k1#%id-" WALLET), "NotFoundException");
    wallets.scope.generation = 2;
    assert_is_plain_name(SECOND);
    const struct created_id_scope others[] = { { .app_id = 1 },
                                               { .chain_id = 1 },
                                               { .kms_registry = { { 1 } } } };
    for (size_t i = 0; i < TEST_ROWS(others); i++) {
        wallets.scope = others[i];
        assert_is_plain_name(WALLET);
    }
    wallets.scope = (struct created_id_scope){ 0 };
    other_name = WALLET;
    assert_string_equal(resolve(WALLET), "KMSInvalidStateException");
    assert_string_equal(resolve("alias/" WALLET), WALLET "/0");
    wallets.type = NAMED_KEY_P256;
    assert_is_plain_name(WALLET);
    file = NULL;
    assert_string_equal(resolve(CIPHER), CIPHER "/0");
    assert_string_equal(resolve("aws/secp256k1#%id-" WALLET), "aws/secp256k1#%id-" WALLET "/0");
}

static void test_create_key_needs_a_usable_parent(void **state) {
    (void)state;
    assert_string_equal(create("{\"KeySpec\":\"ECC_NIST_P256\",\"KeyUsage\":\"SIGN_VERIFY\"}"),
                        "UnsupportedOperationException");
    assert_non_null(strstr(error.why.text, "app key add aws/p256 --type p256 --per-user"));
    wallets.current_version = 255;
    assert_non_null(strstr(create(CREATE_WALLET), "/255"));
    const struct aws_result disabled = { .type = NAMED_KEY_SECP256K1,
                                         .newest_version = 256,
                                         .lowest_enabled_version = 256 };
    struct span body = SPAN_EMPTY;
    assert_err(aws_response_write(&request, &disabled, &body, &error), INVALID);
    assert_string_equal(error.type, "DisabledException");
    wallets.current_version = 256;
    assert_string_equal(create(CREATE_WALLET), "LimitExceededException");
    wallets.current_version = 0;
    assert_string_equal(create(CREATE_WALLET), "DisabledException");
    wallets.is_per_user = false;
    assert_string_equal(create(CREATE_WALLET), "UnsupportedOperationException");
    assert_non_null(strstr(error.why.text, "the word per-user"));
    wallets = (struct aws_declared){ NAMED_KEY_SECP256K1, true, true, 1, { 0 } };
    assert_string_equal(create(CREATE_WALLET), "UnsupportedOperationException");
    assert_non_null(strstr(error.why.text, "it is public"));
    file = NULL;
    assert_string_equal(create("{}"), "UnsupportedOperationException");
    assert_non_null(strstr(error.why.text, "with --app"));
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(test_spellings),
        TEST(test_the_longest_id_is_hashed_and_returned_as_it_came),
        TEST(test_an_id_keeps_its_version),
        TEST(test_no_typo_is_a_wallet),
        TEST(test_an_id_names_its_key_or_none),
        TEST(test_create_key_needs_a_usable_parent),
    };
    return cmocka_run_group_tests_name("aws_ids", tests, NULL, NULL);
}

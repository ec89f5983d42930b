/* SPDX-License-Identifier: Apache-2.0 */
/* The texts that an application's owner signs, and .env files. */
#include <stdio.h>

#include "formats/env_file.h"
#include "formats/owner_claim.h"
#include "test.h"

/* ---- .env files ---- */

#define LINE "q83vASNFZ4mrze8BI0VniavN7wEjRWeJq83vASNFZ4mrze8BI0VniavN7wEjRWeJ"
#define HEX "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static struct row {
    const char *name;
    const char *file;
    const char *want; /* "NAME<value>" for each entry, then "!LINE" and a part of the message. */
    const char *why;
} rows[] = {
    { "plain", "A=1\nB=two words\n", "A<1>B<two words>", NULL },
    { "no final newline", "A=1", "A<1>", NULL },
    { "empty values", "A=\nB=''\nC=\"\"\nD= # none\n", "A<>B<>C<>D<>", NULL },
    { "comments and blank lines", "# A=0\n\n \t\n  # it's\nA=1 # one\n", "A<1>", NULL },
    { "export", "export A=1\nexport\tB='2'\nexport=3\n", "A<1>B<2>export<3>", NULL },
    { "spaces", "  A = 1 \t\nB =\t' 2 ' # two\n", "A<1>B< 2 >", NULL },
    { "CRLF and CR", "A=1\r\nB='x\r\ny'\rC=3\r\n", "A<1>B<x\ny>C<3>", NULL },
    { "equals signs", "A=YQ==\nB=a=b\n", "A<YQ==>B<a=b>", NULL },
    { "JSON without quotes", "A={\"k\": \"a\\nb\"}\n", "A<{\"k\": \"a\\nb\"}>", NULL },
    { "single quotes are literal", "A='$B #\\n\"\\'\n", "A<$B #\\n\"\\>", NULL },
    { "escapes", "A=\"\\n\\r\\\"\\\\\\$B # '\"\n", "A<\n\r\"\\$B # '>", NULL },
    { "several lines", "A=\"1\n\n# 2\nB=3\"\nC=4", "A<1\n\n# 2\nB=3>C<4>", NULL },
    { "a lone dollar", "A=5$\nB=\"$ 5\"", "A<5$>B<$ 5>", NULL },
    { "UTF-8", "A=caf\xc3\xa9", "A<caf\xc3\xa9>", NULL },
    { "no equals sign", "A=1\r\n\r\nB\r\n", "A<1>!3", "NAME=VALUE" },
    { "YAML", "A: 1\n", "!1", "NAME=VALUE" },
    { "several lines without quotes", "K=-----BEGIN\nMIIE\n", "K<-----BEGIN>!2", "needs quotes" },
    { "no name", "=1", "!1", "invalid name" },
    { "a comma in the name", "A,B=1", "!1", "invalid name" },
    { "a variable", "A=$B", "!1", "expand" },
    { "a variable in double quotes", "A='1\n2'\nB=\"x${A}\"", "A<1\n2>!3", "expand" },
    { "a command", "A=$(date)", "!1", "expand" },
    { "a hash in a value", "A=pass#word", "!1", "comment" },
    { "a hash first", "A=#fff", "!1", "comment" },
    { "an unknown escape", "A=\"C:\\temp\"", "!1", "backslash" },
    { "a backslash at the end of the file", "A=\"\\", "!1", "backslash" },
    { "a continued line", "A=1 \\\n2", "!1", "ends with a backslash" },
    { "an open quote", "A='1\nB=2\n", "!1", "never closed" },
    { "a quote that the next entry closes", "A=\"1\nB=\"2\"\n", "!1", "closing quote" },
    { "an escaped single quote", "A='it\\'s'", "!1", "closing quote" },
    { "backticks", "A=`date`", "!1", "backtick" },
    { "typographic quotes", "A=\u201cx\u201d", "!1", "typographic" },
    { "wrapped base64", "A=" LINE "\nxHa7RbnCKPyhiYroDHeM3w==\n", "!2", "base64" },
    { "wrapped, with one =", "A=base64:" LINE "\r\n  xHa7Rbk= \r\n", "!2", "base64" },
    { "wrapped, in capitals", "A=" LINE "\nXHA=", "!2", "base64" },
    { "base64 below its name", "A=\nxHa7RbnCKPyhiYroDHeM3wE=\n", "!2", "base64" },
    { "empty after base64", "A=" LINE "\nAPI_KEY=\n", "A<" LINE ">API_KEY<>", NULL },
    { "empty after hex", "A=" HEX "\nLICENSE=\n", "A<" HEX ">LICENSE<>", NULL },
    { "empty in quotes", "A=" LINE "\nXHA=\"\"\n", "A<" LINE ">XHA<>", NULL },
    { "empty in camel case", "allowedRedirectPatterns=\n", "allowedRedirectPatterns<>", NULL },
    { "Latin-1", "A=caf\xe9", "!1", "UTF-8" },
};

static void test_env_file(void **state) {
    const struct row *row = *state;
    uint8_t values[128];
    char got[128] = "";
    size_t len = 0;
    const size_t file_len = strlen(row->file);
    struct env_file file = { span_str(row->file), 1, { values, 0, file_len } };
    struct env_entry entry;
    const char *why = "";
    struct rc rc = env_file_next(&file, &entry, &why);
    for (; rc.err == E_OK; rc = env_file_next(&file, &entry, &why)) {
        len += (size_t)snprintf(got + len, sizeof(got) - len, "%.*s<%.*s>", (int)entry.name.len,
                                (const char *)entry.name.ptr, (int)entry.value.len,
                                (const char *)entry.value.ptr);
    }
    if (rc.err != E_NOT_FOUND) {
        (void)snprintf(got + len, sizeof(got) - len, "!%zu", entry.line);
    }
    assert_string_equal(got, row->want);
    assert_non_null(strstr(why, row->why == NULL ? "" : row->why));
}

static void test_value_warnings(void **state) {
    (void)state;
    assert_non_null(strstr(env_value_warning(SPAN_LIT("t\0k\0")), "UTF-16"));
    assert_non_null(strstr(env_value_warning(SPAN_LIT("\ufefftok")), "byte-order mark"));
    assert_non_null(strstr(env_value_warning(SPAN_LIT("encrypted:BD")), "dotenvx"));
    assert_non_null(strstr(env_value_warning(SPAN_LIT("tok\u200b")), "invisible"));
    assert_non_null(strstr(env_value_warning(SPAN_LIT("\u00abtok\u00bb")), "quotes"));
    assert_null(env_value_warning(SPAN_LIT("\u00e9t\u00e0")));
    assert_null(env_value_warning(SPAN_LIT("\0\1\2\xff")));
}

/* ---- Texts ---- */

#define CLUSTER ":v1:8453:0xab00000000000000000000000000000000000000:"
#define DATES ":issued=1760000000123:1760003600"

static char text[OWNER_CLAIM_BYTES];

static const char *text_of(struct owner_claim claim) {
    static struct status why;
    claim.chain_id = 8453;
    claim.kms_registry = (struct wallet){ { 0xab } };
    claim.app_id = 7;
    claim.issued_unix_ms = UINT64_C(1760000000123);
    claim.until_unix_s = 1760003600;
    return owner_claim_text(&claim, text, &why).err == E_OK ? text : why.text;
}

/* docs/reference/permissions.md has them, for other programs. */
static void test_texts(void **state) {
    (void)state;
    static const uint8_t bytes[SHA256_BYTES] = { 0x12 };
    struct owner_claim claim = { .operation = &owner_op_set_secrets,
                                 .names = SPAN_LIT("A,b/c"),
                                 .values_hash = { bytes, sizeof(bytes) },
                                 .type = NAMED_KEY_P256,
                                 .version = 3 };
    assert_string_equal(text_of(claim),
                        "NovaKMS:SetSecrets" CLUSTER "app=7:names=A,b/c:values="
                        "1200000000000000000000000000000000000000000000000000000000000000" DATES);
    claim.operation = &owner_op_delete_secrets;
    assert_string_equal(text_of(claim), "NovaKMS:DeleteSecrets" CLUSTER "app=7:names=A,b/c" DATES);
    claim.operation = &owner_op_list_secrets;
    assert_string_equal(text_of(claim), "NovaKMS:ListSecrets" CLUSTER "app=7" DATES);
    claim.operation = &owner_op_list_keys;
    assert_string_equal(text_of(claim), "NovaKMS:ListKeys" CLUSTER "app=7" DATES);
    claim.names = SPAN_LIT("k");
    claim.operation = &owner_op_create_key;
    assert_string_equal(text_of(claim),
                        "NovaKMS:CreateKey" CLUSTER "app=7:name=k:type=p256:public=no" DATES);
    claim.is_public = true;
    claim.expected_public_key = (struct span){ bytes, 2 };
    assert_string_equal(text_of(claim), "NovaKMS:CreateKey" CLUSTER
                                        "app=7:name=k:type=p256:public=yes:expected=1200" DATES);
    claim.operation = &owner_op_show_key;
    assert_string_equal(text_of(claim), "NovaKMS:ShowKey" CLUSTER "app=7:name=k" DATES);
    claim.operation = &owner_op_disable_key;
    assert_string_equal(text_of(claim),
                        "NovaKMS:DisableKey" CLUSTER "app=7:name=k:through-version=3" DATES);
    claim.operation = &owner_op_enable_key;
    assert_string_equal(text_of(claim),
                        "NovaKMS:EnableKey" CLUSTER "app=7:name=k:from-version=3" DATES);
    const struct permission permission = { 8453, { { 0xab } }, { { 0xcd } }, 7, 3, 1760003600 };
    assert_string_equal(permission_text(&permission, text),
                        "NovaKMS:AppPermission" CLUSTER "0xcd00000000000000000000000000000000000000"
                        ":app=7:scope=secrets+keys:1760003600");
}

static bool accepts(const struct owner_operation *operation, struct span names) {
    return text_of((struct owner_claim){ .operation = operation, .names = names }) == text;
}

/* A name with a separator could make one text stand for two requests. */
static void test_names(void **state) {
    (void)state;
    static uint8_t names[OWNER_NAMES_BYTES_MAX + 1];
    assert_false(accepts(&owner_op_show_key, SPAN_LIT("a,b")));
    assert_false(accepts(&owner_op_show_key, SPAN_LIT("a:issued=1")));
    assert_false(accepts(&owner_op_show_key, SPAN_EMPTY));
    assert_false(accepts(&owner_op_delete_secrets, SPAN_EMPTY));
    assert_false(accepts(&owner_op_delete_secrets, SPAN_LIT("a,")));
    assert_false(accepts(&owner_op_delete_secrets, SPAN_LIT("a,b:c")));
    assert_false(accepts(&owner_op_set_secrets, SPAN_LIT("a"))); /* It has no hash. */
    assert_false(accepts(&owner_op_create_key, SPAN_LIT("a")));  /* It has no type. */
    for (size_t i = 0; i < sizeof(names); i++) {
        names[i] = i % 2 == 0 ? 'a' : ',';
    }
    assert_true(
        accepts(&owner_op_delete_secrets, (struct span){ names, 2 * OWNER_NAME_COUNT_MAX - 1 }));
    assert_false(
        accepts(&owner_op_delete_secrets, (struct span){ names, 2 * OWNER_NAME_COUNT_MAX + 1 }));
    for (size_t i = 0; i < sizeof(names); i++) {
        names[i] = i % 100 == 99 ? ',' : 'a';
    }
    assert_true(accepts(&owner_op_delete_secrets, (struct span){ names, sizeof(names) - 1 }));
    assert_false(accepts(&owner_op_delete_secrets, (struct span){ names, sizeof(names) }));
}

static void test_scopes(void **state) {
    (void)state;
    unsigned scope = 0;
    assert_ok(permission_scope_read(SPAN_LIT("Keys, secrets"), &scope));
    assert_string_equal(permission_scope_name(scope), "secrets+keys");
    assert_ok(permission_scope_read(SPAN_LIT("keys"), &scope));
    assert_int_equal(scope, PERMISSION_KEYS);
    assert_ok(permission_scope_read(SPAN_LIT("audit,secrets"), &scope));
    assert_string_equal(permission_scope_name(scope), "secrets+audit");
    assert_ok(permission_scope_read(SPAN_LIT("rotation,audit"), &scope));
    const struct permission permission = { .chain_id = 1, .scope = scope, .until_unix_s = 2 };
    assert_string_equal(permission_text(&permission, text),
                        "NovaKMS:ClusterPermission:v1:1:0x0000000000000000000000000000000000000000:"
                        "0x0000000000000000000000000000000000000000:scope=audit+rotation:2");
    assert_err(permission_scope_read(SPAN_LIT("keys+rotation"), &scope), MALFORMED);
    assert_err(permission_scope_read(SPAN_LIT("keys+"), &scope), MALFORMED);
    assert_err(permission_scope_read(SPAN_LIT("all"), &scope), MALFORMED);
    assert_err(permission_scope_read(SPAN_EMPTY, &scope), MALFORMED);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows) + 4] = { cmocka_unit_test(test_value_warnings),
                                                     cmocka_unit_test(test_texts),
                                                     cmocka_unit_test(test_names),
                                                     cmocka_unit_test(test_scopes) };
    for (size_t i = 0; i < TEST_ROWS(rows); i++) {
        tests[4 + i] = (struct CMUnitTest){ .name = rows[i].name,
                                            .test_func = test_env_file,
                                            .initial_state = &rows[i] };
    }
    return cmocka_run_group_tests_name("owner_formats", tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/url.h"
#include "test.h"

struct row {
    const char *name;
    const char *url;
    const char *want;
};

static struct row rows[] = {
    { "plain", "http://127.0.0.1:18545", "http://127.0.0.1:18545" },
    { "slash_at_the_end", "https://[::1]:8545/", "https://[::1]:8545" },
    { "key_in_the_path", "https://eth.example/v2/s3cret", "https://eth.example/(hidden)" },
    { "key_in_the_query", "https://eth.example?key=s3cret", "https://eth.example/(hidden)" },
    { "password", "http://me:s3cret@proxy:3128", "http://(hidden)@proxy:3128" },
    { "at_sign_in_the_password", "http://me:s3@cret@proxy:3128/", "http://(hidden)@proxy:3128" },
    { "slash_in_the_password", "http://me:s3/cret@proxy:3128", "(hidden)" },
    { "slash_behind_digits", "http://me:123/cret@proxy:3128", "(hidden)" },
    { "port_that_is_none", "http://me:s3cret", "(hidden)" },
    { "no_scheme", "me:s3cret@proxy:3128", "(hidden)" },
    { "control_characters", "http://a\nb", "(hidden)" },
    { "nothing", "", "" },
};

static void test_show(void **state) {
    const struct row *row = *state;
    char shown[URL_SHOWN_BYTES];
    assert_string_equal(url_show(row->url, shown), row->want);
}

static void test_longest(void **state) {
    (void)state;
    char url[400] = "https://u:p@";
    char shown[URL_SHOWN_BYTES];
    memset(url + 12, 'a', 253);
    memcpy(url + 12 + 253, ":65535/key", 10);
    assert_int_equal(strlen(url_show(url, shown)),
                     strlen("https://(hidden)@:65535/(hidden)") + 253);
    memset(url + 12, 'a', 300);
    assert_string_equal(url_show(url, shown), "(hidden)");
}

static void test_urls(void **state) {
    (void)state;
    char out[URL_NORMAL_BYTES];
    assert_ok(url_normalize("HTTPS://Node.Example", out));
    assert_string_equal(out, "https://node.example:443");
    assert_ok(url_normalize("https://u:p@n:8443/A/?q#f", out));
    assert_string_equal(out, "https://n:8443/A");
    assert_ok(url_normalize("http://[::1]/", out));
    assert_string_equal(out, "http://[::1]:80");
    static const char *const bad[] = { "", "node:8443/x y", "ftp://a", "https://",
                                       "https://a:99999" };
    for (size_t i = 0; i < TEST_ROWS(bad); i++) {
        assert_err(url_normalize(bad[i], out), MALFORMED);
        assert_string_equal(out, "");
    }
    char url[URL_BYTES_MAX + 2];
    (void)snprintf(url, sizeof(url), "https://a/");
    memset(url + 10, 'x', sizeof(url) - 11);
    url[URL_BYTES_MAX + 1] = '\0';
    assert_err(url_normalize(url, out), MALFORMED);
    url[URL_BYTES_MAX] = '\0';
    assert_ok(url_normalize(url, out));
    assert_true(url_equal("https://a", "https://A:443/"));
    assert_false(url_equal("https://a", "http://a"));
    assert_false(url_equal("https://a", "x"));
    assert_true(url_equal("", ""));
}

static struct target_row {
    const char *name;
    const char *url;
    const char *want; /* NULL: MALFORMED. */
} target_rows[] = {
    { "port", "https://Node.Example:8443", "https://node.example:8443" },
    { "no_port", "https://node.example/", "https://node.example:443" },
    { "v4", "HTTPS://127.0.0.1:1", "https://127.0.0.1:1" },
    { "v6", "https://[::1]:9443/", "https://[::1]:9443" },
    { "http", "http://node.example:8443", NULL },
    { "no_scheme", "node.example:8443", NULL },
    { "user", "https://u@node.example:8443", NULL },
    { "password", "https://u:p@node.example:8443", NULL },
    { "empty_user", "https://@node.example:8443", NULL },
    { "path", "https://node.example:8443/kms", NULL },
    { "query", "https://node.example:8443/?q", NULL },
    { "fragment", "https://node.example:8443/#f", NULL },
    { "port_too_big", "https://node.example:65536", NULL },
    { "no_host", "https://:8443", NULL },
    { "space", "https://node example:8443", NULL },
    { "empty", "", NULL },
};

static void test_target(void **state) {
    const struct target_row *row = *state;
    char out[URL_TARGET_BYTES] = "x";
    char *url = strdup(row->url);
    assert_non_null(url);
    struct rc rc = url_target(url, out);
    free(url);
    assert_int_equal(rc.err, row->want == NULL ? E_MALFORMED : E_OK);
    assert_string_equal(out, row->want == NULL ? "" : row->want);
}

static struct parse_row {
    const char *name;
    const char *url;
    struct url_parts want; /* An empty host: MALFORMED. */
} parse_rows[] = {
    { "parse_v4", "http://127.0.0.1:18000/", { false, "127.0.0.1", 18000, true, true } },
    { "parse_v6", "http://[::1]", { false, "[::1]", 80, true, true } },
    { "parse_case", "HTTPS://LocalHost", { true, "localhost", 443, true, true } },
    { "parse_path", "https://rpc.example/key", { true, "rpc.example", 443, false, false } },
    { "parse_empty_query", "https://rpc.example?", { true, "rpc.example", 443, false, false } },
    { "parse_loopback_as_user",
      "http://127.0.0.1:80@a.example",
      { false, "a.example", 80, false, false } },
    { "parse_loopback_as_prefix",
      "http://127.0.0.1.example",
      { false, "127.0.0.1.example", 80, false, true } },
    { "parse_other_scheme", "ftp://127.0.0.1", { 0 } },
    { "parse_no_scheme", "127.0.0.1:80", { 0 } },
};

static void test_parse(void **state) {
    const struct parse_row *row = *state;
    struct url_parts got;
    assert_int_equal(url_parse(row->url, &got).err, row->want.host[0] == '\0' ? E_MALFORMED : E_OK);
    assert_string_equal(got.host, row->want.host);
    assert_int_equal(got.is_https, row->want.is_https);
    assert_int_equal(got.port, row->want.port);
    assert_int_equal(got.is_loopback, row->want.is_loopback);
    assert_int_equal(got.is_origin, row->want.is_origin);
}

static void test_host_limit(void **state) {
    (void)state;
    char url[8 + URL_HOST_BYTES + 1] = "https://";
    struct url_parts got;
    memset(url + 8, 'a', URL_HOST_BYTES - 1);
    assert_ok(url_parse(url, &got));
    assert_int_equal(strlen(got.host), URL_HOST_BYTES - 1);
    url[8 + URL_HOST_BYTES - 1] = 'a';
    assert_err(url_parse(url, &got), MALFORMED);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows) + TEST_ROWS(target_rows) + TEST_ROWS(parse_rows) + 3];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_show, rows);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_longest);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_urls);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_host_limit);
    TEST_ADD_ROWS(tests, count, test_target, target_rows);
    TEST_ADD_ROWS(tests, count, test_parse, parse_rows);
    return cmocka_run_group_tests_name("url", tests, NULL, NULL);
}

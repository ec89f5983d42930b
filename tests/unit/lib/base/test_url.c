/* SPDX-License-Identifier: Apache-2.0 */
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

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows) + 1];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_show, rows);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_longest);
    return cmocka_run_group_tests_name("url", tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* "host:port", and a channel to none. */
#include "channel_world.h"

/* ---- Targets ---- */

static struct target_row {
    const char *name;
    const char *text;
    enum err want;
    const char *formatted;
} target_rows[] = {
    { "name_and_port", "node.example:9443", E_OK, "node.example:9443" },
    { "ipv4", "127.0.0.1:1", E_OK, "127.0.0.1:1" },
    { "ipv6", "[::1]:65535", E_OK, "[::1]:65535" },
    { "empty", "", E_INVALID, NULL },
    { "no_port", "host", E_INVALID, NULL },
    { "empty_port", "host:", E_MALFORMED, NULL },
    { "no_host", ":1", E_INVALID, NULL },
    { "port_0", "host:0", E_INVALID, NULL },
    { "port_65536", "host:65536", E_TOO_BIG, NULL },
    { "bare_ipv6", "::1:80", E_INVALID, NULL },
    { "unclosed_bracket", "[::1:80", E_INVALID, NULL },
    { "empty_bracket", "[]:80", E_INVALID, NULL },
    { "url", "https://384.example.cloud/", E_OK, "384.example.cloud:443" },
    { "url_without_slash", "https://host", E_OK, "host:443" },
    { "url_with_port", "HTTPS://host:8443/", E_OK, "host:8443" },
    { "url_of_ipv6", "https://[::1]/", E_OK, "[::1]:443" },
    { "url_of_ipv6_with_port", "https://[::1]:8443", E_OK, "[::1]:8443" },
    { "url_of_nobody", "https://", E_INVALID, NULL },
    { "url_of_no_host", "https://:8443/", E_INVALID, NULL },
    { "url_of_bare_ipv6", "https://::1/", E_INVALID, NULL },
    { "url_with_path", "https://host/kms", E_INVALID, NULL },
    { "url_with_two_slashes", "https://host//", E_INVALID, NULL },
    { "url_with_user", "https://me@host", E_INVALID, NULL },
    { "url_with_query", "https://host?a", E_INVALID, NULL },
    { "url_with_fragment", "https://host#a", E_INVALID, NULL },
    { "url_with_empty_port", "https://host:/", E_MALFORMED, NULL },
    { "other_scheme", "http://host:80", E_INVALID, NULL },
    { "space", "a b:80", E_INVALID, NULL },
    { "control", "a\nb:80", E_INVALID, NULL },
};

static void test_target(void **state) {
    const struct target_row *row = *state;
    size_t len = strlen(row->text);
    uint8_t *text = test_dup(row->text, len);
    struct net_target target;
    enum err err = net_target_parse((struct span){ text, len }, &target).err;
    assert_string_equal(err_name(err), err_name(row->want));
    if (err == E_OK) {
        char formatted[NET_TARGET_BYTES];
        assert_string_equal(net_target_format(&target, formatted), row->formatted);
        assert_int_equal(target.is_url, strncasecmp(row->text, "https://", 8) == 0);
    }
    free(text);
}

static void test_target_length(void **state) {
    (void)state;
    char text[NET_HOST_BYTES_MAX + 8];
    struct net_target target;
    memset(text, 'a', sizeof(text));
    memcpy(text + NET_HOST_BYTES_MAX, ":65535", 7);
    assert_ok(net_target_parse(span_str(text), &target));
    memset(text, 'a', sizeof(text));
    memcpy(text + NET_HOST_BYTES_MAX + 1, ":1", 3);
    assert_err(net_target_parse(span_str(text), &target), INVALID);
}

static void test_bad_target(void **state) {
    (void)state;
    struct world *w = open_world((struct rpc_channel_cfg){ 0 });
    struct rpc_channel *channel = NULL;
    struct rpc_channel_cfg cfg = {
        .io = w->io, .target = "nowhere", .tls = w->tls, .check = check
    };
    struct status why = { 0 };
    assert_err(rpc_channel_init(&channel, &cfg, &why), INVALID);
    assert_null(channel);
    assert_int_equal(why.code, STATUS_INVALID_ARGUMENT);
    close_world(w);
}

int main(void) {
    struct CMUnitTest tests[64] = {
        cmocka_unit_test(test_target_length),
        cmocka_unit_test(test_bad_target),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_target, target_rows);
    return _cmocka_run_group_tests("dial", tests, count, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Which settings for a registry libnovakms accepts. */
#include "client_world.h"

#define REGISTRY "0x0101010101010101010101010101010101010101"

static struct cfg_row {
    const char *name;
    const char *words; /* Of the refusal; NULL: it opens. */
    struct novakms_cfg cfg;
} cfg_rows[] = {
    { "all", NULL, { .rpc_url = "http://a:1", .registry_address = REGISTRY, .kms_app_id = 49 } },
    { "no_address", "registry_address", { .rpc_url = "http://a:1", .kms_app_id = 49 } },
    { "no_app", "kms_app_id", { .rpc_url = "http://a:1", .registry_address = REGISTRY } },
    { "bad_address",
      "registry_address",
      { .rpc_url = "http://a:1", .registry_address = "0x12", .kms_app_id = 49 } },
    { "zero_address",
      "registry_address",
      { .rpc_url = "http://a:1",
        .registry_address = "0x0000000000000000000000000000000000000000",
        .kms_app_id = 49 } },
    { "bad_url",
      "http://host:port",
      { .rpc_url = "ftp://a:1", .registry_address = REGISTRY, .kms_app_id = 49 } },
    { "no_url", "rpc_url", { .servers = "a:1", .registry_address = REGISTRY } },
    { "two_registries",
      "one registry",
      { .rpc_url = "http://a:1",
        .registry_path = "f",
        .registry_address = REGISTRY,
        .kms_app_id = 49 } },
    { "ttl_max",
      NULL,
      { .rpc_url = "http://a:1",
        .registry_address = REGISTRY,
        .kms_app_id = 49,
        .registry_ttl_ms = CLIENT_LIST_TTL_MAX_MS } },
    { "ttl_over_max",
      "registry_ttl_ms",
      { .rpc_url = "http://a:1",
        .registry_address = REGISTRY,
        .kms_app_id = 49,
        .registry_ttl_ms = CLIENT_LIST_TTL_MAX_MS + 1 } },
};

static void test_cfg(void **state) {
    const struct cfg_row *row = *state;
    struct novakms *client = NULL;
    char error[NOVAKMS_TEXT_BYTES];
    enum novakms_code code = novakms_open(&row->cfg, &client, error);
    assert_int_equal(code, row->words == NULL ? NOVAKMS_OK : NOVAKMS_INVALID_ARGUMENT);
    if (row->words != NULL && strstr(error, row->words) == NULL) {
        fail_msg("%s", error);
    }
    novakms_close(&client);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(cfg_rows)] = { 0 };
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_cfg, cfg_rows);
    return _cmocka_run_group_tests("client_registry_cfg", tests, count, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The pages' contents. net's and the registry's figures are played by this file. */
#include <stdio.h>

#include <jansson.h>

#include "consensus_fixture.h"
#include "features/approval/pages.h"
#include "features/attestation/pages.h"
#include "features/audit/pages.h"
#include "features/backup/pages.h"
#include "features/recovery/pages.h"
#include "features/rotation/pages.h"
#include "http/http.h"
#include "pages/metrics.h"
#include "pages/pages.h"
#include "state/readiness.h"
#include "test.h"

const struct histogram_scale rpc_latency_scale = {
    .units_per_second = 1000000,
    .bound_count = 12,
    .bounds = { 10, 25, 50, 100, 250, 500, 1000, 2500, 10000, 50000, 250000, 1000000 },
};
const char *const rpc_handshake_names[RPC_HANDSHAKE_COUNT] = {
#define HANDSHAKE_NAME(name, text) text,
    RPC_HANDSHAKE_MAP(HANDSHAKE_NAME)
#undef HANDSHAKE_NAME
};

void rpc_server_stats(const struct rpc_server *server, struct rpc_stats *out) {
    (void)server;
    *out = (struct rpc_stats){ .conn_count = 3, .method_count = 2 };
    out->methods[0].name = "novakms.v1.KmsService/Derive";
    out->methods[0].count[STATUS_OK] = 5;
    out->methods[0].count[STATUS_UNAVAILABLE] = 2;
    out->methods[0].latency.counts[0] = 4;
    out->methods[0].latency.counts[12] = 3;
    out->methods[0].latency.sum = 3000007;
    out->methods[1].name = "novakms.v1.KmsService/Put";
}

void registry_service_stats(struct registry_service *service, struct registry_service_stats *out) {
    (void)service;
    *out = (struct registry_service_stats){ .lookup_count = 11 };
}

static struct registry_silent silent;

void registry_service_silent(struct registry_service *service, struct registry_silent *out) {
    (void)service;
    *out = silent;
}

/* The members' URLs, up to a NULL. NULL: the list cannot be read. */
static const char *const *member_urls;

RC registry_service_members(struct registry_service *service, struct registry_members *out,
                            struct status *why) {
    (void)service;
    if (member_urls == NULL) {
        return FAIL(why, UNAVAILABLE, "too old");
    }
    for (out->count = 0; member_urls[out->count] != NULL; out->count++) {
        struct auth_instance *member = &out->at[out->count];
        *member =
            (struct auth_instance){ .id = UINT64_MAX, .version_id = 2, .wallet = { { 0xab } } };
        (void)snprintf(member->url, sizeof(member->url), "%s", member_urls[out->count]);
    }
    return OK;
}

RC registry_service_verify(struct registry_service *service, const struct registry_signer *signer,
                           struct span text, struct span signature, struct status *why) {
    (void)service;
    (void)signer;
    (void)text;
    (void)signature;
    return FAIL(why, DENIED, "pages check no signatures");
}

static void auth_stats(void *ctx, struct auth_view_stats *out) {
    (void)ctx;
    *out = (struct auth_view_stats){ .pinned_count = 1 };
}

static void secret_stats(void *ctx, struct http_secret_stats *out) {
    (void)ctx;
    *out = (struct http_secret_stats){ .given_count = 4, .fetch_failed_count = 5 };
}

static json_t *takeover(void *ctx) {
    (void)ctx;
    return json_pack("{s:s}", "note", "moved");
}

static uint64_t mono_ms = 61500;

static uint64_t now_ms(void) {
    return mono_ms;
}

/* Only the features' reports: their lifecycle needs a whole node. */
static const struct feature features[] = {
    { .status_name = "recovery", .status = http_recovery_object, .metrics = http_write_recovery },
    { .status_name = "rotation", .status = http_rotation_object, .metrics = http_write_rotation },
    { .status_name = "attestation",
      .status = http_attestation_object,
      .metrics = http_write_attestation },
    { .status_name = "approval", .status = http_approval_object, .metrics = http_write_approval },
    { .metrics = http_write_audit },
    { .metrics = http_write_backup },
};
#define FEATURE_COUNT (sizeof(features) / sizeof(features[0]))

struct site {
    struct feature_slot features[FEATURE_COUNT];
    struct state_readiness readiness;
    struct state_clock clock;
    struct state_store *kv;
    struct replica *replica;
    struct state_durability_stats durability_stats;
    struct state_shared shared;
    struct state_status *status;
    struct recovery *recovery;
    struct rotator *rotator;
    struct http_node node;
    struct http_site routes;
    struct net_budget budget;
    struct http *http;
    struct http_text answer;
    const char *body; /* Behind the answer's head. */
};

static void write_cb(void *ctx, struct span bytes) {
    http_text_append(&((struct site *)ctx)->answer, bytes);
}

/* One other member, who has not been asked for anything yet. */
static void open_replica(struct site *site) {
    const struct replica_cfg cfg = { .interval_ms = 1000,
                                     .wait_ms = 1000,
                                     .page_bytes_max = 1 << 20,
                                     .backoff_min_ms = 1,
                                     .backoff_max_ms = 1 };
    const struct replica_member self = { .wallet = { { 0x11 } }, .url = "https://self:443" };
    const struct replica_member other = { .wallet = { { 0x22 } }, .url = "https://other:443" };
    const struct replica_now now = { .mono_ms = now_ms() };
    assert_ok(replica_init(&site->replica, &cfg));
    assert_ok(replica_set_members(site->replica, &self, &other, 1, &now));
    site->shared = (struct state_shared){ .kv = site->kv,
                                          .readiness = &site->readiness,
                                          .replica = site->replica,
                                          .consensus = consensus_fixture_open(5000),
                                          .clock = &site->clock,
                                          .durability_stats = &site->durability_stats };
    assert_ok(keys_ring_init(&site->shared.keys));
    state_durability_count(&site->durability_stats, 2, true);
    state_durability_count(&site->durability_stats, 20000, true);
    state_durability_count(&site->durability_stats, 0, false);
}

static void open_features(struct site *site) {
    const struct recovery_cfg recovery = {
        .custodians = { .needed = 2, .count = 2, .at = { { .name = "Al \"A\" <b>" } } },
        .shared = &site->shared,
        .status = site->status,
    };
    assert_ok(recovery_init(&site->recovery, &recovery));
    const struct rotator_cfg rotator = { .shared = &site->shared,
                                         .status = site->status,
                                         .recovery = site->recovery };
    assert_ok(rotator_init(&site->rotator, &rotator));
    for (size_t i = 0; i < FEATURE_COUNT; i++) {
        site->features[i].feature = &features[i];
    }
    site->features[0].state = site->recovery;
    site->features[1].state = site->rotator;
}

static void open_site(struct site *site) {
    memset(site, 0, sizeof(*site));
    const struct store_cfg store = { .writer = { 0xab },
                                     .app_bytes_max = 1 << 20,
                                     .total_bytes_max = 1 << 21,
                                     .hard_bytes_max = 1 << 22,
                                     .ciphertext_bytes_max = 1000,
                                     .tombstone_count_max = 10,
                                     .tombstone_retention_ms = 1000,
                                     .clock_skew_ms = 5000,
                                     .namespace_count_max = 10,
                                     .writer_count_max = 10 };
    state_readiness_init(&site->readiness);
    assert_ok(state_store_init(&site->kv, &store));
    struct state_status_cfg cfg = { .readiness = &site->readiness,
                                    .kv = site->kv,
                                    .version = "1.2.3",
                                    .url = "https://kms.example:8443",
                                    .wallet = { { 0x11 } },
                                    .chain_id = 84532,
                                    .kms_app_id = 49,
                                    .kms_registry = { { 0x33 } },
                                    .master_hash = { 0xfe },
                                    .started_at_ms = 1000,
                                    .clock = &site->clock,
                                    .tls_lifetime_s = 600 };
    state_clock_init(&site->clock, 5000, 60000, 1000000);
    assert_ok(state_status_init(&site->status, &cfg));
    struct registry_members *members = calloc(1, sizeof(*members));
    assert_non_null(members);
    members->count = 2;
    members->at[1].wallet = cfg.wallet;
    state_status_set_members(site->status, members);
    free(members);
    const struct store_write write = {
        .app_id = 7, .key = SPAN_LIT("k"), .ciphertext = SPAN_LIT("x"), .now_unix_ms = 1000000
    };
    struct store_written written;
    assert_ok(state_store_put(site->kv, &write, &written));
    open_replica(site);
    open_features(site);
    site->node = (struct http_node){ .features = site->features,
                                     .feature_count = FEATURE_COUNT,
                                     .status = site->status,
                                     .rotator = site->rotator,
                                     .recovery = site->recovery,
                                     .shared = &site->shared,
                                     .auth_stats = auth_stats,
                                     .secret_stats = secret_stats,
                                     .legacy_status = takeover,
                                     .now_ms = now_ms };
    http_recent_init(&site->node.status_page);
    http_node_routes(&site->node, &site->routes);
    site->answer.bytes_max = 2 * HTTP_PAGE_BYTES_MAX;
    site->budget.bytes_max = HTTP_PAGE_BYTES_MAX;
    assert_ok(http_init(&site->http, &(struct http_cfg){ .site = &site->routes,
                                                         .budget = &site->budget,
                                                         .write = write_cb,
                                                         .ctx = site }));
}

static void close_site(struct site *site) {
    http_close(&site->http);
    http_recent_close(&site->node.status_page);
    http_text_close(&site->answer);
    rotator_close(&site->rotator);
    recovery_close(&site->recovery);
    recovery_close(&site->recovery);
    state_status_close(&site->status);
    state_status_close(&site->status);
    consensus_close(&site->shared.consensus);
    keys_ring_close(&site->shared.keys);
    replica_close(&site->replica);
    state_store_close(&site->kv);
    state_readiness_close(&site->readiness);
}

/* Gives the status code. fields: more of the request's, with their line ends. */
static unsigned fetch_with(struct site *site, const char *path, const char *fields) {
    char request[256];
    int len =
        snprintf(request, sizeof(request), "GET %s HTTP/1.1\r\nHost: a\r\n%s\r\n", path, fields);
    struct reader in = { (const uint8_t *)request, (size_t)len };
    http_text_close(&site->answer);
    http_input(site->http, &in);
    http_handle(site->http);
    http_text_append(&site->answer, (struct span){ (const uint8_t *)"", 1 });
    assert_false(site->answer.failed);
    const char *text = (const char *)site->answer.ptr;
    site->body = strstr(text, "\r\n\r\n") + 4;
    return (unsigned)strtoul(text + strlen("HTTP/1.1 "), NULL, 10);
}

static unsigned fetch(struct site *site, const char *path) {
    return fetch_with(site, path, "");
}

static void test_front(void **state) {
    (void)state;
    struct site site;
    open_site(&site);
    assert_int_equal(fetch_with(&site, "/", "Accept: text/html,*/*;q=0.8\r\n"), 200);
    assert_non_null(strstr((const char *)site.answer.ptr, "Content-Type: text/html"));
    assert_non_null(strstr((const char *)site.answer.ptr, "\r\nContent-Security-Policy: "));
    assert_non_null(strstr(site.body, "the node is starting"));
    assert_non_null(strstr(site.body, "https://other:443"));
    static const char *const fields[] = { "", "Accept: */*\r\n", "Accept: application/json\r\n",
                                          "Accept: text/html\r\nAccept: text/html\r\n" };
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        assert_int_equal(fetch_with(&site, "/", fields[i]), 200);
        assert_non_null(strstr((const char *)site.answer.ptr, "Content-Type: application/json"));
        assert_non_null(strstr(site.body, "\"service_available\":false"));
    }
    close_site(&site);
}

static void test_health(void **state) {
    (void)state;
    struct site site;
    open_site(&site);
    assert_int_equal(fetch(&site, "/health"), 503);
    assert_string_equal(site.body,
                        "{\"status\":\"unavailable\",\"reason\":\"the node is starting\"}\n");
    assert_int_equal(fetch(&site, "/health/live"), 200);
    assert_string_equal(site.body, "{\"status\":\"alive\"}\n");
    (void)state_readiness_set(&site.readiness, READINESS_CHECK_STARTING, NULL);
    assert_int_equal(fetch(&site, "/health"), 200);
    assert_string_equal(site.body, "{\"status\":\"healthy\"}\n");
    (void)state_readiness_set(&site.readiness, READINESS_CHECK_REGISTRY, "a \"quoted\" reason");
    assert_int_equal(fetch(&site, "/health"), 503);
    assert_non_null(strstr(site.body, "a \\\"quoted\\\" reason"));
    close_site(&site);
}

static json_int_t number_at(const json_t *json, const char *object, const char *field) {
    const json_t *value = json_object_get(json_object_get(json, object), field);
    assert_true(json_is_integer(value));
    return json_integer_value(value);
}

static void test_status_has_the_guides_fields(void **state) {
    (void)state;
    silent = (struct registry_silent){ .count = 3,
                                       .at_count = 2,
                                       .at = { { .id = 7 }, { .id = UINT64_MAX } } };
    struct site site;
    open_site(&site);
    assert_int_equal(fetch(&site, "/status"), 200);
    json_t *json = json_loads(site.body, JSON_REJECT_DUPLICATES, NULL);
    assert_non_null(json);
    const json_t *node = json_object_get(json, "node");
    assert_string_equal(json_string_value(json_object_get(node, "tee_wallet")),
                        "0x1100000000000000000000000000000000000000");
    assert_true(json_is_true(json_object_get(node, "is_operator")));
    assert_true(json_is_false(json_object_get(node, "service_available")));
    assert_true(json_is_true(json_object_get(node, "master_secret_initialized")));
    const json_t *secret = json_object_get(node, "master_secret");
    assert_string_equal(json_string_value(json_object_get(secret, "state")), "generated");
    assert_true(json_is_null(json_object_get(secret, "synced_from")));
    assert_string_equal(json_string_value(json_array_get(json_object_get(node, "writers"), 0)),
                        "ab000000000000000000000000000000");
    assert_int_equal(number_at(json, "cluster", "total_instances"), 2);
    assert_int_equal(number_at(json, "cluster", "kms_app_id"), 49);
    assert_string_equal(
        json_string_value(json_object_get(json_object_get(json, "cluster"), "registry_address")),
        "0x3300000000000000000000000000000000000000");
    assert_int_equal(number_at(json, "data_store", "namespaces"), 1);
    assert_int_equal(number_at(json, "data_store", "total_keys"), 1);
    assert_true(number_at(json, "data_store", "total_bytes") > 0);
    assert_string_equal(json_string_value(json_object_get(json, "version")), "1.2.3");
    assert_int_equal(json_integer_value(json_object_get(json, "uptime_seconds")), 60);
    assert_string_equal(json_string_value(json_object_get(json, "reason")), "the node is starting");
    const json_t *cluster = json_object_get(json, "cluster");
    const json_t *past = json_object_get(cluster, "silent_instances");
    assert_int_equal(json_integer_value(json_object_get(past, "count")), 3);
    assert_string_equal(json_string_value(json_object_get(past, "stop")),
                        "for id in 7 18446744073709551615; do cast send "
                        "0x0000000000000000000000000000000000000000 "
                        "'updateInstanceStatus(uint256,uint8)' $id 1; done");
    assert_true(json_is_false(json_object_get(cluster, "in_service")));
    assert_int_equal(number_at(json, "cluster", "durability_resets"), 0);
    const json_t *member = json_array_get(json_object_get(cluster, "members"), 0);
    assert_int_equal(json_array_size(json_object_get(cluster, "members")), 1);
    assert_string_equal(json_string_value(json_object_get(member, "url")), "https://other:443");
    assert_string_equal(json_string_value(json_object_get(member, "wallet")),
                        "0x2200000000000000000000000000000000000000");
    assert_true(json_is_false(json_object_get(member, "reachable")));
    assert_true(json_is_null(json_object_get(member, "heard_ms_ago")));
    assert_string_equal(json_string_value(json_object_get(member, "error")), "");
    json_decref(json);
    state_status_set_wallet(site.status, &(struct wallet){ { 0x22 } });
    state_status_set_master_hash(site.status, (const uint8_t[STATE_HASH_BYTES]){ 0xcd });
    state_status_set_tee_pubkey(site.status, SPAN_LIT("\x30\x76"));
    state_status_set_kept(site.status,
                          &(struct state_kept){ .former = { { 0xee } }, .former_count = 1 });
    assert_int_equal(fetch(&site, "/status"), 200);
    assert_non_null(strstr(site.body, "\"former_master_secret_hashes\":[\"0xee00"));
    const char *text = site.body;
    assert_non_null(strstr(text, "\"tee_wallet\":\"0x2200"));
    assert_non_null(strstr(text, "\"tee_pubkey\":\"3076\""));
    assert_non_null(strstr(text, "\"master_secret_hash\":\"0xcd00"));
    assert_non_null(strstr(text, "\"is_operator\":false"));
    assert_non_null(strstr(text, "\"synced_from\":null,\"origin\":null,\"giver\":null}"));
    state_status_set_master_hash(site.status, (const uint8_t[STATE_HASH_BYTES]){ 0 });
    assert_int_equal(fetch(&site, "/status"), 200);
    assert_non_null(strstr(site.body, "\"state\":\"uninitialized\""));
    close_site(&site);
}

/* Whoever asks too often gets what others have got; a second later it is made anew. */
static void test_status_is_cached(void **state) {
    (void)state;
    struct site site;
    open_site(&site);
    for (unsigned i = 0; i < HTTP_RECENT_PER_SECOND_MAX; i++) {
        assert_int_equal(fetch(&site, "/status"), 200);
    }
    (void)state_readiness_set(&site.readiness, READINESS_CHECK_STARTING, NULL);
    assert_int_equal(fetch(&site, "/status"), 200);
    assert_non_null(strstr(site.body, "the node is starting"));
    mono_ms += 1000;
    assert_int_equal(fetch(&site, "/status"), 200);
    assert_null(strstr(site.body, "the node is starting"));
    mono_ms -= 1000;
    close_site(&site);
}

/* Each family has its help and type before its samples, once; each line is well formed. */
static void check_families(const char *text) {
    const char *family = "";
    size_t family_len = 0;
    while (*text != '\0') {
        size_t line_len = strcspn(text, "\n");
        if (strncmp(text, "# HELP ", 7) == 0) {
            family = text + 7;
            family_len = strcspn(family, " ");
        } else if (strncmp(text, "# TYPE ", 7) == 0) {
            assert_int_equal(strncmp(text + 7, family, family_len), 0);
        } else {
            assert_int_equal(strncmp(text, family, family_len), 0);
            size_t number_len = 0;
            while (strchr("0123456789.", text[line_len - number_len - 1]) != NULL) {
                number_len++;
            }
            assert_true(number_len > 0);
            assert_int_equal(text[line_len - number_len - 1], ' ');
        }
        text += line_len + 1;
    }
}

static void test_metrics(void **state) {
    (void)state;
    struct site site;
    open_site(&site);
    state_status_set_tls(site.status, 1700);
    assert_int_equal(fetch(&site, "/metrics"), 200);
    assert_non_null(strstr((const char *)site.answer.ptr, "Content-Type: text/plain; version"));
    const char *text = site.body;
    static const char *const wanted[] = {
        "\nnova_kms_serving 0\n",
        "\nnova_kms_uptime_seconds 60\n",
        "\nnova_kms_operator 1\n",
        "\nnova_kms_cluster_instances 2\n",
        "\nnova_kms_store_keys 1\n",
        "\nnova_kms_store_app_bytes_peak ",
        "\nnova_kms_tls_not_after_seconds 1700\n",
        "\nnova_kms_tls_lifetime_seconds 600\n",
        "\nnova_kms_unix_time_seconds 1001.500\n",
        "\nnova_kms_gate_closed{gate=\"starting\"} 1\n",
        "\nnova_kms_gate_closed{gate=\"clock\"} 0\n",
        "\nnova_kms_cpu_seconds_total ",
        "\nnova_kms_memory_resident_bytes ",
        "\nnova_kms_memory_total_bytes ",
        "\nnova_kms_memory_available_bytes ",
        "\nnova_kms_connections 3\n",
        "\nnova_kms_registry_lookups_total 11\n",
        "\nnova_kms_auth_pinned_entries 1\n",
        "\nnova_kms_revocation_seconds_bucket{le=\"180\"} 0\n",
        "\nnova_kms_revocation_seconds_count 0\n",
        "\nnova_kms_calls_total{method=\"novakms.v1.KmsService/Derive\",code=\"OK\"} 5\n",
        "\nnova_kms_calls_total{method=\"novakms.v1.KmsService/Derive\",code=\"UNAVAILABLE\"} 2\n",
        "\nnova_kms_calls_total{method=\"novakms.v1.KmsService/Put\",code=\"OK\"} 0\n",
        "_bucket{method=\"novakms.v1.KmsService/Derive\",le=\"0.000010\"} 4\n",
        "_bucket{method=\"novakms.v1.KmsService/Derive\",le=\"1.000000\"} 4\n",
        "_bucket{method=\"novakms.v1.KmsService/Derive\",le=\"+Inf\"} 7\n",
        "_sum{method=\"novakms.v1.KmsService/Derive\"} 3.000007\n",
        "_count{method=\"novakms.v1.KmsService/Derive\"} 7\n",
        "\nnova_kms_handshakes_total{result=\"identity\"} 0\n",
        "\nnova_kms_replication_members 1\n",
        "\nnova_kms_replication_in_service 0\n",
        "\nnova_kms_replication_pulls_total{result=\"failed\"} 0\n",
        "\nnova_kms_replication_lag_seconds 0.000\n",
        "\nnova_kms_durability_wait_seconds_bucket{le=\"0.001\"} 0\n",
        "\nnova_kms_durability_wait_seconds_bucket{le=\"0.003\"} 1\n",
        "\nnova_kms_durability_wait_seconds_bucket{le=\"+Inf\"} 2\n",
        "\nnova_kms_durability_wait_seconds_sum 20.002\n",
        "\nnova_kms_durability_timeouts_total 1\n",
        "\nnova_kms_secret_requests_total{result=\"given\"} 4\n",
        "\nnova_kms_secret_fetches_total{result=\"failed\"} 5\n",
    };
    for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++) {
        if (strstr(text, wanted[i]) == NULL) {
            fail_msg("no %s", wanted[i]);
        }
    }
    assert_null(strstr(text, "KmsService/Put\",code=\"UNAVAILABLE"));
    check_families(text);
    close_site(&site);
}

static void test_targets(void **state) {
    (void)state;
    static const char *const hostile[] = { "",
                                           "a.example:443",
                                           "http://a.example",
                                           "file:///etc/passwd",
                                           "https://",
                                           "https://a.example/admin",
                                           "https://a.example?x=1",
                                           "https://a.example#x",
                                           "https://a.example@b.example",
                                           "https://a.example:65536",
                                           "https://a.example\\b",
                                           "https://a\"b.example",
                                           "https://a.example\r\nX: y",
                                           "https://a b.example",
                                           "https://a%2fb.example",
                                           "https://a,b.example",
                                           "https://\xff\xfe.example",
                                           "https://\xc3\xa4.example",
                                           NULL };
    static const char *const mixed[] = { "https://a.example/x", "HTTPS://384.KMS.example/",
                                         "https://[::1]:8443", NULL };
    struct site site;
    open_site(&site);
    member_urls = NULL;
    assert_int_equal(fetch(&site, "/metrics/targets"), 503);
    assert_string_equal(site.body, "{\"error\":\"too old\"}\n");
    member_urls = hostile;
    assert_int_equal(fetch(&site, "/metrics/targets"), 200);
    assert_string_equal(site.body, "[]\n");
    member_urls = mixed;
    assert_int_equal(fetch(&site, "/metrics/targets"), 200);
    assert_non_null(strstr((const char *)site.answer.ptr, "Content-Type: application/json\r\n"));
#define LABELS                                                                               \
    "\"labels\":{\"__meta_novakms_wallet\":\"0xab00000000000000000000000000000000000000\","  \
    "\"__meta_novakms_instance_id\":\"18446744073709551615\",\"__meta_novakms_version_id\":" \
    "\"2\"}"
    assert_string_equal(site.body, "[{\"targets\":[\"384.kms.example:443\"]," LABELS "},"
                                   "{\"targets\":[\"[::1]:8443\"]," LABELS "}]\n");
    close_site(&site);
}

/* A page that does not fit into memory fails as a whole. */
static void test_bounded(void **state) {
    (void)state;
    struct site site;
    struct state_snapshot now;
    struct http_text body = { .bytes_max = 100 };
    open_site(&site);
    state_status_read(site.status, now_ms(), &now);
    http_write_metrics(&site.node, &now, &body);
    assert_true(body.failed);
    assert_true(body.len <= 100);
    http_text_close(&body);
    close_site(&site);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_front),
        cmocka_unit_test(test_health),
        cmocka_unit_test(test_status_has_the_guides_fields),
        cmocka_unit_test(test_status_is_cached),
        cmocka_unit_test(test_metrics),
        cmocka_unit_test(test_targets),
        cmocka_unit_test(test_bounded),
    };
    return cmocka_run_group_tests_name("pages", tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The routes of the node's pages, and the JSON of /health and /status. */
#include "pages/pages.h"

#include <stdlib.h>

#include <jansson.h>

#include "auth_base/rules.h"
#include "base/hex.h"
#include "crypto/eth.h"
#include "http/text.h"
#include "pages/discovery.h"
#include "pages/front.h"
#include "pages/metrics.h"
#include "pages/replication.h"
#include "pages/tee_key.h"

#define JSON_TYPE "application/json"

static void append_json(struct http_text *body, json_t *json) {
    char *text = json == NULL ? NULL : json_dumps(json, JSON_COMPACT);
    if (text == NULL) {
        body->failed = true;
    } else {
        http_text_append(body, span_str(text));
        http_text_append(body, SPAN_LIT("\n"));
        free(text);
    }
    json_decref(json);
}

static unsigned write_health(const struct state_snapshot *now,
                             const struct state_readiness *readiness, struct http_text *body) {
    if (now->serving && !atomic_load(&readiness->sends_callers_away)) {
        append_json(body, json_pack("{s:s}", "status", "healthy"));
        return 200;
    }
    append_json(body, json_pack("{s:s,s:s}", "status", "unavailable", "reason",
                                now->serving ? READINESS_SENT_AWAY : now->why.text));
    return 503;
}

static bool has_secret(const struct state_snapshot *now) {
    static const uint8_t none[STATE_HASH_BYTES] = { 0 };
    return !span_equal((struct span){ now->master_hash, sizeof(none) },
                       (struct span){ none, sizeof(none) });
}

/* The platform's guide defines state, which says "generated" of every secret that no node supplied. */
static json_t *secret_object(const struct state_snapshot *now) {
    const struct keys_origin *origin = &now->origin;
    char giver[WALLET_TEXT_BYTES];
    const bool is_synced = !wallet_is_zero(&origin->giver);
    const char *state = is_synced ? "synced" : "generated";
    return json_pack("{s:s,s:s?,s:s?,s:s?}", "state", has_secret(now) ? state : "uninitialized",
                     "synced_from", is_synced ? origin->giver_url : NULL, "origin", origin->kind,
                     "giver", is_synced ? wallet_format(&origin->giver, giver) : NULL);
}

static json_t *former_array(const struct state_kept *kept) {
    json_t *array = json_array();
    for (size_t i = 0; i < kept->former_count; i++) {
        char hash[2 + HEX_TEXT_BYTES(STATE_HASH_BYTES)] = "0x";
        hex_encode((struct span){ kept->former[i], STATE_HASH_BYTES }, hash + 2);
        if (json_array_append_new(array, json_string(hash)) != 0) {
            json_decref(array);
            return NULL;
        }
    }
    return array;
}

static json_t *signers_object(const struct state_signers *signers) {
    json_t *object = json_object();
    for (unsigned generation = 0; generation <= GENERATION_MAX; generation++) {
        const struct wallet *signer = &signers->at[generation];
        char name[sizeof("4294967295")];
        char text[WALLET_TEXT_BYTES];
        if (wallet_is_zero(signer)) {
            continue;
        }
        (void)snprintf(name, sizeof(name), "%u", generation);
        if (json_object_set_new(object, name, json_string(eth_format_checksummed(signer, text))) !=
            0) {
            json_decref(object);
            return NULL;
        }
    }
    return object;
}

/* Fields of node in /status:
 * - tee_wallet, tee_pubkey, node_url: the node's wallet, enclave key and URL
 * - chain_id, kms_app_id: the chain and the KMS's app
 * - is_operator: whether the registry lists the node as a member
 * - service_available: whether the node serves
 * - master_secret_initialized, master_secret_hash: whether the node has the master secret, and its hash
 * - master_secret: `state` is `generated`, `synced` (from the member in `synced_from`) or `uninitialized`. It is
 *   `generated` after a recovery too, so prefer `origin`
 * - master_secret.origin: how the node got the secret in use: `generated` (by this process), `member`, `custodians`
 *   or `takeover`; null without a secret and on a development node. The host can alter this page, so check the origin
 *   with `doctor` (docs/operators/deployment.md#step-5-check-the-deployment)
 * - master_secret.giver: for `member` and `takeover`, the wallet of the node that supplied the secret; otherwise null
 * - former_master_secret_hashes: former secrets that the node keeps
 *   (docs/operators/runbooks/master-secret-changed.md)
 * - statement_signer: the address that signs statements about public keys of generation 0; null without the master
 *   secret (docs/reference/named-keys.md#statements)
 * - statement_signers: the signer of each generation that the node uses, as `{"0": "0x...", "1": "0x..."}`
 * - writers: the id of the node's current incarnation, as a list of one */
static json_t *node_object(const struct http_node *node, const struct state_snapshot *now) {
    const struct state_status_cfg *cfg = state_status_cfg(node->status);
    char wallet[WALLET_TEXT_BYTES];
    char signer[WALLET_TEXT_BYTES];
    struct state_signers signers = { 0 };
    state_status_signers(node->status, &signers);
    bool has_signer = !wallet_is_zero(&signers.at[0]);
    char writer[HEX_TEXT_BYTES(STORE_WRITER_BYTES)];
    char hash[2 + HEX_TEXT_BYTES(STATE_HASH_BYTES)] = "0x";
    char tee_pubkey[HEX_TEXT_BYTES(AUTH_TEE_PUBKEY_BYTES_MAX)];
    hex_encode((struct span){ now->tee_pubkey, now->tee_pubkey_len }, tee_pubkey);
    hex_encode((struct span){ now->writer, STORE_WRITER_BYTES }, writer);
    hex_encode((struct span){ now->master_hash, STATE_HASH_BYTES }, hash + 2);
    return json_pack("{s:s,s:s,s:s,s:b,s:b,s:b,s:o,s:I,s:I,s:s,s:o,s:[s],s:s?,s:o}", "tee_wallet",
                     wallet_format(&now->wallet, wallet), "tee_pubkey", tee_pubkey, "node_url",
                     now->url, "is_operator", (int)now->is_operator, "service_available",
                     (int)now->serving, "master_secret_initialized", (int)has_secret(now),
                     "master_secret", secret_object(now), "chain_id", (json_int_t)cfg->chain_id,
                     "kms_app_id", (json_int_t)cfg->kms_app_id, "master_secret_hash", hash,
                     "former_master_secret_hashes", former_array(&now->kept), "writers", writer,
                     "statement_signer",
                     has_signer ? eth_format_checksummed(&signers.at[0], signer) : NULL,
                     "statement_signers", signers_object(&signers));
}

/* Fields of data_store in /status:
 * - namespaces, total_keys, total_bytes, tombstones, conflicts: totals of the store, including the cluster's own
 *   records, and those of named keys and secrets */
static json_t *data_store_object(const struct state_snapshot *now) {
    return json_pack(
        "{s:I,s:I,s:I,s:I,s:I}", "namespaces", (json_int_t)now->store.namespace_count, "total_keys",
        (json_int_t)now->store.key_count, "total_bytes", (json_int_t)now->store.bytes, "tombstones",
        (json_int_t)now->store.tombstone_count, "conflicts", (json_int_t)now->store.conflict_count);
}

__attribute__((noinline)) static json_t *degraded_array(const struct http_node *node,
                                                        const struct state_snapshot *now) {
    struct state_degraded state;
    json_t *array = json_array();
    state_degraded_read(now, node->status, node->now_ms(), &state);
    for (size_t i = 0; i < DEGRADED_CAUSE_COUNT; i++) {
        const struct state_degradation *d = &state.at[i];
        if (d->applies &&
            json_array_append_new(array, json_pack("{s:s,s:s,s:s,s:s}", "cause", d->cause, "detail",
                                                   d->detail, "fails", d->fails, "action",
                                                   d->action)) != 0) {
            json_decref(array);
            return NULL;
        }
    }
    return array;
}

/* Fields of /status:
 * - status, reason: `healthy`, or `unavailable` and why
 * - degraded: one entry for each `cause` for which calls fail or are about to, with the texts `detail`, `fails` and
 *   `action` (docs/operators/monitoring.md#a-degraded-node)
 * - version, uptime_seconds: the release, and the time since the start
 * - takeover: null, or the progress of a takeover (docs/platform/takeover.md#progress)
 * - approval: null unless approval is on
 * - attestation: null on a development node */
static void write_status(const struct http_node *node, const struct state_snapshot *now,
                         struct http_text *body) {
    const struct state_status_cfg *cfg = state_status_cfg(node->status);
    json_t *legacy = node->legacy_status == NULL ? json_null() : node->legacy_status(node->ctx);
    json_t *status =
        json_pack("{s:s,s:s,s:o,s:s,s:I,s:o,s:o,s:o,s:o,s:o}", "status",
                  now->serving ? "healthy" : "unavailable", "reason", now->why.text, "degraded",
                  degraded_array(node, now), "version", cfg->version, "uptime_seconds",
                  (json_int_t)(now->uptime_ms / 1000), "node", node_object(node, now), "cluster",
                  http_cluster_object(node, now), "data_store", data_store_object(now), "takeover",
                  legacy, "tee_key", http_tee_key_object(&now->tee_key));
    for (size_t i = 0; i < node->feature_count; i++) {
        const struct feature *feature = node->features[i].feature;
        const struct feature_report report = { node->features[i].state, node->shared, now,
                                               node->now_ms() };
        if (feature->status != NULL &&
            json_object_set_new(status, feature->status_name, feature->status(&report)) != 0) {
            body->failed = true;
        }
    }
    append_json(body, status);
}

/* ---- Routes ---- */

/* Responds with body, and frees it. */
static void answer_with(struct http_exchange *x, const struct http_answer *answer,
                        struct http_text *body) {
    struct http_answer whole = *answer;
    whole.body = (struct span){ body->ptr, body->len };
    if (body->failed) {
        whole = (struct http_answer){
            .code = 500,
            .content_type = JSON_TYPE,
            .body = SPAN_LIT("{\"error\":\"out of memory while building the page\"}\n"),
        };
    }
    http_exchange_answer(x, &whole);
    http_text_close(body);
}

static void answer_page(struct http_exchange *x, unsigned code, const char *content_type,
                        struct http_text *body) {
    answer_with(x, &(struct http_answer){ .code = code, .content_type = content_type }, body);
}

static void handle_live(void *ctx, struct http_exchange *x) {
    (void)ctx;
    struct http_text body = { .bytes_max = HTTP_PAGE_BYTES_MAX };
    append_json(&body, json_pack("{s:s}", "status", "alive"));
    answer_page(x, 200, JSON_TYPE, &body);
}

static void handle_health(void *ctx, struct http_exchange *x) {
    const struct http_node *node = ctx;
    struct http_text body = { .bytes_max = HTTP_PAGE_BYTES_MAX };
    struct state_snapshot now;
    state_status_read(node->status, node->now_ms(), &now);
    unsigned code = write_health(&now, state_status_cfg(node->status)->readiness, &body);
    answer_page(x, code, JSON_TYPE, &body);
}

static void handle_status(void *ctx, struct http_exchange *x) {
    struct http_node *node = ctx;
    struct http_text body = { .bytes_max = HTTP_PAGE_BYTES_MAX };
    uint64_t now_ms = node->now_ms();
    if (!http_recent_copy(&node->status_page, now_ms, &body)) {
        struct state_snapshot now;
        state_status_read(node->status, now_ms, &now);
        body.failed = !state_status_read_store(node->shared, http_exchange_arena(x), &now);
        write_status(node, &now, &body);
        http_recent_keep(&node->status_page, &body);
    }
    answer_page(x, 200, JSON_TYPE, &body);
}

/* ---- The status page ---- */

struct instances {
    struct auth_instance *at;
    size_t count;
};

static bool copy_instance(void *ctx, const struct auth_instance *instance) {
    struct instances *out = ctx;
    out->at[out->count] = *instance;
    out->count++;
    return out->count < REGISTRY_MEMBER_COUNT_MAX;
}

/* Copies the registry's members and what is known about them into the arena. Returns false if out of memory. */
static bool read_cluster(const struct http_node *node, struct arena *arena,
                         struct http_front *front) {
    struct instances instances = { .at = arena_take(arena, REGISTRY_MEMBER_COUNT_MAX *
                                                               sizeof(*instances.at)) };
    struct recovery_peers *peers = arena_take(arena, sizeof(*peers));
    struct state_degraded *degraded = arena_take(arena, sizeof(*degraded));
    if (instances.at == NULL || peers == NULL || degraded == NULL) {
        return false;
    }
    state_degraded_read(front->now, node->status, front->now_ms, degraded);
    front->degraded = degraded;
    recovery_peers(node->recovery, peers);
    front->peers = peers;
    state_status_signers(node->status, &front->signers);
    front->own_records = front->now->own_records;
    state_status_each_member(node->status, copy_instance, &instances);
    front->others = front->now->replication.others;
    front->other_count = front->now->replication.other_count;
    front->instances = instances.at;
    front->instance_count = instances.count;
    return true;
}

static void handle_front(void *ctx, struct http_exchange *x) {
    const struct http_node *node = ctx;
    struct span accept = SPAN_EMPTY;
    if (http_exchange_field(x, "accept", &accept).err != E_OK || !http_front_is_wanted(accept)) {
        handle_status(ctx, x);
        return;
    }
    struct http_text body = { .bytes_max = HTTP_PAGE_BYTES_MAX };
    struct state_snapshot now;
    state_status_read(node->status, node->now_ms(), &now);
    body.failed = !state_status_read_store(node->shared, http_exchange_arena(x), &now);
    const struct state_status_cfg *cfg = state_status_cfg(node->status);
    char stop[HTTP_STOP_BYTES];
    struct recovery_view recovery;
    recovery_view(node->recovery, node->now_ms(), &recovery);
    recovery.is_data_held = now.replication.awaits_restore; /* As in `degraded`. */
    struct http_front front = { .cfg = cfg,
                                .recovery = &recovery,
                                .attest_members = node->attest_members,
                                .now = &now,
                                .now_ms = node->now_ms(),
                                .store_bytes_max = state_store_cfg(cfg->kv)->total_bytes_max,
                                .last_backup = http_last_backup(node->shared, &now),
                                .silent_count = http_silent_read(node, stop),
                                .silent_stop = stop };
    rotator_view(node->rotator, &front.rotation);
    if (read_cluster(node, http_exchange_arena(x), &front)) {
        http_front_write(&front, http_exchange_arena(x), &body);
    } else {
        body.failed = true;
    }
    char fields[HTTP_FRONT_FIELDS_BYTES];
    http_front_fields(fields);
    answer_with(x,
                &(struct http_answer){
                    .code = 200, .content_type = "text/html; charset=utf-8", .fields = fields },
                &body);
}

static void handle_metrics(void *ctx, struct http_exchange *x) {
    struct http_node *node = ctx;
    struct http_text body = { .bytes_max = HTTP_PAGE_BYTES_MAX };
    struct state_snapshot now;
    state_status_read(node->status, node->now_ms(), &now);
    body.failed = !state_status_read_store(node->shared, http_exchange_arena(x), &now);
    http_write_metrics(node, &now, &body);
    answer_page(x, 200, "text/plain; version=0.0.4; charset=utf-8", &body);
}

/* Without a current list the response is an error, so that Prometheus keeps the targets that it has. */
static void handle_targets(void *ctx, struct http_exchange *x) {
    const struct http_node *node = ctx;
    struct http_text body = { .bytes_max = HTTP_PAGE_BYTES_MAX };
    struct registry_members *members = arena_take(http_exchange_arena(x), sizeof(*members));
    struct status why;
    if (members != NULL && registry_service_members(node->registry, members, &why).err != E_OK) {
        append_json(&body, json_pack("{s:s}", "error", why.text));
        answer_page(x, 503, JSON_TYPE, &body);
        return;
    }
    append_json(&body, members == NULL ? NULL : http_discovery_groups(members));
    answer_page(x, 200, JSON_TYPE, &body);
}

void http_node_routes(struct http_node *node, struct http_site *site) {
    static const struct {
        const char *path;
        void (*handle)(void *ctx, struct http_exchange *x);
        bool is_cheap;
    } rows[] = {
        { "/", handle_front, false },
        { "/health", handle_health, true },
        { "/health/live", handle_live, true },
        { "/status", handle_status, true }, /* Applications poll it. */
        { "/metrics", handle_metrics, false },
        { "/metrics/targets", handle_targets, false },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        http_site_add(site, &(struct http_route){ .path = rows[i].path,
                                                  .verbs = HTTP_VERB_BIT(GET),
                                                  .is_cheap = rows[i].is_cheap,
                                                  .handle = rows[i].handle,
                                                  .ctx = node });
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* GET /nodes: lists the members, with each one's registry entry and whether this node reaches
 * it. */
#include <stdlib.h>

#include <jansson.h>

#include "base/clock.h"
#include "http_api/internal.h"
#include "state/moment.h"

#define MEMBER_COUNT_MAX REPLICA_MEMBER_COUNT_MAX

struct heard {
    struct wallet wallet;
    bool is_reachable;
    uint64_t heard_ms; /* Monotonic. 0: never. */
};

struct members {
    struct auth_instance at[MEMBER_COUNT_MAX];
    size_t count;
    struct heard heard[MEMBER_COUNT_MAX];
    size_t heard_count;
};

static bool copy_member(void *ctx, const struct auth_instance *member) {
    struct members *members = ctx;
    members->at[members->count++] = *member;
    return members->count < MEMBER_COUNT_MAX;
}

static void read_heard(const struct state_shared *shared, struct members *members) {
    struct replica_now now;
    struct replica_view view;
    (void)state_lock_now(shared, &now);
    while (members->heard_count < MEMBER_COUNT_MAX &&
           replica_view(shared->replica, members->heard_count, &now, &view)) {
        members->heard[members->heard_count++] =
            (struct heard){ view.wallet, view.reachable, view.heard_ms };
    }
    state_store_unlock(shared->kv, false);
}

static json_t *connection_of(const struct members *members, const struct wallet *wallet) {
    uint64_t now_ms = clock_mono_ms();
    for (size_t i = 0; i < members->heard_count; i++) {
        const struct heard *heard = &members->heard[i];
        if (wallet_equal(&heard->wallet, wallet)) {
            json_t *ago = heard->heard_ms == 0
                              ? json_null()
                              : json_integer((json_int_t)(now_ms - heard->heard_ms));
            return json_pack("{s:b,s:b,s:o}", "in_peer_cache", 1, "reachable",
                             (int)heard->is_reachable, "heard_ms_ago", ago);
        }
    }
    return json_pack("{s:b}", "in_peer_cache", 0); /* This node itself, or one just listed. */
}

static json_t *instance_of(const struct auth_instance *member) {
    static const char *const names[] = { "ACTIVE", "STOPPED", "FAILED" };
    char operator_wallet[WALLET_TEXT_BYTES];
    char wallet[WALLET_TEXT_BYTES];
    unsigned status = member->status < AUTH_INSTANCE_STATUS_COUNT ? member->status : 0;
    return json_pack(
        "{s:I,s:I,s:I,s:s,s:s,s:s,s:b,s:{s:i,s:s},s:I}", "instance_id", (json_int_t)member->id,
        "app_id", (json_int_t)member->app_id, "version_id", (json_int_t)member->version_id,
        "operator", wallet_format(&member->operator_wallet, operator_wallet), "instance_url",
        member->url, "tee_wallet", wallet_format(&member->wallet, wallet), "zk_verified",
        (int)member->zk_verified, "instance_status", "value", (int)status, "name", names[status],
        "registered_at", (json_int_t)member->registered_unix_s);
}

static char *write_nodes(const struct members *members) {
    json_t *operators = json_array();
    char wallet[WALLET_TEXT_BYTES];
    for (size_t i = 0; i < members->count; i++) {
        const struct auth_instance *member = &members->at[i];
        json_t *node = json_pack(
            "{s:s,s:o,s:o}", "operator", wallet_format(&member->wallet, wallet), "instance",
            instance_of(member), "connection", connection_of(members, &member->wallet));
        (void)json_array_append_new(operators, node); /* Out of memory, the member is left out. */
    }
    json_t *root =
        json_pack("{s:o,s:I}", "operators", operators, "count", (json_int_t)members->count);
    char *text = root == NULL ? NULL : json_dumps(root, JSON_COMPACT); /* NULL if out of memory. */
    json_decref(root);
    return text;
}

void http_api_nodes(struct http_api *api, struct http_exchange *x) {
    struct members *members = calloc(1, sizeof(*members));
    char *text = NULL;
    if (members != NULL) {
        state_status_each_member(api->cfg.status, copy_member, members);
        read_heard(api->cfg.shared, members);
        text = write_nodes(members);
    }
    free(members);
    if (text == NULL) {
        platform_fault_answer(x, PLATFORM_FAULT_NO_MEMORY, NULL);
        return;
    }
    const struct http_answer answer = {
        .code = 200,
        .content_type = "application/json",
        .body = span_str(text),
    };
    http_exchange_answer(x, &answer);
    free(text);
}

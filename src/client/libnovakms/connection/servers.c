/* SPDX-License-Identifier: Apache-2.0 */
/* A client's servers: either those that the program named, in its order, or those in the registry,
 * in random order so that clients spread over the nodes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/url.h"
#include "crypto/random.h"
#include "libnovakms/client.h"

_Static_assert(NOVAKMS_SERVER_COUNT_MAX <= 32, "a mask of servers has 32 bits");

/* ---- Adding and removing ---- */

static struct client_server *find(struct novakms *client, const char *target) {
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        struct client_server *server = &client->servers[i];
        if (server->channel != NULL && strcmp(server->target, target) == 0) {
            return server;
        }
    }
    return NULL;
}

/* Starts a server in a free slot. */
static RC start(struct novakms *client, struct client_server *server, const char *target,
                struct status *why) {
    const struct net_proxy *proxy = NULL;
    TRY(client_proxy_choose(&client->proxy, target, &proxy, why));
    struct rpc_channel_cfg cfg = {
        .io = client->io,
        .target = target,
        .proxy = proxy,
        .tls = client->tls,
        .check = client_trust_check,
        .check_ctx = &client->trust,
        .screen = &client_screen_ops,
        .screen_ctx = &client->screen,
        .timeout_ms = client->timeout_ms,
        .connect_timeout_ms = client->connect_timeout_ms,
        .handshake_timeout_ms = client->connect_timeout_ms,
        .recheck_ms = CLIENT_RECHECK_MS,
        .keepalive_ms = client->keepalive_ms,
    };
    if (client->attester != NULL) {
        attester_configure(client->attester, (size_t)(server - client->servers), &cfg);
    }
    TRY(rpc_channel_init(&server->channel, &cfg, why));
    (void)snprintf(server->target, sizeof(server->target), "%s", target);
    server->is_listed = true;
    client->hold_count++;
    return OK;
}

static void stop(struct novakms *client, struct client_server *server) {
    struct rpc_channel *channel = server->channel; /* Its closures still look at server->channel. */
    rpc_channel_close(&channel, client, client->release_cb);
    *server = (struct client_server){ 0 };
}

void client_servers_close(struct novakms *client) {
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        if (client->servers[i].channel != NULL) {
            stop(client, &client->servers[i]);
        }
    }
}

RC client_servers_name(struct novakms *client, const char *text, struct status *why) {
    const char *at = text;
    for (size_t i = 0; at != NULL; i++) {
        size_t len = strcspn(at, ",");
        char target[NET_URL_BYTES];
        if (i == NOVAKMS_SERVER_COUNT_MAX) {
            status_set(why, STATUS_INVALID_ARGUMENT, "at most %d servers are allowed",
                       NOVAKMS_SERVER_COUNT_MAX);
            return ERR(INVALID);
        }
        (void)snprintf(target, sizeof(target), "%.*s",
                       len < sizeof(target) ? (int)len : (int)sizeof(target) - 1, at);
        TRY(start(client, &client->servers[i], target, why));
        at = at[len] == ',' ? at + len + 1 : NULL;
    }
    return OK;
}

/* ---- From the registry ---- */

/* Members can outnumber the slots, so they take turns. The rotation goes through the whole list in a
 * fixed order, which begins with the most recently registered: they are the most likely to be alive. */
struct rotation {
    size_t count;
    struct turn {
        uint16_t idx;      /* In the member list. */
        uint16_t distance; /* How far the rotation advances when it takes this member. */
        uint64_t registered_unix_s;
    } at[REGISTRY_MEMBER_COUNT_MAX];
};

static int compare_ages(const void *a, const void *b) {
    const struct turn *x = a;
    const struct turn *y = b;
    if (x->registered_unix_s != y->registered_unix_s) {
        return x->registered_unix_s < y->registered_unix_s ? 1 : -1;
    }
    return x->idx - y->idx;
}

/* Marks the servers that the list has, and collects the other members in the order of their turns. */
static void find_waiting(struct novakms *client, struct rotation *waiting) {
    const struct registry_members *members = client->members.latest;
    struct rotation all = { .count = members->count };
    for (size_t i = 0; i < all.count; i++) {
        all.at[i] = (struct turn){ (uint16_t)i, 0, members->at[i].registered_unix_s };
    }
    qsort(all.at, all.count, sizeof(all.at[0]), compare_ages);
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        client->servers[i].is_listed = false;
    }
    client->unusable_count = 0;
    client->unusable_why.code = STATUS_OK;
    for (size_t i = 0; i < all.count; i++) {
        struct turn turn = all.at[(client->rotation_idx + i) % all.count];
        char target[URL_TARGET_BYTES];
        if (url_target(members->at[turn.idx].url, target).err != E_OK) {
            client->unusable_count++;
            continue;
        }
        struct client_server *server = find(client, target);
        if (server != NULL) {
            server->is_listed = true;
        } else {
            turn.distance = (uint16_t)(i + 1);
            waiting->at[waiting->count++] = turn;
        }
    }
}

/* A Fisher-Yates shuffle. The bias of 16-bit random numbers does not matter for spreading load. */
static void shuffle(struct turn *turns, size_t count) {
    uint16_t chances[NOVAKMS_SERVER_COUNT_MAX] = { 0 };
    ASSERT(count <= NOVAKMS_SERVER_COUNT_MAX);
    /* Without randomness, keep the order. */
    bool ok = random_bytes((uint8_t *)chances, sizeof(chances)).err == E_OK;
    for (size_t i = count; ok && i > 1; i--) {
        size_t other = chances[i - 1] % i;
        struct turn turn = turns[i - 1];
        turns[i - 1] = turns[other];
        turns[other] = turn;
    }
}

/* Tells the calls in progress that the slots in mask have new servers. A call that has seen a whole
 * rotation does not try them, or the searches of later calls could keep it from ending. */
static void tell_calls(struct novakms *client, uint32_t mask, size_t distance) {
    for (struct client_call *call = client->calls; call != NULL; call = call->next) {
        call->slow_mask &= ~mask;
        call->again_mask &= ~mask;
        if (call->rotated_count < client->members.latest->count) {
            call->rotated_count += distance;
            call->tried_mask &= ~mask;
        }
    }
}

/* Gives the free slots to the next waiting members, and advances the rotation past them. */
static void fill_slots(struct novakms *client, struct rotation *waiting) {
    const struct registry_members *members = client->members.latest;
    size_t slots[NOVAKMS_SERVER_COUNT_MAX];
    size_t count = 0;
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX && count < waiting->count; i++) {
        if (client->servers[i].channel == NULL) {
            slots[count++] = i;
        }
    }
    if (count == 0) {
        return;
    }
    const size_t distance = waiting->at[count - 1].distance;
    client->rotation_idx = (client->rotation_idx + distance) % members->count;
    shuffle(waiting->at, count);
    uint32_t mask = 0;
    for (size_t i = 0; i < count; i++) {
        char target[URL_TARGET_BYTES];
        struct status why = { 0 };
        /* Members with the same address share a slot. */
        if (url_target(members->at[waiting->at[i].idx].url, target).err != E_OK ||
            find(client, target) != NULL) {
            continue;
        }
        if (start(client, &client->servers[slots[i]], target, &why).err == E_OK) {
            mask |= 1u << slots[i];
        } else {
            client->unusable_why = why;
        }
    }
    tell_calls(client, mask, distance);
}

void client_servers_update(struct novakms *client) {
    struct rotation waiting = { 0 };
    if (!client->finds_servers || !client->members.has_list) {
        return;
    }
    find_waiting(client, &waiting);
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        struct client_server *server = &client->servers[i];
        /* A server with calls in progress is removed by a later update. */
        if (server->channel != NULL && !server->is_listed &&
            rpc_channel_call_count(server->channel) == 0) {
            stop(client, server);
        }
    }
    fill_slots(client, &waiting);
}

/* Frees up to wanted_count slots of unreachable servers outside keep_mask. Returns how many. */
static size_t stop_unreached(struct novakms *client, uint32_t keep_mask, size_t wanted_count) {
    size_t count = 0;
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX && count < wanted_count; i++) {
        struct client_server *server = &client->servers[i];
        if ((keep_mask >> i & 1u) == 0 && server->channel != NULL && server->is_unreached &&
            rpc_channel_call_count(server->channel) == 0) {
            stop(client, server);
            count++;
        }
    }
    return count;
}

void client_servers_rotate(struct novakms *client, uint32_t used_mask) {
    if (!client->finds_servers || !client->members.has_list) {
        return;
    }
    uint32_t slow_mask = 0;
    for (const struct client_call *other = client->calls; other != NULL; other = other->next) {
        slow_mask |= other->slow_mask;
    }
    struct rotation waiting = { 0 };
    find_waiting(client, &waiting);
    if (stop_unreached(client, used_mask | slow_mask, waiting.count) == 0) {
        (void)stop_unreached(client, used_mask, waiting.count);
    }
    fill_slots(client, &waiting);
}

void client_servers_renew(struct client_call *call) {
    const struct client_members *members = &call->client->members;
    if (members->has_list && call->rotated_count < members->latest->count) {
        client_servers_rotate(call->client, 1u << call->server_idx);
    }
}

/* ---- Choosing ---- */

bool client_server_is_proven(const struct client_server *server) {
    return server->is_serving && server->is_listed && rpc_channel_is_connected(server->channel);
}

static bool is_choice(const struct novakms *client, size_t idx, uint32_t skip_mask) {
    return client->servers[idx].is_listed && (skip_mask >> idx & 1u) == 0;
}

size_t client_servers_pick(const struct novakms *client, size_t from_idx, uint32_t skip_mask) {
    size_t first_idx = NOVAKMS_SERVER_COUNT_MAX;
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        size_t idx = (from_idx + i) % NOVAKMS_SERVER_COUNT_MAX;
        if (!is_choice(client, idx, skip_mask)) {
            continue;
        }
        if (!client->standby.is_enabled || client_server_is_proven(&client->servers[idx])) {
            return idx;
        }
        first_idx = first_idx == NOVAKMS_SERVER_COUNT_MAX ? idx : first_idx;
    }
    return first_idx;
}

size_t client_servers_pick_connected(const struct novakms *client, uint32_t mask) {
    size_t idx = 0;
    while (idx < NOVAKMS_SERVER_COUNT_MAX &&
           (!is_choice(client, idx, ~mask) ||
            !rpc_channel_is_connected(client->servers[idx].channel))) {
        idx++;
    }
    return idx;
}

uint32_t client_servers_count(const struct novakms *client, uint32_t skip_mask) {
    uint32_t count = 0;
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        count += is_choice(client, i, skip_mask) ? 1 : 0;
    }
    return count;
}

RC client_servers_explain(const struct novakms *client, struct status *why) {
    unsigned long long app_id = (unsigned long long)client->members.source->kms_app_id;
    if (client->unusable_why.code != STATUS_OK) {
        *why = client->unusable_why;
    } else if (client->unusable_count > 0) {
        status_set(why, STATUS_UNAVAILABLE,
                   "none of the %zu nodes that the registry lists for app %llu has a URL of the "
                   "form https://host or https://host:port",
                   client->unusable_count, app_id);
    } else {
        status_set(why, STATUS_UNAVAILABLE,
                   "the registry lists no active, verified node: app %llu has none", app_id);
    }
    return ERR(UNAVAILABLE);
}

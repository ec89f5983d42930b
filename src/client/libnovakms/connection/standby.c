/* SPDX-License-Identifier: Apache-2.0 */
/* Fast failover, for a client whose loop always runs. A new connection can take seconds, because the node reads the
 * caller's registration from the chain. The client therefore keeps standbys: connections on which other nodes have
 * already served it. While calls are in progress, it also watches for a node that has gone silent, and moves the
 * calls to a standby that responds. It stays there until that node fails in turn. policy.h has the time limits. */
#include "base/clock.h"
#include "libnovakms/call/raw.h"
#include "libnovakms/client.h"
#include "novakms/v1/kms.pb-c.h"
#include "rpc/channel_watch.h"

/* The node in use and two standbys, so that one remains while another is replaced. */
#define PROVEN_COUNT_WANTED 3u
/* At most one probe starts in this time, however many dead nodes the registry lists. */
#define UPKEEP_MS 500u
/* Between the probes of one server, and of one that is needed as a standby. */
#define PROBE_MS 15000u
#define PROBE_URGENT_MS 2000u
/* Between checks while a ping is unanswered. */
#define WATCH_MS 25u

static size_t count_proven(const struct novakms *client) {
    size_t count = 0;
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        count += client_server_is_proven(&client->servers[i]) ? 1 : 0;
    }
    return count;
}

/* Usually calls find the first node. But a call stays with a server that may still connect, and a full vsock-proxy looks
 * like that for longer than a call lasts. Probes then find a node that has come back behind another port. */
static bool is_searching(const struct novakms *client) {
    return client->attester != NULL && count_proven(client) == 0;
}

/* ---- Keeping standbys ---- */

/* Sends the calls that wait for a connection to the only server that has one, even if it has failed them before. */
static void redirect_calls(struct novakms *client, const struct client_server *server) {
    for (struct client_call *call = client->calls; call != NULL; call = call->next) {
        struct rpc_channel *channel = client->servers[call->server_idx].channel;
        if (call->channel_call_id != 0 && !rpc_channel_is_connected(channel)) {
            call->tried_mask &= ~(1u << (server - client->servers));
            rpc_channel_abandon(channel, call->channel_call_id, false);
        }
    }
}

static void on_probed(const Novakms__V1__WhoAmIResponse *response, void *data) {
    struct client_server *server = data;
    const struct rpc_outcome *outcome = rpc_channel_outcome(server->channel);
    if (response != NULL && !server->is_serving) {
        server->prober->standby.standby_cb(server->target);
        if (is_searching(server->prober)) {
            redirect_calls(server->prober, server);
        }
    }
    server->prober = NULL;
    server->is_serving = response != NULL || outcome->status.reason == REASON_RATE_LIMITED;
    server->is_unreached = outcome->executed == RPC_NOT_EXECUTED;
    server->probed_at_ms = clock_mono_ms();
    server->failed_probe_count = server->is_serving ? 0 : server->failed_probe_count + 1;
}

/* Only a node in service responds to WhoAmI, and only to a caller that it accepts. */
static void probe(struct novakms *client, struct client_server *server) {
    static const Novakms__V1__WhoAmIRequest request = NOVAKMS__V1__WHO_AM_IREQUEST__INIT;
    ProtobufCService *service =
        rpc_channel_service(server->channel, &novakms__v1__kms_service__descriptor);
    if (service != NULL) {
        server->prober = client;
        novakms__v1__kms_service__who_am_i(service, &request, on_probed, server);
    }
}

static bool is_due(const struct client_server *server, size_t proven_count, uint64_t now_ms) {
    const bool is_proven = client_server_is_proven(server);
    if (!server->is_listed || server->prober != NULL ||
        (!is_proven && proven_count >= PROVEN_COUNT_WANTED)) {
        return false;
    }
    /* A server that has failed for a minute is probably not a node that is starting. */
    const bool is_urgent =
        proven_count == 0 || (!is_proven && server->failed_probe_count < 60000 / PROBE_URGENT_MS);
    return server->probed_at_ms == 0 ||
           now_ms >= server->probed_at_ms + (is_urgent ? PROBE_URGENT_MS : PROBE_MS);
}

static void on_upkeep(uv_timer_t *timer) {
    struct novakms *client = timer->data;
    const size_t proven_count = count_proven(client);
    const size_t used_idx = client_servers_pick(client, client->preferred_idx, 0);
    struct client_server *next = NULL;
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        struct client_server *server = &client->servers[i];
        server->is_serving =
            client_server_is_proven(server); /* The proof ends with its connection. */
        if ((i != used_idx || proven_count == 0) &&
            is_due(server, proven_count, uv_now(client->loop)) &&
            (next == NULL || server->probed_at_ms < next->probed_at_ms)) {
            next = server;
        }
    }
    if (next == NULL || (proven_count == 0 && !is_searching(client))) {
        return;
    }
    const bool has_tried_all = next->probed_at_ms != 0;
    probe(client, next);
    if (has_tried_all && proven_count == 1) {
        client_servers_rotate(client, 1u << used_idx);
    }
}

void client_set_resident(struct novakms *client, void (*standby_cb)(const char *target),
                         void (*silent_cb)(const char *target)) {
    client->standby.standby_cb = standby_cb;
    client->standby.silent_cb = silent_cb;
    client->standby.is_enabled = true;
    client->members.never_waits = true;
    (void)uv_timer_start(&client->standby.upkeep_timer, on_upkeep, UPKEEP_MS, UPKEEP_MS);
}

/* ---- Leaving a silent node ---- */

static void leave(struct novakms *client, size_t idx, size_t standby_idx, bool ends_writes) {
    struct client_server *server = &client->servers[idx];
    if (client_servers_pick(client, client->preferred_idx, 0) == idx) {
        client->preferred_idx = standby_idx;
        client->standby.switch_count++;
        client->standby.silent_cb(server->target);
    }
    server->is_serving = false;
    for (const struct client_call *call = client->calls; call != NULL; call = call->next) {
        if (call->server_idx == idx && call->channel_call_id != 0) {
            rpc_channel_abandon(server->channel, call->channel_call_id,
                                ends_writes || call->is_read || call->is_idempotent);
        }
    }
}

/* Compares a server whose ping is unanswered with each standby. */
static void judge(struct novakms *client, size_t idx, const struct rpc_liveness *silent) {
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        if (i == idx || !client_server_is_proven(&client->servers[i])) {
            continue;
        }
        const struct rpc_liveness standby = rpc_channel_liveness(client->servers[i].channel);
        const struct client_silence_plan plan = client_policy_silence(
            silent, &standby, client->servers[idx].stalled_ms, uv_now(client->loop));
        if (plan.pings_standby) {
            rpc_channel_ping(client->servers[i].channel);
        }
        if (plan.moves_calls) {
            leave(client, idx, i, plan.ends_writes);
        }
    }
}

/* Returns the time until the next check of a server that has calls. */
static uint64_t watch_server(struct novakms *client, size_t idx, uint64_t late_ms) {
    struct client_server *server = &client->servers[idx];
    const struct rpc_liveness liveness = rpc_channel_liveness(server->channel);
    const uint64_t now_ms = uv_now(client->loop);
    if (liveness.pinged_at_ms != 0) {
        const bool is_same = liveness.pinged_at_ms == server->pinged_at_ms;
        server->stalled_ms = (is_same ? server->stalled_ms : 0) + late_ms;
        server->pinged_at_ms = liveness.pinged_at_ms;
        judge(client, idx, &liveness);
        return WATCH_MS;
    }
    if (liveness.awaited_at_ms == 0) {
        return CLIENT_SILENCE_PING_MS;
    }
    const uint64_t ping_at_ms =
        liveness.awaited_at_ms + CLIENT_SILENCE_PING_MS + liveness.round_trip_ms;
    if (now_ms < ping_at_ms) {
        return ping_at_ms - now_ms;
    }
    rpc_channel_ping(server->channel);
    return WATCH_MS;
}

static void on_watch(uv_timer_t *timer);

static void watch_in(struct novakms *client, uint64_t delay_ms) {
    client->standby.watch_at_ms = uv_now(client->loop) + delay_ms;
    (void)uv_timer_start(&client->standby.watch_timer, on_watch, delay_ms, 0);
}

static void on_watch(uv_timer_t *timer) {
    struct novakms *client = timer->data;
    uv_update_time(client->loop);
    const uint64_t late_ms = uv_now(client->loop) - client->standby.watch_at_ms;
    const size_t proven_count = count_proven(client);
    uint64_t delay_ms = CLIENT_SILENCE_PING_MS;
    uint32_t busy_mask = 0;
    for (const struct client_call *call = client->calls; call != NULL; call = call->next) {
        busy_mask |= call->channel_call_id != 0 ? 1u << call->server_idx : 0;
    }
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        const size_t own_count = client_server_is_proven(&client->servers[i]) ? 1 : 0;
        if ((busy_mask >> i & 1u) != 0 && proven_count > own_count) {
            const uint64_t next_ms = watch_server(client, i, late_ms > WATCH_MS ? late_ms : 0);
            delay_ms = next_ms < delay_ms ? next_ms : delay_ms;
        }
    }
    client->standby.watch_at_ms = 0;
    if (busy_mask != 0) {
        watch_in(client, delay_ms);
    }
}

void client_standby_watch(struct novakms *client) {
    if (client->standby.is_enabled && client->standby.watch_at_ms == 0 &&
        client_servers_count(client, 0) > 1) {
        watch_in(client, CLIENT_SILENCE_PING_MS);
    }
}

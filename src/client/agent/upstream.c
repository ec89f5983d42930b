/* SPDX-License-Identifier: Apache-2.0 */
/* The agent's client of the cluster: opening, probing, and forwarding calls within limits. */
#include "agent/upstream.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/text.h"
#include "libnovakms/app/connect.h"
#include "libnovakms/connection/members.h"

/* Interval after a successful probe. Short enough that the member list and the connection stay
 * fresh. */
#define PROBE_MS 15000u
/* Backoff after a failed probe. */
#define PAUSE_MS_MIN 100u
#define PAUSE_MS_MAX 2000u
/* An attesting agent logs an outage this often. */
#define REPEAT_MS 60000u
#define BUSY_RETRY_MS 100u

struct agent_call {
    struct agent_upstream *upstream;
    struct agent_ask ask; /* ended_cb is NULL once the call is abandoned. */
    uint64_t id;
};

/* ---- The client ---- */

static void on_odyn_failed(const char *why) {
    LOG_LIMITED(WARN, "agent.sign", "%s", why);
}

static void on_standby(const char *target) {
    LOG_LIMITED(INFO, "agent.standby", "node=%s", target);
}

static void on_silent(const char *target) {
    LOG_LIMITED(WARN, "agent.failover", "node=%s has stopped responding; calls go to a standby",
                target);
}

static void on_port(uint16_t port, const char *problem) {
    if (problem == NULL) {
        LOG_LIMITED(INFO, "agent.attest", "port=%u admitted, and the node has proved the signer",
                    port);
    } else {
        LOG_LIMITED(WARN, "agent.attest", "port=%u %s", port, problem);
    }
}

static enum novakms_code connect_client(struct agent_upstream *u, struct status *why) {
    struct novakms_cfg cfg = cli_where_cfg(&u->options->where);
    cfg.registry_ttl_ms = (uint32_t)u->options->registry_ttl_ms;
    const char *odyn_url = u->options->odyn_url;
    if (u->options->app != NULL) {
        const struct client_app_cfg app = {
            &cfg, odyn_url, u->timer.loop, { .note_cb = on_port, .renew_ms = u->options->renew_ms }
        };
        const struct keeper_cfg keeper = { .guard = { u->options->app, u->memory->seen },
                                           .ctx = u->ctx,
                                           .note_cb = u->key_note_cb };
        return client_app_open(&app, &keeper, &u->client, why->text);
    }
    return odyn_url != NULL
               ? novakms_open_odyn(u->timer.loop, &cfg, odyn_url, &u->client, why->text)
               : novakms_open_on(u->timer.loop, &cfg, &u->client, why->text);
}

static RC open_client(struct agent_upstream *u, struct status *why) {
    ENSURE(connect_client(u, why) == NOVAKMS_OK, UNAVAILABLE);
    cli_where_apply(&u->options->where, u->client);
    if (u->options->where.attestation_root != NULL) {
        LOG(WARN, "agent.attestation", "--attestation-root is set: this is only for tests");
    }
    client_set_resident(u->client, on_standby, on_silent);
    client_watch_odyn(u->client, on_odyn_failed);
    if (why->text[0] != '\0') {
        LOG(WARN, "agent.identity", "%s", why->text);
    }
    client_set_order(u->client, &u->memory->orders[atomic_load(&u->memory->is_second) ? 1 : 0]);
    return OK;
}

static void remember_order(const struct agent_upstream *u) {
    const bool is_second = !atomic_load(&u->memory->is_second);
    u->memory->orders[is_second ? 1 : 0] = client_order(u->client);
    atomic_store(&u->memory->is_second, is_second);
}

/* ---- Probing whether keys are available ---- */

static void probe(uv_timer_t *timer);

static void probe_in(struct agent_upstream *u, uint64_t pause_ms) {
    uv_update_time(u->timer.loop); /* Odyn may have taken long. */
    (void)uv_timer_start(&u->timer, probe, pause_ms, 0);
}

/* agent.attest already has each port's changes, and a probe's message depends on which port failed last. */
static bool is_news(const struct agent_upstream *u, const char *text) {
    return agent_attests(u->options)
               ? agent_upstream_is_serving(u) || uv_now(u->timer.loop) >= u->repeat_at_ms
               : strcmp(text, u->state.text) != 0;
}

static void note_failure(struct agent_upstream *u, const char *text) {
    if (is_news(u, text)) {
        u->repeat_at_ms = uv_now(u->timer.loop) + REPEAT_MS;
        char line[STATUS_TEXT_BYTES];
        text_copy(text, line, sizeof(line));
        for (char *at = line; *at != '\0'; at++) { /* The text may come from a server. */
            *at = (char)((uint8_t)*at < ' ' ? ' ' : *at);
        }
        LOG(WARN, "agent.unready", "%s", line);
    }
    status_set(&u->state, STATUS_UNAVAILABLE, "%s", text);
    if (u->client != NULL) { /* Calls must not pile up during a long outage. */
        client_set_persistent(u->client, false);
    }
    probe_in(u, u->pause_ms);
    u->pause_ms = 2 * u->pause_ms < PAUSE_MS_MAX ? 2 * u->pause_ms : PAUSE_MS_MAX;
}

/* Calls still succeed, so nothing else would show that the chain cannot be read. */
static void warn_if_stale(const struct client_members *members) {
    const uint64_t left_s = client_members_stale_left_s(members);
    if (left_s != 0) {
        char cause[STATUS_TEXT_BYTES];
        const char *text = members->has_failed ? members->failure.text : "no recent block was read";
        LOG(WARN, "agent.registry", "the list of nodes expires in %" PRIu64 " s: %s", left_s,
            text_escape(span_str(text), cause, sizeof(cause)));
    }
}

static void note_success(struct agent_upstream *u, const struct novakms_caller *caller) {
    if (!agent_upstream_is_serving(u)) {
        LOG(INFO, "agent.ready", "app=%" PRIu64 " instance=%" PRIu64, caller->app_id,
            caller->instance_id);
        u->state = (struct status){ .code = STATUS_OK };
        client_set_persistent(u->client, true);
        u->serving_cb(u->ctx);
    }
    agent_losses_poll(&u->losses, u->client);
    warn_if_stale(client_members(u->client));
    u->pause_ms = PAUSE_MS_MIN;
    probe_in(u, PROBE_MS);
}

/* Returns true if calls are forwarded only while a probe has confirmed the app. */
static bool is_bound_to_app(const struct agent_upstream *u) {
    return u->options->app_id != 0 || u->options->keys.count > 0;
}

/* Stops calls until a probe finds the app again: the wallet may by then be registered under another. */
static void forget_app(struct agent_upstream *u, const char *text) {
    atomic_store(&u->memory->app_id, 0);
    note_failure(u, text);
}

static void note_caller(struct agent_upstream *u, const struct novakms_caller *caller) {
    const bool has_option = u->options->app_id != 0;
    const uint64_t wanted = has_option ? u->options->app_id : atomic_load(&u->memory->first_app_id);
    if (wanted == 0) {
        atomic_store(&u->memory->first_app_id, caller->app_id);
    } else if (wanted != caller->app_id && is_bound_to_app(u)) {
        struct status why = { 0 };
        status_set(&why, STATUS_UNAVAILABLE,
                   "the instance is registered under app %" PRIu64 ", but %s %" PRIu64,
                   caller->app_id, has_option ? "--app-id is" : "the keys of --key belong to app",
                   wanted);
        forget_app(u, why.text);
        return;
    }
    atomic_store(&u->memory->app_id, caller->app_id);
    note_success(u, caller);
}

static void note_failed_probe(struct agent_upstream *u, const struct novakms_result *result) {
    if (result->retry_after_ms == 0) {
        forget_app(u, result->text);
    } else if (!agent_upstream_is_serving(u)) {
        note_failure(u, result->text);
    } else { /* A rate-limited application still counts as being served. */
        probe_in(u, is_bound_to_app(u) ? PAUSE_MS_MAX : PROBE_MS);
    }
}

static void on_probed(void *data, struct novakms_result *result) {
    struct agent_upstream *u = data;
    if (result->code == NOVAKMS_OK) {
        note_caller(u, &result->caller);
    } else if (u->client != NULL) { /* Otherwise the client is closing. */
        note_failed_probe(u, result);
    }
    novakms_free(&result);
}

static void probe(uv_timer_t *timer) {
    struct agent_upstream *u = timer->data;
    struct status why = { 0 };
    struct rc rc = u->client == NULL ? open_client(u, &why) : OK;
    if (rc.err == E_OK && novakms_whoami_start(u->client, NULL, u, on_probed) == 0) {
        rc = ERR(NOMEM);
    }
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        forget_app(u, why.text);
    }
}

/* A failure may affect only this call, so schedule a probe to find out. */
static void doubt(struct agent_upstream *u, const struct novakms_result *result) {
    const enum novakms_code code = result->code;
    const enum status_reason reason = (enum status_reason)result->reason;
    if ((reason == REASON_WALLET_NOT_REGISTERED || reason == REASON_WALLET_NOT_PERMITTED) &&
        is_bound_to_app(u) && atomic_load(&u->memory->app_id) != 0) {
        forget_app(u, result->text);
    }
    bool may_be_general = code == NOVAKMS_UNAVAILABLE || code == NOVAKMS_DEADLINE_EXCEEDED ||
                          code == NOVAKMS_PERMISSION_DENIED || code == NOVAKMS_UNAUTHENTICATED;
    if (may_be_general && uv_timer_get_due_in(&u->timer) > PAUSE_MS_MAX) {
        probe_in(u, PAUSE_MS_MIN);
    }
}

bool agent_upstream_is_serving(const struct agent_upstream *u) {
    return u->state.code == STATUS_OK;
}

void agent_upstream_start(struct agent_upstream *u, uv_loop_t *loop) {
    (void)uv_timer_init(loop, &u->timer);
    u->timer.data = u;
    u->pause_ms = PAUSE_MS_MIN;
    status_set(&u->state, STATUS_UNAVAILABLE, "no node has responded yet");
    probe(&u->timer);
}

void agent_upstream_close(struct agent_upstream *u, void *ctx, void (*closed_cb)(void *ctx)) {
    const bool is_open = u->client != NULL;
    novakms_close_notify(&u->client, ctx, closed_cb);
    uv_close((uv_handle_t *)&u->timer, NULL);
    if (!is_open) {
        closed_cb(ctx);
    }
}

/* ---- Calls ---- */

static void read_failure(const struct novakms_result *result, struct agent_outcome *out) {
    status_set(&out->why, (enum status_code)result->code, "%s", result->text);
    out->why.reason = (enum status_reason)result->reason;
    out->maybe_executed = result->maybe_executed;
    out->details = (struct rpc_error_details){ .retry_after_ms = result->retry_after_ms,
                                               .has_stamp = result->stamp.hlc != 0,
                                               .stamp_hlc = result->stamp.hlc,
                                               .may_miss = result->may_miss,
                                               .has_version = result->version.hlc != 0,
                                               .version_hlc = result->version.hlc };
    memcpy(out->details.version_writer, result->version.writer, NOVAKMS_WRITER_BYTES);
    memcpy(out->details.stamp_writer, result->stamp.writer, NOVAKMS_WRITER_BYTES);
    /* gRPC has no maybe_executed, so the code or the write's timestamp must convey it. */
    bool is_said = out->why.code == STATUS_UNKNOWN || out->why.code == STATUS_DEADLINE_EXCEEDED ||
                   (out->details.has_stamp && out->why.code != STATUS_RESOURCE_EXHAUSTED);
    if (result->maybe_executed && !is_said) {
        out->why.code = STATUS_UNKNOWN;
        status_lead(&out->why, "the write may have been made, or may still take effect: ");
    }
}

static void free_call(struct agent_call *call) {
    call->upstream->call_count--;
    call->upstream->held_bytes -= call->ask.held_bytes;
    free(call);
}

static void on_result(void *data, struct novakms_result *result) {
    struct agent_call *call = data;
    if (call->upstream->client != NULL) {
        remember_order(call->upstream); /* Before the application sees the result. */
        doubt(call->upstream, result);
    }
    if (call->ask.ended_cb != NULL) {
        struct agent_outcome outcome = { .answer = client_answer(result) };
        if (outcome.answer == NULL) {
            read_failure(result, &outcome);
        }
        if ((result->code == NOVAKMS_NOT_FOUND || result->code == NOVAKMS_FAILED_PRECONDITION) &&
            call->upstream->client != NULL) {
            call->upstream->key_refused_cb(call->upstream->ctx, &call->ask.raw);
        }
        call->ask.ended_cb(call->ask.ctx, &outcome);
    }
    free_call(call);
    novakms_free(&result);
}

static RC forward(struct agent_upstream *u, const struct agent_ask *ask, struct agent_call **out) {
    ENSURE(u->client != NULL, UNAVAILABLE);
    ENSURE(!is_bound_to_app(u) || atomic_load(&u->memory->app_id) != 0, UNAVAILABLE);
    /* These proofs are useful only to the party that has the TLS connection to the node. */
    ENSURE(strcmp(ask->raw.method, "GetAttestation") != 0, NOT_FOUND);
    ENSURE(strcmp(ask->raw.method, "Attest") != 0, NOT_FOUND);
    ENSURE(strcmp(ask->raw.method, "ProveSigner") != 0, NOT_FOUND);
    ENSURE(u->call_count < AGENT_CALL_COUNT_MAX, QUOTA);
    ENSURE(ask->held_bytes <= AGENT_HELD_BYTES_MAX - u->held_bytes, QUOTA);
    struct agent_call *call = malloc(sizeof(*call));
    ENSURE(call != NULL, NOMEM);
    *call = (struct agent_call){ .upstream = u, .ask = *ask };
    const size_t count = ++u->call_count;
    u->held_bytes += ask->held_bytes;
    struct rc rc = (ask->is_unguarded ? client_forward_unguarded : client_forward)(
        u->client, &ask->raw, &call->id, call, on_result);
    if (rc.err != E_OK) {
        free_call(call);
        return rc;
    }
    *out = u->call_count == count ? call : NULL; /* It ends at once when memory is out. */
    return OK;
}

struct agent_call *agent_call_start(struct agent_upstream *u, const struct agent_ask *ask) {
    struct agent_call *call = NULL;
    struct rc rc = forward(u, ask, &call);
    if (rc.err == E_OK) {
        return call;
    }
    struct agent_outcome refusal = { 0 };
    if (rc.err == E_UNAVAILABLE) {
        status_set(&refusal.why, STATUS_UNAVAILABLE, "the agent cannot call yet: %s",
                   u->state.text);
    } else if (rc.err == E_NOT_FOUND) {
        status_set(&refusal.why, STATUS_UNIMPLEMENTED, "the agent does not forward %s",
                   ask->raw.method);
    } else {
        refusal.details.retry_after_ms = BUSY_RETRY_MS;
        status_set(&refusal.why, STATUS_RESOURCE_EXHAUSTED,
                   "the agent is at its limit of %u calls or %zu MiB in flight",
                   AGENT_CALL_COUNT_MAX, AGENT_HELD_BYTES_MAX >> 20);
    }
    ask->ended_cb(ask->ctx, &refusal);
    return NULL;
}

void agent_call_abandon(void *ctx) {
    struct agent_call *call = ctx;
    call->ask.ended_cb = NULL;
    if (call->upstream->client != NULL) {
        novakms_cancel(call->upstream->client, call->id);
    }
}

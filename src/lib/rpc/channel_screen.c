/* SPDX-License-Identifier: Apache-2.0 */
/* Screens a new connection of a client channel: runs the calls with which the channel's owner checks the server,
 * before any other call may use the connection (channel_impl.h). */
#include <string.h>

#include "base/clock.h"
#include "rpc/channel_impl.h"

static void open_for_calls(struct channel_link *link) {
    link->state = CHANNEL_LINK_OPEN;
    if (link->channel->cfg.keepalive_ms > 0) {
        channel_arm(link->channel, link->heard_at_ms + link->channel->cfg.keepalive_ms);
    }
    link->channel->ops->flush(link->channel);
}

/* on_closed reports the outcome to the waiting calls. */
static void fail_screening(struct channel_link *link, const struct rpc_outcome *outcome) {
    link->screen_by_ms = 0;
    link->screen_failure = *outcome;
    net_conn_close(link->conn, ERR(DENIED), "the server was not screened");
}

static RC send_screening(struct channel_link *link, const struct rpc_screen_request *next) {
    struct rpc_channel *c = link->channel;
    const struct span request = writer_span(&next->packed);
    const uint32_t timeout_ms = next->timeout_ms > c->cfg.handshake_timeout_ms
                                    ? next->timeout_ms
                                    : c->cfg.handshake_timeout_ms;
    const struct span payload = next->long_packed.len > 0 ? next->long_packed : request;
    novakms_v1_FrameHeader header;
    link->sequence++;
    frame_set_request(&header, link->sequence << 8, span_str(next->method), timeout_ms);
    const size_t bytes = FRAME_PREFIX_BYTES + FRAME_HEADER_WRITTEN_MAX + payload.len;
    struct writer w = { net_conn_reserve(link->conn, bytes), 0, bytes };
    if (w.ptr != NULL) { /* Otherwise the connection is closing, and on_closed reports why. */
        const struct rc rc = frame_write(&w, &header, payload, FRAME_BYTES_MAX_UNAUTHENTICATED);
        net_conn_commit(link->conn, rc.err == E_OK ? w.len : 0);
        TRY(rc);
    }
    memcpy(link->screen_request, request.ptr, request.len);
    link->screen_request_len = request.len;
    link->screen_method = next->method;
    link->screen_by_ms = clock_mono_ms() + timeout_ms;
    channel_arm(c, link->screen_by_ms);
    return OK;
}

static RC take_step(struct channel_link *link, const struct rpc_screen_request *next) {
    link->screen_step = next->step;
    switch (next->step) {
    case RPC_SCREEN_SEND:
        return send_screening(link, next);
    case RPC_SCREEN_WAIT:
        link->screen_by_ms = clock_mono_ms() + next->timeout_ms;
        channel_arm(link->channel, link->screen_by_ms);
        break;
    case RPC_SCREEN_RECONNECT: /* on_closed dials, so that the two connections never overlap. */
        net_conn_finish(link->conn);
        break;
    }
    return OK;
}

/* Asks the channel's owner what to do next. got is NULL after the handshake or a wait. */
static void screen(struct channel_link *link, const struct rpc_screening *got) {
    const struct rpc_channel_cfg *cfg = &link->channel->cfg;
    const struct wallet *wallet = &tls_peer(net_conn_tls(link->conn))->wallet;
    uint8_t request[RPC_SCREEN_REQUEST_BYTES_MAX] = { 0 };
    struct rpc_screen_request next = { .packed = { request, 0, sizeof(request) } };
    struct rpc_outcome refusal = { .executed = RPC_NOT_EXECUTED,
                                   .refusal = RPC_REFUSED_IN_SCREENING };
    link->screen_by_ms = 0;
    struct rc rc = got == NULL ? cfg->screen->begin(cfg->screen_ctx, wallet, &next, &refusal.status)
                               : cfg->screen->judge(cfg->screen_ctx, got, &next, &refusal.status);
    if (rc.err == E_OK) {
        open_for_calls(link);
        return;
    }
    rc = rc.err == E_AGAIN ? take_step(link, &next) : rc;
    if (rc.err != E_OK) {
        status_complete(&refusal.status, rc);
        if (cfg->relay == NULL) {
            status_lead(&refusal.status, "the server at %s is %s: ", link->channel->target_text,
                        refusal.status.reason == REASON_NOT_READY ? "not ready" : "refused");
        }
        fail_screening(link, &refusal);
    }
}

void channel_screen_begin(struct channel_link *link) {
    link->state = CHANNEL_LINK_SCREENING;
    if (link->channel->cfg.screen == NULL) {
        open_for_calls(link);
    } else {
        screen(link, NULL);
    }
}

static struct rpc_screening screening_of(const struct channel_link *link) {
    return (struct rpc_screening){ .target = link->channel->target_text,
                                   .wallet = &tls_peer(net_conn_tls(link->conn))->wallet,
                                   .tls = net_conn_tls(link->conn),
                                   .method = link->screen_method,
                                   .request = { link->screen_request, link->screen_request_len } };
}

void channel_screen_response(struct channel_link *link, const struct frame *frame) {
    const novakms_v1_Response *response = &frame->header.kind.response;
    if (link->screen_step == RPC_SCREEN_SEND && response->call_id == link->sequence << 8) {
        struct rpc_screening got = screening_of(link);
        got.response = frame->payload;
        got.retry_after_ms = response->has_details ? response->details.retry_after_ms : 0;
        frame_get_status(response, &got.status);
        screen(link, &got);
    }
}

void channel_screen_goaway(struct channel_link *link, struct rpc_outcome *outcome) {
    /* A server that has proved nothing must not make the caller think that a record is missing, or exists. */
    const enum status_code code = outcome->status.code;
    if (code != STATUS_PERMISSION_DENIED && code != STATUS_UNAUTHENTICATED &&
        code != STATUS_RESOURCE_EXHAUSTED) {
        outcome->status.code = STATUS_UNAVAILABLE;
    }
    if (link->channel->cfg.relay == NULL) {
        fail_screening(link, outcome);
        return;
    }
    struct rpc_screening got = screening_of(link);
    got.status = outcome->status;
    got.is_goaway = true;
    screen(link, &got);
}

/* Returns the time of the next check, or 0. */
static uint64_t report_silence(struct channel_link *link, uint64_t now_ms) {
    struct rpc_channel *c = link->channel;
    if (now_ms >= link->silent_at_ms) {
        link->silent_at_ms = 0;
        status_set(&c->last_failure, STATUS_UNAVAILABLE, "no response from %s", c->target_text);
        c->cfg.relay->explain(c->cfg.screen_ctx, RPC_SETBACK_SILENT, &c->last_failure);
    }
    return link->silent_at_ms;
}

uint64_t channel_screen_expire(struct channel_link *link, uint64_t now_ms) {
    if (net_conn_is_closing(link->conn)) {
        return 0;
    }
    if (link->silent_at_ms != 0) {
        return report_silence(link, now_ms);
    }
    if (link->screen_by_ms == 0 || now_ms < link->screen_by_ms) {
        return link->screen_by_ms;
    }
    if (link->screen_step == RPC_SCREEN_WAIT) {
        screen(link, NULL);
    } else {
        struct rpc_outcome outcome = { .executed = RPC_NOT_EXECUTED };
        channel_describe_failure(&outcome, link->channel, "no response from", link->screen_method);
        fail_screening(link, &outcome);
    }
    return link->screen_by_ms;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* One connection of a client channel (channel.h): frames, pings and goaway. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <utlist.h>

#include "base/clock.h"
#include "net/conn_internal.h"
#include "rpc/channel_impl.h"

/* A connection with input more recent than this is assumed to be open. */
#define IDLE_MS 1000u
/* After this much silence a connection is pinged before use. Over one second, to stay below the
 * server's limit of 60 pings a minute. */
#define SILENT_MS 1100u
/* Timeout for that ping. */
#define DOUBT_MS 1000u
/* So many pings may be ahead of that rate, which still stays below the limit. */
#define PING_BURST_COUNT 3ull

static void write_frame(struct channel_link *link, const novakms_v1_FrameHeader *header) {
    uint8_t bytes[FRAME_PREFIX_BYTES + FRAME_HEADER_WRITTEN_MAX];
    struct writer w = { bytes, 0, sizeof(bytes) };
    if (frame_write_header(&w, header, 0, FRAME_BYTES_MAX_UNAUTHENTICATED).err == E_OK) {
        net_conn_write(link->conn, writer_span(&w));
    }
}

static size_t window_bytes(const struct channel_link *link) {
    return link->channel->cfg.relay == NULL ? CHANNEL_WINDOW_BYTES : CHANNEL_RELAY_WINDOW_BYTES;
}

static bool fits_window(const struct channel_link *link, size_t packed_len) {
    const size_t used = link->window_used_bytes - link->oversized_bytes + link->cancelled_bytes;
    return (link->in_flight_count == 0 && link->cancelled_sequence == 0) ||
           used + packed_len <= window_bytes(link);
}

bool channel_link_is_blocked(const struct channel_link *link, size_t packed_len) {
    return link->in_flight_count == 0 && !fits_window(link, packed_len);
}

/* Without a relay, a cancelled call frees its share of the window even if its request is unsent, so the output is
 * checked as well. */
bool channel_link_has_capacity(const struct channel_link *link, size_t packed_len) {
    return link->state == CHANNEL_LINK_OPEN && link->doubted_at_ms == 0 &&
           !net_conn_is_closing(link->conn) && link->in_flight_count < RPC_CHANNEL_IN_FLIGHT_MAX &&
           link->conn->output.len <= CHANNEL_WINDOW_BYTES && fits_window(link, packed_len);
}

bool channel_link_send(struct channel_link *link, struct channel_call *call,
                       const ProtobufCMessage *input) {
    struct rpc_channel *c = link->channel;
    size_t bytes = FRAME_PREFIX_BYTES + FRAME_HEADER_WRITTEN_MAX + call->packed_len;
    uint8_t *at = net_conn_reserve(link->conn, bytes);
    if (at == NULL) {
        return false;
    }
    uint64_t now_ms = clock_mono_ms();
    uint64_t left_ms = call->deadline_at_ms > now_ms ? call->deadline_at_ms - now_ms : 1;
    uint8_t slot = link->free_slots[link->in_flight_count];
    uint64_t wire_id = (link->sequence + 1) << 8 | slot;
    novakms_v1_FrameHeader header;
    frame_set_request(&header, wire_id, call->service->methods[call->method_idx].span,
                      (uint32_t)left_ms);
    struct writer w = { at, 0, bytes };
    if (frame_write_header(&w, &header, call->packed_len, c->cfg.frame_bytes_max).err != E_OK) {
        net_conn_commit(link->conn, 0);
        return false;
    }
    if (input != NULL) {
        (void)protobuf_c_message_pack(input, at + w.len);
    } else if (call->packed_len > 0) {
        memcpy(at + w.len, call->packed, call->packed_len);
    }
    net_conn_commit(link->conn, w.len + call->packed_len);
    link->sequence++;
    link->busy_at_ms = link->in_flight_count == 0 ? now_ms : link->busy_at_ms;
    call->sent_at_ms = now_ms;
    link->in_flight_count++;
    link->window_used_bytes += call->packed_len;
    link->oversized_bytes += call->packed_len > window_bytes(link) ? call->packed_len : 0;
    link->slots[slot] = call;
    call->wire_id = wire_id;
    return true;
}

/* Returns the call with this id, or NULL if it has ended. */
static struct channel_call *call_of(const struct channel_link *link, uint64_t wire_id) {
    struct channel_call *call = link->slots[wire_id % RPC_CHANNEL_IN_FLIGHT_MAX];
    return call != NULL && call->wire_id == wire_id ? call : NULL;
}

void channel_link_forget(struct channel_link *link, struct channel_call *call, bool is_told) {
    uint8_t slot = (uint8_t)(call->wire_id % RPC_CHANNEL_IN_FLIGHT_MAX);
    link->slots[slot] = NULL;
    link->in_flight_count--;
    link->free_slots[link->in_flight_count] = slot;
    link->window_used_bytes -= call->packed_len;
    link->oversized_bytes -= call->packed_len > window_bytes(link) ? call->packed_len : 0;
    if (is_told && link->channel->cfg.relay != NULL) {
        link->cancelled_bytes += call->packed_len + FRAME_OVERHEAD_MAX;
        link->cancelled_sequence = link->sequence;
    }
    if (is_told) {
        novakms_v1_FrameHeader header;
        frame_set_cancel(&header, call->wire_id);
        write_frame(link, &header);
    }
    if (link->state == CHANNEL_LINK_DRAINING && link->in_flight_count == 0) {
        net_conn_finish(link->conn);
    }
}

/* Ends the calls whose id is above last_id. */
static void end_calls_above(struct channel_link *link, uint64_t last_id,
                            const struct rpc_outcome *outcome) {
    for (size_t i = 0; i < RPC_CHANNEL_IN_FLIGHT_MAX; i++) {
        struct channel_call *call = link->slots[i];
        if (call != NULL && call->wire_id > last_id) {
            channel_link_forget(link, call, false);
            channel_end_call(link->channel, call, outcome);
        }
    }
}

void channel_link_drain(struct channel_link *link) {
    struct rpc_channel *c = link->channel;
    ASSERT(channel_link_has_opened(link));
    link->state = CHANNEL_LINK_DRAINING;
    if (c->current == link) {
        c->current = NULL;
    }
    if (link->in_flight_count == 0) {
        net_conn_finish(link->conn);
        return;
    }
    size_t draining_count = 0;
    struct channel_link *oldest = NULL;
    struct channel_link *at = NULL;
    DL_FOREACH(c->links, at) {
        if (at->state == CHANNEL_LINK_DRAINING && !net_conn_is_closing(at->conn)) {
            oldest = oldest == NULL ? at : oldest;
            draining_count++;
        }
    }
    if (draining_count >
        (c->cfg.relay == NULL ? RPC_CHANNEL_DRAINING_MAX : RPC_RELAY_DRAINING_MAX)) {
        net_conn_close(oldest->conn, ERR(UNAVAILABLE), "too many connections are draining");
    }
}

void channel_link_note_closing(struct channel_link *link) {
    link->state = channel_link_has_opened(link) ? CHANNEL_LINK_CLOSING : link->state;
}

/* A NAT router or a restarted server may have dropped the connection silently. A call sent on it
 * would be lost, and a write would have an unknown outcome, so calls wait for a ping's round
 * trip. */
static void doubt(struct channel_link *link, uint64_t now_ms) {
    if (link->doubted_at_ms == 0) {
        novakms_v1_FrameHeader header;
        frame_set_ping(&header, now_ms, false);
        write_frame(link, &header);
        link->doubted_at_ms = now_ms;
        link->timed_at_ms = now_ms;
        link->ping_debt_at_ms =
            (link->ping_debt_at_ms > now_ms ? link->ping_debt_at_ms : now_ms) + SILENT_MS;
        channel_arm(link->channel, now_ms + DOUBT_MS);
    }
}

void channel_link_judge(struct channel_link *link, uint64_t now_ms) {
    const struct rpc_channel_cfg *cfg = &link->channel->cfg;
    if (!channel_link_has_opened(link) || net_conn_is_closing(link->conn)) {
        return;
    }
    /* A loop that runs only during calls has not yet seen the server close an idle connection. */
    bool is_idle = link->in_flight_count == 0 && now_ms - link->heard_at_ms >= IDLE_MS;
    if (now_ms >= link->ends_at_ms || (is_idle && net_conn_has_unread(link->conn))) {
        channel_link_drain(link);
        return;
    }
    if (cfg->recheck_ms != 0 && now_ms - link->checked_at_ms >= cfg->recheck_ms) {
        struct status why = { 0 };
        link->checked_at_ms = now_ms;
        if (cfg->check(cfg->check_ctx, tls_peer(net_conn_tls(link->conn)), &why).err != E_OK) {
            net_conn_close(link->conn, ERR(DENIED), why.text);
            return;
        }
    }
    if (now_ms - link->heard_at_ms >= SILENT_MS) {
        doubt(link, now_ms);
    }
}

uint64_t channel_link_end_doubt(struct channel_link *link, uint64_t now_ms) {
    if (link->doubted_at_ms == 0 || now_ms < link->doubted_at_ms + DOUBT_MS) {
        return link->doubted_at_ms == 0 ? 0 : link->doubted_at_ms + DOUBT_MS;
    }
    channel_link_drain(link); /* Calls in flight may still get their responses. */
    return 0;
}

void rpc_channel_ping(struct rpc_channel *c) {
    const uint64_t now_ms = uv_now(c->timer.loop);
    if (c->current != NULL && channel_link_has_opened(c->current) &&
        !net_conn_is_closing(c->current->conn) &&
        c->current->ping_debt_at_ms <= now_ms + PING_BURST_COUNT * SILENT_MS) {
        doubt(c->current, now_ms);
    }
}

const struct channel_link *channel_link_find_silent(const struct rpc_channel *c) {
    const struct channel_link *link = c->links;
    while (link != NULL && (link->doubted_at_ms == 0 || net_conn_is_closing(link->conn))) {
        link = link->next;
    }
    return link;
}

struct rpc_liveness rpc_channel_liveness(const struct rpc_channel *c) {
    struct rpc_liveness out = { .round_trip_ms = c->round_trip_ms };
    const struct channel_link *link = c->current;
    if (link != NULL) {
        const uint64_t since_ms =
            link->heard_at_ms > link->busy_at_ms ? link->heard_at_ms : link->busy_at_ms;
        out.heard_at_ms = link->heard_at_ms;
        out.awaited_at_ms = link->in_flight_count > 0 ? since_ms : 0;
    }
    link = channel_link_find_silent(c);
    if (link != NULL) {
        out.pinged_at_ms = link->doubted_at_ms;
        out.sent_bytes = link->window_used_bytes;
        out.has_answered = link->has_answered;
    }
    return out;
}

/* A call's time includes the server's work, so it can only lower the estimate. */
static void measure(const struct channel_link *link, uint64_t sent_at_ms, bool is_ping) {
    struct rpc_channel *c = link->channel;
    const uint64_t took_ms = link->heard_at_ms > sent_at_ms ? link->heard_at_ms - sent_at_ms : 1;
    if (is_ping || c->round_trip_ms == 0 || took_ms < c->round_trip_ms) {
        c->round_trip_ms = took_ms;
    }
}

/* ---- Input ---- */

static void on_response(struct channel_link *link, const struct frame *frame) {
    struct rpc_channel *c = link->channel;
    const novakms_v1_Response *response = &frame->header.kind.response;
    struct channel_call *call = call_of(link, response->call_id);
    link->has_answered = true;
    c->failure_count = 0;
    c->last_failure.code = STATUS_OK;
    if (call == NULL) {
        return; /* The call ended before its response arrived. */
    }
    if (call->wire_id >> 8 > link->cancelled_sequence) {
        link->cancelled_bytes = 0;
        link->cancelled_sequence = 0;
    }
    measure(link, call->sent_at_ms, false);
    channel_link_forget(link, call, false);
    if (response->status == STATUS_OK) {
        channel_answer(c, call, frame->payload);
        return;
    }
    struct rpc_outcome outcome = { .executed = RPC_ANSWERED };
    frame_get_status(response, &outcome.status);
    if (response->has_details) {
        outcome.retry_after_ms = response->details.retry_after_ms;
        outcome.may_miss = response->details.may_miss;
        outcome.has_stamp = response->details.has_stamp;
        outcome.stamp = response->details.stamp;
        outcome.has_version = response->details.has_version;
        outcome.version = response->details.version;
    }
    channel_end_call(c, call, &outcome);
}

static void on_goaway(struct channel_link *link, const novakms_v1_Goaway *goaway) {
    struct rpc_channel *c = link->channel;
    struct rpc_outcome outcome = { .executed = RPC_NOT_EXECUTED };
    frame_get_reason(goaway, &outcome.status);
    if (goaway->status == STATUS_OK) {
        channel_describe_failure(&outcome, c, "no new calls at", "the server is stopping");
    } else if (goaway->status == STATUS_DEADLINE_EXCEEDED) {
        const struct status why = outcome.status; /* Applies to this connection only. */
        channel_describe_failure(&outcome, c, "no new calls on the connection to", why.text);
    } else {
        outcome.refusal =
            channel_link_has_opened(link) ? RPC_REFUSED_BY_SERVER : RPC_REFUSED_IN_SCREENING;
        if (outcome.status.code == STATUS_INVALID_ARGUMENT) {
            /* Our frame was invalid, not the caller's request. */
            outcome.status.code = STATUS_INTERNAL;
        }
    }
    if (!channel_link_has_opened(link)) {
        channel_screen_goaway(link, &outcome);
        return;
    }
    channel_link_drain(link);
    end_calls_above(link, goaway->last_call_id, &outcome);
    if (outcome.refusal != RPC_NOT_REFUSED) {
        c->ops->connect_failed(c, &outcome);
    } else {
        c->ops->want_link(c);
    }
}

/* Handles a frame. Returns NULL, or an error message. */
static const char *on_frame(struct channel_link *link, const struct frame *frame) {
    novakms_v1_FrameHeader header;
    switch (frame->header.which_kind) {
    case novakms_v1_FrameHeader_response_tag:
        (channel_link_has_opened(link) ? on_response : channel_screen_response)(link, frame);
        return NULL;
    case novakms_v1_FrameHeader_ping_tag:
        if (!frame->header.kind.ping.ack) {
            frame_set_ping(&header, frame->header.kind.ping.token, true);
            write_frame(link, &header);
        } else if (link->timed_at_ms != 0 && frame->header.kind.ping.token == link->timed_at_ms) {
            measure(link, link->timed_at_ms, true);
            link->timed_at_ms = 0;
        }
        return NULL;
    case novakms_v1_FrameHeader_goaway_tag:
        on_goaway(link, &frame->header.kind.goaway);
        return NULL;
    default: /* The tags are macros of one integer type, not an enum. */
        return "a server sends no requests or cancels";
    }
}

static size_t on_data(struct net_conn *conn, struct span input) {
    struct channel_link *link = net_conn_user(conn);
    struct rpc_channel *c = link->channel;
    struct reader in = { input.ptr, input.len };
    link->heard_at_ms = net_io_now_ms(net_conn_io(conn));
    link->pinged_at_ms = 0;
    link->doubted_at_ms = 0;
    while (!net_conn_is_closing(conn)) {
        struct frame frame;
        const char *why = NULL;
        struct rc rc = frame_read(&in, c->cfg.frame_bytes_max, &frame, &why);
        if (rc.err == E_AGAIN) {
            break;
        }
        if (rc.err == E_OK) {
            why = on_frame(link, &frame);
        }
        if (why != NULL) {
            net_conn_close(conn, ERR(MALFORMED), why);
            break;
        }
    }
    c->ops->flush(c);
    channel_deliver(c);
    return input.len - in.len;
}

static void on_ready(struct net_conn *conn) {
    const struct channel_link *link = net_conn_user(conn);
    link->channel->ops->flush(link->channel);
}

static void on_eof(struct net_conn *conn) {
    net_conn_close(conn, ERR(CLOSED), "the server closed it");
}

static void on_open(struct net_conn *conn) {
    struct channel_link *link = net_conn_user(conn);
    const char *alpn = tls_alpn(net_conn_tls(conn));
    ASSERT(tls_peer(net_conn_tls(conn)) != NULL); /* Otherwise the handshake would have failed. */
    if (alpn == NULL || strcmp(alpn, TLS_ALPN_NOVAKMS) != 0) {
        net_conn_close(conn, ERR(MALFORMED), "the server does not speak " TLS_ALPN_NOVAKMS);
        return;
    }
    uint64_t now_ms = net_io_now_ms(net_conn_io(conn));
    if (link->channel->cfg.relay != NULL) {
        link->silent_at_ms = 0;
        link->channel->last_failure.code = STATUS_OK;
    }
    link->channel->knows_node = !link->is_carried;
    link->heard_at_ms = now_ms;
    link->checked_at_ms = now_ms;
    int64_t left_ms = tls_peer_left_ms(net_conn_tls(conn));
    link->ends_at_ms = now_ms + (left_ms > 0 ? (uint64_t)left_ms : 0);
    channel_screen_begin(link);
}

static enum rpc_setback setback_of(const struct channel_link *link) {
    struct rc rc = OK;
    (void)net_conn_why(link->conn, &rc);
    if (rc.err == E_TIMEOUT) {
        return RPC_SETBACK_SILENT;
    }
    const bool is_closed = rc.err == E_OK || rc.err == E_CLOSED || rc.err == E_IO;
    return is_closed ? RPC_SETBACK_CLOSED : RPC_SETBACK_OTHER;
}

/* Says why the connection could not be made, or was not wanted. */
static struct rpc_outcome failure_before_open(const struct channel_link *link) {
    struct rpc_outcome outcome = { .executed = RPC_NOT_EXECUTED };
    const struct tls *tls = net_conn_tls(link->conn);
    const struct status *peer_why = tls == NULL ? NULL : tls_peer_why(tls);
    if (link->screen_failure.status.code != STATUS_OK) {
        outcome = link->screen_failure;
    } else if (peer_why != NULL && peer_why->code != STATUS_OK) {
        outcome.refusal = RPC_REFUSED_IN_HANDSHAKE;
        status_set(&outcome.status, STATUS_UNAUTHENTICATED, "the server at %s is refused: %s",
                   link->channel->target_text, peer_why->text);
    } else {
        channel_describe_failure(&outcome, link->channel, "cannot connect to",
                                 net_conn_why(link->conn, NULL));
    }
    const struct rpc_channel_cfg *cfg = &link->channel->cfg;
    if (cfg->relay != NULL && outcome.refusal != RPC_REFUSED_IN_SCREENING) {
        cfg->relay->explain(cfg->screen_ctx, setback_of(link), &outcome.status);
    }
    return outcome;
}

/* Returns true if waiting calls need a second connection, with TLS 1.2. None of them was sent. */
static bool needs_fallback(const struct channel_link *link) {
    const struct tls *tls = net_conn_tls(link->conn);
    return tls != NULL && tls_is_version_refused(tls) && link->channel->queue != NULL &&
           tls_config_fallback(link->channel->tls) != NULL;
}

static void on_closed(struct net_conn *conn) {
    struct channel_link *link = net_conn_user(conn);
    struct rpc_channel *c = link->channel;
    struct rpc_outcome lost = { .executed = RPC_MAYBE_EXECUTED };
    channel_describe_failure(&lost, c, "lost the connection to", net_conn_why(conn, NULL));
    struct rpc_outcome unmade = { 0 };
    const bool falls_back = needs_fallback(link);
    c->reconnects = link->screen_step == RPC_SCREEN_RECONNECT;
    if (!channel_link_has_opened(link) && !c->is_closing && !falls_back && !c->reconnects) {
        unmade = failure_before_open(link);
    }
    DL_DELETE(c->links, link);
    c->link_count--;
    if (c->current == link) {
        c->current = NULL;
    }
    channel_link_note_closing(link);
    end_calls_above(link, 0, &lost);
    if (c->is_closing) {
        c->ops->let_go(c);
    } else if (falls_back || c->reconnects) {
        c->falls_back = falls_back;
        c->knows_node = !link->is_carried;
        c->ops->want_link(c);
        channel_deliver(c);
    } else if (!channel_link_has_opened(link)) {
        c->ops->connect_failed(c, &unmade);
        channel_deliver(c);
    } else {
        if (!link->has_answered) {
            channel_back_off(c);
        }
        c->ops->want_link(c);
        channel_deliver(c);
    }
    free(link);
}

uint64_t channel_link_keepalive(struct channel_link *link, uint64_t now_ms) {
    uint32_t keepalive_ms = link->channel->cfg.keepalive_ms;
    if (keepalive_ms == 0 || !channel_link_has_opened(link) || net_conn_is_closing(link->conn)) {
        return 0;
    }
    if (link->pinged_at_ms == 0 && now_ms < link->heard_at_ms + keepalive_ms) {
        return link->heard_at_ms + keepalive_ms;
    }
    if (link->pinged_at_ms == 0) {
        novakms_v1_FrameHeader header;
        frame_set_ping(&header, now_ms, false);
        write_frame(link, &header);
        link->pinged_at_ms = now_ms;
    }
    if (now_ms >= link->pinged_at_ms + keepalive_ms) {
        net_conn_close(link->conn, ERR(TIMEOUT), "the server does not answer a ping");
        return 0;
    }
    return link->pinged_at_ms + keepalive_ms;
}

RC channel_link_init(struct rpc_channel *c, const struct net_wire *wire) {
    static const struct net_conn_ops ops = {
        .open = on_open, .data = on_data, .ready = on_ready, .eof = on_eof, .closed = on_closed
    };
    struct channel_link *link = calloc(1, sizeof(*link));
    struct net_conn_cfg cfg = {
        .io = c->cfg.io,
        .fd = wire->fd,
        .carrier = wire->carrier,
        .ops = &ops,
        .user = link,
        .limits = NET_CONN_LIMITS_DEFAULT,
    };
    cfg.limits.handshake_timeout_ms = c->cfg.handshake_timeout_ms;
    /* The server closes idle connections; keepalive finds dead ones. */
    cfg.limits.idle_timeout_ms = 0;
    /* One frame, and what a read may bring beyond it. */
    cfg.limits.input_bytes_max = c->cfg.frame_bytes_max + CHANNEL_READ_BYTES;
    /* Answers are always read: two sides that both wait for the other to read would wait forever.
     * The window bounds the output instead. */
    cfg.limits.output_bytes_max = 2 * (CHANNEL_WINDOW_BYTES + c->cfg.frame_bytes_max);
    cfg.limits.backlog_bytes_max = cfg.limits.output_bytes_max;
    struct tls_config *fallback = c->falls_back ? tls_config_fallback(c->tls) : NULL;
    struct tls_config *config = fallback != NULL ? fallback : c->tls;
    c->falls_back = false;
    struct rc rc = link == NULL ? ERR(NOMEM)
                                : tls_client_init(&cfg.tls, config, c->target.host, c->cfg.check,
                                                  c->cfg.check_ctx);
    if (rc.err != E_OK) {
        (void)close(cfg.fd);
        tls_close(&cfg.carrier);
        free(link);
        return rc;
    }
    for (size_t i = 0; i < RPC_CHANNEL_IN_FLIGHT_MAX; i++) {
        link->free_slots[i] = (uint8_t)i;
    }
    rc = net_conn_init(&link->conn, &cfg);
    if (rc.err != E_OK) {
        free(link);
        return rc;
    }
    link->channel = c;
    link->is_carried = wire->carrier != NULL;
    if (c->cfg.relay != NULL) {
        link->silent_at_ms = clock_mono_ms() + RPC_RELAY_SILENT_MS;
        channel_arm(c, link->silent_at_ms);
    }
    DL_APPEND(c->links, link);
    c->link_count++;
    c->current = link;
    return OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a connection on its worker, from its arrival to its close, whatever its protocol
 * (link.h). */
#include "rpc/link.h"

#include <stdlib.h>

#include <utlist.h>

#include "base/log.h"
#include "rpc/shared.h"

#define ANONYMOUS_WINDOW_MS 1000u

void links_check_drained(struct rpc_worker *w) {
    if (!w->is_draining || w->is_drained || w->links != NULL) {
        return;
    }
    w->is_drained = true;
    (void)uv_timer_stop(&w->drain_timer);
    server_thread_drained(w->server);
}

static void go_home(struct link *link) {
    if (link->origin != LINK_TLS) { /* Not allocated by a pool. */
        struct rpc_server *server = link->session.worker->server;
        atomic_fetch_sub(link->is_surplus ? &server->surplus_count : &server->conn_count, 1);
        free(link);
        return;
    }
    bool is_taken = mailbox_put(link->home, &link->home_mail);
    ASSERT(is_taken); /* The pools close last. */
}

/* Frees the handed-over bytes early: the connection has a copy and may live for years. */
static void give_bytes_back(struct link *link) {
    if (link->parts.bytes != NULL) {
        bool is_taken = mailbox_put(link->home, &link->bytes_mail);
        ASSERT(is_taken); /* As in go_home. */
    }
}

/* After the protocol's own closed callback. */
static void on_owner_closed(struct net_conn *conn) {
    struct link *link = conn->owner;
    struct rpc_worker *w = link->session.worker;
    session_end(&link->session);
    flow_end_link(link);
    DL_DELETE(w->links, link);
    link->parts.tls = conn->tls;
    conn->tls = NULL;
    go_home(link);
    links_check_drained(w);
}

/* Runs the protocol's timer, makes room for new anonymous clients, and enforces the expiry of the client's binding
 * and ticket. */
static void on_owner_tick(struct net_conn *conn, uint64_t now_ms) {
    struct link *link = conn->owner;
    struct rpc_session *s = &link->session;
    if (link->protocol->tick != NULL) {
        link->protocol->tick(link, now_ms);
    }
    if (s->wire == NULL) { /* The protocol has not begun. */
        return;
    }
    /* A new enclave is anonymous until it has attested, so visitors must not hold every place. */
    if (placement_is_displaced(s->worker->server->placement, &link->placed)) {
        status_set(&s->worker->why, STATUS_DEADLINE_EXCEEDED, "%s",
                   "newer clients without a certificate need this connection's place");
        s->wire->leave(s, &s->worker->why);
        return;
    }
    if (link->identity_until_ms == 0 || now_ms < link->identity_until_ms) {
        return;
    }
    const struct identity_ticket *ticket = rpc_session_ticket(s);
    if (ticket != NULL && now_ms >= ticket->expires_at_ms) {
        status_set(&s->worker->why, STATUS_UNAUTHENTICATED, "%s", IDENTITY_TICKET_EXPIRED);
        s->worker->why.reason = REASON_TICKET_INVALID;
    } else {
        status_set(&s->worker->why, STATUS_UNAUTHENTICATED, "%s",
                   "the certificate's binding has expired; connect with a new one");
    }
    s->wire->leave(s, &s->worker->why);
}

static struct net_conn_limits limits_of(const struct link *link) {
    const struct rpc_server_cfg *cfg = &link->session.worker->server->cfg;
    bool is_known = link->session.has_wallet || link->origin != LINK_TLS;
    struct net_conn_limits limits = NET_CONN_LIMITS_DEFAULT;
    limits.idle_timeout_ms = is_known ? cfg->idle_timeout_ms : cfg->anonymous_idle_timeout_ms;
    limits.input_timeout_ms = cfg->frame_timeout_ms;
    limits.stall_timeout_ms = cfg->frame_timeout_ms;
    /* An adopted connection needs room for the responses to all that flow.c admits. */
    limits.output_bytes_max = (link->origin == LINK_TLS ? 4u : 8u) * cfg->frame_bytes_max;
    return limits;
}

static struct span unsent_of(const struct net_parts *parts) {
    return parts->unsent_len == 0
               ? SPAN_EMPTY
               : (struct span){ parts->bytes + parts->unread_len, parts->unsent_len };
}

static RC start_conn(struct link *link) {
    static const struct net_conn_ops no_ops = { 0 };
    struct rpc_worker *w = link->session.worker;
    struct net_conn_cfg cfg = {
        .io = w->io,
        .fd = link->parts.fd,
        .tls = link->parts.tls,
        .unread = { link->parts.bytes, link->parts.unread_len },
        .unsent = unsent_of(&link->parts),
        .ops = &no_ops,
        .user = link,
        .budget = link->placed.budget,
        .limits = limits_of(link),
    };
    link->parts.fd = -1;
    link->parts.tls = NULL;
    TRY(net_conn_init(&link->session.conn, &cfg));
    link->session.conn->owner = link;
    link->session.conn->owner_closed = on_owner_closed;
    link->session.conn->owner_tick = on_owner_tick;
    DL_PREPEND(w->links, link);
    give_bytes_back(link);
    return OK;
}

void link_begin(struct link *link) {
    static const struct status full = { .code = STATUS_RESOURCE_EXHAUSTED,
                                        .text = RPC_TOO_MANY_CONNECTIONS };
    if (link->is_surplus && link->protocol->decline != NULL) {
        link->protocol->decline(link->session.conn, &full);
        net_conn_finish(link->session.conn);
    } else {
        link->protocol->begin(link);
    }
}

void link_arrive(void *arg) {
    struct link *link = arg;
    struct rpc_worker *w = link->session.worker;
    struct rc rc = start_conn(link);
    if (rc.err != E_OK) {
        /* Event rpc.conn: A connection closed with an error. */
        LOG_LIMITED(ERROR, "rpc.conn", "err=%s", err_name(rc.err));
        go_home(link);
        return;
    }
    link->session.answer_bytes_max = w->server->cfg.frame_bytes_max - FRAME_OVERHEAD_MAX;
    link_begin(link);
    if (w->is_draining) {
        link_drain(link);
    }
}

void link_drain(struct link *link) {
    struct rpc_session *s = &link->session;
    if (s->wire == NULL) { /* Refused as surplus, and already closing. */
        return;
    }
    status_set(&s->worker->why, STATUS_OK, "%s", "the node is stopping");
    s->wire->leave(s, &s->worker->why);
}

/* ---- What the protocols with callers share ---- */

bool link_has_services(const struct rpc_worker_cfg *cfg) {
    return cfg->service_count > 0;
}

/* Anyone can create a wallet, so connections share one small budget until they are admitted. */
void link_offer(struct link *link) {
    struct rpc_session *s = &link->session;
    struct net_budget *newcomers = &s->worker->server->newcomers;
    net_conn_pause(s->conn);
    net_conn_set_budget(s->conn, newcomers);
    session_offer(s);
    size_t used_bytes = atomic_load_explicit(&newcomers->used_bytes, memory_order_relaxed);
    if (s->conn->is_paused && used_bytes > newcomers->bytes_max) {
        status_set(&s->worker->why, STATUS_RESOURCE_EXHAUSTED, "%s",
                   "too many unknown wallets at once; try again");
        rpc_session_refuse(s, &s->worker->why);
    }
}

void link_admit(struct link *link) {
    net_conn_set_budget(link->session.conn, link->placed.budget);
    net_conn_resume(link->session.conn);
}

bool link_pass_anonymous(struct link *link, struct status *why, struct rpc_error_details *details) {
    const struct rpc_worker *w = link->session.worker;
    uint64_t now_ms = uv_now(&w->thread.loop);
    if (now_ms - link->anonymous_second_at_ms >= ANONYMOUS_WINDOW_MS) {
        link->anonymous_second_at_ms = now_ms;
        link->anonymous_call_count = 0;
    }
    link->anonymous_call_count++;
    if (link->anonymous_call_count <= w->server->cfg.anonymous_calls_per_second_max) {
        return true;
    }
    *details = (struct rpc_error_details){ .retry_after_ms = ANONYMOUS_WINDOW_MS };
    status_set(why, STATUS_RESOURCE_EXHAUSTED,
               "at most %u calls a second without a certificate; try again in 1 s",
               w->server->cfg.anonymous_calls_per_second_max);
    why->reason = REASON_RATE_LIMITED;
    return false;
}

void link_no_method(const struct link *link, struct span name, struct status *why) {
    char text[LOG_PEER_TEXT_BYTES];
    count_up(&link->session.worker->counters.unknown_method, 1);
    status_set(why, STATUS_UNIMPLEMENTED, "no method \"%s\" here", log_peer_text(name, text));
}

void link_note_bad_frame(const struct link *link, const char *why) {
    char wallet[WALLET_TEXT_BYTES] = "none";
    if (link->session.has_wallet) {
        (void)wallet_format(&link->session.wallet, wallet);
    }
    /* Event rpc.bad_frame: A connection sent a malformed frame. */
    LOG_LIMITED(WARN, "rpc.bad_frame", "wallet=%s why=\"%s\"", wallet, why);
    count_up(&link->session.worker->counters.bad_frame, 1);
}

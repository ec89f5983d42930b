/* SPDX-License-Identifier: Apache-2.0 */
/* Connections of the TLS port, on their workers, and what is spoken on them. */
#pragma once

#include "net/conn_internal.h"
#include "net/mailbox.h"
#include "rpc/placement.h"
#include "rpc/session.h"

struct link;

/* What is spoken on a connection; pool.c lists all with their ALPN. */
struct protocol {
    size_t link_bytes; /* Of its own struct, which begins with a struct link. */
    bool has_callers;  /* Whose wallets are judged. Others are connections without a wallet. */
    /* A certificate without a good binding is not declined: it takes a stranger's place, and its calls are told. */
    bool refuses_by_calls;
    /* Whether the workers have somebody for it. */
    bool (*is_served)(const struct rpc_worker_cfg *cfg);
    /* In the pool: says why the connection is not served, before it ends. */
    void (*decline)(struct net_conn *conn, const struct status *why);
    /* On its worker: sets the session's wire and goes on with the connection. */
    void (*begin)(struct link *link);
    /* Once a second. May be NULL. */
    void (*tick)(struct link *link, uint64_t now_ms);
};
extern const struct protocol frames_protocol; /* novakms/1: frames.c. */
extern const struct protocol grpc_protocol;   /* h2: grpc.c. */
extern const struct protocol stream_protocol; /* Whatever struct rpc_stream does. */

/* How a connection has come: through the handshake pool, or by rpc_server_adopt. */
enum link_origin { LINK_TLS, LINK_SOCKET, LINK_LOOPBACK };

/* The pool's thread makes it and frees it, with the TLS session in it: a worker that gives memory
 * back to the pool's heap may wait for its lock, held by a thread of low priority that does not
 * run. Measured: it made one call in fifty wait for milliseconds during a storm of handshakes. */
struct link {
    struct rpc_session session; /* First. Its conn is the worker's; NULL before it arrives. */
    const struct protocol *protocol;
    enum link_origin origin;
    bool is_surplus;        /* Adopted over the connection limit: it is only told so, and closed. */
    struct placed placed;   /* Known after the worker is gone. */
    struct mailbox *home;   /* Of the pool. */
    struct mail mail;       /* To the worker; */
    struct mail home_mail;  /* home, when the connection is gone. */
    struct net_parts parts; /* To the worker; on the way home, what is to be freed. */
    struct mail bytes_mail; /* Home, with parts.bytes, once the worker has taken them. */
    struct link *prev;      /* In the worker's list. */
    struct link *next;
    struct visitor *visitor;    /* Came through the plain port, and has no wallet. NULL: neither. */
    uint64_t identity_until_ms; /* Monotonic; 0: it has none that ends. */
    uint32_t anonymous_call_count; /* Since anonymous_second_at_ms. */
    uint64_t anonymous_second_at_ms;
};

/* Mail: begins to serve what the handshake pool made. */
void link_arrive(void *arg);
void link_drain(struct link *link);
/* After a connection of the worker is gone, and when it begins to drain. */
void links_check_drained(struct rpc_worker *w);

/* ---- What the protocols with callers share ---- */

/* For is_served. */
bool link_has_services(const struct rpc_worker_cfg *cfg);
/* Asks the authority about its wallet. Nothing is read until the wire resumes it, or calls link_admit. */
void link_offer(struct link *link);
void link_admit(struct link *link);
/* Counts a call of somebody without a wallet, whom nobody else limits. False fills *why and *details. */
bool link_pass_anonymous(struct link *link, struct status *why, struct rpc_error_details *details);
/* Counts a call of a method that is not here, and says so in *why. */
void link_no_method(const struct link *link, struct span name, struct status *why);
/* Counts and logs that the peer has broken the protocol. */
void link_note_bad_frame(const struct link *link, const char *why);

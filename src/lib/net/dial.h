/* SPDX-License-Identifier: Apache-2.0 */
/* From "host:port" or a URL to a connected socket, on the caller's loop. Everything between the two is
 * behind this interface: name lookup, several addresses, where a proxy is to be used, its tunnel, and
 * where a web server ends TLS in front of the node, the session with it. One thread: the loop's. */
#pragma once

#include <uv.h>

#include "base/bytes.h"
#include "base/status.h"

struct net_dial;  /* Opaque. */
struct net_proxy; /* net/proxy.h */
struct tls;       /* net/tls.h */

#define NET_HOST_BYTES_MAX 253u
/* A host, ":", a port, brackets, NUL. */
#define NET_TARGET_BYTES (NET_HOST_BYTES_MAX + 9)
/* "https://", all that, "/". */
#define NET_URL_BYTES (NET_TARGET_BYTES + 9)
/* Addresses of a name that are tried, in the resolver's order. */
#define NET_DIAL_ADDRESS_COUNT_MAX 8

/* Where to: a host name, an IPv4 or an IPv6 address, and a port. */
struct net_target {
    char host[NET_HOST_BYTES_MAX + 1]; /* Without brackets. */
    uint16_t port;
    bool is_url; /* Who ends TLS there is to be found out; otherwise it is the node. */
};

/* What a target must be, for sentences about one that is not. */
#define NET_TARGET_ALLOWED \
    "a server must be HOST:PORT, [IPv6]:PORT or a URL, https://HOST or https://HOST:PORT"

/* Reads "host:port" or "[IPv6]:port", or a URL: "https://" in front, perhaps a "/" behind, and 443 when
 * it has no port. Ports are 1 to 65535. INVALID for anything else. */
RC net_target_parse(struct span text, struct net_target *out);
/* "host:port", with brackets where needed. Gives text. */
const char *net_target_format(const struct net_target *target, char text[static NET_TARGET_BYTES]);

/* What a dial gives: the receiver takes both. */
struct net_wire {
    int fd; /* A connected, non-blocking TCP socket; -1: there is none. */
    /* The session that carries what is sent and received on fd; NULL: nothing does, and the peer is a
     * node itself. */
    struct tls *carrier;
};

/* Runs once. wire is lent, what it names is given; or it has no fd, and *why is UNAVAILABLE and one
 * sentence. Never inside net_dial_start. The dial is still to be closed, which is allowed in here. */
typedef void (*net_dial_cb)(void *ctx, const struct net_wire *wire, const struct status *why);

struct net_dial_cfg {
    uv_loop_t *loop;
    const struct net_target *target; /* Copied. */
    const struct net_proxy *proxy;   /* Lent for the start; NULL: directly. */
    /* Spans lookup, all addresses (each has an equal share of what is left), the proxy's answer and
     * the web server's. */
    uint32_t timeout_ms;
    bool knows_node; /* A URL at which a node itself answered last time: it is not asked again. */
};

/* Gives *out, NULL on error (then dial_cb never runs). A target that the proxy covers is reached
 * through a tunnel, and its name is then the proxy's to look up. Addresses need no thread; names
 * are looked up on libuv's pool. NOMEM, IO. */
RC net_dial_start(struct net_dial **out, const struct net_dial_cfg *cfg, void *ctx,
                  net_dial_cb dial_cb);
/* Takes *dial: dial_cb will not run; closed_cb(closed_ctx) does when its memory is gone, unless it
 * is NULL. A name lookup that is under way cannot be ended, and is waited for. Accepts NULL in it, and
 * then runs closed_cb at once. */
void net_dial_close(struct net_dial **dial, void *closed_ctx, void (*closed_cb)(void *closed_ctx));

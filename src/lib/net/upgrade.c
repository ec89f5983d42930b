/* SPDX-License-Identifier: Apache-2.0 */
/* Probes who terminates TLS at a URL, and asks a reverse proxy for a tunnel to the node. */
#include "net/upgrade.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/secret.h"
#include "net/head.h"

#define READ_BYTES 4096u
#define HTTPS_PORT 443u
#define REQUEST_BYTES (NET_TARGET_BYTES + 96)

struct net_upgrade {
    struct tls *tls;
    struct net_target target;
    struct tls_config *config;
    bool is_retry;
    bool is_over; /* All that is left is to send `out`. */
    bool is_node;
    uint8_t out[TLS_RECORD_BYTES_MAX];
    size_t out_len;
    size_t sent_len;
    uint8_t head[NET_HEAD_BYTES_MAX + 1]; /* One extra byte detects data after the head. */
    size_t head_len;
    unsigned code;
};

/* ---- The request ---- */

/* As browsers write it: a port only when it is not the scheme's. */
static size_t write_request(const struct net_target *target, char request[static REQUEST_BYTES]) {
    char host[NET_TARGET_BYTES];
    (void)net_target_format(target, host);
    if (target->port == HTTPS_PORT) {
        *strrchr(host, ':') = '\0';
    }
    int n = snprintf(request, REQUEST_BYTES,
                     "GET /novakms HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\n"
                     "Upgrade: novakms\r\n\r\n",
                     host);
    ASSERT(n > 0 && n < (int)REQUEST_BYTES);
    return (size_t)n;
}

static RC ask(struct net_upgrade *u, struct tls_io *io) {
    char request[REQUEST_BYTES];
    size_t len = write_request(&u->target, request);
    size_t n = 0;
    TRY(tls_write(u->tls, io, (struct span){ (const uint8_t *)request, len }, &n));
    ENSURE(n == len, CRYPTO);
    return OK;
}

/* ---- The response ---- */

static const char *meaning_of(unsigned code) {
    if (code == 404) {
        return ": there is no node behind it, or one of a version that cannot be reached through "
               "it";
    }
    if (code == 502 || code == 504) {
        return ": it cannot reach the node behind it";
    }
    if (code == 429 || code == 503) {
        return ": the node behind it is not ready, or takes no more connections";
    }
    if (code >= 300 && code <= 399) {
        return ": a redirect, which a node never sends";
    }
    return code >= 200 && code <= 299 ? " with a page: there is no node behind it" : "";
}

/* Returns OK if the connection now leads to the node. The client speaks first in TLS, so any bytes
 * that already follow the head are not the node's. */
static RC judge(struct net_upgrade *u, struct status *why) {
    struct net_head head = { 0 };
    TRY(net_head_read((struct span){ u->head, u->head_len }, &head, why));
    u->code = head.code;
    if (head.code != 101) {
        status_set(why, STATUS_UNAVAILABLE, "answers %u%s", head.code, meaning_of(head.code));
        return ERR(DENIED);
    }
    if (head.len != u->head_len) {
        status_set(why, STATUS_UNAVAILABLE, "sent something before the node could");
        return ERR(MALFORMED);
    }
    return OK;
}

static RC explain(const struct net_upgrade *u, struct rc rc, struct status *why) {
    if (rc.err == E_CLOSED) {
        status_set(why, STATUS_UNAVAILABLE, "closed the connection without responding");
    } else if (rc.err != E_AGAIN) {
        status_set(why, STATUS_UNAVAILABLE, "is not understood: %s", tls_why(u->tls));
    }
    return rc;
}

/* Consumes all of io->in. */
static RC read_answer(struct net_upgrade *u, struct tls_io *io, struct status *why) {
    struct rc rc = OK;
    while (rc.err == E_OK && u->head_len < sizeof(u->head)) {
        size_t n = 0;
        rc = tls_read(u->tls, io, u->head + u->head_len, sizeof(u->head) - u->head_len, &n);
        u->head_len += n;
    }
    struct rc judged = judge(u, why);
    if (judged.err == E_AGAIN || (judged.err == E_OK && rc.err != E_AGAIN)) {
        return explain(u, rc, why);
    }
    u->is_over = judged.err == E_OK;
    return judged;
}

/* ---- Stepping ---- */

static RC advance(struct net_upgrade *u, struct tls_io *io, struct status *why) {
    if (!tls_is_up(u->tls)) {
        struct rc rc = tls_handshake(u->tls, io);
        if (rc.err != E_OK) {
            return explain(u, rc, why);
        }
        u->is_node = tls_peer_is_node(u->tls);
        if (u->is_node) {
            u->is_over = true;
            tls_finish(u->tls, io);
            return OK;
        }
        rc = ask(u, io);
        if (rc.err != E_OK) {
            return explain(u, rc, why);
        }
    }
    return read_answer(u, io, why);
}

static RC feed(struct net_upgrade *u, struct span bytes, struct status *why) {
    struct tls_io io = { .in = { bytes.ptr, bytes.len }, .out = { u->out, 0, sizeof(u->out) } };
    struct rc rc = advance(u, &io, why);
    u->out_len = io.out.len;
    u->sent_len = 0;
    return rc.err == E_OK && u->out_len > 0 ? ERR(AGAIN) : rc;
}

static RC lost(struct status *why, int error) {
    if (error == EAGAIN || error == EINTR) {
        return ERR(AGAIN);
    }
    status_set(why, STATUS_UNAVAILABLE, "was disconnected: %s", strerror(error));
    return ERR(CLOSED);
}

static RC send_out(struct net_upgrade *u, int fd, struct status *why) {
    while (net_upgrade_wants_to_write(u)) {
        ssize_t n = send(fd, u->out + u->sent_len, u->out_len - u->sent_len, MSG_NOSIGNAL);
        if (n < 0) {
            return lost(why, errno);
        }
        u->sent_len += (size_t)n;
    }
    return u->is_over ? OK : ERR(AGAIN);
}

RC net_upgrade_step(struct net_upgrade *upgrade, int fd, struct status *why) {
    uint8_t bytes[READ_BYTES];
    if (net_upgrade_wants_to_write(upgrade)) {
        return send_out(upgrade, fd, why);
    }
    ssize_t n = recv(fd, bytes, sizeof(bytes), 0);
    if (n < 0) {
        return lost(why, errno);
    }
    return n == 0 ? explain(upgrade, ERR(CLOSED), why)
                  : feed(upgrade, (struct span){ bytes, (size_t)n }, why);
}

bool net_upgrade_wants_to_write(const struct net_upgrade *upgrade) {
    return upgrade->sent_len < upgrade->out_len;
}

/* ---- Lifecycle ---- */

/* Makes a session and its hello. */
static RC begin(struct net_upgrade *u, struct tls_config *config) {
    struct status why;
    TRY(tls_client_init(&u->tls, config, u->target.host, NULL, NULL));
    struct rc rc = feed(u, SPAN_EMPTY, &why);
    ENSURE(rc.err == E_AGAIN, CRYPTO);
    return OK;
}

unsigned net_upgrade_code(const struct net_upgrade *upgrade) {
    return upgrade->code;
}

bool net_upgrade_retry(struct net_upgrade *upgrade) {
    struct tls_config *fallback = tls_config_fallback(upgrade->config);
    /* Some reverse proxies disconnect without an alert, so any failed handshake counts. */
    if (fallback == NULL || upgrade->is_retry || tls_is_up(upgrade->tls)) {
        return false;
    }
    tls_close(&upgrade->tls);
    upgrade->is_retry = true;
    return begin(upgrade, fallback).err == E_OK;
}

RC net_upgrade_init(struct net_upgrade **out, const struct net_target *target) {
    *out = NULL;
    AUTO(net_upgrade_close) struct net_upgrade *u = calloc(1, sizeof(*u));
    ENSURE(u != NULL, NOMEM);
    u->target = *target;
    TRY(tls_config_carrier(&u->config));
    TRY(begin(u, u->config));
    *out = u;
    u = NULL;
    return OK;
}

void net_upgrade_close(struct net_upgrade **upgrade) {
    if (*upgrade != NULL) {
        tls_close(&(*upgrade)->tls);
        tls_config_close(&(*upgrade)->config);
        secret_wipe(*upgrade, sizeof(**upgrade));
        free(*upgrade);
        *upgrade = NULL;
    }
}

struct tls *net_upgrade_take(struct net_upgrade *upgrade) {
    ASSERT(upgrade->is_over);
    if (upgrade->is_node) {
        return NULL;
    }
    struct tls *tls = upgrade->tls;
    upgrade->tls = NULL;
    return tls;
}

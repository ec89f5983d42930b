/* SPDX-License-Identifier: Apache-2.0 */
/* The only transport to Odyn: HTTP/1.1 on a non-blocking loopback socket. See conn.h. */
#include "odyn/conn.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/url.h"

#define BUFFER_BYTES 16384 /* Enough for most calls. */
#define HEAD_BYTES 256
#define READ_BYTES_MIN 512
/* A connection that has been idle for longer is not reused: Odyn may be about to close it. */
#define IDLE_MS_MAX 5000

RC odyn_endpoint_parse(const char *url, struct odyn_endpoint *out, struct status *why) {
    struct url_parts parts;
    struct rc rc = url_parse(url == NULL ? ODYN_DEFAULT_URL : url, &parts);
    if (rc.err != E_OK || parts.is_https || !parts.is_loopback || !parts.is_origin) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "Odyn's URL must be http:// and 127.0.0.1, [::1] or localhost, with a port and "
                   "without a path.");
        return ERR(BAD_CONFIG);
    }
    *out = (struct odyn_endpoint){ .port = parts.port,
                                   .has_ipv4 = strcmp(parts.host, "[::1]") != 0,
                                   .has_ipv6 = strcmp(parts.host, "127.0.0.1") != 0 };
    (void)snprintf(out->host, sizeof(out->host), "%.16s:%u", parts.host, (unsigned)parts.port);
    return OK;
}

/* ---- Buffers ---- */

static const struct secret *memory_of(const struct odyn_buffer *buffer) {
    return buffer->larger.ptr != NULL ? &buffer->larger : &buffer->own;
}

static void wipe(struct odyn_buffer *buffer) {
    if (buffer->larger.ptr == NULL && buffer->used > 0) {
        secret_wipe(buffer->own.ptr, buffer->used);
    }
    secret_close(&buffer->larger);
    buffer->used = 0;
}

/* Grows the buffer to at least that many bytes and keeps its content. */
static RC reserve(struct odyn_buffer *buffer, size_t bytes) {
    const struct secret *old = memory_of(buffer);
    if (bytes <= old->len) {
        return OK;
    }
    struct odyn_buffer grown = { .own = buffer->own, .used = buffer->used };
    TRY(secret_init(&grown.larger, bytes > 2 * old->len ? bytes : 2 * old->len));
    memcpy(grown.larger.ptr, old->ptr, buffer->used);
    wipe(buffer);
    *buffer = grown;
    return OK;
}

/* ---- The socket ---- */

void odyn_conn_disconnect(struct odyn_conn *conn) {
    if (conn->fd >= 0) {
        if (conn->cfg.closing_cb != NULL) {
            conn->cfg.closing_cb(conn->cfg.ctx);
        }
        (void)close(conn->fd);
    }
    conn->fd = -1;
    conn->is_connecting = false;
}

/* Prepares to send the request from its start, and discards any partial response. */
static void rewind_call(struct odyn_conn *conn) {
    const size_t limit = conn->cfg.response_bytes_max;
    wipe(&conn->in);
    conn->in_len = 0;
    conn->sent_len = 0;
    conn->http = (struct odyn_http){
        .body_bytes_max = limit > 0 ? limit : odyn_response_bytes_max(&conn->request),
    };
}

static RC unreachable_error(struct odyn_conn *conn, int error) {
    status_set(&conn->why, STATUS_UNAVAILABLE, "Odyn at http://%s cannot be reached for %s: %s.",
               conn->cfg.endpoint->host, odyn_request_path(conn->request.kind), strerror(error));
    return ERR(UNAVAILABLE);
}

static RC dial(struct odyn_conn *conn, bool is_ipv6) {
    const uint16_t port = htons(conn->cfg.endpoint->port);
    const struct sockaddr_in v4 = { .sin_family = AF_INET,
                                    .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                    .sin_port = port };
    const struct sockaddr_in6 v6 = { .sin6_family = AF_INET6,
                                     .sin6_addr = IN6ADDR_LOOPBACK_INIT,
                                     .sin6_port = port };
    const struct sockaddr *address =
        is_ipv6 ? (const struct sockaddr *)&v6 : (const struct sockaddr *)&v4;
    const socklen_t address_len = is_ipv6 ? sizeof(v6) : sizeof(v4);
    const int on = 1;
    odyn_conn_disconnect(conn);
    rewind_call(conn);
    conn->is_ipv6 = is_ipv6;
    conn->fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (conn->fd < 0 || setsockopt(conn->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) != 0 ||
        (connect(conn->fd, address, address_len) != 0 && errno != EINPROGRESS)) {
        return unreachable_error(conn, errno);
    }
    conn->is_connecting = true;
    return OK;
}

static RC finish_connecting(struct odyn_conn *conn) {
    int error = 0;
    socklen_t len = sizeof(error);
    if (getsockopt(conn->fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0) {
        error = errno;
    }
    if (error == 0) {
        conn->is_connecting = false;
        return OK;
    }
    if (!conn->is_ipv6 && conn->cfg.endpoint->has_ipv6 && dial(conn, true).err == E_OK) {
        return ERR(AGAIN);
    }
    return unreachable_error(conn, error);
}

/* Asks the kernel whether the idle socket is reusable. The owner may not yet have noticed that Odyn
 * closed it, or sent unsolicited bytes that would be mistaken for the next response. */
static bool is_reusable(const struct odyn_conn *conn) {
    char byte = 0;
    return conn->fd >= 0 && clock_mono_ms() - conn->idle_since_ms <= IDLE_MS_MAX &&
           recv(conn->fd, &byte, 1, MSG_PEEK) < 0 && errno == EAGAIN;
}

/* ---- The request ---- */

/* Writes the body at offset HEAD_BYTES, and then the head directly before it. */
static RC write_message(struct odyn_conn *conn, const struct odyn_request *request) {
    TRY(reserve(&conn->out, HEAD_BYTES + odyn_request_bytes_max(request)));
    const struct secret *memory = memory_of(&conn->out);
    struct writer body = { memory->ptr + HEAD_BYTES, 0, memory->len - HEAD_BYTES };
    struct rc rc = odyn_request_write(request, &body);
    ASSERT(rc.err == E_OK); /* The buffer holds odyn_request_bytes_max. */
    conn->out.used = HEAD_BYTES + body.len;
    const char *path = odyn_request_path(request->kind);
    const char *host = conn->cfg.endpoint->host;
    char head[HEAD_BYTES];
    int len = body.len == 0
                  ? snprintf(head, sizeof(head), "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, host)
                  : snprintf(head, sizeof(head),
                             "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\n"
                             "Content-Length: %zu\r\n\r\n",
                             path, host, body.len);
    ASSERT(len > 0 && (size_t)len < sizeof(head));
    memcpy(body.ptr - len, head, (size_t)len);
    conn->message = (struct span){ body.ptr - len, (size_t)len + body.len };
    return OK;
}

/* Sends as much as the socket accepts. IO if the connection is broken. */
static RC send_some(struct odyn_conn *conn) {
    const size_t len = conn->message.len - conn->sent_len;
    if (len > 0) {
        ssize_t sent = send(conn->fd, conn->message.ptr + conn->sent_len, len, MSG_NOSIGNAL);
        ENSURE(sent >= 0 || errno == EAGAIN, IO);
        conn->sent_len += sent > 0 ? (size_t)sent : 0;
        conn->was_sent = conn->was_sent || conn->sent_len == conn->message.len;
    }
    return OK;
}

RC odyn_conn_start(struct odyn_conn *conn, const struct odyn_request *request) {
    ASSERT(!conn->is_busy);
    conn->is_busy = true;
    conn->was_sent = false;
    conn->was_resent = false;
    conn->why.code = STATUS_OK;
    conn->why.text[0] = '\0';
    conn->request = *request;
    if (request->kind ==
        ODYN_SIGN) { /* The caller's text may be gone when the signature arrives. */
        TRY(span_copy(request->text, conn->signed_text, sizeof(conn->signed_text)));
        conn->request.text.ptr = conn->signed_text;
    }
    struct rc rc = write_message(conn, request);
    if (rc.err != E_OK) {
        odyn_request_explain(request->kind, rc.err, &conn->why);
        return rc;
    }
    rewind_call(conn);
    if (is_reusable(conn) && send_some(conn).err == E_OK) {
        return OK;
    }
    return dial(conn, !conn->cfg.endpoint->has_ipv4);
}

bool odyn_conn_wants_write(const struct odyn_conn *conn) {
    return conn->is_busy && conn->sent_len < conn->message.len;
}

/* ---- The response ---- */

/* Returns OK if the response is complete, AGAIN if it is not, and IO if the connection is broken. */
static RC receive(struct odyn_conn *conn) {
    TRY(reserve(&conn->in, conn->in_len + conn->http.missing_len + READ_BYTES_MIN));
    const struct secret *memory = memory_of(&conn->in);
    ssize_t got = recv(conn->fd, memory->ptr + conn->in_len, memory->len - conn->in_len, 0);
    if (got < 0) {
        return errno == EAGAIN ? ERR(AGAIN) : ERR(IO);
    }
    if (got == 0) {
        conn->http.is_reusable = false;
        return conn->http.state == ODYN_HTTP_UNTIL_CLOSE ? OK : ERR(IO);
    }
    struct writer buffer = { memory->ptr, conn->in_len + (size_t)got, memory->len };
    conn->in.used = buffer.len > conn->in.used ? buffer.len : conn->in.used;
    struct rc rc = odyn_http_parse(&conn->http, &buffer);
    conn->in_len = buffer.len;
    return rc;
}

/* Receives before it sends, because Odyn may refuse a long request without reading all of it. */
static RC transfer(struct odyn_conn *conn) {
    if (conn->is_connecting) {
        TRY(finish_connecting(conn));
    } else {
        struct rc rc = receive(conn);
        if (rc.err != E_AGAIN) {
            return rc;
        }
    }
    TRY(send_some(conn));
    return ERR(AGAIN);
}

static void explain(struct odyn_conn *conn, enum err err) {
    const char *path = odyn_request_path(conn->request.kind);
    if (err == E_IO) {
        status_set(&conn->why, STATUS_UNAVAILABLE,
                   "The connection closed before Odyn's response to %s was complete.", path);
    } else if (err == E_TOO_BIG) {
        status_set(&conn->why, STATUS_INTERNAL,
                   "Odyn's response to %s is longer than %zu bytes, or its headers are too long.",
                   path, conn->http.body_bytes_max);
    } else if (err == E_MALFORMED) {
        status_set(&conn->why, STATUS_INTERNAL, "The response to %s from %s is not valid HTTP.",
                   path, conn->cfg.endpoint->host);
    } else if (err != E_UNAVAILABLE) { /* unreachable_error has set the message. */
        odyn_request_explain(conn->request.kind, err, &conn->why);
    }
}

static void finish(struct odyn_conn *conn, struct rc rc) {
    if (rc.err != E_OK || !conn->http.is_reusable || odyn_conn_wants_write(conn)) {
        odyn_conn_disconnect(conn);
    }
    conn->is_busy = false;
    conn->idle_since_ms = clock_mono_ms();
    conn->done = (struct odyn_done){ .rc = rc, .why = &conn->why };
    if (rc.err != E_OK) {
        explain(conn, rc.err);
        return;
    }
    const struct odyn_response response = {
        .request = &conn->request,
        .identity = conn->cfg.identity,
        .host = conn->cfg.endpoint->host,
        .status = conn->http.status,
        .body = { memory_of(&conn->in)->ptr, conn->http.body_len },
    };
    conn->done.rc = odyn_response_read(&response, &conn->done, &conn->why);
}

bool odyn_conn_step(struct odyn_conn *conn) {
    if (!conn->is_busy) {
        odyn_conn_disconnect(conn); /* Odyn closed the idle socket, or sent unsolicited bytes. */
        return false;
    }
    struct rc rc = transfer(conn);
    const bool may_resend =
        !conn->was_sent || (conn->cfg.may_resend && odyn_request_is_repeatable(&conn->request));
    if (rc.err == E_IO && may_resend && !conn->was_resent) {
        conn->was_resent = true;
        rc = dial(conn, conn->is_ipv6);
        rc = rc.err == E_OK ? ERR(AGAIN) : rc;
    }
    if (rc.err != E_AGAIN) {
        finish(conn, rc);
    }
    return rc.err != E_AGAIN;
}

/* ---- Lifecycle ---- */

void odyn_conn_forget(struct odyn_conn *conn) {
    if (conn->is_busy) {
        odyn_conn_disconnect(conn);
    }
    conn->is_busy = false;
    wipe(&conn->out);
    wipe(&conn->in);
}

RC odyn_conn_init(struct odyn_conn *conn, const struct odyn_conn_cfg *cfg) {
    *conn = (struct odyn_conn){ .fd = -1, .cfg = *cfg };
    TRY(secret_init(&conn->out.own, BUFFER_BYTES));
    return secret_init(&conn->in.own, BUFFER_BYTES);
}

void odyn_conn_close(struct odyn_conn *conn) {
    odyn_conn_disconnect(conn);
    odyn_conn_forget(conn);
    secret_close(&conn->out.own);
    secret_close(&conn->in.own);
}

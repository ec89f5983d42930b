/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn/conn.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include <llhttp.h>

#include "base/secret.h"

/* Most calls fit; longer ones get memory of their own. */
#define ROOM_BYTES 16384
#define HEAD_BYTES 256
/* Of an answer's head, and what frames its chunks. */
#define FRAMING_BYTES_MAX 16384
/* A connection that was idle for longer is not used again: Odyn may be about to close it. */
#define KEPT_MS_MAX 5000
#define READ_BYTES_MIN 512

/* Locked memory that grows for one call. */
struct room {
    struct secret own;
    struct secret longer; /* In its place. */
    size_t used;          /* To be wiped. */
};

/* The socket, which outlives what it was for until libuv has let it go. */
struct wire {
    uv_tcp_t tcp;
    uv_connect_t connect;
    uv_write_t write;
    bool is_writing;
    struct odyn_conn *conn;
};

enum conn_state {
    IDLE,
    CONNECTING,
    WAITING, /* For the answer. */
    DONE,    /* Until it is forgotten. */
};

struct odyn_conn {
    struct odyn_conn_cfg cfg;
    struct wire *wire; /* NULL: none. */
    unsigned wire_count;
    enum conn_state state;
    uint64_t idle_since_ms;

    struct odyn_conn_call call;
    struct room request; /* HEAD_BYTES, at whose end the head stands, then the body. */
    struct span sending;
    bool was_repeated;

    struct room answer;
    llhttp_t parser;
    size_t body_len;
    uint64_t body_bytes;  /* Announced; 0: not. */
    size_t framing_bytes; /* Received that are not the body's. */
    bool is_complete;
    bool is_too_big;
    bool is_kept; /* Odyn leaves the connection open. */

    bool is_lent; /* In answered_cb. */
    bool is_closed;
    void (*closed_cb)(void *);
    void *closed_ctx;
};

/* ---- Memory ---- */

static const struct secret *room_of(const struct room *room) {
    return room->longer.ptr != NULL ? &room->longer : &room->own;
}

/* At least bytes; what is used stays. */
static RC room_grow(struct room *room, size_t bytes) {
    const struct secret *old = room_of(room);
    if (bytes <= old->len) {
        return OK;
    }
    struct secret longer;
    TRY(secret_init(&longer, bytes));
    memcpy(longer.ptr, old->ptr, room->used);
    secret_wipe(room->own.ptr, old == &room->own ? room->used : 0);
    secret_close(&room->longer);
    room->longer = longer;
    return OK;
}

static void room_wipe(struct room *room) {
    if (room->longer.ptr == NULL) {
        secret_wipe(room->own.ptr, room->used);
    }
    secret_close(&room->longer);
    room->used = 0;
}

static void free_if_done(struct odyn_conn *conn) {
    if (!conn->is_closed || conn->is_lent || conn->wire_count > 0) {
        return;
    }
    void (*closed_cb)(void *) = conn->closed_cb;
    void *closed_ctx = conn->closed_ctx;
    room_wipe(&conn->request);
    room_wipe(&conn->answer);
    secret_close(&conn->request.own);
    secret_close(&conn->answer.own);
    free(conn);
    closed_cb(closed_ctx);
}

/* ---- The socket ---- */

static void wire_closed_cb(uv_handle_t *handle) {
    struct wire *wire = handle->data;
    struct odyn_conn *conn = wire->conn;
    free(wire);
    conn->wire_count--;
    free_if_done(conn);
}

static void drop_wire(struct odyn_conn *conn) {
    if (conn->wire != NULL) {
        uv_close((uv_handle_t *)&conn->wire->tcp, wire_closed_cb);
        conn->wire = NULL;
    }
}

static void finish(struct odyn_conn *conn, struct rc rc) {
    conn->state = DONE;
    const struct odyn_conn_answer answer = { .rc = rc,
                                             .status = conn->parser.status_code,
                                             .body = room_of(&conn->answer)->ptr,
                                             .body_len = conn->body_len };
    conn->is_lent = true;
    conn->cfg.answered_cb(conn->cfg.ctx, &answer);
    conn->is_lent = false;
    free_if_done(conn);
}

static RC dial(struct odyn_conn *conn);

/* The connection failed. The call is sent once more where that is safe: Odyn has not seen what has not
 * left as a whole. */
static void lose(struct odyn_conn *conn, struct rc rc) {
    bool has_left = uv_stream_get_write_queue_size((const uv_stream_t *)&conn->wire->tcp) == 0;
    bool is_safe = conn->call.is_repeatable || !has_left;
    drop_wire(conn);
    if (conn->state == WAITING && is_safe && !conn->was_repeated) {
        conn->was_repeated = true;
        rc = dial(conn);
    }
    if (rc.err != E_OK) {
        finish(conn, rc);
    }
}

/* The answer cannot be used, nor what follows it. */
static void give_up(struct odyn_conn *conn, struct rc rc) {
    drop_wire(conn);
    finish(conn, rc);
}

/* ---- Answers ---- */

static int headers_cb(llhttp_t *parser) {
    struct odyn_conn *conn = parser->data;
    conn->body_bytes = parser->content_length;
    conn->is_too_big = conn->body_bytes > conn->call.answer_bytes_max;
    return conn->is_too_big ? -1 : 0;
}

/* The body moves to the begin of the room, over what was read before it. */
static int body_cb(llhttp_t *parser, const char *at, size_t len) {
    struct odyn_conn *conn = parser->data;
    conn->is_too_big = len > conn->call.answer_bytes_max - conn->body_len;
    if (conn->is_too_big) {
        return -1;
    }
    memmove(room_of(&conn->answer)->ptr + conn->body_len, at, len);
    conn->body_len += len;
    return 0;
}

static int complete_cb(llhttp_t *parser) {
    struct odyn_conn *conn = parser->data;
    conn->is_complete = true;
    conn->is_kept = llhttp_should_keep_alive(parser) != 0;
    return HPE_PAUSED; /* One answer, and nothing after it. */
}

static const llhttp_settings_t settings = {
    .on_headers_complete = headers_cb,
    .on_body = body_cb,
    .on_message_complete = complete_cb,
};

static void forget_answer(struct odyn_conn *conn) {
    room_wipe(&conn->answer);
    conn->body_len = 0;
    conn->body_bytes = 0;
    conn->framing_bytes = 0;
    conn->is_complete = false;
    conn->is_too_big = false;
}

static void start_answer(struct odyn_conn *conn) {
    forget_answer(conn);
    llhttp_init(&conn->parser, HTTP_RESPONSE, &settings);
    conn->parser.data = conn;
}

static void take_answer(struct odyn_conn *conn) {
    conn->idle_since_ms = uv_now(conn->cfg.loop);
    if (!conn->is_kept || (conn->wire != NULL && conn->wire->is_writing)) {
        drop_wire(conn);
    }
    finish(conn, OK);
}

static void parse(struct odyn_conn *conn, const char *at, size_t len) {
    size_t body_len = conn->body_len;
    llhttp_errno_t error = llhttp_execute(&conn->parser, at, len);
    conn->framing_bytes += len - (conn->body_len - body_len);
    if (conn->is_complete) {
        conn->is_kept = conn->is_kept && llhttp_get_error_pos(&conn->parser) == at + len;
        take_answer(conn);
    } else if (conn->is_too_big || conn->framing_bytes > FRAMING_BYTES_MAX) {
        give_up(conn, ERR(TOO_BIG));
    } else if (error != HPE_OK) {
        give_up(conn, ERR(MALFORMED));
    }
}

/* The connection has ended, which ends an answer without a length. */
static void finish_answer(struct odyn_conn *conn, bool is_orderly) {
    if (is_orderly) {
        (void)llhttp_finish(&conn->parser); /* complete_cb says more than its result. */
    }
    if (conn->is_complete) {
        conn->is_kept = false;
        take_answer(conn);
    } else {
        lose(conn, ERR(IO));
    }
}

/* All that was announced, or twice what there is. On error libuv reports ENOBUFS. */
static void alloc_cb(uv_handle_t *handle, size_t suggested, uv_buf_t *buf) {
    (void)suggested;
    const struct wire *wire = handle->data;
    struct odyn_conn *conn = wire->conn;
    const struct secret *room = room_of(&conn->answer);
    size_t need = conn->body_bytes + READ_BYTES_MIN;
    if (room->len - conn->body_len < READ_BYTES_MIN) {
        need = need > 2 * room->len ? need : 2 * room->len;
    }
    *buf = uv_buf_init(NULL, 0);
    if (room_grow(&conn->answer, need).err == E_OK) {
        room = room_of(&conn->answer);
        *buf =
            uv_buf_init((char *)room->ptr + conn->body_len, (unsigned)(room->len - conn->body_len));
    }
}

static void read_cb(uv_stream_t *stream, ssize_t got, const uv_buf_t *buf) {
    const struct wire *wire = stream->data;
    struct odyn_conn *conn = wire->conn;
    if (got == 0) {
        return;
    }
    size_t used = conn->body_len + (got > 0 ? (size_t)got : 0);
    conn->answer.used = used > conn->answer.used ? used : conn->answer.used;
    if (conn->state != WAITING) {
        drop_wire(conn); /* Closed while idle; or an answer that nobody asked for. */
    } else if (got > 0) {
        parse(conn, buf->base, (size_t)got);
    } else if (got == UV_ENOBUFS) {
        give_up(conn, ERR(NOMEM));
    } else {
        finish_answer(conn, got == UV_EOF);
    }
}

/* ---- Requests ---- */

static void written_cb(uv_write_t *write, int status) {
    struct wire *wire = write->data;
    wire->is_writing = false;
    if (wire->conn->wire != wire) {
        return;
    }
    if (status != 0) {
        lose(wire->conn, ERR(IO));
    }
}

/* IO when the connection took nothing of it. */
static RC send_request(struct odyn_conn *conn) {
    struct wire *wire = conn->wire;
    uv_buf_t buf = uv_buf_init((char *)(uintptr_t)conn->sending.ptr, (unsigned)conn->sending.len);
    int sent = uv_try_write((uv_stream_t *)&wire->tcp, &buf, 1);
    ENSURE(sent >= 0 || sent == UV_EAGAIN, IO);
    start_answer(conn);
    conn->state = WAITING;
    size_t taken = sent > 0 ? (size_t)sent : 0;
    if (taken == buf.len) {
        return OK;
    }
    buf = uv_buf_init(buf.base + taken, (unsigned)(buf.len - taken));
    wire->write.data = wire;
    wire->is_writing = true;
    ENSURE(uv_write(&wire->write, (uv_stream_t *)&wire->tcp, &buf, 1, written_cb) == 0, IO);
    return OK;
}

static void connected_cb(uv_connect_t *connect, int status) {
    const struct wire *wire = connect->data;
    struct odyn_conn *conn = wire->conn;
    if (conn->wire != wire) {
        return;
    }
    if (status != 0 || uv_read_start((uv_stream_t *)&conn->wire->tcp, alloc_cb, read_cb) != 0) {
        lose(conn, ERR(UNAVAILABLE));
        return;
    }
    struct rc rc = send_request(conn);
    if (rc.err != E_OK) {
        lose(conn, rc);
    }
}

static RC dial(struct odyn_conn *conn) {
    struct wire *wire = calloc(1, sizeof(*wire));
    ENSURE(wire != NULL, NOMEM);
    wire->conn = conn;
    wire->tcp.data = wire;
    wire->connect.data = wire;
    if (uv_tcp_init(conn->cfg.loop, &wire->tcp) != 0) {
        free(wire);
        return ERR(UNAVAILABLE);
    }
    conn->wire = wire;
    conn->wire_count++;
    conn->state = CONNECTING;
    const struct sockaddr *address = (const struct sockaddr *)&conn->cfg.address;
    if (uv_tcp_connect(&wire->connect, &wire->tcp, address, connected_cb) != 0 ||
        uv_tcp_nodelay(&wire->tcp, 1) != 0) {
        drop_wire(conn);
        return ERR(UNAVAILABLE);
    }
    return OK;
}

/* Whether the kept connection can be used. Asked of the kernel, because the loop may not have come to
 * what is there: its end, or bytes that nobody asked for and that would pass for the next answer. */
static bool is_alive(const struct odyn_conn *conn) {
    int fd = -1;
    char byte = 0;
    return conn->wire != NULL && uv_now(conn->cfg.loop) - conn->idle_since_ms <= KEPT_MS_MAX &&
           uv_fileno((const uv_handle_t *)&conn->wire->tcp, &fd) == 0 &&
           recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN;
}

RC odyn_conn_write(struct odyn_conn *conn, size_t bytes, struct writer *out) {
    TRY(room_grow(&conn->request, HEAD_BYTES + bytes));
    const struct secret *room = room_of(&conn->request);
    *out = (struct writer){ room->ptr + HEAD_BYTES, 0, room->len - HEAD_BYTES };
    return OK;
}

/* The head, right before the body. */
static void write_head(struct odyn_conn *conn) {
    char head[HEAD_BYTES];
    const struct odyn_conn_call *call = &conn->call;
    int len = call->body_len == 0
                  ? snprintf(head, sizeof(head), "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", call->path,
                             conn->cfg.host)
                  : snprintf(head, sizeof(head),
                             "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\n"
                             "Content-Length: %zu\r\n\r\n",
                             call->path, conn->cfg.host, call->body_len);
    ASSERT(len > 0 && (size_t)len < sizeof(head));
    uint8_t *at = room_of(&conn->request)->ptr + HEAD_BYTES - len;
    memcpy(at, head, (size_t)len);
    conn->sending = (struct span){ at, (size_t)len + call->body_len };
    conn->request.used = HEAD_BYTES + call->body_len;
}

RC odyn_conn_call(struct odyn_conn *conn, const struct odyn_conn_call *call) {
    ASSERT(conn->state == IDLE);
    conn->call = *call;
    conn->was_repeated = false;
    write_head(conn);
    if (is_alive(conn) && send_request(conn).err == E_OK) {
        return OK;
    }
    drop_wire(conn);
    return dial(conn);
}

void odyn_conn_forget(struct odyn_conn *conn) {
    if (conn->state == CONNECTING || conn->state == WAITING) {
        drop_wire(conn);
    }
    conn->state = IDLE;
    room_wipe(&conn->request);
    forget_answer(conn);
}

/* ---- Life ---- */

RC odyn_conn_init(struct odyn_conn **out, const struct odyn_conn_cfg *cfg) {
    *out = NULL;
    struct odyn_conn *conn = calloc(1, sizeof(*conn));
    ENSURE(conn != NULL, NOMEM);
    conn->cfg = *cfg;
    struct rc rc = secret_init(&conn->request.own, ROOM_BYTES);
    if (rc.err == E_OK) {
        rc = secret_init(&conn->answer.own, ROOM_BYTES);
    }
    if (rc.err != E_OK) {
        secret_close(&conn->request.own);
        free(conn);
        return rc;
    }
    *out = conn;
    return OK;
}

void odyn_conn_close(struct odyn_conn **conn, void *closed_ctx, void (*closed_cb)(void *)) {
    struct odyn_conn *closing = *conn;
    *conn = NULL;
    closing->is_closed = true;
    closing->closed_cb = closed_cb;
    closing->closed_ctx = closed_ctx;
    drop_wire(closing);
    free_if_done(closing);
}

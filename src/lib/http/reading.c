/* SPDX-License-Identifier: Apache-2.0 */
/* Reads requests from a connection: validates the lines, passes them to llhttp, and buffers head
 * and body within a memory budget. */
#include "http/reading.h"

#include "http/exchange.h"

/* A chunk of one byte needs five bytes of framing. */
#define FRAMING_PER_BYTE_MAX 8U
#define SMALL_BODY_BYTES ((size_t)64 * 1024)

static struct http_reading *reading_of(const llhttp_t *parser) {
    return parser->data;
}

/* llhttp resets these flags at the end of the message. */
static int head_cb(llhttp_t *parser) {
    struct http_reading *r = reading_of(parser);
    r->keeps_alive = llhttp_should_keep_alive(parser) != 0;
    r->is_upgrade = parser->upgrade != 0;
    return 0;
}

static int chunk_cb(llhttp_t *parser) {
    reading_of(parser)->has_chunk = true;
    return 0;
}

static int message_cb(llhttp_t *parser) {
    reading_of(parser)->is_over = true;
    return 0;
}

static const llhttp_settings_t settings = {
    .on_headers_complete = head_cb,
    .on_chunk_header = chunk_cb,
    .on_message_complete = message_cb,
};

static void start_request(struct http_reading *r) {
    struct net_budget *budget = r->budget;
    *r = (struct http_reading){ .budget = budget };
    llhttp_init(&r->parser, HTTP_REQUEST, &settings);
    r->parser.data = r;
}

void http_reading_init(struct http_reading *r, struct net_budget *budget) {
    r->budget = budget;
    start_request(r);
}

void http_reading_next(struct http_reading *r) {
    net_buffer_close(&r->text, r->budget);
    net_buffer_close(&r->body, r->budget);
    start_request(r);
}

static enum http_read refuse(struct http_reading *r, unsigned code, const char *why) {
    r->refusal = (struct http_refusal){ .code = code, .why = why };
    return HTTP_READ_FAULT;
}

static enum http_read refuse_parsed(struct http_reading *r) {
    return refuse(
        r, 400, r->is_in_body ? "the chunks of the body are malformed" : "the request is not HTTP");
}

/* An upgrade is not an error: the caller decides later whether to switch protocols. */
static bool parse(struct http_reading *r, struct span bytes) {
    llhttp_errno_t error = llhttp_execute(&r->parser, (const char *)bytes.ptr, bytes.len);
    return error == HPE_OK || error == HPE_PAUSED_UPGRADE;
}

/* Passes each tab as a space. HTTP allows both around a field's value, but llhttp refuses a tab after
 * Content-Length or Transfer-Encoding, and misses a "close" that a tab follows. */
static bool parse_head(struct http_reading *r, struct span text) {
    ASSERT(text.ptr != NULL); /* A complete head is never empty. */
    const uint8_t *tab = NULL;
    while ((tab = memchr(text.ptr, '\t', text.len)) != NULL) {
        const size_t len = (size_t)(tab - text.ptr);
        if (!parse(r, (struct span){ text.ptr, len }) || !parse(r, SPAN_LIT(" "))) {
            return false;
        }
        text = (struct span){ tab + 1, text.len - len - 1 };
    }
    return parse(r, text);
}

/* The platform's runtime treats "out of sync" as a transient error
 * (docs/platform/http-api.md). */
#define NO_MEMORY \
    "this node is out of sync with its callers: it has no memory for more requests; try again"

static enum http_read keep(struct http_reading *r, struct net_buffer *to, struct span bytes) {
    if (net_buffer_append(to, bytes, r->budget).err != E_OK) {
        return refuse(r, 503, NO_MEMORY);
    }
    return HTTP_READ_MORE;
}

/* Large bodies may use only three quarters of the budget, because unauthenticated clients can
 * send them. */
static bool has_budget_for_body(const struct http_reading *r) {
    size_t used = atomic_load_explicit(&r->budget->used_bytes, memory_order_relaxed);
    return r->body.len <= SMALL_BODY_BYTES || used <= r->budget->bytes_max / 4 * 3;
}

/* ---- The head ---- */

static enum http_read begin_data(struct http_reading *r, uint64_t len) {
    if (len > HTTP_DROPPED_BYTES_MAX - r->body_len) {
        return refuse(r, 413, "the body is too large");
    }
    r->data_left = (size_t)len;
    r->body_len += (size_t)len;
    if (http_reading_is_too_big(r)) {
        net_buffer_close(&r->body, r->budget);
    }
    return HTTP_READ_MORE;
}

static enum http_read end_head(struct http_reading *r) {
    struct span text = net_buffer_span(&r->text);
    r->refusal = http_head_read(&r->head, text);
    if (r->refusal.code != 0) {
        return HTTP_READ_FAULT;
    }
    if (!parse_head(r, text)) {
        return refuse_parsed(r);
    }
    if (r->is_over) {
        return HTTP_READ_ALL;
    }
    r->is_in_body = true;
    r->lines.at = HTTP_LINE_CHUNK_SIZE;
    r->body_bytes_max = HTTP_DROPPED_BYTES_MAX;
    if (!r->head.has_coding && begin_data(r, r->parser.content_length) == HTTP_READ_FAULT) {
        return HTTP_READ_FAULT;
    }
    return HTTP_READ_HEAD;
}

static const char *take_head_byte(struct http_reading *r, uint8_t byte) {
    bool was_in_target = r->lines.at == HTTP_LINE_TARGET;
    const char *fault = http_lines_take(&r->lines, byte);
    r->target_len += was_in_target && r->lines.at == HTTP_LINE_TARGET ? 1 : 0;
    return fault;
}

static enum http_read take_head(struct http_reading *r, struct reader *in) {
    size_t left = HTTP_HEAD_BYTES_MAX - r->text.len;
    size_t len = 0;
    const char *fault = NULL;
    while (len < in->len && len < left && r->lines.at != HTTP_LINE_OVER && fault == NULL &&
           r->target_len <= HTTP_TARGET_BYTES_MAX) {
        fault = take_head_byte(r, in->ptr[len]);
        len++;
    }
    struct span taken = { in->ptr, len };
    *in = (struct reader){ in->ptr + len, in->len - len };
    if (fault != NULL) {
        return refuse(r, 400, fault);
    }
    if (r->target_len > HTTP_TARGET_BYTES_MAX) {
        return refuse(r, 414, "the request target must have at most 4096 bytes");
    }
    if (keep(r, &r->text, taken) == HTTP_READ_FAULT) {
        return HTTP_READ_FAULT;
    }
    if (r->lines.at == HTTP_LINE_OVER) {
        return end_head(r);
    }
    return len < left ? HTTP_READ_MORE
                      : refuse(r, 431, "request line and headers must have at most 8192 bytes");
}

/* ---- The body ---- */

static enum http_read take_data(struct http_reading *r, struct reader *in) {
    struct span data = { in->ptr, in->len < r->data_left ? in->len : r->data_left };
    *in = (struct reader){ in->ptr + data.len, in->len - data.len };
    r->data_left -= data.len;
    if (!parse(r, data)) {
        return refuse_parsed(r);
    }
    if (!http_reading_is_too_big(r) && !has_budget_for_body(r)) {
        return refuse(r, 503, NO_MEMORY);
    }
    if (!http_reading_is_too_big(r) && keep(r, &r->body, data) == HTTP_READ_FAULT) {
        return HTTP_READ_FAULT;
    }
    return r->is_over ? HTTP_READ_ALL : HTTP_READ_MORE;
}

static enum http_read begin_chunk(struct http_reading *r) {
    r->has_chunk = false;
    if (r->parser.content_length == 0) {
        r->lines.at = HTTP_LINE_FIELD; /* The trailer is validated and ignored. */
        return HTTP_READ_MORE;
    }
    return begin_data(r, r->parser.content_length);
}

static enum http_read take_framing(struct http_reading *r, struct reader *in) {
    struct span byte = { in->ptr, 1 };
    *in = (struct reader){ in->ptr + 1, in->len - 1 };
    const char *fault = http_lines_take(&r->lines, byte.ptr[0]);
    if (fault != NULL) {
        return refuse(r, 400, fault);
    }
    r->framing_bytes++;
    if (r->framing_bytes > HTTP_HEAD_BYTES_MAX + FRAMING_PER_BYTE_MAX * r->body_len) {
        return refuse(r, 400, "the body's chunks have more framing than data");
    }
    if (!parse(r, byte)) {
        return refuse_parsed(r);
    }
    if (r->has_chunk) {
        return begin_chunk(r);
    }
    return r->is_over ? HTTP_READ_ALL : HTTP_READ_MORE;
}

enum http_read http_reading_take(struct http_reading *r, struct reader *in) {
    enum http_read event = HTTP_READ_MORE;
    while (in->len > 0 && event == HTTP_READ_MORE) {
        if (!r->is_in_body) {
            event = take_head(r, in);
        } else if (r->data_left > 0) {
            event = take_data(r, in);
        } else {
            event = take_framing(r, in);
        }
    }
    return event;
}

void http_reading_want(struct http_reading *r, size_t bytes_max) {
    r->body_bytes_max = bytes_max;
}

bool http_reading_is_too_big(const struct http_reading *r) {
    return r->body_len > r->body_bytes_max;
}

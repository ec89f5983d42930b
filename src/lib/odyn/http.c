/* SPDX-License-Identifier: Apache-2.0 */
/* The framing of an HTTP/1.1 response: Content-Length, chunks, or a closed connection. See http.h. */
#include "odyn/http.h"

#include "base/text.h"
#include "net/head.h"

#define FRAMING_BYTES_MAX 16384

/* Reads a line and drops its CRLF. AGAIN if it is incomplete. */
static RC read_line(struct reader *in, size_t len_max, struct span *line) {
    const uint8_t *end = in->len == 0 ? NULL : memchr(in->ptr, '\n', in->len);
    const size_t len = end == NULL ? in->len : (size_t)(end - in->ptr) + 1;
    ENSURE(len <= len_max, TOO_BIG);
    ENSURE(end != NULL, AGAIN);
    TRY(read_span(in, len, line));
    ENSURE(len >= 2 && line->ptr[len - 2] == '\r', MALFORMED);
    line->len -= 2;
    return OK;
}

/* Refuses ambiguous framing: two lengths, or a length together with chunks. */
static RC read_field(struct odyn_http *http, struct span line) {
    const uint8_t *colon = memchr(line.ptr, ':', line.len);
    ENSURE(colon != NULL, MALFORMED);
    const struct span name = { line.ptr, (size_t)(colon - line.ptr) };
    const struct span value = text_trim((struct span){ colon + 1, line.len - name.len - 1 });
    ENSURE(name.len > 0 && text_trim(name).len == name.len, MALFORMED);
    if (text_is(name, "content-length")) {
        uint64_t len = 0;
        ENSURE(!http->has_length && !http->is_chunked, MALFORMED);
        ENSURE(bytes_parse_decimal(value, SIZE_MAX, &len).err == E_OK, MALFORMED);
        http->has_length = true;
        http->missing_len = (size_t)len;
    } else if (text_is(name, "transfer-encoding")) {
        ENSURE(!http->has_length && !http->is_chunked && text_is(value, "chunked"), MALFORMED);
        http->is_chunked = true;
    } else if (text_is(name, "connection") && text_find(value, "close").len > 0) {
        http->is_reusable = false;
    }
    return OK;
}

static RC read_head(struct odyn_http *http, struct reader *in) {
    struct net_head head = { 0 };
    struct status why; /* The caller words the error itself. */
    struct span line = SPAN_EMPTY;
    /* Another protocol's greeting is refused at once: the end of a head would never follow it. */
    const struct span start = { in->ptr, in->len < 5 ? in->len : 5 };
    ENSURE(span_has_prefix(SPAN_LIT("HTTP/"), start), MALFORMED);
    TRY(net_head_read((struct span){ in->ptr, in->len }, &head, &why));
    TRY(read_line(in, head.len, &line));
    http->status = head.code;
    /* An interim response (1xx) counts as the response: no request here asks for one. */
    http->is_reusable = span_has_prefix(line, SPAN_LIT("HTTP/1.1")) && head.code >= 200;
    TRY(read_line(in, head.len, &line));
    while (line.len > 0) {
        TRY(read_field(http, line));
        TRY(read_line(in, head.len, &line));
    }
    ENSURE(http->missing_len <= http->body_bytes_max, TOO_BIG);
    if (head.code < 200 || head.code == 204 || head.code == 304) {
        http->state = ODYN_HTTP_DONE; /* These never have a body. */
    } else if (http->is_chunked) {
        http->state = ODYN_HTTP_CHUNK_SIZE;
    } else {
        http->state = http->has_length ? ODYN_HTTP_DATA : ODYN_HTTP_UNTIL_CLOSE;
    }
    return OK;
}

/* Appends len bytes of input to the body, which lies before the input in the same buffer. */
static RC move_data(struct odyn_http *http, struct reader *in, size_t len, uint8_t *body) {
    struct span data = SPAN_EMPTY;
    ENSURE(len <= http->body_bytes_max - http->body_len, TOO_BIG);
    TRY(read_span(in, len, &data));
    memmove(body + http->body_len, data.ptr, len);
    http->body_len += len;
    return OK;
}

static RC read_data(struct odyn_http *http, struct reader *in, uint8_t *body) {
    const size_t len = in->len < http->missing_len ? in->len : http->missing_len;
    TRY(move_data(http, in, len, body));
    http->missing_len -= len;
    ENSURE(http->missing_len == 0, AGAIN);
    http->state = http->is_chunked ? ODYN_HTTP_CHUNK_END : ODYN_HTTP_DONE;
    return OK;
}

/* Reads hex digits. Extensions after a ';' are ignored. */
static RC read_chunk_size(struct odyn_http *http, struct span line) {
    static const char digits[] = "0123456789abcdef";
    size_t len = 0;
    ENSURE(line.len > 0 && line.ptr[0] != ';', MALFORMED);
    for (size_t i = 0; i < line.len && line.ptr[i] != ';'; i++) {
        const char *digit = strchr(digits, line.ptr[i] | 0x20);
        ENSURE(line.ptr[i] >= '0' && digit != NULL, MALFORMED);
        len = 16 * len + (size_t)(digit - digits);
        ENSURE(len <= http->body_bytes_max - http->body_len, TOO_BIG);
    }
    http->missing_len = len;
    http->state = len > 0 ? ODYN_HTTP_DATA : ODYN_HTTP_TRAILER;
    return OK;
}

/* Reads one line of a chunked body that is not data. */
static RC read_framing(struct odyn_http *http, struct reader *in) {
    struct span line = SPAN_EMPTY;
    TRY(read_line(in, FRAMING_BYTES_MAX - http->framing_len, &line));
    http->framing_len += line.len + 2;
    if (http->state == ODYN_HTTP_CHUNK_SIZE) {
        return read_chunk_size(http, line);
    }
    if (http->state == ODYN_HTTP_CHUNK_END) {
        ENSURE(line.len == 0, MALFORMED);
        http->state = ODYN_HTTP_CHUNK_SIZE;
    } else if (line.len == 0) {
        http->state = ODYN_HTTP_DONE;
    }
    return OK;
}

static RC step(struct odyn_http *http, struct reader *in, uint8_t *body) {
    switch (http->state) {
    case ODYN_HTTP_HEAD:
        return read_head(http, in);
    case ODYN_HTTP_UNTIL_CLOSE:
        TRY(move_data(http, in, in->len, body));
        return ERR(AGAIN);
    case ODYN_HTTP_DATA:
        return read_data(http, in, body);
    case ODYN_HTTP_CHUNK_END:
    case ODYN_HTTP_CHUNK_SIZE:
    case ODYN_HTTP_TRAILER:
        return read_framing(http, in);
    case ODYN_HTTP_DONE:
        break;
    }
    return OK;
}

RC odyn_http_parse(struct odyn_http *http, struct writer *buffer) {
    struct reader in = { buffer->ptr + http->body_len, buffer->len - http->body_len };
    struct rc rc = OK;
    while (rc.err == E_OK && http->state != ODYN_HTTP_DONE) {
        rc = step(http, &in, buffer->ptr);
    }
    memmove(buffer->ptr + http->body_len, in.ptr, in.len);
    buffer->len = http->body_len + in.len;
    if (rc.err == E_OK && in.len > 0) {
        http->is_reusable = false; /* Odyn sent more than one response. */
    }
    return rc;
}

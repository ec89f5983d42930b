/* SPDX-License-Identifier: Apache-2.0 */
/* Splits a request head into target and header fields, and refuses heads whose body length is
 * ambiguous. */
#include "http/head.h"

#define REFUSED(status, text) ((struct http_refusal){ .code = (status), .why = (text) })
#define FINE ((struct http_refusal){ 0 })

static uint8_t lower(uint8_t c) {
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c | 0x20) : c;
}

static bool has_prefix(struct span text, const char *want) {
    size_t len = strlen(want);
    for (size_t i = 0; i < len && len <= text.len; i++) {
        if (lower(text.ptr[i]) != lower((uint8_t)want[i])) {
            return false;
        }
    }
    return len <= text.len;
}

bool http_text_is(struct span text, const char *want) {
    return text.len == strlen(want) && has_prefix(text, want);
}

/* Consumes and returns the input before `end`, and skips `end`. Consumes everything if `end`
 * does not occur. */
static struct span take_until(struct reader *in, uint8_t end) {
    const uint8_t *at = in->len == 0 ? NULL : memchr(in->ptr, end, in->len);
    size_t len = at == NULL ? in->len : (size_t)(at - in->ptr);
    struct span taken = { in->ptr, len };
    size_t used = at == NULL ? len : len + 1;
    *in = (struct reader){ in->ptr + used, in->len - used };
    return taken;
}

struct span http_text_trim(struct span s) {
    while (s.len > 0 && (s.ptr[0] == ' ' || s.ptr[0] == '\t')) {
        s = (struct span){ s.ptr + 1, s.len - 1 };
    }
    while (s.len > 0 && (s.ptr[s.len - 1] == ' ' || s.ptr[s.len - 1] == '\t')) {
        s.len--;
    }
    return s;
}

bool http_field_next(struct reader *lines, struct span *name, struct span *value) {
    struct span line = take_until(lines, '\r');
    if (line.len == 0) {
        return false;
    }
    if (lines->len > 0) {
        *lines = (struct reader){ lines->ptr + 1, lines->len - 1 }; /* Its LF. */
    }
    struct reader rest = { line.ptr, line.len };
    *name = take_until(&rest, ':');
    *value = http_text_trim((struct span){ rest.ptr, rest.len });
    return true;
}

static void read_target(struct http_head *head) {
    struct reader at = { head->target.ptr, head->target.len };
    if (has_prefix(head->target, "http://") || has_prefix(head->target, "https://")) {
        (void)take_until(&at, '/');
        (void)take_until(&at, '/');
        while (at.len > 0 && at.ptr[0] != '/' && at.ptr[0] != '?') { /* The authority. */
            at = (struct reader){ at.ptr + 1, at.len - 1 };
        }
        if (at.len == 0 || at.ptr[0] == '?') {
            head->path = SPAN_LIT("/");
        }
    }
    head->has_query = at.len > 0 && memchr(at.ptr, '?', at.len) != NULL;
    struct span path = take_until(&at, '?');
    head->query = (struct span){ at.ptr, at.len };
    if (path.len > 0 && path.ptr[0] == '/') {
        head->path = path;
    }
    if (memchr(head->target.ptr, '#', head->target.len) != NULL) {
        head->path = SPAN_EMPTY; /* A fragment is never sent. */
    }
}

static struct span last_of_list(struct span list) {
    struct reader at = { list.ptr, list.len };
    struct span last = SPAN_EMPTY;
    while (at.len > 0) {
        last = take_until(&at, ',');
    }
    return http_text_trim(last);
}

/* The headers that decide where the body ends, and so where the next request begins. */
struct framing {
    unsigned host_count;
    unsigned length_count;
    unsigned coding_count;
    struct span length;
    struct span coding;
};

static struct http_refusal judge(const struct framing *framing, bool is_1_0) {
    if (framing->host_count > 1 || (framing->host_count == 0 && !is_1_0)) {
        return REFUSED(400, "a request must have exactly one Host header");
    }
    if (framing->length_count > 1 || framing->coding_count > 1) {
        return REFUSED(400, "the length of the body is given more than once");
    }
    if (framing->length_count > 0 && framing->coding_count > 0) {
        return REFUSED(400, "Content-Length and Transfer-Encoding must not both be present");
    }
    uint64_t length = 0;
    if (framing->length_count > 0 &&
        bytes_parse_decimal(framing->length, UINT64_MAX, &length).err != E_OK) {
        return REFUSED(400, "the length of the body is not a number");
    }
    if (framing->coding_count > 0 && !http_text_is(framing->coding, "chunked")) {
        return REFUSED(501, "the only supported transfer coding is chunked");
    }
    if (framing->coding_count > 0 && is_1_0) {
        return REFUSED(400, "HTTP/1.0 does not support chunked bodies");
    }
    return FINE;
}

static struct http_refusal read_fields(struct http_head *head) {
    struct framing framing = { 0 };
    struct reader lines = { head->fields.ptr, head->fields.len };
    struct span name = SPAN_EMPTY;
    struct span value = SPAN_EMPTY;
    while (http_field_next(&lines, &name, &value)) {
        if (http_text_is(name, "host")) {
            framing.host_count++;
        } else if (http_text_is(name, "content-length")) {
            framing.length_count++;
            framing.length = value;
        } else if (http_text_is(name, "transfer-encoding")) {
            framing.coding_count++;
            framing.coding = value;
        } else if (http_text_is(name, "x-forwarded-for")) {
            head->address = last_of_list(value);
        } else if (http_text_is(name, "expect")) {
            if (!http_text_is(value, "100-continue")) {
                return REFUSED(417, "the only supported Expect value is 100-continue");
            }
            head->expects_continue = true;
        }
    }
    head->has_coding = framing.coding_count > 0;
    return judge(&framing, head->is_1_0);
}

struct http_refusal http_head_read(struct http_head *out, struct span text) {
    *out = (struct http_head){ 0 };
    while (text.len > 0 && (text.ptr[0] == '\r' || text.ptr[0] == '\n')) {
        text = (struct span){ text.ptr + 1, text.len - 1 };
    }
    struct reader at = { text.ptr, text.len };
    struct span first = take_until(&at, '\n');
    out->fields = (struct span){ at.ptr, at.len };
    struct reader line = { first.ptr, first.len - 1 }; /* Without its CR. */
    (void)take_until(&line, ' ');
    out->target = take_until(&line, ' ');
    struct span version = { line.ptr, line.len };
    out->is_1_0 = span_equal(version, SPAN_LIT("HTTP/1.0"));
    if (!out->is_1_0 && !span_equal(version, SPAN_LIT("HTTP/1.1"))) {
        return REFUSED(505, "the version must be HTTP/1.0 or HTTP/1.1");
    }
    read_target(out);
    return read_fields(out);
}

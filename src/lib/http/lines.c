/* SPDX-License-Identifier: Apache-2.0 */
/* A state machine that validates the lines of a request byte by byte. */
#include "http/lines.h"

/* For each state: whether a line may end there, and the state after the line feed. */
static const struct {
    bool may_end;
    enum http_line next;
} ends[] = {
    [HTTP_LINE_BEFORE] = { true, HTTP_LINE_BEFORE },
    [HTTP_LINE_METHOD] = { false, HTTP_LINE_BEFORE },
    [HTTP_LINE_TARGET] = { true, HTTP_LINE_FIELD }, /* HTTP/0.9, which is refused later. */
    [HTTP_LINE_VERSION] = { true, HTTP_LINE_FIELD },
    [HTTP_LINE_FIELD] = { true, HTTP_LINE_OVER },
    [HTTP_LINE_NAME] = { false, HTTP_LINE_BEFORE },
    [HTTP_LINE_VALUE] = { true, HTTP_LINE_FIELD },
    [HTTP_LINE_CHUNK_SIZE] = { true, HTTP_LINE_CHUNK_END }, /* Or the trailer, if the size was 0. */
    [HTTP_LINE_CHUNK_END] = { true, HTTP_LINE_CHUNK_SIZE },
    [HTTP_LINE_OVER] = { false, HTTP_LINE_OVER },
};

static const char *take_line_end(struct http_lines *lines, uint8_t byte) {
    if (!lines->is_after_cr) {
        lines->is_after_cr = byte == '\r';
        return lines->is_after_cr ? NULL : "a line must end with CR and LF";
    }
    if (byte != '\n') {
        return "a CR must be followed by LF";
    }
    if (!ends[lines->at].may_end) {
        return "a line of the request ends too early";
    }
    lines->is_after_cr = false;
    lines->at = ends[lines->at].next;
    return NULL;
}

static const char *take_space(struct http_lines *lines, uint8_t byte) {
    switch (lines->at) {
    case HTTP_LINE_METHOD:
    case HTTP_LINE_TARGET:
        lines->at = lines->at == HTTP_LINE_METHOD ? HTTP_LINE_TARGET : HTTP_LINE_VERSION;
        return byte == ' ' ? NULL : "the request is not HTTP";
    case HTTP_LINE_VALUE:
        return NULL;
    case HTTP_LINE_FIELD:
        return "a header field must not be continued on the next line";
    case HTTP_LINE_NAME:
        return "there must be no space before a header field's colon";
    case HTTP_LINE_CHUNK_SIZE:
    case HTTP_LINE_CHUNK_END:
        return "the chunks of the body are malformed";
    case HTTP_LINE_BEFORE:
    case HTTP_LINE_VERSION:
    case HTTP_LINE_OVER:
        break;
    }
    return "the request is not HTTP";
}

static const char *take_visible(struct http_lines *lines, uint8_t byte) {
    switch (lines->at) {
    case HTTP_LINE_BEFORE:
        lines->at = HTTP_LINE_METHOD;
        return NULL;
    case HTTP_LINE_FIELD:
    case HTTP_LINE_NAME:
        if (byte == ':') {
            bool has_name = lines->at == HTTP_LINE_NAME;
            lines->at = HTTP_LINE_VALUE;
            return has_name ? NULL : "a header field must have a name";
        }
        lines->at = HTTP_LINE_NAME;
        return NULL;
    case HTTP_LINE_METHOD:
    case HTTP_LINE_TARGET:
    case HTTP_LINE_VERSION:
    case HTTP_LINE_VALUE:
    case HTTP_LINE_CHUNK_SIZE:
        return NULL;
    case HTTP_LINE_CHUNK_END:
    case HTTP_LINE_OVER:
        break;
    }
    return "the chunks of the body are malformed";
}

const char *http_lines_take(struct http_lines *lines, uint8_t byte) {
    if (lines->is_after_cr || byte == '\r' || byte == '\n') {
        return take_line_end(lines, byte);
    }
    if (byte == ' ' || byte == '\t') {
        return take_space(lines, byte);
    }
    if (byte < ' ' || byte == 0x7f || (byte > 0x7f && lines->at != HTTP_LINE_VALUE)) {
        return "the request is not HTTP";
    }
    return take_visible(lines, byte);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Validates the lines of a request byte by byte: its head, and the framing of a chunked body.
 * They must follow RFC 9112 strictly before llhttp sees them. A reverse proxy parses the same
 * bytes, and input that two parsers could read differently allows request smuggling. Pure. */
#pragma once

#include "base/bytes.h"

enum http_line {
    HTTP_LINE_BEFORE, /* Before a request. Empty lines may come first. */
    HTTP_LINE_METHOD,
    HTTP_LINE_TARGET,
    HTTP_LINE_VERSION,
    HTTP_LINE_FIELD, /* The start of a field, or the empty line after the last. */
    HTTP_LINE_NAME,
    HTTP_LINE_VALUE,
    HTTP_LINE_CHUNK_SIZE,
    HTTP_LINE_CHUNK_END, /* The empty line after a chunk's data. */
    HTTP_LINE_OVER,      /* The previous byte ended the head or the last chunk. */
};

/* Embedded; zero is the state before a request. */
struct http_lines {
    enum http_line at;
    bool is_after_cr;
};

/* Consumes the next byte. Returns NULL if it is valid, otherwise an error message. */
const char *http_lines_take(struct http_lines *lines, uint8_t byte);

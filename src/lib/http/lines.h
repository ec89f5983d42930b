/* SPDX-License-Identifier: Apache-2.0 */
/* The lines of a request, byte by byte: its head, and what frames the chunks of its body. They are
 * held to the letter of RFC 9112 before llhttp sees them, because a proxy in front reads the same
 * bytes: where two readers may differ, nobody reads on. Pure. */
#pragma once

#include "base/bytes.h"

enum http_line {
    HTTP_LINE_BEFORE, /* A request. Empty lines may come first. */
    HTTP_LINE_METHOD,
    HTTP_LINE_TARGET,
    HTTP_LINE_VERSION,
    HTTP_LINE_FIELD, /* The start of a field, or the empty line after the last. */
    HTTP_LINE_NAME,
    HTTP_LINE_VALUE,
    HTTP_LINE_CHUNK_SIZE,
    HTTP_LINE_CHUNK_END, /* The empty line after a chunk's data. */
    HTTP_LINE_OVER,      /* The head, or the chunks, ended with the byte before. */
};

/* Embedded; zero is before a request. */
struct http_lines {
    enum http_line at;
    bool is_after_cr;
};

/* Takes the next byte. Gives NULL, or a sentence that says what is wrong with it. */
const char *http_lines_take(struct http_lines *lines, uint8_t byte);

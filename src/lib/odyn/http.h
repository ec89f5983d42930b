/* SPDX-License-Identifier: Apache-2.0 */
/* Parses one HTTP/1.1 response (RFC 9112) in place, as it arrives. Internal to this module. No I/O.
 *
 * The body may be a secret, so it never leaves the caller's buffer. This rules out libcurl, which
 * frees its buffers without wiping them. llhttp would be one more dependency of libnovakms. */
#pragma once

#include "base/bytes.h"

enum odyn_http_state {
    ODYN_HTTP_HEAD,
    ODYN_HTTP_UNTIL_CLOSE, /* The body has no length and ends when the connection closes. */
    ODYN_HTTP_DATA,        /* A body with a length, or one chunk. */
    ODYN_HTTP_CHUNK_END,
    ODYN_HTTP_CHUNK_SIZE,
    ODYN_HTTP_TRAILER,
    ODYN_HTTP_DONE,
};

/* Set body_bytes_max and zero the rest. */
struct odyn_http {
    size_t body_bytes_max;
    enum odyn_http_state state;
    unsigned status;
    size_t body_len;    /* Received so far. */
    size_t missing_len; /* Announced but not yet received. */
    size_t framing_len; /* Of chunk sizes and trailers. */
    bool has_length;
    bool is_chunked;
    bool is_reusable; /* The connection can carry another request after this response. */
};

/* Continues parsing after the caller has appended received bytes to *buffer. Moves the body to the
 * start of the buffer, followed by any input that is still unparsed, and reduces buffer->len to match.
 * Returns OK when the response is complete and AGAIN when it needs more input. Errors: MALFORMED,
 * TOO_BIG. */
RC odyn_http_parse(struct odyn_http *http, struct writer *buffer);

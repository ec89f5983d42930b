/* SPDX-License-Identifier: Apache-2.0 */
/* Parses a request head (request line and headers) whose lines http/lines.h has validated. All
 * spans point into the head's text. Pure. Any thread. */
#pragma once

#include "base/bytes.h"

/* Why a request is refused: an HTTP status and a fixed message. */
struct http_refusal {
    unsigned code; /* 0: it is not refused. */
    const char *why;
    bool is_text; /* Send the message as plain text, not in JSON. */
};

struct http_head {
    struct span target;
    struct span path; /* Empty when the target has none: "*", or CONNECT's. */
    struct span query;
    bool has_query;
    struct span fields;    /* The header lines. */
    struct span address;   /* The last entry of X-Forwarded-For. */
    bool is_1_0;           /* Otherwise HTTP/1.1. */
    bool has_coding;       /* The body is chunked. */
    bool expects_continue; /* The client waits for "100 Continue" before it sends the body. */
};

/* Parses a complete head. Refuses versions other than 1.0 and 1.1, and an ambiguous body length. */
struct http_refusal http_head_read(struct http_head *out, struct span text);

/* Consumes the next header from lines, and trims its value. Returns false after the last header. */
bool http_field_next(struct reader *lines, struct span *name, struct span *value);
/* Returns true if text equals want, ignoring the case of ASCII letters. */
bool http_text_is(struct span text, const char *want);
/* Returns s without leading and trailing spaces and tabs. */
struct span http_text_trim(struct span s);

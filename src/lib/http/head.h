/* SPDX-License-Identifier: Apache-2.0 */
/* A request's head as text. Its lines have passed http/lines.h; everything lent points into it. */
#pragma once

#include "base/bytes.h"

/* Why a request is not served: a status code and a sentence of ours. */
struct http_refusal {
    unsigned code; /* 0: it is. */
    const char *why;
    bool is_text; /* Answered as it is, not in JSON. */
};

struct http_head {
    struct span target;
    struct span path; /* Empty when the target has none: "*", or CONNECT's. */
    struct span query;
    bool has_query;
    struct span fields;    /* Their lines. */
    struct span address;   /* The last of X-Forwarded-For. */
    bool is_1_0;           /* Else 1.1. */
    bool has_coding;       /* The body comes in chunks. */
    bool expects_continue; /* "100 Continue" before it sends the body. */
};

/* Reads the whole head. Refuses other versions, and a body whose end is not certain. */
struct http_refusal http_head_read(struct http_head *out, struct span text);

/* Takes the next field from lines. False at their end. Values are trimmed. */
bool http_field_next(struct reader *lines, struct span *name, struct span *value);
/* Whether they are equal, but for the case of ASCII letters. */
bool http_text_is(struct span text, const char *want);
/* Without the spaces and tabs around it. */
struct span http_text_trim(struct span s);

/* SPDX-License-Identifier: Apache-2.0 */
/* One request after the other, as a connection's bytes bring them. How the bytes are cut into
 * packets changes nothing: lines are judged byte by byte, llhttp gets each of them whole, and
 * everything about a body is decided by its framing. One owner thread. */
#pragma once

#include <llhttp.h>

#include "http/head.h"
#include "http/lines.h"
#include "net/buffer.h"

/* A body that nobody wants is read to its end when it has at most so many bytes: only then a client
 * that is still sending sees its answer for certain. */
#define HTTP_DROPPED_BYTES_MAX ((size_t)8 * 1024 * 1024)

enum http_read {
    HTTP_READ_MORE,  /* All input was taken. */
    HTTP_READ_HEAD,  /* A body follows: say how much of it is wanted, with http_reading_want. */
    HTTP_READ_ALL,   /* The request is complete; with its head when it has no body. */
    HTTP_READ_FAULT, /* See refusal. Nothing after it can be read. */
};

/* Embedded; see http_reading_init. */
struct http_reading {
    llhttp_t parser;
    struct http_lines lines;
    struct http_head head;
    struct http_refusal refusal;
    struct net_budget *budget;
    struct net_buffer text; /* The head's. */
    struct net_buffer body;
    size_t target_len;
    size_t body_bytes_max;
    size_t body_len;      /* Announced so far, kept or dropped. */
    size_t data_left;     /* Of the body, or of its chunk under way. */
    size_t framing_bytes; /* Chunks' sizes and line ends, and trailers. */
    bool keeps_alive;     /* The connection may serve another request. */
    bool is_upgrade;
    bool is_in_body;
    bool has_chunk; /* llhttp has read a chunk's size. */
    bool is_over;   /* llhttp has seen the end. */
};

/* Lends budget. What it has taken goes with http_reading_next. */
void http_reading_init(struct http_reading *r, struct net_budget *budget);
/* Wipes and frees, and is ready for the next request. */
void http_reading_next(struct http_reading *r);

/* Takes input up to the next event. */
enum http_read http_reading_take(struct http_reading *r, struct reader *in);
/* Of the body that follows: more than bytes_max is dropped, and all of it then. */
void http_reading_want(struct http_reading *r, size_t bytes_max);
bool http_reading_is_too_big(const struct http_reading *r);
/* Whether a request has begun. */
static inline bool http_reading_has_begun(const struct http_reading *r) {
    return r->lines.at != HTTP_LINE_BEFORE;
}

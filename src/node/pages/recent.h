/* SPDX-License-Identifier: Apache-2.0 */
/* A page that many ask for, and that strangers may ask for as often as they like: a number of times a
 * second it is made anew, and copied for everybody after that. Any thread. */
#pragma once

#include <pthread.h>

#include "http/text.h"

#define HTTP_RECENT_PER_SECOND_MAX 50U

/* Embedded. */
struct http_recent {
    pthread_mutex_t mutex;
    struct http_text text; /* The last one that was made. */
    uint64_t second_began_ms;
    uint32_t made_count; /* In that second. */
};

void http_recent_init(struct http_recent *recent);
/* When nobody asks any more. Accepts a zeroed one. */
void http_recent_close(struct http_recent *recent);
/* Whether a copy will do: appends it to out. Otherwise the caller makes the page anew, and keeps it
 * with http_recent_keep. */
bool http_recent_copy(struct http_recent *recent, uint64_t now_ms, struct http_text *out);
/* Copies page. */
void http_recent_keep(struct http_recent *recent, const struct http_text *page);

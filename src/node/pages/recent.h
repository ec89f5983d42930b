/* SPDX-License-Identifier: Apache-2.0 */
/* A cache for a page that unauthenticated clients can request without limit. The page is rebuilt
 * at most HTTP_RECENT_PER_SECOND_MAX times per second, and further requests get a copy. Any
 * thread. */
#pragma once

#include <pthread.h>

#include "http/text.h"

#define HTTP_RECENT_PER_SECOND_MAX 50U

/* Embedded. */
struct http_recent {
    pthread_mutex_t mutex;
    struct http_text text; /* The latest version of the page. */
    uint64_t second_began_ms;
    uint32_t made_count; /* Rebuilds in that second. */
};

void http_recent_init(struct http_recent *recent);
/* Frees the cache, which must no longer be in use. Accepts a zeroed cache. */
void http_recent_close(struct http_recent *recent);
/* If this second's rebuilds are used up, appends the cached page to out and returns true.
 * Otherwise the caller builds the page and passes it to http_recent_keep. */
bool http_recent_copy(struct http_recent *recent, uint64_t now_ms, struct http_text *out);
/* Stores a copy of page. */
void http_recent_keep(struct http_recent *recent, const struct http_text *page);

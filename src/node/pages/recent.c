/* SPDX-License-Identifier: Apache-2.0 */
/* A cache that limits how often a page is rebuilt. */
#include "pages/recent.h"

#include "pages/pages.h"

#define SECOND_MS 1000U

void http_recent_init(struct http_recent *recent) {
    *recent = (struct http_recent){ .text = { .bytes_max = HTTP_PAGE_BYTES_MAX } };
    ASSERT(pthread_mutex_init(&recent->mutex, NULL) == 0);
}

void http_recent_close(struct http_recent *recent) {
    http_text_close(&recent->text);
    (void)pthread_mutex_destroy(&recent->mutex);
}

bool http_recent_copy(struct http_recent *recent, uint64_t now_ms, struct http_text *out) {
    (void)pthread_mutex_lock(&recent->mutex);
    if (now_ms >= recent->second_began_ms + SECOND_MS) {
        recent->second_began_ms = now_ms;
        recent->made_count = 0;
    }
    bool will_do = recent->made_count >= HTTP_RECENT_PER_SECOND_MAX && recent->text.len > 0;
    if (will_do) {
        http_text_append(out, (struct span){ recent->text.ptr, recent->text.len });
    } else {
        recent->made_count++;
    }
    (void)pthread_mutex_unlock(&recent->mutex);
    return will_do;
}

void http_recent_keep(struct http_recent *recent, const struct http_text *page) {
    (void)pthread_mutex_lock(&recent->mutex);
    http_text_close(&recent->text);
    if (!page->failed) {
        http_text_append(&recent->text, (struct span){ page->ptr, page->len });
    }
    (void)pthread_mutex_unlock(&recent->mutex);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* A text buffer that grows on the heap up to a limit, for building response bodies. One owner
 * thread. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"
#include "base/err.h"

/* Embedded; zero is empty. A failed append marks it: check `failed` once, at the end. */
struct http_text {
    uint8_t *ptr;
    size_t len;
    size_t bytes;
    size_t bytes_max;
    bool failed;
};
/* Frees the buffer and leaves it empty. */
void http_text_close(struct http_text *text);
/* Both functions append. They do nothing once the text has failed. */
void http_text_append(struct http_text *text, struct span s);
void http_text_printf(struct http_text *text, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

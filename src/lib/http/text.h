/* SPDX-License-Identifier: Apache-2.0 */
/* Text that grows on the heap up to a bound: what pages are made of. */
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
/* Frees, and leaves it empty. */
void http_text_close(struct http_text *text);
/* Append; nothing is added to a text that has failed. */
void http_text_append(struct http_text *text, struct span s);
void http_text_printf(struct http_text *text, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

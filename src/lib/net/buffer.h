/* SPDX-License-Identifier: Apache-2.0 */
/* A byte queue for a connection's pending input or output. It grows on demand and frees its memory
 * when it is empty. The memory is charged to a budget and wiped when freed. One owner thread. */
#pragma once

#include "base/bytes.h"
#include "net/conn.h"

/* Embed it in its owner. A zeroed buffer is empty. */
struct net_buffer {
    uint8_t *ptr;
    size_t start; /* Offset of the first byte in use. */
    size_t len;
    size_t bytes;
};

static inline struct span net_buffer_span(const struct net_buffer *b) {
    return (struct span){ b->ptr == NULL ? NULL : b->ptr + b->start, b->len };
}
/* Appends a copy of s. Errors: QUOTA if the budget is exhausted, NOMEM. On error b is unchanged. */
RC net_buffer_append(struct net_buffer *b, struct span s, struct net_budget *budget);
/* Like net_buffer_append, but appends len (at least 1) uninitialized bytes. The caller fills *space
 * before using b again. */
RC net_buffer_extend(struct net_buffer *b, size_t len, struct net_budget *budget, uint8_t **space);
/* Drops the first n bytes. */
void net_buffer_consume(struct net_buffer *b, size_t n, struct net_budget *budget);
/* Moves the charge for b to another budget, even if that exceeds the budget's maximum. */
void net_buffer_move(const struct net_buffer *b, struct net_budget *from, struct net_budget *to);
/* Wipes and frees the contents. Accepts an empty buffer. */
void net_buffer_close(struct net_buffer *b, struct net_budget *budget);

/* SPDX-License-Identifier: Apache-2.0 */
/* Bytes that a connection must keep: a queue that grows as they come and frees itself when it is
 * empty. Charged to the budget, wiped when freed. One owner thread. */
#pragma once

#include "base/bytes.h"
#include "net/conn.h"

/* Embedded; zero is empty. */
struct net_buffer {
    uint8_t *ptr;
    size_t start; /* Of the bytes in use. */
    size_t len;
    size_t bytes;
};

static inline struct span net_buffer_span(const struct net_buffer *b) {
    return (struct span){ b->ptr == NULL ? NULL : b->ptr + b->start, b->len };
}
/* Copies s to the end. QUOTA when the budget is spent, NOMEM; nothing is changed then. */
RC net_buffer_append(struct net_buffer *b, struct span s, struct net_budget *budget);
/* The same for len bytes, at least one, that the caller writes to *room before he touches b again. */
RC net_buffer_extend(struct net_buffer *b, size_t len, struct net_budget *budget, uint8_t **space);
/* Drops the first n bytes. */
void net_buffer_consume(struct net_buffer *b, size_t n, struct net_budget *budget);
/* Charges what it holds to another budget, whatever its maximum. */
void net_buffer_move(const struct net_buffer *b, struct net_budget *from, struct net_budget *to);
/* Accepts an empty one. */
void net_buffer_close(struct net_buffer *b, struct net_budget *budget);

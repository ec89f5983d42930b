/* SPDX-License-Identifier: Apache-2.0 */
/* The byte queue of a connection, and its accounting against a memory budget. */
#include "net/buffer.h"

#include <stdlib.h>

#include "base/poison.h"
#include "base/secret.h"

#define BUFFER_BYTES_MIN ((size_t)1024)

/* Releases bytes from budget and its ancestors, up to but excluding `until`. */
static void discharge(struct net_budget *budget, const struct net_budget *until, size_t bytes) {
    for (; budget != until; budget = budget->parent) {
        atomic_fetch_sub_explicit(&budget->used_bytes, bytes, memory_order_relaxed);
    }
}

static RC charge(struct net_budget *budget, size_t bytes) {
    for (struct net_budget *at = budget; at != NULL; at = at->parent) {
        size_t used = atomic_fetch_add_explicit(&at->used_bytes, bytes, memory_order_relaxed);
        if (used > at->bytes_max || bytes > at->bytes_max - used) {
            discharge(budget, at->parent, bytes);
            return ERR(QUOTA);
        }
    }
    return OK;
}

void net_buffer_close(struct net_buffer *b, struct net_budget *budget) {
    if (b->ptr == NULL) {
        return;
    }
    UNPOISON(b->ptr, b->start);
    secret_wipe(b->ptr, b->start + b->len); /* Includes the consumed bytes at the front. */
    free(b->ptr);
    discharge(budget, NULL, b->bytes);
    *b = (struct net_buffer){ 0 };
}

void net_buffer_move(const struct net_buffer *b, struct net_budget *from, struct net_budget *to) {
    for (struct net_budget *budget = to; budget != NULL; budget = budget->parent) {
        atomic_fetch_add_explicit(&budget->used_bytes, b->bytes, memory_order_relaxed);
    }
    discharge(from, NULL, b->bytes);
}

/* Doubles the capacity, so that appending takes amortized constant time. */
static RC grow(struct net_buffer *b, size_t need, struct net_budget *budget) {
    size_t bytes = b->bytes == 0 ? BUFFER_BYTES_MIN : b->bytes;
    while (bytes < need) {
        ENSURE(bytes <= SIZE_MAX / 2, NOMEM);
        bytes *= 2;
    }
    TRY(charge(budget, bytes));
    uint8_t *ptr = malloc(bytes);
    if (ptr == NULL) {
        discharge(budget, NULL, bytes);
        return ERR(NOMEM);
    }
    size_t len = b->len;
    if (len > 0) {
        memcpy(ptr, b->ptr + b->start, len);
    }
    POISON(ptr + len, bytes - len);
    net_buffer_close(b, budget);
    *b = (struct net_buffer){ .ptr = ptr, .len = len, .bytes = bytes };
    return OK;
}

RC net_buffer_extend(struct net_buffer *b, size_t len, struct net_budget *budget, uint8_t **space) {
    ENSURE(len <= SIZE_MAX - b->len, NOMEM);
    size_t need = b->len + len;
    if (need > b->bytes) {
        TRY(grow(b, need, budget));
    } else if (need > b->bytes - b->start) {
        UNPOISON(b->ptr, b->start);
        memmove(b->ptr, b->ptr + b->start, b->len);
        secret_wipe(b->ptr + b->len, b->start); /* The stale tail. */
        POISON(b->ptr + b->len, b->start);
        b->start = 0;
    }
    *space = b->ptr + b->start + b->len;
    UNPOISON(*space, len);
    b->len += len;
    return OK;
}

RC net_buffer_append(struct net_buffer *b, struct span s, struct net_budget *budget) {
    if (s.len > 0) {
        uint8_t *space = NULL;
        TRY(net_buffer_extend(b, s.len, budget, &space));
        ASSERT(space != NULL);
        memcpy(space, s.ptr, s.len);
    }
    return OK;
}

void net_buffer_consume(struct net_buffer *b, size_t n, struct net_budget *budget) {
    ASSERT(n <= b->len);
    b->start += n;
    POISON(b->ptr, b->start);
    b->len -= n;
    if (b->len == 0) {
        net_buffer_close(b, budget);
    }
}

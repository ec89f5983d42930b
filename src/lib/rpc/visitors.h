/* SPDX-License-Identifier: Apache-2.0 */
/* A visitor is a connection that came through the plain port. This module limits, in total and per
 * client address, the upgraded visitors that have not authenticated with a wallet. Use it only on
 * the plain port's worker. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"
#include "net/mailbox.h"

#define VISITOR_ADDRESS_BYTES 16u

/* An IPv6 network, or an IPv4 address in the last bytes. Zero: unknown. */
struct visitor_address {
    uint8_t bytes[VISITOR_ADDRESS_BYTES];
};
struct visitor_address visitor_address_of(struct span text);

struct visitor_count {
    struct visitor_address address;
    uint32_t count;
};

struct visitors {
    struct visitor_count *addresses; /* Capacity: count_max. */
    uint32_t address_count;
    uint32_t count;
    uint32_t count_max;
    uint32_t per_address_max;
};
/* NOMEM. */
RC visitors_init(struct visitors *v, uint32_t count_max);
/* Accepts a closed struct. */
void visitors_close(struct visitors *v);
/* Counts a visitor. Errors: QUOTA at the total limit or at the limit of this address. */
RC visitors_add(struct visitors *v, const struct visitor_address *address);
void visitors_remove(struct visitors *v, const struct visitor_address *address);

struct rpc_pool;

/* A connection of the plain port, tracked across its upgrade until it authenticates or closes. The
 * plain port's worker allocates and frees it; other threads return it with visitor_go_home. */
struct visitor {
    struct visitors *among; /* The table that counts it if is_counted. */
    struct visitor_address address;
    bool is_counted;      /* Among the visitors. */
    struct mailbox *home; /* The mailbox of the plain port's worker. */
    struct mail home_mail;
    struct mail mail; /* To a pool. */
    /* The handshake thread that it was sent to. */
    struct rpc_pool *pool;
    struct visitor *next; /* In that thread's queue. */
    int fd;
};
/* Returns a visitor that has authenticated or closed to the plain port's worker, which frees it.
 * Callable from any server thread. */
void visitor_go_home(struct visitor *visitor);

/* SPDX-License-Identifier: Apache-2.0 */
/* Strangers who came through the plain port: those who are about to shake hands, do so, or have proved no
 * wallet. On the plain port's worker only. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"
#include "net/mailbox.h"

#define VISITOR_ADDRESS_BYTES 16u

/* Of IPv6, or of IPv4 in its last bytes; zero: nobody in particular. */
struct visitor_address {
    uint8_t bytes[VISITOR_ADDRESS_BYTES];
};
struct visitor_address visitor_address_of(struct span text);

struct visitor_count {
    struct visitor_address address;
    uint32_t count;
};

struct visitors {
    struct visitor_count *addresses; /* Room for count_max. */
    uint32_t address_count;
    uint32_t count;
    uint32_t count_max;
    uint32_t per_address_max;
};
/* NOMEM. */
RC visitors_init(struct visitors *v, uint32_t count_max);
/* Accepts a closed one. */
void visitors_close(struct visitors *v);
/* QUOTA when there are too many, or too many of this address. */
RC visitors_add(struct visitors *v, const struct visitor_address *address);
void visitors_remove(struct visitors *v, const struct visitor_address *address);

struct rpc_pool;

/* One connection of the plain port, and after its upgrade the same one until it has proved a wallet
 * or is gone. The plain port's worker makes it and frees it: the others send it home. */
struct visitor {
    struct visitors *among; /* Where it is counted, if it is. */
    struct visitor_address address;
    bool is_counted;      /* Among the visitors. */
    struct mailbox *home; /* Of the plain port's worker, which frees it. */
    struct mail home_mail;
    struct mail mail; /* To a pool. */
    /* At the pool that is to shake hands with it. */
    struct rpc_pool *pool;
    struct visitor *next; /* While it waits there. */
    int fd;
};
/* From any of the server's threads: it is a stranger no more, or gone. Takes it. */
void visitor_go_home(struct visitor *visitor);

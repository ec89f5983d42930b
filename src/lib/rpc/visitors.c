/* SPDX-License-Identifier: Apache-2.0 */
/* Counts unauthenticated connections upgraded from the plain port, per client address. The table is
 * small enough for a linear search. */
#include "rpc/visitors.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

/* One address may use this fraction (1/n) of conn_anonymous_max. */
#define ADDRESS_SHARE 8u
/* An IPv6 client controls a whole /64. */
#define V6_NETWORK_BYTES 8u

RC visitors_init(struct visitors *v, uint32_t count_max) {
    v->addresses = calloc(count_max, sizeof(*v->addresses));
    ENSURE(v->addresses != NULL, NOMEM);
    v->count_max = count_max;
    v->per_address_max = (count_max + ADDRESS_SHARE - 1) / ADDRESS_SHARE;
    return OK;
}

void visitors_close(struct visitors *v) {
    free(v->addresses);
    *v = (struct visitors){ 0 };
}

struct visitor_address visitor_address_of(struct span text) {
    struct visitor_address address = { 0 };
    char buf[INET6_ADDRSTRLEN];
    if (text.len == 0 || text.len >= sizeof(buf)) {
        return address;
    }
    memcpy(buf, text.ptr, text.len);
    buf[text.len] = '\0';
    if (inet_pton(AF_INET, buf, address.bytes + VISITOR_ADDRESS_BYTES - sizeof(struct in_addr)) ==
        1) {
        address.bytes[0] = AF_INET; /* No assigned IPv6 network has this prefix. */
    } else if (inet_pton(AF_INET6, buf, address.bytes) == 1) {
        memset(address.bytes + V6_NETWORK_BYTES, 0, VISITOR_ADDRESS_BYTES - V6_NETWORK_BYTES);
    }
    return address;
}

static struct visitor_count *find(const struct visitors *v, const struct visitor_address *address) {
    for (uint32_t i = 0; i < v->address_count; i++) {
        if (span_equal((struct span){ v->addresses[i].address.bytes, VISITOR_ADDRESS_BYTES },
                       (struct span){ address->bytes, VISITOR_ADDRESS_BYTES })) {
            return &v->addresses[i];
        }
    }
    return NULL;
}

RC visitors_add(struct visitors *v, const struct visitor_address *address) {
    ENSURE(v->count < v->count_max, QUOTA);
    struct visitor_count *at = find(v, address);
    if (at == NULL) {
        /* Fits: each address has at least one connection. */
        at = &v->addresses[v->address_count++];
        *at = (struct visitor_count){ .address = *address };
    }
    ENSURE(at->count < v->per_address_max, QUOTA);
    at->count++;
    v->count++;
    return OK;
}

void visitors_remove(struct visitors *v, const struct visitor_address *address) {
    struct visitor_count *at = find(v, address);
    ASSERT(at != NULL);
    at->count--;
    v->count--;
    if (at->count == 0) {
        v->address_count--;
        *at = v->addresses[v->address_count];
    }
}

/* If the worker is closed, the counts no longer matter. */
void visitor_go_home(struct visitor *visitor) {
    if (!mailbox_put(visitor->home, &visitor->home_mail)) {
        free(visitor);
    }
}

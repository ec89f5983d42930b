/* SPDX-License-Identifier: Apache-2.0 */
/* What a load consists of: the requests. Every request has its own
 * path, context or key, so that nothing can be answered from memory of the one before. */
#pragma once

#include "base/bytes.h"
#include "crypto/named_key_id.h"
#include "wire/frame.h"

/* MIXED takes turns among all methods. */
enum workload_kind {
    WORKLOAD_DERIVE,
    WORKLOAD_GET,
    WORKLOAD_PUT,
    WORKLOAD_MIXED,
    WORKLOAD_QUORUM_PUT,
    WORKLOAD_PUT_IF,   /* If the key is absent. */
    WORKLOAD_ETCD_PUT, /* The same two writes in etcd's API, for WORKLOAD_GRPC only. */
    WORKLOAD_ETCD_TXN,
    WORKLOAD_CREATE_KEY, /* These use the named key of key_type. */
    WORKLOAD_ENCRYPT,
    WORKLOAD_SIGN,
    WORKLOAD_SCHNORR,
    WORKLOAD_TAPROOT,
    WORKLOAD_MAC,
};

/* Redis has GET and PUT only; the echo gets bytes, whatever the kind. */
enum workload_wire { WORKLOAD_FRAMES, WORKLOAD_GRPC, WORKLOAD_REDIS, WORKLOAD_ECHO };

#define WORKLOAD_KEY_BYTES 32
#define WORKLOAD_VALUE_BYTES_MAX ((size_t)1024)
#define WORKLOAD_REQUEST_BYTES_MAX ((size_t)8192)

struct workload {
    enum workload_kind kind;
    enum workload_wire wire;
    enum named_key_type key_type;
    bool uses_children;  /* Each request uses another child of that key. */
    struct span wrapped; /* If not empty, the key is .import/TYPE. */
    size_t value_bytes;  /* ECHO: the message; otherwise the stored value. */
    uint64_t key_count;  /* Keys are chosen among this many. */
    bool in_order;       /* Keys 0, 1, 2, ... instead of random ones: fills a store. */
    uint64_t sequence;   /* Requests made so far. */
};

/* "Derive" */
const char *workload_name(enum workload_kind kind);
static inline bool workload_is_etcd(enum workload_kind kind) {
    return kind == WORKLOAD_ETCD_PUT || kind == WORKLOAD_ETCD_TXN;
}
/* The key or path of request n. */
void workload_key(const struct workload *w, uint64_t n, char out[static WORKLOAD_KEY_BYTES]);

struct workload_call {
    char path[FRAME_METHOD_BYTES_MAX + 2]; /* "/", then the method's name. */
    struct span message;                   /* Lent until the next call of any workload. */
};
/* The next request to a node. */
RC workload_next(struct workload *w, struct workload_call *out);

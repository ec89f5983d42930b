/* SPDX-License-Identifier: Apache-2.0 */
/* What is inside the envelopes: the fields of requests, of which each call has an exact set, so that
 * the envelope of one is good for no other; and those of answers. Any thread. */
#pragma once

#include "base/arena.h"
#include "http_api/fault.h"

#define NOVA_KEY_LENGTH_DEFAULT 32u
#define NOVA_KEY_LENGTH_MAX 1024u

enum nova_call_kind { NOVA_DERIVE, NOVA_PUT, NOVA_GET, NOVA_DELETE, NOVA_LIST };

/* A request's fields; only those of its kind are set. */
struct nova_fields {
    struct span path;
    struct span context;
    uint32_t length;
    struct span key;
    struct span value;
    uint64_t ttl_ms; /* 0: for ever. */
};

/* Reads the plaintext of a call that has a body: NOVA_DERIVE, NOVA_PUT or NOVA_DELETE. What it gives
 * is copied into the arena. */
enum nova_fault nova_fields_read(enum nova_call_kind kind, struct span plain, struct arena *arena,
                                 struct nova_fields *out);
/* The same for a request to the platform's runtime, which ignores unknown fields and does not accept a
 * string as the length. */
enum nova_fault nova_fields_read_as_runtime(enum nova_call_kind kind, struct span body,
                                            struct arena *arena, struct nova_fields *out);

/* An answer's fields; those that its kind has. */
struct nova_result {
    uint64_t app_id;
    struct span name;  /* The path of a derived key; the key of a value. */
    struct span bytes; /* The derived key; the value. */
    uint64_t updated_unix_ms;
    const struct span *keys; /* Of a list. Those that are no UTF-8 are left out. */
    size_t key_count;
};
/* Gives the plaintext in the arena. NOMEM. */
RC nova_result_write(enum nova_call_kind kind, const struct nova_result *result,
                     struct arena *arena, struct span *out);

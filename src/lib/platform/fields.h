/* SPDX-License-Identifier: Apache-2.0 */
/* The JSON fields of the platform's KMS calls. They arrive encrypted at the node's HTTP API, and
 * in plain text at the agent. The node requires each call's exact set of fields, so that an
 * envelope cannot be replayed as another kind of call. Any thread. */
#pragma once

#include "base/arena.h"
#include "platform/fault.h"

/* The largest request body that a node accepts, as on the Python and Rust nodes. */
#define PLATFORM_BODY_BYTES_MAX ((size_t)2 * 1024 * 1024)
#define PLATFORM_KEY_LENGTH_DEFAULT 32u
#define PLATFORM_KEY_LENGTH_MAX 1024u

enum platform_call_kind {
    PLATFORM_DERIVE,
    PLATFORM_PUT,
    PLATFORM_GET,
    PLATFORM_DELETE,
    PLATFORM_LIST
};

/* A request's fields; only those of its kind are set. */
struct platform_fields {
    struct span path;
    struct span context;
    uint32_t length;
    struct span key;
    struct span value;
    uint64_t ttl_ms; /* 0: no expiry. */
};

/* Parses the decrypted body of PLATFORM_DERIVE, PLATFORM_PUT or PLATFORM_DELETE. The fields are
 * copied into the arena. Returns PLATFORM_FINE, or the first fault found. */
enum platform_fault platform_fields_read(enum platform_call_kind kind, struct span plain,
                                         struct arena *arena, struct platform_fields *out);
/* The same for a request to the platform's runtime, which ignores unknown fields and does not accept a
 * string as the length. */
enum platform_fault platform_fields_read_as_runtime(enum platform_call_kind kind, struct span body,
                                                    struct arena *arena,
                                                    struct platform_fields *out);

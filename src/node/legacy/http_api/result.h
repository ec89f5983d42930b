/* SPDX-License-Identifier: Apache-2.0 */
/* The plaintext of the HTTP API's successful responses. Any thread. */
#pragma once

#include "platform/fields.h"

/* A response's fields; only those of its kind are used. */
struct http_api_result {
    uint64_t app_id;
    struct span name;  /* The derivation path, or the record's key. */
    struct span bytes; /* The derived key, or the record's value. */
    uint64_t updated_unix_ms;
    const struct span *keys; /* Of a list. Keys that are not UTF-8 are left out. */
    size_t key_count;
};
/* Writes the JSON into the arena. NOMEM. */
RC http_api_result_write(enum platform_call_kind kind, const struct http_api_result *result,
                         struct arena *arena, struct span *out);

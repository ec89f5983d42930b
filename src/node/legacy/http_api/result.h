/* SPDX-License-Identifier: Apache-2.0 */
/* The plaintext of the HTTP API's successful responses. Any thread. */
#pragma once

#include "platform/fields.h"

/* An answer's fields; those that its kind has. */
struct http_api_result {
    uint64_t app_id;
    struct span name;  /* The path of a derived key; the key of a value. */
    struct span bytes; /* The derived key; the value. */
    uint64_t updated_unix_ms;
    const struct span *keys; /* Of a list. Those that are no UTF-8 are left out. */
    size_t key_count;
};
/* Gives the plaintext in the arena. NOMEM. */
RC http_api_result_write(enum platform_call_kind kind, const struct http_api_result *result,
                         struct arena *arena, struct span *out);

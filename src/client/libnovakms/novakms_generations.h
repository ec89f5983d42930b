/* SPDX-License-Identifier: Apache-2.0 */
/* The calls of libnovakms that derive keys from a chosen generation of the master secret. Each rotation of
 * the master secret adds a generation. novakms_derive always uses generation 0, so its keys never change.
 * docs/reference/manual-keys.md is the guide.
 *
 * What novakms.h says about threads, ownership, timeouts, results and asynchronous calls applies here too.
 * The result's newest_generation is the newest that the responding node uses.
 *
 * No call returns a key of another generation than it names. The client tries the other nodes first, and
 * then reports one of these errors, also for a whole batch:
 *   UNAVAILABLE    the node does not use that generation.
 *   UNIMPLEMENTED  the node is of an older release. */
#pragma once

#include "novakms.h"

#ifdef __cplusplus
extern "C" {
#endif

#define NOVAKMS_GENERATION_MAX 128

#ifdef NOVAKMS_USE_DEFAULTS
/* NOLINTBEGIN(readability-identifier-naming) These rename functions. */
#define novakms_derive_at novakms_derive_at_with_defaults
#define novakms_derive_at_start novakms_derive_at_with_defaults_start
#define novakms_batch_derive_at novakms_batch_derive_at_with_defaults
#define novakms_batch_derive_at_start novakms_batch_derive_at_with_defaults_start
/* NOLINTEND(readability-identifier-naming) */
#endif

/* As novakms_derive_args, with a generation. */
struct novakms_derive_at_args {
    struct novakms_span path;
    struct novakms_span context;
    uint32_t length;
    enum novakms_kdf kdf;
    uint32_t generation; /* 0 to NOVAKMS_GENERATION_MAX. 0 yields the keys of novakms_derive. */
    uint32_t timeout_ms;
};

/* As novakms_batch_derive_args. The items may name different generations. */
struct novakms_batch_derive_at_args {
    const struct novakms_derive_at_args *items;
    size_t item_count;
    uint32_t timeout_ms;
};

/* Like novakms_derive and novakms_batch_derive. */
NOVAKMS_API enum novakms_code novakms_derive_at(struct novakms *client,
                                                const struct novakms_derive_at_args *args,
                                                struct novakms_result **out);
NOVAKMS_API enum novakms_code
novakms_batch_derive_at(struct novakms *client, const struct novakms_batch_derive_at_args *args,
                        struct novakms_result **out);

/* The asynchronous forms. */
NOVAKMS_API uint64_t novakms_derive_at_start(struct novakms *client,
                                             const struct novakms_derive_at_args *args, void *data,
                                             novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_batch_derive_at_start(struct novakms *client,
                                                   const struct novakms_batch_derive_at_args *args,
                                                   void *data, novakms_result_cb result_cb);

#ifdef __cplusplus
}
#endif

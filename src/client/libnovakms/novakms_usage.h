/* SPDX-License-Identifier: Apache-2.0 */
/* The call of libnovakms that returns an application's usage and limits (docs/developers/limits.md). What
 * novakms.h says about threads, ownership, timeouts, results and asynchronous calls applies here too. */
#pragma once

#include "novakms.h"

#ifdef __cplusplus
extern "C" {
#endif

/* What the caller's app stores on one node, and that node's limits. A later release may append
 * fields. */
struct novakms_app_usage {
    uint64_t used_bytes;             /* Values, locks, named keys and secrets, with overhead. */
    uint64_t quota_bytes;            /* The limit of used_bytes. */
    uint64_t keys_and_secrets_bytes; /* The part of used_bytes for named keys and secrets. */
    uint64_t value_count;            /* Including locks. */
    uint64_t tombstone_count;        /* Deletes that await garbage collection. */
    uint64_t max_tombstones;         /* From here on, only values with a TTL can be deleted. */
    uint64_t tombstone_retention_ms; /* The minimum time until a tombstone is collected. */
    uint64_t max_value_bytes;        /* Of one value. */
    uint64_t rate_limit_per_minute;  /* Calls of one wallet to one node; 0 means no limit. */
};

/* Returns the app's usage and limits. args may be NULL. UNIMPLEMENTED from a node of 0.2.0 or older. */
NOVAKMS_API enum novakms_code novakms_usage(struct novakms *client,
                                            const struct novakms_plain_args *args,
                                            struct novakms_result **out);
NOVAKMS_API uint64_t novakms_usage_start(struct novakms *client,
                                         const struct novakms_plain_args *args, void *data,
                                         novakms_result_cb result_cb);

#ifdef __cplusplus
}
#endif

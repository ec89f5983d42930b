/* SPDX-License-Identifier: Apache-2.0 */
/* The replicated tombstone that marks the latest timestamp of restored records (horizon.h). */
#include "state/horizon.h"

#include "auth_base/rules.h"

#define HORIZON_KEY "restore/horizon"

RC backup_horizon_raise(struct store *s, uint64_t hlc, uint64_t now_unix_ms,
                        struct store_merged *out) {
    const struct store_remote mark = { .app_id = AUTH_APP_ID_CLUSTER,
                                       .key = SPAN_LIT(HORIZON_KEY),
                                       .stamp = { .hlc = hlc, .writer = "horizon" },
                                       .tombstone = true };
    *out = (struct store_merged){ 0 };
    return hlc == 0 ? OK : store_merge(s, &mark, now_unix_ms, out);
}

bool backup_horizon_covers(const struct store *s, const struct store_stamp *stamp) {
    struct store_record mark;
    /* A tombstone is NOT_FOUND, with its timestamp. */
    struct rc rc = store_get(s, AUTH_APP_ID_CLUSTER, SPAN_LIT(HORIZON_KEY), 0, &mark);
    return rc.err == E_NOT_FOUND && stamp->hlc <= mark.stamp.hlc;
}

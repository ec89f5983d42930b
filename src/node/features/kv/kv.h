/* SPDX-License-Identifier: Apache-2.0 */
/* Conditional writes, creation and the rules for wallets. The functions run on the call's worker, and return
 * ANSWERED, FAILED with call->why set, or WAITS, as those of dispatch/values.h do. */
#pragma once

#include "dispatch/values.h"
#include "features/kv/handlers.h"

/* ---- conditional.c ---- */

/* Puts if the key holds no value (put->only_new), else if it has `version` (not NULL), else in any case.
 * Fails with ALREADY_EXISTS or FAILED_PRECONDITION. The caller must still call dispatch_settle. */
enum dispatch_outcome kv_put_agreed(struct dispatch_worker *worker, struct dispatch_call *call,
                                    const struct kv_put *put, const struct store_stamp *version,
                                    struct dispatch_value *out);
/* Deletes if the key has `version`, or in any case with NULL. Otherwise as kv_put_agreed. */
enum dispatch_outcome kv_delete_agreed(struct dispatch_worker *worker, struct dispatch_call *call,
                                       struct span key, const struct store_stamp *version,
                                       struct dispatch_value *out);
/* Returns true if the value is what the put would store, for or_same. */
bool kv_is_same_value(const struct kv_put *put, const struct dispatch_value *value);

/* ---- create.c ---- */

/* A put with only_new, or a put of a wallet key. The caller must still call dispatch_settle. */
enum dispatch_outcome kv_create(struct dispatch_worker *worker, struct dispatch_call *call,
                                const struct kv_put *put, struct store_stamp *stamp);
/* Returns ANSWERED once the key holds a value here, or it is proven that it holds none. */
enum dispatch_outcome kv_settle_absence(struct dispatch_worker *worker, struct dispatch_call *call,
                                        struct span key);

/* ---- wallet.c ---- */

static inline bool kv_is_wallet(struct span key) {
    return span_has_prefix(key, SPAN_LIT(RECORD_WALLET_PREFIX));
}
/* How current a read must be. */
enum kv_freshness {
    KV_READ_LOCAL,
    KV_READ_SURE_ABSENCE, /* A value is read locally, but an absence needs a majority. */
    KV_READ_LATEST,
};
/* Reads any key with SURE_ABSENCE or LATEST. A wallet's address follows from its private key, if the key
 * is stored. A missing value is no failure. */
enum dispatch_outcome kv_read(struct dispatch_worker *worker, struct dispatch_call *call,
                              struct span key, enum kv_freshness freshness,
                              struct dispatch_value *out);
/* Makes a put of a wallet key create-only, and fails if it is an address that does not belong to the
 * stored private key. Leaves other puts as they are. */
enum dispatch_outcome kv_guard_wallet(struct dispatch_worker *worker, struct dispatch_call *call,
                                      struct kv_put *put);

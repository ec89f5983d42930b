/* SPDX-License-Identifier: Apache-2.0 */
/* Conditional writes, creation and the rules for wallets. The functions run on the call's worker, and return
 * ANSWERED, FAILED with call->why set, or WAITS, as those of dispatch/values.h do. */
#pragma once

#include "dispatch/values.h"
#include "features/kv/handlers.h"

/* ---- conditional.c ---- */

/* Puts if the key holds no value (put->only_new), else if it has `version` (not NULL), else in any case.
 * Fails with ALREADY_EXISTS or FAILED_PRECONDITION. The caller must still call service_settle. */
enum service_outcome service_put_agreed(struct service_worker *worker, struct service_call *call,
                                        const struct service_put *put,
                                        const struct store_stamp *version,
                                        struct service_value *out);
/* Deletes if the key has `version`, or in any case with NULL. Otherwise as service_put_agreed. */
enum service_outcome service_delete_agreed(struct service_worker *worker, struct service_call *call,
                                           struct span key, const struct store_stamp *version,
                                           struct service_value *out);
/* Returns true if the value is what the put would store, for or_same. */
bool service_is_same_value(const struct service_put *put, const struct service_value *value);

/* ---- create.c ---- */

/* A put with only_new, or a put of a wallet key. The caller must still call service_settle. */
enum service_outcome service_create(struct service_worker *worker, struct service_call *call,
                                    const struct service_put *put, struct store_stamp *stamp);
/* Returns ANSWERED once the key holds a value here, or it is proven that it holds none. */
enum service_outcome service_settle_absence(struct service_worker *worker,
                                            struct service_call *call, struct span key);

/* ---- wallet.c ---- */

static inline bool service_is_wallet(struct span key) {
    return span_has_prefix(key, SPAN_LIT(RECORD_WALLET_PREFIX));
}
/* How current a read must be. */
enum service_freshness {
    SERVICE_READ_LOCAL,
    SERVICE_READ_SURE_ABSENCE, /* A value is read locally, but an absence needs a majority. */
    SERVICE_READ_LATEST,
};
/* Reads any key with SURE_ABSENCE or LATEST. A wallet's address follows from its private key, if the key
 * is stored. A missing value is no failure. */
enum service_outcome service_read(struct service_worker *worker, struct service_call *call,
                                  struct span key, enum service_freshness freshness,
                                  struct service_value *out);
/* Makes a put of a wallet key create-only, and fails if it is an address that does not belong to the
 * stored private key. Leaves other puts as they are. */
enum service_outcome service_guard_wallet(struct service_worker *worker, struct service_call *call,
                                          struct service_put *put);

/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps clients from waiting for restored records. No version vector covers a restored record, or
 * one that a reset has kept. A client that has read such a record presents its timestamp with the
 * next call, and the node would wait in vain to cover it. A replicated tombstone therefore marks
 * the latest such timestamp, until the compacted version vectors cover that time. Pure. The caller
 * holds the store's lock. */
#pragma once

#include "store/store.h"

/* Marks the timestamps up to hlc. Does nothing if hlc is 0. Returns the errors of store_merge, and fills
 * *out as it does. */
RC backup_horizon_raise(struct store *s, uint64_t hlc, uint64_t now_unix_ms,
                        struct store_merged *out);
/* Returns true if the timestamp is marked. */
bool backup_horizon_covers(const struct store *s, const struct store_stamp *stamp);

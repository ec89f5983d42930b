/* SPDX-License-Identifier: Apache-2.0 */
/* Merges the staged versions of each key (stage.h) into the application's record. Of an ordinary key, the
 * version that the old nodes would choose stays. Of a wallet, the oldest version stays, and every other value
 * is kept under a conflict name (keys/wallets.h). One owner thread. */
#pragma once

#include "takeover/findings.h"
#include "takeover/stored_records.h"

struct takeover_settled {
    uint64_t record_count; /* Records written. */
    struct takeover_findings findings;
};

/* Reports the findings of takeover_settle() without writing. Returns the errors of takeover_stage_walk. */
RC takeover_review(struct takeover_stored_records *stored_records, struct takeover_findings *out);
/* Writes the applications' records, but never over a record or a tombstone. Leaves the staging area unchanged,
 * so a repetition after a failure gives the same result. Also returns the errors of takeover_stored_records_put. */
RC takeover_settle(struct takeover_stored_records *stored_records, struct takeover_settled *out,
                   struct status *why);

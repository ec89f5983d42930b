/* SPDX-License-Identifier: Apache-2.0 */
/* The takeover's bookkeeping, in the replicated store: the state of each old node, what would be lost, and what
 * the owner has accepted. Any new node can report the progress from it, and continue if the leading node
 * crashes. One owner thread. */
#pragma once

#include "takeover/findings.h"
#include "takeover/progress.h"
#include "takeover/stored_records.h"

#define TAKEOVER_MEMBER_COUNT_MAX 64
#define TAKEOVER_NOTE_BYTES 256
#define TAKEOVER_LOSS_ID_BYTES REPLICA_HOLD_BYTES

/* An old node, or an instance that may be one. */
struct takeover_member {
    struct auth_instance instance; /* Id, wallet, URL and key. */
    enum takeover_phase phase;
    bool is_current; /* The last request for its snapshot succeeded. */
    /* These three describe the last snapshot that succeeded. */
    uint64_t record_count;
    uint64_t snapshot_bytes;
    struct takeover_findings findings;
    char note[TAKEOVER_NOTE_BYTES]; /* For the operator; may be empty. */
};

/* What finishing the takeover now would lose. */
struct takeover_loss {
    uint64_t record_count; /* A record counts once for each old node that holds it. */
    uint64_t node_count;   /* Old nodes without a final snapshot. */
    /* A digest of the report, which the owner signs. Any change of the report changes it. */
    uint8_t id[TAKEOVER_LOSS_ID_BYTES];
    bool is_accepted;
};
/* Returns true if the loss keeps the takeover from finishing. */
static inline bool takeover_loss_is_open(const struct takeover_loss *loss) {
    return (loss->record_count > 0 || loss->node_count > 0) && !loss->is_accepted;
}

/* About 150 KiB: keep it on the heap. */
struct takeover_bookkeeping {
    size_t count;
    struct takeover_member at[TAKEOVER_MEMBER_COUNT_MAX];
    char note[TAKEOVER_NOTE_BYTES];    /* Another reason why it cannot finish; may be empty. */
    struct takeover_findings findings; /* From merging the old nodes' records. */
    struct takeover_loss loss;
    bool is_settled; /* Applications have their records; only the cleanup is left. */
};

/* Resets stored_records->arena. secret_hash ties the loss id to this cluster's secret. Fails if any entry cannot be read:
 * MALFORMED, TRUNCATED, TOO_BIG, BAD_AUTH, CRYPTO, NOMEM. */
RC takeover_bookkeeping_read(struct takeover_stored_records *stored_records,
                             const uint8_t secret_hash[static KEYS_HASH_BYTES],
                             struct takeover_bookkeeping *out);

/* Returns the current value of is_settled. */
bool takeover_bookkeeping_is_settled(const struct takeover_stored_records *stored_records);

/* The following functions reset stored_records->arena, write only what has changed, and return the errors of
 * takeover_stored_records_put and takeover_stored_records_delete. */

RC takeover_bookkeeping_write(struct takeover_stored_records *stored_records,
                              const struct takeover_member *member, struct status *why);
/* Removes an instance that turned out not to be an old node. */
RC takeover_bookkeeping_remove(struct takeover_stored_records *stored_records,
                               const struct wallet *wallet);
RC takeover_bookkeeping_note(struct takeover_stored_records *stored_records, const char *note,
                             struct status *why);
RC takeover_bookkeeping_findings(struct takeover_stored_records *stored_records,
                                 const struct takeover_findings *findings, struct status *why);
RC takeover_bookkeeping_accept(struct takeover_stored_records *stored_records,
                               const uint8_t id[static TAKEOVER_LOSS_ID_BYTES], struct status *why);
/* Sets is_settled, and makes the whole bookkeeping expire in 7 days. */
RC takeover_bookkeeping_settle(struct takeover_stored_records *stored_records, struct status *why);

/* SPDX-License-Identifier: Apache-2.0 */
/* Enforces the approval of new code (docs/operators/approval.md): which members get a secret, and which may
 * vote and replicate. core/approval has the rules. A node admits a member under a master secret if
 *  - its document proves this node's own measurement;
 *  - its measurement is approved, and a majority of the voters confirms that no withdrawal is missing here;
 *  - it gave this node the newest generation of the secret, or that giver admits it; or
 *  - another admitted member has admitted it, and has written a replicated record of that.
 * An admission lasts until the next rotation. That of other code counts only while the node's generation is current.
 *
 * Any thread, unless a function names one. Never call a function with the store's lock or the rotation's lock.
 * Where a function accepts NULL, that means that approval is off. */
#pragma once

#include "approval/approval.h"
#include "approval/roll.h"
#include "dispatch/call.h"
#include "keys/custodians.h"
#include "registry/registry.h"

#define ADMISSION_LIST_COUNT_MAX REPLICA_MEMBER_COUNT_MAX
#define ADMISSION_SHOWN_COUNT_MAX 16u

struct admission; /* Opaque. */

struct admission_cfg {
    const struct state_shared *shared; /* This and `custodians` are borrowed until close. */
    const struct custodians *custodians;
    /* Returns what is known about a member, or with NULL about this node. Must not block. */
    void (*find_cb)(void *ctx, const struct wallet *wallet, struct approval_evidence *out);
    /* Likewise, for exactly this registration. */
    void (*check_cb)(void *ctx, const struct auth_instance *member, struct approval_evidence *out);
    /* Signals that the replica has work. */
    void (*ask_members)(void *ctx);
    void *ctx;
};

/* Creates an object that the caller owns; *out is NULL on error. Copies cfg. NOMEM, CRYPTO. */
RC admission_init(struct admission **out, const struct admission_cfg *cfg);
/* Wipes and frees *admission, and sets it to NULL. Accepts NULL in *admission. */
void admission_close(struct admission **admission);

/* Writes this node's measurement, or zeros if its document is not verified. Accepts NULL, and then writes zeros. */
void admission_own_measurement(const struct admission *admission,
                               uint8_t out[static APPROVAL_MEASUREMENT_BYTES]);

/* ---- Votes and replication ---- */

/* Returns true if the member may exchange data and votes of the master secret with that hash. Accepts NULL. */
bool admission_admits(struct admission *admission, const struct wallet *wallet,
                      const uint8_t root[static KEYS_HASH_BYTES]);
/* Returns true if the member has been admitted under any secret. Takes only this module's lock, so the caller
 * may hold any other. */
bool admission_knows(struct admission *admission, const struct wallet *wallet);

/* ---- The giver's side ---- */

/* Returns true, and admits the member, if it may have the secret or generation with that hash. Otherwise *why is
 * PERMISSION_DENIED or UNAVAILABLE. Blocks for some seconds at most. Accepts NULL. */
bool admission_may_give(struct admission *admission, const struct auth_instance *member,
                        const uint8_t hash[static KEYS_HASH_BYTES], struct status *why);
/* Returns true, with *why, if admission_may_give would refuse. It admits nobody, so *member may be outdated. */
bool admission_refuses(struct admission *admission, const struct auth_instance *member,
                       const uint8_t hash[static KEYS_HASH_BYTES], struct status *why);
/* Writes the admitted members to send with the secret that has this hash. Returns their number. */
size_t admission_list(struct admission *admission, const uint8_t hash[static KEYS_HASH_BYTES],
                      struct wallet out[static ADMISSION_LIST_COUNT_MAX]);

/* ---- The joiner's side ---- */

/* Copies the gift, and applies it once its secret has authority: at once, in admission_take_gifts, or in a review.
 * Call it only after checking that the secret has the gift's hash. */
void admission_note_gift(struct admission *admission, const struct approval_gift *gift);
/* Applies the gifts under that root whose secret has authority now. Accepts NULL. */
void admission_take_gifts(struct admission *admission, const uint8_t root[static KEYS_HASH_BYTES]);

/* ---- Backups ---- */

/* Counts the custodians who have accepted the backup with that hash on this node, under that master secret. Takes
 * only this module's lock. */
void admission_count_acceptances(struct admission *admission,
                                 const uint8_t root[static KEYS_HASH_BYTES],
                                 const uint8_t hash[static APPROVAL_MEASUREMENT_BYTES],
                                 uint64_t now_unix_ms, struct approval_tally *out);
/* Returns how many custodians a decision needs. */
uint32_t admission_threshold(const struct admission *admission);

/* ---- Periodic work and status ---- */

/* Admits the listed members whose code is approved, tells the other members whom this node admits, and updates
 * the summary. Call it about once a second, from one thread. Never blocks. Accepts NULL. */
void admission_review(struct admission *admission, const struct wallet *self,
                      const struct registry_members *members);

/* As of the last review. Each array has the first ADMISSION_SHOWN_COUNT_MAX items. */
struct admission_summary {
    uint32_t threshold;
    uint32_t admitted_count; /* Listed members other than this node. */
    uint32_t waiting_count;  /* Listed members that are verified, but not admitted. */
    struct admission_waiting {
        struct wallet wallet;
        uint64_t instance_id;
        uint64_t version_id;
        uint8_t measurement[APPROVAL_MEASUREMENT_BYTES];
    } waiting[ADMISSION_SHOWN_COUNT_MAX];
    uint32_t approved_count; /* Measurements that a threshold approves. */
    uint32_t tally_count;    /* Measurements that some custodian approves. */
    struct approval_tally tallies[ADMISSION_SHOWN_COUNT_MAX];
};
void admission_summary(struct admission *admission, struct admission_summary *out);

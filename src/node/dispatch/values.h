/* SPDX-License-Identifier: Apache-2.0 */
/* The steps from which methods are built: reading and writing an application's values, waiting for the
 * members, and failing. They run on the call's worker. */
#pragma once

#include "dispatch/agreement.h"
#include "dispatch/call.h"

/* Returns the outcome from the calling function unless it is ANSWERED. */
#define DISPATCH_TRY(expr)                       \
    do {                                         \
        enum dispatch_outcome outcome_ = (expr); \
        if (outcome_ != DISPATCH_ANSWERED) {     \
            return outcome_;                     \
        }                                        \
    } while (0)

/* Fails the call with NOT_FOUND and the stamp of the tombstone that was read, or none. */
enum dispatch_outcome dispatch_fail_not_found(struct dispatch_call *call,
                                              const struct store_stamp *stamp);
/* Turns a failure that is not the caller's into the call's status. */
enum dispatch_outcome dispatch_fail_internal(struct dispatch_call *call, struct rc rc);
/* Sets *why to the reason why data calls are refused. Returns true if the reason is a takeover of
 * the Python and Rust nodes. */
bool dispatch_explain_hold(const uint8_t hold[static REPLICA_HOLD_BYTES], struct status *why);
/* replica_is_held, under the store's lock. Calls and reports all ask the replica, so they cannot disagree. */
bool dispatch_is_held(const struct state_shared *shared, uint8_t hold[static REPLICA_HOLD_BYTES]);
/* Returns false if the caller's app id is reserved for the node. */
bool dispatch_may_use_keys(const struct dispatch_worker *worker, const struct dispatch_call *call);
/* Returns the calling app's keys, borrowed until the next call. DENIED for a reserved app id;
 * CRYPTO. */
RC dispatch_app_keys_of(struct dispatch_worker *worker, const struct dispatch_call *call,
                        const struct keys_app **out);
/* Allocates *out in the arena. NOMEM. */
RC dispatch_item_status(struct arena *arena, const struct status *status,
                        Novakms__V1__ItemStatus **out);
/* Allocates *out in the arena, or sets it to NULL if there is no stamp. NOMEM. */
RC dispatch_stamp_out(struct arena *arena, const struct store_stamp *stamp,
                      Novakms__V1__Stamp **out);

/* A put that is validated except for the store's own limits. dispatch_put_one makes it as a plain
 * write, or returns false and sets *why. */
struct kv_put {
    struct span key;
    struct span value;
    uint64_t ttl_ms;
    bool only_new;
    bool or_same;
};
bool dispatch_put_one(struct dispatch_worker *worker, struct dispatch_call *call,
                      const struct kv_put *put, struct store_stamp *stamp, struct status *why);

/* Sets *why to the reason for which the store refused a write. */
void dispatch_explain_refusal(const struct dispatch_worker *worker,
                              const struct dispatch_call *call, enum store_refusal refusal,
                              struct status *why);
/* Encrypts a value into the arena: nonce, ciphertext, tag. NOMEM, CRYPTO, DENIED. */
RC dispatch_seal_value(struct dispatch_worker *worker, struct dispatch_call *call, struct span key,
                       struct span value, struct span *out);
/* Decrypts a value in place, for dispatch_plain. Returns false and sets *why on error. */
bool dispatch_open_value(struct dispatch_worker *worker, struct dispatch_call *call,
                         struct span key, const struct state_store_value *value,
                         struct status *why);
/* Returns the stamp that the call's next write must exceed. */
struct store_stamp dispatch_stamp_to_follow(const struct dispatch_worker *worker,
                                            const struct dispatch_call *call);

/* Returns true if it is proven that this node has every write that a quorum had when the call asked
 * for the proof. Call it before reading the store. */
bool dispatch_has_proof(const struct dispatch_worker *worker, const struct dispatch_call *call);
/* Requests that proof for a call that found no value. Returns ANSWERED if no member needs to be
 * asked, WAITS, or FAILED once the wait has timed out. */
enum dispatch_outcome dispatch_seek_proof(struct dispatch_worker *worker,
                                          struct dispatch_call *call);

/* Call it before slow work, such as a signature. Returns ANSWERED if the work may run now, or WAITS until it
 * is the app's turn (turns.h). */
enum dispatch_outcome dispatch_take_turn(const struct dispatch_worker *worker,
                                         struct dispatch_call *call);

/* Notes the incarnation of a plain write, so that a later reset of the store is detected. */
void dispatch_note_incarnation(struct state_written *written, const struct store_stamp *stamp);
/* Notes a write that was made for the call. */
void dispatch_note_written(struct dispatch_call *call, const struct store_stamp *stamp);
/* Checks the durability of the call's writes. Returns ANSWERED if it is met, WAITS, or FAILED once
 * the wait has timed out. */
enum dispatch_outcome dispatch_settle(struct dispatch_worker *worker, struct dispatch_call *call);

/* Reads a value and decrypts it in place, for dispatch_plain. AGAIN: `shown` is not covered. QUOTA:
 * the value is longer than the query allows. NOT_FOUND: value->stamp is set. DENIED: any other
 * failure; *why is set. */
RC dispatch_get_one(struct dispatch_worker *worker, struct dispatch_call *call,
                    const struct state_store_query *query, struct state_store_value *value,
                    struct status *why);
/* Returns the plaintext of a value that dispatch_get_one has decrypted. */
static inline ProtobufCBinaryData dispatch_plain(const struct state_store_value *value) {
    return (ProtobufCBinaryData){ value->ciphertext_len - STATE_SEAL_BYTES,
                                  value->ciphertext + XAES_NONCE_BYTES };
}

/* The first checks of every data call: the caller's app id is not reserved, data is being served,
 * and the caller's timestamps are valid by this node's clock. Fills call->shown. */
bool dispatch_check_call(const struct dispatch_worker *worker, struct dispatch_call *call,
                         const Novakms__V1__Stamp *seen, const Novakms__V1__Stamp *wrote);
/* Only checks the stamps, and fills call->shown. */
bool dispatch_check_shown(const struct dispatch_worker *worker, struct dispatch_call *call,
                          const Novakms__V1__Stamp *seen, const Novakms__V1__Stamp *wrote);
/* Returns true if a write may proceed: this node covers the caller's timestamps, or the wait for
 * them has timed out. */
bool dispatch_has_caught_up(const struct dispatch_worker *worker, struct dispatch_call *call);

/* The functions below return ANSWERED, FAILED with call->why set, or WAITS. After WAITS the method is
 * called again and repeats the same function call. Spans in their results live in the arena. */

/* The state of a key that was read, or the value that was written. */
struct dispatch_value {
    bool is_found; /* After a write: the key held a value before. */
    struct span plain;
    struct store_stamp version;
    struct store_stamp stamp; /* Without a value: of the tombstone, or none. */
    uint64_t expires_unix_ms;
};

/* ---- agreement.c ---- */

/* Returns true if the cluster has a node of a release without conditional writes, and the call has not
 * started one. The caller then behaves as that release does. */
bool dispatch_is_mixed_release(const struct dispatch_worker *worker,
                               const struct dispatch_call *call);
/* Runs a linearizable operation. `what->ciphertext` is the plaintext; after_hlc and give_up_at_ms are set
 * here. *is_written tells a write from a failed condition. After a write the caller must still call
 * dispatch_settle. */
enum dispatch_outcome dispatch_agree(struct dispatch_worker *worker, struct dispatch_call *call,
                                     const struct consensus_call *what, struct dispatch_value *out,
                                     bool *is_written);

/* SPDX-License-Identifier: Apache-2.0 */
/* The steps from which methods are built: reading and writing an application's values, waiting for the
 * members, and failing. They run on the call's worker. */
#pragma once

#include "dispatch/agreement.h"
#include "dispatch/call.h"

/* Returns the outcome from the calling function unless it is ANSWERED. */
#define SERVICE_TRY(expr)                       \
    do {                                        \
        enum service_outcome outcome_ = (expr); \
        if (outcome_ != SERVICE_ANSWERED) {     \
            return outcome_;                    \
        }                                       \
    } while (0)

/* Fails the call with NOT_FOUND and the stamp of the tombstone that was read, or none. */
enum service_outcome service_fail_not_found(struct service_call *call,
                                            const struct store_stamp *stamp);
/* Turns a failure that is not the caller's into the call's status. */
enum service_outcome service_fail_internal(struct service_call *call, struct rc rc);
/* Sets *why to the reason why data calls are refused. Returns true if the reason is a takeover of
 * the Python and Rust nodes. */
bool service_explain_hold(const struct service_shared *shared, struct status *why);
/* Returns false if the caller's app id is reserved for the node. */
bool service_may_use_keys(const struct service_worker *worker, const struct service_call *call);
/* Returns the calling app's keys, borrowed until the next call. DENIED for a reserved app id;
 * CRYPTO. */
RC service_app_keys_of(struct service_worker *worker, const struct service_call *call,
                       const struct keys_app **out);
/* Allocates *out in the arena. NOMEM. */
RC service_item_status(struct arena *arena, const struct status *status,
                       Novakms__V1__ItemStatus **out);
/* Allocates *out in the arena, or sets it to NULL if there is no stamp. NOMEM. */
RC service_stamp_out(struct arena *arena, const struct store_stamp *stamp,
                     Novakms__V1__Stamp **out);

/* A put that is validated except for the store's own limits. service_put_one makes it as a plain
 * write, or returns false and sets *why. */
struct service_put {
    struct span key;
    struct span value;
    uint64_t ttl_ms;
    bool only_new;
    bool or_same;
};
bool service_put_one(struct service_worker *worker, struct service_call *call,
                     const struct service_put *put, struct store_stamp *stamp, struct status *why);

/* Sets *why to the reason for which the store refused a write. */
void service_explain_refusal(const struct service_worker *worker, const struct service_call *call,
                             enum store_refusal refusal, struct status *why);
/* Encrypts a value into the arena: nonce, ciphertext, tag. NOMEM, CRYPTO, DENIED. */
RC service_seal_value(struct service_worker *worker, struct service_call *call, struct span key,
                      struct span value, struct span *out);
/* Decrypts a value in place, for service_plain. Returns false and sets *why on error. */
bool service_open_value(struct service_worker *worker, struct service_call *call, struct span key,
                        const struct service_kv_value *value, struct status *why);
/* Returns the stamp that the call's next write must exceed. */
struct store_stamp service_stamp_to_follow(const struct service_worker *worker,
                                           const struct service_call *call);

/* Returns true if it is proven that this node has every write that a quorum had when the call asked
 * for the proof. Call it before reading the store. */
bool service_has_proof(const struct service_worker *worker, const struct service_call *call);
/* Requests that proof for a call that found no value. Returns ANSWERED if no member needs to be
 * asked, WAITS, or FAILED once the wait has timed out. */
enum service_outcome service_seek_proof(struct service_worker *worker, struct service_call *call);

/* Call it before slow work, such as a signature. Returns ANSWERED if the work may run now, or WAITS until it
 * is the app's turn (turns.h). */
enum service_outcome service_take_turn(const struct service_worker *worker,
                                       struct service_call *call);

/* Notes the incarnation of a plain write, so that a later reset of the store is detected. */
void service_note_incarnation(struct service_written *written, const struct store_stamp *stamp);
/* Notes a write that was made for the call. */
void service_note_written(struct service_call *call, const struct store_stamp *stamp);
/* Checks the durability of the call's writes. Returns ANSWERED if it is met, WAITS, or FAILED once
 * the wait has timed out. */
enum service_outcome service_settle(struct service_worker *worker, struct service_call *call);

/* Reads a value and decrypts it in place, for service_plain. AGAIN: `shown` is not covered. QUOTA:
 * the value is longer than the query allows. NOT_FOUND: value->stamp is set. DENIED: any other
 * failure; *why is set. */
RC service_get_one(struct service_worker *worker, struct service_call *call,
                   const struct service_kv_query *query, struct service_kv_value *value,
                   struct status *why);
/* Returns the plaintext of a value that service_get_one has decrypted. */
static inline ProtobufCBinaryData service_plain(const struct service_kv_value *value) {
    return (ProtobufCBinaryData){ value->ciphertext_len - SERVICE_SEAL_BYTES,
                                  value->ciphertext + XAES_NONCE_BYTES };
}

/* The first checks of every data call: the caller's app id is not reserved, data is being served,
 * and the caller's timestamps are valid by this node's clock. Fills call->shown. */
bool service_check_call(const struct service_worker *worker, struct service_call *call,
                        const Novakms__V1__Stamp *seen, const Novakms__V1__Stamp *wrote);
/* Only checks the stamps, and fills call->shown. */
bool service_check_shown(const struct service_worker *worker, struct service_call *call,
                         const Novakms__V1__Stamp *seen, const Novakms__V1__Stamp *wrote);
/* Returns true if a write may proceed: this node covers the caller's timestamps, or the wait for
 * them has timed out. */
bool service_has_caught_up(const struct service_worker *worker, struct service_call *call);

/* The functions below return ANSWERED, FAILED with call->why set, or WAITS. After WAITS the method is
 * called again and repeats the same function call. Spans in their results live in the arena. */

/* The state of a key that was read, or the value that was written. */
struct service_value {
    bool is_found; /* After a write: the key held a value before. */
    struct span plain;
    struct store_stamp version;
    struct store_stamp stamp; /* Without a value: of the tombstone, or none. */
    uint64_t expires_unix_ms;
};

/* ---- agreement.c ---- */

/* Returns true if the cluster has a node of a release without conditional writes, and the call has not
 * started one. The caller then behaves as that release does. */
bool service_is_mixed_release(const struct service_worker *worker, const struct service_call *call);
/* Runs a linearizable operation. `what->ciphertext` is the plaintext; after_hlc and give_up_at_ms are set
 * here. *is_written tells a write from a failed condition. After a write the caller must still call
 * service_settle. */
enum service_outcome service_agree(struct service_worker *worker, struct service_call *call,
                                   const struct consensus_call *what, struct service_value *out,
                                   bool *is_written);

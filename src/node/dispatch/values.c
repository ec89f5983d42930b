/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes an application's values on behalf of a call (values.h). */
#include "dispatch/values.h"

#include <inttypes.h>

#include "auth_base/rules.h"
#include "dispatch/checks.h"

enum dispatch_outcome dispatch_fail_internal(struct dispatch_call *call, struct rc rc) {
    if (rc.err == E_DENIED) {
        status_set(&call->why, STATUS_PERMISSION_DENIED, "the app's id is reserved");
    } else if (rc.err == E_NOMEM) {
        status_set(&call->why, STATUS_UNAVAILABLE,
                   "the node is out of memory for this call; try again");
    } else {
        status_set(&call->why, STATUS_INTERNAL, "the node failed: %s", err_text(rc.err));
    }
    return DISPATCH_FAILED;
}

enum dispatch_outcome dispatch_fail_not_found(struct dispatch_call *call,
                                              const struct store_stamp *stamp) {
    status_set(&call->why, STATUS_NOT_FOUND, "key: holds no value");
    call->stamp = *stamp;
    return DISPATCH_FAILED;
}

bool dispatch_may_use_keys(const struct dispatch_worker *worker, const struct dispatch_call *call) {
    return !auth_app_is_reserved(call->caller->app_id) || worker->is_for_node;
}

RC dispatch_app_keys_of(struct dispatch_worker *worker, const struct dispatch_call *call,
                        const struct keys_app **out) {
    ENSURE(dispatch_may_use_keys(worker, call), DENIED);
    return keys_apps_get(worker->keys, call->caller->app_id, out);
}

enum dispatch_outcome dispatch_take_turn(const struct dispatch_worker *worker,
                                         struct dispatch_call *call) {
    if (worker->turns == NULL || dispatch_turns_begin(worker->turns)) {
        return DISPATCH_ANSWERED;
    }
    call->awaited = DISPATCH_AWAITS_TURN;
    return DISPATCH_WAITS;
}

RC dispatch_item_status(struct arena *arena, const struct status *status,
                        Novakms__V1__ItemStatus **out) {
    Novakms__V1__ItemStatus *item = arena_take(arena, sizeof(*item));
    ENSURE(item != NULL, NOMEM);
    novakms__v1__item_status__init(item);
    item->code = status->code;
    if (status->code != STATUS_OK) {
        size_t len = strlen(status->text) + 1;
        item->message = arena_take(arena, len);
        ENSURE(item->message != NULL, NOMEM);
        memcpy(item->message, status->text, len);
    }
    *out = item;
    return OK;
}

RC dispatch_stamp_out(struct arena *arena, const struct store_stamp *stamp,
                      Novakms__V1__Stamp **out) {
    *out = NULL;
    if (store_stamp_is_none(stamp)) {
        return OK;
    }
    struct {
        Novakms__V1__Stamp message;
        uint8_t writer[STORE_WRITER_BYTES];
    } *made = arena_take(arena, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    novakms__v1__stamp__init(&made->message);
    memcpy(made->writer, stamp->writer, STORE_WRITER_BYTES);
    made->message.hlc = stamp->hlc;
    made->message.writer = (ProtobufCBinaryData){ STORE_WRITER_BYTES, made->writer };
    *out = &made->message;
    return OK;
}

void dispatch_explain_refusal(const struct dispatch_worker *worker,
                              const struct dispatch_call *call, enum store_refusal refusal,
                              struct status *why) {
    const struct store_cfg *cfg = state_store_cfg(worker->shared->kv);
    switch (refusal) {
    case STORE_REFUSED_APP_BYTES:
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "the app's storage is full: MAX_APP_STORAGE is %" PRIu64
                   " bytes, keys, values and bookkeeping together",
                   cfg->app_bytes_max);
        break;
    case STORE_REFUSED_TOTAL_BYTES:
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "the node's storage is full: MAX_STORE_BYTES is %" PRIu64 " bytes",
                   cfg->total_bytes_max);
        break;
    case STORE_REFUSED_TOMBSTONES:
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "too many deletes await garbage collection: MAX_TOMBSTONES_PER_APP is %" PRIu64,
                   cfg->tombstone_count_max);
        break;
    case STORE_REFUSED_NAMESPACES:
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "the node holds data of too many apps: the limit is %" PRIu32,
                   cfg->namespace_count_max);
        break;
    case STORE_REFUSED_SEEN:
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "%s: is dated more than %" PRIu64
                   " ms (MAX_CLOCK_SKEW_MS) ahead of this node's clock",
                   state_shown_max(&call->shown) == &call->shown.wrote ? "wrote" : "seen",
                   cfg->clock_skew_ms);
        break;
    case STORE_REFUSED_CLOCK:
        status_set(why, STATUS_UNAVAILABLE,
                   "this node's clock is more than %" PRIu64
                   " ms (MAX_CLOCK_SKEW_MS) behind its own latest write",
                   cfg->clock_skew_ms);
        break;
    case STORE_REFUSED_EXISTS:
        status_set(why, STATUS_ALREADY_EXISTS, "key: holds a value");
        break;
    case STORE_REFUSED_MEMORY:
        status_set(why, STATUS_UNAVAILABLE, "the node is out of memory; try again");
        break;
    case STORE_REFUSED_KEY:
    case STORE_REFUSED_SEALED:
    case STORE_REFUSED_TTL:
        status_set(why, STATUS_INVALID_ARGUMENT, "the store refused the write: %s",
                   store_refusal_name(refusal));
        break;
    case STORE_REFUSED_NONE:
    case STORE_REFUSED_SKEW:
    case STORE_REFUSED_MALFORMED:
    case STORE_REFUSED_HARD_BYTES:
    case STORE_REFUSED_WRITERS:
    case STORE_REFUSAL_COUNT:
        status_set(why, STATUS_INTERNAL, "the store failed: %s", store_refusal_name(refusal));
        break;
    }
}

RC dispatch_seal_value(struct dispatch_worker *worker, struct dispatch_call *call, struct span key,
                       struct span value, struct span *out) {
    const struct keys_app *keys = NULL;
    TRY(dispatch_app_keys_of(worker, call, &keys));
    const struct stored_value seal = { &keys->seal, call->caller->app_id, key };
    uint8_t *ciphertext = arena_take(call->arena, STATE_SEAL_BYTES + value.len);
    ENSURE(ciphertext != NULL, NOMEM);
    TRY(random_nonce(&worker->nonces, ciphertext, XAES_NONCE_BYTES));
    TRY(stored_value_encrypt(&seal, value, ciphertext));
    *out = (struct span){ ciphertext, STATE_SEAL_BYTES + value.len };
    return OK;
}

/* A presented timestamp that never arrived here may be forged. It may therefore move this node's
 * clock ahead by at most half of the skew that other nodes accept. */
struct store_stamp dispatch_stamp_to_follow(const struct dispatch_worker *worker,
                                            const struct dispatch_call *call) {
    struct store_stamp stamp = *state_shown_max(&call->shown);
    uint64_t ahead_ms = state_store_cfg(worker->shared->kv)->clock_skew_ms / 2;
    uint64_t hlc_max = (call->now_unix_ms + ahead_ms) << STORE_HLC_LOGICAL_BITS;
    if (call->may_miss && stamp.hlc > hlc_max) {
        stamp.hlc = hlc_max;
    }
    /* The writes of a batch may come from both of this node's writers. */
    return stamp.hlc < call->written.stamp.hlc ? call->written.stamp : stamp;
}

/* Incarnations are never reused, so an equal one proves that the store was not reset in between. */
void dispatch_note_incarnation(struct state_written *written, const struct store_stamp *stamp) {
    bool is_same = span_equal((struct span){ stamp->writer, sizeof(stamp->writer) },
                              (struct span){ written->incarnation, sizeof(written->incarnation) });
    written->is_torn = written->is_torn || !is_same;
}

bool dispatch_put_one(struct dispatch_worker *worker, struct dispatch_call *call,
                      const struct kv_put *put, struct store_stamp *stamp, struct status *why) {
    struct store_write write = {
        .app_id = call->caller->app_id,
        .key = put->key,
        .ttl_ms = put->ttl_ms,
        .now_unix_ms = call->now_unix_ms,
        .seen = dispatch_stamp_to_follow(worker, call),
        .only_new = put->only_new,
        .was_here = call->caller->app_id == AUTH_APP_ID_CLUSTER,
    };
    struct rc rc = dispatch_seal_value(worker, call, put->key, put->value, &write.ciphertext);
    if (rc.err != E_OK) {
        (void)dispatch_fail_internal(call, rc);
        *why = call->why;
        return false;
    }
    struct store_written written = { 0 };
    rc = state_store_put(worker->shared->kv, &write, &written);
    if (rc.err != E_OK) {
        dispatch_explain_refusal(worker, call, written.refusal, why);
        return false;
    }
    dispatch_note_incarnation(&call->written, &written.stamp);
    *stamp = written.stamp;
    return true;
}

bool dispatch_is_held(const struct state_shared *shared, uint8_t hold[static REPLICA_HOLD_BYTES]) {
    state_store_lock_briefly(shared->kv);
    const bool is_held = replica_is_held(shared->replica, hold);
    state_store_unlock(shared->kv, false);
    return is_held;
}

bool dispatch_explain_hold(const uint8_t hold[static REPLICA_HOLD_BYTES], struct status *why) {
    bool is_takeover = replica_hold_is_takeover(hold);
    const char *reason = "the cluster's data was lost: restore a backup, or resume without one";
    if (is_takeover) {
        reason = "the data of the Python and Rust nodes is still being taken over: they serve it";
    } else if (replica_hold_is_snapshot(hold)) {
        reason =
            "this node has not received a member's complete data: use another node, or restore "
            "a backup if none has the data";
    }
    status_set(why, STATUS_UNAVAILABLE, "%s", reason);
    if (!is_takeover && !replica_hold_is_snapshot(hold)) {
        why->reason = REASON_AWAITING_RESTORE;
    }
    return is_takeover;
}

bool dispatch_check_call(const struct dispatch_worker *worker, struct dispatch_call *call,
                         const Novakms__V1__Stamp *seen, const Novakms__V1__Stamp *wrote) {
    if (auth_app_is_reserved(call->caller->app_id)) {
        (void)dispatch_fail_internal(call, ERR(DENIED));
        return false;
    }
    uint8_t hold[REPLICA_HOLD_BYTES];
    if (dispatch_is_held(worker->shared, hold)) {
        (void)dispatch_explain_hold(hold, &call->why);
        return false;
    }
    return dispatch_check_shown(worker, call, seen, wrote);
}

bool dispatch_check_shown(const struct dispatch_worker *worker, struct dispatch_call *call,
                          const Novakms__V1__Stamp *seen, const Novakms__V1__Stamp *wrote) {
    const struct dispatch_stamp_cfg cfg = {
        .now_unix_ms = call->now_unix_ms,
        .skew_max_ms = state_store_cfg(worker->shared->kv)->clock_skew_ms,
    };
    return dispatch_check_stamp("seen", seen, &cfg, &call->shown.seen, &call->why) &&
           dispatch_check_stamp("wrote", wrote, &cfg, &call->shown.wrote, &call->why);
}

bool dispatch_has_caught_up(const struct dispatch_worker *worker, struct dispatch_call *call) {
    /* An incarnation's version vector only grows, so the result holds after the lock is
     * released. */
    state_store_writer(worker->shared->kv, call->written.incarnation);
    return call->may_miss || state_store_covers(worker->shared->kv, &call->shown);
}

enum dispatch_outcome dispatch_settle(struct dispatch_worker *worker, struct dispatch_call *call) {
    struct state_written *written = &call->written;
    const struct state_shared *shared = worker->shared;
    if (written->is_torn) {
        call->may_miss = true;
        status_set(&call->why, STATUS_UNKNOWN,
                   "the node had to discard its data during the call; write it again");
        return DISPATCH_FAILED;
    }
    if (written->count == 0 || written->durability == NOVAKMS__V1__DURABILITY__DURABILITY_LOCAL) {
        return DISPATCH_ANSWERED;
    }
    const struct store *store = state_store_lock(shared->kv);
    bool is_met = state_is_durable(shared->replica, store, written, &written->ack_count);
    if (!is_met && written->durability == NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM) {
        dispatch_note_awaited(worker, store, &written->stamp);
    }
    state_store_unlock(shared->kv, false);
    if (is_met) {
        return DISPATCH_ANSWERED;
    }
    if (!call->is_over) {
        call->awaited = DISPATCH_AWAITS_ACKS;
        return DISPATCH_WAITS;
    }
    status_set(&call->why, STATUS_DEADLINE_EXCEEDED,
               "durability: stored here and on %" PRIu32 " peers; that is not enough for %s",
               written->ack_count,
               written->durability == NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM ? "QUORUM"
                                                                                 : "ONE_PEER");
    call->stamp = written->stamp;
    return DISPATCH_FAILED;
}

void dispatch_note_written(struct dispatch_call *call, const struct store_stamp *stamp) {
    call->written.count++;
    if (store_stamp_compare(stamp, &call->written.stamp) > 0) {
        call->written.stamp = *stamp;
    }
}

/* Decrypts in place. */
static RC open_value(struct dispatch_worker *worker, struct dispatch_call *call, struct span key,
                     const struct state_store_value *value) {
    const struct keys_app *keys = NULL;
    TRY(dispatch_app_keys_of(worker, call, &keys));
    const struct stored_value seal = { &keys->seal, call->caller->app_id, key };
    ENSURE(value->ciphertext_len >= STATE_SEAL_BYTES, TRUNCATED);
    const struct span stored = { value->ciphertext, value->ciphertext_len };
    return stored_value_decrypt(&seal, stored, value->ciphertext + XAES_NONCE_BYTES);
}

bool dispatch_open_value(struct dispatch_worker *worker, struct dispatch_call *call,
                         struct span key, const struct state_store_value *value,
                         struct status *why) {
    struct rc rc = open_value(worker, call, key, value);
    if (rc.err == E_BAD_AUTH || rc.err == E_TRUNCATED) {
        status_set(why, STATUS_DATA_LOSS, "key: its stored value does not decrypt");
    } else if (rc.err != E_OK) {
        (void)dispatch_fail_internal(call, rc);
        *why = call->why;
    }
    return rc.err == E_OK;
}

RC dispatch_get_one(struct dispatch_worker *worker, struct dispatch_call *call,
                    const struct state_store_query *query, struct state_store_value *value,
                    struct status *why) {
    struct rc rc = state_store_get(worker->shared->kv, query, call->arena, value);
    if (rc.err == E_AGAIN || rc.err == E_QUOTA) {
        return rc;
    }
    if (rc.err == E_NOT_FOUND) {
        status_set(why, STATUS_NOT_FOUND, "key: holds no value");
        return rc;
    }
    if (rc.err != E_OK) {
        (void)dispatch_fail_internal(call, rc);
        *why = call->why;
        return ERR(DENIED);
    }
    return dispatch_open_value(worker, call, query->key, value, why) ? OK : ERR(DENIED);
}

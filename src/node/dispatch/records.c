/* SPDX-License-Identifier: Apache-2.0 */
/* Reads, lists and changes an application's internal records (records.h). */
#include "dispatch/records.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "dispatch/audit_calls.h"
#include "dispatch/checks.h"
#include "dispatch/priority.h"

#define KEY_BYTES_MAX (1 + NAMED_KEY_NAME_BYTES_MAX)
#define PAGE_BYTES_MAX ((size_t)1024 * 1024)
/* Unauthenticated clients request proofs together, once in this interval, so that they cannot make a node
 * pull from its members without a pause. */
#define PROOF_INTERVAL_MS 50u
/* How long a call waits in total for the members beyond a majority to fetch its writes. */
#define SPREAD_MS 1000u
/* Each lost race means that another write succeeded. */
#define TRY_COUNT_MAX 32u
/* A change with priority also loses to the writes that began before its claim arrived. */
#define PRIORITY_TRY_COUNT_MAX 1024u
#define RETRY_MS 25u

enum phase { PHASE_READ, PHASE_DECIDE, PHASE_WRITE, PHASE_SETTLE, PHASE_SPREAD, PHASE_DONE };

/* The progress of one dispatch_record_change. */
struct progress {
    struct progress *next;
    uint8_t key_bytes[KEY_BYTES_MAX];
    struct span key;
    enum phase phase;
    uint32_t try_count;
    uint64_t begun_at_ms;
    uint64_t retry_at_ms; /* The end of its last pause. */
    bool has_claim;
    struct dispatch_value latest;
    struct consensus_call write;
    struct store_stamp stamp; /* Of the write; none until it is made. */
    struct audit_event event; /* Of the write. */
    bool has_event;           /* It is not logged yet. */
};

/* What a call keeps while it waits. In its arena. */
struct dispatch_record_call {
    struct dispatch_proof proof;
    uint64_t ask_at_ms; /* For an unauthenticated client: when it may request its proof. */
    uint64_t spread_until_ms;
    struct progress *changes;
};

bool dispatch_check_name(const char *field, struct span name, struct status *why) {
    if (named_key_is_plain_name(name)) {
        return true;
    }
    status_set(why, STATUS_INVALID_ARGUMENT, "%s: must have " NAMED_KEY_NAME_RULE, field);
    return false;
}

static struct span key_of(const struct dispatch_record_id *id, uint8_t out[static KEY_BYTES_MAX]) {
    ASSERT(id->name.len < KEY_BYTES_MAX);
    out[0] = (uint8_t)id->kind;
    if (id->name.len > 0) {
        memcpy(out + 1, id->name.ptr, id->name.len);
    }
    return (struct span){ out, 1 + id->name.len };
}

static bool check_call(const struct dispatch_worker *worker, struct dispatch_call *call) {
    if (!dispatch_check_call(worker, call, NULL, NULL)) {
        return false;
    }
    if (!record_has_internal(call->caller->app_id)) {
        status_set(&call->why, STATUS_FAILED_PRECONDITION,
                   "an app whose id is 2^61 or more cannot have named keys or secrets");
        return false;
    }
    return true;
}

/* Returns NULL without memory. */
static struct dispatch_record_call *state_of(struct dispatch_call *call) {
    if (call->records == NULL) {
        call->records = arena_take(call->arena, sizeof(*call->records));
        if (call->records != NULL) {
            *call->records = (struct dispatch_record_call){ 0 };
        }
    }
    return call->records;
}

/* ---- Reading ---- */

static bool is_confirmed(struct dispatch_worker *worker, const struct dispatch_call *call) {
    return call->records != NULL && dispatch_lease_extend(worker, &call->records->proof);
}

static bool has_members(const struct state_shared *shared) {
    (void)state_store_lock(shared->kv);
    bool has_others = replica_other_count(shared->replica) > 0;
    state_store_unlock(shared->kv, false);
    return has_others;
}

/* Returns ANSWERED once an unauthenticated client may request a proof. */
static enum dispatch_outcome await_interval(const struct dispatch_worker *worker,
                                            struct dispatch_call *call, uint64_t now_ms) {
    struct dispatch_record_call *state = call->records;
    if (state->ask_at_ms == 0 && has_members(worker->shared)) {
        state->ask_at_ms = now_ms + PROOF_INTERVAL_MS - now_ms % PROOF_INTERVAL_MS;
        call->awaited = DISPATCH_AWAITS_PAUSE;
        call->pause_until_ms = state->ask_at_ms;
        return DISPATCH_WAITS;
    }
    if (now_ms < state->ask_at_ms) {
        status_set(
            &call->why, STATUS_UNAVAILABLE,
            "the call's timeout is too short, or too many calls wait on this node; try again");
        return DISPATCH_FAILED;
    }
    return DISPATCH_ANSWERED;
}

/* Returns ANSWERED once the store has every write that was acknowledged before the call began. */
static enum dispatch_outcome confirm(struct dispatch_worker *worker, struct dispatch_call *call) {
    struct dispatch_record_call *state = state_of(call);
    if (state == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    if (state->proof.moment == 0) {
        uint64_t now_ms = clock_mono_ms();
        DISPATCH_TRY(call->is_unauthenticated ? await_interval(worker, call, now_ms)
                                              : DISPATCH_ANSWERED);
        state->proof = dispatch_lease_ask(worker, now_ms);
        call->absence_moment = state->proof.moment;
    }
    if (is_confirmed(worker, call)) {
        return DISPATCH_ANSWERED;
    }
    if (!call->is_unproven) {
        call->awaited = DISPATCH_AWAITS_ABSENCE;
        return DISPATCH_WAITS;
    }
    status_set(&call->why, STATUS_UNAVAILABLE,
               "this node cannot confirm with a majority that its records of keys and secrets are "
               "current; use another node");
    return DISPATCH_FAILED;
}

static RC read_stored(struct dispatch_worker *worker, struct dispatch_call *call, struct span key,
                      struct dispatch_value *out) {
    const struct state_store_query query = { .app_id = record_internal_id(call->caller->app_id),
                                             .key = key,
                                             .now_unix_ms = call->now_unix_ms,
                                             .ciphertext_bytes_max = SIZE_MAX };
    struct state_store_value value;
    const struct keys_app *keys = NULL;
    TRY(state_store_get(worker->shared->kv, &query, call->arena, &value));
    struct rc rc = keys_apps_get(worker->keys, query.app_id, &keys);
    ENSURE(rc.err != E_NOT_FOUND, UNAVAILABLE); /* The master secret is missing, not the record. */
    TRY(rc);
    ENSURE(value.ciphertext_len >= STATE_SEAL_BYTES, BAD_AUTH);
    TRY(stored_value_decrypt(&(struct stored_value){ &keys->seal, query.app_id, key },
                             (struct span){ value.ciphertext, value.ciphertext_len },
                             value.ciphertext + XAES_NONCE_BYTES));
    *out = (struct dispatch_value){ .is_found = true,
                                    .plain = dispatch_span(dispatch_plain(&value)),
                                    .stamp = value.stamp };
    return OK;
}

static enum dispatch_outcome read_local(struct dispatch_worker *worker, struct dispatch_call *call,
                                        struct span key, struct dispatch_value *out) {
    *out = (struct dispatch_value){ 0 };
    struct rc rc = read_stored(worker, call, key, out);
    if (rc.err == E_BAD_AUTH) {
        status_set(&call->why, STATUS_DATA_LOSS, "name: its stored record does not decrypt");
        return DISPATCH_FAILED;
    }
    return rc.err == E_OK || rc.err == E_NOT_FOUND ? DISPATCH_ANSWERED
                                                   : dispatch_fail_internal(call, rc);
}

enum dispatch_outcome dispatch_record_read(struct dispatch_worker *worker,
                                           struct dispatch_call *call,
                                           const struct dispatch_record_id *id, bool is_fresh,
                                           struct dispatch_value *out) {
    uint8_t bytes[KEY_BYTES_MAX];
    const struct span key = key_of(id, bytes);
    if (!check_call(worker, call)) {
        return DISPATCH_FAILED;
    }
    if (!is_fresh && dispatch_lease_holds(worker, clock_mono_ms())) {
        DISPATCH_TRY(read_local(worker, call, key, out));
        if (out->is_found) {
            return DISPATCH_ANSWERED;
        }
    }
    DISPATCH_TRY(confirm(worker, call));
    return read_local(worker, call, key, out);
}

/* ---- Listing ---- */

static enum dispatch_outcome read_page(struct dispatch_worker *worker, struct dispatch_call *call,
                                       const struct state_store_page *page,
                                       struct dispatch_record_page *out) {
    size_t bytes = 0;
    *out = (struct dispatch_record_page){ .has_more = page->more };
    out->records = arena_take(call->arena, page->count * sizeof(*out->records));
    if (out->records == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    for (size_t i = 0; i < page->count; i++) {
        const struct span key = { page->entries[i].key, page->entries[i].key_len };
        struct dispatch_value value = { 0 };
        if (bytes > PAGE_BYTES_MAX) {
            out->has_more = true;
            break;
        }
        DISPATCH_TRY(read_local(worker, call, key, &value));
        char *name = arena_take(call->arena, key.len);
        if (name == NULL) {
            return dispatch_fail_internal(call, ERR(NOMEM));
        }
        memcpy(name, key.ptr + 1, key.len - 1);
        name[key.len - 1] = '\0';
        if (value.is_found) { /* Otherwise it was deleted a moment ago. */
            out->records[out->count++] = (struct dispatch_record){ name, value.plain };
            bytes += value.plain.len;
        }
    }
    if (out->count == 0 && out->has_more) { /* The client could not ask for the next page. */
        status_set(&call->why, STATUS_ABORTED, "the listed records were deleted; try again");
        return DISPATCH_FAILED;
    }
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome dispatch_record_list(struct dispatch_worker *worker,
                                           struct dispatch_call *call,
                                           const struct dispatch_record_id *after, uint32_t limit,
                                           struct dispatch_record_page *out) {
    uint8_t bytes[KEY_BYTES_MAX];
    if (limit > DISPATCH_LIST_LIMIT_MAX) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "limit: is %" PRIu32 "; it must be 1 to %u, or 0 for %u", limit,
                   DISPATCH_LIST_LIMIT_MAX, DISPATCH_LIST_LIMIT_DEFAULT);
        return DISPATCH_FAILED;
    }
    if (!check_call(worker, call)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(confirm(worker, call));
    DISPATCH_TRY(dispatch_take_turn(worker, call));
    const struct state_store_range range = {
        .app_id = record_internal_id(call->caller->app_id),
        .prefix = { bytes, 1 },
        .after = key_of(after, bytes),
        .now_unix_ms = call->now_unix_ms,
        .limit = limit == 0 ? DISPATCH_LIST_LIMIT_DEFAULT : limit,
        .skips_expiring = true,
    };
    struct state_store_page page;
    struct rc rc = state_store_list(worker->shared->kv, &range, call->arena, &page);
    return rc.err == E_OK ? read_page(worker, call, &page, out) : dispatch_fail_internal(call, rc);
}

/* ---- Changing ---- */

/* dispatch_agree in the caller's internal namespace. */
static enum dispatch_outcome agree(struct dispatch_worker *worker, struct dispatch_call *call,
                                   const struct consensus_call *what, struct dispatch_value *out,
                                   bool *is_written) {
    const struct dispatch_caller *caller = call->caller;
    const struct dispatch_caller internal = { .app_id = record_internal_id(caller->app_id) };
    bool is_for_node = worker->is_for_node;
    call->caller = &internal;
    worker->is_for_node = true;
    enum dispatch_outcome outcome = dispatch_agree(worker, call, what, out, is_written);
    worker->is_for_node = is_for_node;
    call->caller = caller;
    return outcome;
}

/* Returns NULL without memory. */
static struct progress *progress_of(struct dispatch_call *call,
                                    const struct dispatch_record_id *id) {
    uint8_t bytes[KEY_BYTES_MAX];
    const struct span key = key_of(id, bytes);
    struct dispatch_record_call *state = state_of(call);
    if (state == NULL) {
        return NULL;
    }
    struct progress *at = state->changes;
    while (at != NULL && !span_equal(at->key, key)) {
        at = at->next;
    }
    if (at == NULL && (at = arena_take(call->arena, sizeof(*at))) != NULL) {
        *at = (struct progress){ .next = state->changes,
                                 .phase = PHASE_READ,
                                 .begun_at_ms = clock_mono_ms() };
        at->key = key_of(id, at->key_bytes);
        state->changes = at;
    }
    return at;
}

static enum dispatch_outcome fail_contended(struct dispatch_call *call, const char *reason) {
    status_set(&call->why, STATUS_UNAVAILABLE, "%s; try again", reason);
    return DISPATCH_FAILED;
}

static enum dispatch_outcome retry_later(struct dispatch_call *call, struct progress *at) {
    at->retry_at_ms = clock_mono_ms() + RETRY_MS;
    call->awaited = DISPATCH_AWAITS_PAUSE;
    call->pause_until_ms = at->retry_at_ms;
    return DISPATCH_WAITS;
}

/* A pause ends early if the call is near its deadline, or cannot be parked. */
static bool can_pause(const struct progress *at) {
    return clock_mono_ms() >= at->retry_at_ms;
}

/* A replayed request changes nothing, so it must not make other changes wait. Until the latest record is read,
 * this node's copy decides. */
static bool would_write(struct dispatch_worker *worker, struct dispatch_call *call,
                        const struct dispatch_record_change *change, const struct progress *at) {
    const struct status why = call->why;
    struct dispatch_value value = at->latest;
    struct span next = SPAN_EMPTY;
    const bool writes = (at->phase != PHASE_READ ||
                         read_local(worker, call, at->key, &value) == DISPATCH_ANSWERED) &&
                        change->decide(change->ctx, call, &value, &next) == DISPATCH_RECORD_PUT;
    call->why = why;
    return writes;
}

/* Claims priority, or waits for the change that has it. Without members, a change runs without a break. */
static enum dispatch_outcome await_priority(struct dispatch_worker *worker,
                                            struct dispatch_call *call,
                                            const struct dispatch_record_change *change,
                                            struct progress *at) {
    if (change->id.kind != DISPATCH_RECORD_KEY || !has_members(worker->shared)) {
        return DISPATCH_ANSWERED;
    }
    if (change->has_priority) {
        at->has_claim = at->has_claim || would_write(worker, call, change, at);
        if (at->has_claim) {
            dispatch_priority_set(worker->shared, call, true);
        }
    } else if (dispatch_priority_is_claimed(worker->shared, call)) {
        return can_pause(at) ? retry_later(call, at)
                             : fail_contended(call, "the app's owner is changing a key");
    }
    return DISPATCH_ANSWERED;
}

static void audit_unknown(const struct state_shared *shared, struct progress *at) {
    if (!at->has_event) {
        return;
    }
    const struct span known = at->event.detail;
    struct audit_event event = at->event;
    char detail[AUDIT_DETAIL_BYTES];
    (void)snprintf(detail, sizeof(detail), "outcome=unknown%s%.*s", known.len > 0 ? " " : "",
                   (int)known.len, known.len > 0 ? (const char *)known.ptr : "");
    event.detail = span_str(detail);
    audit_add(shared->audit, &event);
    at->has_event = false;
}

/* Starts a change with priority again if competing operations may have caused its failure: they can use up
 * the node's limit, or leave a write in doubt. */
static enum dispatch_outcome retry_or_fail(const struct state_shared *shared,
                                           struct dispatch_call *call, struct progress *at) {
    struct status why;
    if (!at->has_claim || !can_pause(at) ||
        (call->why.code != STATUS_UNAVAILABLE && call->why.code != STATUS_UNKNOWN)) {
        return DISPATCH_FAILED;
    }
    (void)state_store_lock(shared->kv);
    const bool has_majority = replica_can_agree(shared->replica, &why);
    state_store_unlock(shared->kv, false);
    /* With half of its time left, the client can try another node. The claim stays for that attempt. */
    if (!has_majority || clock_mono_ms() >= at->begun_at_ms / 2 + call->deadline_at_ms / 2) {
        at->has_claim = false;
        return DISPATCH_FAILED;
    }
    if (call->why.code == STATUS_UNKNOWN) {
        audit_unknown(shared, at);
    }
    at->has_event = false;
    at->phase = PHASE_READ;
    call->agreements = NULL;
    return retry_later(call, at);
}

static enum dispatch_outcome read_latest(struct dispatch_worker *worker, struct dispatch_call *call,
                                         const struct dispatch_record_change *change,
                                         struct progress *at) {
    const struct consensus_call get = { .kind = CONSENSUS_GET, .key = at->key };
    bool is_written = false;
    if (!check_call(worker, call)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(await_priority(worker, call, change, at));
    const enum dispatch_outcome outcome = agree(worker, call, &get, &at->latest, &is_written);
    DISPATCH_TRY(outcome == DISPATCH_FAILED ? retry_or_fail(worker->shared, call, at) : outcome);
    at->phase = PHASE_DECIDE;
    return DISPATCH_ANSWERED;
}

static enum dispatch_outcome decide(struct dispatch_call *call,
                                    const struct dispatch_record_change *change,
                                    struct progress *at) {
    struct span next = SPAN_EMPTY;
    if (at->try_count++ == (change->has_priority ? PRIORITY_TRY_COUNT_MAX : TRY_COUNT_MAX)) {
        return fail_contended(call, "other calls keep changing the record");
    }
    enum dispatch_record_action action = change->decide(change->ctx, call, &at->latest, &next);
    if (action == DISPATCH_RECORD_REFUSE) {
        return DISPATCH_FAILED;
    }
    bool is_put = action == DISPATCH_RECORD_PUT;
    bool is_found = at->latest.is_found;
    at->write = (struct consensus_call){
        .kind = is_put ? CONSENSUS_PUT : CONSENSUS_DELETE,
        .condition = is_found ? CONSENSUS_IF_VERSION : CONSENSUS_IF_ABSENT,
        .key = at->key,
        .ciphertext = is_put ? next : SPAN_EMPTY,
        .ttl_ms = is_put ? change->ttl_ms : 0,
        .version = is_found ? at->latest.version : STORE_STAMP_NONE,
        .ignores_quota = change->ignores_quota,
    };
    at->event = dispatch_audit_event(call, AUDIT_CALL_FAILED); /* describe sets the kind. */
    at->event.name = change->id.name;
    at->event.detail = change->detail;
    at->has_event = is_put && change->describe(change, &at->latest, next, &at->event);
    at->phase = is_put || (action == DISPATCH_RECORD_DELETE && is_found) ? PHASE_WRITE : PHASE_DONE;
    return DISPATCH_ANSWERED;
}

static enum dispatch_outcome write_next(struct dispatch_worker *worker, struct dispatch_call *call,
                                        struct progress *at) {
    struct dispatch_value found = { 0 };
    bool is_written = false;
    const enum dispatch_outcome outcome = agree(worker, call, &at->write, &found, &is_written);
    DISPATCH_TRY(outcome == DISPATCH_FAILED ? retry_or_fail(worker->shared, call, at) : outcome);
    if (is_written && at->has_event) {
        audit_add(worker->shared->audit, &at->event);
    }
    at->has_event = false;
    if (is_written) {
        at->stamp = found.stamp;
        at->phase = PHASE_SETTLE;
    } else {
        at->latest = found;
        at->phase = PHASE_DECIDE;
        call->agreements = call->agreements->next; /* The next attempt is a new operation. */
    }
    return DISPATCH_ANSWERED;
}

/* A member that holds a lease does not ask for newer records. Waiting until it has fetched the write lets
 * the caller's next call see the write on any node that responds. */
static enum dispatch_outcome spread(const struct dispatch_worker *worker,
                                    struct dispatch_call *call, struct progress *at) {
    struct dispatch_record_call *state = call->records;
    at->phase = PHASE_DONE;
    (void)state_store_lock(worker->shared->kv);
    bool is_everywhere = replica_living_have(worker->shared->replica, &at->stamp);
    state_store_unlock(worker->shared->kv, false);
    if (is_everywhere) {
        return DISPATCH_ANSWERED;
    }
    if (state->spread_until_ms == 0) {
        state->spread_until_ms = clock_mono_ms() + SPREAD_MS;
    }
    call->awaited = DISPATCH_AWAITS_PAUSE;
    call->pause_until_ms = state->spread_until_ms;
    call->pause_stamp = at->stamp;
    return DISPATCH_WAITS;
}

static enum dispatch_outcome step(struct dispatch_worker *worker, struct dispatch_call *call,
                                  const struct dispatch_record_change *change,
                                  struct progress *at) {
    switch (at->phase) {
    case PHASE_READ:
        return read_latest(worker, call, change, at);
    case PHASE_DECIDE:
        DISPATCH_TRY(await_priority(worker, call, change, at));
        return decide(call, change, at);
    case PHASE_WRITE:
        return write_next(worker, call, at);
    case PHASE_SETTLE:
        DISPATCH_TRY(dispatch_settle(worker, call));
        call->is_over = false; /* The call's next write may wait again. */
        at->phase = PHASE_SPREAD;
        break;
    case PHASE_SPREAD:
        return spread(worker, call, at);
    case PHASE_DONE:
        break;
    }
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome dispatch_record_change(struct dispatch_worker *worker,
                                             struct dispatch_call *call,
                                             const struct dispatch_record_change *change,
                                             struct dispatch_record_changed *out) {
    struct progress *at = progress_of(call, &change->id);
    if (at == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    call->is_write = true;
    while (at->phase != PHASE_DONE) {
        const enum dispatch_outcome outcome = step(worker, call, change, at);
        if (at->has_claim && (outcome == DISPATCH_FAILED || at->phase > PHASE_WRITE)) {
            dispatch_priority_set(worker->shared, call, false);
            at->has_claim = false;
        }
        DISPATCH_TRY(outcome);
    }
    bool is_written = !store_stamp_is_none(&at->stamp);
    *out = (struct dispatch_record_changed){
        .existed = at->latest.is_found,
        .is_written = is_written,
        .plain = is_written ? at->write.ciphertext : at->latest.plain,
        .previous = at->latest.plain,
    };
    return DISPATCH_ANSWERED;
}

void dispatch_record_audit_unsettled(const struct state_shared *shared,
                                     struct dispatch_record_call *records,
                                     const struct state_written *written) {
    if (records == NULL || (written->count == 0 && !written->may_be_written)) {
        return;
    }
    for (struct progress *at = records->changes; at != NULL; at = at->next) {
        audit_unknown(shared, at);
    }
}

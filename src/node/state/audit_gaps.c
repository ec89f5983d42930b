/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and lists the records of gaps in the audit log (audit_gaps.h). */
#include "state/audit_gaps.h"

#include "replica/voters.h"
#include "state/history.h"
#include "store/audit.h"

/* A key is 8 bytes 0xff, the scope, the lane, the cause and the id. It sorts after all segments and has another
 * length, so a walk over the segments skips it, also in 0.2.0. */
#define KEY_BYTES 26u
#define SCOPE_ALL UINT64_MAX
#define LISTED_COUNT_MAX (AUDIT_GAP_COUNT_MAX / 2 - 4)
#define ARENA_BYTES ((size_t)256 * 1024)
/* A backup lacks the counts of its last minute. */
#define UNWRITTEN_MS 60000u

static RC write_key(struct writer *w, const struct audit_gap *gap, uint64_t id) {
    TRY(write_u64(w, UINT64_MAX));
    TRY(write_u64(w, gap->lane == AUDIT_LANE_ALL ? SCOPE_ALL : gap->app_id));
    TRY(write_u8(w, gap->lane));
    TRY(write_u8(w, (uint8_t)gap->cause));
    return write_u64(w, id);
}

static struct audit_gap gap_until(enum audit_cause cause, uint64_t unix_ms) {
    return (struct audit_gap){ .cause = cause, .lane = AUDIT_LANE_ALL, .to_unix_ms = unix_ms };
}

static RC read_gap(const struct state_own *own, struct span key, struct audit_gap *out) {
    AUTO(xaes_key_close) struct xaes_key data_key = { 0 };
    AUTO(arena_close) struct arena arena = { 0 };
    const struct stored_value seal = { &data_key, STORE_AUDIT_ID, key };
    struct span value = SPAN_EMPTY;
    arena_init(&arena, ARENA_BYTES);
    TRY(state_own_key(own->shared->keys, own->secret_hash, STORE_AUDIT_ID, &data_key));
    TRY(state_own_read(own->shared->kv, &seal, own->now_unix_ms, &arena, &value));
    struct reader r = { value.ptr, value.len };
    return audit_gap_read(&r, out);
}

static RC read_hold_id(const uint8_t hold[static REPLICA_HOLD_BYTES], uint64_t *out) {
    return read_u64(&(struct reader){ hold + (REPLICA_HOLD_BYTES - 8), 8 }, out);
}

/* ---- Recording ---- */

RC audit_gaps_note(const struct state_own *own, struct audit_gap gap, uint64_t id,
                   uint64_t ttl_ms) {
    uint8_t key_bytes[KEY_BYTES];
    uint8_t value_bytes[AUDIT_SIGNER_BYTES];
    struct writer key = { key_bytes, 0, sizeof(key_bytes) };
    struct writer value = { value_bytes, 0, sizeof(value_bytes) };
    struct audit_gap known = { 0 };
    struct store_stamp stamp;
    TRY(write_key(&key, &gap, id));
    const struct rc rc = read_gap(own, writer_span(&key), &known);
    ENSURE(rc.err != E_NOMEM, NOMEM);
    gap.from_unix_ms =
        known.from_unix_ms > gap.from_unix_ms ? known.from_unix_ms : gap.from_unix_ms;
    gap.to_unix_ms = known.to_unix_ms > gap.to_unix_ms ? known.to_unix_ms : gap.to_unix_ms;
    TRY(audit_gap_write(&value, &gap));
    const struct state_own_write write = { writer_span(&key), writer_span(&value), ttl_ms };
    return state_own_write_in(own, STORE_AUDIT_ID, &write, &stamp);
}

RC audit_gaps_note_loss(const struct state_own *own, const uint8_t hold[static REPLICA_HOLD_BYTES],
                        uint64_t backup_unix_ms) {
    struct audit_gap gap = gap_until(AUDIT_GAP_DATA_LOST, 0);
    uint64_t id = 0;
    TRY(read_hold_id(hold, &id));
    /* The new history replaces the only trace of a loss under 0.2.0. */
    TRY(state_history_undated_loss(own, &gap.to_unix_ms));
    TRY(gap.to_unix_ms == 0 ? OK : audit_gaps_note(own, gap, 0, 0));
    gap.from_unix_ms = backup_unix_ms > UNWRITTEN_MS ? backup_unix_ms - UNWRITTEN_MS : 0;
    gap.to_unix_ms = own->now_unix_ms;
    return audit_gaps_note(own, gap, id, 0);
}

RC audit_gaps_note_majority(const struct state_own *own, uint64_t loss_number) {
    const struct audit_gap gap = gap_until(AUDIT_GAP_MAJORITY_LOST, own->now_unix_ms);
    uint8_t bytes[KEY_BYTES];
    struct writer key = { bytes, 0, sizeof(bytes) };
    TRY(write_key(&key, &gap, loss_number));
    return state_store_holds(own->shared->kv, STORE_AUDIT_ID, writer_span(&key), own->now_unix_ms)
               ? OK
               : audit_gaps_note(own, gap, loss_number, 0);
}

/* ---- Listing ---- */

/* Skips a gap whose events would all have expired. */
static RC add(const struct state_own *own, struct audit_gap gap, struct writer *out) {
    return gap.to_unix_ms + AUDIT_CHANGES_TTL_MS < own->now_unix_ms ? OK
                                                                    : audit_gap_write(out, &gap);
}

/* Scope 0 is all scopes. */
static RC find_keys(const struct state_own *own, uint64_t scope, struct arena *arena,
                    struct state_store_page *out) {
    uint8_t bytes[KEY_BYTES];
    struct writer prefix = { bytes, 0, sizeof(bytes) };
    TRY(write_u64(&prefix, UINT64_MAX));
    TRY(scope == 0 ? OK : write_u64(&prefix, scope));
    const struct state_store_range range = { .app_id = STORE_AUDIT_ID,
                                             .prefix = writer_span(&prefix),
                                             .now_unix_ms = own->now_unix_ms,
                                             .limit = LISTED_COUNT_MAX };
    return state_store_list(own->shared->kv, &range, arena, out);
}

RC audit_gaps_survived(const struct state_own *own, uint64_t *unix_ms) {
    AUTO(arena_close) struct arena arena = { 0 };
    struct state_store_page page = { 0 };
    uint64_t undated_unix_ms = 0;
    uint64_t majority_unix_ms = UINT64_MAX;
    arena_init(&arena, ARENA_BYTES);
    TRY(state_history_undated_loss(own, &undated_unix_ms));
    TRY(find_keys(own, SCOPE_ALL, &arena, &page));
    uint64_t oldest = undated_unix_ms != 0 || page.more ? 0 : UINT64_MAX;
    for (size_t i = 0; i < page.count; i++) {
        const struct span key = { page.entries[i].key, page.entries[i].key_len };
        struct audit_gap gap = { 0 };
        if (read_gap(own, key, &gap).err != E_OK) {
            oldest = 0;
        } else if (gap.cause == AUDIT_GAP_DATA_LOST) {
            oldest = gap.from_unix_ms < oldest ? gap.from_unix_ms : oldest;
        } else if (gap.cause == AUDIT_GAP_MAJORITY_LOST && gap.to_unix_ms < majority_unix_ms) {
            majority_unix_ms = gap.to_unix_ms;
        }
    }
    oldest = oldest == 0 || oldest == UINT64_MAX ? 0 : oldest + UNWRITTEN_MS;
    *unix_ms = oldest < majority_unix_ms ? oldest : 0;
    return OK;
}

/* A gap that cannot be listed or read counts as an unknown gap. */
static RC list_scope(const struct state_own *own, uint64_t scope, struct writer *out) {
    const struct audit_gap unknown = gap_until(AUDIT_GAP_UNKNOWN, own->now_unix_ms);
    AUTO(arena_close) struct arena arena = { 0 };
    struct state_store_page page = { 0 };
    arena_init(&arena, ARENA_BYTES);
    TRY(find_keys(own, scope, &arena, &page));
    for (size_t i = 0; i < page.count; i++) {
        const struct span key = { page.entries[i].key, page.entries[i].key_len };
        struct audit_gap gap = { 0 };
        const bool is_read = read_gap(own, key, &gap).err == E_OK;
        TRY(add(own, is_read ? gap : unknown, out));
    }
    return page.more ? add(own, unknown, out) : OK;
}

static enum audit_cause present_cause(const struct state_shared *shared) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    struct status why;
    struct voters_health health;
    (void)state_store_lock(shared->kv);
    const bool is_held = replica_is_held(shared->replica, hold);
    replica_health(shared->replica, &health);
    const bool has_majority = health.can_read && replica_can_agree(shared->replica, &why);
    state_store_unlock(shared->kv, false);
    if (is_held) {
        return AUDIT_GAP_DATA_LOST;
    }
    return has_majority ? AUDIT_GAP_NONE : AUDIT_GAP_ISOLATED;
}

RC audit_gaps_list(const struct state_own *own, uint64_t app_id, struct writer *out) {
    uint64_t lost_unix_ms = 0;
    TRY(add(own, gap_until(present_cause(own->shared), own->now_unix_ms), out));
    TRY(state_history_undated_loss(own, &lost_unix_ms));
    TRY(lost_unix_ms == 0 ? OK : add(own, gap_until(AUDIT_GAP_DATA_LOST, lost_unix_ms), out));
    TRY(list_scope(own, app_id, out));
    return app_id == 0 ? OK : list_scope(own, SCOPE_ALL, out);
}

/* ---- Losses ---- */

_Static_assert(LISTED_COUNT_MAX + 4 <= AUDIT_LOSS_COUNT_MAX,
               "four entries have no record of a gap");

static struct audit_loss read_loss(const struct state_own *own, struct span key) {
    struct audit_gap gap = { 0 };
    uint64_t id = 0;
    if (key.len != KEY_BYTES || read_gap(own, key, &gap).err != E_OK ||
        read_u64(&(struct reader){ key.ptr + KEY_BYTES - sizeof(id), sizeof(id) }, &id).err !=
            E_OK) {
        return (struct audit_loss){ .cause = AUDIT_GAP_UNKNOWN };
    }
    return (struct audit_loss){ gap.cause, id, gap.to_unix_ms,
                                gap.from_unix_ms == 0 ? 0 : gap.from_unix_ms + UNWRITTEN_MS };
}

RC audit_gaps_losses(const struct state_own *own,
                     struct audit_loss out[static AUDIT_LOSS_COUNT_MAX], size_t *count) {
    AUTO(arena_close) struct arena arena = { 0 };
    struct state_store_page page = { 0 };
    uint64_t undated_unix_ms = 0;
    const bool is_confirmed = present_cause(own->shared) == AUDIT_GAP_NONE;
    uint8_t hold[REPLICA_HOLD_BYTES];
    uint64_t hold_id = 0;
    *count = 0;
    /* The node serves before the audit log's writer has recorded a lost majority. */
    (void)state_store_lock(own->shared->kv);
    uint64_t unrecorded = replica_loss_number(own->shared->replica);
    const bool is_held = replica_is_held(own->shared->replica, hold);
    state_store_unlock(own->shared->kv, false);
    TRY(read_hold_id(hold, &hold_id));
    arena_init(&arena, ARENA_BYTES);
    TRY(state_history_undated_loss(own, &undated_unix_ms));
    TRY(find_keys(own, SCOPE_ALL, &arena, &page));
    for (size_t i = 0; i < page.count; i++) {
        const struct audit_loss loss =
            read_loss(own, (struct span){ page.entries[i].key, page.entries[i].key_len });
        const bool is_majority = loss.cause == AUDIT_GAP_MAJORITY_LOST;
        unrecorded = is_majority && loss.id == unrecorded ? 0 : unrecorded;
        /* A loss gets its final dates when its wait for a restore ends. */
        const bool is_over = loss.cause == AUDIT_GAP_DATA_LOST && !(is_held && loss.id == hold_id);
        if (is_majority || is_over || loss.cause == AUDIT_GAP_UNKNOWN) {
            out[(*count)++] = loss;
        }
    }
    /* A large number follows a loss of all nodes, which the wait for a restore has recorded. */
    if (unrecorded != 0 && (unrecorded <= UINT32_MAX || *count == 0)) {
        out[(*count)++] = (struct audit_loss){ .cause = AUDIT_GAP_MAJORITY_LOST, .id = unrecorded };
    }
    if (undated_unix_ms != 0) {
        out[(*count)++] =
            (struct audit_loss){ .cause = AUDIT_GAP_DATA_LOST, .unix_ms = undated_unix_ms };
    }
    if (!is_confirmed) {
        out[(*count)++] = (struct audit_loss){ .cause = AUDIT_GAP_ISOLATED };
    }
    if (page.more) {
        out[(*count)++] = (struct audit_loss){ .cause = AUDIT_GAP_UNKNOWN };
    }
    return OK;
}

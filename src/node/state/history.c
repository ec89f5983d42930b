/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster's records of its data history (history.h). */
#include "state/history.h"

#include "auth_base/rules.h"
#include "state/audit_gaps.h"

/* Each history has a key of its own, which ends with its id, and the first key in order is the current
 * one. So an older record that a restore or a returning node brings back changes nothing, whatever its
 * timestamp. An id is a u64 that decreases with time, followed by random bytes. */
#define HISTORY_PREFIX "backup/history/"
#define HISTORY_KEY_BYTES (sizeof(HISTORY_PREFIX) - 1 + BACKUP_HISTORY_BYTES)
#define HISTORY_RANDOM_BYTES (BACKUP_HISTORY_BYTES - 8)
#define LOSS_KEY "data/lost"
#define LOSS_VALUE "dated" /* 0.2.0 wrote one byte. */
#define ARENA_BYTES_MAX 16384

RC state_history_read(const struct state_own *own, uint8_t out[static BACKUP_HISTORY_BYTES]) {
    const struct state_store_range range = { .app_id = AUTH_APP_ID_CLUSTER,
                                             .prefix = SPAN_LIT(HISTORY_PREFIX),
                                             .now_unix_ms = own->now_unix_ms,
                                             .limit = 1 };
    struct state_store_page page;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, ARENA_BYTES_MAX);
    memset(out, 0, BACKUP_HISTORY_BYTES);
    TRY(state_store_list(own->shared->kv, &range, &arena, &page));
    if (page.count == 1 && page.entries[0].key_len == HISTORY_KEY_BYTES) {
        memcpy(out, page.entries[0].key + sizeof(HISTORY_PREFIX) - 1, BACKUP_HISTORY_BYTES);
    }
    return OK;
}

/* The new id precedes the current one even if the clock has gone back. */
static RC begin_history(const struct state_own *own, const uint8_t *current, struct span random) {
    uint8_t key[HISTORY_KEY_BYTES];
    struct writer w = { key, 0, sizeof(key) };
    uint64_t order = UINT64_MAX - own->now_unix_ms;
    uint64_t current_order = 0;
    TRY(read_u64(&(struct reader){ current, BACKUP_HISTORY_BYTES }, &current_order));
    if (current_order != 0 && current_order <= order) {
        order = current_order - 1;
    }
    TRY(write_span(&w, SPAN_LIT(HISTORY_PREFIX)));
    TRY(write_u64(&w, order));
    TRY(write_span(&w, random));
    return state_own_put(own, writer_span(&w), SPAN_LIT("1"));
}

RC state_history_ensure(const struct state_own *own, uint8_t out[static BACKUP_HISTORY_BYTES]) {
    uint8_t random[HISTORY_RANDOM_BYTES];
    TRY(state_history_read(own, out));
    if (backup_history_is_known(out)) {
        return OK;
    }
    TRY(random_bytes(random, sizeof(random)));
    TRY(begin_history(own, out, (struct span){ random, sizeof(random) }));
    return state_history_read(own, out);
}

RC state_history_renew(const struct state_own *own) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    uint8_t current[BACKUP_HISTORY_BYTES];
    (void)state_store_lock(own->shared->kv);
    bool is_held = replica_is_held(own->shared->replica, hold);
    state_store_unlock(own->shared->kv, false);
    TRY(state_history_read(own, current));
    /* The random bytes come from the hold's id, so a retry finds its own record. */
    const struct span random = { hold + sizeof(hold) - HISTORY_RANDOM_BYTES, HISTORY_RANDOM_BYTES };
    if (!is_held || span_equal(random, (struct span){ current + 8, HISTORY_RANDOM_BYTES })) {
        return OK;
    }
    if (!replica_hold_is_takeover(hold)) { /* Before the history, which ends the retries. */
        TRY(audit_gaps_note_loss(own, hold, 0));
        TRY(state_own_put(own, SPAN_LIT(LOSS_KEY), SPAN_LIT(LOSS_VALUE)));
    }
    return begin_history(own, current, random);
}

bool state_history_has_loss(const struct state_shared *shared, uint64_t now_unix_ms) {
    return state_store_holds(shared->kv, AUTH_APP_ID_CLUSTER, SPAN_LIT(LOSS_KEY), now_unix_ms);
}

RC state_history_undated_loss(const struct state_own *own, uint64_t *unix_ms) {
    const struct state_store_query query = { .app_id = AUTH_APP_ID_CLUSTER,
                                             .key = SPAN_LIT(LOSS_KEY),
                                             .now_unix_ms = own->now_unix_ms,
                                             .ciphertext_bytes_max = STATE_SEAL_BYTES + 1 };
    struct state_store_value value;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, ARENA_BYTES_MAX);
    const struct rc rc = state_store_get(own->shared->kv, &query, &arena, &value);
    *unix_ms = rc.err == E_OK ? store_stamp_unix_ms(&value.stamp) : 0;
    return rc.err == E_NOMEM ? rc : OK;
}

uint64_t state_history_loss_unix_ms(const struct state_own *own) {
    return state_own_written_unix_ms(own, SPAN_LIT(LOSS_KEY));
}

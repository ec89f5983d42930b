/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster's record of its last complete backup (records.h). */
#include "features/backup/records.h"

#include "state/history.h"

#define LAST_KEY "backup/last"
#define ARENA_BYTES_MAX 16384

static RC read_last(const struct state_own *own, struct backup_last *out) {
    struct span value = SPAN_EMPTY;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, ARENA_BYTES_MAX);
    TRY(state_own_get(own, SPAN_LIT(LAST_KEY), &arena, &value));
    struct reader r = { value.ptr, value.len };
    TRY(read_u64(&r, &out->unix_ms));
    TRY(read_u64(&r, &out->permission_until_unix_s));
    out->generation = UINT32_MAX;
    if (r.len > 0) {
        TRY(read_u32(&r, &out->generation));
    }
    return OK;
}

struct backup_last backup_last_read(const struct state_own *own) {
    struct backup_last last = { 0 };
    if (read_last(own, &last).err != E_OK) {
        last = (struct backup_last){ 0 };
    }
    return last;
}

RC backup_last_note(const struct state_own *own, const struct backup_last *last) {
    uint8_t value[2 * 8 + 4];
    struct writer w = { value, 0, sizeof(value) };
    if (backup_last_read(own).unix_ms > last->unix_ms) {
        return OK;
    }
    TRY(write_u64(&w, last->unix_ms));
    TRY(write_u64(&w, last->permission_until_unix_s));
    TRY(write_u32(&w, last->generation));
    return state_own_put(own, SPAN_LIT(LAST_KEY), writer_span(&w));
}

bool backup_last_predates_restore(const struct state_own *own) {
    const uint64_t noted_unix_ms = state_own_written_unix_ms(own, SPAN_LIT(LAST_KEY));
    return noted_unix_ms != 0 && noted_unix_ms < state_history_loss_unix_ms(own);
}

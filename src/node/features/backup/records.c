/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster's record of its last complete backup (records.h). */
#include "features/backup/records.h"

#include "state/history.h"

#define LAST_KEY "backup/last"
#define ARENA_BYTES_MAX 16384

static RC read_last(const struct service_own *own, struct service_last_backup *out) {
    struct span value = SPAN_EMPTY;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, ARENA_BYTES_MAX);
    TRY(service_own_get(own, SPAN_LIT(LAST_KEY), &arena, &value));
    struct reader r = { value.ptr, value.len };
    TRY(read_u64(&r, &out->unix_ms));
    return read_u64(&r, &out->permission_until_unix_s);
}

struct service_last_backup service_last_backup_read(const struct service_own *own) {
    struct service_last_backup last = { 0 };
    if (read_last(own, &last).err != E_OK) {
        last = (struct service_last_backup){ 0 };
    }
    return last;
}

RC service_last_backup_note(const struct service_own *own, const struct service_last_backup *last) {
    uint8_t value[2 * 8];
    struct writer w = { value, 0, sizeof(value) };
    if (service_last_backup_read(own).unix_ms > last->unix_ms) {
        return OK;
    }
    TRY(write_u64(&w, last->unix_ms));
    TRY(write_u64(&w, last->permission_until_unix_s));
    return service_own_put(own, SPAN_LIT(LAST_KEY), writer_span(&w));
}

bool service_last_backup_predates_restore(const struct service_own *own) {
    const uint64_t noted_unix_ms = service_own_written_unix_ms(own, SPAN_LIT(LAST_KEY));
    return noted_unix_ms != 0 && noted_unix_ms < service_history_loss_unix_ms(own);
}

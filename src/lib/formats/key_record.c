/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and writes the record of a named key (key_record.h). */
#include "formats/key_record.h"

#define FORMAT 1

static RC read_kind(struct reader *r, struct key_record *out) {
    uint8_t format = 0;
    uint8_t type = 0;
    uint8_t is_public = 0;
    TRY(read_u8(r, &format));
    ENSURE(format == FORMAT, FUTURE);
    TRY(read_u8(r, &type));
    ENSURE(named_key_is_type(type), FUTURE);
    TRY(read_u8(r, &is_public));
    ENSURE(is_public <= 1, MALFORMED);
    out->type = (enum named_key_type)type;
    out->is_public = is_public == 1;
    return OK;
}

static RC read_runs(struct reader *r, struct key_record *out) {
    TRY(read_u8(r, &out->run_count));
    ENSURE(out->run_count >= 1 && out->run_count <= KEY_RECORD_RUN_COUNT_MAX, MALFORMED);
    for (size_t i = 0; i < out->run_count; i++) {
        struct key_record_run *run = &out->runs[i];
        TRY(read_u32(r, &run->first_version));
        TRY(read_u32(r, &run->generation));
        ENSURE(run->first_version <= out->newest_version, MALFORMED);
        ENSURE(run->generation <= GENERATION_MAX, FUTURE);
        ENSURE(i == 0 || run->generation > out->runs[i - 1].generation, MALFORMED);
        ENSURE(i == 0 ? run->first_version == 1
                      : run->first_version > out->runs[i - 1].first_version,
               MALFORMED);
    }
    return OK;
}

RC key_record_read(struct span bytes, struct key_record *out) {
    struct reader r = { bytes.ptr, bytes.len };
    TRY(read_kind(&r, out));
    TRY(read_u32(&r, &out->newest_version));
    TRY(read_u32(&r, &out->lowest_enabled_version));
    TRY(read_u64(&r, &out->created_unix_ms));
    TRY(read_u64(&r, &out->changed_unix_ms));
    TRY(read_u64(&r, &out->disabled_unix_ms));
    TRY(read_u64(&r, &out->enabled_unix_ms));
    TRY(read_runs(&r, out));
    ENSURE(r.len == 0 && out->newest_version <= KEY_RECORD_VERSION_MAX, MALFORMED);
    ENSURE(out->lowest_enabled_version - 1 <= out->newest_version, MALFORMED); /* 0 wraps. */
    return OK;
}

RC key_record_write(const struct key_record *record, struct writer *out) {
    const uint8_t kind[] = { FORMAT, (uint8_t)record->type, (uint8_t)record->is_public };
    TRY(write_span(out, (struct span){ kind, sizeof(kind) }));
    TRY(write_u32(out, record->newest_version));
    TRY(write_u32(out, record->lowest_enabled_version));
    TRY(write_u64(out, record->created_unix_ms));
    TRY(write_u64(out, record->changed_unix_ms));
    TRY(write_u64(out, record->disabled_unix_ms));
    TRY(write_u64(out, record->enabled_unix_ms));
    TRY(write_u8(out, record->run_count));
    for (size_t i = 0; i < record->run_count; i++) {
        TRY(write_u32(out, record->runs[i].first_version));
        TRY(write_u32(out, record->runs[i].generation));
    }
    return OK;
}

uint32_t key_record_generation(const struct key_record *record, uint32_t version) {
    size_t idx = 0;
    while (idx + 1 < record->run_count && record->runs[idx + 1].first_version <= version) {
        idx++;
    }
    return record->runs[idx].generation;
}

uint32_t key_record_newest_generation(const struct key_record *record) {
    return record->runs[record->run_count - 1].generation;
}

void key_record_add_version(struct key_record *record, uint32_t generation) {
    const uint32_t previous = key_record_newest_generation(record);
    ASSERT(record->newest_version < KEY_RECORD_VERSION_MAX);
    ASSERT(generation >= previous);
    ASSERT(generation <= GENERATION_MAX);
    record->newest_version++;
    if (generation > previous) {
        record->runs[record->run_count++] =
            (struct key_record_run){ record->newest_version, generation };
    }
}

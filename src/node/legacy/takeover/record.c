/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the old nodes' snapshots, orders the versions of a key, and serializes records for the
 * staging area. */
#include "takeover/record.h"

#include <stdlib.h>

#include "base/hex.h"
#include "base/secret_json.h"

#define COUNT_BYTES (WALLET_BYTES + 8)
/* Flags, times, and two lengths. */
#define HEAD_BYTES (1 + 8 + 8 + 4 + 4)
/* Ids past this are no application's: see auth_base/rules.h. */
#define APP_ID_MAX (UINT64_MAX >> 2)

/* ---- Versions ---- */

enum takeover_order takeover_record_compare(const struct takeover_record *record,
                                            const struct takeover_record *other) {
    bool is_newer = false;
    bool is_older = false;
    size_t i = 0;
    size_t k = 0;
    while (i < record->clock_count || k < other->clock_count) {
        int order = i == record->clock_count  ? 1
                    : k == other->clock_count ? -1
                                              : span_compare(wallet_span(&record->clock[i].writer),
                                                             wallet_span(&other->clock[k].writer));
        uint64_t own = order <= 0 ? record->clock[i].count : 0;
        uint64_t others = order >= 0 ? other->clock[k].count : 0;
        is_newer = is_newer || own > others;
        is_older = is_older || own < others;
        i += order <= 0 ? 1 : 0;
        k += order >= 0 ? 1 : 0;
    }
    if (is_newer && is_older) {
        return TAKEOVER_CONCURRENT;
    }
    return is_newer ? TAKEOVER_NEWER : is_older ? TAKEOVER_OLDER : TAKEOVER_SAME;
}

bool takeover_record_replaces(const struct takeover_record *record,
                              const struct takeover_record *other, uint64_t now_unix_ms) {
    if (takeover_record_compare(record, other) != TAKEOVER_NEWER) {
        return false;
    }
    if (other->updated_unix_ms <= record->updated_unix_ms) {
        return other->updated_unix_ms < record->updated_unix_ms || !other->is_dropped;
    }
    return !takeover_record_is_gone(record, now_unix_ms) &&
           other->updated_unix_ms - record->updated_unix_ms <= TAKEOVER_SKEW_MS;
}

bool takeover_record_is_later(const struct takeover_record *record,
                              const struct takeover_record *other) {
    if (record->updated_unix_ms != other->updated_unix_ms) {
        return record->updated_unix_ms > other->updated_unix_ms;
    }
    if (record->is_dropped != other->is_dropped) {
        return record->is_dropped;
    }
    return span_compare(record->value, other->value) > 0;
}

bool takeover_record_is_gone(const struct takeover_record *record, uint64_t now_unix_ms) {
    if (record->is_deleted) {
        return record->is_dropped ||
               now_unix_ms > record->updated_unix_ms + TAKEOVER_DELETED_KEEP_MS;
    }
    /* The sum may wrap, as it does on the old nodes. */
    return record->ttl_ms != 0 && now_unix_ms > record->updated_unix_ms + record->ttl_ms;
}

/* ---- The staged form ---- */

enum { LIVE, DELETED, DROPPED };

size_t takeover_record_bytes(const struct takeover_record *record) {
    return HEAD_BYTES + record->clock_count * COUNT_BYTES + record->key.len + record->value.len;
}

RC takeover_record_write(const struct takeover_record *record, struct writer *w) {
    TRY(write_u8(w, record->is_dropped ? DROPPED : record->is_deleted ? DELETED : LIVE));
    TRY(write_u64(w, record->updated_unix_ms));
    TRY(write_u64(w, record->ttl_ms));
    TRY(write_u32(w, (uint32_t)record->clock_count));
    TRY(write_u32(w, (uint32_t)record->key.len));
    for (size_t i = 0; i < record->clock_count; i++) {
        TRY(write_span(w, wallet_span(&record->clock[i].writer)));
        TRY(write_u64(w, record->clock[i].count));
    }
    TRY(write_span(w, record->key));
    return write_span(w, record->value);
}

static RC read_clock(struct reader *r, struct arena *arena, struct takeover_record *out) {
    ENSURE(out->clock_count <= r->len / COUNT_BYTES, TRUNCATED);
    struct takeover_count *clock = arena_take(arena, out->clock_count * sizeof(*clock));
    ENSURE(clock != NULL, NOMEM);
    for (size_t i = 0; i < out->clock_count; i++) {
        struct span writer = SPAN_EMPTY;
        TRY(read_span(r, WALLET_BYTES, &writer));
        memcpy(clock[i].writer.bytes, writer.ptr, WALLET_BYTES);
        TRY(read_u64(r, &clock[i].count));
    }
    out->clock = clock;
    return OK;
}

RC takeover_record_read(struct span packed, struct arena *arena, struct takeover_record *out) {
    struct reader r = { packed.ptr, packed.len };
    uint8_t flags = 0;
    uint32_t clock_count = 0;
    uint32_t key_len = 0;
    TRY(read_u8(&r, &flags));
    ENSURE(flags <= DROPPED, MALFORMED);
    *out = (struct takeover_record){ .is_deleted = flags != LIVE, .is_dropped = flags == DROPPED };
    TRY(read_u64(&r, &out->updated_unix_ms));
    TRY(read_u64(&r, &out->ttl_ms));
    TRY(read_u32(&r, &clock_count));
    TRY(read_u32(&r, &key_len));
    out->clock_count = clock_count;
    TRY(read_clock(&r, arena, out));
    TRY(read_span(&r, key_len, &out->key));
    out->value = (struct span){ r.ptr, r.len };
    return OK;
}

/* ---- A record in JSON ---- */

static int compare_counts(const void *a, const void *b) {
    const struct takeover_count *left = a;
    const struct takeover_count *right = b;
    return span_compare(wallet_span(&left->writer), wallet_span(&right->writer));
}

static size_t count_members(struct span object) {
    struct secret_json_member name;
    struct secret_json_member value;
    struct reader in = { object.ptr, object.len };
    size_t count = 0;
    while (secret_json_next(&in, &name, &value)) {
        count++;
    }
    return count;
}

/* If a writer occurs twice, in two spellings, keeps the greater count. Returns the new length. */
static size_t join_same(struct takeover_count *clock, size_t count) {
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || !wallet_equal(&clock[kept - 1].writer, &clock[i].writer)) {
            clock[kept++] = clock[i];
        } else if (clock[i].count > clock[kept - 1].count) {
            clock[kept - 1].count = clock[i].count;
        }
    }
    return kept;
}

/* Reads a version vector, {"0x<wallet>":2}. An absent member is an empty vector. */
static RC take_clock(const struct secret_json_member *member, struct arena *arena,
                     struct takeover_record *out) {
    struct secret_json_member name;
    struct secret_json_member value;
    if (member->kind == SECRET_JSON_ABSENT) {
        return OK;
    }
    ENSURE(member->kind == SECRET_JSON_OTHER && member->text.ptr[0] == '{', MALFORMED);
    size_t count_max = count_members(member->text);
    struct takeover_count *clock = arena_take(arena, count_max * sizeof(*clock));
    ENSURE(clock != NULL, NOMEM);
    struct reader in = { member->text.ptr, member->text.len };
    size_t count = 0;
    for (; secret_json_next(&in, &name, &value); count++) {
        ENSURE(value.kind == SECRET_JSON_NUMBER && !name.is_escaped, MALFORMED);
        TRY(wallet_parse(name.text, &clock[count].writer));
        TRY(bytes_parse_decimal(value.text, UINT64_MAX, &clock[count].count));
    }
    qsort(clock, count, sizeof(*clock), compare_counts);
    out->clock = clock;
    out->clock_count = join_same(clock, count);
    return OK;
}

static RC take_number(const struct secret_json_member *member, uint64_t *out) {
    if (member->kind == SECRET_JSON_ABSENT) {
        return OK;
    }
    ENSURE(member->kind == SECRET_JSON_NUMBER, MALFORMED);
    return bytes_parse_decimal(member->text, UINT64_MAX, out);
}

static RC take_value(const struct secret_json_member *member, struct arena *arena,
                     struct span *out) {
    ENSURE(member->kind == SECRET_JSON_STRING && !member->is_escaped, MALFORMED);
    size_t prefix_len = span_has_prefix(member->text, SPAN_LIT("0x")) ? 2 : 0;
    size_t len = (member->text.len - prefix_len) / 2;
    ENSURE(len >= TAKEOVER_OVERHEAD_BYTES && len <= TAKEOVER_VALUE_BYTES_MAX, MALFORMED);
    uint8_t *bytes = arena_take(arena, len);
    ENSURE(bytes != NULL, NOMEM);
    *out = (struct span){ bytes, len };
    return hex_decode(member->text, bytes, len);
}

static RC take_key(const struct secret_json_member *member, struct arena *arena, struct span *out) {
    ENSURE(member->kind == SECRET_JSON_STRING, MALFORMED);
    uint8_t *text = arena_take(arena, member->text.len);
    ENSURE(text != NULL, NOMEM);
    *out = (struct span){ text, secret_json_text(member, text) };
    return OK;
}

enum { KEY, VALUE, VERSION, UPDATED, TOMBSTONE, TTL, MEMBER_COUNT };

static RC take_record(const struct secret_json_member *value, struct arena *arena,
                      struct takeover_record *out) {
    struct secret_json_member members[MEMBER_COUNT] = {
        [KEY] = { .name = "key" },
        [VALUE] = { .name = "value" },
        [VERSION] = { .name = "version" },
        [UPDATED] = { .name = "updated_at_ms" },
        [TOMBSTONE] = { .name = "tombstone" },
        [TTL] = { .name = "ttl_ms" },
    };
    struct secret_json_object object = { .members = members, .member_count = MEMBER_COUNT };
    struct reader r = { value->text.ptr, value->text.len };
    *out = (struct takeover_record){ 0 };
    ENSURE(value->kind == SECRET_JSON_OTHER, MALFORMED);
    TRY(secret_json_read(&r, &object));
    ENSURE(object.is_object, MALFORMED);
    out->is_deleted = span_equal(members[TOMBSTONE].text, SPAN_LIT("true"));
    TRY(take_key(&members[KEY], arena, &out->key));
    TRY(take_clock(&members[VERSION], arena, out));
    TRY(take_number(&members[UPDATED], &out->updated_unix_ms));
    if (out->is_deleted) {
        return OK;
    }
    TRY(take_number(&members[TTL], &out->ttl_ms));
    return take_value(&members[VALUE], arena, &out->value);
}

/* ---- Snapshots ---- */

RC takeover_snapshot_open(struct span text, struct takeover_snapshot *out) {
    struct secret_json_member members[] = { { .name = "status" }, { .name = "data" } };
    const struct secret_json_member *data = &members[1];
    struct secret_json_object object = { .members = members, .member_count = 2 };
    struct reader r = { text.ptr, text.len };
    *out = (struct takeover_snapshot){ 0 };
    ENSURE(span_is_utf8(text), MALFORMED);
    TRY(secret_json_read(&r, &object));
    ENSURE(span_equal(members[0].text, SPAN_LIT("ok")), MALFORMED);
    ENSURE(r.len == 0 && data->kind == SECRET_JSON_OTHER && data->text.ptr[0] == '{', MALFORMED);
    out->apps = (struct reader){ data->text.ptr, data->text.len };
    return OK;
}

static RC next_app(struct takeover_snapshot *s) {
    struct secret_json_member name;
    struct secret_json_member records;
    s->records = (struct reader){ 0 };
    ENSURE(secret_json_next(&s->apps, &name, &records), NOT_FOUND);
    if (bytes_parse_decimal(name.text, APP_ID_MAX, &s->app_id).err != E_OK) {
        s->app_id = 0;
    }
    ENSURE(records.kind == SECRET_JSON_OTHER && records.text.ptr[0] == '[', MALFORMED);
    s->records = (struct reader){ records.text.ptr, records.text.len };
    return OK;
}

RC takeover_snapshot_next(struct takeover_snapshot *snapshot, struct arena *arena,
                          struct takeover_record *out) {
    struct secret_json_member value;
    while (!secret_json_next(&snapshot->records, NULL, &value)) {
        TRY(next_app(snapshot));
    }
    ENSURE(snapshot->app_id != 0, MALFORMED);
    struct rc rc = take_record(&value, arena, out);
    return rc.err == E_OK || rc.err == E_NOMEM ? rc : ERR(MALFORMED);
}

/* ---- Markers ---- */

bool takeover_record_is_marker(const struct takeover_record *record, uint64_t app_id,
                               const struct takeover_marker *marker) {
    return app_id == marker->app_id && record->is_deleted &&
           span_has_prefix(record->key, SPAN_LIT(TAKEOVER_MARKER_PREFIX));
}

RC takeover_snapshot_find_marker(struct takeover_snapshot snapshot,
                                 const struct takeover_marker *marker, struct arena *arena) {
    for (;;) {
        struct takeover_record record = { 0 };
        arena_reset(arena);
        struct rc rc = takeover_snapshot_next(&snapshot, arena, &record);
        if (rc.err == E_MALFORMED) {
            continue;
        }
        TRY(rc);
        if (takeover_record_is_marker(&record, snapshot.app_id, marker) &&
            record.clock_count == 1 &&
            wallet_equal(&record.clock[0].writer, &marker->version.writer) &&
            record.clock[0].count >= marker->version.count) {
            return OK;
        }
    }
}

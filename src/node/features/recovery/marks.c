/* SPDX-License-Identifier: Apache-2.0 */
/* The replicated records that say which custodians have fetched their shares (marks.h). */
#include "features/recovery/marks.h"

#include <inttypes.h>
#include <stdio.h>

#include "auth_base/rules.h"
#include "base/hex.h"
#include "crypto/sha256.h"
#include "state/own_records.h"

#define KEY_BYTES (48 + HEX_TEXT_BYTES(SHA256_BYTES) + AGE_RECIPIENT_TEXT_BYTES)
#define ARENA_BYTES_MAX ((size_t)64 * 1024)
/* The marks that are searched for a former custodian: many changes of the list without a rotation. */
#define SEARCHED_COUNT_MAX 128

/* Writes the name of a list of custodians: a hash of the threshold and the recipients in order. */
static RC name_list(const struct custodians *custodians,
                    char name[static HEX_TEXT_BYTES(SHA256_BYTES)]) {
    uint8_t hash[SHA256_BYTES];
    uint8_t bytes[4 + CUSTODIAN_COUNT_MAX * AGE_KEY_BYTES];
    struct writer w = { bytes, 0, sizeof(bytes) };
    TRY(write_u32(&w, custodians->needed));
    for (uint32_t i = 0; i < custodians->count; i++) {
        TRY(write_span(&w, (struct span){ custodians->at[i].recipient.key, AGE_KEY_BYTES }));
    }
    TRY(sha256(writer_span(&w), hash));
    hex_encode((struct span){ hash, sizeof(hash) }, name);
    return OK;
}

/* Writes what the keys of a generation's marks begin with, and returns its length. */
static size_t write_prefix(const struct marks *marks, char key[static KEY_BYTES]) {
    if (marks->generation == 0) {
        return (size_t)snprintf(key, KEY_BYTES, "recovery/share/");
    }
    return (size_t)snprintf(key, KEY_BYTES, "recovery/generation/%" PRIu32 "/", marks->generation);
}

static void write_key(const struct marks *marks, const char *list, uint32_t idx,
                      char key[static KEY_BYTES]) {
    char recipient[AGE_RECIPIENT_TEXT_BYTES];
    age_recipient_write(&marks->custodians->at[idx].recipient, recipient);
    const size_t len = write_prefix(marks, key);
    (void)snprintf(key + len, KEY_BYTES - len, "%s/%s", list, recipient);
}

/* The store belongs to one generation 0. The mark of a later generation has the secret's hash as its value. */
static bool is_marked(const struct marks *marks, struct span key) {
    if (marks->generation == 0) {
        return state_store_holds(marks->shared->kv, AUTH_APP_ID_CLUSTER, key, marks->now_unix_ms);
    }
    const struct state_own own = { marks->shared, marks->root, marks->now_unix_ms };
    struct span value = SPAN_EMPTY;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, ARENA_BYTES_MAX);
    return state_own_get(&own, key, &arena, &value).err == E_OK &&
           span_equal(value, (struct span){ marks->hash, KEYS_HASH_BYTES });
}

uint32_t marks_read(const struct marks *marks) {
    char list[HEX_TEXT_BYTES(SHA256_BYTES)];
    uint32_t read = 0;
    if (name_list(marks->custodians, list).err != E_OK) {
        return 0;
    }
    for (uint32_t i = 0; i < marks->custodians->count; i++) {
        char key[KEY_BYTES];
        write_key(marks, list, i, key);
        read |= is_marked(marks, span_str(key)) ? 1U << i : 0;
    }
    return read;
}

RC marks_set(const struct marks *marks, uint32_t number) {
    char list[HEX_TEXT_BYTES(SHA256_BYTES)];
    char key[KEY_BYTES];
    ASSERT(number >= 1 && number <= marks->custodians->count);
    TRY(name_list(marks->custodians, list));
    write_key(marks, list, number - 1, key);
    const struct state_own own = { marks->shared, marks->root, marks->now_unix_ms };
    const struct span hash = { marks->hash, KEYS_HASH_BYTES };
    return state_own_put(&own, span_str(key), marks->generation == 0 ? SPAN_LIT("1") : hash);
}

/* A key ends with its custodian's recipient. */
static bool is_listed(const struct custodians *custodians, struct span key) {
    for (uint32_t i = 0; i < custodians->count; i++) {
        char recipient[AGE_RECIPIENT_TEXT_BYTES];
        age_recipient_write(&custodians->at[i].recipient, recipient);
        const size_t len = strlen(recipient);
        if (key.len >= len &&
            span_equal((struct span){ key.ptr + key.len - len, len }, span_str(recipient))) {
            return true;
        }
    }
    return false;
}

bool marks_have_former(const struct marks *marks) {
    char prefix[KEY_BYTES];
    (void)write_prefix(marks, prefix);
    const struct state_store_range range = { .app_id = AUTH_APP_ID_CLUSTER,
                                             .prefix = span_str(prefix),
                                             .now_unix_ms = marks->now_unix_ms,
                                             .limit = SEARCHED_COUNT_MAX };
    struct state_store_page page = { 0 };
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, 2 * ARENA_BYTES_MAX);
    const bool is_read = state_store_list(marks->shared->kv, &range, &arena, &page).err == E_OK;
    for (uint32_t i = 0; is_read && i < page.count; i++) {
        const struct span key = { page.entries[i].key, page.entries[i].key_len };
        if (!is_listed(marks->custodians, key) && is_marked(marks, key)) {
            return true;
        }
    }
    return false;
}

static struct span ready_key(const struct marks *marks, uint32_t idx, char key[static KEY_BYTES]) {
    char recipient[AGE_RECIPIENT_TEXT_BYTES];
    age_recipient_write(&marks->custodians->at[idx].recipient, recipient);
    (void)snprintf(key, KEY_BYTES, "recovery/ready/%s", recipient);
    return span_str(key);
}

struct marks_ready marks_read_ready(const struct marks *marks, uint32_t number) {
    const struct state_own own = { marks->shared, marks->root, marks->now_unix_ms };
    char key[KEY_BYTES];
    struct span value = SPAN_EMPTY;
    uint64_t version_id = 0;
    uint64_t unix_ms = 0;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, ARENA_BYTES_MAX);
    const struct rc rc = state_own_get(&own, ready_key(marks, number - 1, key), &arena, &value);
    struct reader r = { value.ptr, value.len };
    if (rc.err != E_OK || read_u64(&r, &version_id).err != E_OK ||
        read_u64(&r, &unix_ms).err != E_OK) {
        return (struct marks_ready){ 0 };
    }
    const uint64_t age_ms = marks->now_unix_ms > unix_ms ? marks->now_unix_ms - unix_ms : 0;
    return (struct marks_ready){ version_id, age_ms / 1000 };
}

RC marks_set_ready(const struct marks *marks, uint32_t number, uint64_t version_id) {
    const struct state_own own = { marks->shared, marks->root, marks->now_unix_ms };
    char key[KEY_BYTES];
    uint8_t value[16];
    struct writer w = { value, 0, sizeof(value) };
    TRY(write_u64(&w, version_id));
    TRY(write_u64(&w, marks->now_unix_ms));
    return state_own_put(&own, ready_key(marks, number - 1, key), writer_span(&w));
}

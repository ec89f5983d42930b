/* SPDX-License-Identifier: Apache-2.0 */
/* The replicated records that say which custodians have fetched their shares (marks.h). */
#include "features/recovery/marks.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/auth_rules.h"
#include "base/hex.h"
#include "crypto/sha256.h"
#include "state/own_records.h"

#define KEY_BYTES (48 + HEX_TEXT_BYTES(SHA256_BYTES) + AGE_RECIPIENT_TEXT_BYTES)
#define ARENA_BYTES_MAX ((size_t)64 * 1024)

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

static void write_key(const struct marks *marks, const char *list, uint32_t idx,
                      char key[static KEY_BYTES]) {
    char recipient[AGE_RECIPIENT_TEXT_BYTES];
    age_recipient_write(&marks->custodians->at[idx].recipient, recipient);
    if (marks->generation == 0) {
        (void)snprintf(key, KEY_BYTES, "recovery/share/%s/%s", list, recipient);
    } else {
        (void)snprintf(key, KEY_BYTES, "recovery/generation/%" PRIu32 "/%s/%s", marks->generation,
                       list, recipient);
    }
}

/* The store belongs to one generation 0. The mark of a later generation has the secret's hash as its value. */
static bool is_marked(const struct marks *marks, struct span key) {
    if (marks->generation == 0) {
        return service_kv_holds(marks->shared->kv, AUTH_APP_ID_CLUSTER, key, marks->now_unix_ms);
    }
    const struct service_own own = { marks->shared, marks->root, marks->now_unix_ms };
    struct span value = SPAN_EMPTY;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, ARENA_BYTES_MAX);
    return service_own_get(&own, key, &arena, &value).err == E_OK &&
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
    const struct service_own own = { marks->shared, marks->root, marks->now_unix_ms };
    const struct span hash = { marks->hash, KEYS_HASH_BYTES };
    return service_own_put(&own, span_str(key), marks->generation == 0 ? SPAN_LIT("1") : hash);
}

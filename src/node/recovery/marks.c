/* SPDX-License-Identifier: Apache-2.0 */
/* The replicated records that say which custodians have fetched their shares (marks.h). */
#include "recovery/marks.h"

#include <stdio.h>

#include "base/auth_rules.h"
#include "base/hex.h"
#include "crypto/sha256.h"
#include "service/own_records.h"

#define KEY_BYTES (32 + HEX_TEXT_BYTES(SHA256_BYTES) + AGE_RECIPIENT_TEXT_BYTES)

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

static void write_key(const char *list, const struct custodian *custodian,
                      char key[static KEY_BYTES]) {
    char recipient[AGE_RECIPIENT_TEXT_BYTES];
    age_recipient_write(&custodian->recipient, recipient);
    (void)snprintf(key, KEY_BYTES, "recovery/share/%s/%s", list, recipient);
}

uint32_t marks_read(const struct marks *marks) {
    char list[HEX_TEXT_BYTES(SHA256_BYTES)];
    uint32_t read = 0;
    if (name_list(marks->custodians, list).err != E_OK) {
        return 0;
    }
    for (uint32_t i = 0; i < marks->custodians->count; i++) {
        char key[KEY_BYTES];
        write_key(list, &marks->custodians->at[i], key);
        bool is_set = service_kv_holds(marks->shared->kv, AUTH_APP_ID_CLUSTER, span_str(key),
                                       marks->now_unix_ms);
        read |= is_set ? 1U << i : 0;
    }
    return read;
}

RC marks_set(const struct marks *marks, const uint8_t secret_hash[static KEYS_HASH_BYTES],
             uint32_t number) {
    char list[HEX_TEXT_BYTES(SHA256_BYTES)];
    char key[KEY_BYTES];
    ASSERT(number >= 1 && number <= marks->custodians->count);
    TRY(name_list(marks->custodians, list));
    write_key(list, &marks->custodians->at[number - 1], key);
    const struct service_own own = { marks->shared, secret_hash, marks->now_unix_ms };
    return service_own_put(&own, span_str(key), SPAN_LIT("1"));
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Makes and checks the ids of CreateKey. See created_id.h. */
#include "formats/created_id.h"

#include "base/hex.h"
#include "crypto/sha256.h"

#define CHECK_LABEL "nova-kms:aws-key-id"
#define UUID_FORM "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
#define UUID_LEN (sizeof(UUID_FORM) - 1)

/* Positions in the UUID's bytes. The type is the low half of its byte. */
#define TYPE_IDX 11
#define VERSION_IDX 12
#define CHECK_IDX 13

RC created_id_parse(struct span text, struct created_id *out) {
    uint8_t digits[UUID_LEN];
    size_t len = 0;
    ENSURE(text.len == UUID_LEN, MALFORMED);
    for (size_t i = 0; i < UUID_LEN; i++) {
        ENSURE((text.ptr[i] == '-') == (UUID_FORM[i] == '-'), MALFORMED);
        if (text.ptr[i] != '-') {
            digits[len++] = text.ptr[i];
        }
    }
    return hex_decode((struct span){ digits, len }, out->bytes, sizeof(out->bytes));
}

enum named_key_type created_id_type(const struct created_id *id) {
    return (enum named_key_type)(id->bytes[TYPE_IDX] & 0x0f);
}

uint32_t created_id_version(const struct created_id *id) {
    return id->bytes[VERSION_IDX];
}

static bool has_ids(enum named_key_type type) {
    return type >= NAMED_KEY_XAES_256_GCM && type <= NAMED_KEY_HMAC_SHA256 && type != NAMED_KEY_AGE;
}

RC created_id_make(struct created_id *id, enum named_key_type type, uint8_t version,
                   const struct created_id_scope *scope) {
    uint8_t *uuid = id->bytes;
    /* The version and variant of a random UUID (RFC 9562), which validators look for. */
    uuid[6] = (uint8_t)(0x40 | (uuid[6] & 0x0f));
    uuid[8] = (uint8_t)(0x80 | (uuid[8] & 0x3f));
    uuid[TYPE_IDX] = (uint8_t)((uuid[TYPE_IDX] & 0xf0U) | (unsigned)type);
    uuid[VERSION_IDX] = version;

    uint8_t input[sizeof(CHECK_LABEL) + sizeof(*scope) + CHECK_IDX];
    uint8_t hash[SHA256_BYTES];
    struct writer w = { input, 0, sizeof(input) };
    TRY(write_span(&w, SPAN_LIT(CHECK_LABEL)));
    TRY(write_u64(&w, scope->chain_id));
    TRY(write_span(&w, wallet_span(&scope->kms_registry)));
    TRY(write_u64(&w, scope->app_id));
    TRY(write_u32(&w, version == 0 ? 0 : scope->generation));
    TRY(write_span(&w, (struct span){ uuid, CHECK_IDX }));
    TRY(sha256(writer_span(&w), hash));
    memcpy(uuid + CHECK_IDX, hash, CREATED_ID_BYTES - CHECK_IDX);
    return OK;
}

bool created_id_is_valid(const struct created_id *id, const struct created_id_scope *scope) {
    const enum named_key_type type = created_id_type(id);
    const uint8_t version = id->bytes[VERSION_IDX];
    struct created_id made = *id;
    return has_ids(type) && (type == NAMED_KEY_XAES_256_GCM) == (version == 0) &&
           created_id_make(&made, type, version, scope).err == E_OK &&
           span_equal((struct span){ made.bytes, sizeof(made.bytes) },
                      (struct span){ id->bytes, sizeof(id->bytes) });
}

RC created_id_write_name(const struct created_id *id, struct writer *name) {
    char hex[HEX_TEXT_BYTES(CREATED_ID_BYTES)];
    TRY(write_span(name, SPAN_LIT(CREATED_ID_PARENT_PREFIX)));
    TRY(write_span(name, span_str(named_key_type_name(created_id_type(id)))));
    TRY(write_span(name, SPAN_LIT(CREATED_ID_CONTEXT_PREFIX)));
    hex_encode((struct span){ id->bytes, sizeof(id->bytes) }, hex);
    const char *digit = hex;
    for (size_t i = 0; i < UUID_LEN; i++) {
        TRY(write_u8(name, (uint8_t)(UUID_FORM[i] == '-' ? '-' : *digit++)));
    }
    return OK;
}

bool created_id_is_parent(struct span name, enum named_key_type type) {
    const struct span prefix = SPAN_LIT(CREATED_ID_PARENT_PREFIX);
    return has_ids(type) && span_has_prefix(name, prefix) &&
           span_equal((struct span){ name.ptr + prefix.len, name.len - prefix.len },
                      span_str(named_key_type_name(type)));
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Names and types of named keys. See named_key_id.h. */
#include "crypto/named_key_id.h"

static const struct {
    const char *name;
    size_t public_len;
} types[] = {
    [NAMED_KEY_SIGNER] = { "unknown", 65 },
    [NAMED_KEY_XAES_256_GCM] = { "xaes-256-gcm", 0 },
    [NAMED_KEY_SECP256K1] = { "secp256k1", 65 },
    [NAMED_KEY_ED25519] = { "ed25519", 32 },
    [NAMED_KEY_P256] = { "p256", 65 },
    [NAMED_KEY_AGE] = { "age", 32 },
    [NAMED_KEY_HMAC_SHA256] = { "hmac-sha256", 0 },
};

bool named_key_is_plain_name(struct span name) {
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.ptr[i];
        bool is_word =
            (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
        if (!is_word && (i == 0 || (c != '.' && c != '-' && c != '/'))) {
            return false;
        }
    }
    return name.len >= 1 && name.len <= NAMED_KEY_NAME_BYTES_MAX;
}

bool named_key_is_exportable(struct span name) {
    return span_has_prefix(name, SPAN_LIT(NAMED_KEY_EXPORT_PREFIX));
}

bool named_key_is_imported(struct span name) {
    return span_has_prefix(name, SPAN_LIT(NAMED_KEY_IMPORT_PREFIX));
}

bool named_key_has_prefix(struct span name) {
    return named_key_is_exportable(name) || named_key_is_imported(name);
}

bool named_key_is_name(struct span name) {
    const size_t len = strlen(NAMED_KEY_EXPORT_PREFIX); /* The other prefix is as long. */
    return name.len <= NAMED_KEY_NAME_BYTES_MAX &&
           named_key_is_plain_name(
               named_key_has_prefix(name) ? (struct span){ name.ptr + len, name.len - len } : name);
}

bool named_key_can_sign(enum named_key_type type) {
    return type == NAMED_KEY_SECP256K1 || type == NAMED_KEY_ED25519 || type == NAMED_KEY_P256;
}

const char *named_key_prefix_problem(struct span name, enum named_key_type type, bool is_public) {
    if (named_key_has_prefix(name) && !named_key_can_sign(type)) {
        return "a key under .export/ or .import/ must have the type secp256k1, ed25519 or p256";
    }
    return is_public && named_key_is_imported(name)
               ? "an imported key cannot be public, because it has no statement"
               : NULL;
}

bool named_key_is_type(int64_t number) {
    return number >= NAMED_KEY_XAES_256_GCM && number <= NAMED_KEY_HMAC_SHA256;
}

const char *named_key_type_name(enum named_key_type type) {
    return named_key_is_type(type) ? types[type].name : "unknown";
}

RC named_key_type_parse(struct span name, enum named_key_type *out) {
    for (uint32_t number = NAMED_KEY_XAES_256_GCM; named_key_is_type(number); number++) {
        if (span_equal(name, span_str(types[number].name))) {
            *out = (enum named_key_type)number;
            return OK;
        }
    }
    return ERR(MALFORMED);
}

size_t named_key_public_len(enum named_key_type type) {
    return type == NAMED_KEY_SIGNER || named_key_is_type(type) ? types[type].public_len : 0;
}

RC named_key_read_header(struct span ciphertext, struct named_key_id *id) {
    ENSURE(ciphertext.len >= NAMED_KEY_OVERHEAD_BYTES, TRUNCATED);
    struct reader r = { ciphertext.ptr, ciphertext.len };
    uint8_t format = 0;
    TRY(read_u8(&r, &format));
    ENSURE(format == NAMED_KEY_CIPHERTEXT_FORMAT, MALFORMED);
    TRY(read_u32(&r, &id->generation));
    TRY(read_u32(&r, &id->version));
    ENSURE(id->version != 0, MALFORMED);
    return OK;
}

RC named_key_read_mac(struct span mac, uint32_t *version) {
    ENSURE(mac.len == NAMED_KEY_MAC_BYTES && mac.ptr[0] == NAMED_KEY_MAC_FORMAT, MALFORMED);
    struct reader r = { mac.ptr + 1, mac.len - 1 };
    TRY(read_u32(&r, version));
    ENSURE(*version >= 1 && *version <= NAMED_KEY_VERSION_MAX, MALFORMED);
    return OK;
}

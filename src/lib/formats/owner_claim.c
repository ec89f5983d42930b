/* SPDX-License-Identifier: Apache-2.0 */
/* Validates a request of an application's owner, and builds its text (owner_claim.h). */
#include "formats/owner_claim.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/secret.h"

#define DETAILS_BYTES 224

static const struct operation {
    const char *word;
    unsigned scope;
    size_t name_count_max;
} operations[] = {
    [OWNER_SET_SECRETS] = { "SetSecrets", PERMISSION_SECRETS, OWNER_NAME_COUNT_MAX },
    [OWNER_DELETE_SECRETS] = { "DeleteSecrets", PERMISSION_SECRETS, OWNER_NAME_COUNT_MAX },
    [OWNER_LIST_SECRETS] = { "ListSecrets", PERMISSION_SECRETS, 0 },
    [OWNER_CREATE_KEY] = { "CreateKey", PERMISSION_KEYS, 1 },
    [OWNER_SHOW_KEY] = { "ShowKey", PERMISSION_KEYS, 1 },
    [OWNER_LIST_KEYS] = { "ListKeys", PERMISSION_KEYS, 0 },
    [OWNER_DISABLE_KEY] = { "DisableKey", PERMISSION_KEYS, 1 },
    [OWNER_ENABLE_KEY] = { "EnableKey", 0, 1 },
    [OWNER_READ_AUDIT] = { "ReadAudit", PERMISSION_AUDIT, 0 },
};

unsigned owner_claim_scope(enum owner_operation operation) {
    return operations[operation].scope;
}

/* Cuts the next name off a list. Returns false if it was the last. */
static bool cut_name(struct span *list, struct span *name) {
    const uint8_t *comma = list->len == 0 ? NULL : memchr(list->ptr, ',', list->len);
    if (comma == NULL) {
        *name = *list;
        return false;
    }
    *name = (struct span){ list->ptr, (size_t)(comma - list->ptr) };
    *list = (struct span){ comma + 1, list->len - name->len - 1 };
    return true;
}

size_t owner_claim_name(struct span names, size_t idx, struct span *out) {
    size_t count = 0;
    *out = SPAN_EMPTY;
    for (bool has_more = true; has_more; count++) {
        struct span name = SPAN_EMPTY;
        has_more = cut_name(&names, &name);
        *out = count == idx ? name : *out;
    }
    return count;
}

static RC check_names(struct span names, size_t count_max, struct status *why) {
    if (count_max == 1) {
        return named_key_is_name(names)
                   ? OK
                   : FAIL(why, INVALID, "name: must have " NAMED_KEY_NAME_RULE);
    }
    struct span name = SPAN_EMPTY;
    if (names.len > OWNER_NAMES_BYTES_MAX || owner_claim_name(names, 0, &name) > count_max) {
        return FAIL(why, INVALID, "names: one request has at most %zu, with %u bytes in total",
                    count_max, OWNER_NAMES_BYTES_MAX);
    }
    for (bool has_more = true; has_more;) {
        has_more = cut_name(&names, &name);
        if (!named_key_is_name(name)) {
            return FAIL(why, INVALID, "names: each must have " NAMED_KEY_NAME_RULE);
        }
    }
    return OK;
}

static RC write_key_details(const struct owner_claim *claim, char out[static DETAILS_BYTES],
                            struct status *why) {
    char hex[HEX_TEXT_BYTES(NAMED_KEY_PUBLIC_BYTES_MAX)];
    char generation[sizeof(":generation=4294967295")] = "";
    if (!named_key_is_type(claim->type)) {
        return FAIL(why, INVALID, "type: is %" PRIu32 ", which is not a key type", claim->type);
    }
    if (claim->expected_public_key.len > NAMED_KEY_PUBLIC_BYTES_MAX) {
        return FAIL(why, INVALID, "expected_public_key: is longer than any public key");
    }
    hex_encode(claim->expected_public_key, hex);
    if (claim->has_generation) {
        (void)snprintf(generation, sizeof(generation), ":generation=%" PRIu32, claim->generation);
    }
    (void)snprintf(out, DETAILS_BYTES, ":type=%s:public=%s%s%s%s",
                   named_key_type_name((enum named_key_type)claim->type),
                   claim->is_public ? "yes" : "no", generation,
                   hex[0] == '\0' ? "" : ":expected=", hex);
    return OK;
}

/* Writes what a text says between the names and the dates. */
static RC write_details(const struct owner_claim *claim, char out[static DETAILS_BYTES],
                        struct status *why) {
    char hex[HEX_TEXT_BYTES(SHA256_BYTES)];
    out[0] = '\0';
    switch (claim->operation) {
    case OWNER_SET_SECRETS:
        if (claim->values_hash.len != SHA256_BYTES) {
            return FAIL(why, INVALID, "values_hash: must have %d bytes", SHA256_BYTES);
        }
        hex_encode(claim->values_hash, hex);
        (void)snprintf(out, DETAILS_BYTES, ":values=%s", hex);
        break;
    case OWNER_CREATE_KEY:
        return write_key_details(claim, out, why);
    case OWNER_DISABLE_KEY:
        (void)snprintf(out, DETAILS_BYTES, ":through-version=%" PRIu32, claim->version);
        break;
    case OWNER_ENABLE_KEY:
        (void)snprintf(out, DETAILS_BYTES, ":from-version=%" PRIu32, claim->version);
        break;
    case OWNER_DELETE_SECRETS:
    case OWNER_LIST_SECRETS:
    case OWNER_SHOW_KEY:
    case OWNER_LIST_KEYS:
    case OWNER_READ_AUDIT:
        break;
    }
    return OK;
}

RC owner_claim_text(const struct owner_claim *claim, char text[static OWNER_CLAIM_BYTES],
                    struct status *why) {
    const struct operation *operation = &operations[claim->operation];
    char registry[WALLET_TEXT_BYTES];
    char details[DETAILS_BYTES];
    const char *label = "";
    struct span names = SPAN_LIT("");
    if (operation->name_count_max > 0) {
        TRY(check_names(claim->names, operation->name_count_max, why));
        label = operation->name_count_max == 1 ? ":name=" : ":names=";
        names = claim->names;
    }
    TRY(write_details(claim, details, why));
    int len =
        snprintf(text, OWNER_CLAIM_BYTES,
                 "NovaKMS:%s:v1:%" PRIu64 ":%s:app=%" PRIu64 "%s%.*s%s:issued=%" PRIu64 ":%" PRIu64,
                 operation->word, claim->chain_id, wallet_format(&claim->kms_registry, registry),
                 claim->app_id, label, (int)names.len, (const char *)names.ptr, details,
                 claim->issued_unix_ms, claim->until_unix_s);
    ASSERT(len > 0 && (unsigned)len < OWNER_CLAIM_BYTES);
    return OK;
}

RC owner_claim_digest(const uint8_t salt[static OWNER_SALT_BYTES], struct span value,
                      uint8_t *scratch, uint8_t out[static SHA256_BYTES]) {
    struct writer w = { scratch, 0, OWNER_SALT_BYTES + value.len };
    TRY(write_span(&w, (struct span){ salt, OWNER_SALT_BYTES }));
    TRY(write_span(&w, value));
    struct rc rc = sha256(writer_span(&w), out);
    secret_wipe(scratch, w.len);
    return rc;
}

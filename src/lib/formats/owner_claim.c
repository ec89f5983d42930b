/* SPDX-License-Identifier: Apache-2.0 */
/* Validates a request of an application's owner, and builds its text (owner_claim.h). */
#include "formats/owner_claim.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/secret.h"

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
        if (!named_key_is_plain_name(name)) { /* Only secrets come in lists. */
            return FAIL(why, INVALID, "names: each must have " NAMED_KEY_NAME_RULE);
        }
    }
    return OK;
}

static RC write_key_details(const struct owner_claim *claim, char *out, struct status *why) {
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
    (void)snprintf(out, OWNER_DETAILS_BYTES, ":type=%s:public=%s%s%s%s",
                   named_key_type_name((enum named_key_type)claim->type),
                   claim->is_public ? "yes" : "no", generation,
                   hex[0] == '\0' ? "" : ":expected=", hex);
    return OK;
}

static RC write_values(const struct owner_claim *claim, char *out, struct status *why) {
    char hex[HEX_TEXT_BYTES(SHA256_BYTES)];
    if (claim->values_hash.len != SHA256_BYTES) {
        return FAIL(why, INVALID, "values_hash: must have %d bytes", SHA256_BYTES);
    }
    hex_encode(claim->values_hash, hex);
    (void)snprintf(out, OWNER_DETAILS_BYTES, ":values=%s", hex);
    return OK;
}

static RC write_through(const struct owner_claim *claim, char *out, struct status *why) {
    (void)why;
    (void)snprintf(out, OWNER_DETAILS_BYTES, ":through-version=%" PRIu32, claim->version);
    return OK;
}

static RC write_from(const struct owner_claim *claim, char *out, struct status *why) {
    (void)why;
    (void)snprintf(out, OWNER_DETAILS_BYTES, ":from-version=%" PRIu32, claim->version);
    return OK;
}

static RC write_version(const struct owner_claim *claim, char *out, struct status *why) {
    (void)why;
    (void)snprintf(out, OWNER_DETAILS_BYTES, ":version=%" PRIu32, claim->version);
    return OK;
}

const struct owner_operation owner_op_set_secrets = { "SetSecrets", OWNER_NAME_COUNT_MAX,
                                                      write_values };
const struct owner_operation owner_op_delete_secrets = { "DeleteSecrets", OWNER_NAME_COUNT_MAX,
                                                         NULL };
const struct owner_operation owner_op_list_secrets = { "ListSecrets", 0, NULL };
const struct owner_operation owner_op_create_key = { "CreateKey", 1, write_key_details };
const struct owner_operation owner_op_show_key = { "ShowKey", 1, NULL };
const struct owner_operation owner_op_get_public_key = { "GetPublicKey", 1, write_version };
const struct owner_operation owner_op_list_keys = { "ListKeys", 0, NULL };
const struct owner_operation owner_op_disable_key = { "DisableKey", 1, write_through };
const struct owner_operation owner_op_enable_key = { "EnableKey", 1, write_from };
const struct owner_operation owner_op_read_audit = { "ReadAudit", 0, NULL };

RC owner_claim_text(const struct owner_claim *claim, char text[static OWNER_CLAIM_BYTES],
                    struct status *why) {
    const struct owner_operation *operation = claim->operation;
    char registry[WALLET_TEXT_BYTES];
    char details[OWNER_DETAILS_BYTES] = "";
    const char *label = "";
    struct span names = SPAN_LIT("");
    if (operation->name_count_max > 0) {
        TRY(check_names(claim->names, operation->name_count_max, why));
        label = operation->name_count_max == 1 ? ":name=" : ":names=";
        names = claim->names;
    }
    TRY(operation->details == NULL ? OK : operation->details(claim, details, why));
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

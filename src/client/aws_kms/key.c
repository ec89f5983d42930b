/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and formats the key ids of the AWS KMS port. See key.h. */
#include "aws_kms/key.h"

#include <inttypes.h>
#include <stdio.h>

#define ARN_PREFIX "arn:aws"
#define PARTITION_BYTES_MAX 16u
#define REGION_BYTES_MAX 63u

/* Removes and returns the text before `end`, or all of it. */
static struct span take_until(struct span *text, uint8_t end) {
    struct span part = { text->ptr, 0 };
    while (part.len < text->len && text->ptr[part.len] != end) {
        part.len++;
    }
    if (part.len > 0) {
        *text = (struct span){ text->ptr + part.len, text->len - part.len };
    }
    return part;
}

static bool take_prefix(struct span *text, const char *word) {
    const struct span prefix = span_str(word);
    if (!span_has_prefix(*text, prefix)) {
        return false;
    }
    *text = (struct span){ text->ptr + prefix.len, text->len - prefix.len };
    return true;
}

static bool is_region(struct span text) {
    for (size_t i = 0; i < text.len; i++) {
        const uint8_t c = text.ptr[i];
        if ((c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-') {
            return false;
        }
    }
    return text.len > 0 && text.len <= REGION_BYTES_MAX;
}

/* Reads an ARN from the rest of its partition up to the key's name. */
static RC read_arn(struct span *text, struct aws_key_id *id) {
    char own[AWS_ACCOUNT_TEXT_BYTES];
    id->partition = take_until(text, ':');
    ENSURE(id->partition.len == 0 || (id->partition.ptr[0] == '-' && is_region(id->partition)),
           MALFORMED);
    ENSURE(id->partition.len <= PARTITION_BYTES_MAX && take_prefix(text, ":kms:"), MALFORMED);
    id->region = take_until(text, ':');
    ENSURE(is_region(id->region) && take_prefix(text, ":"), MALFORMED);
    const struct span account = take_until(text, ':');
    ENSURE(take_prefix(text, ":key/") || take_prefix(text, ":" AWS_ALIAS_PREFIX), MALFORMED);
    ENSURE(span_equal(account, span_str(aws_account_format(id->account, own))), DENIED);
    return OK;
}

RC aws_key_id_read(struct span text, uint8_t buffer[static CHILD_NAME_BYTES_MAX],
                   struct aws_key_id *id) {
    if (take_prefix(&text, ARN_PREFIX)) {
        TRY(read_arn(&text, id));
    } else {
        (void)take_prefix(&text, AWS_ALIAS_PREFIX);
    }
    /* The version precedes the context, which often comes from an end user and must select nothing. */
    struct span key = take_until(&text, '#');
    struct writer name = { buffer, 0, CHILD_NAME_BYTES_MAX };
    ENSURE(write_span(&name, take_until(&key, ':')).err == E_OK, MALFORMED);
    ENSURE(write_span(&name, text).err == E_OK, MALFORMED);
    id->name = (struct span){ buffer, name.len };
    ENSURE(child_name_is_key(id->name), MALFORMED);
    uint64_t version = 0;
    if (take_prefix(&key, ":")) {
        ENSURE(bytes_parse_decimal(key, UINT32_MAX, &version).err == E_OK && key.ptr[0] != '0',
               MALFORMED);
    }
    id->version = (uint32_t)version;
    return OK;
}

const char *aws_account_format(uint64_t account, char text[static AWS_ACCOUNT_TEXT_BYTES]) {
    (void)snprintf(text, AWS_ACCOUNT_TEXT_BYTES, "%012" PRIu64, account);
    return text;
}

const char *aws_key_id_format(const struct aws_key_id *id, char arn[static AWS_ARN_TEXT_BYTES]) {
    char account[AWS_ACCOUNT_TEXT_BYTES];
    char version[sizeof(":4294967295")] = "";
    if (id->version != 0) {
        (void)snprintf(version, sizeof(version), ":%" PRIu32, id->version);
    }
    struct span context = id->name;
    const struct span parent = take_until(&context, '#');
    const struct span parts[] = {
        span_str(ARN_PREFIX), id->partition,
        span_str(":kms:"),    id->region,
        span_str(":"),        span_str(aws_account_format(id->account, account)),
        span_str(":key/"),    parent,
        span_str(version),    context
    };
    struct writer w = { (uint8_t *)arn, 0, AWS_ARN_TEXT_BYTES - 1 };
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        const struct rc rc = write_span(&w, parts[i]);
        ASSERT(rc.err == E_OK);
    }
    arn[w.len] = '\0';
    return arn + strcspn(arn, "/") + 1;
}

/* The header reads "AWS4-HMAC-SHA256 Credential=KEY/DATE/REGION/kms/aws4_request, ...". */
struct span aws_region_of(struct span authorization) {
    struct span part = SPAN_EMPTY;
    for (size_t i = 0; i < 3; i++) {
        part = take_until(&authorization, '/');
        (void)take_prefix(&authorization, "/");
    }
    return is_region(part) ? part : span_str("us-east-1");
}

const struct aws_spec *aws_spec_of(enum named_key_type type) {
    static const struct aws_spec specs[] = {
        [NAMED_KEY_XAES_256_GCM] = { AWS_SYMMETRIC, AWS_SYMMETRIC, false },
        [NAMED_KEY_SECP256K1] = { "ECC_SECG_P256K1", "ECDSA_SHA_256", true },
        [NAMED_KEY_ED25519] = { "ECC_NIST_EDWARDS25519", "ED25519_SHA_512", true },
        [NAMED_KEY_P256] = { "ECC_NIST_P256", "ECDSA_SHA_256", true },
    };
    return type >= NAMED_KEY_XAES_256_GCM && type <= NAMED_KEY_P256 ? &specs[type] : NULL;
}

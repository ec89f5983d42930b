/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and formats the key ids of the AWS KMS port. See key.h. */
#include "aws_kms/key.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "formats/user_id.h"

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
    id->is_alias = take_prefix(text, ":" AWS_ALIAS_PREFIX);
    ENSURE(id->is_alias || take_prefix(text, ":key/"), MALFORMED);
    ENSURE(span_equal(account, span_str(aws_account_format(id->account, own))), DENIED);
    return OK;
}

/* Capitals are not among these, because some clients turn an id into lower case. */
static bool is_plain(uint8_t c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
}

/* Removes one byte of a ~USER from text, which is not empty. A byte has only one spelling, so an application that
 * does not escape its users' ids still gives none of them the key of a plain id. The escape is =, because URL
 * encoders escape it too. They leave a ~ as it is, so with that escape one user could spell another's id. */
static RC take_user_byte(struct span *text, uint8_t *out) {
    const bool is_escaped = take_prefix(text, "=");
    struct reader r = { text->ptr, text->len };
    struct span digits = SPAN_EMPTY;
    if (is_escaped) {
        ENSURE(read_span(&r, 2, &digits).err == E_OK, MALFORMED);
        ENSURE(is_plain(digits.ptr[0]) && is_plain(digits.ptr[1]), MALFORMED);
        TRY(hex_decode(digits, out, 1));
    } else {
        TRY(read_u8(&r, out));
    }
    *text = (struct span){ r.ptr, r.len };
    return is_plain(*out) == is_escaped ? ERR(MALFORMED) : OK;
}

/* Appends #CONTEXT for the USER of NAME~USER. A context with a % may belong to no user id. In its spelling, == stands
 * for the %, and says that the text is the context itself. That form is refused for an encoded user id. A
 * hashed context keeps it, because its id may be unknown or too long for a key id. */
static RC read_user(struct span text, struct writer *name) {
    uint8_t bytes[AWS_KEY_ID_BYTES_MAX];
    struct writer user = { bytes, 0, sizeof(bytes) };
    bool is_context = false;
    bool has_escaped_percent = false;
    ENSURE(text.len > 0, MALFORMED);
    while (text.len > 0) {
        uint8_t c = '%';
        if (take_prefix(&text, "==")) {
            is_context = true;
        } else {
            TRY(take_user_byte(&text, &c));
            has_escaped_percent = has_escaped_percent || c == '%';
        }
        TRY(write_u8(&user, c));
    }
    TRY(write_u8(name, '#'));
    if (is_context) {
        ENSURE(!has_escaped_percent && !user_id_is_encoded(writer_span(&user)), MALFORMED);
        return write_span(name, writer_span(&user)).err == E_OK ? OK : ERR(MALFORMED);
    }
    return user_id_write_context(writer_span(&user), name);
}

/* Writes NAME or NAME#CONTEXT, and sets *version to the text from the colon on. The version precedes the context,
 * which often comes from an end user and must select nothing. A ~ after a # is part of the context. */
static RC read_name(struct span text, struct writer *name, struct span *version) {
    struct span rest = text;
    struct span head = take_until(&rest, '#');
    *version = take_until(&head, '~');
    rest = (struct span){ text.ptr + version->len, text.len - version->len };
    const struct span parent = take_until(version, ':');
    ENSURE(named_key_is_name(parent), MALFORMED);
    TRY(write_span(name, parent));
    if (take_prefix(&rest, "~")) {
        return read_user(rest, name);
    }
    return write_span(name, rest).err == E_OK ? OK : ERR(MALFORMED);
}

RC aws_key_id_read(struct span text, uint8_t buffer[static CHILD_NAME_BYTES_MAX],
                   struct aws_key_id *id) {
    if (take_prefix(&text, ARN_PREFIX)) {
        TRY(read_arn(&text, id));
    } else {
        id->is_alias = take_prefix(&text, AWS_ALIAS_PREFIX);
    }
    ENSURE(text.len > 0 && text.len <= AWS_KEY_ID_BYTES_MAX, MALFORMED);
    id->spelling = text;
    struct span key = SPAN_EMPTY;
    struct writer name = { buffer, 0, CHILD_NAME_BYTES_MAX };
    TRY(read_name(text, &name, &key));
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

/* Returns what follows the account. */
static const char *write_arn(const struct aws_key_id *id, const char *kind,
                             char arn[static AWS_ARN_TEXT_BYTES]) {
    char account[AWS_ACCOUNT_TEXT_BYTES];
    const struct span last = id->spelling.len > 0 ? id->spelling : id->name;
    const struct span parts[] = {
        span_str(ARN_PREFIX), id->partition,  span_str(":kms:"),
        id->region,           span_str(":"),  span_str(aws_account_format(id->account, account)),
        span_str(":"),        span_str(kind), last
    };
    struct writer w = { (uint8_t *)arn, 0, AWS_ARN_TEXT_BYTES - 1 };
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        const struct rc rc = write_span(&w, parts[i]);
        ASSERT(rc.err == E_OK);
    }
    arn[w.len] = '\0';
    return arn + w.len - last.len - strlen(kind);
}

const char *aws_key_id_format(const struct aws_key_id *id, char arn[static AWS_ARN_TEXT_BYTES]) {
    return write_arn(id, "key/", arn) + strlen("key/");
}

const char *aws_alias_format(const struct aws_key_id *id, char arn[static AWS_ARN_TEXT_BYTES]) {
    return write_arn(id, AWS_ALIAS_PREFIX, arn);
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

#define SIGNS AWS_USAGE_SIGN, "SIGN_VERIFY", "SigningAlgorithms"
static const struct aws_spec specs[] = {
    [NAMED_KEY_XAES_256_GCM] = { AWS_SYMMETRIC, AWS_SYMMETRIC, AWS_USAGE_ENCRYPT, "ENCRYPT_DECRYPT",
                                 "EncryptionAlgorithms" },
    [NAMED_KEY_SECP256K1] = { "ECC_SECG_P256K1", "ECDSA_SHA_256", SIGNS },
    [NAMED_KEY_ED25519] = { "ECC_NIST_EDWARDS25519", "ED25519_SHA_512", SIGNS },
    [NAMED_KEY_P256] = { "ECC_NIST_P256", "ECDSA_SHA_256", SIGNS },
    [NAMED_KEY_HMAC_SHA256] = { "HMAC_256", "HMAC_SHA_256", AWS_USAGE_MAC, "GENERATE_VERIFY_MAC",
                                "MacAlgorithms" },
};
#define SPEC_COUNT (sizeof(specs) / sizeof(specs[0]))

const struct aws_spec *aws_spec_of(enum named_key_type type) {
    return (size_t)type < SPEC_COUNT && specs[type].name != NULL ? &specs[type] : NULL;
}

RC aws_spec_parse(struct span name, enum named_key_type *out) {
    for (size_t i = 0; i < SPEC_COUNT; i++) {
        if (specs[i].name != NULL && span_equal(name, span_str(specs[i].name))) {
            *out = (enum named_key_type)i;
            return OK;
        }
    }
    return ERR(NOT_FOUND);
}

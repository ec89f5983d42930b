/* SPDX-License-Identifier: Apache-2.0 */
/* Named keys in the terms of AWS KMS: key ids, ARNs, key specs and algorithms. Pure, any thread. */
#pragma once

#include "crypto/child_name.h"
#include "crypto/named_key_id.h"

#define AWS_ALIAS_PREFIX "alias/"
#define AWS_SYMMETRIC "SYMMETRIC_DEFAULT"
#define AWS_ACCOUNT_TEXT_BYTES 21
/* AWS's limit for a KeyId. */
#define AWS_KEY_ID_BYTES_MAX 2048u
#define AWS_ARN_TEXT_BYTES (AWS_KEY_ID_BYTES_MAX + 128)

/* The spans are borrowed. */
struct aws_key_id {
    struct span partition; /* What follows "aws" in an ARN, such as "-cn". Usually empty. */
    struct span region;
    uint64_t account; /* The app id. */
    struct span name; /* NAME or NAME#CONTEXT. */
    uint32_t version; /* 0: the id names none. */
    /* The id as the client has spelled it, without alias/ or the ARN's prefix. Empty: like the name. */
    struct span spelling;
    bool is_alias;
};

/* Parses NAME, alias/NAME or the ARN of a key or alias, each followed by [:VERSION], and then by #CONTEXT or ~USER
 * for a child. The caller sets id->account, and id->region as a default. id->name points into buffer.
 * MALFORMED; DENIED for an ARN of another account; CRYPTO. */
RC aws_key_id_read(struct span text, uint8_t buffer[static CHILD_NAME_BYTES_MAX],
                   struct aws_key_id *id);
/* Writes the key's ARN. Returns its last part, which is the key id. */
const char *aws_key_id_format(const struct aws_key_id *id, char arn[static AWS_ARN_TEXT_BYTES]);
/* Writes the ARN of a key's alias. Returns its last part, which is the alias. */
const char *aws_alias_format(const struct aws_key_id *id, char arn[static AWS_ARN_TEXT_BYTES]);
/* Writes an app id with at least 12 digits, and returns text. */
const char *aws_account_format(uint64_t account, char text[static AWS_ACCOUNT_TEXT_BYTES]);
/* Returns the region in an Authorization header's credential scope, borrowed, or else us-east-1. */
struct span aws_region_of(struct span authorization);

enum aws_usage { AWS_USAGE_ANY, AWS_USAGE_ENCRYPT, AWS_USAGE_SIGN, AWS_USAGE_MAC };

struct aws_spec {
    const char *name;      /* The KeySpec. */
    const char *algorithm; /* The only algorithm of such a key. */
    enum aws_usage usage;
    const char *usage_name;       /* The KeyUsage. */
    const char *algorithms_field; /* The member of a response that lists the algorithm. */
};
/* Returns a static description, or NULL if AWS has no such keys. */
const struct aws_spec *aws_spec_of(enum named_key_type type);
/* Finds the type of a KeySpec. NOT_FOUND. */
RC aws_spec_parse(struct span name, enum named_key_type *out);

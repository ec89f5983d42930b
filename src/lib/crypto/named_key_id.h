/* SPDX-License-Identifier: Apache-2.0 */
/* What identifies one version of a named key: its app, name, type and version. Nodes and clients share
 * these rules. Pure, any thread. */
#pragma once

#include "base/bytes.h"

#define NAMED_KEY_NAME_BYTES_MAX 128u
#define NAMED_KEY_PUBLIC_BYTES_MAX 65u
#define NAMED_KEY_VERSION_MAX 65535u
/* A ciphertext's first byte, and how much longer it is than its plaintext. */
#define NAMED_KEY_CIPHERTEXT_FORMAT 1
#define NAMED_KEY_OVERHEAD_BYTES 49u
/* A MAC is this byte, the version in 4 bytes, and the tag: the bare HMAC-SHA-256 of the message. */
#define NAMED_KEY_MAC_FORMAT 1
#define NAMED_KEY_TAG_BYTES 32u
#define NAMED_KEY_MAC_BYTES (5u + NAMED_KEY_TAG_BYTES)
/* A key's name says whether the key can leave a node, or comes from outside. The name enters the derivation, and
 * releases up to 0.5.0 refuse a leading dot, so no key can gain either property later. */
#define NAMED_KEY_EXPORT_PREFIX ".export/"
#define NAMED_KEY_IMPORT_PREFIX ".import/"
/* For messages. */
#define NAMED_KEY_NAME_RULE \
    "1 to 128 characters from A-Z a-z 0-9 . _ - / that start with a letter, a digit or _"
#define NAMED_KEY_TYPE_NAMES "xaes-256-gcm, secp256k1, ed25519, p256, age or hmac-sha256"

/* The numbers equal KeyType's in keys.proto. They are inputs of the derivation, and never change. */
enum named_key_type {
    NAMED_KEY_SIGNER = 0, /* The cluster's statement signer. No application's key has this type. */
    NAMED_KEY_XAES_256_GCM = 1,
    NAMED_KEY_SECP256K1 = 2,
    NAMED_KEY_ED25519 = 3,
    NAMED_KEY_P256 = 4,
    NAMED_KEY_AGE = 5,
    NAMED_KEY_HMAC_SHA256 = 6,
};

struct named_key_id {
    uint64_t app_id;
    struct span name; /* Borrowed. */
    enum named_key_type type;
    uint32_t generation; /* Of the master secret. */
    uint32_t version;
};

/* Returns true if name follows NAMED_KEY_NAME_RULE, as the name of a secret must. */
bool named_key_is_plain_name(struct span name);
/* Returns true for a plain name after at most one prefix, with at most NAMED_KEY_NAME_BYTES_MAX in total. */
bool named_key_is_name(struct span name);
/* These look only at the prefix, so the name may have a selector and a context, or be invalid. */
bool named_key_is_exportable(struct span name);
bool named_key_is_imported(struct span name);
bool named_key_has_prefix(struct span name);
/* Returns true for the types that sign, which are the only ones for a name with a prefix. */
bool named_key_can_sign(enum named_key_type type);
/* Returns NULL, or a static text that says why the name's prefix excludes that type or visibility. */
const char *named_key_prefix_problem(struct span name, enum named_key_type type, bool is_public);
/* Returns true if number is the type of an application's key. */
bool named_key_is_type(int64_t number);
/* Returns the type's name as statements spell it, or "unknown" unless named_key_is_type. */
const char *named_key_type_name(enum named_key_type type);
/* Parses such a name. MALFORMED. */
RC named_key_type_parse(struct span name, enum named_key_type *out);
/* Returns the length of the type's public keys in bytes, or 0 if it has none. */
size_t named_key_public_len(enum named_key_type type);
/* Sets id->generation and id->version from a ciphertext's header, which is not authenticated yet.
 * TRUNCATED if the input is shorter than any ciphertext. MALFORMED for another format, or version 0. */
RC named_key_read_header(struct span ciphertext, struct named_key_id *id);
/* Sets *version from a MAC's header, which is not authenticated yet. MALFORMED for another length or format, or a
 * version outside 1 to NAMED_KEY_VERSION_MAX. */
RC named_key_read_mac(struct span mac, uint32_t *version);

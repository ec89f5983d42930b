/* SPDX-License-Identifier: Apache-2.0 */
/* The texts that an application's owner or a delegate signs for the calls of owner.proto;
 * docs/reference/permissions.md lists them. novakmsctl builds a text to sign it, and the node builds
 * the same text to verify the signature. Pure, any thread. */
#pragma once

#include "crypto/named_key_id.h"
#include "crypto/sha256.h"
#include "formats/permission.h"

#define OWNER_NAME_COUNT_MAX 256u
#define OWNER_NAMES_BYTES_MAX 8192u
#define OWNER_VALUE_BYTES_MAX 65536u
#define OWNER_SALT_BYTES 16u
#define OWNER_CLAIM_BYTES (OWNER_NAMES_BYTES_MAX + 512u)

#define OWNER_DETAILS_BYTES 224

struct owner_claim;

/* A kind of text. A feature may define its own, with a word that no other text has. */
struct owner_operation {
    const char *word;
    size_t name_count_max; /* 0: the text has no names. */
    /* Validates the arguments, and writes what the text says between the names and the dates.
 * out has OWNER_DETAILS_BYTES. May be NULL. */
    RC (*details)(const struct owner_claim *claim, char *out, struct status *why);
};
extern const struct owner_operation owner_op_set_secrets;
extern const struct owner_operation owner_op_delete_secrets;
extern const struct owner_operation owner_op_list_secrets;
extern const struct owner_operation owner_op_create_key;
extern const struct owner_operation owner_op_show_key;
extern const struct owner_operation owner_op_get_public_key;
extern const struct owner_operation owner_op_list_keys;
extern const struct owner_operation owner_op_disable_key;
extern const struct owner_operation owner_op_enable_key;
/* With an app_id of 0, KMSRegistry's owner signs it. */
extern const struct owner_operation owner_op_read_audit;

/* What is signed. The spans are borrowed. */
struct owner_claim {
    const struct owner_operation *operation;
    uint64_t chain_id;
    struct wallet kms_registry;
    uint64_t app_id;
    uint64_t issued_unix_ms;
    uint64_t until_unix_s;
    struct span names;       /* A key's name, or the names of secrets, separated by commas. */
    struct span values_hash; /* For owner_op_set_secrets. */
    uint32_t type;           /* This and the next four are for owner_op_create_key. */
    bool is_public;
    struct span expected_public_key;
    bool has_generation;
    uint32_t generation;
    uint32_t version;      /* To disable, to enable, or of a public key. */
    const void *arguments; /* For the `details` of any other operation. */
};

/* Writes the text and a NUL. INVALID with *why if a field of the operation is not allowed. Two
 * different claims therefore never have the same text. */
RC owner_claim_text(const struct owner_claim *claim, char text[static OWNER_CLAIM_BYTES],
                    struct status *why);
/* Returns the number of names in a list that owner_claim_text has accepted. Borrows the name with index
 * idx into *out, which is empty if there is none. */
size_t owner_claim_name(struct span names, size_t idx, struct span *out);
/* Computes the salted digest of a secret's value. CRYPTO, TOO_BIG. scratch holds OWNER_SALT_BYTES +
 * value.len bytes, and is wiped afterwards. */
RC owner_claim_digest(const uint8_t salt[static OWNER_SALT_BYTES], struct span value,
                      uint8_t *scratch, uint8_t out[static SHA256_BYTES]);

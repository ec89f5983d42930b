/* SPDX-License-Identifier: Apache-2.0 */
/* The ids that the AWS KMS port's CreateKey returns. Nothing is stored: such a key is the child aws/TYPE#%id-UUID of
 * an application file's key, and the UUID holds all that is needed to derive it again:
 *
 *     rrrrrrrr-rrrr-4rrr-rrrr-rrrTVVCCCCCC     86 random bits, the type, the version and a check
 *
 * The parent's name follows from the type alone, so no edit of the file can give an id another parent. The check of 24
 * bits covers the cluster, the app id and the version's generation. It detects mistakes, and is no authentication.
 * Users store these ids, so the format never changes (docs/reference/named-keys.md). Pure, any thread. */
#pragma once

#include "base/wallet.h"
#include "crypto/named_key_id.h"

#define CREATED_ID_BYTES 16
#define CREATED_ID_PARENT_PREFIX "aws/"
/* No user id has this context: its encoding puts capital hex digits or another % after a %. */
#define CREATED_ID_CONTEXT_PREFIX "#%id-"

struct created_id {
    uint8_t bytes[CREATED_ID_BYTES];
};

/* Where an id is valid, according to the application file. All zero with a development node. */
struct created_id_scope {
    uint64_t chain_id;
    struct wallet kms_registry;
    uint64_t app_id;
    uint32_t generation; /* Of the id's version. */
};

/* Parses any UUID, in either case. MALFORMED. */
RC created_id_parse(struct span text, struct created_id *out);
/* The result may be no valid type. */
enum named_key_type created_id_type(const struct created_id *id);
/* A cipher's id has version 0: as on AWS it outlives rotations, and each blob names its own version. */
uint32_t created_id_version(const struct created_id *id);
/* Turns the random bytes in *id into an id. CRYPTO. */
RC created_id_make(struct created_id *id, enum named_key_type type, uint8_t version,
                   const struct created_id_scope *scope);
/* Returns true if created_id_make can have made the id in this scope. */
bool created_id_is_valid(const struct created_id *id, const struct created_id_scope *scope);
/* Appends the only name of the id's key. The id must have a valid type. TOO_BIG. */
RC created_id_write_name(const struct created_id *id, struct writer *name);
/* Returns true if CreateKey makes keys of this type, as children of the key of this name. */
bool created_id_is_parent(struct span name, enum named_key_type type);

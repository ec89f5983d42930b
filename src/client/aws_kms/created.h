/* SPDX-License-Identifier: Apache-2.0 */
/* The keys that CreateKey returns. Nothing is stored: such a key is a child of the application file's key aws/TYPE, and
 * its id is a UUID that holds all that is needed to derive it again:
 *
 *     rrrrrrrr-rrrr-4rrr-rrrr-rrrTVVCCCCCC     86 random bits, the type, the version and a check
 *
 * The parent's name follows from the type alone, so no edit of the file can give an id another parent. The check covers
 * the other inputs of the derivation, the app id and the version's generation. An id therefore names its key or none.
 * Users store these ids, so the format never changes (docs/reference/named-keys.md). Pure, any thread. */
#pragma once

#include "aws_kms/request.h"

#define AWS_CREATED_BYTES 16

/* Sets the id of a CreateKey request to a new key of request->type. INVALID with *error, which names the command that
 * the file needs; NOMEM; CRYPTO. */
RC aws_created_make(struct aws_request *request, const uint8_t random[static AWS_CREATED_BYTES],
                    struct aws_error *error);
/* If the KeyId that was read into request->id is a created key's, sets the name and version to that key's. Leaves any
 * other id as it is. INVALID with *error; NOMEM; CRYPTO. */
RC aws_created_resolve(struct aws_request *request, struct aws_error *error);
/* Returns the id in a created key's name, borrowed. It is empty for any other name. */
struct span aws_created_id_of(struct span name);
/* Returns true if text has the form of a UUID. */
bool aws_created_is_uuid(struct span text);

/* SPDX-License-Identifier: Apache-2.0 */
/* Translates between the ids of CreateKey (formats/created_id.h) and the names of their keys. Pure, any thread. */
#pragma once

#include "aws_kms/request.h"

/* Sets the id of a CreateKey request to a new key of request->type. INVALID with *error, which names the command that
 * the file needs; NOMEM; CRYPTO. */
RC aws_created_make(struct aws_request *request, const uint8_t random[static CREATED_ID_BYTES],
                    struct aws_error *error);
/* If the KeyId that was read into request->id is a created key's, sets the name and version to that key's. Leaves any
 * other id as it is, but refuses a child that the guard would refuse. INVALID with *error; NOMEM; CRYPTO. */
RC aws_created_resolve(struct aws_request *request, struct aws_error *error);
/* Returns what follows #%id- in the name of a child of aws/TYPE, borrowed, or nothing. The guard checks that it is an
 * id. */
struct span aws_created_id_of(const struct aws_file *file, struct span name);
/* Returns true if text has the form of a UUID. */
bool aws_created_is_uuid(struct span text);

/* SPDX-License-Identifier: Apache-2.0 */
/* Ties the calls of an imported key to its line in the application file. Pure, any thread. */
#pragma once

#include "libnovakms/app/app_file.h"

/* If the key is imported and the request has a wrapped_key, replaces that with the file's, which it borrows. A file
 * without a cluster asks for the development node's stand-in. key may be NULL. */
void imported_attach(const struct app_file *file, const struct app_key *key,
                     ProtobufCMessage *request);
/* Returns false if the key is imported and the response has another public_key than the file. Anybody can wrap a key
 * under any name, so only this check shows that it is the owner's. key may be NULL. */
bool imported_matches(const struct app_file *file, const struct app_key *key,
                      const ProtobufCMessage *response);

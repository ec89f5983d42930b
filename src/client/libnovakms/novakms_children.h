/* SPDX-License-Identifier: Apache-2.0 */
/* Child keys: one key for each user, without a record. docs/developers/named-keys.md#a-wallet-for-each-user is the guide.
 *
 * The calls of novakms_keys.h that use or describe a key also accept NAME#CONTEXT as its name. A child shares the
 * type, versions, disables and visibility of NAME. A context has printable ASCII characters except space, : and #.
 * Signing and public keys need a version other than 0; MACs do not.
 * A selector precedes the context: NAME@GENERATION#CONTEXT.
 *
 * The client skips nodes of 0.2.0, and returns UNIMPLEMENTED if it finds no newer node. */
#pragma once

#include "novakms_keys.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Buffer size for NAME#CONTEXT, including the NUL. */
#define NOVAKMS_CHILD_NAME_BYTES 256
/* What novakms_statement.name holds in place of a name of more than 128 bytes. Such a statement is verified and
 * formatted like any other, but its JSON needs novakms_statement_write. */
#define NOVAKMS_NAME_OMITTED "#"

/* Like novakms_statement_format with NOVAKMS_KEY_FORM_STATEMENT, for a name of any length. `name` is the name
 * with which the statement was requested or read. Thread-safe. error may be NULL. */
NOVAKMS_API enum novakms_code novakms_statement_write(const struct novakms_statement *statement,
                                                      const char *name,
                                                      char text[NOVAKMS_STATEMENT_TEXT_BYTES],
                                                      char error[NOVAKMS_TEXT_BYTES]);

#ifdef __cplusplus
}
#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* Compares a statement about a public key with an application file. Pure, any thread. Arguments are borrowed. */
#pragma once

#include "libnovakms/app/app_file.h"
#include "libnovakms/novakms_keys.h"

/* Sets *out to the key that the application gets for NAME or NAME#CONTEXT. Version 0 means the current one. Refuses
 * what guard_bind refuses, with *why. out->name borrows the name. */
RC app_statement_expect(const struct app_file *file, const char *name, uint32_t version,
                        struct named_key_id *out, struct status *why);
/* BAD_AUTH, with *why, unless the statement has the expected type, version and generation. Checks no signature. */
RC app_statement_match(const struct named_key_id *expected,
                       const struct novakms_statement *statement, struct status *why);
/* Copies a node's statement to *s. Returns false if it is malformed. Checks no signature. */
bool app_statement_of_response(const Novakms__V1__GetPublicKeyResponse *m,
                               struct novakms_statement *s);

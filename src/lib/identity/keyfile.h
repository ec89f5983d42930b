/* SPDX-License-Identifier: Apache-2.0 */
/* Loads and creates key files, which hold a wallet's private key as 64 hex digits. Applications,
 * novakmsctl and development nodes use key files. A node in an enclave uses Odyn's key instead. */
#pragma once

#include "base/secret.h"
#include "base/status.h"
#include "identity/signer.h"

/* Embedded in its single owner; zeroed means closed. Must not move while its signer is in use. */
struct identity_keyfile {
    struct secret key;
    struct wallet wallet;
};

/* Loads the key at path: 64 hex digits, in any form that text_read_hex accepts. Refuses a file that
 * is not a regular file, that belongs to neither this user nor root, that other users can access,
 * or that its group can access unless the file is read-only.
 *
 * On error *why names the path, the problem and the fix, and quotes nothing from the file. On
 * success its code is OK and its text is empty, or a warning that a group can read the key, as is
 * usual when an orchestrator mounts it. Errors: NOT_FOUND, DENIED, MALFORMED, IO, NOMEM. */
RC identity_keyfile_load(struct identity_keyfile *keyfile, const char *path, struct status *why);
/* Like identity_keyfile_load, for a client of the development node in dev_dir, which may be NULL.
 * The file may also belong to the directory's owner, such as a service user, because that user
 * already controls which node the client calls. */
RC identity_keyfile_load_dev(struct identity_keyfile *keyfile, const char *path,
                             const char *dev_dir, struct status *why);
/* Generates a random key and writes it to a new file with mode 0600. Leaves no file behind on
 * error. EXISTS if path exists: a key is never overwritten. IO, NOMEM. */
RC identity_keyfile_create(struct identity_keyfile *keyfile, const char *path, struct status *why);
/* Copies a key that is already in memory, such as the development node's. INVALID if it is not a
 * valid private key; NOMEM. */
RC identity_keyfile_from_key(struct identity_keyfile *keyfile,
                             const uint8_t key[static ETH_KEY_BYTES]);
/* Wipes the key. Accepts a zeroed or closed keyfile. */
void identity_keyfile_close(struct identity_keyfile *keyfile);
/* Returns a signer that borrows keyfile. The signer never blocks. */
struct identity_signer identity_keyfile_signer(struct identity_keyfile *keyfile);

/* SPDX-License-Identifier: Apache-2.0 */
/* A wallet's private key in a file: 64 hex digits, mode 0600 when we make it. For applications, for novakmsctl and
 * for development; a node in an enclave has Odyn's key instead. */
#pragma once

#include "base/secret.h"
#include "base/status.h"
#include "identity/signer.h"

/* Embedded; zero is closed. Does not move while a signer of it is in use. One owner. */
struct identity_keyfile {
    struct secret key;
    struct wallet wallet;
};

/* Reads path: 64 hex digits, as text_read_hex takes them. Refuses a file that is not a regular one, that
 * belongs to another user but root, or that others may use: all users, or a group that is not limited to
 * reading. On error *why says in a sentence what is wrong and how to mend it, with the path, without any
 * byte of the file. On success it is OK, and its text empty or a warning: a group can read the key, as
 * where an orchestrator mounts it. NOT_FOUND, DENIED, MALFORMED, IO, NOMEM. */
RC identity_keyfile_load(struct identity_keyfile *keyfile, const char *path, struct status *why);
/* The same for a client of the development node in dev_dir, unless that is NULL. The file may also belong
 * to the directory's owner, such as a service's user, who decides which node is called anyway. */
RC identity_keyfile_load_dev(struct identity_keyfile *keyfile, const char *path,
                             const char *dev_dir, struct status *why);
/* Makes a random key and writes it to path, which must not exist yet (EXISTS: a key is never
 * overwritten). Nothing is left behind on error. IO, NOMEM. */
RC identity_keyfile_create(struct identity_keyfile *keyfile, const char *path, struct status *why);
/* Takes over a key that is already in memory, as the development node's. Copies it. INVALID when
 * it is no valid private key. NOMEM. */
RC identity_keyfile_from_key(struct identity_keyfile *keyfile,
                             const uint8_t key[static ETH_KEY_BYTES]);
/* Wipes. Accepts a zeroed or closed keyfile. */
void identity_keyfile_close(struct identity_keyfile *keyfile);
/* Gives a signer that lends from keyfile. Never blocks. */
struct identity_signer identity_keyfile_signer(struct identity_keyfile *keyfile);

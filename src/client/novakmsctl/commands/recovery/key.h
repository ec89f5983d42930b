/* SPDX-License-Identifier: Apache-2.0 */
/* A custodian's private key, read from an age identity file. X25519 identities are used directly.
 * For anything else (a hardware key, a plugin, a passphrase-protected file) the age program is run.
 * One thread. */
#pragma once

#include "base/secret.h"
#include "crypto/age.h"
#include "novakmsctl/common/options.h"

#define CTL_KEY_COUNT_MAX 8

/* A zeroed struct is closed. */
struct ctl_key {
    const char *path;         /* Borrowed from the options. */
    struct secret identities; /* AGE_KEY_BYTES each. */
    size_t identity_count;
    struct age_recipient recipients[CTL_KEY_COUNT_MAX]; /* Derived, or named in comments. */
    size_t recipient_count;
    struct secret piped; /* A copy of the file for age, if age cannot read it from path. */
    size_t piped_len;
};

/* Loads the key that --identity and --recipient name. Returns the exit code. */
enum ctl_exit ctl_key_init(struct ctl_key *key, const struct ctl_options *o);
void ctl_key_close(struct ctl_key *key);
/* Returns true if the key belongs to this recipient ("age1..."). */
bool ctl_key_is(const struct ctl_key *key, const char *recipient);
/* Decrypts an age file that holds 32 bytes. Returns false after printing an error that calls the
 * file `what`. */
bool ctl_key_open(const struct ctl_key *key, struct span file, const char *what,
                  uint8_t out[static AGE_KEY_BYTES]);
/* Decrypts a node's challenge into nonce, which is then sent back to the node. If the plaintext
 * lacks the nonce prefix, wipes it and returns false after printing an error. Otherwise a malicious
 * node could get a share decrypted by sending it as a challenge. */
bool ctl_key_answer(const struct ctl_key *key, struct span challenge,
                    uint8_t nonce[static AGE_KEY_BYTES]);
/* Like ctl_key_answer, for a challenge whose plaintext must be exactly `text` followed by the nonce. */
bool ctl_key_answer_text(const struct ctl_key *key, struct span challenge, struct span text,
                         uint8_t nonce[static AGE_KEY_BYTES]);

/* Calls secret_init. Returns false after printing an error. */
bool ctl_lock(struct secret *out, size_t len);
/* Reads a small file, or standard input for "-", into locked memory. *out borrows from buffer,
 * which the caller releases with secret_close. Returns the exit code. */
enum ctl_exit ctl_read_secret(const char *path, struct secret *buffer, struct span *out);

/* SPDX-License-Identifier: Apache-2.0 */
/* A custodian's key: an identity file of age. X25519 identities are used here; for what else age can have,
 * as a hardware key, a plugin or a file with a passphrase, the program age is run. One thread. */
#pragma once

#include "base/secret.h"
#include "crypto/age.h"
#include "novakmsctl/options.h"

#define CTL_KEY_COUNT_MAX 8

/* Zero is closed. */
struct ctl_key {
    const char *path;         /* Lent by the options. */
    struct secret identities; /* AGE_KEY_BYTES each. */
    size_t identity_count;
    struct age_recipient recipients[CTL_KEY_COUNT_MAX]; /* Of these, or named in comments. */
    size_t recipient_count;
};

/* Reads what --identity and --recipient name. */
enum ctl_exit ctl_key_init(struct ctl_key *key, const struct ctl_options *o);
void ctl_key_close(struct ctl_key *key);
/* Whether it is this recipient's, "age1...". */
bool ctl_key_is(const struct ctl_key *key, const char *recipient);
/* Opens an age file with 32 bytes in it; what names it in a complaint, after which it gives false. */
bool ctl_key_open(const struct ctl_key *key, struct span file, const char *what,
                  uint8_t out[static AGE_KEY_BYTES]);
/* Opens a node's challenge, whose nonce is given back to it; false after a complaint, with nonce wiped, when
 * something else was sealed: a node could have a share opened so. */
bool ctl_key_answer(const struct ctl_key *key, struct span challenge,
                    uint8_t nonce[static AGE_KEY_BYTES]);

/* secret_init, or false after a complaint. */
bool ctl_lock(struct secret *out, size_t len);
/* Reads a small file, or for "-" standard input, into locked memory: room (secret_close), from which *out is
 * lent. */
enum ctl_exit ctl_read_secret(const char *path, struct secret *buffer, struct span *out);

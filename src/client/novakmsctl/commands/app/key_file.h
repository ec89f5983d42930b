/* SPDX-License-Identifier: Apache-2.0 */
/* Finds a private key in a file that another program has written: hex, base58, PEM, DER, an Ethereum keystore or a
 * Solana key file. The caller says which public key it expects, so no tolerance in reading can yield a wrong key.
 *
 * Each *why completes a sentence that begins with the input's name, and quotes nothing. Arguments are borrowed. Not
 * constant-time, so only for a user's own machine. Any thread. */
#pragma once

#include "crypto/named_key.h"
#include "formats/public_key.h"
#include "novakmsctl/commands/app/keystore.h"

/* An Ethereum address, or a public key: raw, compressed, x-only, or as a SubjectPublicKeyInfo. */
struct ctl_expected_key {
    enum named_key_type type; /* 0: the bytes alone decide. */
    uint8_t bytes[PUBLIC_KEY_SPKI_BYTES_MAX];
    size_t len;
};

/* Reads an Ethereum or Solana address. MALFORMED. */
RC ctl_expect_address(struct span text, struct ctl_expected_key *out, struct status *why);
/* Reads a file with a public key in PEM or hex. MALFORMED. */
RC ctl_expect_public_key(struct span file, struct ctl_expected_key *out, struct status *why);

/* Key material. */
struct ctl_private_key {
    struct named_key named;
    uint8_t bytes[KDF_NAMED_KEY_BYTES];
};
/* Wipes the key. */
void ctl_private_key_close(struct ctl_private_key *key);

struct ctl_key_search {
    struct ctl_expected_key expected;
    const void *ctx;
    /* Gets a password, and calls ctl_keystore_open. Called at most once. */
    struct rc (*unlock_cb)(const void *ctx, const struct ctl_keystore *store, uint8_t *key,
                           struct status *why);
};

/* Sets *out to the expected key. The caller closes it, also on error. NOT_FOUND: the file has only other keys.
 * MALFORMED, TOO_BIG, NOMEM, and the callback's errors. */
RC ctl_key_file_read(struct span file, const struct ctl_key_search *search,
                     struct ctl_private_key *out, struct status *why);
/* Returns true if an argument is a private key, which no message may repeat, rather than a path. */
bool ctl_is_private_key(struct span text);

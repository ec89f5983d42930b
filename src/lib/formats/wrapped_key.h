/* SPDX-License-Identifier: Apache-2.0 */
/* A wrapped key is an imported private key in an age file. Only the import identity of its app and generation opens
 * it, and only under the name and type that its sender chose (docs/reference/named-keys.md). Any thread. */
#pragma once

#include "crypto/age.h"
#include "crypto/named_key_id.h"

#define WRAPPED_KEY_BYTES_MAX 512u
#define WRAPPED_KEY_SECRET_BYTES 32u
/* A development node cannot open a cluster's keys. In place of one it accepts this text, and uses a stable stand-in. */
#define WRAPPED_KEY_STAND_IN "stand-in"

struct kdf_app;   /* crypto/kdf.h */
struct named_key; /* crypto/named_key.h */

struct wrapped_key {
    uint8_t bytes[WRAPPED_KEY_BYTES_MAX];
    size_t len;
};

/* Encrypts a scalar or Ed25519 seed to the verified recipient of id->app_id and id->generation. INVALID unless id is
 * version 1 of an imported signing key. Also the errors of age_seal. */
RC wrapped_key_seal(const struct age_recipient *recipient, const struct named_key_id *id,
                    const uint8_t secret[static WRAPPED_KEY_SECRET_BYTES], struct wrapped_key *out);
/* Decrypts a wrapped key. `app` is as for named_key_derive. *out is wiped on error. BAD_AUTH if the file is damaged,
 * too long or for another id, or holds no valid key. INVALID as above; CRYPTO. */
RC wrapped_key_open(const struct kdf_app *app, const struct named_key_id *id, struct span file,
                    struct named_key *out);

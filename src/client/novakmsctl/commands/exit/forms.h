/* SPDX-License-Identifier: Apache-2.0 */
/* Writes private keys in the forms that wallets import. Functions print any error, and return the exit code. One
 * thread. */
#pragma once

#include "crypto/named_key.h"
#include "novakmsctl/commands/exit/exit.h"

#define EXIT_KEY_TEXT_BYTES 640

/* Key material. */
struct exit_key {
    struct named_key named;
    uint8_t bytes[KDF_NAMED_KEY_BYTES];
    char text[EXIT_KEY_TEXT_BYTES]; /* Set by exit_key_format. No final newline. */
};
/* Wipes the key. */
void exit_key_close(struct exit_key *key);

/* A stretched password. The keystores of one run share it, each with its own IV, because scrypt takes a second. */
struct exit_password {
    uint8_t salt[32];
    uint8_t key[32]; /* The owner wipes it. */
};
/* Stretches the password in a file of one line. */
enum ctl_exit exit_password_read(const char *path, struct exit_password *out);

/* Sets key->text as --form says, and refuses a form of another type. Only a keystore uses the password. */
enum ctl_exit exit_key_format(const struct ctl_options *o, const struct exit_password *password,
                              struct exit_key *key);

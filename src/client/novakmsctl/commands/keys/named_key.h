/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for named keys, as the application: named_key.c manages keys, named_key_use.c signs,
 * encrypts, decrypts and handles MACs, and public_key.c shows and verifies public keys. A command prints its
 * result or its error, and returns the exit code. Arguments are borrowed. One thread. */
#pragma once

#include "libnovakms/novakms_keys.h"
#include "novakms/v1/keys.pb-c.h"
#include "novakmsctl/signing/owner.h"

#define CTL_DISABLE_NOTE                                                                          \
    "A loss of the cluster's data can undo this. Only `novakmsctl app key retire` survives both " \
    "a "                                                                                          \
    "loss and a restart of the application."

/* The values of ctl_command.id. */
enum {
    CTL_KEY_CREATE = 1,
    CTL_KEY_ROTATE,
    CTL_KEY_DISABLE,
    CTL_KEY_ENABLE,
    CTL_KEY_SHOW,
    CTL_KEY_LIST,
    CTL_PUBLIC_KEY,
    CTL_VERIFY_STATEMENT,
    CTL_SIGN,
    CTL_ENCRYPT,
    CTL_DECRYPT,
    CTL_REWRAP,
    CTL_MAC,
    CTL_VERIFY_MAC,
    CTL_KEY_COMMAND_COUNT
};

/* Runs any of these commands, for the key that its name, --user and --app select. */
enum ctl_exit ctl_run_with_key(const struct ctl_options *o);

enum ctl_exit ctl_key_create(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_key_rotate(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_key_disable(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_key_show(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_key_list(const struct ctl_options *o, struct novakms *client);
/* key create, show, list, disable or enable as the owner, as o->command says. */
enum ctl_exit ctl_owner_key(const struct ctl_options *o, struct novakms *client);
/* Reads a statement as the owner, and does not verify it. wanted->type is 0 unless the running application file declares
 * the key. Leaves *out as it is if it has only shown the text to sign. */
enum ctl_exit ctl_owner_statement(const struct ctl_options *o, struct novakms *client,
                                  const struct named_key_id *wanted, struct novakms_statement *out);

/* Detects whether a ciphertext or an age file is raw, in hex or in base64. */
enum ctl_format ctl_ciphertext_format(struct span input);
/* Decodes a MAC from hex or base64 into the empty *out. Returns false unless it has a MAC's length, or a bare one's. */
bool ctl_decode_mac(const char *operand, struct writer *out);

enum ctl_exit ctl_sign(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_encrypt(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_decrypt(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_rewrap(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_mac(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_verify_mac(const struct ctl_options *o, struct novakms *client);

enum ctl_exit ctl_public_key(const struct ctl_options *o, struct novakms *client);
/* Needs no node. */
enum ctl_exit ctl_verify_statement(const struct ctl_options *o);

/* Prints a node's record of a key, as text or as the command's JSON object. A record of NULL is an error.
 * created is NULL except for `key create`. */
enum ctl_exit ctl_print_record(const struct ctl_options *o, const Novakms__V1__KeyInfo *record,
                               const bool *created);
/* Runs `key list`. `owner` has signed it; with NULL, the client is the application. */
enum ctl_exit ctl_list_records(const struct ctl_options *o, struct novakms *client,
                               struct ctl_owner *owner);

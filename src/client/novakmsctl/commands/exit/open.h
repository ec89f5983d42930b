/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of `exit open`: select.c decides which key a name means, and keys.c, cipher.c and data.c produce the items.
 * A function that returns an exit code has printed any error. Arguments are borrowed. One thread. */
#pragma once

#include "novakmsctl/commands/exit/forms.h"

/* An authenticated kit, and the command's result so far. */
struct exit_opened {
    const struct ctl_options *o;
    const char *name; /* The operand after the item, or NULL. */
    struct kit kit;
    struct app_file app; /* Zero without --app. */
    struct exit_password password;
    struct writer output; /* Owned and wiped. Written only if the whole item succeeds. */
    json_t *report;       /* Owned. What --json prints; never a secret. */
    bool has_warned;      /* Of a key that nothing confirms. */
};

/* Appends to the output. Hex and base64 end with a newline. */
enum ctl_exit exit_put(struct exit_opened *x, struct span bytes, enum ctl_format format);
/* Appends a text and a newline. */
enum ctl_exit exit_put_line(struct exit_opened *x, const char *text);
/* Appends a JSON line, and takes ownership of the value. NULL means that memory is exhausted. */
enum ctl_exit exit_put_json(struct exit_opened *x, json_t *value);
/* Adds an object's members to the report, likewise. */
enum ctl_exit exit_report(struct exit_opened *x, json_t *members);

/* ---- select.c ---- */

/* What the application file or the backup says about one version of a key. */
struct exit_source {
    enum named_key_type type;
    uint32_t newest_version; /* 0: it lacks the key. */
    bool has_version;
    uint32_t generation;
};
struct exit_sources {
    struct exit_source file;
    struct exit_source backup;
    uint32_t newest_version;  /* The higher of the two. */
    uint32_t default_version; /* 0: there is none. */
    bool is_per_user;
    bool differ; /* Both have the version, as different keys. */
};
/* Looks up a key, or the parent of a child. */
struct exit_sources exit_look_up(const struct exit_opened *x, struct span name, uint32_t version);

/* A key that is being selected. It must not move, because id.name points into it. */
struct exit_selection {
    struct named_key_id id; /* Its version is 0 until one is known. */
    char name[CHILD_NAME_BYTES_MAX + 1];
};
/* Starts a selection from a key's name, or with --aws from a KeyId. `user` may be empty. */
enum ctl_exit exit_select(struct exit_opened *x, struct span name, struct span user,
                          struct exit_selection *out);
/* The same for the command's NAME and --user. */
enum ctl_exit exit_select_named(struct exit_opened *x, struct exit_selection *out);
/* Sets the version that an input names, unless it is 0. Refuses a contradiction. */
enum ctl_exit exit_set_version(struct named_key_id *id, uint32_t version);
/* Completes the version, type and generation from the options and the sources, and assumes none of them. */
enum ctl_exit exit_resolve(struct exit_opened *x, struct named_key_id *id);
/* Initializes *out, which the caller closes, or reports that the generation is missing. */
enum ctl_exit exit_kdf(const struct exit_opened *x, uint32_t generation, struct kdf_app *out);
/* Decrypts an imported key of the application file. Returns NULL, or why it cannot, as a static clause. Prints nothing.
 * The kit must have the generation. The caller closes *out in any case. */
const char *exit_unwrap(const struct exit_opened *x, const struct named_key_id *id,
                        struct exit_key *out);
/* Derives or decrypts the key of a complete id. The caller closes *out in any case. */
enum ctl_exit exit_derive(const struct exit_opened *x, const struct named_key_id *id,
                          struct exit_key *out);

/* ---- The items (docs/reference/exit.md) ---- */

enum ctl_exit exit_item_list(struct exit_opened *x);
enum ctl_exit exit_item_address(struct exit_opened *x);
enum ctl_exit exit_item_key(struct exit_opened *x);
enum ctl_exit exit_item_wallet(struct exit_opened *x);
enum ctl_exit exit_item_decrypt(struct exit_opened *x);
enum ctl_exit exit_item_mac(struct exit_opened *x);
enum ctl_exit exit_item_verify_mac(struct exit_opened *x);
enum ctl_exit exit_item_derive(struct exit_opened *x);
enum ctl_exit exit_item_secret(struct exit_opened *x);
enum ctl_exit exit_item_value(struct exit_opened *x);
enum ctl_exit exit_item_data(struct exit_opened *x);

/* Finds a secret or a value, borrowed from the kit, or reports why it is absent. */
enum ctl_exit exit_find(const struct exit_opened *x, enum kit_kind kind, struct span name,
                        struct span *out);

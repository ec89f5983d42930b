/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands for AppRegistry share: finding the application, checking who has had access to it, and offering a
 * transaction. Functions that return an exit code have printed any error. One thread. */
#pragma once

#include "base/hex.h"
#include "novakmsctl/commands/app/document.h"
#include "novakmsctl/commands/app/record.h"

#define CTL_DURATION_TEXT_BYTES 24
#define CTL_GRANT_HASH_TEXT_BYTES (2 + HEX_TEXT_BYTES(GRANT_HASH_BYTES))

/* An application on the released AppRegistry. A zeroed target is closed. */
struct ctl_target {
    struct ctl_options o;    /* With the cluster and the app id. */
    struct ctl_document doc; /* Its path is NULL if no application file is in use. */
    struct ctl_record record;

    /* A command fills these in. tx.function stays NULL if no transaction is due. */
    struct ctl_transaction tx;
    size_t call_count;
    bool is_sent; /* By --send-with. The record is then that after the transaction. */
};

enum ctl_target_use {
    CTL_TARGET_READS,
    CTL_TARGET_CHANGES, /* The application must be unambiguous, and is announced. */
    CTL_TARGET_CHANGES_BY_FILE, /* Likewise, and --app-id looks for its file even if the cluster is named. */
};

/* Opens the application of --app-id or --app, or else of the default file. The caller closes *out, also on error. */
enum ctl_exit ctl_target_open(const struct ctl_options *o, enum ctl_target_use use,
                              struct ctl_target *out);
/* Likewise, for a command that uses no file. An id of 0 opens only the registry. */
enum ctl_exit ctl_target_open_id(const struct ctl_options *o, uint64_t app_id,
                                 struct ctl_target *out);
void ctl_target_close(struct ctl_target *target);

/* Fails if the record is of an old block. */
enum ctl_exit ctl_target_require_fresh(const struct ctl_target *target);

/* Returns true if the grant has given, or will give, access, and was added neither by `owner` nor by an account of
 * --trust-owner. Such code has the keys for ever. */
bool ctl_grant_is_of_another(const struct ctl_options *o, const struct ctl_grant *grant,
                             const struct wallet *owner);
/* Fails if there is such a grant from index `first` on. */
enum ctl_exit ctl_target_require_own_grants(const struct ctl_target *target,
                                            const struct wallet *owner, size_t first);

/* Starts the transaction, from the application's owner. `function` is static. */
void ctl_target_prepare(struct ctl_target *target, const char *function, const char *purpose, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds a call whose first argument is the app id, and whose others are `count` hashes. Several calls become a
 * multicall. At most CTL_GRANT_COUNT_MAX, and for only one target in a process. */
void ctl_target_add_call(struct ctl_target *target, const char *function,
                         const uint8_t *const hashes[], size_t count, const char *purpose);

/* Sets *is_done if the chain shows the transaction's effect. The target's record is fresh. */
typedef enum ctl_exit (*ctl_effect_fn)(struct ctl_target *target, void *ctx, bool *is_done);
/* Checks that the transaction would succeed, and writes --safe-file. Then prints it, except with --json; or sends it
 * with --send-with, and waits for its effect. Without a transaction, it requires a fresh record, and empties an
 * earlier --safe-file. CTL_OUTCOME_UNKNOWN if the sender has run, but the effect does not appear. */
enum ctl_exit ctl_target_offer(struct ctl_target *target, void *ctx, ctl_effect_fn effect_cb);
/* Prints {app_id, transactions, is_sent} and the members of `more`, of which it takes ownership. */
enum ctl_exit ctl_target_print_json(const struct ctl_target *target, json_t *more);

/* Prints an indented "novakmsctl app " and the words, with the options that name the cluster. No line end. */
void ctl_target_put_command(const struct ctl_target *target, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Prints the options that name the application, and a line end. */
void ctl_target_end_command(const struct ctl_target *target);
/* Says that an application is not served, and prints the operator's command. */
void ctl_tell_unserved(uint64_t app_id);
/* Returns a duration as options take it, such as "2d", in text. */
const char *ctl_duration_text(uint64_t span_s, char text[static CTL_DURATION_TEXT_BYTES]);
/* Returns a grant's hash, or one of its terms, as "0x...", in text. */
const char *ctl_grant_hash_text(const uint8_t *hash, char text[static CTL_GRANT_HASH_TEXT_BYTES]);

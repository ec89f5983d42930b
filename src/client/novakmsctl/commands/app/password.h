/* SPDX-License-Identifier: Apache-2.0 */
/* Gets the password of a keystore from the user. One thread. */
#pragma once

#include "novakmsctl/commands/app/keystore.h"

/* A ctl_key_search.unlock_cb. ctx is a struct span with the content of --password-file, or NULL to ask on the terminal.
 * Has the errors of ctl_keystore_open, and INVALID if there is no password. */
RC ctl_password_unlock_cb(const void *ctx, const struct ctl_keystore *store, uint8_t *key,
                          struct status *why);

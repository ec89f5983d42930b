/* SPDX-License-Identifier: Apache-2.0 */
/* The apps that a node serves (SERVED_APP_IDS). Anybody can create apps in the registry, and each app may fill
 * its quota. The list limits only calls: replication, backups and restores keep every app's data. Constant after
 * parsing, so any thread may read it. */
#pragma once

#include "base/bytes.h"

#define STATE_SERVED_COUNT_MAX 128u
#define STATE_SERVED_ALLOWED "at most 128 app ids, separated by commas"
#define STATE_NOT_SERVED \
    "this cluster does not serve the app; ask its operator to add the app to SERVED_APP_IDS"

struct state_served {
    size_t count; /* 0: all apps. */
    uint64_t ids[STATE_SERVED_COUNT_MAX];
};

/* Parses a list such as "7, 12". BAD_CONFIG if it is too long, or an entry is not an id that an app can have. */
RC state_served_parse(const char *text, struct state_served *out);
/* Returns true if calls may act for the app. The KMS's own app and the reserved ids, which have their own rules,
 * always pass. A NULL list is empty. */
bool state_serves(const struct state_served *served, uint64_t kms_app_id, uint64_t app_id);

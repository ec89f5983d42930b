/* SPDX-License-Identifier: Apache-2.0 */
/* The keeper makes the cluster's records follow an application file. It creates a missing record or version, notes
 * disables, and finds records that contradict the file. It never disables. A call waits for it before the first use
 * of a key, and after a refusal that a lost record or an enable could explain. Use it on the client's thread. */
#pragma once

#include "libnovakms/app/guard.h"
#include "libnovakms/novakms.h"

enum keeper_event {
    KEEPER_CHECKED, /* The key is usable, as far as its owner allows. */
    KEEPER_CHANGED, /* A record or a version was added. */
    KEEPER_BYPASSED, /* After a loss, the record names another key. Calls reach the file's key regardless. */
    KEEPER_FAILED,   /* Worth another attempt. */
    KEEPER_CONFLICT, /* The record names another key, and the file's key was never used. */
    KEEPER_SURVIVED, /* A conflict with a record that has survived every loss. */
    KEEPER_EXISTING, /* A conflict in which the key was declared as new (app_key_replaces). */
    KEEPER_DAMAGED,  /* An imported key does not open, or has another public key than the file. */
};

/* Borrowed during the callback. */
struct keeper_note {
    enum keeper_event event;
    const struct app_key *key;
    const char *text;             /* May come from a server. Empty for KEEPER_CHECKED. */
    const struct app_key *record; /* Zeroed if the check has found none. */
};

struct keeper_cfg {
    struct guard guard; /* Its file and `seen` must outlive the client. */
    void *ctx;
    void (*note_cb)(void *ctx, const struct keeper_note *note); /* May be NULL. */
    void (*closed_cb)(void *ctx); /* The client is freed. May be NULL. */
};

/* Puts all later calls of a client under the guard and the keeper. Call it once, before any call. NOMEM. */
RC keeper_attach(struct novakms *client, const struct keeper_cfg *cfg);
/* Schedules a check of each key that has not passed one in the last minute, or is public and has failed one since. */
void keeper_review(struct novakms *client);
/* Returns true if each key has passed a check, and has shown no conflict since. */
bool keeper_has_all(const struct novakms *client);

/* Fills a request for version 1 of a key. It borrows key->name. */
void keeper_ask_creation(const struct app_key *key, Novakms__V1__CreateKeyRequest *out);

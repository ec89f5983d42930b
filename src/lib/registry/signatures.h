/* SPDX-License-Identifier: Apache-2.0 */
/* What verifying an owner's signature needs from the chain: who owns an app, and whether a contract accepts a
 * signature (EIP-1271). Holds the checks that wait for the chain, and their recent results. Any
 * unauthenticated client can ask for a check, so new checks have a budget. Pure. The registry service's lock
 * guards it. */
#pragma once

#include "auth_base/bucket.h"
#include "registry/registry.h"

#define REGISTRY_CHECK_COUNT 32
#define REGISTRY_CHECK_BURST_COUNT 32u
#define REGISTRY_CHECKS_PER_MINUTE 120u
/* An accepted signature is checked again if it is used after REFRESH_MS, and expires after
 * ACCEPTED_MS, because a multisig can change its signers. */
#define REGISTRY_CHECK_REFRESH_MS 60000u
#define REGISTRY_CHECK_ACCEPTED_MS 300000u
#define REGISTRY_CHECK_DENIED_MS 15000u
#define REGISTRY_CHECK_FAILED_MS 2000u

struct registry_check {
    struct registry_signed what;
    uint64_t app_id;         /* Not 0: instead of checking `what`, look up this app. */
    uint32_t refresh_ms;     /* Of an app. Its result expires after twice this time. */
    struct registry_app app; /* With E_OK. */
    bool is_pending;   /* It waits for the chain; `what` and app_id do not change meanwhile. */
    bool was_accepted; /* For the cluster's owner. It outlasts the result, and gives priority. */
    enum err result;   /* E_OK, E_DENIED or E_UNAVAILABLE; valid before until_ms. */
    uint64_t until_ms; /* Monotonic, like the next. */
    uint64_t refresh_at_ms;
    struct status why; /* Of E_UNAVAILABLE. */
};

/* Embedded. */
struct registry_checks {
    struct auth_bucket budget;
    struct registry_check at[REGISTRY_CHECK_COUNT];
    size_t turn;
    uint32_t app_refresh_ms; /* The owner sets it after init, if it looks up apps. */
};

void registry_checks_init(struct registry_checks *checks, uint64_t now_ms);
/* Returns a recent result: OK or DENIED. Otherwise it queues a check if the budget allows, and returns
 * UNAVAILABLE with *why. Copies *what. */
RC registry_checks_ask(struct registry_checks *checks, const struct registry_signed *what,
                       uint64_t now_ms, struct status *why);
/* Like registry_checks_ask, for an app, whose id must not be 0. Returns OK with *out, or UNAVAILABLE. */
RC registry_checks_ask_app(struct registry_checks *checks, uint64_t app_id, uint64_t now_ms,
                           struct registry_app *out, struct status *why);
/* Returns a pending check, or NULL. Its app_id and `what` may be read without the lock until registry_check_finish. */
struct registry_check *registry_checks_next(struct registry_checks *checks);
/* Stores the result of registry_ops.check_signature or read_app. For an app that was read, the caller sets
 * check->app. */
void registry_check_finish(struct registry_check *check, struct rc rc, const struct status *why,
                           uint64_t now_ms);

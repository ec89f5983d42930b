/* SPDX-License-Identifier: Apache-2.0 */
/* The queue and result cache for owners of apps, and for signatures that a contract must verify. */
#include "registry/signatures.h"

static const struct auth_bucket_rate rate = { REGISTRY_CHECKS_PER_MINUTE,
                                              REGISTRY_CHECK_BURST_COUNT };

void registry_checks_init(struct registry_checks *checks, uint64_t now_ms) {
    memset(checks, 0, sizeof(*checks));
    auth_bucket_fill(&checks->budget, rate, now_ms);
}

static struct registry_check *find(struct registry_checks *checks,
                                   const struct registry_signed *what) {
    for (size_t i = 0; i < REGISTRY_CHECK_COUNT; i++) {
        const struct registry_signed *other = &checks->at[i].what;
        if (wallet_equal(&other->contract, &what->contract) &&
            span_equal((struct span){ other->hash, sizeof(other->hash) },
                       (struct span){ what->hash, sizeof(what->hash) }) &&
            span_equal((struct span){ other->signature, other->signature_len },
                       (struct span){ what->signature, what->signature_len })) {
            return &checks->at[i];
        }
    }
    return NULL;
}

static bool expires_before(const struct registry_check *a, const struct registry_check *b) {
    return a->was_accepted != b->was_accepted ? b->was_accepted : a->until_ms < b->until_ms;
}

/* Returns the slot whose result expires first. Invalid signatures expire soon, so they displace each other
 * and not the accepted ones. */
static struct registry_check *find_free(struct registry_checks *checks) {
    struct registry_check *best = NULL;
    struct registry_check *oldest = NULL; /* Of the accepted signatures. */
    size_t accepted_count = 0;
    size_t pending_count = 0;
    for (size_t i = 0; i < REGISTRY_CHECK_COUNT; i++) {
        struct registry_check *check = &checks->at[i];
        if (check->was_accepted) {
            accepted_count++;
            oldest = oldest == NULL || expires_before(check, oldest) ? check : oldest;
        }
        pending_count += check->is_pending ? 1 : 0;
        if (!check->is_pending && (best == NULL || expires_before(check, best))) {
            best = check;
        }
    }
    /* Accepted signatures must leave space for new ones. */
    if (oldest != NULL && accepted_count > REGISTRY_CHECK_COUNT / 2) {
        oldest->was_accepted = false;
    }
    return pending_count < REGISTRY_CHECK_COUNT / 2 ? best : NULL;
}

/* Finds a place in the queue for a check that has no valid result. `check` is its slot, or NULL. Returns the
 * slot, or NULL if the budget or the queue is exhausted. The caller fills a slot that is not pending. */
static struct registry_check *admit(struct registry_checks *checks, struct registry_check *check,
                                    uint64_t now_ms) {
    if (check != NULL && (check->is_pending || check->was_accepted)) {
        return check;
    }
    check = check != NULL ? check : find_free(checks);
    auth_bucket_refill(&checks->budget, rate, now_ms);
    return check != NULL && auth_bucket_take(&checks->budget) ? check : NULL;
}

/* Returns a valid result, and has it refreshed in time. */
static RC use(struct registry_check *check, const char *failure, uint64_t now_ms,
              struct status *why) {
    if (check->result == E_UNAVAILABLE) {
        return FAIL(why, UNAVAILABLE, "%s: %s", failure, check->why.text);
    }
    ENSURE(check->result == E_OK, DENIED);
    check->is_pending = check->is_pending || now_ms >= check->refresh_at_ms;
    return OK;
}

RC registry_checks_ask(struct registry_checks *checks, const struct registry_signed *what,
                       uint64_t now_ms, struct status *why) {
    struct registry_check *check = find(checks, what);
    if (check != NULL && now_ms < check->until_ms) {
        return use(check, "the signer's contract cannot be called", now_ms, why);
    }
    const bool was_accepted = check != NULL && check->was_accepted;
    check = admit(checks, check, now_ms);
    if (check == NULL) {
        return FAIL_FOR(why, UNAVAILABLE, CHAIN_CHECK_PENDING,
                        "too many signatures are being checked on chain; try again");
    }
    if (!check->is_pending) {
        *check = (struct registry_check){ .what = *what,
                                          .is_pending = true,
                                          .was_accepted = was_accepted };
    }
    return FAIL_FOR(why, UNAVAILABLE, CHAIN_CHECK_PENDING,
                    "the signature is being checked on chain; try again");
}

RC registry_checks_ask_app(struct registry_checks *checks, uint64_t app_id, uint64_t now_ms,
                           struct registry_app *out, struct status *why) {
    struct registry_check *check = NULL;
    ASSERT(app_id != 0);
    for (size_t i = 0; i < REGISTRY_CHECK_COUNT; i++) {
        check = checks->at[i].app_id == app_id ? &checks->at[i] : check;
    }
    if (check != NULL && now_ms < check->until_ms) {
        *out = check->app;
        return use(check, "the app's owner cannot be read", now_ms, why);
    }
    check = admit(checks, check, now_ms);
    if (check == NULL) {
        return FAIL_FOR(why, UNAVAILABLE, CHAIN_CHECK_PENDING,
                        "too many owners are being checked on chain; try again");
    }
    if (!check->is_pending) {
        *check = (struct registry_check){ .app_id = app_id,
                                          .refresh_ms = checks->app_refresh_ms,
                                          .is_pending = true };
    }
    return FAIL_FOR(why, UNAVAILABLE, CHAIN_CHECK_PENDING,
                    "the app's owner is being checked on chain; try again");
}

struct registry_check *registry_checks_next(struct registry_checks *checks) {
    /* Forged signatures must not stop the backups, whose permission was accepted before. */
    for (size_t i = 0; i < REGISTRY_CHECK_COUNT; i++) {
        struct registry_check *check = &checks->at[i];
        if (check->is_pending && check->was_accepted) {
            return check;
        }
    }
    for (size_t i = 0; i < REGISTRY_CHECK_COUNT; i++) {
        checks->turn = (checks->turn + 1) % REGISTRY_CHECK_COUNT;
        if (checks->at[checks->turn].is_pending) {
            return &checks->at[checks->turn];
        }
    }
    return NULL;
}

void registry_check_finish(struct registry_check *check, struct rc rc, const struct status *why,
                           uint64_t now_ms) {
    bool is_decided = rc.err == E_OK || rc.err == E_DENIED;
    check->is_pending = false;
    const bool is_app = check->app_id != 0;
    const uint64_t accepted_ms =
        is_app ? 2 * (uint64_t)check->refresh_ms : REGISTRY_CHECK_ACCEPTED_MS;
    check->refresh_at_ms = now_ms + (is_app ? check->refresh_ms : REGISTRY_CHECK_REFRESH_MS);
    if (is_decided) {
        check->result = rc.err;
        check->was_accepted = rc.err == E_OK && !is_app && check->what.gas_max == 0;
        check->until_ms = now_ms + (rc.err == E_OK ? accepted_ms : REGISTRY_CHECK_DENIED_MS);
    } else if (now_ms >= check->until_ms) { /* A failed refresh leaves the result as it is. */
        check->result = E_UNAVAILABLE;
        check->why = *why;
        check->until_ms = now_ms + REGISTRY_CHECK_FAILED_MS;
    }
}

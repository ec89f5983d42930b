/* SPDX-License-Identifier: Apache-2.0 */
/* The queue and result cache for signatures that a contract must verify (EIP-1271). */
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

/* Returns the slot whose result expires first. Invalid signatures expire soon, so they displace each other
 * and not the accepted ones. */
static struct registry_check *find_free(struct registry_checks *checks) {
    struct registry_check *best = NULL;
    size_t pending_count = 0;
    for (size_t i = 0; i < REGISTRY_CHECK_COUNT; i++) {
        struct registry_check *check = &checks->at[i];
        pending_count += check->is_pending ? 1 : 0;
        if (!check->is_pending && (best == NULL || check->until_ms < best->until_ms)) {
            best = check;
        }
    }
    return pending_count < REGISTRY_CHECK_COUNT / 2 ? best : NULL;
}

RC registry_checks_ask(struct registry_checks *checks, const struct registry_signed *what,
                       uint64_t now_ms, struct status *why) {
    struct registry_check *check = find(checks, what);
    if (check != NULL && now_ms < check->until_ms) {
        if (check->result == E_UNAVAILABLE) {
            return FAIL(why, UNAVAILABLE, "the signer's contract cannot be called: %s",
                        check->why.text);
        }
        ENSURE(check->result == E_OK, DENIED);
        check->is_pending = check->is_pending || now_ms >= check->refresh_at_ms;
        return OK;
    }
    if (check == NULL || !check->is_pending) {
        check = check != NULL ? check : find_free(checks);
        auth_bucket_refill(&checks->budget, rate, now_ms);
        if (check == NULL || !auth_bucket_take(&checks->budget)) {
            return FAIL(why, UNAVAILABLE,
                        "too many signatures are being checked on chain; try again");
        }
        *check = (struct registry_check){ .what = *what, .is_pending = true };
    }
    return FAIL(why, UNAVAILABLE, "the signature is being checked on chain; try again");
}

struct registry_check *registry_checks_next(struct registry_checks *checks) {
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
    check->refresh_at_ms = now_ms + REGISTRY_CHECK_REFRESH_MS;
    if (is_decided) {
        check->result = rc.err;
        check->until_ms =
            now_ms + (rc.err == E_OK ? REGISTRY_CHECK_ACCEPTED_MS : REGISTRY_CHECK_DENIED_MS);
    } else if (now_ms >= check->until_ms) { /* A failed refresh leaves the result as it is. */
        check->result = E_UNAVAILABLE;
        check->why = *why;
        check->until_ms = now_ms + REGISTRY_CHECK_FAILED_MS;
    }
}

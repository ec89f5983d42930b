/* SPDX-License-Identifier: Apache-2.0 */
/* The part of the registry service that looks up the owners of apps and verifies owners' signatures. */
#include "base/clock.h"
#include "crypto/eth.h"
#include "ethereum/sources.h"
#include "registry/service_state.h"

/* Anybody can own an app with a contract that is slow to call. Its gas is therefore limited, and after a burst
 * the checks for apps get only one part in APP_TIME_FACTOR of the thread's time. */
#define APP_GAS_MAX 1000000u
#define APP_TIME_FACTOR 4u
#define APP_BURST_MS 40000u

/* ---- The registry thread ---- */

bool registry_service_has_credit(const struct registry_service *service,
                                 enum budget_account account) {
    return sources_wait_ms(service->source->sources, account) == 0;
}

void registry_service_take_apps(struct registry_service *service) {
    for (size_t i = 0; i < REGISTRY_CHECK_COUNT && service->source->sources != NULL; i++) {
        const struct registry_check *check = &service->app_lookups.at[i];
        if (check->is_pending) {
            service->taken_apps[service->taken_app_count++] =
                (struct registry_app_lookup){ .app_id = check->app_id };
        }
    }
}

void registry_service_finish_apps(struct registry_service *service) {
    const struct status none = { 0 };
    for (size_t k = 0; k < service->taken_app_count; k++) {
        const struct registry_app_lookup *lookup = &service->taken_apps[k];
        for (size_t i = 0; i < REGISTRY_CHECK_COUNT && lookup->is_read; i++) {
            struct registry_check *check = &service->app_lookups.at[i];
            if (check->app_id == lookup->app_id) {
                check->app = lookup->app;
                registry_check_finish(check, OK, &none, clock_mono_ms());
            }
        }
    }
    service->taken_app_count = 0;
}

/* Lookups and signatures take turns. With chain sources, lookups can join a read, so they come last. */
static struct registry_check *next_for_app(struct registry_service *service) {
    struct registry_checks *queues[] = { &service->app_checks, &service->app_lookups };
    service->is_lookups_turn = !service->is_lookups_turn && service->source->sources == NULL;
    const size_t first = service->is_lookups_turn ? 1 : 0;
    struct registry_check *check = registry_checks_next(queues[first]);
    check = check != NULL ? check : registry_checks_next(queues[1 - first]);
    /* A result that outlasts the next round is renewed there. */
    const bool can_wait = service->source->sources != NULL && check != NULL && check->app_id != 0 &&
                          check->until_ms > service->round_ms;
    return can_wait ? NULL : check;
}

bool registry_service_check_next(struct registry_service *service) {
    struct registry *source = service->source;
    struct registry_app app = { 0 };
    struct status why = { 0 };
    const uint64_t began_ms = clock_mono_ms();
    const size_t turn = service->checks.turn;
    struct registry_check *check = registry_checks_next(&service->checks);
    const enum budget_account account =
        check != NULL && check->was_accepted && registry_service_has_credit(service, BUDGET_KNOWN)
            ? BUDGET_KNOWN
            : BUDGET_OWNER;
    if (!registry_service_has_credit(service, account)) {
        service->checks.turn = turn; /* The check keeps its place. */
        check = NULL;
    }
    const bool is_for_app = check == NULL;
    if (is_for_app && service->apps_paid_until_ms <= began_ms + APP_BURST_MS &&
        registry_service_has_credit(service, BUDGET_APPS)) {
        check = next_for_app(service);
    }
    if (check == NULL) {
        return false;
    }
    source->account = is_for_app ? BUDGET_APPS : account;
    (void)pthread_mutex_unlock(&service->lock);
    struct rc rc = check->app_id == 0 ? source->ops->check_signature(source, &check->what, &why)
                                      : source->ops->read_app(source, check->app_id, &app, &why);
    status_complete(&why, rc);
    (void)pthread_mutex_lock(&service->lock);
    if (rc.err == E_OK) {
        check->app = app;
    } else if (check->app_id != 0) {
        rc = ERR(UNAVAILABLE); /* A failed lookup is never a denial. */
    }
    const uint64_t now_ms = clock_mono_ms();
    registry_check_finish(check, rc, &why, now_ms);
    if (is_for_app) {
        uint64_t *paid_until_ms = &service->apps_paid_until_ms;
        *paid_until_ms = *paid_until_ms > began_ms ? *paid_until_ms : began_ms;
        *paid_until_ms += APP_TIME_FACTOR * (now_ms - began_ms);
    }
    return true;
}

/* ---- Any thread ---- */

RC registry_service_app(struct registry_service *service, uint64_t app_id, struct registry_app *out,
                        struct status *why) {
    (void)pthread_mutex_lock(&service->lock);
    struct rc rc =
        registry_checks_ask_app(&service->app_lookups, app_id, clock_mono_ms(), out, why);
    (void)pthread_cond_signal(&service->wake);
    (void)pthread_mutex_unlock(&service->lock);
    out->owner.owns_app = true;
    return rc;
}

static bool is_signed_by_key(const struct wallet *wallet, struct span text, struct span signature) {
    struct eth_signature copy;
    struct wallet signer;
    return signature.len == sizeof(copy.bytes) &&
           span_copy(signature, copy.bytes, sizeof(copy.bytes)).err == E_OK &&
           eth_recover_message(text, &copy, &signer).err == E_OK && wallet_equal(&signer, wallet);
}

RC registry_service_verify(struct registry_service *service, const struct registry_signer *signer,
                           struct span text, struct span signature, struct status *why) {
    ENSURE(!wallet_is_zero(&signer->wallet), DENIED);
    if (is_signed_by_key(&signer->wallet, text, signature)) {
        return OK;
    }
    ENSURE(signer->may_be_contract && service->source->ops->check_signature != NULL, DENIED);
    /* It may be empty: a Safe then looks for a message that it has approved on chain. */
    ENSURE(signature.len <= REGISTRY_SIGNATURE_BYTES_MAX, DENIED);
    struct registry_signed what = { .contract = signer->wallet,
                                    .signature_len = signature.len,
                                    .gas_max = signer->owns_app ? APP_GAS_MAX : 0 };
    eth_hash_message(text, what.hash);
    TRY(span_copy(signature, what.signature, signature.len));
    (void)pthread_mutex_lock(&service->lock);
    struct rc rc = registry_checks_ask(signer->owns_app ? &service->app_checks : &service->checks,
                                       &what, clock_mono_ms(), why);
    (void)pthread_cond_signal(&service->wake);
    (void)pthread_mutex_unlock(&service->lock);
    return rc;
}

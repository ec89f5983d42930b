/* SPDX-License-Identifier: Apache-2.0 */
/* The registry thread: its queues, its cache of results, and the periodic round that refreshes
 * the member list and all wallets in use. */
#include "registry/service.h"

#include <pthread.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/default.h"
#include "base/threads.h"
#include "registry/service_state.h"

#define CFG_MS_MAX 86400000u
/* The most wallets of each urgency in one read, which amounts to a few concurrent eth_calls. */
#define TAKEN_COUNT_MAX 192u
/* The burst allowance of the budget for unknown wallets. After a restart all callers are
 * unknown. */
#define BURST_MS 60000u
/* Beyond the burst, each budget gets one part in this of the time in calls. Anybody can present new
 * wallets, and the light client's upstream server must keep serving the refreshes. */
#define LOOKUP_TIME_FACTOR 3u
#define LOOKUP_COST_MS_MAX 120000u
/* After a failure the next round comes after refresh_ms divided by this, if the budget allows. */
#define FAILED_DIVISOR 5
/* How often the thread looks whether the chain sources' budget has credit again. */
#define CREDIT_POLL_MS 250u

static struct question *question_of(struct auth_node *node) {
    return (struct question *)(void *)node;
}

/* ---- The cache. Functions named locked_ are called with the lock held. ---- */

/* Returns true if the wallet was requested recently, so that every round refreshes it. */
static bool is_in_use(const struct registry_service *service, const struct question *question,
                      uint64_t now_ms) {
    return question->has_facts && question->asked.facts.found &&
           now_ms - question->used_ms < (uint64_t)service->cfg.refresh_ms * 5 / 2;
}

/* Returns true if the cached facts can serve a lookup. A denial expires sooner, so that an
 * operator's change takes effect quickly. */
static bool is_enough(const struct registry_service *service, const struct question *question,
                      uint64_t now_ms) {
    const struct auth_facts *facts = &question->asked.facts;
    bool is_fresh = is_in_use(service, question, now_ms) &&
                    auth_judge(facts, AUTH_CALLER, 0) == AUTH_VERDICT_PERMITTED;
    uint64_t age_ms_max = is_fresh ? (uint64_t)service->cfg.refresh_ms * 3 / 2 : 0;
    age_ms_max = age_ms_max > service->cfg.reuse_ms ? age_ms_max : service->cfg.reuse_ms;
    return question->has_facts && now_ms - question->read_ms < age_ms_max;
}

/* ---- Answers ---- */

static bool has_asker(const struct registry_asker *askers, uint32_t count,
                      const struct registry_asker *asker) {
    for (uint32_t i = 0; i < count; i++) {
        if (askers[i].answer_cb == asker->answer_cb && askers[i].ctx == asker->ctx) {
            return true;
        }
    }
    return false;
}

/* Subscribes the asker to changes of this wallet. */
static void note_watcher(struct question *question, const struct registry_asker *asker) {
    if (!has_asker(question->watchers, question->watcher_count, asker) &&
        question->watcher_count < REGISTRY_SERVICE_ASKER_COUNT_MAX) {
        question->watchers[question->watcher_count++] = *asker;
    }
}

/* Moves the waiting askers into *out. If has_changed, also adds the watchers. */
static void locked_make_answer(struct question *question, bool has_changed, struct answer *out) {
    *out = (struct answer){ .wallet = question->node.wallet, .has_facts = question->has_facts };
    for (uint32_t i = 0; i < question->asker_count; i++) {
        out->askers[out->asker_count++] = question->askers[i];
        note_watcher(question, &question->askers[i]);
    }
    for (uint32_t i = 0; i < question->watcher_count && has_changed; i++) {
        if (!has_asker(question->askers, question->asker_count, &question->watchers[i])) {
            out->askers[out->asker_count++] = question->watchers[i];
        }
    }
    question->asker_count = 0;
    if (out->asker_count > 0) {
        out->facts = question->asked.facts;
    }
}

static void locked_tell(struct registry_service *service, const struct answer *answer) {
    if (answer->asker_count == 0) {
        return;
    }
    (void)pthread_mutex_unlock(&service->lock);
    for (uint32_t i = 0; i < answer->asker_count; i++) {
        const struct registry_asker *asker = &answer->askers[i];
        asker->answer_cb(asker->ctx, &answer->wallet, answer->has_facts ? &answer->facts : NULL,
                         answer->has_facts ? NULL : &answer->why);
    }
    (void)pthread_mutex_lock(&service->lock);
}

/* Serves the first lookup that the cache can satisfy. */
static void locked_answer_held(struct registry_service *service) {
    struct question *question = question_of(service->held.head);
    struct answer answer;
    service->stats.reused_count++;
    locked_make_answer(question, false, &answer);
    auth_list_append(&service->answered, &question->node);
    locked_tell(service, &answer);
}

/* ---- One read ---- */

static void locked_take(struct registry_service *service, struct auth_node *node) {
    auth_list_remove(node);
    struct question *question = question_of(node);
    question->asked.is_whole = false;
    service->taken[service->taken_count] = question;
    service->asked[service->taken_count] = &question->asked;
    service->taken_count++;
}

static void locked_take_in_use(struct registry_service *service, uint64_t now_ms) {
    for (struct auth_node *node = service->answered.head, *next = NULL; node != NULL; node = next) {
        next = node->next;
        if (is_in_use(service, question_of(node), now_ms)) {
            locked_take(service, node);
        }
    }
    size_t count = service->taken_count;
    for (size_t i = 0; i < count && i < REGISTRY_WHOLE_COUNT; i++) {
        service->asked[(service->whole_turn + i) % count]->is_whole = true;
    }
    service->whole_turn += REGISTRY_WHOLE_COUNT;
}

/* Chain sources are read rarely during a flood, so a queue of unknown wallets also gets the places that the
 * other one leaves. */
static void locked_take_waiting(struct registry_service *service) {
    const size_t rpc_count = service->waiting[REGISTRY_UNKNOWN].count;
    const size_t http_count = service->waiting[REGISTRY_UNKNOWN_HTTP].count;
    const size_t shorter_count = rpc_count < http_count ? rpc_count : http_count;
    const bool has_spare = service->source->sources != NULL && shorter_count < TAKEN_COUNT_MAX;
    const size_t count_max = TAKEN_COUNT_MAX + (has_spare ? TAKEN_COUNT_MAX - shorter_count : 0);
    for (size_t i = 0; i < REGISTRY_URGENCY_COUNT; i++) {
        for (size_t k = 0; k < count_max && service->waiting[i].head != NULL; k++) {
            locked_take(service, service->waiting[i].head);
        }
    }
}

static void locked_count_failure(struct registry_service *service, const struct status *why) {
    service->stats.failed_count++;
    service->stats.failure = *why;
}

/* failure is why the whole read failed, or NULL. Earlier facts survive a failure, because they
 * make the next read cheaper. */
static void locked_finish(struct registry_service *service, struct question *question,
                          uint64_t asked_ms, const struct status *failure) {
    const struct status *why = failure;
    struct answer answer;
    bool has_changed = false;
    if (why == NULL && question->asked.rc.err != E_OK) {
        status_complete(&question->asked.why, question->asked.rc);
        why = &question->asked.why;
        locked_count_failure(service, why);
    }
    if (why == NULL) {
        const struct registry_mark mark = registry_mark_of(&question->asked.facts);
        has_changed = question->has_facts && !registry_mark_equal(&mark, &question->mark);
        question->mark = mark;
        question->has_facts = true;
        question->read_ms = asked_ms;
    }
    locked_make_answer(question, has_changed, &answer);
    answer.has_facts = why == NULL;
    if (why != NULL) {
        answer.why = *why;
    }
    if (!question->has_facts) {
        auth_table_remove(&service->table, &question->node);
    } else if (question->asked.facts.found) {
        auth_list_append(&service->answered, &question->node);
    } else { /* Evict unregistered wallets first: an attacker can present thousands. */
        auth_list_prepend(&service->answered, &question->node);
    }
    locked_tell(service, &answer);
}

static void locked_fail(struct registry_service *service, const struct status *why, bool is_all) {
    locked_count_failure(service, why);
    if (is_all) {
        service->failed_until_ms = clock_mono_ms() + service->cfg.failure_hold_ms;
        service->failure = *why;
    }
}

/* ---- The member list ---- */

/* The outcome of one read. */
struct result {
    struct rc rc;
    struct status why;
    struct rc members_rc;
    struct status members_why;
    struct registry_silent silent;
};

/* Runs without the lock, because sorting thousands of instances takes a while. */
static RC choose(struct registry_service *service, const struct registry_listing *listing,
                 struct registry_silent *silent) {
    bool *is_heard = calloc(listing->count + 1, sizeof(*is_heard));
    ENSURE(is_heard != NULL, NOMEM);
    (void)pthread_mutex_lock(&service->lock);
    uint64_t now_ms = clock_mono_ms(); /* Under the lock, so that no heard_ms is later. */
    for (size_t i = 0; i < listing->count; i++) {
        is_heard[i] = registry_living_is_heard(&service->living, &listing->at[i]->wallet, now_ms);
    }
    registry_living_find_silent(&service->alive, listing, now_ms, clock_unix_ms(), silent);
    (void)pthread_mutex_unlock(&service->lock);
    struct rc rc = registry_choose(listing, is_heard, service->members_next);
    free(is_heard);
    if (rc.err == E_OK) {
        (void)pthread_mutex_lock(&service->lock);
        registry_choose_others(listing, service->members_next, service->others_turn++,
                               service->others);
        (void)pthread_mutex_unlock(&service->lock);
    }
    return rc;
}

static void locked_take_members(struct registry_service *service, const struct result *result) {
    if (result->members_rc.err != E_OK) {
        service->members_failure = result->members_why;
        return;
    }
    service->silent = result->silent;
    struct registry_members *latest = service->members_next;
    service->members_next = service->members;
    service->members = latest;
    service->has_members = true;
    service->members_failure = (struct status){ 0 };
}

/* A KMS instance that has a connection to this node is alive. */
static void locked_hear_callers(struct registry_service *service, uint64_t now_ms) {
    for (size_t i = 0; i < service->taken_count; i++) {
        const struct question *question = service->taken[i];
        if (!is_in_use(service, question, now_ms) ||
            question->asked.facts.instance.app_id != service->source->kms_app_id) {
            continue;
        }
        registry_living_hear(&service->alive, &question->node.wallet, question->used_ms);
        if (service->cfg.prefers_cb == NULL ||
            service->cfg.prefers_cb(service->cfg.ctx, &question->node.wallet)) {
            registry_living_hear(&service->living, &question->node.wallet, question->used_ms);
        }
    }
}

/* ---- A complete read ---- */

/* Runs without the lock. */
static void ask_source(struct registry_service *service, bool is_round, struct result *out) {
    struct registry_listing listing = { 0 };
    const struct registry_reading reading = { .questions = service->asked,
                                              .question_count = service->taken_count,
                                              .apps = service->taken_apps,
                                              .app_count = service->taken_app_count,
                                              .listing = is_round ? &listing : NULL };
    out->rc = service->source->ops->read(service->source, &reading, &out->why);
    status_complete(&out->why, out->rc);
    out->members_rc = out->rc.err != E_OK ? out->rc : listing.rc;
    out->members_why = out->rc.err != E_OK ? out->why : listing.why;
    if (is_round && out->members_rc.err == E_OK) {
        out->members_rc = choose(service, &listing, &out->silent);
    }
    status_complete(&out->members_why, out->members_rc);
}

static bool locked_is_member(const struct registry_service *service, const struct wallet *wallet) {
    for (size_t i = 0; i < service->members->count; i++) {
        if (wallet_equal(&service->members->at[i].wallet, wallet)) {
            return true;
        }
    }
    return false;
}

/* Brings the next round forward if an untracked KMS instance has connected. It is alive and may
 * have data that this node needs, and the next member list will include it. */
static void locked_note_newcomer(struct registry_service *service,
                                 const struct question *question) {
    if (auth_judge(&question->asked.facts, AUTH_PEER, service->source->kms_app_id) !=
            AUTH_VERDICT_PERMITTED ||
        locked_is_member(service, &question->node.wallet) ||
        !registry_service_has_credit(service, BUDGET_REFRESH)) {
        return;
    }
    uint64_t earliest_ms = clock_mono_ms() + service->source->rest_ms;
    service->round_ms = earliest_ms < service->round_ms ? earliest_ms : service->round_ms;
}

static void locked_plan_round(struct registry_service *service, uint64_t asked_ms, bool is_good) {
    uint32_t refresh_ms = service->cfg.refresh_ms;
    uint64_t earliest_ms = clock_mono_ms() + service->source->rest_ms;
    const bool is_early = !is_good && registry_service_has_credit(service, BUDGET_REFRESH);
    uint64_t next_ms = asked_ms + (is_early ? refresh_ms / FAILED_DIVISOR + 1 : refresh_ms);
    service->round_ms = next_ms > earliest_ms ? next_ms : earliest_ms;
}

/* Charges the cost of a read to the budget of one urgency. */
static void locked_pay(struct registry_service *service, enum registry_urgency urgency) {
    uint64_t *paid_until_ms = &service->paid_until_ms[urgency];
    uint64_t now_ms = clock_mono_ms();
    *paid_until_ms = *paid_until_ms > now_ms ? *paid_until_ms : now_ms;
    const uint64_t cost_ms = (uint64_t)LOOKUP_TIME_FACTOR * service->source->rest_ms;
    *paid_until_ms += cost_ms < LOOKUP_COST_MS_MAX ? cost_ms : LOOKUP_COST_MS_MAX;
}

/* Reads the queued wallets. A round also reads the member list and all wallets in use. */
static void locked_read(struct registry_service *service, enum budget_account account) {
    const bool is_round = account == BUDGET_REFRESH;
    struct result result = { 0 };
    uint64_t asked_ms = clock_mono_ms();
    service->source->account = account;
    service->taken_count = 0;
    if (is_round) {
        locked_take_in_use(service, asked_ms);
        locked_hear_callers(service, asked_ms);
    }
    bool has_part[REGISTRY_URGENCY_COUNT] = { 0 };
    for (size_t i = 0; i < REGISTRY_URGENCY_COUNT; i++) {
        has_part[i] = service->waiting[i].count > 0 && !is_round;
    }
    /* What visitors have added to a round may be why it failed, so the next round goes without. */
    if (!is_round || service->source->sources == NULL || service->members_failure.text[0] == '\0') {
        locked_take_waiting(service);
        registry_service_take_apps(service);
    }
    service->stats.read_count++;
    service->stats.lookup_count += service->taken_count;
    (void)pthread_mutex_unlock(&service->lock);
    ask_source(service, is_round, &result);
    (void)pthread_mutex_lock(&service->lock);
    registry_service_finish_apps(service);
    if (result.rc.err != E_OK) {
        locked_fail(service, &result.why, err_class(result.rc.err) != ERR_PEER);
    }
    if (is_round) {
        locked_take_members(service, &result);
        locked_plan_round(service, asked_ms, result.members_rc.err == E_OK);
    }
    for (size_t i = 0; i < REGISTRY_URGENCY_COUNT; i++) {
        if (has_part[i]) {
            locked_pay(service, (enum registry_urgency)i);
        }
    }
    for (size_t i = 0; i < service->taken_count; i++) {
        if (result.rc.err == E_OK && !is_round) {
            locked_note_newcomer(service, service->taken[i]);
        }
        locked_finish(service, service->taken[i], asked_ms,
                      result.rc.err == E_OK ? NULL : &result.why);
    }
}

/* ---- The thread ---- */

/* Returns when the budgets next allow a read of queued wallets, or UINT64_MAX if none is queued. */
static uint64_t locked_ready_ms(const struct registry_service *service) {
    uint64_t ready_ms = UINT64_MAX;
    for (size_t i = 0; i < REGISTRY_URGENCY_COUNT; i++) {
        uint64_t paid_until_ms = i == REGISTRY_REFRESH ? 0 : service->paid_until_ms[i];
        uint64_t at_ms = paid_until_ms > BURST_MS ? paid_until_ms - BURST_MS : 0;
        if (service->waiting[i].count > 0 && at_ms < ready_ms) {
            ready_ms = at_ms;
        }
    }
    return ready_ms;
}

/* Fails one queued lookup with the error of the recent failed read. */
static void locked_answer_failed(struct registry_service *service) {
    for (size_t i = 0; i < REGISTRY_URGENCY_COUNT; i++) {
        if (service->waiting[i].head != NULL) {
            struct question *question = question_of(service->waiting[i].head);
            const struct status why = service->failure;
            service->stats.reused_count++;
            auth_list_remove(&question->node);
            locked_finish(service, question, 0, &why);
            return;
        }
    }
}

static void locked_step(struct registry_service *service) {
    uint64_t now_ms = clock_mono_ms();
    uint64_t ready_ms = locked_ready_ms(service);
    if (service->held.head != NULL) {
        locked_answer_held(service);
    } else if (now_ms >= service->round_ms) {
        locked_read(service, BUDGET_REFRESH);
    } else if (ready_ms != UINT64_MAX && now_ms < service->failed_until_ms) {
        locked_answer_failed(service);
    } else if (service->waiting[REGISTRY_REFRESH].count > 0 &&
               registry_service_has_credit(service, BUDGET_KNOWN)) {
        locked_read(service, BUDGET_KNOWN);
    } else if (ready_ms <= now_ms && registry_service_has_credit(service, BUDGET_UNKNOWN)) {
        locked_read(service, BUDGET_UNKNOWN);
    } else if (!registry_service_check_next(service)) {
        ready_ms = service->source->sources != NULL ? now_ms + CREDIT_POLL_MS : ready_ms;
        threads_wait_until(&service->wake, &service->lock,
                           ready_ms < service->round_ms ? ready_ms : service->round_ms);
    }
}

static void *thread_main(void *arg) {
    struct registry_service *service = arg;
    (void)pthread_mutex_lock(&service->lock);
    while (!service->is_stopping) {
        locked_step(service);
    }
    (void)pthread_mutex_unlock(&service->lock);
    return NULL;
}

/* ---- Lifecycle ---- */

static bool cfg_is_allowed(const struct registry_service_cfg *cfg) {
    return in_range(cfg->refresh_count_max, REGISTRY_SERVICE_QUEUE_COUNT_MAX) &&
           in_range(cfg->unknown_count_max, REGISTRY_SERVICE_QUEUE_COUNT_MAX) &&
           cfg->unknown_http_count_max <= REGISTRY_SERVICE_QUEUE_COUNT_MAX &&
           cfg->reuse_ms <= CFG_MS_MAX && cfg->failure_hold_ms <= CFG_MS_MAX &&
           in_range(cfg->refresh_ms, CFG_MS_MAX) && in_range(cfg->members_ttl_ms, CFG_MS_MAX);
}

static RC memory_init(struct registry_service *service) {
    const struct registry_service_cfg *cfg = &service->cfg;
    uint32_t slot_count =
        cfg->refresh_count_max + cfg->unknown_count_max + cfg->unknown_http_count_max + 1;
    TRY(auth_table_init(&service->table, slot_count, sizeof(struct question), cfg->hash_key));
    TRY(registry_living_init(&service->living, cfg->hash_key, clock_mono_ms()));
    TRY(registry_living_init(&service->alive, cfg->hash_key, clock_mono_ms()));
    service->taken = calloc(slot_count, sizeof(*service->taken));
    service->asked = calloc(slot_count, sizeof(*service->asked));
    ENSURE(service->taken != NULL && service->asked != NULL, NOMEM);
    service->members = calloc(1, sizeof(*service->members));
    service->members_next = calloc(1, sizeof(*service->members_next));
    service->others = calloc(1, sizeof(*service->others));
    ENSURE(service->members != NULL && service->members_next != NULL, NOMEM);
    ENSURE(service->others != NULL, NOMEM);
    return OK;
}

static RC thread_init(struct registry_service *service) {
    service->has_lock = pthread_mutex_init(&service->lock, NULL) == 0;
    ENSURE(service->has_lock, NOMEM);
    TRY(threads_cond_init(&service->wake));
    service->has_wake = true;
    service->has_thread = pthread_create(&service->thread, NULL, thread_main, service) == 0;
    ENSURE(service->has_thread, NOMEM);
    return OK;
}

RC registry_service_init(struct registry_service **out, struct registry **source,
                         const struct registry_service_cfg *cfg) {
    *out = NULL;
    AUTO(registry_service_close) struct registry_service *service = calloc(1, sizeof(*service));
    ENSURE(service != NULL, NOMEM);
    service->cfg = *cfg;
    if (cfg->refresh_ms == 0) {
        service->cfg.refresh_ms = (*source)->refresh_ms;
    }
    ENSURE(cfg_is_allowed(&service->cfg), BAD_CONFIG);
    status_set(&service->members_failure, STATUS_UNAVAILABLE, "it has not been read yet");
    TRY(memory_init(service));
    registry_checks_init(&service->checks, clock_mono_ms());
    registry_checks_init(&service->app_checks, clock_mono_ms());
    registry_checks_init(&service->app_lookups, clock_mono_ms());
    service->app_lookups.app_refresh_ms = service->cfg.refresh_ms;
    service->source = *source;
    struct rc rc = thread_init(service);
    if (rc.err != E_OK) {
        service->source = NULL; /* The caller keeps it. */
        return rc;
    }
    *source = NULL;
    *out = service;
    service = NULL;
    return OK;
}

static void stop_thread(struct registry_service *service) {
    (void)pthread_mutex_lock(&service->lock);
    service->is_stopping = true;
    (void)pthread_cond_signal(&service->wake);
    (void)pthread_mutex_unlock(&service->lock);
    (void)pthread_join(service->thread, NULL);
}

void registry_service_close(struct registry_service **service) {
    struct registry_service *self = *service;
    if (self == NULL) {
        return;
    }
    if (self->has_thread) {
        stop_thread(self);
    }
    if (self->has_wake) {
        (void)pthread_cond_destroy(&self->wake);
    }
    if (self->has_lock) {
        (void)pthread_mutex_destroy(&self->lock);
    }
    registry_close(&self->source);
    auth_table_close(&self->table);
    registry_living_close(&self->living);
    registry_living_close(&self->alive);
    free(self->taken);
    free(self->asked);
    free(self->members);
    free(self->members_next);
    free(self->others);
    free(self);
    *service = NULL;
}

/* ---- Any thread ---- */

static bool locked_has_capacity(const struct registry_service *service,
                                enum registry_urgency urgency) {
    const struct registry_service_cfg *cfg = &service->cfg;
    const uint32_t count_max[REGISTRY_URGENCY_COUNT] = {
        [REGISTRY_REFRESH] = cfg->refresh_count_max,
        [REGISTRY_UNKNOWN] = cfg->unknown_count_max,
        [REGISTRY_UNKNOWN_HTTP] = cfg->unknown_http_count_max,
    };
    return service->waiting[urgency].count < count_max[urgency];
}

/* Adds a question for a wallet that has none. Returns NULL if all slots are in use. */
static struct question *locked_new(struct registry_service *service, const struct wallet *wallet) {
    struct auth_node *node = auth_table_add(&service->table, wallet);
    if (node == NULL && service->answered.head != NULL) {
        auth_table_remove(&service->table, service->answered.head);
        node = auth_table_add(&service->table, wallet);
    }
    if (node != NULL) {
        question_of(node)->asked.wallet = *wallet;
    }
    return question_of(node);
}

/* Returns true if the question is queued with a lower urgency. */
static bool is_less_urgent(const struct registry_service *service, const struct question *question,
                           enum registry_urgency urgency) {
    for (size_t i = (size_t)urgency + 1; i < REGISTRY_URGENCY_COUNT; i++) {
        if (question->node.list == &service->waiting[i]) {
            return true;
        }
    }
    return false;
}

/* With a budget, members and permitted wallets must not wait with the wallets that anybody can present, and a
 * revoked wallet that stays connected must not use their account. question may be NULL. */
static enum registry_urgency locked_rank(const struct registry_service *service,
                                         const struct wallet *wallet,
                                         const struct question *question,
                                         enum registry_urgency urgency) {
    if (service->source->sources == NULL) {
        return urgency;
    }
    /* The source owns the facts of a question that is in no list. */
    if (question == NULL || question->node.list == NULL || !question->has_facts) {
        return locked_is_member(service, wallet) ? REGISTRY_REFRESH : urgency;
    }
    if (auth_judge(&question->asked.facts, AUTH_CALLER, 0) == AUTH_VERDICT_PERMITTED ||
        locked_is_member(service, wallet)) {
        return REGISTRY_REFRESH;
    }
    return urgency == REGISTRY_REFRESH ? REGISTRY_UNKNOWN : urgency;
}

static RC locked_ask(struct registry_service *service, const struct wallet *wallet,
                     enum registry_urgency urgency, struct registry_asker asker) {
    uint64_t now_ms = clock_mono_ms();
    struct question *question = question_of(auth_table_find(&service->table, wallet));
    bool is_idle = question == NULL || question->node.list == &service->answered;
    bool is_held = question != NULL && is_idle && is_enough(service, question, now_ms);
    urgency = locked_rank(service, wallet, question, urgency);
    bool has_capacity = locked_has_capacity(service, urgency);
    ENSURE(!is_idle || is_held || has_capacity, QUOTA);
    ENSURE(is_idle || question->asker_count < REGISTRY_SERVICE_ASKER_COUNT_MAX, QUOTA);
    if (question == NULL) {
        question = locked_new(service, wallet);
        ENSURE(question != NULL, QUOTA);
    }
    if (is_held) {
        auth_list_append(&service->held, &question->node);
    } else if (is_idle || (has_capacity && is_less_urgent(service, question, urgency))) {
        auth_list_append(&service->waiting[urgency], &question->node);
    }
    question->used_ms = now_ms;
    question->askers[question->asker_count++] = asker;
    return OK;
}

RC registry_service_ask(struct registry_service *service, const struct wallet *wallet,
                        enum registry_urgency urgency, struct registry_asker asker) {
    (void)pthread_mutex_lock(&service->lock);
    struct rc rc = locked_ask(service, wallet, urgency, asker);
    if (rc.err != E_OK) {
        service->stats.refused_count++;
    } else {
        (void)pthread_cond_signal(&service->wake);
    }
    (void)pthread_mutex_unlock(&service->lock);
    return rc;
}

static RC locked_members(const struct registry_service *service, struct registry_members *out,
                         struct status *why) {
    const struct registry_members *latest = service->members;
    uint64_t now_ms = clock_mono_ms();
    if (!service->has_members || (now_ms > latest->as_of_mono_ms &&
                                  now_ms - latest->as_of_mono_ms > service->cfg.members_ttl_ms)) {
        const char *text = service->members_failure.text;
        return FAIL(why, UNAVAILABLE, "member list cannot be read: %s",
                    text[0] != '\0' ? text : "its newest state is too old");
    }
    memcpy(out, latest, offsetof(struct registry_members, at));
    memcpy(out->at, latest->at, latest->count * sizeof(latest->at[0]));
    return OK;
}

RC registry_service_members(struct registry_service *service, struct registry_members *out,
                            struct status *why) {
    out->count = 0;
    *why = (struct status){ 0 };
    (void)pthread_mutex_lock(&service->lock);
    struct rc rc = locked_members(service, out, why);
    (void)pthread_mutex_unlock(&service->lock);
    return rc;
}

size_t registry_service_others(struct registry_service *service, struct registry_members *out) {
    (void)pthread_mutex_lock(&service->lock);
    out->count = service->others->count;
    memcpy(out->at, service->others->at, out->count * sizeof(out->at[0]));
    (void)pthread_mutex_unlock(&service->lock);
    return out->count;
}

void registry_service_hear(struct registry_service *service, const struct wallet *wallet) {
    (void)pthread_mutex_lock(&service->lock);
    registry_living_hear(&service->living, wallet, clock_mono_ms());
    (void)pthread_mutex_unlock(&service->lock);
    registry_service_note_alive(service, wallet);
}

void registry_service_note_alive(struct registry_service *service, const struct wallet *wallet) {
    (void)pthread_mutex_lock(&service->lock);
    registry_living_hear(&service->alive, wallet, clock_mono_ms());
    (void)pthread_mutex_unlock(&service->lock);
}

void registry_service_note_deaf(struct registry_service *service) {
    (void)pthread_mutex_lock(&service->lock);
    service->alive.since_ms = clock_mono_ms();
    service->silent = (struct registry_silent){ 0 };
    (void)pthread_mutex_unlock(&service->lock);
}

void registry_service_silent(struct registry_service *service, struct registry_silent *out) {
    (void)pthread_mutex_lock(&service->lock);
    *out = service->silent;
    (void)pthread_mutex_unlock(&service->lock);
}

void registry_service_stats(struct registry_service *service, struct registry_service_stats *out) {
    (void)pthread_mutex_lock(&service->lock);
    *out = service->stats;
    for (size_t i = 0; i < REGISTRY_URGENCY_COUNT; i++) {
        out->queued_count += service->waiting[i].count;
    }
    (void)pthread_mutex_unlock(&service->lock);
}

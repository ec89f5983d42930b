/* SPDX-License-Identifier: Apache-2.0 */
/* The two threads that run the bootstrap state machine and its tasks. */
#include "startup/driver.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/default.h"
#include "base/log.h"
#include "base/threads.h"
#include "cluster/cluster.h"
#include "crypto/random.h"

#define POLL_MS 1000u
#define RETRY_MIN_MS 500u
#define RETRY_MAX_MS 5000u
#define TX_STUCK_MS 60000u

/* The ring holds the former secrets and four more: the current one, one that awaits its hash on
 * chain, one that was just generated or fetched, and a replacement. */
_Static_assert(BOOTSTRAP_FORMER_COUNT_MAX + 4 <= KEYS_RING_COUNT_MAX, "the ring has room for all");

struct driver {
    struct driver_cfg cfg;
    struct tasks *tasks;
    /* Only the stepping thread uses these. */
    struct bootstrap bootstrap;
    enum bootstrap_state logged_state;
    struct bootstrap_hash held; /* Of the secret that the node uses; zero: none. */
    struct wallet wallet;
    bool has_wallet;
    char url[AUTH_URL_BYTES_MAX + 1];
    pthread_t step_thread;
    pthread_t work_thread;
    unsigned thread_count;
    pthread_mutex_t mutex; /* Guards the fields below. Never held during a task or a step. */
    pthread_cond_t changed;
    bool is_stopping;
    bool doubts_membership;
    struct bootstrap_action queue[BOOTSTRAP_TASK_COUNT]; /* Oldest first; at most one per task. */
    size_t queue_count;
    bool has_result; /* The working thread waits until the result is consumed. */
    struct bootstrap_event result;
};

/* ---- The working thread ---- */

static struct bootstrap_action pop(struct driver *driver) {
    struct bootstrap_action first = driver->queue[0];
    driver->queue_count--;
    memmove(driver->queue, driver->queue + 1, driver->queue_count * sizeof(driver->queue[0]));
    return first;
}

static void *work_main(void *arg) {
    struct driver *driver = arg;
    (void)pthread_mutex_lock(&driver->mutex);
    while (!driver->is_stopping) {
        if (driver->has_result || driver->queue_count == 0) {
            (void)pthread_cond_wait(&driver->changed, &driver->mutex);
            continue;
        }
        struct bootstrap_action action = pop(driver);
        struct bootstrap_event event;
        (void)pthread_mutex_unlock(&driver->mutex);
        tasks_do(driver->tasks, &action, &event);
        (void)pthread_mutex_lock(&driver->mutex);
        driver->result = event;
        driver->has_result = true;
        (void)pthread_cond_broadcast(&driver->changed);
    }
    (void)pthread_mutex_unlock(&driver->mutex);
    return NULL;
}

/* ---- The stepping thread ---- */

/* If bootstrap restarts a task that is still queued, the new action replaces the old one. */
static void enqueue(struct driver *driver, const struct bootstrap_action *action) {
    (void)pthread_mutex_lock(&driver->mutex);
    size_t at = 0;
    while (at < driver->queue_count && driver->queue[at].task != action->task) {
        at++;
    }
    if (at == driver->queue_count) {
        ASSERT(driver->queue_count < BOOTSTRAP_TASK_COUNT);
        driver->queue_count++;
    }
    driver->queue[at] = *action;
    (void)pthread_cond_broadcast(&driver->changed);
    (void)pthread_mutex_unlock(&driver->mutex);
}

/* Switches to another secret. The previous one is dropped only after all workers have switched. */
static void hold(struct driver *driver, const struct bootstrap_action *action, bool is_new) {
    const struct bootstrap_hash former = driver->held;
    struct cluster_secret secret = { .is_replaced = !bootstrap_hash_is_zero(&former),
                                     .is_new = is_new };
    memcpy(secret.hash, action->hash.bytes, sizeof(secret.hash));
    driver->held = action->hash;
    driver->cfg.adopt_cb(driver->cfg.ctx, &secret);
    if (secret.is_replaced && !action->keeps_held) {
        keys_ring_drop(driver->cfg.keys, former.bytes);
    }
}

/* is_made_here: this node generated the pending secret. All secrets are in the ring already. */
static void change_secrets(struct driver *driver, const struct bootstrap_action *action,
                           bool is_made_here) {
    switch (action->kind) {
    case BOOTSTRAP_ADOPT:
        hold(driver, action, is_made_here);
        break;
    case BOOTSTRAP_RESTORE:
        hold(driver, action, false);
        break;
    case BOOTSTRAP_FORGET:
    case BOOTSTRAP_DISCARD:
        keys_ring_drop(driver->cfg.keys, action->hash.bytes);
        break;
    case BOOTSTRAP_KEEP:
    case BOOTSTRAP_START:
        break;
    }
    driver->cfg.kept_cb(driver->cfg.ctx, &driver->bootstrap);
}

static void perform(struct driver *driver, const struct bootstrap_actions *actions,
                    bool is_made_here) {
    for (size_t i = 0; i < actions->count; i++) {
        if (actions->at[i].kind == BOOTSTRAP_START) {
            enqueue(driver, &actions->at[i]);
        } else {
            change_secrets(driver, &actions->at[i], is_made_here);
        }
    }
}

static void tell_wallet(struct driver *driver, const struct bootstrap_event *event) {
    if (event->is_tick || event->task != BOOTSTRAP_IDENTITY || event->reason != NULL) {
        return;
    }
    const struct wallet *wallet = &event->result.identity.wallet;
    if (!driver->has_wallet || !wallet_equal(&driver->wallet, wallet)) {
        driver->has_wallet = true;
        driver->wallet = *wallet;
        driver->cfg.wallet_cb(driver->cfg.ctx, wallet);
    }
}

static void tell_url(struct driver *driver, const struct bootstrap_event *event) {
    const struct bootstrap_membership *m = &event->result.membership;
    if (event->is_tick || event->task != BOOTSTRAP_MEMBERSHIP || event->reason != NULL ||
        !driver->bootstrap.is_member || strcmp(m->url, driver->url) == 0) {
        return;
    }
    (void)snprintf(driver->url, sizeof(driver->url), "%s", m->url);
    driver->cfg.url_cb(driver->cfg.ctx, driver->url);
}

static void log_state(struct driver *driver) {
    enum bootstrap_state state = driver->bootstrap.state;
    if (state != driver->logged_state) {
        driver->logged_state = state;
        /* Event bootstrap.state: The node enters a state of its startup. See
         * docs/operators/troubleshooting.md#startup. */
        LOG(INFO, "bootstrap.state", "state=%s", bootstrap_state_name(state));
    }
}

/* A node that is not a member polls its registry entry. While that fails, the last verdict may be out of
 * date, so the failure is the reason. Returns bootstrap's text or why->text. */
static const char *find_reason(const struct bootstrap *bootstrap, struct status *why) {
    const char *failure = bootstrap->tasks[BOOTSTRAP_MEMBERSHIP].failure;
    if (bootstrap->state != BOOTSTRAP_NOT_MEMBER || failure[0] == '\0') {
        return bootstrap_reason(bootstrap);
    }
    status_set(why, STATUS_UNAVAILABLE, "the node's membership is not known: %s", failure);
    return why->text;
}

static void step(struct driver *driver, struct bootstrap_event *event) {
    struct bootstrap_actions actions;
    if (!event->is_tick && event->reason != NULL) {
        /* Event bootstrap.task: A step of the startup failed. */
        LOG_LIMITED(WARN, "bootstrap.task", "failed task=%s reason=\"%s\"",
                    bootstrap_task_name(event->task), event->reason);
    }
    event->now_ms = clock_mono_ms();
    struct rc rc = random_bytes((uint8_t *)&event->random, sizeof(event->random));
    ASSERT(rc.err == E_OK);
    bootstrap_step(&driver->bootstrap, event, &actions);
    /* Leave service before changing anything, and enter it only afterwards. */
    struct status why;
    const char *reason = find_reason(&driver->bootstrap, &why);
    bool is_serving = bootstrap_is_serving(&driver->bootstrap);
    if (driver->cfg.stepped_cb != NULL) {
        driver->cfg.stepped_cb(driver->cfg.ctx, &driver->bootstrap);
    }
    if (!is_serving) {
        driver->cfg.reason_cb(driver->cfg.ctx, reason);
    }
    perform(driver, &actions, !event->is_tick && event->task == BOOTSTRAP_GENERATE);
    tell_wallet(driver, event);
    tell_url(driver, event);
    if (is_serving) {
        driver->cfg.reason_cb(driver->cfg.ctx, NULL);
    }
    log_state(driver);
}

/* Called with the lock held; releases it during the step. */
static void locked_step(struct driver *driver) {
    struct bootstrap_event event = { .is_tick = true };
    bool has_result = driver->has_result;
    if (has_result) {
        event = driver->result;
    }
    event.doubts_membership = driver->doubts_membership;
    driver->doubts_membership = false;
    (void)pthread_mutex_unlock(&driver->mutex);
    step(driver, &event);
    (void)pthread_mutex_lock(&driver->mutex);
    if (has_result) {
        driver->has_result = false;
        (void)pthread_cond_broadcast(&driver->changed);
    }
}

static void *step_main(void *arg) {
    struct driver *driver = arg;
    uint64_t tick_at_ms = 0;
    (void)pthread_mutex_lock(&driver->mutex);
    while (!driver->is_stopping) {
        if (driver->has_result || driver->doubts_membership || clock_mono_ms() >= tick_at_ms) {
            locked_step(driver);
            tick_at_ms = bootstrap_next_at_ms(&driver->bootstrap);
        } else {
            threads_wait_until(&driver->changed, &driver->mutex, tick_at_ms);
        }
    }
    (void)pthread_mutex_unlock(&driver->mutex);
    return NULL;
}

void driver_doubt_membership(struct driver *driver) {
    (void)pthread_mutex_lock(&driver->mutex);
    driver->doubts_membership = true;
    (void)pthread_cond_broadcast(&driver->changed);
    (void)pthread_mutex_unlock(&driver->mutex);
}

/* ---- Lifecycle ---- */

static RC init_bootstrap(struct driver *driver) {
    const struct driver_cfg *cfg = &driver->cfg;
    struct bootstrap_cfg bootstrap = {
        .tick_ms = (uint32_t)cfg->config->tick_s * 1000,
        .cache_ttl_ms = (uint32_t)cfg->config->registry_cache_ttl_s * 1000,
        .poll_ms = cfg->poll_ms,
        .retry_min_ms = cfg->retry_min_ms,
        .retry_max_ms = cfg->retry_max_ms,
        .tx_stuck_ms = cfg->tx_stuck_ms,
        .requires_approval = cfg->config->custodians.requires_approval,
    };
    DEFAULT(bootstrap.poll_ms, POLL_MS);
    DEFAULT(bootstrap.retry_min_ms, RETRY_MIN_MS);
    DEFAULT(bootstrap.retry_max_ms, RETRY_MAX_MS);
    DEFAULT(bootstrap.tx_stuck_ms, TX_STUCK_MS);
    driver->logged_state = BOOTSTRAP_STATE_COUNT;
    return bootstrap_init(&driver->bootstrap, &bootstrap);
}

static RC init_sync(struct driver *driver) {
    TRY(threads_cond_init(&driver->changed));
    ASSERT(pthread_mutex_init(&driver->mutex, NULL) == 0);
    return OK;
}

static RC start_threads(struct driver *driver) {
    ENSURE(pthread_create(&driver->step_thread, NULL, step_main, driver) == 0, NOMEM);
    driver->thread_count = 1;
    ENSURE(pthread_create(&driver->work_thread, NULL, work_main, driver) == 0, NOMEM);
    driver->thread_count = 2;
    return OK;
}

RC driver_init(struct driver **out, const struct driver_cfg *cfg, struct status *why) {
    *out = NULL;
    struct driver *made = calloc(1, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    struct rc rc = init_sync(made);
    if (rc.err != E_OK) {
        free(made);
        return rc;
    }
    AUTO(driver_close) struct driver *driver = made;
    driver->cfg = *cfg;
    TRY(init_bootstrap(driver));
    const struct tasks_cfg tasks = { .config = cfg->config,
                                     .chain = cfg->chain,
                                     .peers = cfg->peers,
                                     .registry = cfg->registry,
                                     .keys = cfg->keys,
                                     .owner = cfg->owner,
                                     .recovery = cfg->recovery,
                                     .rotator = cfg->rotator,
                                     .status = cfg->status,
                                     .tx_stuck_ms = driver->bootstrap.cfg.tx_stuck_ms };
    TRY(tasks_init(&driver->tasks, &tasks, why));
    TRY(start_threads(driver));
    *out = driver;
    driver = NULL;
    return OK;
}

static void stop_threads(struct driver *driver) {
    (void)pthread_mutex_lock(&driver->mutex);
    driver->is_stopping = true;
    (void)pthread_cond_broadcast(&driver->changed);
    (void)pthread_mutex_unlock(&driver->mutex);
    if (driver->tasks != NULL) {
        tasks_cancel(driver->tasks);
    }
    if (driver->thread_count >= 1) {
        (void)pthread_join(driver->step_thread, NULL);
    }
    if (driver->thread_count == 2) {
        (void)pthread_join(driver->work_thread, NULL);
    }
}

void driver_close(struct driver **driver) {
    struct driver *self = *driver;
    if (self == NULL) {
        return;
    }
    stop_threads(self);
    tasks_close(&self->tasks);
    (void)pthread_cond_destroy(&self->changed);
    (void)pthread_mutex_destroy(&self->mutex);
    free(self);
    *driver = NULL;
}

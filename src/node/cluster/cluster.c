/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster thread: its event loop, the input that other threads hand to it, and the readiness
 * that it reports to the node. */
#include "cluster/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "cluster/internal.h"
#include "state/moment.h"

#define BUFFER_BYTES_MAX ((size_t)128 * 1024 * 1024)
#define MESSAGE_BYTES_MAX ((size_t)32 * 1024 * 1024)
#define APP_COUNT 256u    /* Apps whose keys are cached. */
#define LOOK_MS_MAX 1000u /* The longest time between checks for work. */
/* The member reads the chain, and has its Odyn encrypt the secret. */
#define FETCH_TIMEOUT_MS 15000u
#define SNAPSHOT_WAIT_MS 5000u
#define SNAPSHOT_LOOK_MS 10u
/* While members keep pulling, the thread checks the effects of their requests at this interval. */
#define PULLED_LOOK_MS 10u
#define HEARD_INTERVALS 3u /* A member's clock reading is used for this many sync intervals. */

void cluster_plain(const char *text, char *out, size_t out_bytes) {
    size_t len = 0;
    for (; len < out_bytes - 1 && text[len] != '\0'; len++) {
        out[len] = '?';
        if (text[len] >= ' ' && text[len] <= '~') {
            out[len] = text[len];
        }
    }
    out[len] = '\0';
}

/* ---- Reports to the node ---- */

/* A durability reset breaks a guarantee: acknowledged writes that only the missing members held may
 * be lost. */
static void log_durability_reset(struct cluster *c) {
    struct replica_stats stats;
    (void)state_store_lock(c->cfg.shared->kv);
    replica_stats(c->cfg.shared->replica, &stats);
    state_store_unlock(c->cfg.shared->kv, false);
    if (stats.durability_reset_count > c->durability_reset_count) {
        /* Event replication.durability_reset: The node serves without the data of enough members. See
         * docs/operators/runbooks/durability-reset.md. */
        LOG(WARN, "replication.durability_reset",
            "count=%" PRIu64 " reason=\"in service without the data of enough other members\" "
            "reachable=%u others=%u",
            stats.durability_reset_count, stats.reachable_count, stats.other_count);
    }
    c->durability_reset_count = stats.durability_reset_count;
}

/* Logs the size and duration of a completed snapshot. */
static void log_snapshot(struct cluster *c, bool is_complete) {
    if (is_complete && !c->is_complete && c->snapshot_at_us != 0) {
        struct replica_stats stats;
        (void)state_store_lock(c->cfg.shared->kv);
        replica_stats(c->cfg.shared->replica, &stats);
        state_store_unlock(c->cfg.shared->kv, false);
        /* Event replication.snapshot: The node has all data: `records` new records out of `received`, in `us`
         * microseconds. */
        LOG(INFO, "replication.snapshot", "records=%" PRIu64 " received=%" PRIu64 " us=%" PRIu64,
            stats.applied_count - c->snapshot_applied_count,
            stats.record_count - c->snapshot_record_count, clock_mono_us() - c->snapshot_at_us);
        c->snapshot_at_us = 0;
    }
    c->is_complete = is_complete;
}

static void tell_reason(struct cluster *c, bool is_ready, const struct status *why) {
    if (is_ready != c->is_ready || strcmp(why->text, c->why.text) != 0) {
        c->is_ready = is_ready;
        c->why = *why;
        c->cfg.reason_cb(c->cfg.ctx, is_ready ? NULL : why->text);
    }
}

void cluster_stop_serving(struct cluster *c) {
    struct status why;
    status_set(&why, STATUS_UNAVAILABLE, "the data is being fetched again");
    tell_reason(c, false, &why);
}

/* While a restore is awaited, any node with the secret derives keys, regardless of the other
 * members. */
static void tell_node(struct cluster *c) {
    struct status why;
    uint8_t hold[REPLICA_HOLD_BYTES];
    struct replica_now now;
    const struct state_shared *shared = c->cfg.shared;
    (void)state_lock_now(shared, &now);
    bool is_held = replica_is_held(shared->replica, hold);
    bool is_complete = replica_in_service(shared->replica, &why);
    bool is_ready = is_held || (is_complete && replica_is_level(shared->replica, &now, &why));
    state_store_unlock(shared->kv, false);
    if (is_ready) {
        why = (struct status){ 0 };
    } else {
        status_lead(&why, "%s: ",
                    is_complete ? "the node has not caught up with the other members"
                                : "the other members' data is not complete");
    }
    log_snapshot(c, is_complete);
    tell_reason(c, is_ready, &why);
    if (c->has_logged_hold != is_held) {
        c->has_logged_hold = is_held;
        /* Event replication.hold: The node starts or stops awaiting a restore. */
        LOG(WARN, "replication.hold", "data=%s", is_held ? "held" : "served");
    }
}

void cluster_note_date(struct peer *peer, const Novakms__V1__PeerState *state) {
    int64_t unix_ms = 0;
    if (state == NULL || state->unix_ms > STATE_CLOCK_UNIX_MS_MAX ||
        __builtin_add_overflow((int64_t)state->unix_ms, state->clock_step_ms, &unix_ms) ||
        unix_ms < 0) {
        return;
    }
    peer->date =
        (struct state_clock_witness){ .mono_ms = clock_mono_ms(), .unix_ms = (uint64_t)unix_ms };
}

/* A member whose last response predates the step disagrees until it responds again. */
static void compare_clocks(struct cluster *c) {
    const struct state_clock *clock = c->cfg.shared->clock;
    struct cluster_clocks clocks = { .step_ms = state_clock_step_ms(clock) };
    uint64_t now_ms = clock_mono_ms();
    uint64_t lately_ms = HEARD_INTERVALS * c->cfg.sync_interval_ms;
    for (const struct peer *peer = c->peers; peer != NULL && clocks.step_ms != 0;
         peer = peer->next) {
        if (peer->is_listed && peer->date.mono_ms != 0 &&
            now_ms - peer->date.mono_ms <= lately_ms) {
            clocks.heard_count++;
            clocks.same_count += state_clock_is_confirmed(clock, &peer->date) ? 1 : 0;
        }
    }
    (void)pthread_mutex_lock(&c->mutex);
    c->clocks = clocks;
    (void)pthread_mutex_unlock(&c->mutex);
}

void cluster_clocks(struct cluster *c, struct cluster_clocks *out) {
    (void)pthread_mutex_lock(&c->mutex);
    *out = c->clocks;
    (void)pthread_mutex_unlock(&c->mutex);
}

/* Logs at most one line per interval, and only if something changed. */
static void log_summary(struct cluster *c) {
    uint64_t now_ms = clock_mono_ms();
    if (now_ms - c->logged_at_ms < c->cfg.sync_interval_ms) {
        return;
    }
    struct replica_stats stats;
    (void)state_store_lock(c->cfg.shared->kv);
    replica_stats(c->cfg.shared->replica, &stats);
    state_store_unlock(c->cfg.shared->kv, false);
    const struct replica_stats *last = &c->logged;
    if (stats.other_count > 0 && (stats.applied_count != last->applied_count ||
                                  stats.pull_failed_count != last->pull_failed_count ||
                                  stats.reachable_count != last->reachable_count)) {
        /* Event replication.summary: `2/2 members pulled records=...`, once per sync interval in which something
         * changed. */
        LOG(INFO, "replication.summary",
            "%u/%u members pulled records=%" PRIu64 " applied=%" PRIu64 " bytes=%" PRIu64
            " failed_pulls=%" PRIu64,
            stats.reachable_count, stats.other_count, stats.record_count - last->record_count,
            stats.applied_count - last->applied_count, stats.byte_count - last->byte_count,
            stats.pull_failed_count - last->pull_failed_count);
    }
    c->logged = stats;
    c->logged_at_ms = now_ms;
}

/* Applications need the memory more than the data of former secrets does. */
static void trim_shelf(struct cluster *c) {
    struct store_stats stats;
    uint64_t bytes_max = state_store_cfg(c->cfg.shared->kv)->total_bytes_max;
    if (c->shelf.count == 0) {
        return;
    }
    state_store_stats(c->cfg.shared->kv, &stats);
    uint64_t dropped = shelf_trim(&c->shelf, stats.bytes < bytes_max ? bytes_max - stats.bytes : 0);
    if (dropped > 0) {
        /* Event replication.former_data: The node dropped the data of a former secret. See
         * docs/operators/runbooks/master-secret-changed.md. */
        LOG(WARN, "replication.former_data", "dropped bytes=%" PRIu64 " reason=\"no room\"",
            dropped);
    }
}

/* ---- The loop ---- */

/* Returns how long the next check may wait. The first pull after a quiet time wakes the thread. The
 * following pulls only set a flag, so the thread polls until an interval has passed without one. */
static uint64_t take_pulled(struct cluster *c) {
    uint64_t now_ms = uv_now(&c->loop);
    if (now_ms >= c->pulled_until_ms) {
        unsigned state = PULLED_WATCHING;
        if (atomic_compare_exchange_strong(&c->pulled, &state, PULLED_QUIET) ||
            state == PULLED_QUIET) {
            return LOOK_MS_MAX;
        }
        atomic_store(&c->pulled, PULLED_WATCHING);
        c->pulled_until_ms = now_ms + PULLED_LOOK_MS;
    }
    return c->pulled_until_ms - now_ms;
}

static void timer_cb(uv_timer_t *timer) {
    struct cluster *c = timer->data;
    if (c->is_ending) {
        return;
    }
    uint64_t wait_ms_max = take_pulled(c);
    uint64_t at_ms = cluster_pump(c);
    uint64_t votes_at_ms = cluster_pump_votes(c);
    at_ms = votes_at_ms < at_ms ? votes_at_ms : at_ms;
    cluster_drop_peers(c, false);
    tell_node(c);
    cluster_check_liveness(c);
    compare_clocks(c);
    log_durability_reset(c);
    trim_shelf(c);
    log_summary(c);
    uint64_t now_ms = clock_mono_ms();
    uint64_t wait_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    uv_update_time(&c->loop);
    (void)uv_timer_start(timer, timer_cb, wait_ms < wait_ms_max ? wait_ms : wait_ms_max, 0);
}

void cluster_soon(struct cluster *c) {
    if (!c->is_ending) {
        (void)uv_timer_start(&c->timer, timer_cb, 0, 0);
    }
}

/* Pending input from other threads. */
struct mail {
    struct registry_members *members;
    struct wallet self;
    struct tls_config *tls;
    struct cluster_job *jobs;
    bool is_cancelled;
    bool is_closing;
};

static void take_mail(struct cluster *c, struct mail *mail) {
    (void)pthread_mutex_lock(&c->mutex);
    *mail = (struct mail){ .members = c->new_members,
                           .self = c->new_self,
                           .tls = c->new_tls,
                           .jobs = c->jobs,
                           .is_cancelled = c->is_cancelled,
                           .is_closing = c->is_closing };
    c->new_members = NULL;
    c->new_tls = NULL;
    c->jobs = NULL;
    (void)pthread_mutex_unlock(&c->mutex);
}

static void begin_end(struct cluster *c) {
    if (!c->is_ending) {
        c->is_ending = true;
        (void)uv_timer_stop(&c->timer);
        cluster_drop_peers(c, true);
        if (c->peer_count == 0) {
            cluster_peers_gone(c);
        }
    }
}

static void woken_cb(uv_async_t *async) {
    struct cluster *c = async->data;
    struct mail mail;
    take_mail(c, &mail);
    if (mail.tls != NULL) {
        cluster_take_tls(c, mail.tls);
    }
    if (mail.members != NULL) {
        cluster_take_members(c, &mail.self, mail.members);
        free(mail.members);
    }
    for (struct cluster_job *job = mail.jobs, *next = NULL; job != NULL; job = next) {
        next = job->next;
        job->start(c, job);
    }
    if (mail.is_closing) {
        begin_end(c);
    } else if (mail.is_cancelled) {
        cluster_drop_peers(c, true);
    } else {
        cluster_soon(c);
    }
}

static void on_io_closed(void *ctx) {
    struct cluster *c = ctx;
    uv_close((uv_handle_t *)&c->woken, NULL);
    uv_close((uv_handle_t *)&c->timer, NULL);
}

/* Runs one loop iteration after the last connection has closed, as net_io_close requires. */
static void last_turn_cb(uv_timer_t *timer) {
    struct cluster *c = timer->data;
    net_io_close(c->io, on_io_closed, c);
}

void cluster_peers_gone(struct cluster *c) {
    if (c->is_ending) {
        (void)uv_timer_start(&c->timer, last_turn_cb, 0, 0);
    }
}

static void *thread_main(void *arg) {
    struct cluster *c = arg;
    (void)uv_run(&c->loop, UV_RUN_DEFAULT);
    return NULL;
}

/* ---- Jobs ---- */

void cluster_job_done(struct cluster *c, struct cluster_job *job) {
    (void)pthread_mutex_lock(&c->mutex);
    job->is_done = true;
    (void)pthread_cond_broadcast(&c->changed);
    (void)pthread_mutex_unlock(&c->mutex);
}

static void locked_run(struct cluster *c, struct cluster_job *job) {
    struct cluster_job **at = &c->jobs;
    while (*at != NULL) {
        at = &(*at)->next;
    }
    job->next = NULL;
    *at = job;
    (void)uv_async_send(&c->woken);
    while (!job->is_done) {
        (void)pthread_cond_wait(&c->changed, &c->mutex);
    }
}

bool cluster_job_run(struct cluster *c, struct cluster_job *job) {
    (void)pthread_mutex_lock(&c->mutex);
    bool may_start = !c->is_cancelled;
    if (may_start) {
        locked_run(c, job);
    }
    (void)pthread_mutex_unlock(&c->mutex);
    return may_start;
}

struct adoption {
    struct cluster_job job; /* First. */
    const struct cluster_secret *secret;
};

/* The switch is one critical section, so no message is built or evaluated in an intermediate
 * state. */
static void adopt(struct cluster *c, struct cluster_job *job) {
    const struct cluster_secret *secret = ((const struct adoption *)(const void *)job)->secret;
    const struct state_shared *shared = c->cfg.shared;
    if (secret->is_replaced) {
        cluster_stop_serving(c);
    }
    (void)pthread_mutex_lock(&c->keys_mutex);
    keys_apps_use(c->keys, secret->hash);
    (void)pthread_mutex_unlock(&c->keys_mutex);
    uint64_t now_ms = clock_mono_ms();
    bool was_away = shelf_age_ms(&c->shelf, secret->hash, now_ms) >
                    state_store_cfg(shared->kv)->tombstone_retention_ms;
    struct store *other = secret->is_replaced ? cluster_make_store(c, secret->hash) : NULL;
    bool has_former_data = other != NULL && !store_knows_nothing(other);
    struct store *store = state_store_lock(shared->kv);
    if (other != NULL) {
        state_store_exchange(shared->kv, &other);
    } else if (secret->is_replaced) {
        cluster_empty_store(store);
    }
    replica_set_secret(shared->replica, secret->hash, secret->is_new);
    if (has_former_data) {
        replica_note_former_data(shared->replica, was_away);
    }
    state_store_unlock(shared->kv, true);
    if (other != NULL) {
        shelf_put(&c->shelf, c->data_hash, &other, now_ms);
    }
    memcpy(c->data_hash, secret->hash, sizeof(c->data_hash));
    tell_node(c);
    cluster_job_done(c, job);
}

void cluster_adopt(struct cluster *c, const struct cluster_secret *secret) {
    struct adoption adoption = { .job.start = adopt, .secret = secret };
    (void)pthread_mutex_lock(&c->mutex);
    locked_run(c, &adoption.job);
    (void)pthread_mutex_unlock(&c->mutex);
}

/* ---- Input from other threads ---- */

void cluster_set_members(struct cluster *c, const struct wallet *self,
                         const struct registry_members *members) {
    struct registry_members *copy = malloc(sizeof(*copy));
    if (copy == NULL) {
        return; /* The list is read again soon. */
    }
    *copy = *members;
    (void)pthread_mutex_lock(&c->mutex);
    free(c->new_members);
    c->new_members = copy;
    c->new_self = *self;
    (void)pthread_mutex_unlock(&c->mutex);
    (void)uv_async_send(&c->woken);
}

void cluster_set_tls(struct cluster *c, struct tls_config *tls) {
    (void)pthread_mutex_lock(&c->mutex);
    tls_config_close(&c->new_tls);
    c->new_tls = tls_config_ref(tls);
    (void)pthread_mutex_unlock(&c->mutex);
    (void)uv_async_send(&c->woken);
}

void cluster_wake(struct cluster *c) {
    (void)uv_async_send(&c->woken);
}

void cluster_note_pulled(struct cluster *c) {
    if (atomic_exchange(&c->pulled, PULLED_AGAIN) == PULLED_QUIET) {
        cluster_wake(c);
    }
}

void cluster_cancel(struct cluster *c) {
    (void)pthread_mutex_lock(&c->mutex);
    c->is_cancelled = true;
    (void)pthread_mutex_unlock(&c->mutex);
    odyn_lease_cancel(&c->odyn);
    (void)uv_async_send(&c->woken);
}

void cluster_stats(struct cluster *c, struct cluster_stats *out) {
    (void)pthread_mutex_lock(&c->mutex);
    *out = c->stats;
    (void)pthread_mutex_unlock(&c->mutex);
}

/* ---- The snapshot ---- */

/* Replication fetches the data on its own. Each call waits a bounded time for it to finish. */
static RC snapshot(void *ctx, const struct registry_members *members, struct status *why) {
    struct cluster *c = ctx;
    (void)members; /* The replica has its own list. */
    uint64_t until_ms = clock_mono_ms() + SNAPSHOT_WAIT_MS;
    for (;;) {
        uint8_t hold[REPLICA_HOLD_BYTES];
        (void)state_store_lock(c->cfg.shared->kv);
        bool is_complete = replica_is_held(c->cfg.shared->replica, hold) ||
                           replica_in_service(c->cfg.shared->replica, why);
        state_store_unlock(c->cfg.shared->kv, false);
        (void)pthread_mutex_lock(&c->mutex);
        bool is_cancelled = c->is_cancelled;
        (void)pthread_mutex_unlock(&c->mutex);
        if (is_complete) {
            return OK;
        }
        if (is_cancelled || clock_mono_ms() >= until_ms) {
            return ERR(UNAVAILABLE);
        }
        uv_sleep(SNAPSHOT_LOOK_MS);
    }
}

const struct cluster_questions *cluster_peers(const struct cluster *c) {
    return &c->node_peers;
}

/* ---- Lifecycle ---- */

static RC init_loop(struct cluster *c) {
    ENSURE(uv_loop_init(&c->loop) == 0, NOMEM);
    ASSERT(uv_timer_init(&c->loop, &c->timer) == 0);
    c->timer.data = c;
    c->woken.data = c;
    bool has_async = uv_async_init(&c->loop, &c->woken, woken_cb) == 0;
    struct rc rc = has_async ? net_io_init(&c->io, &c->loop, &c->budget) : ERR(NOMEM);
    if (rc.err != E_OK) {
        uv_close((uv_handle_t *)&c->timer, NULL);
        if (has_async) {
            uv_close((uv_handle_t *)&c->woken, NULL);
        }
        (void)uv_run(&c->loop, UV_RUN_DEFAULT);
        ASSERT(uv_loop_close(&c->loop) == 0);
    }
    return rc;
}

static void free_cluster(struct cluster *c) {
    keys_apps_close(&c->keys);
    shelf_close(&c->shelf);
    tls_config_close(&c->tls);
    tls_config_close(&c->new_tls);
    arena_close(&c->in);
    arena_close(&c->out);
    if (c->scratch != NULL) {
        secret_wipe(c->scratch, c->scratch_bytes);
        free(c->scratch);
    }
    free(c->new_members);
    odyn_lease_close(&c->odyn);
    (void)pthread_cond_destroy(&c->changed);
    (void)pthread_mutex_destroy(&c->mutex);
    (void)pthread_mutex_destroy(&c->keys_mutex);
    free(c);
}

static RC start(struct cluster *c) {
    const struct state_shared *shared = c->cfg.shared;
    c->scratch_bytes = shared->value_bytes_max + STATE_SEAL_BYTES;
    c->scratch = malloc(c->scratch_bytes);
    ENSURE(c->scratch != NULL, NOMEM);
    TRY(keys_apps_init(&c->keys, shared->keys, APP_COUNT));
    keys_apps_use(c->keys, shared->secret_hash);
    TRY(init_loop(c));
    if (pthread_create(&c->thread, NULL, thread_main, c) == 0) {
        return OK;
    }
    begin_end(c);
    (void)uv_run(&c->loop, UV_RUN_DEFAULT);
    ASSERT(uv_loop_close(&c->loop) == 0);
    return ERR(NOMEM);
}

RC cluster_init(struct cluster **out, const struct cluster_cfg *cfg) {
    *out = NULL;
    struct cluster *c = calloc(1, sizeof(*c));
    ENSURE(c != NULL, NOMEM);
    c->cfg = *cfg;
    c->cfg.fetch_timeout_ms = cfg->fetch_timeout_ms == 0 ? FETCH_TIMEOUT_MS : cfg->fetch_timeout_ms;
    c->node_peers = (struct cluster_questions){
        .ctx = c,
        .ask = cluster_ask,
        .survey = cluster_survey,
        .fetch = cluster_fetch,
        .snapshot = snapshot,
    };
    const struct odyn_cfg odyn = { .base_url = cfg->odyn_url };
    odyn_lease_init(&c->odyn, &odyn);
    c->limits = peer_limits_of(state_store_cfg(cfg->shared->kv), PEER_PAGE_BYTES_MAX);
    c->budget.bytes_max = BUFFER_BYTES_MAX;
    arena_init(&c->in, MESSAGE_BYTES_MAX);
    arena_init(&c->out, MESSAGE_BYTES_MAX);
    ASSERT(pthread_mutex_init(&c->mutex, NULL) == 0);
    ASSERT(pthread_mutex_init(&c->keys_mutex, NULL) == 0);
    ASSERT(pthread_cond_init(&c->changed, NULL) == 0);
    struct rc rc = start(c);
    if (rc.err != E_OK) {
        free_cluster(c);
        return rc;
    }
    *out = c;
    return OK;
}

void cluster_close(struct cluster **cluster) {
    struct cluster *c = *cluster;
    if (c == NULL) {
        return;
    }
    cluster_cancel(c);
    (void)pthread_mutex_lock(&c->mutex);
    c->is_closing = true;
    (void)pthread_mutex_unlock(&c->mutex);
    (void)uv_async_send(&c->woken);
    (void)pthread_join(c->thread, NULL);
    ASSERT(uv_loop_close(&c->loop) == 0);
    free_cluster(c);
    *cluster = NULL;
}

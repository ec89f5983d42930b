/* SPDX-License-Identifier: Apache-2.0 */
/* Merges received pages one at a time, in short critical sections under the store's lock. Verifying
 * and merging a large page takes as long as receiving it, so the thread pool does that while the
 * cluster thread receives the next page. */
#include <inttypes.h>
#include <stdlib.h>

#include <utlist.h>

#include "base/clock.h"
#include "base/log.h"
#include "cluster/internal.h"
#include "crypto/random.h"
#include "state/horizon.h"
#include "state/moment.h"

/* The memory limit for all queued pages. There are at most four per member, and during startup all
 * come from one member. A page over the limit is dropped and requested again later. */
#define PAGES_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* Above this, no pages are prefetched, because they would be dropped. */
#define AHEAD_BYTES_MAX (PAGES_BYTES_MAX / 2)

/* A received page, with the message that it borrows from. */
struct cluster_page {
    struct cluster_page *prev;
    struct cluster_page *next;
    struct cluster *cluster;
    struct wallet wallet;           /* The sender, which may no longer be a member. */
    struct replica_arrival arrival; /* Borrows page.page. */
    struct arena arena;
    size_t bytes; /* The size of the arena, including the message. */
    struct peer_page page;
    uv_work_t work;
};

static void page_free(struct cluster_page *p) {
    struct cluster *c = p->cluster;
    DL_DELETE(c->pages, p);
    c->page_bytes -= p->bytes;
    arena_close(&p->arena);
    free(p);
}

/* ---- In the pool ---- */

/* A dead record has no ciphertext to verify. The member is trusted for its stamp, as for its log
 * position. */
static bool is_forged(struct cluster *c, const struct store_remote *record) {
    const struct keys_app *keys = NULL;
    if (record->ciphertext.len == 0) {
        return false;
    }
    return record->app_id == 0 || record->ciphertext.len > c->scratch_bytes ||
           keys_apps_get(c->keys, record->app_id, &keys).err != E_OK ||
           !state_seal_is_good(&keys->seal, record, c->scratch);
}

static void check_records(struct cluster *c, struct peer_page *page) {
    size_t used = 0;
    (void)pthread_mutex_lock(&c->keys_mutex);
    for (size_t i = 0; i < page->count; i++) {
        const struct store_remote *record = &page->records[i].remote;
        page->records[i].is_forged = is_forged(c, record);
        used = record->ciphertext.len > used ? record->ciphertext.len : used;
    }
    secret_wipe(c->scratch, used < c->scratch_bytes ? used : c->scratch_bytes);
    (void)pthread_mutex_unlock(&c->keys_mutex);
}

bool cluster_is_genuine(struct cluster *c, const struct store_remote *record) {
    struct replica_record one = { .remote = *record };
    check_records(c, &(struct peer_page){ .records = &one, .count = 1 });
    return !one.is_forged;
}

static void merge(struct cluster_page *p) {
    struct cluster *c = p->cluster;
    const struct state_shared *shared = c->cfg.shared;
    struct replica_merging merging = { .arrival = p->arrival,
                                       .records = p->page.records,
                                       .count = p->page.count };
    bool goes_on = true;
    check_records(c, &p->page);
    while (goes_on) {
        struct replica_now now;
        struct store *store = state_lock_now(shared, &now);
        uint64_t last = store_log_last(store);
        goes_on = replica_merge(shared->replica, store, &merging, &now);
        state_store_note_merged(shared->kv, store_log_last(store) - last);
        state_store_unlock(shared->kv, !goes_on);
    }
}

static void work_cb(uv_work_t *work) {
    merge(work->data);
}

/* ---- In the cluster's thread ---- */

static void make_writer(uint8_t writer[static STORE_WRITER_BYTES]) {
    struct rc rc = random_bytes(writer, STORE_WRITER_BYTES);
    ASSERT(rc.err == E_OK);
    store_writer_tag(writer);
}

void cluster_empty_store(struct store *store) {
    uint8_t writer[STORE_WRITER_BYTES];
    make_writer(writer);
    store_reset(store, writer);
}

struct store *cluster_make_store(struct cluster *c, const uint8_t hash[static KEYS_HASH_BYTES]) {
    struct store *store = NULL;
    struct store_cfg cfg = *state_store_cfg(c->cfg.shared->kv);
    make_writer(cfg.writer);
    struct rc rc = store_init(&store, &cfg);
    secret_wipe(&cfg, sizeof(cfg));
    if (rc.err != E_OK) {
        return NULL;
    }
    uint64_t unix_ms = state_clock_unix_ms(c->cfg.shared->clock, clock_mono_ms());
    rc = shelf_restore(&c->shelf, hash, store, unix_ms);
    if (rc.err != E_OK) {
        LOG(WARN, "replication.former_data", "dropped reason=\"%s\"", err_text(rc.err));
        cluster_empty_store(store);
    }
    return store;
}

static void begin_again(struct cluster *c, const struct wallet *wallet, const char *why) {
    const struct state_shared *shared = c->cfg.shared;
    char text[WALLET_TEXT_BYTES];
    cluster_stop_serving(c);
    struct replica_now now;
    uint8_t writer[STORE_WRITER_BYTES];
    make_writer(writer);
    struct store *store = state_lock_now(shared, &now);
    const struct store_kept kept = replica_begin_again(shared->replica, store, writer, &now);
    struct store_merged merged;
    struct rc rc = backup_horizon_raise(store, kept.last_hlc, now.unix_ms, &merged);
    (void)rc; /* Without the mark, a client that has read a kept record waits, and gets may_miss. */
    state_store_unlock(shared->kv, true);
    /* Event replication.reset: The node drops its data and fetches it again. */
    LOG(WARN, "replication.reset", "peer=%s reason=\"%s\" kept_records=%" PRIu64,
        wallet_format(wallet, text), why, kept.count);
}

/* Requests the next pages before merging this one, so that the member reads them meanwhile. */
static void ask_ahead(struct cluster_page *p) {
    struct cluster *c = p->cluster;
    struct replica_todo todo = { .kind = REPLICA_PULL };
    for (unsigned i = 0; i < REPLICA_AHEAD_COUNT_MAX && todo.kind == REPLICA_PULL &&
                         c->page_bytes <= AHEAD_BYTES_MAX;
         i++) {
        struct replica_now now;
        (void)state_lock_now(c->cfg.shared, &now);
        bool is_wanted = replica_ahead(c->cfg.shared->replica, &p->arrival, &now, &todo);
        state_store_unlock(c->cfg.shared->kv, false);
        if (is_wanted) {
            cluster_pull(c, &todo);
        }
    }
}

/* Returns true if the page's records must be merged. */
static bool begin(struct cluster_page *p) {
    struct cluster *c = p->cluster;
    const struct state_shared *shared = c->cfg.shared;
    struct status why;
    char text[WALLET_TEXT_BYTES];
    struct replica_now now;
    const struct store *store = state_lock_now(shared, &now);
    enum replica_verdict verdict =
        replica_page_begin(shared->replica, store, &p->arrival, &now, &why);
    state_store_unlock(shared->kv, true); /* The page may acknowledge writes. */
    switch (verdict) {
    case REPLICA_TAKE:
        return true;
    case REPLICA_DROP:
        /* Event replication.drop: A member's response was discarded. */
        LOG_LIMITED(DEBUG, "replication.drop", "peer=%s reason=\"%s\"",
                    wallet_format(&p->wallet, text), why.text);
        return false;
    case REPLICA_RESET:
        begin_again(c, &p->wallet, why.text);
        return false;
    }
    return false;
}

static void end(struct cluster_page *p) {
    struct cluster *c = p->cluster;
    page_free(p);
    cluster_soon(c);
}

static void work_off(struct cluster *c);

static void after_work_cb(uv_work_t *work, int status) {
    struct cluster_page *p = work->data;
    struct cluster *c = p->cluster;
    ASSERT(status == 0); /* The work is never cancelled. */
    c->is_merging = false;
    end(p);
    work_off(c);
}

/* Returns true if the pool is merging the page. A small page is merged at once instead. */
static bool start_merge(struct cluster_page *p) {
    struct cluster *c = p->cluster;
    p->work.data = p;
    if (p->page.count > REPLICA_MERGE_STEP &&
        uv_queue_work(&c->loop, &p->work, work_cb, after_work_cb) == 0) {
        return true;
    }
    merge(p);
    end(p);
    return false;
}

/* Processes pages until one goes to the pool. A member's pages arrive in the order of the requests,
 * because its connection delivers the responses in order. */
static void work_off(struct cluster *c) {
    while (c->pages != NULL && !c->is_merging) {
        struct cluster_page *p = c->pages;
        if (c->is_ending || !begin(p)) {
            page_free(p);
            cluster_soon(c);
            continue;
        }
        ask_ahead(p);
        c->is_merging = start_merge(p);
    }
}

void cluster_take_page(struct peer *peer, uint32_t ticket, const Novakms__V1__PullResponse *in) {
    struct cluster *c = peer->cluster;
    cluster_note_date(peer, in->state);
    struct cluster_page *p = calloc(1, sizeof(*p));
    if (p == NULL) {
        cluster_pull_failed(c, ticket, false, err_text(E_NOMEM));
        return;
    }
    p->cluster = c;
    p->wallet = peer->wallet;
    p->arrival = (struct replica_arrival){ ticket, &p->page.page };
    rpc_channel_keep_answer(peer->channel, &p->arena);
    struct status status = { 0 };
    bool is_good = peer_page_in(in, &c->limits, &p->arena, &p->page, &status);
    p->bytes = p->arena.used_bytes;
    c->page_bytes += p->bytes;
    DL_APPEND(c->pages, p);
    if (!is_good) {
        cluster_pull_failed(c, ticket, false, status.text);
        page_free(p);
        return;
    }
    if (c->is_merging && c->page_bytes > PAGES_BYTES_MAX) {
        cluster_pull_failed(c, ticket, false, "too many pages came at once");
        page_free(p);
        return;
    }
    work_off(c);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, resets and frees the store, and reports its statistics. */
#include "store/store.h"

#include <stdlib.h>

#include "store/state.h"

#define NAMESPACE_COUNT_MAX (1U << 24)
#define WRITER_COUNT_MIN 2
#define WRITER_COUNT_MAX (1U << 20)
/* Small enough that sums of the limits cannot overflow. */
#define BYTES_MAX (UINT64_C(1) << 48)

static RC check_cfg(const struct store_cfg *cfg) {
    ENSURE(!span_is_zero((struct span){ cfg->writer, sizeof(cfg->writer) }), BAD_CONFIG);
    ENSURE(cfg->app_bytes_max <= BYTES_MAX, BAD_CONFIG);
    ENSURE(cfg->total_bytes_max <= BYTES_MAX, BAD_CONFIG);
    ENSURE(cfg->hard_bytes_max <= BYTES_MAX, BAD_CONFIG);
    ENSURE(cfg->reserve_bytes <= BYTES_MAX, BAD_CONFIG);
    ENSURE(cfg->total_bytes_max + cfg->reserve_bytes <= cfg->hard_bytes_max, BAD_CONFIG);
    ENSURE(cfg->ciphertext_bytes_max >= 1, BAD_CONFIG);
    ENSURE(cfg->ciphertext_bytes_max <= UINT32_MAX, BAD_CONFIG);
    ENSURE(cfg->tombstone_count_max >= 1, BAD_CONFIG);
    ENSURE(cfg->tombstone_retention_ms <= STORE_UNIX_MS_MAX, BAD_CONFIG);
    ENSURE(cfg->clock_skew_ms <= STORE_UNIX_MS_MAX, BAD_CONFIG);
    ENSURE(cfg->namespace_count_max >= 1, BAD_CONFIG);
    ENSURE(cfg->namespace_count_max <= NAMESPACE_COUNT_MAX, BAD_CONFIG);
    ENSURE(cfg->writer_count_max >= WRITER_COUNT_MIN, BAD_CONFIG);
    ENSURE(cfg->writer_count_max <= WRITER_COUNT_MAX, BAD_CONFIG);
    return OK;
}

RC store_init(struct store **out, const struct store_cfg *cfg) {
    *out = NULL;
    TRY(check_cfg(cfg));
    AUTO(store_close) struct store *s = calloc(1, sizeof(*s));
    ENSURE(s != NULL, NOMEM);
    s->cfg = *cfg;
    s->app_key = siphash_key_from(cfg->hash_key);
    size_t bucket_count = 1;
    while (bucket_count < cfg->namespace_count_max) {
        bucket_count *= 2;
    }
    s->app_mask = bucket_count - 1;
    s->apps = calloc(bucket_count, sizeof(struct app *));
    ENSURE(s->apps != NULL, NOMEM);
    TRY(recent_init(&s->recent, cfg->recent_count_max));
    TRY(writers_init(&s->writers, cfg->writer_count_max, &s->app_key, cfg->writer));
    *out = s;
    s = NULL;
    return OK;
}

/* Frees all records and apps. Only the counters then differ from a new store. */
static void drop_all(struct store *s) {
    struct record *r = s->log.oldest;
    while (r != NULL) {
        struct record *newer = r->newer;
        r->app->table.record_count = 0;
        free(r->body);
        free(r);
        r = newer;
    }
    while (s->first_app != NULL) {
        app_drop_if_empty(s, s->first_app);
    }
    log_close(&s->log);
    s->expiring = NULL;
    s->dying = NULL;
    s->sums = (struct sums){ 0 };
    recent_clear(&s->recent);
}

void store_close(struct store **store) {
    struct store *s = *store;
    if (s == NULL) {
        return;
    }
    drop_all(s);
    index_pool_close(&s->index_pool);
    writers_close(&s->writers);
    recent_close(&s->recent);
    free(s->apps);
    free(s->heap);
    free(s);
    *store = NULL;
}

void store_reset(struct store *s, const uint8_t writer[static STORE_WRITER_BYTES]) {
    ASSERT(!span_is_zero((struct span){ writer, STORE_WRITER_BYTES }));
    drop_all(s);
    writers_reset(&s->writers, writer);
}

struct store_kept store_reset_keeping(struct store *s,
                                      const uint8_t writer[static STORE_WRITER_BYTES],
                                      uint64_t after_hlc) {
    struct store_kept kept = { 0 };
    ASSERT(!span_is_zero((struct span){ writer, STORE_WRITER_BYTES }));
    recent_forget(s);
    struct record *r = s->log.oldest;
    while (r != NULL) {
        struct record *newer = r->newer;
        if (r->hlc <= after_hlc) {
            change_remove(s, r);
        } else {
            kept.first_hlc = kept.count == 0 || r->hlc < kept.first_hlc ? r->hlc : kept.first_hlc;
            kept.last_hlc = r->hlc > kept.last_hlc ? r->hlc : kept.last_hlc;
            kept.count++;
        }
        r = newer;
    }
    if (!writers_restart(&s->writers, writer)) {
        store_reset(s, writer);
        return (struct store_kept){ 0 };
    }
    return kept;
}

static const char *const refusal_names[] = {
#define REFUSAL_NAME(name, text) text,
    STORE_REFUSAL_MAP(REFUSAL_NAME)
#undef REFUSAL_NAME
};

const char *store_refusal_name(enum store_refusal refusal) {
    ASSERT(refusal < STORE_REFUSAL_COUNT);
    return refusal_names[refusal];
}

static void show_sums(const struct sums *sums, struct store_stats *out) {
    out->key_count = sums->key_count;
    out->tombstone_count = sums->tombstone_count;
    out->expired_count = sums->expired_count;
}

/* Returns the charge of both namespaces of the app. */
static uint64_t shared_charge(const struct store *s, const struct app *app) {
    return app_charge(s, app) + (app->partner == NULL ? 0 : app_charge(s, app->partner));
}

void store_stats(const struct store *s, struct store_stats *out) {
    *out = (struct store_stats){ .namespace_count = store_app_count(s) - s->pair_count,
                                 .bytes = store_bytes(s),
                                 .app_bytes_peak =
                                     s->app_count == 0 ? 0 : shared_charge(s, s->heap[0]),
                                 .writer_count = s->writers.entry_count,
                                 .conflict_count = s->conflict_count,
                                 .mixed_count = s->mixed_count,
                                 .removed_count = s->removed_count };
    show_sums(&s->sums, out);
    if (s->audit != NULL) {
        out->key_count -= s->audit->sums.key_count;
        out->tombstone_count -= s->audit->sums.tombstone_count;
        out->expired_count -= s->audit->sums.expired_count;
    }
    memcpy(out->refused_counts, s->refused_counts, sizeof(out->refused_counts));
}

void store_app_stats(const struct store *s, uint64_t app_id, struct store_stats *out) {
    *out = (struct store_stats){ 0 };
    const struct app *app = app_find(s, app_id);
    if (app != NULL) {
        out->namespace_count = 1;
        out->bytes = app->sums.bytes;
        out->app_bytes_peak = app_charge(s, app);
        show_sums(&app->sums, out);
    }
}

struct store_usage store_app_usage(const struct store *s, uint64_t app_id) {
    const struct app *app = app_find(s, app_id);
    const struct app *partner = app_partner(s, app_id);
    const struct sums none = { 0 };
    const struct sums own = app == NULL ? none : app->sums;
    const struct sums internal = partner == NULL ? none : partner->sums;
    return (struct store_usage){
        .charged_bytes =
            store_charge(s, own.bytes + internal.bytes, own.dead_bytes + internal.dead_bytes),
        .internal_bytes = internal.bytes - internal.dead_bytes,
        .key_count = own.key_count,
        .tombstone_count = own.tombstone_count,
    };
}

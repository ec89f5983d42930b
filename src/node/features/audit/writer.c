/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the segments of the audit log, and deletes those over the budget (writer.h). */
#include "features/audit/writer.h"

#include "audit/queue.h"
#include "base/log.h"
#include "features/audit/records.h"
#include "state/audit_gaps.h"
#include "state/moment.h"

/* A segment takes events for this long. */
#define SEGMENT_MS 3600000u
#define ARENA_BYTES ((size_t)8 * AUDIT_SEGMENT_BYTES_MAX)
#define DAY_MS 86400000u
/* Tombstones and the writes between two trims exceed the budget. At the first multiple of it, the busy streams of
 * applications wait, because their trimming leaves the tombstones. At the second, all applications wait. */
#define OVERDRAFT_BUSY_FACTOR 2u
#define OVERDRAFT_ALL_FACTOR 3u
/* A stream is busy once this node has written this part of the budget to it in one day. */
#define BUSY_PART 16u
/* How long readers are told that events wait. Each trim renews it. */
#define DELAY_MS 60000u
#define TRIM_PASS_COUNT_MAX 8u
#define TRIM_DELETE_COUNT_MAX 4096u

/* The state of the node when a piece of work began. */
struct round {
    struct audit_writer *writer;
    uint64_t now_unix_ms;
    uint8_t root[KEYS_HASH_BYTES];
    uint8_t incarnation[STORE_WRITER_BYTES];
    uint64_t stored_bytes;
    bool notifies;
};

/* Returns false if the node must not write. A node that awaits a restore keeps its version vector empty, so that
 * a member that returns with the data does not have to reset it (docs/reference/replication.md, R1). */
static bool begin_round(struct audit_writer *writer, struct round *out) {
    const struct state_shared *shared = writer->cfg.shared;
    struct replica_now now;
    struct replica_state state;
    struct store_stats stats;
    uint8_t hold[REPLICA_HOLD_BYTES];
    const struct store *store = state_lock_now(shared, &now);
    replica_own_state(shared->replica, store, &now, &state);
    const bool is_empty = replica_is_held(shared->replica, hold) && store_knows_nothing(store);
    store_app_stats(store, STORE_AUDIT_ID, &stats);
    state_store_unlock(shared->kv, false);
    *out = (struct round){ .writer = writer,
                           .now_unix_ms = now.unix_ms,
                           .stored_bytes = stats.bytes,
                           .notifies = !writer->is_stopped };
    memcpy(out->root, state.secret_hash, sizeof(out->root));
    memcpy(out->incarnation, state.incarnation, sizeof(out->incarnation));
    return state.in_service && !is_empty &&
           !state_readiness_is_closed(shared->readiness, READINESS_CHECK_CLOCK);
}

/* Puts, or deletes if there is no ciphertext. AGAIN if the store is no longer the round's. */
static RC change(const struct round *round, struct store_write write) {
    struct state_store *kv = round->writer->cfg.shared->kv;
    struct store_written written;
    write.app_id = STORE_AUDIT_ID;
    write.now_unix_ms = round->now_unix_ms;
    write.was_here = true;
    struct store *store = state_store_lock(kv);
    struct rc rc = ERR(AGAIN);
    if (span_equal((struct span){ store_writer(store), STORE_WRITER_BYTES },
                   (struct span){ round->incarnation, STORE_WRITER_BYTES })) {
        rc = write.ciphertext.len > 0 ? store_put(store, &write, &written)
                                      : store_delete(store, &write, &written);
    }
    state_store_unlock(kv, rc.err == E_OK && round->notifies);
    return rc;
}

static uint64_t ttl_ms_of(uint8_t lane) {
    return lane == AUDIT_LANE_ACCESS || lane == AUDIT_LANE_USAGE ? AUDIT_TTL_MS
                                                                 : AUDIT_CHANGES_TTL_MS;
}

/* ---- Appending ---- */

/* The next version of a chain's last segment. Its buffers are in the arena. */
struct draft {
    const struct round *round;
    const struct audit_keys *keys;
    struct arena arena;
    struct audit_tail tail;
    struct audit_segment segment;
    struct writer entries;
    uint8_t *scratch; /* AUDIT_SEGMENT_BYTES_MAX. */
};

static void draft_close(struct draft *draft) {
    arena_close(&draft->arena);
}

/* Continues the last segment if it is recent and still stored. */
static void reopen(struct draft *draft) {
    const struct audit_tail *tail = &draft->tail;
    struct audit_head head = draft->segment.head;
    struct audit_segment stored;
    head.first = tail->segment_first;
    const struct audit_key key = audit_key_of(&head, tail->segment_unix_ms);
    const uint64_t now_unix_ms = draft->round->now_unix_ms;
    if (tail->segment_unix_ms + SEGMENT_MS > now_unix_ms &&
        audit_record_read(draft->keys, &key, now_unix_ms, &draft->arena, &stored).err == E_OK &&
        stored.head.end == tail->event_count &&
        write_span(&draft->entries, stored.entries).err == E_OK) {
        draft->segment = stored;
    }
}

static RC open_draft(struct draft *draft, const struct audit_batch *batch) {
    const struct audit_writer *writer = draft->round->writer;
    const uint64_t value_bytes_max = writer->cfg.shared->value_bytes_max;
    const size_t bytes = value_bytes_max < AUDIT_SEGMENT_BYTES_MAX ? (size_t)value_bytes_max
                                                                   : AUDIT_SEGMENT_BYTES_MAX;
    struct audit_head *head = &draft->segment.head;
    arena_init(&draft->arena, ARENA_BYTES);
    draft->scratch = arena_take(&draft->arena, AUDIT_SEGMENT_BYTES_MAX);
    draft->entries.ptr = arena_take(&draft->arena, AUDIT_SEGMENT_BYTES_MAX);
    ENSURE(draft->scratch != NULL && draft->entries.ptr != NULL, NOMEM);
    draft->entries.bytes =
        bytes > AUDIT_SEGMENT_HEADER_BYTES ? bytes - AUDIT_SEGMENT_HEADER_BYTES : 0;
    draft->tail = *batch->tail;
    if (draft->tail.epoch != writer->epoch) {
        draft->tail = (struct audit_tail){ .epoch = writer->epoch };
        TRY(random_bytes(draft->tail.chain, sizeof(draft->tail.chain)));
    }
    *head = (struct audit_head){ .app_id = batch->app_id,
                                 .lane = (uint8_t)batch->lane,
                                 .first = draft->tail.event_count };
    memcpy(head->chain, draft->tail.chain, sizeof(head->chain));
    memcpy(draft->segment.previous, draft->tail.hash, SHA256_BYTES);
    reopen(draft);
    return OK;
}

static RC make_entry(const struct draft *draft, const struct audit_event *event,
                     struct audit_entry *entry) {
    struct audit_body body = { .wallet = event->wallet,
                               .instance_id = event->instance_id,
                               .version_id = event->version_id,
                               .number = event->number,
                               .method = span_str(event->method == NULL ? "" : event->method),
                               .name = event->name,
                               .detail = event->detail };
    struct writer w = { draft->scratch, 0, AUDIT_SEGMENT_BYTES_MAX };
    TRY(random_bytes(body.salt, sizeof(body.salt)));
    TRY(audit_body_write(&w, &body));
    entry->kind = span_str(audit_kind_info(event->kind)->name);
    entry->body = writer_span(&w);
    return sha256(entry->body, entry->body_hash);
}

/* TOO_BIG if the event does not fit in this segment, which is then unchanged. */
static RC append(struct draft *draft, const struct audit_queued *queued) {
    struct audit_tail *tail = &draft->tail;
    struct writer w = draft->entries;
    /* Times never decrease within a chain, so that its segments are in the order of their keys. */
    struct audit_entry entry = {
        .unix_ms = queued->unix_ms > tail->last_unix_ms ? queued->unix_ms : tail->last_unix_ms,
        .count = queued->count,
    };
    TRY(make_entry(draft, &queued->event, &entry));
    TRY(audit_entry_write(&w, &entry));
    const bool is_first = draft->entries.len == 0;
    ENSURE(is_first || AUDIT_SEGMENT_HEADER_BYTES + w.len <= AUDIT_SEGMENT_BYTES, TOO_BIG);
    TRY(audit_entry_link(&entry, tail->hash));
    if (is_first) {
        tail->segment_first = tail->event_count;
        /* The drops began after the previous event, and a read that ends in between needs this segment. */
        const bool is_backdated = queued->event.kind == AUDIT_DROPPED && tail->event_count > 0;
        tail->segment_unix_ms = is_backdated ? tail->last_unix_ms : entry.unix_ms;
        const uint64_t day = draft->round->now_unix_ms / DAY_MS;
        tail->day_segment_count = day == tail->day ? tail->day_segment_count + 1 : 1;
        tail->day = day;
    }
    tail->event_count++;
    tail->last_unix_ms = entry.unix_ms;
    draft->entries = w;
    return OK;
}

static RC store_draft(struct draft *draft) {
    const struct audit_writer_cfg *cfg = &draft->round->writer->cfg;
    const struct audit_domain domain = { cfg->shared->chain_id, cfg->shared->kms_registry };
    struct audit_segment *segment = &draft->segment;
    char text[AUDIT_TEXT_BYTES];
    segment->head.end = draft->tail.event_count;
    memcpy(segment->head.hash, draft->tail.hash, SHA256_BYTES);
    segment->node = state_status_wallet(cfg->status);
    segment->generation = draft->keys->generation;
    segment->entries = writer_span(&draft->entries);
    TRY(audit_keys_sign(draft->keys, audit_segment_text(segment, &domain, text),
                        &segment->signature));
    struct writer plain = { draft->scratch, 0, AUDIT_SEGMENT_BYTES_MAX };
    TRY(audit_segment_write(&plain, segment));
    const struct audit_key key = audit_key_of(&segment->head, draft->tail.segment_unix_ms);
    const struct stored_value seal = { &draft->keys->data_key, STORE_AUDIT_ID,
                                       audit_key_span(&key) };
    uint8_t *ciphertext = arena_take(&draft->arena, plain.len + STATE_SEAL_BYTES);
    ENSURE(ciphertext != NULL, NOMEM);
    TRY(random_bytes(ciphertext, XAES_NONCE_BYTES));
    TRY(stored_value_encrypt(&seal, writer_span(&plain), ciphertext));
    return change(draft->round,
                  (struct store_write){ .key = seal.key,
                                        .ciphertext = { ciphertext, plain.len + STATE_SEAL_BYTES },
                                        .ttl_ms = ttl_ms_of(segment->head.lane) });
}

/* Nothing fits in the draft: closes its segment, or else gives up the first event. That takes a MAX_VALUE_SIZE
 * of a few hundred bytes. */
static void make_way(const struct draft *draft, struct audit_batch *batch) {
    if (draft->entries.len > 0) {
        batch->tail->segment_unix_ms = 0;
    } else if (batch->events != NULL) {
        audit_batch_pop(draft->keys->shared->audit, batch, false);
    } else {
        batch->dropped_count = 0;
    }
}

/* Writes one segment. The batch and its tail change only if that succeeds. */
static RC write_segment(const struct round *round, const struct audit_keys *keys,
                        struct audit_batch *batch) {
    AUTO(draft_close) struct draft draft = { .round = round, .keys = keys };
    const struct audit_queued dropped = { .unix_ms = round->now_unix_ms,
                                          .count = batch->dropped_count,
                                          .event.kind = AUDIT_DROPPED };
    const struct audit_queued *next = batch->events;
    struct rc rc = OK;
    TRY(open_draft(&draft, batch));
    while (next != NULL && rc.err == E_OK) {
        rc = append(&draft, next);
        next = rc.err == E_OK ? next->next : next;
    }
    rc = rc.err == E_OK && dropped.count > 0 ? append(&draft, &dropped) : rc;
    TRY(rc.err == E_TOO_BIG ? OK : rc);
    if (rc.err == E_TOO_BIG && next == batch->events) {
        make_way(&draft, batch);
        return OK;
    }
    TRY(store_draft(&draft));
    *batch->tail = draft.tail;
    batch->dropped_count = rc.err == E_OK ? 0 : batch->dropped_count;
    while (batch->events != next) {
        audit_batch_pop(keys->shared->audit, batch, true);
    }
    return OK;
}

static bool must_wait(const struct round *round, const struct audit_batch *batch) {
    const uint64_t bytes_max = round->writer->cfg.bytes_max;
    return batch->app_id != 0 && round->stored_bytes > OVERDRAFT_BUSY_FACTOR * bytes_max &&
           batch->tail->day == round->now_unix_ms / DAY_MS &&
           batch->tail->day_segment_count * AUDIT_SEGMENT_BYTES > bytes_max / BUSY_PART;
}

/* The caller holds the writer's mutex. Writes the events of one stream. NOT_FOUND if none is waiting. */
static RC write_stream(struct audit_writer *writer, bool is_cluster_only) {
    struct audit *audit = writer->cfg.shared->audit;
    AUTO(audit_keys_close) struct audit_keys keys = { 0 };
    struct round round;
    struct audit_batch batch;
    ENSURE(begin_round(writer, &round), AGAIN);
    if (!span_equal((struct span){ round.incarnation, STORE_WRITER_BYTES },
                    (struct span){ writer->incarnation, STORE_WRITER_BYTES })) {
        memcpy(writer->incarnation, round.incarnation, sizeof(writer->incarnation));
        writer->epoch++;
    }
    const bool is_full = round.stored_bytes > OVERDRAFT_ALL_FACTOR * writer->cfg.bytes_max;
    writer->has_grown = true;
    ENSURE(audit_batch_begin(audit, is_cluster_only || is_full, &batch), NOT_FOUND);
    if (must_wait(&round, &batch)) {
        audit_batch_end(audit, &batch);
        return OK;
    }
    struct rc rc = audit_keys_init(&keys, writer->cfg.shared, round.root);
    while (rc.err == E_OK && (batch.events != NULL || batch.dropped_count > 0)) {
        rc = write_segment(&round, &keys, &batch);
    }
    audit_batch_end(audit, &batch);
    if (rc.err != E_OK && rc.err != E_AGAIN) {
        /* Event audit.unwritten: Audit events could not be written to the store. */
        LOG_LIMITED(WARN, "audit.unwritten", "reason=\"%s\"", err_text(rc.err));
    }
    return rc;
}

void audit_writer_write(struct audit_writer *writer, bool is_cluster_only) {
    /* One more than are waiting, so that a commit also waits for a write that is in progress. */
    size_t left = audit_waiting_count(writer->cfg.shared->audit) + 1;
    for (struct rc rc = OK; left > 0 && rc.err == E_OK; left--) {
        (void)pthread_mutex_lock(&writer->mutex);
        rc = write_stream(writer, is_cluster_only);
        (void)pthread_mutex_unlock(&writer->mutex);
    }
}

/* ---- Trimming ---- */

/* The streams of the cluster, of all owners, or of all instances. */
struct pool {
    uint64_t stream_bytes_max;
    uint64_t total_bytes; /* This and the next are what a pass leaves. */
    uint64_t largest_bytes;
};

struct trim {
    struct round round;
    uint32_t delete_count;
    struct pool cluster;
    struct pool owners;
    struct pool instances;
};

static struct pool *pool_of(struct trim *trim, const struct audit_listed *member) {
    if (member->app_id == 0) {
        return &trim->cluster;
    }
    return member->lane == AUDIT_LANE_CHANGES || member->lane == AUDIT_LANE_ACCESS
               ? &trim->owners
               : &trim->instances;
}

/* Each node has its own record, because a concurrent write could replace a later time with an earlier one. */
static RC note_gap(const struct round *round, struct audit_gap gap, uint64_t ttl_ms) {
    const struct audit_writer_cfg *cfg = &round->writer->cfg;
    const struct state_own own = { cfg->shared, round->root, round->now_unix_ms };
    const struct wallet node = state_status_wallet(cfg->status);
    struct reader r = { node.bytes, sizeof(node.bytes) };
    uint64_t id = 0;
    TRY(read_u64(&r, &id));
    return audit_gaps_note(&own, gap, id, ttl_ms);
}

/* *noted_unix_ms is the end of the stream's recorded gap. */
static RC delete_segment(const struct round *round, const struct audit_listed *segment,
                         uint64_t *noted_unix_ms) {
    if (segment->written_unix_ms > *noted_unix_ms) {
        const struct audit_gap gap = { .cause = AUDIT_GAP_TRIMMED,
                                       .lane = segment->lane,
                                       .app_id = segment->app_id,
                                       .to_unix_ms = segment->written_unix_ms };
        TRY(note_gap(round, gap, ttl_ms_of(segment->lane)));
        *noted_unix_ms = gap.to_unix_ms;
    }
    return change(round, (struct store_write){ .key = audit_key_span(&segment->key) });
}

/* Shrinks the stream of that record, which has `bytes`, to its limit. */
static void trim_stream(struct trim *trim, const struct audit_listed *member, uint64_t bytes) {
    struct pool *pool = pool_of(trim, member);
    struct audit_walk walk = { .kv = trim->round.writer->cfg.shared->kv,
                               .now_unix_ms = trim->round.now_unix_ms,
                               .prefix = { member->key.bytes, AUDIT_KEY_STREAM_BYTES } };
    uint64_t noted_unix_ms = 0;
    while (bytes > pool->stream_bytes_max && trim->delete_count < TRIM_DELETE_COUNT_MAX) {
        const struct audit_listed *oldest = audit_walk_next(&walk);
        if (oldest == NULL || delete_segment(&trim->round, oldest, &noted_unix_ms).err != E_OK) {
            break;
        }
        bytes -= oldest->bytes < bytes ? oldest->bytes : bytes;
        trim->delete_count++;
    }
    pool->total_bytes += bytes;
    pool->largest_bytes = bytes > pool->largest_bytes ? bytes : pool->largest_bytes;
}

static void trim_all(struct trim *trim) {
    struct audit_walk walk = { .kv = trim->round.writer->cfg.shared->kv,
                               .now_unix_ms = trim->round.now_unix_ms };
    const struct audit_listed *next = audit_walk_next(&walk);
    while (next != NULL) {
        const struct audit_listed first = *next;
        const struct span stream = { first.key.bytes, AUDIT_KEY_STREAM_BYTES };
        uint64_t bytes = 0;
        while (next != NULL && span_has_prefix(audit_key_span(&next->key), stream)) {
            bytes += next->bytes;
            next = audit_walk_next(&walk);
        }
        trim_stream(trim, &first, bytes);
    }
}

static void reset_pool(struct pool *pool, bool shrinks) {
    const uint64_t less_bytes = pool->largest_bytes - pool->largest_bytes / 8;
    *pool = (struct pool){ .stream_bytes_max = shrinks ? less_bytes : pool->stream_bytes_max };
}

/* Returns true if another pass is needed. What instances write never shrinks an owner's stream. The instances
 * keep a part of the budget, whatever the owners write. */
static bool plan_pass(struct trim *trim, uint64_t bytes_max) {
    const uint64_t other_bytes = trim->cluster.total_bytes + trim->owners.total_bytes;
    const bool shrinks_owners = other_bytes > bytes_max;
    const bool shrinks_instances = other_bytes + trim->instances.total_bytes > bytes_max &&
                                   trim->instances.total_bytes > bytes_max / AUDIT_STREAM_PART;
    reset_pool(&trim->cluster, false);
    reset_pool(&trim->owners, shrinks_owners);
    reset_pool(&trim->instances, shrinks_instances);
    return (shrinks_owners || shrinks_instances) && trim->delete_count < TRIM_DELETE_COUNT_MAX;
}

void audit_writer_trim(struct audit_writer *writer) {
    const uint64_t bytes_max = writer->cfg.bytes_max;
    const struct pool pool = { .stream_bytes_max = bytes_max / AUDIT_STREAM_PART };
    struct trim trim = { .cluster = pool, .owners = pool, .instances = pool };
    (void)pthread_mutex_lock(&writer->mutex);
    bool is_due = writer->has_grown && begin_round(writer, &trim.round) &&
                  trim.round.stored_bytes > pool.stream_bytes_max;
    writer->has_grown = false;
    (void)pthread_mutex_unlock(&writer->mutex);
    if (is_due && trim.round.stored_bytes > OVERDRAFT_BUSY_FACTOR * bytes_max &&
        audit_waiting_count(writer->cfg.shared->audit) > 0) {
        const struct audit_gap gap = { .cause = AUDIT_GAP_DELAYED,
                                       .lane = AUDIT_LANE_ALL,
                                       .to_unix_ms = trim.round.now_unix_ms + DELAY_MS };
        const struct rc rc = note_gap(&trim.round, gap, DELAY_MS);
        (void)rc.err; /* The next trim retries. */
    }
    for (unsigned i = 0; i < TRIM_PASS_COUNT_MAX && is_due; i++) {
        trim_all(&trim);
        is_due = plan_pass(&trim, bytes_max);
    }
}

bool audit_writer_note_majority(struct audit_writer *writer, uint64_t loss_number) {
    struct round round;
    if (!begin_round(writer, &round)) {
        return false;
    }
    const struct state_own own = { writer->cfg.shared, round.root, round.now_unix_ms };
    return audit_gaps_note_majority(&own, loss_number).err == E_OK;
}

/* ---- Lifecycle ---- */

void audit_writer_init(struct audit_writer *writer, const struct audit_writer_cfg *cfg) {
    *writer = (struct audit_writer){ .cfg = *cfg };
    ASSERT(pthread_mutex_init(&writer->mutex, NULL) == 0);
}

void audit_writer_finish(struct audit_writer *writer) {
    writer->is_stopped = true;
    audit_writer_write(writer, false);
}

void audit_writer_close(struct audit_writer *writer) {
    if (writer->cfg.shared != NULL) {
        (void)pthread_mutex_destroy(&writer->mutex);
    }
    *writer = (struct audit_writer){ 0 };
}

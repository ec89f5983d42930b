/* SPDX-License-Identifier: Apache-2.0 */
/* Restores a backup into a store in three phases: stage the chunks, check the staged records, and
 * apply them. The header describes the design. */
#include "features/backup/restorer.h"

#include <inttypes.h>
#include <stdlib.h>

#include "approval/approval.h"
#include "auth_base/rules.h"
#include "crypto/random.h"
#include "crypto/sha256.h"
#include "features/backup/take.h"
#include "features/backup/whole.h"
#include "keys/wallets.h"
#include "state/horizon.h"
#include "store/audit.h"

/* A tombstone in the cluster's namespace, written before and after a full restore. */
#define PROGRESS_KEY "restore/progress"

#define ADDRESS_SUFFIX "/address"
#define PRIVATE_KEY_SUFFIX "/private_key"
#define SHOWN_KEY_BYTES 64

struct backup_restorer {
    enum backup_phase phase;
    uint16_t version;
    struct backup_head end;
    struct store_cfg limits;
    bool is_salvage;
    bool is_rewrite;
    bool drops_dead;
    uint8_t writer[STORE_WRITER_BYTES]; /* Derived from the file's id. */

    struct store *staged;
    uint64_t left_count;              /* Parts not staged yet. */
    uint64_t next_number;             /* Chunks below this number are not staged yet. */
    uint8_t next_tag[XAES_TAG_BYTES]; /* Of the next chunk's head. */
    uint64_t staged_last;             /* Where the staging log ended after the last chunk. */
    uint64_t staged_hlc;              /* The greatest staged hlc. */

    uint64_t position;     /* In the staging log: checked or applied up to here. */
    uint64_t growth_bytes; /* What applying adds to the store. */
    struct store_stamp newest;
    struct store_stamp begun;
    struct backup_wallet wallet;
    bool may_merge_wallet; /* The caller has resolved the next record with BACKUP_WALLET_MERGE. */
    struct store_stamp written;
    struct backup_tally tally;
};

/* ---- Lifecycle ---- */

static RC open_staging(struct backup_restorer *restorer, const struct backup_header *header) {
    uint8_t hash[SHA256_BYTES];
    struct store_cfg cfg = restorer->limits;
    TRY(sha256((struct span){ header->id, sizeof(header->id) }, hash));
    memcpy(restorer->writer, hash, sizeof(restorer->writer));
    cfg.recent_count_max = 0;
    TRY(random_bytes(cfg.hash_key, sizeof(cfg.hash_key)));
    TRY(random_bytes(cfg.writer, sizeof(cfg.writer)));
    return store_init(&restorer->staged, &cfg);
}

RC backup_restorer_init(struct backup_restorer **out, const struct backup_restorer_cfg *cfg) {
    *out = NULL;
    const struct backup_head *end = cfg->end;
    bool is_salvage = cfg->salvage_count > 0;
    ENSURE(is_salvage || (end->is_end && end->number > 0), INVALID);
    AUTO(backup_restorer_close) struct backup_restorer *restorer = malloc(sizeof(*restorer));
    ENSURE(restorer != NULL, NOMEM);
    *restorer = (struct backup_restorer){
        .version = cfg->header->version,
        .end = *end,
        .limits = *cfg->limits,
        .is_salvage = is_salvage,
        .is_rewrite = cfg->is_rewrite,
        .drops_dead = cfg->drops_dead,
        .left_count = is_salvage ? cfg->salvage_count : end->number,
        .next_number = end->number + (end->is_end ? 0 : 1),
    };
    restorer->tally.missing_chunk_count = restorer->next_number;
    memcpy(restorer->next_tag, end->previous, sizeof(restorer->next_tag));
    TRY(open_staging(restorer, cfg->header));
    *out = restorer;
    restorer = NULL;
    return OK;
}

void backup_restorer_close(struct backup_restorer **restorer) {
    if (*restorer == NULL) {
        return;
    }
    store_close(&(*restorer)->staged);
    free(*restorer);
    *restorer = NULL;
}

enum backup_phase backup_restorer_phase(const struct backup_restorer *restorer) {
    return restorer->phase;
}

uint64_t backup_restorer_left(const struct backup_restorer *restorer) {
    return restorer->left_count;
}

struct store_stamp backup_restorer_newest(const struct backup_restorer *restorer) {
    return restorer->newest;
}

const struct backup_tally *backup_restorer_tally(const struct backup_restorer *restorer) {
    return &restorer->tally;
}

const struct store_stamp *backup_restorer_written(const struct backup_restorer *restorer) {
    return &restorer->written;
}

bool backup_restorer_is_kept(const struct backup_restorer *restorer, const struct store *s) {
    return store_stamp_is_none(&restorer->written) ||
           store_writer_is_of(restorer->written.writer, store_writer(s));
}

/* ---- Records ---- */

/* Returns the record of a key, live or not. Its stamp is none if there is no record. */
static struct store_record find(const struct store *s, uint64_t app_id, struct span key) {
    struct store_record found = { 0 };
    struct rc rc = store_get(s, app_id, key, 0, &found);
    ASSERT(rc.err == E_OK || rc.err == E_NOT_FOUND);
    return found;
}

static bool is_live(const struct store_record *record, uint64_t now_unix_ms) {
    return record->ciphertext.len > 0 &&
           (record->expires_unix_ms == 0 || record->expires_unix_ms > now_unix_ms);
}

static bool is_wallet(struct span key) {
    return span_has_prefix(key, SPAN_LIT(RECORD_WALLET_PREFIX));
}

static bool has_prefix_selection(const struct backup_wanted *wanted) {
    return wanted->key_count == 0 || wanted->prefix.len > 0;
}

static bool is_wanted(const struct backup_wanted *wanted, uint64_t app_id, struct span key) {
    if (wanted->is_all || app_id != wanted->app_id) {
        const bool is_mark =
            app_id == AUTH_APP_ID_CLUSTER && span_has_prefix(key, SPAN_LIT(BACKUP_WHOLE_PREFIX));
        return wanted->is_all && !is_mark && !approval_is_record(app_id, key);
    }
    for (size_t i = 0; i < wanted->key_count; i++) {
        if (span_equal(key, wanted->keys[i])) {
            return true;
        }
    }
    return has_prefix_selection(wanted) && span_has_prefix(key, wanted->prefix);
}

static bool is_merge(const struct backup_restorer *restorer, const struct backup_step *step) {
    return step->wanted->is_all && !restorer->is_rewrite;
}

/* Returns the setting that must be raised, or NULL. */
static const char *setting_of(enum store_refusal refusal) {
    return refusal == STORE_REFUSED_APP_BYTES     ? "MAX_APP_STORAGE"
           : refusal == STORE_REFUSED_TOTAL_BYTES ? "MAX_STORE_BYTES"
           : refusal == STORE_REFUSED_HARD_BYTES  ? "MAX_STORE_BYTES"
           : refusal == STORE_REFUSED_TOMBSTONES  ? "MAX_TOMBSTONES_PER_APP"
           : refusal == STORE_REFUSED_SEALED      ? "MAX_VALUE_SIZE"
                                                  : NULL;
}

static struct rc explain(struct rc rc, uint64_t app_id, enum store_refusal refusal,
                         struct status *why) {
    const char *setting = setting_of(refusal);
    if (rc.err == E_OK) {
        return rc;
    }
    if (setting != NULL) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "the records of app %" PRIu64 " do not fit on this node: raise %s", app_id,
                   setting);
    } else if (refusal == STORE_REFUSED_SKEW) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "the backup has a record that is dated after this node's clock");
    } else {
        status_set(why, status_of_err(rc.err), "a record of app %" PRIu64 " was refused: %s",
                   app_id, store_refusal_name(refusal));
    }
    return rc;
}

/* ---- Staging ---- */

static RC count_records(struct reader r, uint16_t version, size_t *count) {
    struct backup_record record;
    for (*count = 0; r.len > 0; (*count)++) {
        TRY(backup_record_read(&r, version, &record));
    }
    return OK;
}

RC backup_open(const struct xaes_key *key, const struct backup_header *header,
               const struct backup_chunk *chunk, struct arena *arena, struct backup_opened *out) {
    struct span plain = SPAN_EMPTY;
    *out = (struct backup_opened){ 0 };
    TRY(backup_head_open(key, header, chunk->head, &out->head));
    uint8_t *buffer = arena_take(arena, chunk->body.len);
    ENSURE(buffer != NULL, NOMEM);
    TRY(backup_body_open(key, chunk, buffer, &plain));
    struct reader r = { plain.ptr, plain.len };
    TRY(count_records(r, header->version, &out->count));
    out->records = arena_take(arena, out->count * sizeof(out->records[0]));
    ENSURE(out->records != NULL, NOMEM);
    for (size_t i = 0; i < out->count; i++) {
        TRY(backup_record_read(&r, header->version, &out->records[i]));
    }
    out->tag = (struct span){ backup_head_tag(chunk->head), XAES_TAG_BYTES };
    return OK;
}

/* Version 1 has no timestamps. Its records are dated before any write that followed the start of the backup
 * on any node's clock: one millisecond per chunk, and in the order of the file. Every node computes the same
 * timestamps, so a repeated restore changes nothing. */
static RC date_version_1(const struct backup_restorer *restorer, const struct backup_opened *chunk,
                         size_t idx, struct store_remote *out) {
    uint64_t expires_unix_ms = chunk->records[idx].expires_unix_ms;
    uint64_t back_ms =
        restorer->limits.clock_skew_ms + 1 + restorer->end.number - chunk->head.number;
    ENSURE(restorer->end.begun_unix_ms > back_ms && idx >> STORE_HLC_LOGICAL_BITS == 0, MALFORMED);
    uint64_t unix_ms = restorer->end.begun_unix_ms - back_ms;
    out->stamp.hlc = unix_ms << STORE_HLC_LOGICAL_BITS | idx;
    memcpy(out->stamp.writer, restorer->writer, sizeof(out->stamp.writer));
    out->tombstone = out->ciphertext.len == 0;
    if (!out->tombstone && expires_unix_ms != 0) {
        uint64_t ttl_ms = expires_unix_ms > unix_ms ? expires_unix_ms - unix_ms : 1;
        out->ttl_ms = ttl_ms < STORE_TTL_MS_MAX ? ttl_ms : STORE_TTL_MS_MAX;
    }
    return OK;
}

/* Wallets are staged even if they are not selected: an address is judged by its private key. */
static RC stage_record(struct backup_restorer *restorer, const struct backup_opened *chunk,
                       size_t idx, const struct backup_step *step, struct status *why) {
    const struct backup_record *record = &chunk->records[idx];
    if (!is_wanted(step->wanted, record->app_id, record->key) &&
        !(record->app_id == step->wanted->app_id && is_wallet(record->key))) {
        return OK;
    }
    struct store_remote remote = { .app_id = record->app_id,
                                   .key = record->key,
                                   .ciphertext = record->ciphertext,
                                   .stamp = record->stamp,
                                   .replaced = record->replaced,
                                   .ttl_ms = record->ttl_ms,
                                   .tombstone = record->tombstone };
    struct store_merged merged = { .refusal = STORE_REFUSED_MALFORMED };
    struct rc rc =
        restorer->version == BACKUP_VERSION_1 ? date_version_1(restorer, chunk, idx, &remote) : OK;
    /* New writes get new timestamps, so they are not refused if this clock has gone back. */
    uint64_t now_unix_ms = is_merge(restorer, step) || step->now_unix_ms > restorer->end.unix_ms
                               ? step->now_unix_ms
                               : restorer->end.unix_ms;
    rc = rc.err == E_OK ? store_merge(restorer->staged, &remote, now_unix_ms, &merged) : rc;
    if (record->app_id == STORE_AUDIT_ID && merged.refusal == STORE_REFUSED_SEALED) {
        return OK; /* A lower MAX_VALUE_SIZE leaves a gap in the audit log, which its readers see. */
    }
    restorer->staged_hlc =
        remote.stamp.hlc > restorer->staged_hlc ? remote.stamp.hlc : restorer->staged_hlc;
    return explain(rc, record->app_id, merged.refusal, why);
}

static bool is_next(const struct backup_restorer *restorer, const struct backup_opened *chunk) {
    if (chunk == NULL || chunk->head.number >= restorer->next_number) {
        return false;
    }
    return restorer->is_salvage ||
           (chunk->head.number + 1 == restorer->next_number &&
            span_equal(chunk->tag,
                       (struct span){ restorer->next_tag, sizeof(restorer->next_tag) }));
}

RC backup_restorer_stage(struct backup_restorer *restorer, const struct backup_opened *chunk,
                         const struct backup_step *step, struct status *why) {
    ASSERT(restorer->phase == BACKUP_STAGING);
    if (is_next(restorer, chunk)) {
        for (size_t i = 0; i < chunk->count; i++) {
            TRY(stage_record(restorer, chunk, i, step, why));
        }
        restorer->next_number = chunk->head.number;
        memcpy(restorer->next_tag, chunk->head.previous, sizeof(restorer->next_tag));
        restorer->tally.missing_chunk_count--;
    } else if (!restorer->is_salvage) {
        return FAIL_FOR(why, INVALID, BACKUP_DAMAGED,
                        "the backup is damaged: chunk %" PRIu64 " is missing or replaced",
                        restorer->next_number - 1);
    }
    if (--restorer->left_count == 0) {
        restorer->staged_last = store_log_last(restorer->staged);
        restorer->phase = BACKUP_CHECKING;
    }
    return OK;
}

/* Reads the staged record after restorer->position. Returns false at the end. */
static bool peek(struct backup_restorer *restorer, struct store_record *out) {
    struct store_log_page page = { .next = restorer->position, .more = true };
    while (page.count == 0 && page.more) {
        const struct store_log_query query = { .since = page.next,
                                               .bytes_max = SIZE_MAX,
                                               .record_count_max = 1 };
        struct rc rc = store_log_read(restorer->staged, &query, out, &page);
        ASSERT(rc.err == E_OK);
    }
    return page.count == 1 && out->position <= restorer->staged_last;
}

/* ---- Checking ---- */

static struct rc fail_unmatched(const struct backup_wanted *wanted, const char *what,
                                struct span key, struct status *why) {
    char text[SHOWN_KEY_BYTES + 1] = "";
    for (size_t i = 0; i < key.len && i < SHOWN_KEY_BYTES; i++) {
        text[i] = (char)(key.ptr[i] < ' ' || key.ptr[i] == 0x7f ? '?' : key.ptr[i]);
    }
    text_fix_utf8(text);
    return FAIL(why, NOT_FOUND, "the backup has no value of app %" PRIu64 " %s \"%s%s\"",
                wanted->app_id, what, text, key.len > SHOWN_KEY_BYTES ? "..." : "");
}

static RC check_selection(const struct backup_restorer *restorer,
                          const struct backup_wanted *wanted, struct status *why) {
    const struct store_range range = { .app_id = wanted->app_id,
                                       .prefix = wanted->prefix,
                                       .limit = 1 };
    struct store_record record;
    struct store_page page;
    for (size_t i = 0; i < wanted->key_count; i++) {
        if (find(restorer->staged, wanted->app_id, wanted->keys[i]).ciphertext.len == 0) {
            return fail_unmatched(wanted, "under the key", wanted->keys[i], why);
        }
    }
    TRY(store_list(restorer->staged, &range, &record, &page));
    if (page.count > 0 || !has_prefix_selection(wanted)) {
        return OK;
    }
    return wanted->prefix.len > 0
               ? fail_unmatched(wanted, "under the prefix", wanted->prefix, why)
               : FAIL(why, NOT_FOUND, "the backup has no value of app %" PRIu64, wanted->app_id);
}

/* A compacted version vector covers every old timestamp, whoever wrote it. The store then treats an
 * old record that it lacks as deleted and collected. */
static RC check_not_shortened(const struct store *s, const struct store_record *record,
                              uint64_t now_unix_ms, struct status *why) {
    const struct store_stamp any_writer = { .hlc = record->stamp.hlc };
    if (!is_live(record, now_unix_ms) || !store_covers(s, &any_writer)) {
        return OK;
    }
    status_set(why, STATUS_FAILED_PRECONDITION,
               "this cluster would drop the backup's older records, as a node of an older release "
               "has shortened its version vector: restore through that node, or stop all nodes and "
               "recover with this release only");
    return ERR(DENIED);
}

static uint64_t bytes_of(const struct store_record *record) {
    return store_stamp_is_none(&record->stamp)
               ? 0
               : STORE_RECORD_BYTES + record->key.len + record->ciphertext.len;
}

static RC check_record(struct backup_restorer *restorer, const struct store *s,
                       const struct store_record *record, const struct backup_step *step,
                       struct status *why) {
    struct store_record here = find(s, record->app_id, record->key);
    here.key = record->key;
    if (store_stamp_compare(&here.stamp, &restorer->newest) > 0) {
        restorer->newest = here.stamp;
    }
    bool is_written = is_merge(restorer, step)
                          ? store_stamp_compare(&record->stamp, &here.stamp) > 0
                          : is_live(record, step->now_unix_ms);
    if (record->app_id == STORE_AUDIT_ID) {
        return OK; /* It counts against no limit, and must not prevent a restore. */
    }
    if (is_written && bytes_of(record) > bytes_of(&here)) {
        restorer->growth_bytes += bytes_of(record) - bytes_of(&here);
    }
    return is_merge(restorer, step) && store_stamp_is_none(&here.stamp)
               ? check_not_shortened(s, record, step->now_unix_ms, why)
               : OK;
}

/* Several nodes together may have let an application exceed its quota, so a full restore ignores quotas. */
static RC check_capacity(const struct backup_restorer *restorer, const struct store *s,
                         const struct backup_wanted *wanted, struct status *why) {
    const struct store_cfg *limits = &restorer->limits;
    struct store_stats all;
    struct store_stats app;
    store_stats(s, &all);
    store_app_stats(s, wanted->app_id, &app);
    if (record_has_internal(wanted->app_id)) { /* Its keys and secrets share the quota. */
        struct store_stats internal;
        store_app_stats(s, record_internal_id(wanted->app_id), &internal);
        app.bytes += internal.bytes;
        app.tombstone_count += internal.tombstone_count;
    }
    uint64_t total_max =
        wanted->is_all ? limits->hard_bytes_max : limits->total_bytes_max + limits->reserve_bytes;
    uint64_t app_max = limits->app_bytes_max +
                       (app.tombstone_count + app.expired_count > 0 ? limits->dead_bytes_free : 0);
    if (restorer->growth_bytes > 0 && all.bytes + restorer->growth_bytes > total_max) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "the backup does not fit on this node: raise MAX_STORE_BYTES");
        return ERR(QUOTA);
    }
    bool is_over = !wanted->is_all && restorer->growth_bytes > 0 &&
                   app.bytes + restorer->growth_bytes > app_max;
    return explain(is_over ? ERR(QUOTA) : OK, wanted->app_id, STORE_REFUSED_APP_BYTES, why);
}

static RC check_section(struct backup_restorer *restorer, const struct store *s,
                        const struct backup_step *step, struct status *why) {
    const struct backup_wanted *wanted = step->wanted;
    struct store_record record;
    for (unsigned i = 0; i < BACKUP_SECTION_COUNT; i++) {
        if (!peek(restorer, &record)) {
            TRY(wanted->is_all ? OK : check_selection(restorer, wanted, why));
            TRY(check_capacity(restorer, s, wanted, why));
            restorer->phase = BACKUP_CHECKED;
            return OK;
        }
        if (is_wanted(wanted, record.app_id, record.key)) {
            TRY(check_record(restorer, s, &record, step, why));
        }
        restorer->position = record.position;
    }
    return OK;
}

void backup_restorer_commit(struct backup_restorer *restorer, struct store_stamp begun) {
    ASSERT(restorer->phase == BACKUP_CHECKED);
    restorer->begun = begun;
    restorer->position = 0;
    restorer->phase = BACKUP_APPLYING;
}

/* ---- Applying ---- */

static void count(const struct store_record *record, uint64_t *counter) {
    const bool is_own = record->app_id == AUTH_APP_ID_CLUSTER || record->app_id == STORE_AUDIT_ID;
    *counter += !is_own && record->ciphertext.len > 0 ? 1 : 0;
}

static RC merge(struct backup_restorer *restorer, struct store *s,
                const struct store_record *record, uint64_t now_unix_ms, struct status *why) {
    struct backup_tally *tally = &restorer->tally;
    const struct store_remote remote = { .app_id = record->app_id,
                                         .key = record->key,
                                         .ciphertext = record->ciphertext,
                                         .stamp = record->stamp,
                                         .replaced = record->replaced,
                                         .ttl_ms = record->ttl_ms,
                                         .tombstone = record->state == STORE_TOMBSTONE };
    struct store_merged merged;
    struct rc rc = store_merge(s, &remote, now_unix_ms, &merged);
    TRY(explain(rc, record->app_id, merged.refusal, why));
    if (merged.outcome == STORE_MERGE_STALE && record->app_id != STORE_AUDIT_ID) {
        TRY(check_not_shortened(s, record, now_unix_ms, why));
    }
    bool is_here = merged.outcome == STORE_MERGE_APPLIED || merged.outcome == STORE_MERGE_SAME;
    count(record, !is_live(record, now_unix_ms) ? &tally->expired_count
                  : is_here                     ? &tally->restored_count
                                                : &tally->newer_count);
    return OK;
}

static RC put(struct backup_restorer *restorer, struct store *s, const struct store_record *record,
              const struct backup_step *step, struct status *why) {
    uint64_t expires_unix_ms = record->expires_unix_ms;
    uint64_t ttl_ms = expires_unix_ms == 0 ? 0 : expires_unix_ms - step->now_unix_ms;
    const struct store_write write = {
        .app_id = record->app_id,
        .key = record->key,
        .ciphertext = record->ciphertext,
        .ttl_ms = ttl_ms < STORE_TTL_MS_MAX ? ttl_ms : STORE_TTL_MS_MAX,
        .now_unix_ms = step->now_unix_ms,
        .seen = restorer->begun,
        .was_here = step->wanted->is_all,
    };
    struct store_written written;
    struct rc rc = store_put(s, &write, &written);
    TRY(explain(rc, record->app_id, written.refusal, why));
    restorer->written = written.stamp;
    count(record, &restorer->tally.restored_count);
    return OK;
}

/* Returns the staged private key that belongs to an address, or else the record itself. */
static struct store_record private_key_of(const struct backup_restorer *restorer,
                                          const struct store_record *record, uint64_t now_unix_ms) {
    const struct span suffix = SPAN_LIT(ADDRESS_SUFFIX);
    const struct span stem = { record->key.ptr, record->key.len - suffix.len };
    uint8_t bytes[STORE_KEY_BYTES_MAX];
    struct writer key = { bytes, 0, sizeof(bytes) };
    if (!span_equal((struct span){ stem.ptr + stem.len, suffix.len }, suffix) ||
        write_span(&key, stem).err != E_OK ||
        write_span(&key, SPAN_LIT(PRIVATE_KEY_SUFFIX)).err != E_OK) {
        return *record;
    }
    const struct store_record found = find(restorer->staged, record->app_id, writer_span(&key));
    return is_live(&found, now_unix_ms) ? found : *record;
}

/* Returns true if the key is live with another ciphertext. The plaintext may still be the same. */
static bool differs(const struct store *s, const struct store_record *record,
                    uint64_t now_unix_ms) {
    const struct store_record here = find(s, record->app_id, record->key);
    return is_live(&here, now_unix_ms) && !span_equal(here.ciphertext, record->ciphertext);
}

/* Returns true if the caller must resolve this live half of a wallet. In a serving cluster only a majority
 * can tell that a wallet is absent. */
static bool defer_wallet(struct backup_restorer *restorer, const struct store *s,
                         const struct store_record *record, const struct backup_step *step) {
    const struct store_record private_key = private_key_of(restorer, record, step->now_unix_ms);
    bool is_contested =
        differs(s, record, step->now_unix_ms) ||
        (!restorer->may_merge_wallet && differs(s, &private_key, step->now_unix_ms));
    restorer->may_merge_wallet = false;
    if (step->wanted->is_all && !is_contested) {
        return false;
    }
    restorer->wallet = (struct backup_wallet){
        .record = *record,
        .private_key = private_key,
        .is_private_key_wanted = is_wanted(step->wanted, record->app_id, private_key.key),
    };
    restorer->phase = BACKUP_WALLET;
    return true;
}

static RC apply_record(struct backup_restorer *restorer, struct store *s,
                       const struct store_record *record, const struct backup_step *step,
                       struct status *why) {
    const struct store_record here = find(s, record->app_id, record->key);
    bool is_live_wallet = is_wallet(record->key) && is_live(&here, step->now_unix_ms);
    if (!is_live(record, step->now_unix_ms)) {
        if (is_merge(restorer, step) && !is_live_wallet && !restorer->drops_dead) {
            return merge(restorer, s, record, step->now_unix_ms, why);
        }
        count(record, &restorer->tally.expired_count);
        return OK;
    }
    const struct store_stamp version = store_record_version(&here);
    if (!is_live_wallet && !store_stamp_is_none(&restorer->begun) &&
        store_stamp_compare(&version, &restorer->begun) > 0) {
        bool is_same = span_equal(here.ciphertext, record->ciphertext);
        count(record, is_same ? &restorer->tally.restored_count : &restorer->tally.newer_count);
        return OK;
    }
    if (is_wallet(record->key) && defer_wallet(restorer, s, record, step)) {
        return OK;
    }
    return is_merge(restorer, step) ? merge(restorer, s, record, step->now_unix_ms, why)
                                    : put(restorer, s, record, step, why);
}

/* Frees a staged value, so that the node never holds all data twice. */
static void release(struct backup_restorer *restorer, const struct store_record *record) {
    uint8_t key[STORE_KEY_BYTES_MAX]; /* store_merge must not get a key borrowed from the store. */
    struct store_merged merged;
    struct store_remote tombstone = { .app_id = record->app_id,
                                      .key = { key, record->key.len },
                                      .stamp = record->stamp,
                                      .tombstone = true };
    memcpy(key, record->key.ptr, record->key.len);
    tombstone.stamp.hlc++;
    struct rc rc =
        store_merge(restorer->staged, &tombstone, store_stamp_unix_ms(&tombstone.stamp), &merged);
    (void)rc.err; /* The value is then freed with the staging store. */
}

/* Makes an ordinary write. The one before the first merge keeps the version vector from being empty, which
 * would exempt this node from being reset by a member that has collected later deletes. The one after the
 * last merge is what other members acknowledge. */
static RC mark_progress(struct backup_restorer *restorer, struct store *s, uint64_t now_unix_ms,
                        struct status *why) {
    const struct store_write write = { .app_id = AUTH_APP_ID_CLUSTER,
                                       .key = SPAN_LIT(PROGRESS_KEY),
                                       .now_unix_ms = now_unix_ms,
                                       .was_here = true };
    struct store_written written;
    struct rc rc = store_delete(s, &write, &written);
    TRY(explain(rc, write.app_id, written.refusal, why));
    restorer->written = written.stamp;
    return OK;
}

static RC mark_horizon(const struct backup_restorer *restorer, struct store *s,
                       uint64_t now_unix_ms, struct status *why) {
    struct store_merged merged;
    struct rc rc = backup_horizon_raise(s, restorer->staged_hlc, now_unix_ms, &merged);
    return explain(rc, AUTH_APP_ID_CLUSTER, merged.refusal, why);
}

/* The end of the file counts values that had expired when the backup was taken; the chunks may omit them. */
static void complete_tally(struct backup_restorer *restorer) {
    struct backup_tally *t = &restorer->tally;
    uint64_t seen = t->restored_count + t->expired_count + t->newer_count + t->renamed_count;
    uint64_t unseen = restorer->end.record_count > seen ? restorer->end.record_count - seen : 0;
    bool is_whole = restorer->end.is_end && t->missing_chunk_count == 0;
    *(is_whole ? &t->expired_count : &t->missing_count) += unseen;
}

static RC finish(struct backup_restorer *restorer, struct store *s, const struct backup_step *step,
                 struct status *why) {
    if (is_merge(restorer, step)) {
        TRY(mark_horizon(restorer, s, step->now_unix_ms, why));
        TRY(mark_progress(restorer, s, step->now_unix_ms, why));
    }
    if (step->wanted->is_all) {
        complete_tally(restorer);
    }
    restorer->phase = BACKUP_APPLIED;
    return OK;
}

static RC apply_section(struct backup_restorer *restorer, struct store *s,
                        const struct backup_step *step, struct status *why) {
    struct store_record record;
    size_t bytes = 0;
    if (is_merge(restorer, step) && store_stamp_is_none(&restorer->written)) {
        TRY(mark_progress(restorer, s, step->now_unix_ms, why));
    }
    for (unsigned i = 0; i < BACKUP_SECTION_COUNT && bytes < BACKUP_SECTION_BYTES; i++) {
        if (!peek(restorer, &record)) {
            return finish(restorer, s, step, why);
        }
        if (is_wanted(step->wanted, record.app_id, record.key)) {
            TRY(apply_record(restorer, s, &record, step, why));
        }
        if (restorer->phase == BACKUP_WALLET) {
            return OK;
        }
        restorer->position = record.position;
        bytes += record.ciphertext.len;
        if (record.ciphertext.len > STORE_RECORD_BYTES && !is_wallet(record.key)) {
            release(restorer, &record);
        }
    }
    return OK;
}

RC backup_restorer_step(struct backup_restorer *restorer, struct store *s,
                        const struct backup_step *step, struct status *why) {
    if (restorer->phase == BACKUP_CHECKING) {
        return check_section(restorer, s, step, why);
    }
    ASSERT(restorer->phase == BACKUP_APPLYING);
    if (!backup_restorer_is_kept(restorer, s)) {
        return FAIL(why, UNAVAILABLE,
                    "this node had to drop its data, including the restored records");
    }
    return apply_section(restorer, s, step, why);
}

const struct backup_wallet *backup_restorer_wallet(const struct backup_restorer *restorer) {
    ASSERT(restorer->phase == BACKUP_WALLET);
    return &restorer->wallet;
}

void backup_restorer_resolve(struct backup_restorer *restorer, enum backup_resolution resolution) {
    struct backup_tally *tally = &restorer->tally;
    ASSERT(restorer->phase == BACKUP_WALLET);
    restorer->phase = BACKUP_APPLYING;
    restorer->may_merge_wallet = resolution == BACKUP_WALLET_MERGE;
    if (!restorer->may_merge_wallet) {
        count(&restorer->wallet.record,
              resolution == BACKUP_WALLET_RENAMED ? &tally->renamed_count : &tally->restored_count);
        restorer->position = restorer->wallet.record.position;
    }
}

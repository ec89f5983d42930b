/* SPDX-License-Identifier: Apache-2.0 */
/* Restores one half of a wallet without replacing a live wallet. The private key decides for both halves: if
 * another private key is live, both are stored under a conflict name (keys/wallets.h). */
#include <inttypes.h>

#include "base/log.h"
#include "base/secret.h"
#include "dispatch/checks.h"
#include "features/backup/restore.h"
#include "features/kv/kv.h"
#include "keys/wallets.h"

enum holding { HOLDS_NOTHING, HOLDS_SAME, HOLDS_OTHER };

/* Decrypts a staged record into the put that would restore it. */
static enum dispatch_outcome open_record(struct restore_task *task,
                                         const struct store_record *record, struct kv_put *out) {
    struct dispatch_call *call = &task->call;
    uint64_t expires_unix_ms = record->expires_unix_ms;
    uint64_t left_ms =
        expires_unix_ms > call->now_unix_ms ? expires_unix_ms - call->now_unix_ms : 1;
    const struct state_store_value value = { .ciphertext =
                                                 arena_take(call->arena, record->ciphertext.len),
                                             .ciphertext_len = record->ciphertext.len };
    if (value.ciphertext == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    memcpy(value.ciphertext, record->ciphertext.ptr, record->ciphertext.len);
    if (!dispatch_open_value(&task->worker, call, record->key, &value, &call->why)) {
        return DISPATCH_FAILED;
    }
    *out = (struct kv_put){ .key = record->key,
                            .value = dispatch_span(dispatch_plain(&value)),
                            .ttl_ms = expires_unix_ms == 0 ? 0 : left_ms,
                            .only_new = true,
                            .or_same = true };
    return DISPATCH_ANSWERED;
}

/* Compares the put with this node's value. If there is none and `creates` is set, a majority decides. */
static enum dispatch_outcome compare(struct restore_task *task, const struct kv_put *put,
                                     bool creates, enum holding *out) {
    struct dispatch_call *call = &task->call;
    const struct state_store_query query = { .app_id = task->caller.app_id,
                                             .key = put->key,
                                             .now_unix_ms = call->now_unix_ms,
                                             .ciphertext_bytes_max = SIZE_MAX };
    struct state_store_value value = { 0 };
    struct store_stamp stamp;
    struct rc rc = dispatch_get_one(&task->worker, call, &query, &value, &call->why);
    *out = HOLDS_NOTHING;
    if (rc.err == E_OK) {
        const struct span plain = dispatch_span(dispatch_plain(&value));
        bool is_same =
            plain.len == put->value.len && secret_equal(plain.ptr, put->value.ptr, plain.len);
        *out = is_same ? HOLDS_SAME : HOLDS_OTHER;
        return DISPATCH_ANSWERED;
    }
    if (rc.err != E_NOT_FOUND || !creates) {
        return rc.err == E_NOT_FOUND ? DISPATCH_ANSWERED : DISPATCH_FAILED;
    }
    enum dispatch_outcome outcome = kv_create(&task->worker, call, put, &stamp);
    bool is_taken = outcome == DISPATCH_FAILED && call->why.code == STATUS_ALREADY_EXISTS;
    *out = is_taken ? HOLDS_OTHER : HOLDS_SAME;
    return is_taken ? DISPATCH_ANSWERED : outcome;
}

/* A name that would get too long loses its first bytes, and equally many in both halves. */
static RC make_name(const struct kv_put *put, const struct kv_put *private_key,
                    struct restore_renamed *out) {
    uint8_t bytes[2 * STORE_KEY_BYTES_MAX];
    struct writer name = { bytes, 0, sizeof(bytes) };
    TRY(keys_wallet_conflict_name(put->key, private_key->value, &name));
    size_t growth = name.len - put->key.len;
    size_t cut = private_key->key.len + growth > STORE_KEY_BYTES_MAX ? growth : 0;
    size_t kept = strlen(RECORD_WALLET_PREFIX) + growth;
    memcpy(out->key, bytes, kept);
    memcpy(out->key + kept, bytes + kept + cut, name.len - kept - cut);
    out->key_len = name.len - cut;
    return OK;
}

static enum dispatch_outcome store_renamed(struct restore_job *job, const struct kv_put *put,
                                           const struct kv_put *private_key) {
    struct dispatch_call *call = &job->task.call;
    struct restore_renamed name = { .app_id = job->task.caller.app_id };
    struct kv_put renamed = *put;
    struct store_stamp stamp;
    struct rc rc = make_name(put, private_key, &name);
    if (rc.err != E_OK) {
        return dispatch_fail_internal(call, rc);
    }
    renamed.key = (struct span){ name.key, name.key_len };
    if (dispatch_put_one(&job->task.worker, call, &renamed, &stamp, &call->why)) {
        dispatch_note_written(call, &stamp);
    } else if (call->why.code != STATUS_ALREADY_EXISTS) { /* Then it was kept before. */
        return DISPATCH_FAILED;
    }
    LOG_LIMITED(WARN, "backup.restore",
                "app=%" PRIu64 " reason=\"another wallet is live; the backup's is kept "
                "under " KEYS_WALLET_CONFLICT_PREFIX "\"",
                name.app_id);
    if (job->renamed_count < RESTORE_RENAMED_COUNT_MAX) {
        job->renamed[job->renamed_count++] = name;
    }
    job->resolution = BACKUP_WALLET_RENAMED;
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome restore_wallet(struct restore_job *job) {
    const struct backup_wallet *wallet = backup_restorer_wallet(job->restorer);
    bool is_serving = job->claim.terms.app_id != 0;
    struct kv_put put = { 0 };
    struct kv_put private_key = { 0 };
    enum holding holding = HOLDS_NOTHING;
    DISPATCH_TRY(open_record(&job->task, &wallet->record, &put));
    DISPATCH_TRY(open_record(&job->task, &wallet->private_key, &private_key));
    DISPATCH_TRY(
        compare(&job->task, &private_key, is_serving && wallet->is_private_key_wanted, &holding));
    if (holding != HOLDS_OTHER && !span_equal(put.key, private_key.key)) {
        DISPATCH_TRY(compare(&job->task, &put, is_serving, &holding));
    }
    if (holding == HOLDS_OTHER) {
        return store_renamed(job, &put, &private_key);
    }
    job->resolution = holding == HOLDS_SAME ? BACKUP_WALLET_PRESENT : BACKUP_WALLET_MERGE;
    return DISPATCH_ANSWERED;
}

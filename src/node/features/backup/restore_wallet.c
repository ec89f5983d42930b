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
static enum service_outcome
open_record(struct restore_task *task, const struct store_record *record, struct service_put *out) {
    struct service_call *call = &task->call;
    uint64_t expires_unix_ms = record->expires_unix_ms;
    uint64_t left_ms =
        expires_unix_ms > call->now_unix_ms ? expires_unix_ms - call->now_unix_ms : 1;
    const struct service_kv_value value = { .ciphertext =
                                                arena_take(call->arena, record->ciphertext.len),
                                            .ciphertext_len = record->ciphertext.len };
    if (value.ciphertext == NULL) {
        return service_fail_internal(call, ERR(NOMEM));
    }
    memcpy(value.ciphertext, record->ciphertext.ptr, record->ciphertext.len);
    if (!service_open_value(&task->worker, call, record->key, &value, &call->why)) {
        return SERVICE_FAILED;
    }
    *out = (struct service_put){ .key = record->key,
                                 .value = service_span(service_plain(&value)),
                                 .ttl_ms = expires_unix_ms == 0 ? 0 : left_ms,
                                 .only_new = true,
                                 .or_same = true };
    return SERVICE_ANSWERED;
}

/* Compares the put with this node's value. If there is none and `creates` is set, a majority decides. */
static enum service_outcome compare(struct restore_task *task, const struct service_put *put,
                                    bool creates, enum holding *out) {
    struct service_call *call = &task->call;
    const struct service_kv_query query = { .app_id = task->caller.app_id,
                                            .key = put->key,
                                            .now_unix_ms = call->now_unix_ms,
                                            .ciphertext_bytes_max = SIZE_MAX };
    struct service_kv_value value = { 0 };
    struct store_stamp stamp;
    struct rc rc = service_get_one(&task->worker, call, &query, &value, &call->why);
    *out = HOLDS_NOTHING;
    if (rc.err == E_OK) {
        const struct span plain = service_span(service_plain(&value));
        bool is_same =
            plain.len == put->value.len && secret_equal(plain.ptr, put->value.ptr, plain.len);
        *out = is_same ? HOLDS_SAME : HOLDS_OTHER;
        return SERVICE_ANSWERED;
    }
    if (rc.err != E_NOT_FOUND || !creates) {
        return rc.err == E_NOT_FOUND ? SERVICE_ANSWERED : SERVICE_FAILED;
    }
    enum service_outcome outcome = service_create(&task->worker, call, put, &stamp);
    bool is_taken = outcome == SERVICE_FAILED && call->why.code == STATUS_ALREADY_EXISTS;
    *out = is_taken ? HOLDS_OTHER : HOLDS_SAME;
    return is_taken ? SERVICE_ANSWERED : outcome;
}

/* A name that would get too long loses its first bytes, and equally many in both halves. */
static RC make_name(const struct service_put *put, const struct service_put *private_key,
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

static enum service_outcome store_renamed(struct restore_job *job, const struct service_put *put,
                                          const struct service_put *private_key) {
    struct service_call *call = &job->task.call;
    struct restore_renamed name = { .app_id = job->task.caller.app_id };
    struct service_put renamed = *put;
    struct store_stamp stamp;
    struct rc rc = make_name(put, private_key, &name);
    if (rc.err != E_OK) {
        return service_fail_internal(call, rc);
    }
    renamed.key = (struct span){ name.key, name.key_len };
    if (service_put_one(&job->task.worker, call, &renamed, &stamp, &call->why)) {
        service_note_written(call, &stamp);
    } else if (call->why.code != STATUS_ALREADY_EXISTS) { /* Then it was kept before. */
        return SERVICE_FAILED;
    }
    LOG_LIMITED(WARN, "backup.restore",
                "app=%" PRIu64 " reason=\"another wallet is live; the backup's is kept "
                "under " KEYS_WALLET_CONFLICT_PREFIX "\"",
                name.app_id);
    if (job->renamed_count < RESTORE_RENAMED_COUNT_MAX) {
        job->renamed[job->renamed_count++] = name;
    }
    job->resolution = BACKUP_WALLET_RENAMED;
    return SERVICE_ANSWERED;
}

enum service_outcome restore_wallet(struct restore_job *job) {
    const struct backup_wallet *wallet = backup_restorer_wallet(job->restorer);
    bool is_serving = job->claim.terms.app_id != 0;
    struct service_put put = { 0 };
    struct service_put private_key = { 0 };
    enum holding holding = HOLDS_NOTHING;
    SERVICE_TRY(open_record(&job->task, &wallet->record, &put));
    SERVICE_TRY(open_record(&job->task, &wallet->private_key, &private_key));
    SERVICE_TRY(
        compare(&job->task, &private_key, is_serving && wallet->is_private_key_wanted, &holding));
    if (holding != HOLDS_OTHER && !span_equal(put.key, private_key.key)) {
        SERVICE_TRY(compare(&job->task, &put, is_serving, &holding));
    }
    if (holding == HOLDS_OTHER) {
        return store_renamed(job, &put, &private_key);
    }
    job->resolution = holding == HOLDS_SAME ? BACKUP_WALLET_PRESENT : BACKUP_WALLET_MERGE;
    return SERVICE_ANSWERED;
}

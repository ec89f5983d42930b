/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the texts that are signed to take and restore backups (backup_claim.h). */
#include "formats/backup_claim.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/hex.h"
#include "crypto/sha256.h"

#define SUBJECT_BYTES 384
#define SCOPE_BYTES 160

RC backup_terms_set_file(struct backup_terms *terms, const struct backup_header *header,
                         struct span end) {
    uint8_t bytes[BACKUP_HEADER_BYTES_MAX + BACKUP_HEAD_BYTES];
    struct writer w = { bytes, backup_header_write(header, bytes).len, sizeof(bytes) };
    memcpy(terms->id, header->id, sizeof(terms->id));
    TRY(write_span(&w, end));
    return sha256(writer_span(&w), terms->file);
}

static RC extend_hash(uint8_t hash[static SHA256_BYTES], struct span key) {
    uint8_t bytes[SHA256_BYTES + STORE_KEY_BYTES_MAX];
    struct writer w = { bytes, 0, sizeof(bytes) };
    TRY(write_span(&w, (struct span){ hash, SHA256_BYTES }));
    TRY(write_span(&w, key));
    return sha256(writer_span(&w), hash);
}

RC backup_terms_select(struct backup_terms *terms, const struct backup_wanted *wanted) {
    terms->app_id = wanted->app_id;
    terms->key_count = wanted->key_count;
    terms->has_prefix = wanted->prefix.len > 0;
    memset(terms->selection, 0, sizeof(terms->selection));
    TRY(extend_hash(terms->selection, wanted->prefix));
    for (size_t i = 0; i < wanted->key_count; i++) {
        TRY(extend_hash(terms->selection, wanted->keys[i]));
    }
    return OK;
}

RC backup_series_add(struct backup_series *series, const struct backup_header *header,
                     uint64_t unix_ms, uint64_t retention_ms, struct status *why) {
    struct backup_series next = *series;
    const char *reason = NULL;
    if (next.newest_unix_ms == 0) {
        memcpy(next.history, header->history, sizeof(next.history));
        next.oldest_unix_ms = unix_ms;
    }
    next.oldest_unix_ms = unix_ms < next.oldest_unix_ms ? unix_ms : next.oldest_unix_ms;
    next.newest_unix_ms = unix_ms > next.newest_unix_ms ? unix_ms : next.newest_unix_ms;
    if (header->version == BACKUP_VERSION_1) {
        reason = "it has format version 1, without timestamps";
    } else if (!span_equal((struct span){ next.history, BACKUP_HISTORY_STEM_BYTES },
                           (struct span){ header->history, BACKUP_HISTORY_STEM_BYTES })) {
        reason = "it is from another history of the cluster's data";
    } else if (next.newest_unix_ms - next.oldest_unix_ms > retention_ms) {
        reason = "they are further apart than TOMBSTONE_RETENTION_MS, so deleted keys could return";
    }
    if (reason != NULL) {
        status_set(
            why, STATUS_FAILED_PRECONDITION,
            "the backup cannot be merged with the other files of this restore: %s; leave one out",
            reason);
        return ERR(DENIED);
    }
    *series = next;
    return OK;
}

static void write_scope(const struct backup_terms *terms, char scope[static SCOPE_BYTES]) {
    char hex[HEX_TEXT_BYTES(BACKUP_HASH_BYTES)];
    if (terms->app_id == 0) {
        hex_encode((struct span){ terms->hold, sizeof(terms->hold) }, hex);
        char after[24] = "";
        if (terms->earlier_count > 0) {
            (void)snprintf(after, sizeof(after), ":after=%" PRIu32, terms->earlier_count);
        }
        (void)snprintf(scope, SCOPE_BYTES, "app=all:hold=%s%s%s", hex, after,
                       terms->has_more ? ":more=yes" : "");
    } else if (terms->key_count == 0 && !terms->has_prefix) {
        (void)snprintf(scope, SCOPE_BYTES, "app=%" PRIu64 ":keys=all", terms->app_id);
    } else {
        hex_encode((struct span){ terms->selection, sizeof(terms->selection) }, hex);
        (void)snprintf(scope, SCOPE_BYTES, "app=%" PRIu64 ":keys=%zu:prefixes=%d:selection=%s",
                       terms->app_id, terms->key_count, terms->has_prefix ? 1 : 0, hex);
    }
}

static void write_terms(const struct backup_terms *terms, char subject[static SUBJECT_BYTES]) {
    char file[HEX_TEXT_BYTES(BACKUP_HASH_BYTES)];
    char date[CLOCK_TEXT_BYTES];
    char scope[SCOPE_BYTES];
    hex_encode((struct span){ terms->file, sizeof(terms->file) }, file);
    (void)clock_text(terms->taken_unix_s, date);
    char *blank = strchr(date, ' ');
    if (blank != NULL) {
        *blank = 'T';
    }
    write_scope(terms, scope);
    int len = snprintf(subject, SUBJECT_BYTES,
                       ":taken=%s:apps=%" PRIu64 ":records=%" PRIu64
                       ":%s:salvage=%s:file=%s:nonce=%" PRIu64,
                       date, terms->app_count, terms->record_count, scope,
                       terms->is_salvage ? "yes" : "no", file, terms->nonce);
    ASSERT(len > 0 && len < SUBJECT_BYTES);
}

/* Writes what a claim names between the cluster and the expiry. */
static void write_subject(const struct backup_claim *claim, char subject[static SUBJECT_BYTES]) {
    char id[HEX_TEXT_BYTES(BACKUP_ID_BYTES)];
    switch (claim->right) {
    case BACKUP_TAKE:
        subject[0] = '\0';
        break;
    case BACKUP_RESTORE_1:
        hex_encode((struct span){ claim->terms.id, sizeof(claim->terms.id) }, id);
        (void)snprintf(subject, SUBJECT_BYTES, ":%s:%" PRIu64, id, claim->terms.app_id);
        break;
    case BACKUP_RESTORE:
        write_terms(&claim->terms, subject);
        break;
    }
}

const char *backup_claim_text(const struct backup_claim *claim,
                              char text[static BACKUP_CLAIM_BYTES]) {
    static const char *const names[] = { [BACKUP_TAKE] = "Backup:v1",
                                         [BACKUP_RESTORE_1] = "Restore:v1",
                                         [BACKUP_RESTORE] = "Restore:v2" };
    char registry[WALLET_TEXT_BYTES];
    char subject[SUBJECT_BYTES];
    write_subject(claim, subject);
    int len = snprintf(text, BACKUP_CLAIM_BYTES, "NovaKMS:%s:%" PRIu64 ":%s%s:%" PRIu64,
                       names[claim->right], claim->chain_id,
                       wallet_format(&claim->kms_registry, registry), subject, claim->until_unix_s);
    ASSERT(len > 0 && len < BACKUP_CLAIM_BYTES);
    return text;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Stores the takeover's bookkeeping as records in the cluster's own namespace, and computes the
 * data loss that the owner is asked to accept. */
#include "takeover/bookkeeping.h"

#include <stdio.h>

#include "auth_base/rules.h"
#include "crypto/sha256.h"

#define PREFIX "takeover"
#define MEMBER_PREFIX PREFIX "/"
#define NOTE_KEY PREFIX "/note"
/* Late 0.1.0 reads everything under MEMBER_PREFIX, so these keys are outside it. */
#define FINDINGS_KEY PREFIX "-findings"
#define ACCEPTED_KEY PREFIX "-accepted"
#define SETTLED_KEY PREFIX "-settled"
#define KEY_COUNT_MAX (TAKEOVER_MEMBER_COUNT_MAX + 4)
#define KEY_BYTES (sizeof(MEMBER_PREFIX) + WALLET_TEXT_BYTES)
#define KEEP_MS (UINT64_C(7) * 24 * 3600 * 1000)
#define ENTRY_BYTES                                                              \
    (64 + AUTH_URL_BYTES_MAX + AUTH_TEE_PUBKEY_BYTES_MAX + TAKEOVER_NOTE_BYTES + \
     TAKEOVER_FINDINGS_BYTES_MAX)

/* ---- Strings in entries: a two-byte length, then the bytes ---- */

static RC write_part(struct writer *w, struct span part) {
    TRY(write_u16(w, (uint16_t)part.len));
    return write_span(w, part);
}

static RC read_part(struct reader *r, size_t bytes_max, struct span *out) {
    uint16_t len = 0;
    TRY(read_u16(r, &len));
    ENSURE(len <= bytes_max, TOO_BIG);
    return read_span(r, len, out);
}

static RC read_text(struct reader *r, char *text, size_t bytes) {
    struct span part = SPAN_EMPTY;
    TRY(read_part(r, bytes - 1, &part));
    text[part.len] = '\0';
    return span_copy(part, (uint8_t *)text, bytes - 1);
}

/* ---- Entries ---- */

static RC write_entry(const struct takeover_member *member, struct writer *w) {
    const struct auth_instance *instance = &member->instance;
    TRY(write_u8(w, (uint8_t)member->phase));
    TRY(write_u64(w, instance->id));
    TRY(write_u64(w, member->record_count));
    TRY(write_span(w, wallet_span(&instance->wallet)));
    TRY(write_part(w, span_str(instance->url)));
    TRY(write_part(w, (struct span){ instance->tee_pubkey, instance->tee_pubkey_len }));
    TRY(write_part(w, span_str(member->note)));
    TRY(write_u8(w, member->is_current ? 1 : 0));
    TRY(write_u64(w, member->snapshot_bytes));
    return takeover_findings_write(&member->findings, w);
}

/* Late 0.1.0 wrote none of these fields, and called a node done without a snapshot. */
static RC read_snapshot_fields(struct reader *r, struct takeover_member *out) {
    uint8_t is_current = 0;
    if (r->len == 0) {
        out->phase = takeover_phase_is_over(out->phase) ? TAKEOVER_STOPPED : out->phase;
        return OK;
    }
    TRY(read_u8(r, &is_current));
    out->is_current = is_current != 0;
    TRY(read_u64(r, &out->snapshot_bytes));
    return takeover_findings_read(r, &out->findings);
}

static RC read_entry(struct span entry, struct takeover_member *out) {
    struct reader r = { entry.ptr, entry.len };
    struct auth_instance *instance = &out->instance;
    uint8_t phase = 0;
    struct span part = SPAN_EMPTY;
    *out = (struct takeover_member){ 0 };
    TRY(read_u8(&r, &phase));
    ENSURE(phase < TAKEOVER_PHASE_COUNT, MALFORMED);
    out->phase = phase;
    TRY(read_u64(&r, &instance->id));
    TRY(read_u64(&r, &out->record_count));
    TRY(read_span(&r, WALLET_BYTES, &part));
    memcpy(instance->wallet.bytes, part.ptr, WALLET_BYTES);
    TRY(read_text(&r, instance->url, sizeof(instance->url)));
    TRY(read_part(&r, sizeof(instance->tee_pubkey), &part));
    instance->tee_pubkey_len = part.len;
    TRY(span_copy(part, instance->tee_pubkey, sizeof(instance->tee_pubkey)));
    TRY(read_text(&r, out->note, sizeof(out->note)));
    return read_snapshot_fields(&r, out);
}

/* ---- The loss ---- */

/* Adds one part of the report to the totals and to the digest. member is NULL for the bookkeeping's own findings. */
static RC add_loss(const struct takeover_member *member, const struct takeover_findings *findings,
                   uint8_t digest[static SHA256_BYTES], struct takeover_loss *out) {
    uint8_t bytes[SHA256_BYTES + WALLET_BYTES + 1 + TAKEOVER_FINDINGS_BYTES_MAX];
    struct writer w = { bytes, 0, sizeof(bytes) };
    struct takeover_findings lost;
    uint64_t record_count = takeover_findings_losses(findings, &lost);
    bool is_lost = member != NULL && member->phase == TAKEOVER_LOST;
    if (record_count == 0 && !is_lost) {
        return OK;
    }
    out->record_count += record_count;
    out->node_count += is_lost ? 1 : 0;
    static const struct wallet none;
    const struct wallet *wallet = member == NULL ? &none : &member->instance.wallet;
    TRY(write_span(&w, (struct span){ digest, SHA256_BYTES }));
    TRY(write_span(&w, wallet_span(wallet)));
    TRY(write_u8(&w, is_lost ? 1 : 0));
    TRY(takeover_findings_write(&lost, &w));
    return sha256(writer_span(&w), digest);
}

static RC find_loss(struct takeover_bookkeeping *bookkeeping,
                    const uint8_t secret_hash[static KEYS_HASH_BYTES], struct span accepted) {
    struct takeover_loss *loss = &bookkeeping->loss;
    uint8_t digest[SHA256_BYTES];
    TRY(sha256((struct span){ secret_hash, KEYS_HASH_BYTES }, digest));
    for (size_t i = 0; i < bookkeeping->count; i++) {
        TRY(add_loss(&bookkeeping->at[i], &bookkeeping->at[i].findings, digest, loss));
    }
    TRY(add_loss(NULL, &bookkeeping->findings, digest, loss));
    memcpy(loss->id, digest, sizeof(loss->id));
    loss->is_accepted = span_equal(accepted, (struct span){ loss->id, sizeof(loss->id) });
    return OK;
}

/* ---- Reading ---- */

static RC list_keys(struct takeover_stored_records *stored_records, struct state_store_page *out) {
    const struct state_store_range range = { .app_id = AUTH_APP_ID_CLUSTER,
                                             .prefix = SPAN_LIT(PREFIX),
                                             .now_unix_ms = stored_records->now_unix_ms,
                                             .limit = KEY_COUNT_MAX + 1 };
    arena_reset(&stored_records->arena);
    return state_store_list(stored_records->shared->kv, &range, &stored_records->arena, out);
}

static RC read_one(struct span key, struct span value, struct takeover_bookkeeping *out) {
    if (span_equal(key, SPAN_LIT(NOTE_KEY))) {
        return span_copy(value, (uint8_t *)out->note, sizeof(out->note) - 1);
    }
    if (span_equal(key, SPAN_LIT(FINDINGS_KEY))) {
        return takeover_findings_read(&(struct reader){ value.ptr, value.len }, &out->findings);
    }
    out->is_settled = out->is_settled || span_equal(key, SPAN_LIT(SETTLED_KEY));
    if (!span_has_prefix(key, SPAN_LIT(MEMBER_PREFIX))) {
        return OK;
    }
    ENSURE(out->count < TAKEOVER_MEMBER_COUNT_MAX, TOO_BIG);
    TRY(read_entry(value, &out->at[out->count]));
    out->count++;
    return OK;
}

RC takeover_bookkeeping_read(struct takeover_stored_records *stored_records,
                             const uint8_t secret_hash[static KEYS_HASH_BYTES],
                             struct takeover_bookkeeping *out) {
    struct state_store_page page;
    struct span accepted = SPAN_EMPTY;
    memset(out, 0, sizeof(*out));
    TRY(list_keys(stored_records, &page));
    for (uint32_t i = 0; i < page.count; i++) {
        const struct span key = { page.entries[i].key, page.entries[i].key_len };
        struct span value = SPAN_EMPTY;
        TRY(takeover_stored_records_get(stored_records, AUTH_APP_ID_CLUSTER, key, &value));
        TRY(read_one(key, value, out));
        accepted = span_equal(key, SPAN_LIT(ACCEPTED_KEY)) ? value : accepted;
    }
    return find_loss(out, secret_hash, accepted);
}

bool takeover_bookkeeping_is_settled(const struct takeover_stored_records *stored_records) {
    return state_store_holds(stored_records->shared->kv, AUTH_APP_ID_CLUSTER, SPAN_LIT(SETTLED_KEY),
                             stored_records->now_unix_ms);
}

/* ---- Writing ---- */

/* An empty value deletes the key. */
static RC update(struct takeover_stored_records *stored_records, struct span key, struct span value,
                 struct status *why) {
    const struct takeover_write write = { .app_id = AUTH_APP_ID_CLUSTER,
                                          .key = key,
                                          .value = value };
    struct span stored = SPAN_EMPTY;
    arena_reset(&stored_records->arena);
    struct rc rc = takeover_stored_records_get(stored_records, write.app_id, key, &stored);
    if ((rc.err == E_OK || rc.err == E_NOT_FOUND) && span_equal(stored, value)) {
        return OK;
    }
    return value.len == 0 ? takeover_stored_records_delete(stored_records, write.app_id, key)
                          : takeover_stored_records_put(stored_records, &write, why);
}

static struct span member_key(const struct wallet *wallet, char key[static KEY_BYTES]) {
    char text[WALLET_TEXT_BYTES];
    (void)snprintf(key, KEY_BYTES, MEMBER_PREFIX "%s", wallet_format(wallet, text));
    return span_str(key);
}

RC takeover_bookkeeping_write(struct takeover_stored_records *stored_records,
                              const struct takeover_member *member, struct status *why) {
    char key[KEY_BYTES];
    uint8_t entry[ENTRY_BYTES];
    struct writer w = { entry, 0, sizeof(entry) };
    TRY(write_entry(member, &w));
    return update(stored_records, member_key(&member->instance.wallet, key), writer_span(&w), why);
}

RC takeover_bookkeeping_remove(struct takeover_stored_records *stored_records,
                               const struct wallet *wallet) {
    char key[KEY_BYTES];
    struct status why;
    return update(stored_records, member_key(wallet, key), SPAN_EMPTY, &why);
}

RC takeover_bookkeeping_note(struct takeover_stored_records *stored_records, const char *note,
                             struct status *why) {
    return update(stored_records, SPAN_LIT(NOTE_KEY), span_str(note), why);
}

RC takeover_bookkeeping_findings(struct takeover_stored_records *stored_records,
                                 const struct takeover_findings *findings, struct status *why) {
    uint8_t bytes[TAKEOVER_FINDINGS_BYTES_MAX];
    struct writer w = { bytes, 0, sizeof(bytes) };
    TRY(takeover_findings_write(findings, &w));
    return update(stored_records, SPAN_LIT(FINDINGS_KEY), writer_span(&w), why);
}

RC takeover_bookkeeping_accept(struct takeover_stored_records *stored_records,
                               const uint8_t id[static TAKEOVER_LOSS_ID_BYTES],
                               struct status *why) {
    return update(stored_records, SPAN_LIT(ACCEPTED_KEY),
                  (struct span){ id, TAKEOVER_LOSS_ID_BYTES }, why);
}

RC takeover_bookkeeping_settle(struct takeover_stored_records *stored_records, struct status *why) {
    struct state_store_page page;
    struct takeover_write write = { .app_id = AUTH_APP_ID_CLUSTER,
                                    .key = SPAN_LIT(SETTLED_KEY),
                                    .value = SPAN_LIT("1"),
                                    .ttl_ms = KEEP_MS };
    TRY(list_keys(stored_records, &page));
    TRY(takeover_stored_records_put(stored_records, &write, why));
    for (uint32_t i = 0; i < page.count; i++) {
        write.key = (struct span){ page.entries[i].key, page.entries[i].key_len };
        TRY(takeover_stored_records_get(stored_records, write.app_id, write.key, &write.value));
        TRY(takeover_stored_records_put(stored_records, &write, why));
    }
    return OK;
}

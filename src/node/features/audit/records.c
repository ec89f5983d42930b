/* SPDX-License-Identifier: Apache-2.0 */
/* Names, lists and reads the records of the audit log, and derives its keys (records.h). */
#include "features/audit/records.h"

#include "keys/generations.h"
#include "state/own_records.h"

/* ---- Keys of records ---- */

static RC write_key(struct writer *w, const struct audit_head *head, uint64_t first_unix_ms) {
    TRY(write_u64(w, head->app_id));
    TRY(write_u8(w, head->lane));
    TRY(write_u64(w, first_unix_ms));
    TRY(write_span(w, (struct span){ head->chain, sizeof(head->chain) }));
    return write_u64(w, head->first);
}

struct audit_key audit_key_of(const struct audit_head *head, uint64_t first_unix_ms) {
    struct audit_key key = { 0 };
    struct writer w = { key.bytes, 0, sizeof(key.bytes) };
    struct rc rc = write_key(&w, head, first_unix_ms);
    ASSERT(rc.err == E_OK);
    return key;
}

RC audit_key_read_head(const struct audit_key *key, struct audit_head *out) {
    struct reader r = { key->bytes, sizeof(key->bytes) };
    struct span chain = SPAN_EMPTY;
    uint64_t first_unix_ms = 0;
    *out = (struct audit_head){ 0 };
    TRY(read_u64(&r, &out->app_id));
    TRY(read_u8(&r, &out->lane));
    TRY(read_u64(&r, &first_unix_ms));
    TRY(read_span(&r, sizeof(out->chain), &chain));
    TRY(span_copy(chain, out->chain, sizeof(out->chain)));
    return read_u64(&r, &out->first);
}

/* ---- Listing ---- */

static RC describe(const struct store_record *record, struct audit_listed *out) {
    struct reader r = { record->key.ptr, record->key.len };
    ENSURE(record->key.len == AUDIT_KEY_BYTES, MALFORMED);
    memcpy(out->key.bytes, record->key.ptr, AUDIT_KEY_BYTES);
    out->written_unix_ms = store_stamp_unix_ms(&record->stamp);
    out->position = record->position;
    out->bytes = STORE_RECORD_BYTES + record->key.len + record->ciphertext.len;
    TRY(read_u64(&r, &out->app_id));
    TRY(read_u8(&r, &out->lane));
    return read_u64(&r, &out->first_unix_ms);
}

static void list_step(struct audit_walk *walk) {
    struct store_record records[STATE_STORE_LIST_STEP];
    struct store_page page = { 0 };
    const struct span after = audit_key_span(&walk->after);
    const struct store_range range = { .app_id = STORE_AUDIT_ID,
                                       .prefix = walk->prefix,
                                       .after = span_is_zero(after) ? SPAN_EMPTY : after,
                                       .now_unix_ms = walk->now_unix_ms,
                                       .limit = STATE_STORE_LIST_STEP };
    walk->idx = 0;
    walk->count = 0;
    struct rc rc = store_list(state_store_lock(walk->kv), &range, records, &page);
    for (size_t i = 0; rc.err == E_OK && i < page.count; i++) {
        walk->count += describe(&records[i], &walk->listed[walk->count]).err == E_OK ? 1 : 0;
    }
    walk->is_last = rc.err != E_OK || !page.more || page.next_after.len != AUDIT_KEY_BYTES;
    if (!walk->is_last) {
        memcpy(walk->after.bytes, page.next_after.ptr, AUDIT_KEY_BYTES);
    }
    state_store_unlock(walk->kv, false);
}

const struct audit_listed *audit_walk_next(struct audit_walk *walk) {
    while (walk->idx == walk->count && !walk->is_last) {
        list_step(walk);
    }
    return walk->idx < walk->count ? &walk->listed[walk->idx++] : NULL;
}

/* ---- Cryptography ---- */

RC audit_keys_init(struct audit_keys *keys, const struct state_shared *shared,
                   const uint8_t root[static KEYS_HASH_BYTES]) {
    uint8_t hash[KEYS_HASH_BYTES] = { 0 };
    AUTO(kdf_app_close) struct kdf_app zero = { 0 };
    *keys = (struct audit_keys){ .shared = shared,
                                 .generation = keys_generation_newest(shared->keys, root) };
    memcpy(keys->root, root, sizeof(keys->root));
    TRY(state_own_key(shared->keys, root, STORE_AUDIT_ID, &keys->data_key));
    ENSURE(keys_generation_hash(shared->keys, root, keys->generation, hash), NOT_FOUND);
    TRY(keys_ring_derive(shared->keys, hash, 0, &zero));
    return named_key_derive_signer(&zero, keys->generation, &keys->signer);
}

void audit_keys_close(struct audit_keys *keys) {
    xaes_key_close(&keys->data_key);
    named_key_close(&keys->signer);
}

RC audit_keys_sign(const struct audit_keys *keys, struct span text, struct eth_signature *out) {
    uint8_t digest[KECCAK256_BYTES];
    size_t len = 0;
    eth_hash_message(text, digest);
    TRY(named_key_sign(&keys->signer, (struct span){ digest, sizeof(digest) }, true, out->bytes,
                       &len));
    uint8_t *v = &out->bytes[ETH_SIGNATURE_BYTES - 1];
    *v = (uint8_t)(*v + ETH_V_BASE);
    return OK;
}

RC audit_record_read(const struct audit_keys *keys, const struct audit_key *key,
                     uint64_t now_unix_ms, struct arena *arena, struct audit_segment *out) {
    const struct stored_value seal = { &keys->data_key, STORE_AUDIT_ID, audit_key_span(key) };
    struct span plain = SPAN_EMPTY;
    *out = (struct audit_segment){ 0 };
    TRY(state_own_read(keys->shared->kv, &seal, now_unix_ms, arena, &plain));
    struct reader r = { plain.ptr, plain.len };
    return audit_segment_read(&r, out);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The last step of a takeover: chooses one version of each staged key and writes it to the
 * application's namespace. */
#include "takeover/settle.h"

#include "crypto/eth.h"
#include "keys/wallets.h"
#include "takeover/bookkeeping.h"
#include "takeover/stage.h"

#define PRIVATE_KEY_SUFFIX "/private_key"
#define ADDRESS_SUFFIX "/address"

struct settling {
    struct takeover_stored_records *stored_records;
    bool is_review;
    uint64_t app_id;
    struct takeover_settled *out;
    struct status *why;
};

/* A live version, decrypted. */
struct value {
    const struct takeover_record *record;
    struct span plain;
};

/* Returns the remaining lifetime. A lifetime above the store's limit becomes unlimited. */
static uint64_t ttl_left_ms(const struct takeover_record *record, uint64_t now_unix_ms) {
    uint64_t until_unix_ms = record->updated_unix_ms + record->ttl_ms;
    if (record->ttl_ms == 0 || record->ttl_ms > STORE_TTL_MS_MAX) {
        return 0;
    }
    uint64_t left_ms = until_unix_ms > now_unix_ms ? until_unix_ms - now_unix_ms : 1;
    return left_ms < record->ttl_ms ? left_ms : record->ttl_ms;
}

static RC put(const struct settling *s, struct span key, const struct value *value) {
    const struct takeover_write write = { .app_id = s->app_id,
                                          .key = key,
                                          .value = value->plain,
                                          .ttl_ms = ttl_left_ms(value->record,
                                                                s->stored_records->now_unix_ms),
                                          .is_first = true };
    /* If another node has settled meanwhile, it may have deleted some of this key's versions. */
    if (s->is_review || takeover_bookkeeping_is_settled(s->stored_records)) {
        return OK;
    }
    struct rc rc = takeover_stored_records_put(s->stored_records, &write, s->why);
    s->out->record_count += rc.err == E_OK ? 1 : 0;
    return rc.err == E_EXISTS ? OK : rc; /* An earlier attempt or another node has written it. */
}

/* NOT_FOUND: the version holds no value, or cannot be migrated. Only late 0.1.0 staged the latter. */
static RC open_value(const struct settling *s, const struct takeover_record *record,
                     struct value *out) {
    enum takeover_reason reason = TAKEOVER_MALFORMED;
    ENSURE(!record->is_deleted && !takeover_record_is_gone(record, s->stored_records->now_unix_ms),
           NOT_FOUND);
    out->record = record;
    struct rc rc = takeover_stage_open(s->stored_records, s->app_id, record, &out->plain, &reason);
    if (rc.err == E_INVALID) {
        takeover_findings_add(&s->out->findings, s->app_id, reason);
        return ERR(NOT_FOUND);
    }
    return rc;
}

/* Returns true if an old node forgot the key between the two writes. Their version vectors are then unrelated. */
static bool was_dropped_between(const struct takeover_versions *versions,
                                const struct takeover_record *first,
                                const struct takeover_record *second) {
    for (size_t i = 0; i < versions->count; i++) {
        const struct takeover_record *dropped = &versions->at[i];
        if (dropped->is_dropped && first->updated_unix_ms <= dropped->updated_unix_ms &&
            dropped->updated_unix_ms < second->updated_unix_ms) {
            return true;
        }
    }
    return false;
}

static bool is_replaced(const struct settling *s, const struct takeover_versions *versions,
                        const struct takeover_record *version, bool only_by_delete) {
    for (size_t i = 0; i < versions->count; i++) {
        const struct takeover_record *rival = &versions->at[i];
        if ((rival->is_deleted || !only_by_delete) &&
            takeover_record_replaces(rival, version, s->stored_records->now_unix_ms) &&
            !was_dropped_between(versions, rival, version)) {
            return true;
        }
    }
    return false;
}

/* ---- Ordinary keys ---- */

static RC settle_ordinary(const struct settling *s, const struct takeover_versions *versions) {
    size_t best_idx = SIZE_MAX;
    struct value value = { 0 };
    for (size_t i = 0; i < versions->count; i++) {
        const struct takeover_record *record = &versions->at[i];
        if (!is_replaced(s, versions, record, false) &&
            (best_idx == SIZE_MAX || takeover_record_is_later(record, &versions->at[best_idx]))) {
            best_idx = i;
        }
    }
    ASSERT(best_idx < versions->count); /* "Replaces" has no cycles. */
    const struct takeover_record *best = &versions->at[best_idx];
    struct rc rc = open_value(s, best, &value);
    return rc.err == E_OK ? put(s, best->key, &value) : rc.err == E_NOT_FOUND ? OK : rc;
}

/* ---- Wallets ---- */

/* The different values of a wallet key that no delete has removed. The oldest is first. */
struct values {
    size_t count;
    struct value *at;
};

static void add_value(struct values *values, struct value value) {
    size_t idx = 0;
    while (idx < values->count && !span_equal(values->at[idx].plain, value.plain)) {
        idx++;
    }
    if (idx == values->count) {
        values->at[values->count++] = value;
    } else if (takeover_record_is_later(values->at[idx].record, value.record)) {
        values->at[idx] = value;
    }
    if (takeover_record_is_later(values->at[0].record, value.record)) {
        values->at[idx] = values->at[0];
        values->at[0] = value;
    }
}

static RC read_values(const struct settling *s, const struct takeover_versions *versions,
                      struct values *out) {
    *out = (struct values){ .at = arena_take(&s->stored_records->arena,
                                             (versions->count + 1) * sizeof(*out->at)) };
    ENSURE(out->at != NULL, NOMEM);
    for (size_t i = 0; i < versions->count; i++) {
        struct value value = { 0 };
        struct rc rc = is_replaced(s, versions, &versions->at[i], true)
                           ? ERR(NOT_FOUND)
                           : open_value(s, &versions->at[i], &value);
        if (rc.err != E_NOT_FOUND) {
            TRY(rc);
            add_value(out, value);
        }
    }
    return OK;
}

/* Returns the name of the wallet's other half, in the arena. INVALID: key does not end with suffix. */
static RC other_half(const struct settling *s, struct span key, struct span suffix,
                     struct span other_suffix, struct span *out) {
    ENSURE(key.len >= suffix.len, INVALID);
    const struct span stem = { key.ptr, key.len - suffix.len };
    ENSURE(span_equal((struct span){ key.ptr + stem.len, suffix.len }, suffix), INVALID);
    const size_t bytes = stem.len + other_suffix.len;
    struct writer name = { arena_take(&s->stored_records->arena, bytes), 0, bytes };
    ENSURE(name.ptr != NULL, NOMEM);
    TRY(write_span(&name, stem));
    TRY(write_span(&name, other_suffix));
    *out = writer_span(&name);
    return OK;
}

/* INVALID: the value is not a private key. */
static RC address_of(const struct value *private_key, struct wallet *out) {
    const struct secret key = { (uint8_t *)(uintptr_t)private_key->plain.ptr,
                                private_key->plain.len };
    return eth_wallet_of_key(&key, out);
}

/* TOO_BIG: the conflict name would be too long. */
static RC put_conflict(const struct settling *s, struct span key, const struct value *loser,
                       struct span plain) {
    uint8_t bytes[STORE_KEY_BYTES_MAX];
    struct writer name = { bytes, 0, sizeof(bytes) };
    TRY(keys_wallet_conflict_name(key, loser->plain, &name));
    return put(s, writer_span(&name), &(struct value){ loser->record, plain });
}

/* Keeps a losing value. A private key gets its address beside it. */
static RC keep_loser(const struct settling *s, const struct value *loser) {
    const struct span key = loser->record->key;
    struct span address_key = SPAN_EMPTY;
    struct wallet address;
    char text[WALLET_TEXT_BYTES];
    struct rc rc = put_conflict(s, key, loser, loser->plain);
    if (rc.err == E_TOO_BIG) {
        takeover_findings_add(&s->out->findings, s->app_id, TAKEOVER_KEY_LENGTH);
        return OK;
    }
    TRY(rc);
    takeover_findings_add(&s->out->findings, s->app_id, TAKEOVER_WALLET_CONFLICT);
    rc = other_half(s, key, SPAN_LIT(PRIVATE_KEY_SUFFIX), SPAN_LIT(ADDRESS_SUFFIX), &address_key);
    rc = rc.err == E_OK ? address_of(loser, &address) : rc;
    if (rc.err != E_OK) {
        return rc.err == E_INVALID ? OK : rc;
    }
    return put_conflict(s, address_key, loser, span_str(wallet_format(&address, text)));
}

/* Writes the address of the private key that stays, whichever address is the oldest. INVALID: this is not the
 * address of a wallet that has a private key. */
static RC settle_address(const struct settling *s, const struct values *addresses) {
    const struct span key = addresses->at[0].record->key;
    struct takeover_settled ignored = { 0 }; /* The private key's findings are counted once. */
    struct settling reading = *s;
    struct span private_name = SPAN_EMPTY;
    struct takeover_versions versions;
    struct values keys;
    struct wallet address;
    char text[WALLET_TEXT_BYTES];
    reading.out = &ignored;
    TRY(other_half(s, key, SPAN_LIT(ADDRESS_SUFFIX), SPAN_LIT(PRIVATE_KEY_SUFFIX), &private_name));
    TRY(takeover_stage_find(s->stored_records, s->app_id, private_name, &versions));
    TRY(read_values(&reading, &versions, &keys));
    ENSURE(keys.count > 0, INVALID);
    TRY(address_of(&keys.at[0], &address));
    for (size_t i = 0; i < addresses->count; i++) {
        struct wallet stored;
        if (wallet_parse(addresses->at[i].plain, &stored).err == E_OK &&
            wallet_equal(&stored, &address)) {
            return put(s, key, &addresses->at[i]); /* As the application spelled it. */
        }
    }
    return put(s, key,
               &(struct value){ keys.at[0].record, span_str(wallet_format(&address, text)) });
}

static RC settle_wallet(const struct settling *s, const struct takeover_versions *versions) {
    struct values values;
    TRY(read_values(s, versions, &values));
    if (values.count == 0) {
        return OK;
    }
    struct rc rc = settle_address(s, &values);
    if (rc.err != E_INVALID) {
        return rc;
    }
    TRY(put(s, values.at[0].record->key, &values.at[0]));
    for (size_t i = 1; i < values.count; i++) {
        TRY(keep_loser(s, &values.at[i]));
    }
    return OK;
}

/* ---- All keys ---- */

static RC settle_cb(void *ctx, const struct takeover_versions *versions) {
    struct settling *s = ctx;
    s->app_id = versions->app_id;
    return span_has_prefix(versions->at[0].key, SPAN_LIT(RECORD_WALLET_PREFIX))
               ? settle_wallet(s, versions)
               : settle_ordinary(s, versions);
}

RC takeover_review(struct takeover_stored_records *stored_records, struct takeover_findings *out) {
    struct takeover_settled settled = { 0 };
    struct settling s = { .stored_records = stored_records, .is_review = true, .out = &settled };
    TRY(takeover_stage_walk(stored_records, &s, settle_cb));
    *out = settled.findings;
    return OK;
}

RC takeover_settle(struct takeover_stored_records *stored_records, struct takeover_settled *out,
                   struct status *why) {
    struct settling s = { .stored_records = stored_records, .out = out, .why = why };
    *out = (struct takeover_settled){ 0 };
    return takeover_stage_walk(stored_records, &s, settle_cb);
}

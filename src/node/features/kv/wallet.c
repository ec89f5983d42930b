/* SPDX-License-Identifier: Apache-2.0 */
/* The rules for wallets, and the reads that they need. The platform's runtime stores a wallet under two
 * keys, NAME/private_key (32 bytes) and NAME/address (text), in two calls. It may stop between them, and
 * older releases could mix the halves of two wallets. The private key is therefore the truth: the address
 * is checked against it when written, and derived from it when read. */
#include <inttypes.h>

#include "base/log.h"
#include "crypto/eth.h"
#include "dispatch/checks.h"
#include "features/kv/kv.h"

#define ADDRESS_SUFFIX "/address"
#define KEY_SUFFIX "/private_key"

static enum dispatch_outcome read_local(struct dispatch_worker *worker, struct dispatch_call *call,
                                        struct span key, struct dispatch_value *out) {
    struct state_store_query query = {
        .app_id = call->caller->app_id,
        .key = key,
        .now_unix_ms = call->now_unix_ms,
        .ciphertext_bytes_max = SIZE_MAX,
    };
    if (!call->may_miss) {
        query.shown = call->shown;
    }
    struct state_store_value value = { 0 };
    struct rc rc = dispatch_get_one(worker, call, &query, &value, &call->why);
    *out = (struct dispatch_value){ .is_found = rc.err == E_OK,
                                    .stamp = value.stamp,
                                    .expires_unix_ms = value.expires_unix_ms };
    if (out->is_found) {
        out->plain = dispatch_span(dispatch_plain(&value));
    }
    if (rc.err == E_AGAIN) {
        return DISPATCH_WAITS;
    }
    return out->is_found || rc.err == E_NOT_FOUND ? DISPATCH_ANSWERED : DISPATCH_FAILED;
}

static enum dispatch_outcome read_stored(struct dispatch_worker *worker, struct dispatch_call *call,
                                         struct span key, enum kv_freshness freshness,
                                         struct dispatch_value *out) {
    if (freshness != KV_READ_LATEST) {
        DISPATCH_TRY(read_local(worker, call, key, out));
        if (out->is_found || freshness == KV_READ_LOCAL) {
            return DISPATCH_ANSWERED;
        }
        if (dispatch_is_mixed_release(worker, call)) {
            DISPATCH_TRY(kv_settle_absence(worker, call, key));
            return read_local(worker, call, key, out);
        }
    }
    bool is_written = false;
    return dispatch_agree(worker, call,
                          &(struct consensus_call){ .kind = CONSENSUS_GET, .key = key }, out,
                          &is_written);
}

/* A wallet's private key, and the address that follows from it. */
struct owner {
    struct dispatch_value key;
    bool is_valid; /* The key is stored, and is a secp256k1 private key. */
    struct wallet address;
};

static bool is_address(struct span key) {
    const struct span suffix = SPAN_LIT(ADDRESS_SUFFIX);
    return kv_is_wallet(key) && key.len - suffix.len + strlen(KEY_SUFFIX) <= STORE_KEY_BYTES_MAX &&
           span_equal((struct span){ key.ptr + key.len - suffix.len, suffix.len }, suffix);
}

static enum dispatch_outcome read_owner(struct dispatch_worker *worker, struct dispatch_call *call,
                                        struct span address_key, enum kv_freshness freshness,
                                        struct owner *out) {
    uint8_t name[STORE_KEY_BYTES_MAX];
    const struct span suffix = SPAN_LIT(KEY_SUFFIX);
    size_t stem_len = address_key.len - strlen(ADDRESS_SUFFIX);
    memcpy(name, address_key.ptr, stem_len);
    memcpy(name + stem_len, suffix.ptr, suffix.len);
    DISPATCH_TRY(read_stored(worker, call, (struct span){ name, stem_len + suffix.len }, freshness,
                             &out->key));
    const struct secret key = { dispatch_bytes(out->key.plain).data, out->key.plain.len };
    struct rc rc = out->key.is_found ? eth_wallet_of_key(&key, &out->address) : ERR(INVALID);
    out->is_valid = rc.err == E_OK;
    return out->is_valid || rc.err == E_INVALID ? DISPATCH_ANSWERED
                                                : dispatch_fail_internal(call, rc);
}

static bool belongs_to(const struct owner *owner, struct span text) {
    struct wallet address;
    return wallet_parse(text, &address).err == E_OK && wallet_equal(&address, &owner->address);
}

/* Replaces a missing or wrong address. A wrong one keeps its version, so that it can be deleted. */
static enum dispatch_outcome derive_address(struct dispatch_call *call, const struct owner *owner,
                                            struct dispatch_value *address) {
    char *text = arena_take(call->arena, WALLET_TEXT_BYTES);
    if (text == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    if (address->is_found) {
        /* Event service.wallet_mismatch: A stored wallet address does not belong to its private key. */
        LOG_LIMITED(WARN, "service.wallet_mismatch",
                    "app=%" PRIu64 " reason=\"a stored address does not belong to its private key; "
                    "returning the key's address\"",
                    call->caller->app_id);
    } else {
        *address = owner->key;
    }
    address->plain = span_str(wallet_format(&owner->address, text));
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome kv_read(struct dispatch_worker *worker, struct dispatch_call *call,
                              struct span key, enum kv_freshness freshness,
                              struct dispatch_value *out) {
    if (!is_address(key)) {
        return read_stored(worker, call, key, freshness, out);
    }
    /* If this node has either half of the wallet, it needs no majority. */
    enum kv_freshness least = freshness == KV_READ_LATEST ? freshness : KV_READ_LOCAL;
    struct owner owner = { 0 };
    DISPATCH_TRY(read_owner(worker, call, key, least, &owner));
    DISPATCH_TRY(read_stored(worker, call, key, owner.is_valid ? least : freshness, out));
    if (!owner.is_valid && !out->is_found) {
        DISPATCH_TRY(read_owner(worker, call, key, freshness, &owner));
    }
    if (!owner.is_valid || (out->is_found && belongs_to(&owner, out->plain))) {
        return DISPATCH_ANSWERED;
    }
    return derive_address(call, &owner, out);
}

enum dispatch_outcome kv_guard_wallet(struct dispatch_worker *worker, struct dispatch_call *call,
                                      struct kv_put *put) {
    if (!kv_is_wallet(put->key)) {
        return DISPATCH_ANSWERED;
    }
    /* A caller that did not ask for create-only may store the same value again. */
    put->or_same = put->or_same || !put->only_new;
    put->only_new = true;
    if (!is_address(put->key) || dispatch_agreement_is_write(call->agreements)) {
        return DISPATCH_ANSWERED;
    }
    struct owner owner = { 0 };
    bool is_mixed = dispatch_is_mixed_release(worker, call);
    DISPATCH_TRY(read_owner(worker, call, put->key,
                            is_mixed ? KV_READ_SURE_ABSENCE : KV_READ_LATEST, &owner));
    if (owner.is_valid && !belongs_to(&owner, put->value)) {
        call->version = owner.key.version;
        status_set(&call->why, STATUS_ALREADY_EXISTS,
                   "value: the wallet's stored private key has another address; read that address");
        return DISPATCH_FAILED;
    }
    return DISPATCH_ANSWERED;
}

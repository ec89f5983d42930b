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

static enum service_outcome read_local(struct service_worker *worker, struct service_call *call,
                                       struct span key, struct service_value *out) {
    struct service_kv_query query = {
        .app_id = call->caller->app_id,
        .key = key,
        .now_unix_ms = call->now_unix_ms,
        .ciphertext_bytes_max = SIZE_MAX,
    };
    if (!call->may_miss) {
        query.shown = call->shown;
    }
    struct service_kv_value value = { 0 };
    struct rc rc = service_get_one(worker, call, &query, &value, &call->why);
    *out = (struct service_value){ .is_found = rc.err == E_OK,
                                   .stamp = value.stamp,
                                   .expires_unix_ms = value.expires_unix_ms };
    if (out->is_found) {
        out->plain = service_span(service_plain(&value));
    }
    if (rc.err == E_AGAIN) {
        return SERVICE_WAITS;
    }
    return out->is_found || rc.err == E_NOT_FOUND ? SERVICE_ANSWERED : SERVICE_FAILED;
}

static enum service_outcome read_stored(struct service_worker *worker, struct service_call *call,
                                        struct span key, enum service_freshness freshness,
                                        struct service_value *out) {
    if (freshness != SERVICE_READ_LATEST) {
        SERVICE_TRY(read_local(worker, call, key, out));
        if (out->is_found || freshness == SERVICE_READ_LOCAL) {
            return SERVICE_ANSWERED;
        }
        if (service_is_mixed_release(worker, call)) {
            SERVICE_TRY(service_settle_absence(worker, call, key));
            return read_local(worker, call, key, out);
        }
    }
    bool is_written = false;
    return service_agree(worker, call,
                         &(struct consensus_call){ .kind = CONSENSUS_GET, .key = key }, out,
                         &is_written);
}

/* A wallet's private key, and the address that follows from it. */
struct owner {
    struct service_value key;
    bool is_valid; /* The key is stored, and is a secp256k1 private key. */
    struct wallet address;
};

static bool is_address(struct span key) {
    const struct span suffix = SPAN_LIT(ADDRESS_SUFFIX);
    return service_is_wallet(key) &&
           key.len - suffix.len + strlen(KEY_SUFFIX) <= STORE_KEY_BYTES_MAX &&
           span_equal((struct span){ key.ptr + key.len - suffix.len, suffix.len }, suffix);
}

static enum service_outcome read_owner(struct service_worker *worker, struct service_call *call,
                                       struct span address_key, enum service_freshness freshness,
                                       struct owner *out) {
    uint8_t name[STORE_KEY_BYTES_MAX];
    const struct span suffix = SPAN_LIT(KEY_SUFFIX);
    size_t stem_len = address_key.len - strlen(ADDRESS_SUFFIX);
    memcpy(name, address_key.ptr, stem_len);
    memcpy(name + stem_len, suffix.ptr, suffix.len);
    SERVICE_TRY(read_stored(worker, call, (struct span){ name, stem_len + suffix.len }, freshness,
                            &out->key));
    const struct secret key = { service_bytes(out->key.plain).data, out->key.plain.len };
    struct rc rc = out->key.is_found ? eth_wallet_of_key(&key, &out->address) : ERR(INVALID);
    out->is_valid = rc.err == E_OK;
    return out->is_valid || rc.err == E_INVALID ? SERVICE_ANSWERED
                                                : service_fail_internal(call, rc);
}

static bool belongs_to(const struct owner *owner, struct span text) {
    struct wallet address;
    return wallet_parse(text, &address).err == E_OK && wallet_equal(&address, &owner->address);
}

/* Replaces a missing or wrong address. A wrong one keeps its version, so that it can be deleted. */
static enum service_outcome derive_address(struct service_call *call, const struct owner *owner,
                                           struct service_value *address) {
    char *text = arena_take(call->arena, WALLET_TEXT_BYTES);
    if (text == NULL) {
        return service_fail_internal(call, ERR(NOMEM));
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
    return SERVICE_ANSWERED;
}

enum service_outcome service_read(struct service_worker *worker, struct service_call *call,
                                  struct span key, enum service_freshness freshness,
                                  struct service_value *out) {
    if (!is_address(key)) {
        return read_stored(worker, call, key, freshness, out);
    }
    /* If this node has either half of the wallet, it needs no majority. */
    enum service_freshness least =
        freshness == SERVICE_READ_LATEST ? freshness : SERVICE_READ_LOCAL;
    struct owner owner = { 0 };
    SERVICE_TRY(read_owner(worker, call, key, least, &owner));
    SERVICE_TRY(read_stored(worker, call, key, owner.is_valid ? least : freshness, out));
    if (!owner.is_valid && !out->is_found) {
        SERVICE_TRY(read_owner(worker, call, key, freshness, &owner));
    }
    if (!owner.is_valid || (out->is_found && belongs_to(&owner, out->plain))) {
        return SERVICE_ANSWERED;
    }
    return derive_address(call, &owner, out);
}

enum service_outcome service_guard_wallet(struct service_worker *worker, struct service_call *call,
                                          struct service_put *put) {
    if (!service_is_wallet(put->key)) {
        return SERVICE_ANSWERED;
    }
    /* A caller that did not ask for create-only may store the same value again. */
    put->or_same = put->or_same || !put->only_new;
    put->only_new = true;
    if (!is_address(put->key) || service_agreement_is_write(call->agreements)) {
        return SERVICE_ANSWERED;
    }
    struct owner owner = { 0 };
    bool is_mixed = service_is_mixed_release(worker, call);
    SERVICE_TRY(read_owner(worker, call, put->key,
                           is_mixed ? SERVICE_READ_SURE_ABSENCE : SERVICE_READ_LATEST, &owner));
    if (owner.is_valid && !belongs_to(&owner, put->value)) {
        call->version = owner.key.version;
        status_set(&call->why, STATUS_ALREADY_EXISTS,
                   "value: the wallet's stored private key has another address; read that address");
        return SERVICE_FAILED;
    }
    return SERVICE_ANSWERED;
}

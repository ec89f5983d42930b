/* SPDX-License-Identifier: Apache-2.0 */
/* The methods that compute and verify MACs with named keys. */
#include <inttypes.h>

#include "crypto/hkdf.h"
#include "dispatch/checks.h"
#include "features/named_keys/key_use.h"

#define MESSAGE_BYTES_MAX ((size_t)1024 * 1024)
/* A longer message takes a turn (dispatch/turns.h). */
#define QUICK_BYTES_MAX ((size_t)8 * 1024)

static enum dispatch_outcome read_key(struct key_use *use, struct span message, const char *what) {
    if (!key_use_check_length("message", message.len, MESSAGE_BYTES_MAX, &use->call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(key_use_take_selector(use));
    DISPATCH_TRY(key_use_read(use, false));
    if (use->record.type != NAMED_KEY_HMAC_SHA256) {
        return key_use_fail_type(use, what);
    }
    return use->public_key_hex.len == 0 ? DISPATCH_ANSWERED
                                        : key_use_fail_type(use, "have a public key");
}

static enum dispatch_outcome authenticate(const struct key_use *use, const struct named_key_id *id,
                                          struct span message,
                                          uint8_t tag[static NAMED_KEY_TAG_BYTES]) {
    struct keys_named_key *key = NULL;
    /* The record may have been read again since read_key. */
    if (id->type != NAMED_KEY_HMAC_SHA256) {
        return key_use_fail_type(use, "compute or verify a MAC");
    }
    if (message.len > QUICK_BYTES_MAX) {
        DISPATCH_TRY(dispatch_take_turn(use->worker, use->call));
    }
    DISPATCH_TRY(key_use_derive(use, id, &key));
    hmac_once((struct span){ key->key.secret.bytes, KDF_NAMED_KEY_BYTES }, message, tag);
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome named_keys_compute_mac(struct dispatch_worker *worker,
                                             struct dispatch_call *call,
                                             const Novakms__V1__ComputeMacRequest *in,
                                             Novakms__V1__ComputeMacResponse *out) {
    struct key_use use = { .worker = worker, .call = call, .name = span_str(in->name) };
    struct named_key_id id = { 0 };
    DISPATCH_TRY(read_key(&use, dispatch_span(in->message), "compute a MAC"));
    DISPATCH_TRY(key_use_resolve(&use, in->version));
    /* A MAC names its version, so a child may use the newest. */
    DISPATCH_TRY(in->version == 0 ? key_use_refresh(&use, 0, 0) : DISPATCH_ANSWERED);
    DISPATCH_TRY(
        key_use_select(&use, in->version == 0 ? use.record.newest_version : in->version, &id));
    struct writer mac = { arena_take(call->arena, NAMED_KEY_MAC_BYTES), 0, NAMED_KEY_MAC_BYTES };
    if (mac.ptr == NULL || write_u8(&mac, NAMED_KEY_MAC_FORMAT).err != E_OK ||
        write_u32(&mac, id.version).err != E_OK) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    DISPATCH_TRY(authenticate(&use, &id, dispatch_span(in->message), mac.ptr + mac.len));
    out->mac = (ProtobufCBinaryData){ NAMED_KEY_MAC_BYTES, mac.ptr };
    out->version = id.version;
    return DISPATCH_ANSWERED;
}

/* Sets *version to the version that must verify the request's MAC. */
static bool check_mac(const Novakms__V1__VerifyMacRequest *in, uint32_t *version,
                      struct status *why) {
    *version = in->version;
    if (in->mac.len == NAMED_KEY_TAG_BYTES) {
        if (in->version != 0) {
            return true;
        }
        status_set(why, STATUS_INVALID_ARGUMENT, "version: is required for a bare MAC of 32 bytes");
    } else if (named_key_read_mac(dispatch_span(in->mac), version).err != E_OK) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "mac: is not a MAC of a named key; pass its 37 bytes or the last 32, not hex or "
                   "base64");
    } else if (in->version != 0 && in->version != *version) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "mac: names version %" PRIu32 ", but the request accepts only version %" PRIu32,
                   *version, in->version);
    } else {
        return true;
    }
    return false;
}

enum dispatch_outcome named_keys_verify_mac(struct dispatch_worker *worker,
                                            struct dispatch_call *call,
                                            const Novakms__V1__VerifyMacRequest *in,
                                            Novakms__V1__VerifyMacResponse *out) {
    struct key_use use = { .worker = worker, .call = call, .name = span_str(in->name) };
    struct named_key_id id = { 0 };
    uint32_t version = 0;
    DISPATCH_TRY(read_key(&use, dispatch_span(in->message), "verify a MAC"));
    if (!check_mac(in, &version, &call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(key_use_resolve(&use, version));
    const enum dispatch_outcome selected = key_use_select(&use, version, &id);
    /* Anybody can write a header, so a version that only the header names makes the MAC invalid. */
    if (selected == DISPATCH_FAILED && call->why.code == STATUS_NOT_FOUND && use.is_found &&
        in->version == 0 && version > use.record.newest_version) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "mac: names version %" PRIu32 ", but the key's newest is %" PRIu32
                   ". The MAC is damaged, or the version was lost with the key's record",
                   version, use.record.newest_version);
    }
    DISPATCH_TRY(selected);
    uint8_t tag[NAMED_KEY_TAG_BYTES];
    DISPATCH_TRY(authenticate(&use, &id, dispatch_span(in->message), tag));
    const bool is_valid = secret_equal(tag, in->mac.data + in->mac.len - sizeof(tag), sizeof(tag));
    secret_wipe(tag, sizeof(tag));
    if (!is_valid) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "mac: is damaged, or belongs to another message, key or app");
        return DISPATCH_FAILED;
    }
    out->version = id.version;
    return DISPATCH_ANSWERED;
}

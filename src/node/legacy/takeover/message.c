/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the requests of the old nodes' POST /sync, and decrypts the master secret in their
 * response. */
#include "takeover/message.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/secret_json.h"
#include "crypto/aes_gcm.h"
#include "crypto/hkdf.h"
#include "crypto/sha256.h"

#define SYNC_PATH "sync_hmac_key"
#define SECRET_SALT "nova-kms:sealed-master-secret"
#define SECRET_INFO "aes-gcm-key"

const char *takeover_proof_text(const char *nonce, const struct wallet *callee, uint64_t unix_s,
                                char text[static TAKEOVER_PROOF_BYTES]) {
    char wallet[WALLET_TEXT_BYTES];
    (void)snprintf(text, TAKEOVER_PROOF_BYTES, "NovaKMS:Auth:%s:%s:%" PRIu64, nonce,
                   wallet_format(callee, wallet), unix_s);
    return text;
}

RC takeover_nonce_read(struct span body, char nonce[static TAKEOVER_NONCE_BYTES]) {
    struct secret_json_member member = { .name = "nonce" };
    struct secret_json_object object = { .members = &member, .member_count = 1 };
    struct reader r = { body.ptr, body.len };
    ENSURE(span_is_utf8(body), MALFORMED);
    TRY(secret_json_read(&r, &object));
    ENSURE(member.kind == SECRET_JSON_STRING && !member.is_escaped, MALFORMED);
    ENSURE(member.text.len > 0 && member.text.len < TAKEOVER_NONCE_BYTES, MALFORMED);
    memcpy(nonce, member.text.ptr, member.text.len);
    nonce[member.text.len] = '\0';
    return OK;
}

/* ---- The HMAC ---- */

static RC derive_sync_key(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                          uint8_t key[static SHA256_BYTES]) {
    AUTO(kdf_app_close) struct kdf_app app = { 0 };
    const struct kdf_input input = { .path = SPAN_LIT(SYNC_PATH) };
    TRY(keys_ring_derive(ring, hash, 0, &app));
    return kdf_derive(&app, KDF_NOVA_V1, &input, key, SHA256_BYTES);
}

RC takeover_sign_body(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                      struct span body, char text[static TAKEOVER_HMAC_TEXT_BYTES]) {
    uint8_t key[SHA256_BYTES];
    uint8_t mac[SHA256_BYTES];
    TRY(derive_sync_key(ring, hash, key));
    hmac_once((struct span){ key, sizeof(key) }, body, mac);
    secret_wipe(key, sizeof(key));
    hex_encode((struct span){ mac, sizeof(mac) }, text);
    return OK;
}

/* ---- Requests ---- */

const char *takeover_ask_snapshot(const struct wallet *self,
                                  char text[static TAKEOVER_REQUEST_BYTES]) {
    char wallet[WALLET_TEXT_BYTES];
    (void)snprintf(text, TAKEOVER_REQUEST_BYTES,
                   "{\"sender_wallet\":\"%s\",\"type\":\"snapshot_request\"}",
                   wallet_format(self, wallet));
    return text;
}

const char *takeover_ask_marker(const struct takeover_marker *marker, uint64_t now_unix_ms,
                                char text[static TAKEOVER_REQUEST_BYTES]) {
    char wallet[WALLET_TEXT_BYTES];
    (void)wallet_format(&marker->version.writer, wallet);
    (void)snprintf(text, TAKEOVER_REQUEST_BYTES,
                   "{\"data\":{\"%" PRIu64 "\":[{\"key\":\"" TAKEOVER_MARKER_PREFIX "%s\","
                   "\"tombstone\":true,\"ttl_ms\":0,\"updated_at_ms\":%" PRIu64 ",\"value\":null,"
                   "\"version\":{\"%s\":%" PRIu64 "}}]},"
                   "\"sender_wallet\":\"%s\",\"type\":\"delta\"}",
                   marker->app_id, wallet, now_unix_ms, wallet, marker->version.count, wallet);
    return text;
}

const char *takeover_ask_secret(const struct wallet *self, const struct envelope_public *key,
                                char text[static TAKEOVER_REQUEST_BYTES]) {
    char wallet[WALLET_TEXT_BYTES];
    uint8_t der[ENVELOPE_DER_BYTES];
    char hex[HEX_TEXT_BYTES(ENVELOPE_DER_BYTES)];
    envelope_public_write(key, der);
    hex_encode((struct span){ der, sizeof(der) }, hex);
    (void)snprintf(text, TAKEOVER_REQUEST_BYTES,
                   "{\"ecdh_pubkey\":\"%s\",\"sender_wallet\":\"%s\","
                   "\"type\":\"master_secret_request\"}",
                   hex, wallet_format(self, wallet));
    return text;
}

/* ---- The secret ---- */

/* The encrypted master secret in an old node's response. */
struct encrypted_secret {
    struct envelope_public sender;
    uint8_t nonce[AES_GCM_NONCE_BYTES];
    uint8_t bytes[KDF_MASTER_BYTES + AES_GCM_TAG_BYTES];
};

static RC take_hex(const struct secret_json_member *member, uint8_t *out, size_t len) {
    ENSURE(member->kind == SECRET_JSON_STRING && !member->is_escaped, MALFORMED);
    return hex_decode(member->text, out, len);
}

static RC read_encrypted(struct span answer, struct encrypted_secret *out) {
    struct secret_json_member outer = { .name = "sealed" };
    struct secret_json_object object = { .members = &outer, .member_count = 1 };
    struct reader r = { answer.ptr, answer.len };
    ENSURE(span_is_utf8(answer), MALFORMED);
    TRY(secret_json_read(&r, &object));
    ENSURE(r.len == 0 && outer.kind == SECRET_JSON_OTHER, MALFORMED);
    struct secret_json_member members[] = {
        { .name = "ephemeral_pubkey" },
        { .name = "nonce" },
        { .name = "encrypted_data" },
    };
    uint8_t der[ENVELOPE_DER_BYTES];
    object = (struct secret_json_object){ .members = members, .member_count = 3 };
    r = (struct reader){ outer.text.ptr, outer.text.len };
    TRY(secret_json_read(&r, &object));
    TRY(take_hex(&members[0], der, sizeof(der)));
    TRY(take_hex(&members[1], out->nonce, sizeof(out->nonce)));
    TRY(take_hex(&members[2], out->bytes, sizeof(out->bytes)));
    return envelope_public_parse((struct span){ der, sizeof(der) }, &out->sender);
}

static RC derive_key(const struct encrypted_secret *encrypted, const struct envelope_key *own,
                     uint8_t key[static AES_GCM_KEY_BYTES]) {
    uint8_t shared[ENVELOPE_SCALAR_BYTES];
    TRY(envelope_agree(own, &encrypted->sender, shared));
    const struct hkdf in = { SPAN_LIT(SECRET_SALT),
                             { shared, sizeof(shared) },
                             SPAN_LIT(SECRET_INFO) };
    const struct rc rc = hkdf(&in, key, AES_GCM_KEY_BYTES);
    secret_wipe(shared, sizeof(shared));
    return rc;
}

RC takeover_open_secret(struct span answer, const struct envelope_key *key,
                        uint8_t secret[static KDF_MASTER_BYTES]) {
    struct encrypted_secret encrypted;
    uint8_t opener[AES_GCM_KEY_BYTES];
    TRY(read_encrypted(answer, &encrypted));
    struct rc rc = derive_key(&encrypted, key, opener);
    if (rc.err == E_OK) {
        const struct aes_gcm gcm = { opener, encrypted.nonce };
        rc = aes_gcm_open(&gcm, SPAN_EMPTY,
                          (struct span){ encrypted.bytes, sizeof(encrypted.bytes) }, secret);
    }
    secret_wipe(opener, sizeof(opener));
    return rc;
}

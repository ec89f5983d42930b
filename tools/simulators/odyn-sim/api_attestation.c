/* SPDX-License-Identifier: Apache-2.0 */
/* Attestation as Odyn offers it: what it passes to the security module (nsm.h) for each of its endpoints. */
#include <mbedtls/asn1.h>
#include <mbedtls/base64.h>

#include "api.h"
#include "base/hex.h"

#define SPKI_OF_SECP256K1 \
    "\x30\x56\x30\x10\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x05\x2b\x81\x04\x00\x0a\x03\x42\x00"

static void free_json(json_t **value) {
    json_decref(*value);
}

/* The caller's object with sorted names. Only the eth_addr at its top level is overwritten. */
static RC write_user_data(const struct sim *sim, const json_t *given, struct writer *w) {
    AUTO(free_json) json_t *object = given == NULL ? json_object() : json_deep_copy(given);
    ENSURE(object != NULL, NOMEM);
    struct wallet wallet = sim->wallet;
    char text[WALLET_TEXT_BYTES];
    if (sim->nsm.cfg.fault == NSM_FAULT_WALLET) {
        wallet.bytes[0] ^= 1;
    }
    (void)wallet_format(&wallet, text);
    ENSURE(json_object_set_new(object, "eth_addr", json_string(text)) == 0, NOMEM);
    const size_t len = json_dumpb(object, (char *)w->ptr, w->bytes, JSON_COMPACT | JSON_SORT_KEYS);
    ENSURE(len > 0 && len <= w->bytes, TOO_BIG);
    w->len = len;
    return OK;
}

/* An empty public_key selects the P-384 key. Returns the document, which is valid until the next call. */
static RC attest(struct sim *sim, struct nsm_request request, const json_t *user_data,
                 struct span *out) {
    static uint8_t document[NSM_DOCUMENT_BYTES_MAX];
    if (sim->replayed_len > 0) {
        *out = (struct span){ sim->replayed, sim->replayed_len };
        return OK;
    }
    uint8_t der[ENVELOPE_DER_BYTES];
    uint8_t text[NSM_USER_DATA_BYTES_MAX];
    struct writer data = { text, 0, sizeof(text) };
    struct writer w = { document, 0, sizeof(document) };
    envelope_public_write(&sim->key.public_key, der);
    if (sim->nsm.cfg.fault == NSM_FAULT_KEY) {
        der[sizeof(der) - 1] ^= 1;
    }
    if (request.public_key.len == 0) {
        request.public_key = (struct span){ der, sizeof(der) };
    }
    TRY(write_user_data(sim, user_data, &data));
    request.user_data = writer_span(&data);
    TRY(nsm_attest(&sim->nsm, &request, &w));
    *out = writer_span(&w);
    return OK;
}

json_t *api_attest(struct sim *sim, bool wanted, const uint8_t hash[static KECCAK256_BYTES]) {
    if (!wanted) {
        return json_null();
    }
    uint8_t der[sizeof(SPKI_OF_SECP256K1) - 1 + ETH_POINT_BYTES] = SPKI_OF_SECP256K1;
    memcpy(der + sizeof(der) - ETH_POINT_BYTES, sim->point, ETH_POINT_BYTES);
    const struct nsm_request request = { .public_key = { der, sizeof(der) },
                                         .nonce = { hash, KECCAK256_BYTES } };
    struct span document = SPAN_EMPTY;
    char text[BASE64_TEXT_BYTES(NSM_DOCUMENT_BYTES_MAX)];
    if (attest(sim, request, NULL, &document).err != E_OK) {
        return NULL;
    }
    base64_encode(document, text);
    return json_string(text);
}

/* ---- Requests ---- */

/* Leaves out empty if the field is absent or null. */
static bool take_base64(const json_t *body, const char *name, struct writer *out,
                        struct api_reply *reply) {
    struct span text = SPAN_EMPTY;
    const json_t *value = json_object_get(body, name);
    if (value == NULL || json_is_null(value)) {
        return true;
    }
    if (!api_take_text(body, name, &text, reply)) {
        return false;
    }
    if (mbedtls_base64_decode(out->ptr, out->bytes, &out->len, text.ptr, text.len) != 0) {
        api_text(reply, 400, "%s must be base64 of at most %zu bytes", name, out->bytes);
        return false;
    }
    return true;
}

#define SPKI_HEAD_BYTES_MAX 32

/* Odyn copies the key's bits into the document, without their algorithm and without checking them. */
static bool read_pem(const char *pem, uint8_t buffer[static NSM_KEY_BYTES_MAX], struct span *out) {
    static const char begin[] = "-----BEGIN PUBLIC KEY-----";
    uint8_t spki[NSM_KEY_BYTES_MAX + SPKI_HEAD_BYTES_MAX];
    size_t spki_len = 0;
    if (!span_has_prefix(span_str(pem), span_str(begin))) {
        return false;
    }
    const char *text = pem + strlen(begin);
    const char *text_end = strstr(text, "-----END PUBLIC KEY-----");
    if (text_end == NULL ||
        mbedtls_base64_decode(spki, sizeof(spki), &spki_len, (const uint8_t *)text,
                              (size_t)(text_end - text)) != 0) {
        return false;
    }
    const uint8_t *end = spki + spki_len;
    uint8_t *at = spki;
    const int sequence = MBEDTLS_ASN1_CONSTRUCTED | MBEDTLS_ASN1_SEQUENCE;
    size_t len = 0;
    size_t algorithm_len = 0;
    if (mbedtls_asn1_get_tag(&at, end, &len, sequence) != 0 ||
        mbedtls_asn1_get_tag(&at, end, &algorithm_len, sequence) != 0) {
        return false;
    }
    at += algorithm_len;
    if (mbedtls_asn1_get_bitstring_null(&at, end, &len) != 0 || len > NSM_KEY_BYTES_MAX) {
        return false;
    }
    *out = (struct span){ memcpy(buffer, at, len), len };
    return true;
}

static void respond(struct sim *sim, const json_t *body, struct span public_key,
                    struct api_reply *reply) {
    uint8_t nonce_bytes[NSM_NONCE_BYTES_MAX];
    struct writer nonce = { nonce_bytes, 0, sizeof(nonce_bytes) };
    const json_t *user_data = json_object_get(body, "user_data");
    user_data = json_is_null(user_data) ? NULL : user_data;
    if (!take_base64(body, "nonce", &nonce, reply)) {
        return;
    }
    if (user_data != NULL && !json_is_object(user_data)) {
        api_text(reply, 400, "user_data must be an object");
        return;
    }
    const struct nsm_request request = { .public_key = public_key, .nonce = writer_span(&nonce) };
    struct span document = SPAN_EMPTY;
    const struct rc rc = attest(sim, request, user_data, &document);
    if (rc.err == E_OK) {
        api_bytes(reply, "application/cbor", document);
    } else if (rc.err == E_TOO_BIG) {
        api_text(reply, 400, "user_data must have at most %d bytes with eth_addr in it",
                 NSM_USER_DATA_BYTES_MAX);
    } else {
        api_text(reply, 503, "cannot attest: %s", err_text(rc.err));
    }
}

void api_attestation(struct sim *sim, const json_t *body, struct api_reply *reply) {
    uint8_t buffer[NSM_KEY_BYTES_MAX];
    struct span key = SPAN_EMPTY;
    /* The runtime's JSON library also reads a structure from an array of its fields. */
    AUTO(free_json) json_t *named = NULL;
    if (json_is_array(body)) {
        if (json_array_size(body) != 3) {
            api_text(reply, 400, "an array must hold nonce, public_key and user_data");
            return;
        }
        named = json_pack("{s:O,s:O,s:O}", "nonce", json_array_get(body, 0), "public_key",
                          json_array_get(body, 1), "user_data", json_array_get(body, 2));
        body = named;
    }
    const json_t *pem = json_object_get(body, "public_key");
    if (pem != NULL && !json_is_null(pem) &&
        (!json_is_string(pem) || !read_pem(json_string_value(pem), buffer, &key))) {
        api_text(reply, 400, "public_key must be a public key in PEM");
        return;
    }
    respond(sim, body, key, reply);
}

/* The platform publishes this endpoint. It drops the caller's key only from an object, and keeps user_data. */
void api_public_attestation(struct sim *sim, const json_t *body, struct api_reply *reply) {
    if (json_is_array(body)) {
        api_attestation(sim, body, reply);
    } else {
        respond(sim, body, SPAN_EMPTY, reply);
    }
    reply->allows_any_origin = true;
}

/* ---- POST /_sim/attestation ---- */

void api_set_attestation(struct sim *sim, const json_t *body, struct api_reply *reply) {
    struct nsm_cfg cfg = sim->nsm.cfg;
    uint8_t bytes[NSM_DOCUMENT_BYTES_MAX];
    struct writer replayed = { bytes, 0, sizeof(bytes) };
    const json_t *image = json_object_get(body, "image");
    const json_t *fault = json_object_get(body, "fault");
    cfg.fault = NSM_FAULT_NONE;
    if (!api_take_flag(body, "debug_mode", &cfg.is_debug_mode, reply) ||
        !api_take_flag(body, "indefinite_map", &cfg.is_indefinite, reply) ||
        !take_base64(body, "replay", &replayed, reply)) {
        return;
    }
    if (fault != NULL &&
        (!json_is_string(fault) || !nsm_set_fault(&cfg, json_string_value(fault)))) {
        api_text(reply, 400, "fault must be " NSM_FAULT_NAMES);
        return;
    }
    if (image != NULL && !json_is_string(image)) {
        api_text(reply, 400, "image must be a string");
        return;
    }
    if (image != NULL) {
        nsm_set_image(&cfg, json_string_value(image));
    }
    sim->nsm.cfg = cfg;
    memcpy(sim->replayed, bytes, replayed.len);
    sim->replayed_len = replayed.len;
    api_state(sim, NULL, reply);
}

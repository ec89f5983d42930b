/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and writes the JSON envelope around an encrypted request or response. */
#include "http_api/envelope.h"

#include "auth_base/facts.h"
#include "base/hex.h"

#define FRAME_BYTES 128 /* Names, quotes and braces. */

RC http_api_body_read(struct span text, struct http_api_body *out, size_t *at) {
    struct secret_json_member members[] = {
        { .name = "encrypted_data" },
        { .name = "nonce" },
        { .name = "sender_tee_pubkey" },
    };
    struct secret_json_object object = { .members = members, .member_count = 3 };
    struct reader r = { text.ptr, text.len };
    *at = 0;
    ENSURE(span_is_utf8(text), MALFORMED);
    struct rc rc = secret_json_read(&r, &object);
    *at = text.len - r.len;
    TRY(rc);
    *out = (struct http_api_body){ object.is_object, members[0], members[1], members[2] };
    return OK;
}

/* Hex needs no JSON escapes, and no client uses any. */
static bool is_hex(const struct secret_json_member *member, uint8_t *out, size_t len) {
    return !member->is_escaped && hex_decode(member->text, out, len).err == E_OK;
}

enum platform_fault http_api_envelope_open(const struct http_api_body *body,
                                           struct span registered_der,
                                           struct odyn_ciphertext *out) {
    uint8_t sender[AUTH_TEE_PUBKEY_BYTES_MAX];
    if (body->data.kind == SECRET_JSON_ABSENT || body->nonce.kind == SECRET_JSON_ABSENT ||
        body->sender.kind == SECRET_JSON_ABSENT) {
        return PLATFORM_FAULT_PLAINTEXT;
    }
    if (body->sender.kind != SECRET_JSON_STRING) {
        return PLATFORM_FAULT_NO_SENDER;
    }
    if (body->nonce.kind != SECRET_JSON_STRING) {
        return PLATFORM_FAULT_NO_NONCE;
    }
    if (body->data.kind != SECRET_JSON_STRING) {
        return PLATFORM_FAULT_NO_DATA;
    }
    if (registered_der.len == 0 || registered_der.len > sizeof(sender) ||
        !is_hex(&body->sender, sender, registered_der.len) ||
        !span_equal((struct span){ sender, registered_der.len }, registered_der)) {
        return PLATFORM_FAULT_SENDER;
    }
    if (!is_hex(&body->nonce, out->nonce, ENVELOPE_NONCE_BYTES) || body->data.is_escaped) {
        return PLATFORM_FAULT_DECRYPT;
    }
    out->hex = body->data.text;
    return PLATFORM_FINE;
}

RC http_api_envelope_write(const struct odyn_ciphertext *ciphertext,
                           const struct envelope_public *own, struct arena *arena,
                           struct span *out) {
    size_t bytes = FRAME_BYTES + ciphertext->hex.len + HEX_TEXT_BYTES(ENVELOPE_NONCE_BYTES) +
                   HEX_TEXT_BYTES(ENVELOPE_DER_BYTES);
    struct writer w = { arena_take(arena, bytes), 0, bytes };
    char nonce[HEX_TEXT_BYTES(ENVELOPE_NONCE_BYTES)];
    char sender[HEX_TEXT_BYTES(ENVELOPE_DER_BYTES)];
    uint8_t der[ENVELOPE_DER_BYTES];
    ENSURE(w.ptr != NULL, NOMEM);
    envelope_public_write(own, der);
    hex_encode((struct span){ der, sizeof(der) }, sender);
    hex_encode((struct span){ ciphertext->nonce, sizeof(ciphertext->nonce) }, nonce);
    const struct span parts[] = {
        SPAN_LIT("{\"encrypted_data\":\""),
        ciphertext->hex,
        SPAN_LIT("\",\"nonce\":\""),
        span_str(nonce),
        SPAN_LIT("\",\"sender_tee_pubkey\":\""),
        span_str(sender),
        SPAN_LIT("\"}"),
    };
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        TRY(write_span(&w, parts[i]));
    }
    *out = writer_span(&w);
    return OK;
}

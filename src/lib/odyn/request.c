/* SPDX-License-Identifier: Apache-2.0 */
/* The paths and JSON bodies of Odyn's API. See request.h. */
#include "odyn/request.h"

#include <stdio.h>

#include "base/hex.h"
#include "base/secret_json.h"

static RC add(struct writer *w, const char *text) {
    return write_span(w, span_str(text));
}

/* Appends bytes as a quoted hex string with 0x. */
static RC add_hex(struct writer *w, struct span bytes) {
    TRY(add(w, "\"0x"));
    ENSURE(w->bytes - w->len >= HEX_TEXT_BYTES(bytes.len), TOO_BIG);
    hex_encode(bytes, (char *)w->ptr + w->len);
    w->len += 2 * bytes.len;
    return add(w, "\"");
}

/* Appends a member whose value is a quantity: hex without leading zeros. */
static RC add_quantity(struct writer *w, const char *name, uint64_t value) {
    char text[80];
    int len = snprintf(text, sizeof(text), "\"%s\":\"0x%llx\",", name, (unsigned long long)value);
    ASSERT(len > 0 && (size_t)len < sizeof(text));
    return add(w, text);
}

static RC add_value(struct writer *w, const uint8_t wei[static RLP_U256_BYTES]) {
    char text[HEX_TEXT_BYTES(RLP_U256_BYTES)];
    hex_encode((struct span){ wei, RLP_U256_BYTES }, text);
    const char *digits = text;
    while (digits[0] == '0' && digits[1] != '\0') {
        digits++;
    }
    TRY(add(w, "\"value\":\"0x"));
    TRY(add(w, digits));
    return add(w, "\",");
}

static RC add_sign(struct writer *w, struct span text) {
    TRY(add(w, "{\"message\":"));
    TRY(secret_json_write_string(w, text));
    return add(w, ",\"include_attestation\":false}");
}

static RC add_sign_tx(struct writer *w, const struct eip1559_tx *tx) {
    TRY(add(w, "{\"include_attestation\":false,\"payload\":{\"kind\":\"structured\","));
    TRY(add_quantity(w, "chain_id", tx->chain_id));
    TRY(add_quantity(w, "nonce", tx->nonce));
    TRY(add_quantity(w, "max_priority_fee_per_gas", tx->max_priority_fee_per_gas_wei));
    TRY(add_quantity(w, "max_fee_per_gas", tx->max_fee_per_gas_wei));
    TRY(add_quantity(w, "gas_limit", tx->gas_limit));
    TRY(add_value(w, tx->value_wei));
    TRY(add(w, "\"to\":"));
    TRY(add_hex(w, wallet_span(&tx->to)));
    TRY(add(w, ",\"data\":"));
    TRY(add_hex(w, tx->data));
    return add(w, ",\"access_list\":[]}}");
}

static RC add_encrypt(struct writer *w, struct span plain, struct span receiver_der) {
    TRY(add(w, "{\"client_public_key\":"));
    TRY(add_hex(w, receiver_der));
    TRY(add(w, ",\"plaintext\":"));
    TRY(secret_json_write_string(w, plain));
    return add(w, "}");
}

static RC add_decrypt(struct writer *w, const struct odyn_ciphertext *ciphertext,
                      struct span sender_der) {
    TRY(add(w, "{\"nonce\":"));
    TRY(add_hex(w, (struct span){ ciphertext->nonce, ENVELOPE_NONCE_BYTES }));
    TRY(add(w, ",\"client_public_key\":"));
    TRY(add_hex(w, sender_der));
    TRY(add(w, ",\"encrypted_data\":\""));
    TRY(write_span(w, ciphertext->hex));
    return add(w, "\"}");
}

static RC add_attest(struct writer *w, struct span nonce) {
    if (nonce.len == 0) {
        return add(w, "{}");
    }
    char text[BASE64_TEXT_BYTES(ODYN_NONCE_BYTES_MAX)];
    base64_encode(nonce, text);
    TRY(add(w, "{\"nonce\":\""));
    TRY(add(w, text));
    return add(w, "\"}");
}

RC odyn_request_write(const struct odyn_request *request, struct writer *w) {
    switch (request->kind) {
    case ODYN_ADDRESS:
    case ODYN_KEY:
    case ODYN_RANDOM:
        break;
    case ODYN_DECRYPT:
        return add_decrypt(w, &request->ciphertext, request->der);
    case ODYN_ENCRYPT:
        return add_encrypt(w, request->text, request->der);
    case ODYN_SIGN:
        return add_sign(w, request->text);
    case ODYN_SIGN_TX:
        return add_sign_tx(w, request->tx);
    case ODYN_ATTEST:
        return add_attest(w, request->nonce);
    }
    return OK;
}

size_t odyn_request_bytes_max(const struct odyn_request *request) {
    const size_t data_len = request->kind == ODYN_SIGN_TX ? request->tx->data.len : 0;
    return secret_json_string_bytes(request->text) + request->ciphertext.hex.len + 2 * data_len +
           ODYN_OVERHEAD_BYTES;
}

bool odyn_request_is_repeatable(const struct odyn_request *request) {
    return request->kind != ODYN_DECRYPT;
}

const char *odyn_request_path(enum odyn_kind kind) {
    static const char *const paths[] = {
        [ODYN_ADDRESS] = "/v1/eth/address",
        [ODYN_KEY] = "/v1/encryption/public_key",
        [ODYN_RANDOM] = "/v1/random",
        [ODYN_DECRYPT] = "/v1/encryption/decrypt",
        [ODYN_ENCRYPT] = "/v1/encryption/encrypt",
        [ODYN_SIGN] = "/v1/eth/sign",
        [ODYN_SIGN_TX] = "/v1/eth/sign-tx",
        [ODYN_ATTEST] = "/v1/attestation",
    };
    return paths[kind];
}

static const struct reason {
    enum err err;
    enum status_code code;
    const char *text;
} reasons[] = {
    { E_UNAVAILABLE, STATUS_UNAVAILABLE, "Odyn cannot be reached" },
    { E_TIMEOUT, STATUS_DEADLINE_EXCEEDED, "it timed out" },
    { E_CLOSED, STATUS_CANCELLED, "it was cancelled" },
    { E_QUOTA, STATUS_RESOURCE_EXHAUSTED, "the queue is full, and this app has the most in it" },
    { E_NOMEM, STATUS_RESOURCE_EXHAUSTED, "out of memory, or memory cannot be locked" },
};

void odyn_request_explain(enum odyn_kind kind, enum err err, struct status *why) {
    struct reason reason = { err, STATUS_INTERNAL, err_text(err) };
    for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++) {
        reason = reasons[i].err == err ? reasons[i] : reason;
    }
    status_set(why, reason.code, "The call to Odyn's %s failed: %s.", odyn_request_path(kind),
               reason.text);
}

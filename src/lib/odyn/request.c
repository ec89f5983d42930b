/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn/request.h"

#include <stdio.h>

#include "base/hex.h"
#include "base/secret_json.h"
#include "crypto/envelope.h"

static RC add(struct writer *w, const char *text) {
    return write_span(w, span_str(text));
}

/* "0x", hex and the quotes, straight into w. */
static RC add_hex(struct writer *w, struct span bytes) {
    TRY(add(w, "\"0x"));
    ENSURE(w->bytes - w->len >= HEX_TEXT_BYTES(bytes.len), TOO_BIG);
    hex_encode(bytes, (char *)w->ptr + w->len);
    w->len += 2 * bytes.len;
    return add(w, "\"");
}

/* A quantity: hex without leading zeros. */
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

RC odyn_request_sign(struct writer *w, struct span text) {
    TRY(add(w, "{\"message\":"));
    TRY(secret_json_write_string(w, text));
    return add(w, ",\"include_attestation\":false}");
}

RC odyn_request_sign_tx(struct writer *w, const struct eip1559_tx *tx) {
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

RC odyn_request_encrypt(struct writer *w, struct span plain, struct span receiver_der) {
    TRY(add(w, "{\"client_public_key\":"));
    TRY(add_hex(w, receiver_der));
    TRY(add(w, ",\"plaintext\":"));
    TRY(secret_json_write_string(w, plain));
    return add(w, "}");
}

RC odyn_request_decrypt(struct writer *w, const uint8_t *nonce, struct span sealed_hex,
                        struct span sender_der) {
    TRY(add(w, "{\"nonce\":"));
    TRY(add_hex(w, (struct span){ nonce, ENVELOPE_NONCE_BYTES }));
    TRY(add(w, ",\"client_public_key\":"));
    TRY(add_hex(w, sender_der));
    TRY(add(w, ",\"encrypted_data\":\""));
    TRY(write_span(w, sealed_hex));
    return add(w, "\"}");
}

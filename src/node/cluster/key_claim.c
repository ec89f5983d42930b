/* SPDX-License-Identifier: Apache-2.0 */
/* Writes, signs and verifies the texts that authenticate ephemeral keys (key_claim.h). */
#include "cluster/key_claim.h"

#include <stdio.h>

#include "base/hex.h"
#include "odyn/odyn.h"

#define TEXT_BYTES 768

static void append(char text[static TEXT_BYTES], const char *name, struct span value) {
    char hex[HEX_TEXT_BYTES(ENVELOPE_POINT_BYTES)];
    ASSERT(value.len <= ENVELOPE_POINT_BYTES);
    hex_encode(value, hex);
    const size_t at = strlen(text);
    const int len = snprintf(text + at, TEXT_BYTES - at, ":%s=0x%s", name, hex);
    ASSERT((size_t)len < TEXT_BYTES - at);
}

static struct span write_text(const struct key_claim *claim, char text[static TEXT_BYTES]) {
    const struct secret_text *exchange = claim->exchange;
    (void)snprintf(text, TEXT_BYTES, IDENTITY_TEXT_PREFIX "%s:v1",
                   claim->giver_key == NULL ? "SecretRequest" : "SecretResponse");
    append(text, "from", wallet_span(&exchange->from));
    append(text, "to", wallet_span(&exchange->to));
    append(text, "hash", (struct span){ exchange->hash, sizeof(exchange->hash) });
    append(text, "nonce", (struct span){ exchange->nonce, sizeof(exchange->nonce) });
    append(text, "to_key", envelope_public_span(claim->requester_key));
    if (claim->giver_key != NULL) {
        append(text, "from_key", envelope_public_span(claim->giver_key));
    }
    return span_str(text);
}

RC key_claim_sign(const struct key_claim *claim, struct odyn *odyn, struct eth_signature *out,
                  struct status *why) {
    char text[TEXT_BYTES];
    return odyn_sign(odyn, write_text(claim, text), out, why);
}

bool key_claim_is_signed(const struct key_claim *claim, struct span signature) {
    char text[TEXT_BYTES];
    struct eth_signature copy;
    struct wallet signer;
    if (signature.len != sizeof(copy.bytes)) {
        return false;
    }
    memcpy(copy.bytes, signature.ptr, sizeof(copy.bytes));
    return eth_recover_message(write_text(claim, text), &copy, &signer).err == E_OK &&
           wallet_equal(&signer,
                        claim->giver_key == NULL ? &claim->exchange->to : &claim->exchange->from);
}

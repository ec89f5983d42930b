/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the wallet signature of a request, and formats the signature of a response. */
#include "http_api/proof.h"

#include "base/hex.h"

/* Enough, because nonce and timestamp are validated before the text is built. */
#define TEXT_BYTES_MAX 256
#define V_LEGACY 27u
/* From here on v is 35 + 2 * chain id + parity (EIP-155). */
#define V_CHAIN 35u

/* Concatenates parts, which must fit into text. */
static struct span join(const struct span *parts, size_t count, char *text, size_t bytes) {
    struct writer w = { (uint8_t *)text, 0, bytes };
    for (size_t i = 0; i < count; i++) {
        struct rc rc = write_span(&w, parts[i]);
        ASSERT(rc.err == E_OK);
    }
    return writer_span(&w);
}

static struct span signed_text(const struct http_api_proof_cfg *cfg,
                               const struct http_api_proof *proof,
                               char text[static TEXT_BYTES_MAX]) {
    char node[WALLET_TEXT_BYTES];
    const struct span parts[] = {
        SPAN_LIT("NovaKMS:AppAuth:"),
        proof->nonce,
        SPAN_LIT(":"),
        span_str(wallet_format(cfg->node, node)),
        SPAN_LIT(":"),
        proof->timestamp,
    };
    return join(parts, sizeof(parts) / sizeof(parts[0]), text, TEXT_BYTES_MAX);
}

static enum platform_fault check_time(const struct http_api_proof_cfg *cfg, struct span timestamp) {
    uint64_t unix_s = 0;
    if (bytes_parse_decimal(timestamp, UINT64_MAX, &unix_s).err != E_OK) {
        return PLATFORM_FAULT_TIMESTAMP;
    }
    uint64_t off_s = unix_s > cfg->now_unix_s ? unix_s - cfg->now_unix_s : cfg->now_unix_s - unix_s;
    return off_s > HTTP_API_PROOF_SKEW_S ? PLATFORM_FAULT_STALE : PLATFORM_FINE;
}

static enum platform_fault check_nonce(const struct http_api_proof_cfg *cfg, struct span nonce,
                                       uint64_t *id) {
    struct rc rc = http_api_nonce_check(&cfg->nonce, nonce, id);
    if (rc.err == E_OK) {
        return PLATFORM_FINE;
    }
    return rc.err == E_MALFORMED ? PLATFORM_FAULT_NONCE_ENCODING : PLATFORM_FAULT_BAD_NONCE;
}

static enum platform_fault find_signer(const struct http_api_proof_cfg *cfg,
                                       const struct http_api_proof *proof, struct wallet *out) {
    struct eth_signature signature = { 0 };
    char text[TEXT_BYTES_MAX];
    if (hex_decode(proof->signature, signature.bytes, ETH_SIGNATURE_BYTES).err != E_OK) {
        return PLATFORM_FAULT_SIGNATURE_FORMAT;
    }
    uint8_t *v = &signature.bytes[ETH_SIGNATURE_BYTES - 1];
    if (*v >= V_CHAIN) {
        *v = (uint8_t)(V_LEGACY + (*v - V_CHAIN) % 2);
    }
    struct rc rc = eth_recover_message(signed_text(cfg, proof, text), &signature, out);
    return rc.err == E_OK ? PLATFORM_FINE : PLATFORM_FAULT_SIGNATURE;
}

static enum platform_fault check_wallet(struct span text, const struct wallet *signer) {
    struct wallet wallet = { 0 };
    if (text.ptr == NULL) {
        return PLATFORM_FINE;
    }
    if (wallet_parse(text, &wallet).err != E_OK) {
        return PLATFORM_FAULT_WALLET_FORMAT;
    }
    return wallet_equal(&wallet, signer) ? PLATFORM_FINE : PLATFORM_FAULT_WALLET;
}

enum platform_fault http_api_proof_check(const struct http_api_proof_cfg *cfg,
                                         const struct http_api_proof *proof, struct wallet *wallet,
                                         uint64_t *nonce_id) {
    if (proof->signature.ptr == NULL || proof->nonce.ptr == NULL || proof->timestamp.ptr == NULL) {
        return PLATFORM_FAULT_NO_PROOF;
    }
    enum platform_fault fault = check_time(cfg, proof->timestamp);
    if (fault == PLATFORM_FINE) {
        fault = check_nonce(cfg, proof->nonce, nonce_id);
    }
    if (fault == PLATFORM_FINE) {
        fault = find_signer(cfg, proof, wallet);
    }
    return fault == PLATFORM_FINE ? check_wallet(proof->wallet, wallet) : fault;
}

struct span http_api_proof_answer_text(struct span signature, const struct wallet *node,
                                       char text[static HTTP_API_PROOF_ANSWER_BYTES]) {
    char wallet[WALLET_TEXT_BYTES];
    const struct span parts[] = {
        SPAN_LIT("NovaKMS:Response:"),
        signature,
        SPAN_LIT(":"),
        span_str(wallet_format(node, wallet)),
    };
    return join(parts, sizeof(parts) / sizeof(parts[0]), text, HTTP_API_PROOF_ANSWER_BYTES);
}

const char *http_api_proof_signature_text(const struct eth_signature *signature,
                                          char text[static HTTP_API_PROOF_SIGNATURE_BYTES]) {
    struct eth_signature plain = *signature;
    uint8_t *v = &plain.bytes[ETH_SIGNATURE_BYTES - 1];
    *v = *v >= V_LEGACY ? (uint8_t)(*v - V_LEGACY) : *v;
    memcpy(text, "0x", 2);
    hex_encode((struct span){ plain.bytes, ETH_SIGNATURE_BYTES }, text + 2);
    return text;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Detects contract accounts, and asks them to verify signatures (EIP-1271). */
#include "registry/chain_internal.h"

/* The selector of isValidSignature(bytes32,bytes), which is also the value that means "valid". */
static const uint8_t magic[] = { 0x16, 0x26, 0xba, 0x7e };

#define WORD_BYTES sizeof(struct abi_word)
#define CALL_BYTES (sizeof(magic) + 4 * WORD_BYTES + REGISTRY_SIGNATURE_BYTES_MAX)

bool chain_may_be_contract(struct chain *chain, const struct wallet *wallet) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    char text[WALLET_TEXT_BYTES];
    const json_t *code = NULL;
    struct status why;
    json_t *params =
        json_pack("[s, o]", wallet_format(wallet, text), chain_block_json(chain, &chain->head));
    return jsonrpc_batch_add(&batch, "eth_getCode", params).err != E_OK ||
           chain_send(chain, &batch, &why).err != E_OK ||
           jsonrpc_batch_result(&batch, 0, &code, &why).err != E_OK || !json_is_string(code) ||
           strcmp(json_string_value(code), "0x") != 0;
}

static RC encode(const struct registry_signed *what, struct writer *out) {
    static const uint8_t zeros[WORD_BYTES] = { 0 };
    const struct abi_word offset = abi_word_of_number(2 * WORD_BYTES);
    const struct abi_word len = abi_word_of_number(what->signature_len);
    size_t padding_len = (WORD_BYTES - what->signature_len % WORD_BYTES) % WORD_BYTES;
    TRY(write_span(out, (struct span){ magic, sizeof(magic) }));
    TRY(write_span(out, (struct span){ what->hash, sizeof(what->hash) }));
    TRY(write_span(out, (struct span){ offset.bytes, sizeof(offset.bytes) }));
    TRY(write_span(out, (struct span){ len.bytes, sizeof(len.bytes) }));
    TRY(write_span(out, (struct span){ what->signature, what->signature_len }));
    return write_span(out, (struct span){ zeros, padding_len });
}

static RC check_signature(struct chain *chain, void *arg, struct status *why) {
    const struct registry_signed *what = *(const struct registry_signed **)arg;
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    uint8_t bytes[CALL_BYTES];
    struct writer data = { bytes, 0, sizeof(bytes) };
    char to[WALLET_TEXT_BYTES];
    const json_t *value = NULL;
    TRY(encode(what, &data));
    TRY(chain_refresh_head(chain, false, why));
    TRY(jsonrpc_batch_add(
        &batch, "eth_call",
        json_pack("[{s:s, s:o, s:o*}, o]", "to", wallet_format(&what->contract, to), "data",
                  jsonrpc_data_json(writer_span(&data)), "gas",
                  what->gas_max == 0 ? NULL : jsonrpc_quantity_json(what->gas_max),
                  chain_block_json(chain, &chain->head))));
    TRY(chain_send(chain, &batch, why));
    struct rc rc = jsonrpc_batch_result(&batch, 0, &value, why); /* DENIED for a revert. */
    if (rc.err != E_OK) {
        return rc.err == E_DENIED ? rc : chain_blame(chain, rc, why);
    }
    uint8_t got[WORD_BYTES];
    uint8_t valid[WORD_BYTES] = { 0 };
    memcpy(valid, magic, sizeof(magic));
    ENSURE(jsonrpc_data_fixed(value, got, sizeof(got)).err == E_OK, DENIED);
    ENSURE(span_equal((struct span){ got, sizeof(got) }, (struct span){ valid, sizeof(valid) }),
           DENIED);
    return OK;
}

RC chain_check_signature(struct chain *chain, const struct registry_signed *what,
                         struct status *why) {
    return chain_run(chain, check_signature, &what, why);
}

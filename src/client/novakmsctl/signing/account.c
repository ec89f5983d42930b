/* SPDX-License-Identifier: Apache-2.0 */
/* Reads from the chain what kind of account an owner is, and checks its signatures (account.h). */
#include "novakmsctl/signing/account.h"

#include <stdlib.h>

#include "base/text.h"
#include "ethereum/abi.h"
#include "ethereum/jsonrpc.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/output.h"

/* The calls of one batch. */
enum { CODE, DOMAIN_SEPARATOR, THRESHOLD, OWNERS };

static RC add_view(struct jsonrpc_batch *batch, const char *to, const char *function) {
    struct abi_call call;
    abi_encode(function, NULL, 0, &call);
    return jsonrpc_batch_add(batch, "eth_call",
                             json_pack("[{s:s,s:o},s]", "to", to, "data",
                                       jsonrpc_data_json((struct span){ call.bytes, call.len }),
                                       "latest"));
}

/* UNAVAILABLE if the server has failed. Any other error means that the contract is no Safe that we know. */
static RC read_safe(struct ctl_account *account, const struct jsonrpc_batch *batch,
                    struct status *why) {
    struct ctl_safe *safe = &account->safe;
    const json_t *value = NULL;
    uint8_t word[ABI_WORD_BYTES];
    const struct span word_span = { word, sizeof(word) };
    uint64_t threshold = 0;
    uint8_t *list = NULL;
    size_t len = 0;
    TRY(jsonrpc_batch_result(batch, THRESHOLD, &value, why));
    TRY(jsonrpc_data_fixed(value, word, sizeof(word)));
    TRY(abi_decode_number(word_span, &threshold, why));
    TRY(jsonrpc_batch_result(batch, DOMAIN_SEPARATOR, &value, why));
    TRY(jsonrpc_data_fixed(value, word, sizeof(word)));
    TRY(jsonrpc_batch_result(batch, OWNERS, &value, why));
    TRY(jsonrpc_data(value, &list, &len));
    const struct rc rc = abi_decode_wallets((struct span){ list, len }, safe->owners,
                                            CTL_SAFE_OWNER_COUNT_MAX, &safe->owner_count, why);
    free(list);
    TRY(rc);
    safe->threshold = (size_t)threshold;
    ENSURE(ctl_safe_complete(safe, account->chain_id, &account->wallet), MALFORMED);
    ENSURE(span_equal(word_span, (struct span){ safe->domain, sizeof(safe->domain) }), MALFORMED);
    return OK;
}

static RC read_kind(void *ctx, struct jsonrpc *rpc, struct status *why) {
    struct ctl_account *account = ctx;
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    char address[WALLET_TEXT_BYTES];
    const json_t *code = NULL;
    TRY(jsonrpc_batch_add(&batch, "eth_getCode",
                          json_pack("[s,s]", wallet_format(&account->wallet, address), "latest")));
    TRY(add_view(&batch, address, "domainSeparator()"));
    TRY(add_view(&batch, address, "getThreshold()"));
    TRY(add_view(&batch, address, "getOwners()"));
    TRY(jsonrpc_send(rpc, &batch, why));
    TRY(jsonrpc_batch_result(&batch, CODE, &code, why));
    ENSURE(json_is_string(code), MALFORMED);
    if (strcmp(json_string_value(code), "0x") == 0) {
        account->kind = CTL_ACCOUNT_KEY;
        return OK;
    }
    const struct rc rc = read_safe(account, &batch, why);
    ENSURE(rc.err != E_UNAVAILABLE, UNAVAILABLE);
    account->kind = rc.err == E_OK ? CTL_ACCOUNT_SAFE : CTL_ACCOUNT_CONTRACT;
    return OK;
}

RC ctl_account_read(struct ctl_account *account, const struct ctl_options *o,
                    const struct wallet *kms_registry, struct status *why) {
    struct registry_chain_cfg cfg = { .rpc_url = o->where.rpc_url,
                                      .chain_id = account->chain_id,
                                      .kms_registry = *kms_registry,
                                      .kms_app_id = o->where.kms_app_id,
                                      .timeout_ms = o->where.timeout_ms };
    AUTO(chain_close) struct chain *chain = NULL;
    TRY(text_read_wallet(text_setting(o->where.registry), &cfg.nova_app_registry));
    TRY(ctl_chain_open(&chain, &cfg, why));
    if (wallet_is_zero(&account->wallet)) {
        TRY(chain_read_owner(chain, &account->wallet, why));
    }
    TRY(ctl_rpc_run(&o->where, &(struct ctl_rpc_task){ &account->chain_id, read_kind, account },
                    why));
    account->chain = chain;
    chain = NULL;
    return OK;
}

void ctl_account_close(struct ctl_account *account) {
    chain_close(&account->chain);
}

bool ctl_recover_signer(const char *text, struct span signature, struct wallet *out) {
    struct eth_signature copy;
    return signature.len == sizeof(copy.bytes) &&
           span_copy(signature, copy.bytes, sizeof(copy.bytes)).err == E_OK &&
           eth_recover_message(span_str(text), &copy, out).err == E_OK;
}

RC ctl_account_check(const struct ctl_account *account, const char *text, struct span signature) {
    struct registry_signed what = { .contract = account->wallet, .signature_len = signature.len };
    struct wallet signer;
    struct status why = { 0 };
    if (ctl_recover_signer(text, signature, &signer) && wallet_equal(&signer, &account->wallet)) {
        return OK;
    }
    ENSURE(account->kind != CTL_ACCOUNT_KEY && signature.len <= sizeof(what.signature), DENIED);
    if (account->kind == CTL_ACCOUNT_SAFE && signature.len > 0) {
        ENSURE(signature.len >= account->safe.threshold * ETH_SIGNATURE_BYTES, DENIED);
    }
    ENSURE(account->chain != NULL, UNAVAILABLE);
    eth_hash_message(span_str(text), what.hash);
    TRY(span_copy(signature, what.signature, signature.len));
    const struct rc rc = chain_check_signature(account->chain, &what, &why);
    if (rc.err == E_OK || rc.err == E_DENIED) {
        return rc;
    }
    status_complete(&why, rc);
    ctl_warn("warning: the owner's contract could not be called: %s.", why.text);
    return ERR(UNAVAILABLE);
}

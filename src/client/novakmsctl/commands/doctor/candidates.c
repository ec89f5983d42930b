/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies unregistered enclaves, and reads what the chain knows of their wallets (candidates.h). */
#include "novakmsctl/commands/doctor/candidates.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/text.h"
#include "novakmsctl/commands/doctor/report.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/evidence.h"
#include "novakmsctl/trust/trust.h"
#include "registry/contracts.h"
#include "registry/deployment.h"

#define TEE_PUBKEY_BYTES_MIN 33 /* As in AppRegistry. */

/* A node needs the gas limit of its one transaction at about twice the gas price. It gets twice that again, because
 * the price may rise. The cap limits what a lying RPC server can make the operator spend. */
#define HASH_GAS UINT64_C(300000)
#define FUNDS_WEI_MIN UINT64_C(1000000000000000)
#define GAS_PRICE_WEI_MAX UINT64_C(50000000000)

bool ctl_urls_of_options(const struct ctl_options *o, struct ctl_urls *out) {
    out->count = 0;
    for (size_t i = 0; i < CTL_DOCTOR_LIST_COUNT_MAX && o->doctor.add[i] != NULL; i++) {
        struct span left = text_setting(o->doctor.add[i]);
        struct span item = SPAN_EMPTY;
        char url[URL_TARGET_BYTES];
        while (text_next(&left, &item)) {
            size_t idx = 0;
            if (!ctl_url_read(item, url)) {
                return false;
            }
            while (idx < out->count && strcmp(out->at[idx], url) != 0) {
                idx++;
            }
            if (idx == CTL_ADD_COUNT_MAX) {
                return false;
            }
            memcpy(out->at[idx], url, sizeof(url));
            out->count += idx == out->count ? 1 : 0;
        }
    }
    return true;
}

/* ---- Which URLs are asked ---- */

static void add(struct ctl_survey *s, const char *url, bool is_named) {
    for (size_t i = 0; i < s->candidate_count; i++) {
        if (strcmp(s->candidates[i].url, url) == 0) {
            return;
        }
    }
    if (s->candidate_count < CTL_CANDIDATE_COUNT_MAX) { /* A later survey finds the others. */
        struct ctl_candidate *c = &s->candidates[s->candidate_count++];
        text_copy(url, c->url, sizeof(c->url));
        c->is_named = is_named;
    }
}

static bool is_served_at(const struct ctl_survey *s, const char *url) {
    for (size_t i = 0; i < s->count; i++) {
        if (ctl_instance_is(&s->at[i], IS_RUNNING, 0) && strcmp(s->at[i].url, url) == 0) {
            return true;
        }
    }
    return false;
}

static void choose(const struct ctl_nodes *listed, struct ctl_urls *named, struct ctl_survey *s) {
    size_t kept = 0;
    for (size_t i = 0; i < named->count; i++) {
        if (s->is_hash_unset || !is_served_at(s, named->at[i])) {
            add(s, named->at[i], true);
            memmove(named->at[kept++], named->at[i], URL_TARGET_BYTES);
        }
    }
    named->count = kept;
    for (size_t i = 0; i < s->count; i++) {
        /* That is how the handshake fails with another wallet. */
        if (listed->at[i].status.code == NOVAKMS_UNAUTHENTICATED && s->at[i].url[0] != '\0' &&
            !is_served_at(s, s->at[i].url)) {
            add(s, s->at[i].url, false);
        }
    }
}

/* ---- The enclave ---- */

static struct span span_of(ProtobufCBinaryData bytes) {
    return (struct span){ bytes.data, bytes.len };
}

/* The node has proved its code, so its responses are those of its build. */
static bool is_for_cluster(const struct ctl_options *o, const struct ctl_node *node) {
    const struct ctl_cluster cluster = ctl_cluster_of_options(o);
    const struct wallet kms_registry = deployment_kms_registry(&cluster.app_registry);
    const struct wallet generations = deployment_kms_generations(&cluster.app_registry);
    const Novakms__V1__GetStatusResponse *status = ctl_node_status(node);
    return status->chain_id == cluster.chain_id && status->kms_app_id == cluster.kms_app_id &&
           span_equal(span_of(status->app_registry), wallet_span(&cluster.app_registry)) &&
           span_equal(span_of(ctl_node_recovery(node)->kms_registry), wallet_span(&kms_registry)) &&
           span_equal(span_of(status->generations_contract), wallet_span(&generations));
}

/* Returns why the node must not be registered, borrowed from the node or *findings, or NULL. */
static const char *verify(const struct ctl_options *o, const struct ctl_node *node,
                          struct ctl_findings *findings) {
    const struct ctl_expectation want = { .root = o->trust->root,
                                          .measurements = ctl_trust_measurements(o->trust),
                                          .now_unix_ms = clock_unix_ms() };
    if (!ctl_trust_is_chosen(o->trust)) {
        return "nothing says whose code this is: add --measurement with that of your own build";
    }
    if (node->standing == CTL_NODE_IGNORED) {
        return node->status.text;
    }
    ctl_evidence_check(node->evidence, &want, findings);
    if (findings->code != CTL_DONE) {
        return ctl_findings_reason(findings);
    }
    if (findings->steps[CTL_STEP_FRESHNESS].result != CTL_STEP_PASSED) {
        return "it was too busy to sign a nonce; try again";
    }
    if (ctl_node_status(node) == NULL || ctl_node_recovery(node) == NULL) {
        return ctl_node_status(node) == NULL ? node->status.text : node->recovery.text;
    }
    if (ctl_node_status(node)->app_registry.len == 0) {
        return "it does not name its registry: plain Nitro needs release 0.5.0 or later";
    }
    if (!is_for_cluster(o, node)) {
        return "its image is built for another chain or other contracts";
    }
    const size_t key_len = findings->report.document.public_key.len;
    return key_len < TEE_PUBKEY_BYTES_MIN || key_len > AUTH_TEE_PUBKEY_BYTES_MAX
               ? "its attestation document has no usable public key"
               : NULL;
}

static void note_enclave(const struct ctl_options *o, const struct ctl_node *node,
                         struct ctl_candidate *c) {
    struct ctl_findings findings = { 0 };
    if (!node->evidence->is_received) {
        text_copy(node->status.text, c->reason, sizeof(c->reason));
        return;
    }
    c->wallet = node->evidence->wallet;
    const char *refusal = verify(o, node, &findings);
    if (refusal != NULL) {
        ctl_candidate_refuse(c, refusal);
        return;
    }
    const struct span key = findings.report.document.public_key;
    c->state = CTL_CANDIDATE_VERIFIED;
    memcpy(c->measurement.bytes, findings.report.measurement, ABI_WORD_BYTES);
    memcpy(c->tee_pubkey, key.ptr, key.len);
    c->tee_pubkey_len = key.len;
}

RC ctl_ask_urls(const struct ctl_options *o, const char *list, size_t count,
                struct ctl_nodes *nodes) {
    struct ctl_options named = *o;
    nodes->wants_evidence = true;
    nodes->accepts_any_wallet = true;
    named.where.server = list;
    named.where.server_wallet = CTL_NO_WALLET;
    named.where.registry = NULL;
    ENSURE(ctl_nodes_open(nodes, &named) == CTL_DONE && nodes->count == count, NOMEM);
    ctl_nodes_ask(o, nodes);
    return OK;
}

static RC ask_enclaves(const struct ctl_options *o, struct ctl_survey *s) {
    char list[CTL_CANDIDATE_COUNT_MAX * URL_TARGET_BYTES] = "";
    AUTO(ctl_nodes_close) struct ctl_nodes nodes = { 0 };
    for (size_t i = 0; i < s->candidate_count; i++) {
        ctl_append(list, sizeof(list), "%s,", s->candidates[i].url);
    }
    TRY(ctl_ask_urls(o, list, s->candidate_count, &nodes));
    for (size_t i = 0; i < nodes.count; i++) {
        note_enclave(o, &nodes.at[i], &s->candidates[i]);
    }
    return OK;
}

/* ---- The chain ---- */

struct lookup {
    struct ctl_survey *s;
    struct wallet registry;
    bool funds; /* The nodes may have to pay for setting the hash. */
    struct auth_instance entries[CTL_CANDIDATE_COUNT_MAX];
    uint64_t balances_wei[CTL_CANDIDATE_COUNT_MAX];
    uint64_t gas_price_wei;
};

static RC add_call(struct jsonrpc_batch *batch, const struct wallet *contract,
                   const struct abi_call *call) {
    char to[WALLET_TEXT_BYTES];
    return jsonrpc_batch_add(batch, "eth_call",
                             json_pack("[{s:s,s:o},s]", "to", wallet_format(contract, to), "data",
                                       jsonrpc_data_json((struct span){ call->bytes, call->len }),
                                       "latest"));
}

static RC read_entry(const json_t *result, struct auth_instance *out, struct status *why) {
    uint8_t *bytes = NULL;
    size_t len = 0;
    TRY(jsonrpc_data(result, &bytes, &len));
    const struct rc rc = abi_decode_instance((struct span){ bytes, len }, out, why);
    ctl_free(bytes);
    return rc;
}

static RC read_registry(struct lookup *l, struct jsonrpc *rpc, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    const json_t *result = NULL;
    struct abi_call call;
    struct abi_word word;
    for (size_t i = 0; i < l->s->candidate_count; i++) {
        word = abi_word_of_wallet(&l->s->candidates[i].wallet);
        abi_encode_call(ABI_GET_INSTANCE_BY_WALLET, &word, &call);
        TRY(add_call(&batch, &l->registry, &call));
    }
    abi_encode("registrar()", NULL, 0, &call);
    TRY(add_call(&batch, &l->registry, &call));
    TRY(jsonrpc_send(rpc, &batch, why));
    for (size_t i = 0; i < l->s->candidate_count; i++) {
        TRY(jsonrpc_batch_result(&batch, i, &result, why));
        TRY(read_entry(result, &l->entries[i], why));
    }
    TRY(jsonrpc_batch_result(&batch, l->s->candidate_count, &result, why));
    TRY(jsonrpc_data_fixed(result, word.bytes, ABI_WORD_BYTES));
    memcpy(l->s->registrar.bytes, word.bytes + ABI_WORD_BYTES - WALLET_BYTES, WALLET_BYTES);
    return OK;
}

/* An amount above 2^64-1 wei reads as that. */
static RC read_wei(const struct jsonrpc_batch *batch, size_t idx, uint64_t *out,
                   struct status *why) {
    const json_t *result = NULL;
    TRY(jsonrpc_batch_result(batch, idx, &result, why));
    const struct rc rc = jsonrpc_quantity(result, out);
    return rc.err == E_TOO_BIG ? OK : rc;
}

static RC read_funds(struct lookup *l, struct jsonrpc *rpc, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    char wallet[WALLET_TEXT_BYTES];
    for (size_t i = 0; i < l->s->candidate_count; i++) {
        (void)wallet_format(&l->s->candidates[i].wallet, wallet);
        TRY(jsonrpc_batch_add(&batch, "eth_getBalance", json_pack("[s,s]", wallet, "latest")));
    }
    TRY(jsonrpc_batch_add(&batch, "eth_gasPrice", json_array()));
    TRY(jsonrpc_send(rpc, &batch, why));
    for (size_t i = 0; i < l->s->candidate_count; i++) {
        TRY(read_wei(&batch, i, &l->balances_wei[i], why));
    }
    return read_wei(&batch, l->s->candidate_count, &l->gas_price_wei, why);
}

static RC read_cb(void *ctx, struct jsonrpc *rpc, struct status *why) {
    struct lookup *l = ctx;
    TRY(read_registry(l, rpc, why));
    return l->funds ? read_funds(l, rpc, why) : OK;
}

static uint64_t funds_due(const struct lookup *l, size_t idx) {
    const uint64_t price_wei =
        l->gas_price_wei < GAS_PRICE_WEI_MAX ? l->gas_price_wei : GAS_PRICE_WEI_MAX;
    const uint64_t needed_wei = 2 * HASH_GAS * price_wei;
    const uint64_t wanted_wei = 2 * needed_wei > FUNDS_WEI_MIN ? 2 * needed_wei : FUNDS_WEI_MIN;
    return l->funds && l->balances_wei[idx] < wanted_wei / 2 ? wanted_wei - l->balances_wei[idx]
                                                             : 0;
}

static void note_entry(const struct lookup *l, size_t idx) {
    struct ctl_candidate *c = &l->s->candidates[idx];
    const struct auth_instance *entry = &l->entries[idx];
    char reason[STATUS_TEXT_BYTES] = "";
    if (c->state == CTL_CANDIDATE_SILENT) {
        return;
    }
    c->funds_wei = c->state == CTL_CANDIDATE_VERIFIED && c->is_named ? funds_due(l, idx) : 0;
    if (entry->id == 0) {
        return;
    }
    if (entry->status != AUTH_INSTANCE_ACTIVE) {
        ctl_append(reason, sizeof(reason),
                   "it is instance %" PRIu64 ", which is stopped on chain for good: start a new "
                   "enclave",
                   entry->id);
        ctl_candidate_refuse(c, reason);
    } else if (!url_equal(entry->url, c->url)) {
        ctl_append(reason, sizeof(reason),
                   "it is instance %" PRIu64 ", which is registered with another URL", entry->id);
        ctl_candidate_refuse(c, reason);
    } else if (c->state == CTL_CANDIDATE_VERIFIED) {
        c->state = CTL_CANDIDATE_LISTED;
    }
}

RC ctl_observe_candidates(const struct ctl_options *o, const struct ctl_nodes *listed,
                          struct ctl_urls *named, struct ctl_survey *s, struct status *why) {
    struct ctl_cluster cluster = ctl_cluster_of_options(o);
    choose(listed, named, s);
    TRY(s->candidate_count > 0 ? ask_enclaves(o, s) : OK);
    struct lookup l = { .s = s,
                        .registry = cluster.app_registry,
                        .funds = o->doctor.is_new_cluster && s->is_hash_unset && named->count > 0 };
    TRY(ctl_rpc_run(&o->where, &(struct ctl_rpc_task){ &cluster.chain_id, read_cb, &l }, why));
    for (size_t i = 0; i < s->candidate_count; i++) {
        note_entry(&l, i);
    }
    return OK;
}

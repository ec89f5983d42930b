/* SPDX-License-Identifier: Apache-2.0 */
/* Probes chain sources (probe.h). It reads each source's head, and then samples the same block from all. */
#include "novakmsctl/commands/cluster/probe.h"

#include <inttypes.h>

#include <uv.h>

#include "base/clock.h"
#include "base/text.h"
#include "ethereum/head.h"
#include "ethereum/jsonrpc.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/output.h"
#include "registry/chain.h"
#include "registry/contracts.h"

#define HEAD_AGE_S_MAX 30u /* The default of HEAD_STALL_SECONDS. */
#define DEPTH_BLOCKS 48u   /* The default confirmations take 35 of Base's 200 ms blocks. */
#define ATTEMPT_COUNT 4u
#define PAUSE_MS 700u

/* What a source says about one block. */
struct sample {
    struct head block;
    struct abi_word app_id; /* KMSRegistry's; zero before the contract was deployed. */
};

struct probe {
    const struct ctl_cluster_file *cluster;
    struct jsonrpc *rpc;
    struct head head;
    struct sample recent;
    struct rc rc;
    struct status why;
};

/* ---- Requests ---- */

/* Takes ownership of `name`, a block's number or tag. */
static RC read_block(struct probe *p, json_t *name, struct head *out) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    const json_t *block = NULL;
    uint64_t base_fee_wei = 0;
    TRY(jsonrpc_batch_add(&batch, "eth_getBlockByNumber", json_pack("[o,b]", name, 0)));
    TRY(jsonrpc_send(p->rpc, &batch, &p->why));
    TRY(jsonrpc_batch_result(&batch, 0, &block, &p->why));
    return jsonrpc_block(block, out, &base_fee_wei, &p->why);
}

/* Reads the app id at the hash of sample->block, `count` times in one batch. */
static RC read_state(struct probe *p, size_t count, struct sample *sample) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    struct abi_call call;
    char to[WALLET_TEXT_BYTES];
    abi_encode_call(ABI_KMS_APP_ID, NULL, &call);
    (void)wallet_format(&p->cluster->kms_registry, to);
    for (size_t i = 0; i < count; i++) {
        json_t *data = jsonrpc_data_json((struct span){ call.bytes, call.len });
        json_t *hash = jsonrpc_data_json((struct span){ sample->block.hash, HEAD_HASH_BYTES });
        TRY(jsonrpc_batch_add(
            &batch, "eth_call",
            json_pack("[{s:s,s:o},{s:o}]", "to", to, "data", data, "blockHash", hash)));
    }
    TRY(jsonrpc_send(p->rpc, &batch, &p->why));
    for (size_t i = 0; i < count; i++) {
        const json_t *result = NULL;
        TRY(jsonrpc_batch_result(&batch, i, &result, &p->why));
        const size_t len = json_string_length(result) == strlen("0x") ? 0 : ABI_WORD_BYTES;
        if (jsonrpc_data_fixed(result, sample->app_id.bytes, len).err != E_OK) {
            return FAIL(&p->why, MALFORMED, "eth_call returns no valid result");
        }
    }
    return OK;
}

/* Retries, because a load balancer's backends may trail the head that one of them has reported. With
 * no calls, it reads only the header. */
static RC read_sample(struct probe *p, uint64_t number, size_t call_count, struct sample *out) {
    struct rc rc = ERR(UNAVAILABLE);
    for (unsigned i = 0; i < ATTEMPT_COUNT && rc.err == E_UNAVAILABLE; i++) {
        uv_sleep(i * PAUSE_MS);
        rc = read_block(p, jsonrpc_quantity_json(number), &out->block);
        rc = rc.err == E_OK && call_count > 0 ? read_state(p, call_count, out) : rc;
    }
    return rc;
}

/* ---- Checks ---- */

static RC check_head(struct probe *p) {
    uint64_t chain_id = 0;
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    const json_t *result = NULL;
    TRY(jsonrpc_batch_add(&batch, "eth_chainId", json_array()));
    TRY(jsonrpc_send(p->rpc, &batch, &p->why));
    TRY(jsonrpc_batch_result(&batch, 0, &result, &p->why));
    TRY(jsonrpc_quantity(result, &chain_id));
    if (chain_id != p->cluster->chain_id) {
        return FAIL(&p->why, INVALID, "it has chain %" PRIu64 ", not %" PRIu64, chain_id,
                    p->cluster->chain_id);
    }
    TRY(read_block(p, json_string("latest"), &p->head));
    const uint64_t now_unix_s = clock_unix_ms() / 1000;
    const bool is_past = p->head.timestamp_unix_s <= now_unix_s;
    const uint64_t distance_s =
        is_past ? now_unix_s - p->head.timestamp_unix_s : p->head.timestamp_unix_s - now_unix_s;
    if (distance_s > HEAD_AGE_S_MAX) {
        return FAIL(&p->why, UNAVAILABLE, "by this machine's clock, its head is %" PRIu64 " s %s",
                    distance_s, is_past ? "old" : "in the future");
    }
    return OK;
}

/* Some sources keep only seconds of state, so each depth counts from a head that was just read. */
static RC read_oldest(struct probe *p, uint64_t *number) {
    struct head head = { 0 };
    TRY(read_block(p, json_string("latest"), &head));
    *number = head.number > DEPTH_BLOCKS ? head.number - DEPTH_BLOCKS : 0;
    return OK;
}

/* The app id never changes, so a later block's state may stand for that of the common block. */
static RC check_state(struct probe *p, uint64_t common) {
    struct sample older = { 0 };
    uint64_t oldest = 0;
    TRY(read_oldest(p, &oldest));
    struct rc rc = read_sample(p, common > oldest ? common : oldest, JSONRPC_REQUEST_CALL_COUNT_MAX,
                               &p->recent);
    if (rc.err != E_OK) {
        status_lead(&p->why, "it must run a batch of %u calls at a recent block's hash: ",
                    JSONRPC_REQUEST_CALL_COUNT_MAX);
        return rc;
    }
    TRY(common < oldest ? read_block(p, jsonrpc_quantity_json(common), &p->recent.block) : OK);
    TRY(read_oldest(p, &oldest));
    rc = read_sample(p, oldest, 1, &older);
    if (rc.err != E_OK) {
        status_lead(&p->why, "it must keep the state of %u blocks: ", DEPTH_BLOCKS);
        return rc;
    }
    /* A gateway that substitutes "latest" would agree until the first change in the registry. */
    struct sample unknown = p->recent;
    unknown.block.hash[0] ^= 1;
    if (read_state(p, 1, &unknown).err == E_OK) {
        return FAIL(&p->why, INVALID, "it ignores the block hash of an eth_call (EIP-1898)");
    }
    return OK;
}

static bool is_same(const struct sample *a, const struct sample *b) {
    return a->block.number == b->block.number &&
           a->block.timestamp_unix_s == b->block.timestamp_unix_s &&
           span_equal((struct span){ a->block.hash, HEAD_HASH_BYTES },
                      (struct span){ b->block.hash, HEAD_HASH_BYTES }) &&
           span_equal((struct span){ a->app_id.bytes, ABI_WORD_BYTES },
                      (struct span){ b->app_id.bytes, ABI_WORD_BYTES });
}

/* Gives a witness that lags as much time as it lags, which check_head has bounded. */
static bool reaches(struct probe *witness, const struct head *head) {
    struct sample sample = { 0 };
    if (witness->head.number >= head->number) {
        return true;
    }
    if (witness->head.timestamp_unix_s < head->timestamp_unix_s) {
        uv_sleep((unsigned)(head->timestamp_unix_s - witness->head.timestamp_unix_s) * 1000);
    }
    return read_sample(witness, head->number, 0, &sample).err == E_OK;
}

/* The samples are below the lowest head, so they do not show blocks that one source has invented. */
static RC check_height(struct probe *p, struct probe *all, size_t count) {
    bool has_witness = false;
    for (size_t i = 0; i < count; i++) {
        if (&all[i] == p || all[i].rc.err != E_OK) {
            continue;
        }
        has_witness = true;
        if (reaches(&all[i], &p->head)) {
            return OK;
        }
    }
    if (has_witness) {
        return FAIL(&p->why, INVALID, "no other source has its newest block, %" PRIu64,
                    p->head.number);
    }
    return OK;
}

/* Blames a source unless most of those that have responded agree with it. */
static RC check_agreement(struct probe *p, const struct probe *all, size_t count) {
    size_t same_count = 0;
    size_t sampled_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (all[i].rc.err == E_OK) {
            sampled_count++;
            same_count += is_same(&p->recent, &all[i].recent) ? 1 : 0;
        }
    }
    if (2 * same_count <= sampled_count) {
        return FAIL(&p->why, INVALID, "it disagrees with other sources about block %" PRIu64,
                    p->recent.block.number);
    }
    return OK;
}

bool ctl_sources_probe(const struct ctl_sources *sources, const struct ctl_cluster_file *cluster,
                       uint32_t timeout_ms) {
    const struct sources_list *list = &sources->list;
    struct probe probes[SOURCES_COUNT_MAX] = { 0 };
    uint64_t lowest = UINT64_MAX;
    bool are_usable = true;
    bool has_bad_certificate = false;
    ASSERT(sources->ca_pem.len > 0); /* Otherwise the system's CAs would be trusted. */
    for (size_t i = 0; i < list->count; i++) {
        struct probe *p = &probes[i];
        const struct jsonrpc_cfg cfg = { .url = list->at[i].url,
                                         .ca_pem = sources->ca_pem,
                                         .connect_timeout_ms = timeout_ms,
                                         .timeout_ms = timeout_ms,
                                         .total_ms = timeout_ms,
                                         .attempt_count_max = 2,
                                         .observer = &ctl_chain_observer,
                                         .answer_bytes_max = CHAIN_RPC_ANSWER_BYTES };
        p->cluster = cluster;
        p->rc = jsonrpc_init(&p->rpc, &cfg, &p->why);
        p->rc = p->rc.err == E_OK ? check_head(p) : p->rc;
        lowest = p->rc.err == E_OK && p->head.number < lowest ? p->head.number : lowest;
    }
    for (size_t i = 0; i < list->count; i++) {
        struct probe *p = &probes[i];
        p->rc = p->rc.err == E_OK ? check_state(p, lowest) : p->rc;
    }
    for (size_t i = 0; i < list->count; i++) {
        struct probe *p = &probes[i];
        p->rc = p->rc.err == E_OK ? check_height(p, probes, list->count) : p->rc;
    }
    for (size_t i = 0; i < list->count; i++) {
        struct probe *p = &probes[i];
        jsonrpc_close(&p->rpc);
        const struct rc rc = p->rc.err == E_OK ? check_agreement(p, probes, list->count) : p->rc;
        if (rc.err == E_OK) {
            ctl_warn("chain source %s works, at block %" PRIu64 ".", list->at[i].host,
                     p->head.number);
        } else {
            status_complete(&p->why, rc);
            ctl_warn("chain source %s is unusable: %s.", list->at[i].host, p->why.text);
            are_usable = false;
            has_bad_certificate =
                has_bad_certificate || text_find(span_str(p->why.text), "certificate").len > 0;
        }
    }
    if (has_bad_certificate) {
        ctl_warn(
            "this run trusted only the CA certificates %s. To name others, add --chain-ca FILE.",
            sources->ca_origin);
    }
    return are_usable;
}

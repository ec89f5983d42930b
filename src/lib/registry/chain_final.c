/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out whether any reorganization can still remove an entry of KMSGenerations (chain_generations.h). */
#include "registry/chain_generations.h"
#include "registry/chain_internal.h"

#define ENTRY_WORD_COUNT 3u
#define ENTRY_BYTES ((size_t)ENTRY_WORD_COUNT * ABI_WORD_BYTES)

struct query {
    struct generation_entry entry;
    bool is_final;
};

static RC read_final_block(struct chain *chain, struct head *out, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    const json_t *block = NULL;
    uint64_t base_fee_wei = 0;
    TRY(jsonrpc_batch_add(&batch, "eth_getBlockByNumber", json_pack("[s, b]", "finalized", 0)));
    TRY(chain_send(chain, &batch, why));
    TRY(jsonrpc_batch_result(&batch, 0, &block, why));
    return jsonrpc_block(block, out, &base_fee_wei, why);
}

static RC read_final(struct chain *chain, void *arg, struct status *why) {
    struct query *query = arg;
    const size_t idx = query->entry.number - 1;
    const struct chain_want want = { .function = ABI_ENTRIES,
                                     .slot_count = 1 + ENTRY_WORD_COUNT * query->entry.number };
    AUTO(chain_reads_close) struct chain_reads reads = { 0 };
    struct span data = SPAN_EMPTY;
    struct span entries = SPAN_EMPTY;
    TRY(chain_refresh_head(chain, false, why));
    TRY(read_final_block(chain, &reads.block, why));
    TRY(chain_read_one(chain, &reads, &want, &data, why));
    TRY(abi_decode_list(data, ENTRY_BYTES, GENERATION_MAX, &entries, why));
    query->is_final = idx < entries.len / ENTRY_BYTES &&
                      generation_hash_equal(entries.ptr + idx * ENTRY_BYTES, query->entry.hash);
    return OK;
}

RC chain_check_final(struct chain *chain, struct generation_entry entry, struct status *why) {
    struct query query = { .entry = entry };
    TRY(chain_run(chain, read_final, &query, why));
    return query.is_final
               ? OK
               : FAIL(why, NOT_FOUND, "the finalized block lacks entry %u", entry.number);
}

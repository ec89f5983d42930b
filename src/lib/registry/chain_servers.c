/* SPDX-License-Identifier: Apache-2.0 */
/* Copes with imperfect servers: waits for state that trails the head, repeats a failed read at the
 * next server of the list, and falls back to an old head if the reader allows that. */
#include <string.h>

#include "base/clock.h"
#include "base/text.h"
#include "registry/chain_internal.h"

/* The pauses between requests for missing state double within these bounds. */
#define PAUSE_MS_MIN 200u
#define PAUSE_MS_MAX 1000u

/* ---- State that trails the head ---- */

/* Servers share no error code for a block that they lack. They say "header not found", "unknown
 * block", "missing trie node" and the like, and a light client passes such texts on. Limits on gas
 * and on the age of proofs mention blocks too, but waiting does not help there. */
static bool says_block_is_missing(const struct jsonrpc_error *error) {
    static const char *const words[] = { "block", "header", "state", "trie node", "not found" };
    const struct span text = span_str(error->message);
    if (error->is_revert || text_find(text, "gas").len > 0 || text_find(text, "window").len > 0) {
        return false;
    }
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (text_find(text, words[i]).len > 0) {
            return true;
        }
    }
    return false;
}

/* Only the head's state is awaited, because a server may keep no past state. It keeps all headers. */
static bool is_too_early(const struct chain *chain, const struct jsonrpc_batch *batch, size_t idx) {
    const struct jsonrpc_call *call = &batch->calls[idx];
    const bool is_header = strcmp(call->method, "eth_getBlockByNumber") == 0;
    struct jsonrpc_error error;
    uint64_t block = 0;
    if (jsonrpc_quantity(json_array_get(call->params, is_header ? 0 : 1), &block).err != E_OK ||
        (!is_header && block != chain->head.number)) {
        return false;
    }
    return jsonrpc_batch_error(batch, idx, &error) ? says_block_is_missing(&error)
                                                   : is_header && json_is_null(call->result);
}

/* All batches at one head share one waiting period, which starts at the first failure. */
static bool should_wait(struct chain *chain, const struct jsonrpc_batch *batch, uint32_t pause_ms) {
    bool is_early = false;
    for (size_t i = 0; i < batch->count && !is_early; i++) {
        is_early = is_too_early(chain, batch, i);
    }
    if (is_early && chain->state_due_at_ms == 0) {
        chain->state_due_at_ms = clock_mono_ms() + chain->cfg.state_wait_ms;
    }
    return is_early && clock_mono_ms() + pause_ms <= chain->state_due_at_ms;
}

static RC send_to_server(struct chain *chain, struct jsonrpc_batch *batch, struct status *why) {
    uint32_t pause_ms = PAUSE_MS_MIN;
    for (;;) {
        chain->sent_at_ms = chain->cfg.mono_ms();
        TRY(jsonrpc_send(chain->rpc, batch, why));
        if (!should_wait(chain, batch, pause_ms) || !jsonrpc_pause(chain->rpc, pause_ms)) {
            return OK;
        }
        pause_ms = 2 * pause_ms < PAUSE_MS_MAX ? 2 * pause_ms : PAUSE_MS_MAX;
    }
}

RC chain_send(struct chain *chain, struct jsonrpc_batch *batch, struct status *why) {
    chain->sent_at_ms = chain->cfg.mono_ms();
    const struct rc rc = chain->cfg.sources != NULL
                             ? sources_send(chain->cfg.sources, chain->cfg.account, batch, why)
                             : send_to_server(chain, batch, why);
    chain->has_head = chain->has_head && rc.err == E_OK;
    return rc;
}

/* ---- Old heads ---- */

RC chain_date_head(struct chain *chain, const struct head *head, struct head_instant at,
                   struct status *why) {
    const struct rc rc = head_take(&chain->anchor, head, at, &chain->as_of_mono_ms, why);
    if (rc.err == E_MALFORMED || head->timestamp_unix_s < chain->newest_unix_s) {
        return rc;
    }
    chain->newest_unix_s = head->timestamp_unix_s;
    chain->has_refused_old = rc.err != E_OK && at.asked_mono_ms >= chain->old_until_ms;
    if (rc.err == E_OK || chain->has_refused_old) {
        return rc;
    }
    const uint64_t now_unix_s = at.answered_unix_ms / 1000;
    const uint64_t age_s =
        now_unix_s > head->timestamp_unix_s ? now_unix_s - head->timestamp_unix_s : 0;
    if (chain->cfg.old_head_s_max != 0 && age_s > chain->cfg.old_head_s_max) {
        return rc;
    }
    chain->as_of_mono_ms = at.asked_mono_ms;
    chain->cfg.accept_old_head_cb(head->number, age_s);
    *why = (struct status){ 0 };
    return OK;
}

/* ---- The list of servers ---- */

/* Forgets the previous server's head, its limits, and the records that were invalid there. */
static void change_server(struct chain *chain, size_t server_idx) {
    chain->server_idx = server_idx;
    chain->has_head = false;
    head_forget_blocks(&chain->anchor);
    chain->single_until_ms = 0;
    chain->few_until_ms = 0;
    for (size_t i = 0; i < chain->member_count; i++) {
        chain->members[i]->again_at_ms = 0;
    }
}

struct task {
    struct chain *chain;
    chain_read_fn read;
    void *arg;
};

static RC run_task(void *ctx, struct jsonrpc *rpc, struct status *why) {
    const struct task *task = ctx;
    if (jsonrpc_server_idx(rpc) != task->chain->server_idx) {
        change_server(task->chain, jsonrpc_server_idx(rpc));
    }
    return task->read(task->chain, task->arg, why);
}

RC chain_run(struct chain *chain, chain_read_fn read, void *arg, struct status *why) {
    struct task task = { chain, read, arg };
    if (chain->cfg.sources != NULL) {
        *why = (struct status){ 0 };
        return read(chain, arg, why);
    }
    chain->has_refused_old = false;
    const struct rc rc = jsonrpc_run(chain->rpc, run_task, &task, why);
    if (rc.err == E_OK || !chain->has_refused_old) {
        return rc;
    }
    if (chain->cfg.accept_old_head_cb == NULL) {
        const struct status cause = *why;
        status_set(why, cause.code, "%s (the chain has halted, or the server is behind)",
                   cause.text);
        return rc;
    }
    /* After this time, all servers are asked for a fresh head again. */
    chain->old_until_ms = chain->cfg.mono_ms() + chain->cfg.head_stall_ms;
    return jsonrpc_run(chain->rpc, run_task, &task, why);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Applies one policy to all of a command's readers of the chain (chain.h). */
#include "novakmsctl/common/chain.h"

#include <inttypes.h>
#include <pthread.h>
#include <string.h>

#include "base/clock.h"
#include "base/default.h"
#include "base/text.h"
#include "ethereum/rpc_urls.h"
#include "libnovakms/call/raw.h"
#include "libnovakms/connection/members.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"

/* A short --timeout is meant for nodes, and leaves a request for the members this long. */
#define TIMEOUT_MS_MIN 10000u

/* Constant after ctl_chain_setup. */
static uint32_t halt_s_max;
static uint32_t timeout_ms = CHAIN_RPC_TIMEOUT_MS;

/* ---- Failed servers ---- */

static pthread_mutex_t failed_lock = PTHREAD_MUTEX_INITIALIZER;
static char *failed_urls[RPC_URLS_COUNT_MAX]; /* Kept until the process exits. */
static size_t failed_count;

static bool has_failed_cb(const char *url) {
    bool is_listed = false;
    (void)pthread_mutex_lock(&failed_lock);
    for (size_t i = 0; i < failed_count && !is_listed; i++) {
        is_listed = strcmp(failed_urls[i], url) == 0;
    }
    (void)pthread_mutex_unlock(&failed_lock);
    return is_listed;
}

static void failed_cb(const char *url, const struct status *why) {
    char shown[URL_SHOWN_BYTES];
    if (has_failed_cb(url)) {
        return;
    }
    ctl_warn("warning: trying the next RPC server after %s: %s.", url_show(url, shown), why->text);
    (void)pthread_mutex_lock(&failed_lock);
    if (failed_count < RPC_URLS_COUNT_MAX) {
        failed_urls[failed_count] = strdup(url);
        failed_count += failed_urls[failed_count] != NULL ? 1 : 0;
    }
    (void)pthread_mutex_unlock(&failed_lock);
}

static void limited_cb(const struct status *why) {
    static atomic_bool has_warned;
    if (!atomic_exchange(&has_warned, true)) {
        ctl_warn("warning: waiting for the RPC server's rate limit: %s.", why->text);
    }
}

const struct jsonrpc_observer ctl_chain_observer = { failed_cb, has_failed_cb, limited_cb };

/* ---- Halts ---- */

static atomic_bool has_old_head;

static void old_head_cb(uint64_t block, uint64_t age_s) {
    static atomic_bool has_warned;
    atomic_store(&has_old_head, true);
    if (!atomic_exchange(&has_warned, true)) {
        ctl_warn("warning: the chain has halted, or your RPC servers are behind: the newest block, "
                 "%" PRIu64 ", is %" PRIu64 " s old. Using the registry as of that block.",
                 block, age_s);
    }
}

bool ctl_is_refused_for_halt(const char *text) {
    return strstr(text, "the chain has halted; retry") != NULL;
}

bool ctl_chain_take_halt(void) {
    return atomic_exchange(&has_old_head, false);
}

/* ---- Readers of the registry ---- */

static void adjust(struct registry_chain_cfg *cfg) {
    cfg->observer = &ctl_chain_observer;
    cfg->accept_old_head_cb = halt_s_max != 0 ? old_head_cb : NULL;
    cfg->old_head_s_max = halt_s_max;
    DEFAULT(cfg->timeout_ms, timeout_ms);
}

void ctl_chain_setup(const struct ctl_options *o) {
    /* A stranded node's data must be saved however long the halt lasts, and that file claims nothing. */
    halt_s_max = o->backup.unproven ? CTL_HALT_S_ANY : o->command->halt_s_max;
    if (o->where.timeout_ms != 0) {
        timeout_ms = o->where.timeout_ms > TIMEOUT_MS_MIN ? o->where.timeout_ms : TIMEOUT_MS_MIN;
    }
    client_members_adjust_all(adjust);
}

RC ctl_chain_open(struct chain **out, const struct registry_chain_cfg *cfg, struct status *why) {
    struct registry_chain_cfg adjusted = *cfg;
    adjust(&adjusted);
    return chain_init(out, &adjusted, why);
}

void ctl_chain_await_members(struct novakms *client, const struct novakms_cfg *cfg) {
    struct status why = { 0 };
    size_t count = 0;
    if (cfg->rpc_url == NULL ||
        rpc_urls_check(text_setting(cfg->rpc_url), &count, &why).err != E_OK) {
        return;
    }
    /* --timeout includes the read, but not the time for passing over other servers. */
    client_await_members(client, cfg->timeout_ms == 0
                                     ? NOVAKMS_TIMEOUT_MAX_MS
                                     : (uint32_t)(count - 1) * CHAIN_STATE_WAIT_MS);
}

/* ---- Other reads ---- */

struct attempt {
    const struct ctl_rpc_task *task;
    uint64_t chain_id; /* Required, or 0. */
    bool needs_fresh_head;
    bool has_met_old_head;
};

bool ctl_chain_is_old(uint64_t block_unix_s) {
    return block_unix_s < (clock_unix_ms() - CHAIN_HEAD_STALL_MS - CHAIN_HEAD_SKEW_MS) / 1000;
}

static RC check_head(struct attempt *attempt, struct jsonrpc *rpc, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    const json_t *block = NULL;
    uint64_t unix_s = 0;
    TRY(jsonrpc_batch_add(&batch, "eth_getBlockByNumber", json_pack("[s, b]", "latest", 0)));
    TRY(jsonrpc_send(rpc, &batch, why));
    TRY(jsonrpc_batch_result(&batch, 0, &block, why));
    TRY(jsonrpc_quantity(json_object_get(block, "timestamp"), &unix_s));
    const uint64_t now_unix_s = clock_unix_ms() / 1000;
    if (!ctl_chain_is_old(unix_s)) {
        return OK;
    }
    attempt->has_met_old_head = true;
    return FAIL(why, UNAVAILABLE, "its newest block is %" PRIu64 " s old", now_unix_s - unix_s);
}

static RC attempt_cb(void *ctx, struct jsonrpc *rpc, struct status *why) {
    struct attempt *attempt = ctx;
    const struct ctl_rpc_task *task = attempt->task;
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    const json_t *result = NULL;
    uint64_t chain_id = 0;
    TRY(jsonrpc_batch_add(&batch, "eth_chainId", json_array()));
    TRY(jsonrpc_send(rpc, &batch, why));
    TRY(jsonrpc_batch_result(&batch, 0, &result, why));
    TRY(jsonrpc_quantity(result, &chain_id));
    if (attempt->chain_id != 0 && chain_id != attempt->chain_id) {
        return FAIL(why, INVALID,
                    "the server reports chain %" PRIu64 ", but --chain-id is %" PRIu64, chain_id,
                    attempt->chain_id);
    }
    TRY(attempt->needs_fresh_head ? check_head(attempt, rpc, why) : OK);
    *task->chain_id = chain_id;
    return task->read(task->ctx, rpc, why);
}

RC ctl_rpc_run(const struct cli_where *where, const struct ctl_rpc_task *task, struct status *why) {
    const uint32_t ms = where->timeout_ms != 0 ? where->timeout_ms : CHAIN_RPC_TIMEOUT_MS;
    const struct jsonrpc_cfg cfg = { .url = where->rpc_url,
                                     .connect_timeout_ms = NOVAKMS_TIMEOUT_DEFAULT_MS,
                                     .timeout_ms = ms,
                                     .total_ms = ms + CHAIN_RPC_RETRY_MS,
                                     .attempt_count_max = CHAIN_RPC_ATTEMPT_COUNT,
                                     .backoff_ms = CHAIN_RPC_BACKOFF_MS,
                                     .answer_bytes_max = CHAIN_RPC_ANSWER_BYTES,
                                     .observer = &ctl_chain_observer };
    struct attempt attempt = { .task = task, .chain_id = *task->chain_id };
    AUTO(jsonrpc_close) struct jsonrpc *rpc = NULL;
    TRY(jsonrpc_init(&rpc, &cfg, why));
    attempt.needs_fresh_head = jsonrpc_server_count(rpc) > 1;
    const struct rc rc = jsonrpc_run(rpc, attempt_cb, &attempt, why);
    if (rc.err == E_OK || !attempt.has_met_old_head) {
        return rc;
    }
    attempt.needs_fresh_head = false;
    return jsonrpc_run(rpc, attempt_cb, &attempt, why);
}

bool ctl_rpc_may_have_api_key(const char *urls) {
    struct span list = text_setting(urls);
    struct span url = SPAN_EMPTY;
    while (rpc_urls_next(&list, &url)) {
        struct url_parts parts = { 0 };
        struct status why = { 0 };
        if (rpc_urls_parse(url, &parts, &why).err != E_OK || !parts.is_origin) {
            return true;
        }
    }
    return false;
}

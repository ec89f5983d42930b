/* SPDX-License-Identifier: Apache-2.0 */
/* The connection to the chain: validates the head, reads single values such as the master
 * secret's hash, and implements the registry interface.
 *
 * A client with several servers moves to the next if one is down, limits requests, fails a call, has
 * another chain, is syncing, or is over 35 s behind. If a server lacks the state of its newest block, the
 * call is first repeated at that block for 7 s, as in a node. A server without eth_syncing is used. */
#include "registry/chain.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/default.h"
#include "base/hex.h"
#include "registry/chain_internal.h"

struct chain_registry {
    struct registry base;
    struct chain *chain;
};

/* ---- Error messages ---- */

RC chain_blame(const struct chain *chain, struct rc rc, struct status *why) {
    if (chain->cfg.sources != NULL) {
        status_lead(why, "chain sources: ");
    } else {
        status_lead(why, "chain RPC %s: ", jsonrpc_where(chain->rpc));
    }
    return rc;
}

RC chain_refuse(const struct chain *chain, struct rc rc, enum abi_function function,
                struct status *why) {
    status_lead(why, "%s returned invalid data: ", abi_function_name(function));
    return chain_blame(chain, rc.err == E_TOO_BIG ? rc : ERR(MALFORMED), why);
}

/* ---- Calls ---- */

/* Sources may have different blocks with the same number. */
json_t *chain_block_json(const struct chain *chain, const struct head *block) {
    if (chain->cfg.sources == NULL) {
        return jsonrpc_quantity_json(block->number);
    }
    return json_pack("{s:o}", "blockHash",
                     jsonrpc_data_json((struct span){ block->hash, HEAD_HASH_BYTES }));
}

/* Returns result idx. A revert is the request's fault and not the server's, so it becomes
 * MALFORMED. */
static RC result_of(struct chain *chain, const struct jsonrpc_batch *batch, size_t idx,
                    const json_t **out, struct status *why) {
    struct rc rc = jsonrpc_batch_result(batch, idx, out, why);
    if (rc.err != E_OK) {
        chain->has_head = false;
        rc = chain_blame(chain, rc, why);
    }
    return rc.err == E_DENIED ? ERR(MALFORMED) : rc;
}

/* ---- The head ---- */

static RC refuse_head(struct chain *chain, const char *text, struct status *why) {
    return chain_blame(chain, FAIL(why, MALFORMED, "%s", text), why);
}

static RC check_chain_id(struct chain *chain, const json_t *result, struct status *why) {
    uint64_t id = 0;
    struct rc rc = jsonrpc_quantity(result, &id);
    if (rc.err == E_MALFORMED) {
        return refuse_head(chain, "eth_chainId must return a quantity", why);
    }
    if (rc.err != E_OK || id != chain->cfg.chain_id) {
        rc = FAIL(why, MALFORMED, "the chain id is %llu, must be %llu", (unsigned long long)id,
                  (unsigned long long)chain->cfg.chain_id);
        return chain_blame(chain, rc, why);
    }
    return OK;
}

enum { CALL_CHAIN_ID, CALL_BLOCK, CALL_SYNCING };

/* Without a block, Helios reports the Unix time as its lag: "out of sync: 1798584156 seconds behind". */
static bool says_no_block(const struct jsonrpc_error *error) {
    static const char lead[] = "out of sync: ";
    const char *at = strstr(error->message, lead);
    return at != NULL && strspn(at + strlen(lead), "0123456789") >= 10;
}

/* A syncing light client reports how far it is behind in its error for the newest block. A server
 * need not have eth_syncing, because the head's age is checked anyway. */
static RC check_syncing(struct chain *chain, const struct jsonrpc_batch *batch,
                        struct status *why) {
    const json_t *result = batch->calls[CALL_SYNCING].result;
    struct jsonrpc_error error;
    const bool has_more = jsonrpc_batch_error(batch, CALL_BLOCK, &error);
    if (has_more && says_no_block(&error)) {
        return chain_blame(chain, FAIL(why, UNAVAILABLE, "the light client has no block yet"), why);
    }
    if (result == NULL || json_is_false(result)) {
        return OK;
    }
    if (!json_is_object(result)) {
        return refuse_head(chain, "eth_syncing must return false or an object", why);
    }
    struct rc rc = FAIL(why, UNAVAILABLE, "it is still syncing%s%s", has_more ? ": " : "",
                        has_more ? error.message : "");
    return chain_blame(chain, rc, why);
}

static RC take_block(struct chain *chain, const json_t *block, struct head *head,
                     uint64_t *base_fee_wei, struct status *why) {
    const struct rc rc = jsonrpc_block(block, head, base_fee_wei, why);
    return rc.err == E_OK ? OK : chain_blame(chain, rc, why);
}

static RC judge_head(struct chain *chain, const struct jsonrpc_batch *batch, struct head_instant at,
                     struct status *why) {
    const json_t *chain_id = NULL;
    const json_t *block = NULL;
    struct head head = { 0 };
    TRY(result_of(chain, batch, CALL_CHAIN_ID, &chain_id, why));
    TRY(check_chain_id(chain, chain_id, why));
    TRY(check_syncing(chain, batch, why));
    TRY(result_of(chain, batch, CALL_BLOCK, &block, why));
    TRY(take_block(chain, block, &head, &chain->base_fee_wei, why));
    struct rc rc = chain_date_head(chain, &head, at, why);
    if (rc.err != E_OK) {
        return chain_blame(chain, rc, why);
    }
    chain->head = head;
    chain->as_of_unix_ms = head.timestamp_unix_s * 1000;
    return OK;
}

static RC ask_head(struct chain *chain, bool asks_syncing, struct jsonrpc_batch *batch,
                   struct status *why) {
    jsonrpc_batch_close(batch);
    TRY(jsonrpc_batch_add(batch, "eth_chainId", json_array()));
    TRY(jsonrpc_batch_add(batch, "eth_getBlockByNumber", json_pack("[s, b]", "latest", 0)));
    TRY(asks_syncing ? jsonrpc_batch_add(batch, "eth_syncing", json_array()) : OK);
    return chain_send(chain, batch, why);
}

static RC read_head(struct chain *chain, struct jsonrpc_batch *batch, struct status *why) {
    struct head_instant at = { .asked_mono_ms = chain->cfg.mono_ms() };
    const struct rc rc = ask_head(chain, true, batch, why);
    /* A gateway may reject a whole batch because of one method that it does not allow. */
    TRY(batch->is_refused ? ask_head(chain, false, batch, why) : rc);
    at.answered_mono_ms = chain->cfg.mono_ms();
    at.answered_unix_ms = chain->cfg.unix_ms();
    chain->head_read_ms = at.asked_mono_ms;
    chain->state_due_at_ms = 0;
    return judge_head(chain, batch, at, why);
}

static RC read_agreed_head(struct chain *chain, struct status *why) {
    struct sources_head agreed;
    chain->head_read_ms = chain->cfg.mono_ms();
    TRY(sources_read_head(chain->cfg.sources, chain->cfg.account, &agreed, why));
    chain->head = agreed.head;
    chain->base_fee_wei = agreed.base_fee_wei;
    chain->as_of_mono_ms = agreed.as_of_mono_ms;
    chain->as_of_unix_ms = agreed.as_of_unix_ms;
    chain->is_halted = agreed.is_halted;
    return OK;
}

bool chain_is_halted(const struct chain *chain) {
    return chain->is_halted;
}

RC chain_refresh_head(struct chain *chain, bool is_new, struct status *why) {
    uint64_t now_ms = chain->cfg.mono_ms();
    if (!is_new && chain->has_head && now_ms - chain->head_read_ms < chain->cfg.head_reuse_ms) {
        return OK;
    }
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    struct rc rc =
        chain->cfg.sources != NULL ? read_agreed_head(chain, why) : read_head(chain, &batch, why);
    chain->has_head = rc.err == E_OK;
    return rc;
}

/* ---- Confirmations ---- */

RC chain_read_block(struct chain *chain, uint64_t depth, struct head *out, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    const json_t *block = NULL;
    uint64_t base_fee_wei = 0;
    uint64_t number = chain->head.number - depth;
    TRY(jsonrpc_batch_add(&batch, "eth_getBlockByNumber",
                          json_pack("[o, b]", jsonrpc_quantity_json(number), 0)));
    TRY(chain_send(chain, &batch, why));
    TRY(result_of(chain, &batch, 0, &block, why));
    TRY(take_block(chain, block, out, &base_fee_wei, why));
    if (out->number != number) {
        return refuse_head(chain, "eth_getBlockByNumber returned a different block", why);
    }
    return OK;
}

static uint64_t excess(uint64_t a, uint64_t b) {
    return a > b ? a - b : 0;
}

bool chain_is_confirmed(const struct chain *chain, const struct head *block) {
    /* Timestamps are rounded down, so their difference may overstate the time by almost a second. */
    uint64_t elapsed_s = excess(excess(chain->head.timestamp_unix_s, block->timestamp_unix_s), 1);
    return excess(chain->head.number, block->number) >= chain->cfg.confirmation_count &&
           elapsed_s >= chain->cfg.confirmation_s;
}

/* Doubles the depth until a block is confirmed, and then bisects. An estimate could move backward
 * between two reads, and a confirmed change would then seem to be undone. */
RC chain_find_confirmed(struct chain *chain, struct head *out, struct status *why) {
    uint64_t young_depth = chain->cfg.confirmation_count - 1; /* Known to be unconfirmed. */
    uint64_t old_depth = 0;                                   /* Known to be confirmed, or 0. */
    uint64_t depth = chain->cfg.confirmation_count;
    while (old_depth == 0 || old_depth - young_depth > 1) {
        struct head block = { 0 };
        depth = depth < chain->head.number ? depth : chain->head.number;
        ENSURE(depth > young_depth, UNAVAILABLE);
        TRY(chain_read_block(chain, depth, &block, why));
        if (chain_is_confirmed(chain, &block)) {
            old_depth = depth;
            *out = block;
        } else {
            young_depth = depth;
        }
        depth = old_depth == 0 ? 2 * depth : young_depth + (old_depth - young_depth) / 2;
    }
    return OK;
}

/* The registry records a registration's timestamp, but not its block. That block is known only to
 * precede every block with a later timestamp. */
static RC confirm_registration(struct chain *chain, uint64_t unix_s, bool *is_confirmed,
                               struct status *why) {
    const struct head newest = { .number =
                                     excess(chain->head.number, chain->cfg.confirmation_count),
                                 .timestamp_unix_s = unix_s };
    struct head next = { 0 };
    if (chain_is_confirmed(chain, &newest)) {
        TRY(chain_read_block(chain, chain->cfg.confirmation_count - 1, &next, why));
        *is_confirmed = unix_s < next.timestamp_unix_s;
    }
    return OK;
}

struct instance_query {
    struct registry_question question;
    bool *is_confirmed;
};

static RC read_instance(struct chain *chain, void *arg, struct status *why) {
    struct instance_query *query = arg;
    struct registry_question *const question = &query->question;
    const struct registry_reading reading = { .questions = &question, .question_count = 1 };
    TRY(chain_refresh_head(chain, true, why));
    TRY(chain_read(chain, &reading, why));
    if (question->rc.err != E_OK) {
        *why = question->why;
        return question->rc;
    }
    if (question->facts.found && query->is_confirmed != NULL) {
        TRY(confirm_registration(chain, question->facts.instance.registered_unix_s,
                                 query->is_confirmed, why));
    }
    return OK;
}

RC chain_read_instance(struct chain *chain, const struct wallet *wallet, struct auth_facts *facts,
                       bool *is_confirmed, struct status *why) {
    struct instance_query query = {
        .question = { .wallet = *wallet, .facts = *facts, .is_whole = true },
        .is_confirmed = is_confirmed
    };
    *facts = (struct auth_facts){ 0 };
    if (is_confirmed != NULL) {
        *is_confirmed = false;
    }
    TRY(chain_run(chain, read_instance, &query, why));
    *facts = query.question.facts;
    return OK;
}

RC chain_read_one(struct chain *chain, struct chain_reads *reads, const struct chain_want *want,
                  struct span *data, struct status *why) {
    size_t idx = 0;
    TRY(chain_reads_want(reads, want, &idx));
    TRY(chain_reads_make(chain, reads, why));
    return chain_reads_data(chain, reads, idx, data, why);
}

/* ---- The master secret's hash ---- */

/* Calls a function that has no arguments and returns one word. */
static RC read_word(struct chain *chain, enum abi_function function, const struct head *block,
                    struct abi_word *out, struct status *why) {
    AUTO(chain_reads_close) struct chain_reads reads = { .block = *block };
    const struct chain_want want = { .function = function, .slot_count = 1 };
    struct span data = SPAN_EMPTY;
    TRY(chain_read_one(chain, &reads, &want, &data, why));
    struct rc rc = abi_decode_word(data, out, why);
    return rc.err == E_OK ? OK : chain_refuse(chain, rc, function, why);
}

static RC read_hash(struct chain *chain, const struct head *block,
                    uint8_t out[static CHAIN_HASH_BYTES], struct status *why) {
    struct abi_word word;
    TRY(read_word(chain, ABI_MASTER_SECRET_HASH, block, &word, why));
    memcpy(out, word.bytes, CHAIN_HASH_BYTES);
    return OK;
}

static bool hash_equal(const uint8_t *a, const uint8_t *b) {
    return span_equal((struct span){ a, CHAIN_HASH_BYTES }, (struct span){ b, CHAIN_HASH_BYTES });
}

/* Returns true if every read since a confirmed block has returned latest. */
static bool has_stood(struct chain *chain, const uint8_t *latest) {
    if (!chain->has_hash || !hash_equal(chain->hash, latest) ||
        chain->head.number < chain->hash_since.number) {
        chain->has_hash = true;
        chain->hash_since = chain->head;
        memcpy(chain->hash, latest, CHAIN_HASH_BYTES);
    }
    return chain_is_confirmed(chain, &chain->hash_since);
}

static RC read_confirmed_hash(struct chain *chain, struct status *why) {
    struct head block = { 0 };
    TRY(chain_find_confirmed(chain, &block, why));
    return read_hash(chain, &block, chain->confirmed_hash, why);
}

/* Determines the hash at the newest confirmed block. For that a light client needs a state proof
 * from its upstream server, which may keep no past state. The hash is then confirmed only by
 * observing it for long enough. */
static RC confirm_hash(struct chain *chain, const uint8_t *latest, struct status *why) {
    struct rc rc = OK;
    if (has_stood(chain, latest)) {
        memcpy(chain->confirmed_hash, latest, CHAIN_HASH_BYTES);
    } else {
        rc = read_confirmed_hash(chain, why);
    }
    chain->has_confirmed = chain->has_confirmed || rc.err == E_OK;
    if (!chain->has_confirmed && err_class(rc.err) == ERR_RETRY) {
        status_set(
            why, STATUS_UNAVAILABLE,
            "no confirmed block's state is available; the hash was first read at block %llu, "
            "and is confirmed %u blocks and %u s later",
            (unsigned long long)chain->hash_since.number, chain->cfg.confirmation_count,
            chain->cfg.confirmation_s);
        rc = chain_blame(chain, rc, why);
    }
    return chain->has_confirmed && err_class(rc.err) == ERR_RETRY ? OK : rc;
}

static RC read_secret_hash(struct chain *chain, void *arg, struct status *why) {
    struct chain_secret_hash *out = arg;
    struct chain_secret_hash hash = { 0 };
    *out = hash;
    TRY(chain_refresh_head(chain, true, why));
    TRY(read_hash(chain, &chain->head, hash.latest, why));
    TRY(confirm_hash(chain, hash.latest, why));
    *why = (struct status){ 0 };
    memcpy(hash.confirmed, chain->confirmed_hash, CHAIN_HASH_BYTES);
    hash.head = chain->head;
    hash.as_of_mono_ms = chain->as_of_mono_ms;
    *out = hash;
    return OK;
}

RC chain_read_secret_hash(struct chain *chain, struct chain_secret_hash *out, struct status *why) {
    return chain_run(chain, read_secret_hash, out, why);
}

static RC read_address(struct chain *chain, enum abi_function function, struct wallet *out,
                       struct status *why) {
    struct abi_word word;
    TRY(read_word(chain, function, &chain->head, &word, why));
    memcpy(out->bytes, word.bytes + sizeof(word.bytes) - WALLET_BYTES, WALLET_BYTES);
    const struct abi_word padded = abi_word_of_wallet(out);
    if (!span_equal((struct span){ word.bytes, sizeof(word.bytes) },
                    (struct span){ padded.bytes, sizeof(padded.bytes) })) {
        *out = (struct wallet){ 0 };
        return chain_refuse(chain, FAIL(why, MALFORMED, "the value is not an address"), function,
                            why);
    }
    return OK;
}

static RC read_owner(struct chain *chain, void *arg, struct status *why) {
    struct wallet *out = arg;
    *out = (struct wallet){ 0 };
    TRY(chain_refresh_head(chain, false, why));
    return read_address(chain, ABI_OWNER, out, why);
}

RC chain_read_owner(struct chain *chain, struct wallet *out, struct status *why) {
    return chain_run(chain, read_owner, out, why);
}

static RC read_cluster(struct chain *chain, void *arg, struct status *why) {
    struct chain_cluster *out = arg;
    const struct abi_word own_id = abi_word_of_number(chain->cfg.kms_app_id);
    struct abi_word id;
    *out = (struct chain_cluster){ 0 };
    TRY(chain_refresh_head(chain, true, why));
    TRY(read_word(chain, ABI_KMS_APP_ID, &chain->head, &id, why));
    out->is_same_app = span_equal((struct span){ id.bytes, sizeof(id.bytes) },
                                  (struct span){ own_id.bytes, sizeof(own_id.bytes) });
    TRY(read_address(chain, ABI_NOVA_APP_REGISTRY, &out->app_registry, why));
    return read_hash(chain, &chain->head, out->secret_hash, why);
}

RC chain_read_cluster(struct chain *chain, struct chain_cluster *out, struct status *why) {
    return chain_run(chain, read_cluster, out, why);
}

uint32_t chain_take_rest_ms(struct chain *chain) {
    uint64_t rest_ms = chain->busy_ms;
    chain->busy_ms = 0;
    return rest_ms < CHAIN_REST_MS_MAX ? (uint32_t)rest_ms : CHAIN_REST_MS_MAX;
}

/* ---- Lifecycle ---- */

static void set_defaults(struct registry_chain_cfg *cfg) {
    DEFAULT(cfg->connect_timeout_ms, CHAIN_RPC_CONNECT_TIMEOUT_MS);
    DEFAULT(cfg->timeout_ms, CHAIN_RPC_TIMEOUT_MS);
    DEFAULT(cfg->total_ms, cfg->timeout_ms + CHAIN_RPC_RETRY_MS);
    DEFAULT(cfg->attempt_count_max, CHAIN_RPC_ATTEMPT_COUNT);
    DEFAULT(cfg->backoff_ms, CHAIN_RPC_BACKOFF_MS);
    DEFAULT(cfg->answer_bytes_max, CHAIN_RPC_ANSWER_BYTES);
    DEFAULT(cfg->head_stall_ms, CHAIN_HEAD_STALL_MS);
    DEFAULT(cfg->head_skew_ms, CHAIN_HEAD_SKEW_MS);
    DEFAULT(cfg->head_reuse_ms, CHAIN_HEAD_REUSE_MS);
    DEFAULT(cfg->state_wait_ms, CHAIN_STATE_WAIT_MS);
    if (cfg->confirmation_count == 0) {
        cfg->confirmation_count = CHAIN_CONFIRMATION_COUNT;
        cfg->confirmation_s = CHAIN_CONFIRMATION_S;
    }
    DEFAULT(cfg->refresh_ms, CHAIN_REFRESH_MS);
    DEFAULT(cfg->mono_ms, clock_mono_ms);
    DEFAULT(cfg->unix_ms, clock_unix_ms);
}

static RC init_rpc(struct chain *chain, const char *url, struct status *why) {
    const bool is_node = !chain->cfg.members_only && chain->cfg.observer == NULL;
    const struct jsonrpc_cfg cfg = { .url = url,
                                     .has_long_batches = is_node,
                                     .connect_timeout_ms = chain->cfg.connect_timeout_ms,
                                     .timeout_ms = chain->cfg.timeout_ms,
                                     .total_ms = chain->cfg.total_ms,
                                     .attempt_count_max = chain->cfg.attempt_count_max,
                                     .backoff_ms = chain->cfg.backoff_ms,
                                     .answer_bytes_max = chain->cfg.answer_bytes_max,
                                     .stop = chain->cfg.stop,
                                     .observer = chain->cfg.observer,
                                     .custom_errors = abi_contract_errors };
    return jsonrpc_init(&chain->rpc, &cfg, why);
}

RC chain_init(struct chain **out, const struct registry_chain_cfg *cfg, struct status *why) {
    *out = NULL;
    *why = (struct status){ 0 };
    if (cfg->chain_id == 0 || cfg->kms_app_id == 0 || wallet_is_zero(&cfg->nova_app_registry) ||
        (wallet_is_zero(&cfg->kms_registry) && !cfg->members_only)) {
        return FAIL(why, BAD_CONFIG,
                    "chain: the chain id, the KMS app id and both registries' addresses must "
                    "be set");
    }
    AUTO(chain_close) struct chain *chain = calloc(1, sizeof(*chain));
    ENSURE(chain != NULL, NOMEM);
    chain->cfg = *cfg;
    chain->cfg.rpc_url = NULL;
    set_defaults(&chain->cfg);
    chain->anchor.cfg =
        (struct head_cfg){ chain->cfg.head_stall_ms, chain->cfg.head_skew_ms, CHAIN_REORG_MS };
    TRY(cfg->sources != NULL ? OK : init_rpc(chain, cfg->rpc_url, why));
    *out = chain;
    chain = NULL;
    return OK;
}

void chain_close(struct chain **chain) {
    if (*chain != NULL) {
        jsonrpc_close(&(*chain)->rpc);
        chain_members_close(*chain);
        free(*chain);
        *chain = NULL;
    }
}

/* ---- The registry interface ---- */

static struct chain_registry *self_of(struct registry *registry) {
    return (struct chain_registry *)(void *)registry;
}

/* Returns the chain for one read. */
static struct chain *chain_of(struct registry *registry) {
    struct chain *chain = self_of(registry)->chain;
    chain->cfg.account = registry->account;
    return chain;
}

struct reading_query {
    const struct registry_reading *reading;
    bool has_results; /* The last server responded, if only with errors for some parts. */
};

/* Fails if any part has failed, because another server may do better. */
static RC read_all_parts(struct chain *chain, void *arg, struct status *why) {
    struct reading_query *query = arg;
    const struct registry_reading *reading = query->reading;
    query->has_results = false;
    TRY(chain_read(chain, reading, why));
    query->has_results = true;
    if (reading->listing != NULL && reading->listing->rc.err != E_OK) {
        *why = reading->listing->why;
        return reading->listing->rc;
    }
    for (size_t i = 0; i < reading->question_count; i++) {
        if (reading->questions[i]->rc.err != E_OK) {
            *why = reading->questions[i]->why;
            return reading->questions[i]->rc;
        }
    }
    return OK;
}

static RC ops_read(struct registry *registry, const struct registry_reading *reading,
                   struct status *why) {
    struct chain *chain = chain_of(registry);
    struct reading_query query = { .reading = reading };
    const struct rc rc = chain_run(chain, read_all_parts, &query, why);
    registry->rest_ms = chain_take_rest_ms(chain);
    if (!query.has_results) {
        return rc;
    }
    *why = (struct status){ 0 };
    return OK;
}

static RC ops_check_signature(struct registry *registry, const struct registry_signed *what,
                              struct status *why) {
    return chain_check_signature(chain_of(registry), what, why);
}

struct app_query {
    uint64_t app_id;
    struct registry_app *out;
};

RC chain_read_app(struct chain *chain, struct chain_reads *reads, uint64_t app_id,
                  struct registry_app *out, struct status *why) {
    const struct chain_want want = chain_want_app(app_id);
    struct abi_app app;
    struct span data = SPAN_EMPTY;
    TRY(chain_read_one(chain, reads, &want, &data, why));
    struct rc rc = abi_decode_app(data, &app, why);
    if (rc.err == E_OK && app.id != 0 && app.id != app_id) {
        rc = FAIL(why, MALFORMED, "the app has a different id");
    }
    if (rc.err != E_OK) {
        return chain_refuse(chain, rc, want.function, why);
    }
    *out =
        (struct registry_app){ .is_found = app.id != 0,
                               .is_revoked = app.status == AUTH_APP_REVOKED,
                               .owner = { .wallet = app.owner, .may_be_contract = app.id != 0 } };
    return OK;
}

static RC read_app(struct chain *chain, void *arg, struct status *why) {
    const struct app_query *query = arg;
    struct registry_signer *owner = &query->out->owner;
    TRY(chain_refresh_head(chain, false, why));
    AUTO(chain_reads_close) struct chain_reads reads = { .block = chain->head };
    TRY(chain_read_app(chain, &reads, query->app_id, query->out, why));
    owner->may_be_contract = owner->may_be_contract && chain_may_be_contract(chain, &owner->wallet);
    return OK;
}

static RC ops_read_app(struct registry *registry, uint64_t app_id, struct registry_app *out,
                       struct status *why) {
    struct app_query query = { app_id, out };
    return chain_run(chain_of(registry), read_app, &query, why);
}

static void ops_close(struct registry *registry) {
    chain_close(&self_of(registry)->chain);
    free(self_of(registry));
}

struct version_query {
    uint64_t version_id;
    struct abi_version version;
};

static RC read_version(struct chain *chain, void *arg, struct status *why) {
    struct version_query *query = arg;
    const struct chain_want want = chain_want_version(chain->cfg.kms_app_id, query->version_id);
    struct span data = SPAN_EMPTY;
    TRY(chain_refresh_head(chain, false, why));
    AUTO(chain_reads_close) struct chain_reads reads = { .block = chain->head };
    TRY(chain_read_one(chain, &reads, &want, &data, why));
    struct rc rc = abi_decode_version(data, &query->version, why);
    if (rc.err == E_OK && query->version.id != query->version_id) {
        rc = FAIL(why, MALFORMED, "the version has a different id");
    }
    return rc.err == E_OK ? OK : chain_refuse(chain, rc, want.function, why);
}

RC registry_chain_measurement(struct registry *registry, uint64_t version_id,
                              uint8_t out[static CHAIN_MEASUREMENT_BYTES], struct status *why) {
    ASSERT(registry->ops->read == ops_read);
    struct version_query query = { .version_id = version_id };
    TRY(chain_run(chain_of(registry), read_version, &query, why));
    memcpy(out, query.version.code_measurement.bytes, CHAIN_MEASUREMENT_BYTES);
    return OK;
}

RC registry_chain_init(struct registry **out, const struct registry_chain_cfg *cfg,
                       struct status *why) {
    static const struct registry_ops ops = { ops_read, ops_close, ops_check_signature,
                                             ops_read_app };
    *out = NULL;
    *why = (struct status){ 0 };
    struct chain_registry *self = calloc(1, sizeof(*self));
    ENSURE(self != NULL, NOMEM);
    AUTO(registry_close) struct registry *owner = &self->base;
    owner->ops = &ops;
    TRY(chain_init(&self->chain, cfg, why));
    owner->sources = cfg->sources;
    owner->kms_app_id = cfg->kms_app_id;
    owner->refresh_ms = self->chain->cfg.refresh_ms;
    *out = owner;
    owner = NULL;
    return OK;
}

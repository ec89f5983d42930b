/* SPDX-License-Identifier: Apache-2.0 */
/* Calls AppRegistry's views, and decodes their results (record.h). */
#include "novakmsctl/commands/app/record.h"

#include <inttypes.h>
#include <stdlib.h>

#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/output.h"
#include "registry/contracts.h"
#include "registry/deployment.h"

#define GRANT_BYTES ((size_t)10 * ABI_WORD_BYTES)
#define PAGE_COUNT 64u
/* Bounds the memory that a false server can claim. So many grants would cost more than 10^12 gas. */
#define HISTORY_COUNT_MAX 10000000u
#define SEARCH_COUNT 32u
#define NODE_COUNT_MAX 256u
/* A provider's next backend may lack the block that the previous one has reported. */
#define LAG_ATTEMPT_COUNT 4u
#define LAG_PAUSE_MS 500u

/* The errors that a command's own checks can miss, because the state has changed meanwhile. */
static const char *const errors[] = {
    "NotOperator(address)",
    "NotAppOwner(uint256,address)",
    "NotPendingOwner(uint256,address)",
    "AddressInUse(address)",
    "GrantExists(bytes32)",
    "TooManyGrants(uint256)",
    NULL,
};

/* One pass over a server. */
struct session {
    const struct ctl_options *o;
    struct rc (*read)(struct session *s, struct status *why);
    void *ctx;
    struct jsonrpc *rpc;
    struct head head;
    uint8_t *bytes; /* Owned. */
    struct span result;
};

/* ---- Calls ---- */

static RC read_head(struct session *s, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    const json_t *block = NULL;
    uint64_t base_fee_wei = 0;
    TRY(jsonrpc_batch_add(&batch, "eth_getBlockByNumber", json_pack("[s,b]", "latest", 0)));
    TRY(jsonrpc_send(s->rpc, &batch, why));
    TRY(jsonrpc_batch_result(&batch, 0, &block, why));
    return jsonrpc_block(block, &s->head, &base_fee_wei, why);
}

/* Sends a batch of one call, and borrows its result. */
static RC ask(struct jsonrpc *rpc, struct jsonrpc_batch *batch, const json_t **out,
              struct status *why) {
    for (unsigned i = 1;; i++) {
        TRY(jsonrpc_send(rpc, batch, why));
        batch->custom_errors = errors;
        const struct rc rc = jsonrpc_batch_result(batch, 0, out, why);
        if (rc.err != E_UNAVAILABLE || i == LAG_ATTEMPT_COUNT ||
            !jsonrpc_pause(rpc, LAG_PAUSE_MS)) {
            return rc;
        }
    }
}

/* Calls at the session's block, and replaces s->result. Borrows `call`. */
static RC eth_call(struct session *s, json_t *call, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    const json_t *result = NULL;
    TRY(jsonrpc_batch_add(&batch, "eth_call",
                          json_pack("[O,o]", call, jsonrpc_quantity_json(s->head.number))));
    TRY(ask(s->rpc, &batch, &result, why));
    free(s->bytes);
    s->bytes = NULL;
    if (jsonrpc_data(result, &s->bytes, &s->result.len).err != E_OK) {
        return FAIL(why, MALFORMED, "eth_call returns no valid result");
    }
    s->result.ptr = s->bytes;
    return OK;
}

static RC view(struct session *s, const char *function, const struct ctl_argument *args,
               size_t count, struct status *why) {
    struct ctl_call call = { 0 };
    char to[WALLET_TEXT_BYTES];
    ctl_call_encode(&call, function, args, count);
    json_auto_t *object =
        json_pack("{s:s,s:o}", "to", wallet_format(&s->o->cluster.file->app_registry, to), "data",
                  jsonrpc_data_json((struct span){ call.data, call.len }));
    return eth_call(s, object, why);
}

static struct ctl_argument number(uint64_t value) {
    return (struct ctl_argument){ .word = abi_word_of_number(value) };
}

static RC session_cb(void *ctx, struct jsonrpc *rpc, struct status *why) {
    struct session *s = ctx;
    s->rpc = rpc;
    TRY(read_head(s, why));
    return s->read(s, why);
}

/* DENIED for a revert. */
static RC try_session(struct session *s, struct status *why) {
    uint64_t chain_id = s->o->cluster.file->chain_id;
    const struct rc rc =
        ctl_rpc_run(&s->o->where, &(struct ctl_rpc_task){ &chain_id, session_cb, s }, why);
    free(s->bytes);
    s->bytes = NULL;
    status_complete(why, rc);
    return rc;
}

static enum ctl_exit report(struct rc rc, const struct status *why) {
    if (rc.err == E_OK) {
        return CTL_DONE;
    }
    ctl_complain("the registry could not be read: %s.", why->text);
    return CTL_UNAVAILABLE;
}

static enum ctl_exit run_session(struct session *s) {
    struct status why = { 0 };
    return report(try_session(s, &why), &why);
}

/* ---- Decoding ---- */

static RC read_word(struct reader *r, size_t value_bytes, struct span *out) {
    struct span padding = SPAN_EMPTY;
    TRY(read_span(r, ABI_WORD_BYTES - value_bytes, &padding));
    ENSURE(span_is_zero(padding), MALFORMED);
    return read_span(r, value_bytes, out);
}

static RC read_bytes(struct reader *r, uint8_t *out, size_t len) {
    struct span value = SPAN_EMPTY;
    TRY(read_word(r, len, &value));
    return span_copy(value, out, len);
}

static RC read_number(struct reader *r, uint64_t *out) {
    struct span value = SPAN_EMPTY;
    TRY(read_word(r, sizeof(*out), &value));
    return read_u64(&(struct reader){ value.ptr, value.len }, out);
}

static RC read_policy(struct reader *r, struct ctl_record *out) {
    TRY(read_bytes(r, out->pending_owner.bytes, WALLET_BYTES));
    TRY(read_number(r, &out->delay_s));
    TRY(read_number(r, &out->next_delay_s));
    TRY(read_number(r, &out->next_delay_unix_s));
    ENSURE(r->len == 0 && out->delay_s <= CTL_DELAY_S_MAX && out->next_delay_s <= CTL_DELAY_S_MAX,
           MALFORMED);
    return OK;
}

/* The states are those of the contract's getInstance. */
static RC read_grant(struct reader *r, uint64_t now_unix_s, struct ctl_grant *out) {
    uint8_t hash[GRANT_HASH_BYTES];
    uint64_t instance_id = 0;
    TRY(read_bytes(r, out->hash, GRANT_HASH_BYTES));
    TRY(read_bytes(r, out->terms.measurement, GRANT_HASH_BYTES));
    TRY(read_bytes(r, out->terms.host, GRANT_HASH_BYTES));
    TRY(read_bytes(r, out->terms.extra, GRANT_HASH_BYTES));
    TRY(read_number(r, &out->number));
    TRY(read_number(r, &instance_id));
    TRY(read_number(r, &out->active_unix_s));
    TRY(read_number(r, &out->removed_unix_s));
    TRY(read_number(r, &out->added_unix_s));
    TRY(read_bytes(r, out->added_by.bytes, WALLET_BYTES));
    if (ctl_grant_is_current(out)) {
        out->state = out->active_unix_s <= now_unix_s ? CTL_GRANT_ACTIVE : CTL_GRANT_PENDING;
    } else {
        out->state =
            out->active_unix_s <= out->removed_unix_s ? CTL_GRANT_REMOVED : CTL_GRANT_CANCELLED;
    }
    grant_hash(&out->terms, hash);
    ENSURE(
        span_equal((struct span){ hash, sizeof(hash) }, (struct span){ out->hash, sizeof(hash) }),
        MALFORMED);
    return OK;
}

RC ctl_record_decode_policy(struct span result, struct ctl_record *out, struct status *why) {
    return read_policy(&(struct reader){ result.ptr, result.len }, out).err == E_OK
               ? OK
               : FAIL(why, MALFORMED, "getAppPolicy returns no valid result");
}

RC ctl_record_decode_grants(struct span result, uint64_t app_id, size_t count,
                            struct ctl_record *out, struct status *why) {
    struct span items = SPAN_EMPTY;
    ASSERT(count > 0 && count <= PAGE_COUNT);
    TRY(abi_decode_list(result, GRANT_BYTES, count, &items, why));
    struct ctl_grant *grants = realloc(out->grants, (out->grant_count + count) * sizeof(*grants));
    ENSURE(grants != NULL, NOMEM);
    out->grants = grants;
    struct reader r = { items.ptr, items.len };
    for (size_t i = 0; i < count; i++) {
        struct ctl_grant *grant = &out->grants[out->grant_count++];
        *grant = (struct ctl_grant){ .terms.app_id = app_id };
        if (read_grant(&r, out->block_unix_s, grant).err != E_OK ||
            grant->number != out->grant_count) {
            return FAIL(why, MALFORMED, "grant %zu is missing or invalid", out->grant_count);
        }
    }
    return OK;
}

bool ctl_record_decode_node(struct span result, struct url_parts *out) {
    static const char plain[] = "abcdefghijklmnopqrstuvwxyz0123456789.-";
    struct auth_instance node;
    struct status why;
    return abi_decode_instance(result, &node, &why).err == E_OK &&
           url_parse(node.url, out).err == E_OK && out->host[0] != '-' &&
           out->host[strspn(out->host, plain)] == '\0';
}

/* ---- The record ---- */

static RC read_app(struct session *s, uint64_t id, struct abi_app *out, struct status *why) {
    const struct ctl_argument argument = number(id);
    TRY(view(s, "getApp(uint256)", &argument, 1, why));
    return abi_decode_app(s->result, out, why);
}

static RC read_history(struct session *s, uint64_t total, struct ctl_record *out,
                       struct status *why) {
    if (total > HISTORY_COUNT_MAX) {
        return FAIL(why, TOO_BIG, "the server claims %" PRIu64 " grants", total);
    }
    while (out->grant_count < total) {
        const size_t left = (size_t)total - out->grant_count;
        const size_t count = left < PAGE_COUNT ? left : PAGE_COUNT;
        const struct ctl_argument args[] = { number(s->o->app_id), number(out->grant_count),
                                             number(count) };
        TRY(view(s, "getGrantHistory(uint256,uint256,uint256)", args, 3, why));
        TRY(ctl_record_decode_grants(s->result, s->o->app_id, count, out, why));
    }
    return OK;
}

static RC read_record(struct session *s, struct status *why) {
    struct ctl_record *out = s->ctx;
    struct abi_app app = { 0 };
    ctl_record_close(out);
    out->block = s->head.number;
    out->block_unix_s = s->head.timestamp_unix_s;
    out->is_old = ctl_chain_is_old(out->block_unix_s);
    text_copy(jsonrpc_where(s->rpc), out->server, sizeof(out->server));
    TRY(view(s, "appCount()", NULL, 0, why));
    TRY(abi_decode_number(s->result, &out->app_count, why));
    TRY(read_app(s, DEPLOYMENT_KMS_APP_ID, &app, why));
    out->operator_wallet = app.owner;
    if (s->o->app_id == 0) {
        TRY(view(s, "registrar()", NULL, 0, why));
        return read_bytes(&(struct reader){ s->result.ptr, s->result.len }, out->registrar.bytes,
                          WALLET_BYTES);
    }
    if (s->o->app_id == DEPLOYMENT_KMS_APP_ID || s->o->app_id > out->app_count) {
        return OK;
    }
    TRY(read_app(s, s->o->app_id, &app, why));
    out->exists = true;
    out->owner = app.owner;
    out->is_served = app.status == AUTH_APP_ACTIVE;
    const struct ctl_argument id = number(s->o->app_id);
    TRY(view(s, "getAppPolicy(uint256)", &id, 1, why));
    TRY(ctl_record_decode_policy(s->result, out, why));
    return read_history(s, app.latest_version_id, out, why);
}

enum ctl_exit ctl_record_read(const struct ctl_options *o, struct ctl_record *out) {
    return run_session(&(struct session){ .o = o, .read = read_record, .ctx = out });
}

void ctl_record_close(struct ctl_record *record) {
    free(record->grants);
    *record = (struct ctl_record){ 0 };
}

const struct ctl_grant *ctl_record_find(const struct ctl_record *record,
                                        const uint8_t hash[static GRANT_HASH_BYTES]) {
    for (size_t i = record->grant_count; i-- > 0;) {
        if (span_equal((struct span){ record->grants[i].hash, GRANT_HASH_BYTES },
                       (struct span){ hash, GRANT_HASH_BYTES })) {
            return &record->grants[i];
        }
    }
    return NULL;
}

/* ---- Other reads ---- */

static RC search_apps(struct session *s, struct status *why) {
    struct ctl_search *search = s->ctx;
    for (unsigned i = 0; i < SEARCH_COUNT && search->found_id == 0; i++) {
        struct abi_app app = { 0 };
        TRY(read_app(s, search->next_id, &app, why));
        if (app.id == 0) {
            break;
        }
        search->found_id = wallet_equal(&app.owner, &search->owner) ? search->next_id : 0;
        search->next_id++;
    }
    return OK;
}

enum ctl_exit ctl_record_search(const struct ctl_options *o, struct ctl_search *search) {
    return run_session(&(struct session){ .o = o, .read = search_apps, .ctx = search });
}

static RC simulate(struct session *s, struct status *why) {
    return eth_call(s, s->ctx, why);
}

enum ctl_exit ctl_record_simulate(const struct ctl_options *o, const struct ctl_transaction *tx) {
    struct status why = { 0 };
    json_auto_t *all = ctl_transaction_json(tx);
    json_auto_t *call = json_pack("{s:O,s:O,s:O}", "from", json_object_get(all, "from"), "to",
                                  json_object_get(all, "to"), "data", json_object_get(all, "data"));
    const struct rc rc =
        try_session(&(struct session){ .o = o, .read = simulate, .ctx = call }, &why);
    if (rc.err == E_DENIED) {
        ctl_complain("the transaction would fail: %s. See `novakmsctl app grants`, and try again.",
                     why.text);
        return CTL_OTHER;
    }
    return report(rc, &why);
}

static RC read_nodes(struct session *s, struct status *why) {
    struct ctl_node_urls *out = s->ctx;
    struct wallet wallets[NODE_COUNT_MAX];
    size_t count = 0;
    struct ctl_argument argument = number(DEPLOYMENT_KMS_APP_ID);
    out->count = 0;
    TRY(view(s, "getActiveInstances(uint256)", &argument, 1, why));
    TRY(abi_decode_wallets(s->result, wallets, NODE_COUNT_MAX, &count, why));
    for (size_t i = 0; i < count && out->count < sizeof(out->at) / sizeof(out->at[0]); i++) {
        argument.word = abi_word_of_wallet(&wallets[i]);
        TRY(view(s, "getInstanceByWallet(address)", &argument, 1, why));
        out->count += ctl_record_decode_node(s->result, &out->at[out->count]) ? 1 : 0;
    }
    return OK;
}

enum ctl_exit ctl_record_nodes(const struct ctl_options *o, struct ctl_node_urls *out) {
    return run_session(&(struct session){ .o = o, .read = read_nodes, .ctx = out });
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Packs many contract reads into few eth_calls. A light client executes each eth_call itself and
 * verifies the state that it reads. That takes about 20 upstream requests, 15 of them
 * sequential, regardless of how much the call reads. If the upstream server creates no access
 * lists, each storage slot costs one more request. The size of a request therefore adapts: it
 * shrinks after a timeout, and grows again while responses are fast. */
#include <stdlib.h>
#include <string.h>

#include "ethereum/abi_many.h"
#include "registry/chain_internal.h"

/* The storage slots of one eth_call, which its last read may exceed. The upstream server proves
 * them in one response. */
#define SLOT_COUNT_MAX 700u
/* The limit after the server has rejected a full-sized call. */
#define SLOT_COUNT_FEW 175u
/* Chain sources prove nothing and charge for each call, so their calls are this many times larger. That is
 * about 13 million gas, and holds a refresh together with all unknown wallets of one read. */
#define SOURCES_SIZE_FACTOR 9u
/* eth_calls in one request, which the light client runs concurrently: with and without
 * Multicall3. */
#define GROUP_COUNT_MAX 8u
#define SINGLE_COUNT_MAX 32u
/* How long an observed limitation of the server is remembered. */
#define LEARNT_MS 600000u
/* How long chain sources are spared smaller calls after those have failed too. */
#define WHOLE_MS 60000u
/* A timeout divides the size of a request by this, and a response multiplies it by this at most. */
#define RESIZE_FACTOR 4u

/* ---- The set of calls ---- */

void chain_reads_close(struct chain_reads *reads) {
    for (size_t i = 0; i < reads->owned_count; i++) {
        free(reads->owned[i]);
    }
    free(reads->owned);
    free(reads->at);
    *reads = (struct chain_reads){ 0 };
}

RC chain_reads_own(struct chain_reads *reads, void *ptr) {
    if (reads->owned_count == reads->owned_capacity) {
        size_t capacity = reads->owned_capacity == 0 ? 16 : 2 * reads->owned_capacity;
        void **owned = realloc(reads->owned, capacity * sizeof(*owned));
        if (owned == NULL) {
            free(ptr);
            return ERR(NOMEM);
        }
        reads->owned = owned;
        reads->owned_capacity = capacity;
    }
    reads->owned[reads->owned_count++] = ptr;
    return OK;
}

static bool is_same(const struct chain_read *read, const struct chain_want *want) {
    return read->function == want->function &&
           span_equal((struct span){ read->args[0].bytes, sizeof(read->args) },
                      (struct span){ want->args[0].bytes, sizeof(want->args) });
}

/* An unkeyed hash is enough: a read has at most a few thousand calls, so collisions gain an
 * attacker little. */
static size_t bucket_of(const struct chain_want *want) {
    const uint8_t *bytes = want->args[0].bytes;
    size_t hash = want->function;
    for (size_t i = 0; i < sizeof(want->args); i++) {
        hash = hash * 31 + bytes[i];
    }
    return hash % CHAIN_READ_BUCKET_COUNT;
}

/* Returns the call's index + 1, or 0 if it is not in the set. */
static size_t find(const struct chain_reads *reads, const struct chain_want *want) {
    size_t place = reads->buckets[bucket_of(want)];
    while (place != 0 && !is_same(&reads->at[place - 1], want)) {
        place = reads->at[place - 1].next;
    }
    return place;
}

bool chain_reads_has(const struct chain_reads *reads, const struct chain_want *want) {
    return find(reads, want) != 0;
}

RC chain_reads_want(struct chain_reads *reads, const struct chain_want *want, size_t *idx) {
    size_t *bucket = &reads->buckets[bucket_of(want)];
    size_t place = find(reads, want);
    *idx = place - 1;
    if (place != 0) {
        return OK;
    }
    if (reads->count == reads->capacity) {
        size_t capacity = reads->capacity == 0 ? 64 : 2 * reads->capacity;
        struct chain_read *at = realloc(reads->at, capacity * sizeof(*at));
        ENSURE(at != NULL, NOMEM);
        reads->at = at;
        reads->capacity = capacity;
    }
    struct chain_read read = { .function = want->function,
                               .slot_count = want->slot_count,
                               .next = *bucket };
    memcpy(read.args, want->args, sizeof(read.args));
    *idx = reads->count;
    reads->at[reads->count] = read;
    reads->count++;
    *bucket = reads->count;
    return OK;
}

RC chain_reads_data(struct chain *chain, const struct chain_reads *reads, size_t idx,
                    struct span *out, struct status *why) {
    const struct chain_read *read = &reads->at[idx];
    ASSERT(idx < reads->made_count);
    *out = read->data;
    if (read->state != CHAIN_READ_DONE) {
        const char *name = abi_function_name(read->function);
        const char *text = (const char *)read->data.ptr;
        struct rc rc = read->state == CHAIN_READ_REVERTED
                           ? FAIL(why, MALFORMED, "%s reverted: %s", name, text)
                           : FAIL(why, UNAVAILABLE, "%s failed: %s", name, text);
        return chain_blame(chain, rc, why);
    }
    if (read->data.len == 0) {
        return chain_refuse(chain, FAIL(why, MALFORMED, "there is no contract at its address"),
                            read->function, why);
    }
    return OK;
}

/* ---- One eth_call ---- */

static const struct wallet *contract_of(const struct chain *chain, enum abi_function function) {
    switch (function) {
    case ABI_GET_APP:
    case ABI_GET_VERSION:
    case ABI_GET_INSTANCE_BY_WALLET:
    case ABI_GET_ACTIVE_INSTANCES:
        return &chain->cfg.nova_app_registry;
    case ABI_KMS_REGISTRY:
    case ABI_COUNT:
    case ABI_ENTRIES:
        return &chain->cfg.kms_generations;
    case ABI_MASTER_SECRET_HASH:
    case ABI_SET_MASTER_SECRET_HASH:
    case ABI_IS_OPERATOR:
    case ABI_KMS_APP_ID:
    case ABI_NOVA_APP_REGISTRY:
    case ABI_OWNER:
    case ABI_FUNCTION_COUNT:
        break;
    }
    return &chain->cfg.kms_registry;
}

/* Takes ownership of block. */
static RC add_call(struct jsonrpc_batch *batch, const struct wallet *contract, struct span data,
                   json_t *block) {
    char to[WALLET_TEXT_BYTES];
    json_t *params = json_pack("[{s:s, s:o}, o]", "to", wallet_format(contract, to), "data",
                               jsonrpc_data_json(data), block);
    return jsonrpc_batch_add(batch, "eth_call", params);
}

/* The reads that one eth_call makes. */
struct group {
    size_t first;
    size_t count;
    uint32_t slot_count;
};

static RC add_single(struct chain *chain, const struct chain_reads *reads, size_t idx,
                     struct jsonrpc_batch *batch) {
    const struct chain_read *read = &reads->at[idx];
    struct abi_call call;
    abi_encode_call(read->function, read->args, &call);
    return add_call(batch, contract_of(chain, read->function),
                    (struct span){ call.bytes, call.len }, chain_block_json(chain, &reads->block));
}

static void free_bytes(uint8_t **bytes) {
    free(*bytes);
}

static void free_inner(struct abi_inner_call **calls) {
    free(*calls);
}

static RC add_group(struct chain *chain, const struct chain_reads *reads, const struct group *group,
                    struct jsonrpc_batch *batch) {
    if (group->count == 1) {
        return add_single(chain, reads, group->first, batch);
    }
    AUTO(free_inner) struct abi_inner_call *calls = calloc(group->count, sizeof(*calls));
    AUTO(free_bytes) uint8_t *data = NULL;
    size_t len = 0;
    ENSURE(calls != NULL, NOMEM);
    for (size_t i = 0; i < group->count; i++) {
        const struct chain_read *read = &reads->at[group->first + i];
        calls[i].contract = *contract_of(chain, read->function);
        abi_encode_call(read->function, read->args, &calls[i].call);
    }
    TRY(abi_encode_many(calls, group->count, &data, &len));
    return add_call(batch, &abi_many_contract, (struct span){ data, len },
                    chain_block_json(chain, &reads->block));
}

/* ---- Its result ---- */

static RC set_without(struct chain_reads *reads, struct chain_read *read,
                      enum chain_read_state state, const char *why) {
    char *copy = strdup(why);
    ENSURE(copy != NULL, NOMEM);
    TRY(chain_reads_own(reads, copy));
    read->state = state;
    read->data = span_str(copy);
    return OK;
}

/* Decodes an eth_call's data into memory that reads owns. */
static RC take_data(struct chain *chain, struct chain_reads *reads, const json_t *result,
                    struct span *out, struct status *why) {
    uint8_t *bytes = NULL;
    size_t len = 0;
    struct rc rc = jsonrpc_data(result, &bytes, &len);
    if (rc.err == E_MALFORMED) {
        status_set(why, status_of_err(rc.err), "eth_call must return 0x and pairs of hex digits");
        return chain_blame(chain, rc, why);
    }
    TRY(rc);
    TRY(chain_reads_own(reads, bytes));
    *out = (struct span){ bytes, len };
    return OK;
}

static RC take_many(struct chain *chain, struct chain_reads *reads, const struct group *group,
                    struct span data, struct status *why) {
    struct abi_inner_answer *answers = calloc(group->count, sizeof(*answers));
    ENSURE(answers != NULL, NOMEM);
    TRY(chain_reads_own(reads, answers));
    if (abi_decode_many(data, answers, group->count, why).err != E_OK) {
        status_lead(why, "aggregate3 returned invalid data: ");
        return chain_blame(chain, ERR(MALFORMED), why);
    }
    for (size_t i = 0; i < group->count; i++) {
        struct chain_read *read = &reads->at[group->first + i];
        char text[ABI_REVERT_TEXT_BYTES];
        if (answers[i].is_success) {
            read->state = CHAIN_READ_DONE;
            read->data = answers[i].data;
        } else {
            TRY(set_without(reads, read, CHAIN_READ_REVERTED,
                            abi_revert_text(answers[i].data, abi_contract_errors, text)));
        }
    }
    return OK;
}

/* Returns true if smaller calls to chain sources may help these reads: they are many, or one is a list in
 * that state. A list can be far longer than its estimate. */
static bool may_be_too_large(const struct chain_reads *reads, enum chain_read_state state) {
    uint64_t slot_count = 0;
    for (size_t i = 0; i < reads->count; i++) {
        if (reads->at[i].function == ABI_GET_ACTIVE_INSTANCES && reads->at[i].state == state) {
            return true;
        }
        slot_count += reads->at[i].slot_count;
    }
    return slot_count > (uint64_t)SLOT_COUNT_FEW * SOURCES_SIZE_FACTOR;
}

/* Handles an eth_call that failed as a whole. Returns AGAIN if a smaller call might succeed. */
static RC take_failure(struct chain *chain, const struct chain_reads *reads,
                       const struct group *group, const struct jsonrpc_error *error,
                       struct status *why) {
    uint64_t now_ms = chain->cfg.mono_ms();
    chain->has_head = false;
    const bool may_help =
        chain->cfg.sources == NULL ||
        (now_ms >= chain->whole_until_ms && may_be_too_large(reads, CHAIN_READ_WANTED));
    if (now_ms < chain->few_until_ms) {
        chain->whole_until_ms = now_ms + WHOLE_MS;
    } else if (group->count > 1 && may_help) {
        chain->few_until_ms = now_ms + LEARNT_MS;
        return ERR(AGAIN);
    }
    chain->few_until_ms = 0; /* The size was not the cause. */
    struct rc rc = FAIL(why, UNAVAILABLE, "eth_call failed with error %lld (%s)",
                        (long long)error->code, error->message);
    return chain_blame(chain, rc, why);
}

struct answer {
    const struct jsonrpc_batch *batch;
    size_t idx;
    struct group group;
};

/* Returns AGAIN if the group's reads must be repeated in smaller or single calls. */
static RC take_group(struct chain *chain, struct chain_reads *reads, const struct answer *answer,
                     struct status *why) {
    const struct group *group = &answer->group;
    struct chain_read *first = &reads->at[group->first];
    const json_t *result = NULL;
    struct jsonrpc_error error;
    struct span data = SPAN_EMPTY;
    if (jsonrpc_batch_error(answer->batch, answer->idx, &error)) {
        bool is_alone = group->count == 1;
        if (is_alone && error.is_revert) {
            return set_without(reads, first, CHAIN_READ_REVERTED, error.message);
        }
        if (is_alone && first->function == ABI_GET_ACTIVE_INSTANCES) {
            return set_without(reads, first, CHAIN_READ_FAILED, error.message);
        }
        return take_failure(chain, reads, group, &error, why);
    }
    TRY(jsonrpc_batch_result(answer->batch, answer->idx, &result, why));
    TRY(take_data(chain, reads, result, &data, why));
    if (group->count == 1) {
        first->state = CHAIN_READ_DONE;
        first->data = data;
        return OK;
    }
    if (data.len == 0) {
        chain->single_until_ms = chain->cfg.mono_ms() + LEARNT_MS;
        return ERR(AGAIN);
    }
    return take_many(chain, reads, group, data, why);
}

/* ---- The size of a request ---- */

static uint32_t limited(uint32_t count, uint32_t limit) {
    return limit != 0 && limit < count ? limit : count;
}

/* The size of a request that was sent. */
struct load {
    uint32_t call_count;
    uint32_t slot_count; /* Of its largest call. */
    bool can_split;      /* One of its calls makes several reads. */
};

static struct load load_of(const struct answer *answers, size_t count) {
    struct load load = { .call_count = (uint32_t)count };
    for (size_t i = 0; i < count; i++) {
        const struct group *group = &answers[i].group;
        load.slot_count = group->slot_count > load.slot_count ? group->slot_count : load.slot_count;
        load.can_split = load.can_split || group->count > 1;
    }
    return load;
}

static uint32_t shrunk(uint32_t sent_count, uint32_t limit) {
    uint32_t count = limited(sent_count, limit) / RESIZE_FACTOR;
    return count == 0 ? 1 : count;
}

/* Makes calls smaller first, and then sends fewer at once. */
static void shrink(struct chain *chain, const struct load *load) {
    if (load->can_split) {
        chain->slot_count_max = shrunk(load->slot_count, chain->slot_count_max);
    } else {
        chain->call_count_max = shrunk(load->call_count, chain->call_count_max);
    }
}

/* Raises a limit to what would take two thirds of the timeout if time grew in proportion to size. That
 * overestimates the time, so the size settles below the timeout instead of oscillating around it. */
static void grow(struct chain *chain, const struct load *load, uint64_t took_ms) {
    bool is_full = load->call_count == chain->call_count_max;
    uint32_t *limit = is_full ? &chain->call_count_max : &chain->slot_count_max;
    uint64_t sent_count = is_full ? load->call_count : load->slot_count;
    uint64_t goal_ms = (uint64_t)chain->cfg.timeout_ms * 2 / 3;
    if (*limit == 0 || took_ms >= goal_ms) {
        return;
    }
    uint64_t count = took_ms * RESIZE_FACTOR <= goal_ms
                         ? sent_count * RESIZE_FACTOR
                         : (sent_count * goal_ms + took_ms - 1) / took_ms;
    if (count > *limit) {
        *limit = count < (is_full ? SINGLE_COUNT_MAX : SLOT_COUNT_MAX) ? (uint32_t)count : 0;
    }
}

/* ---- Making the calls ---- */

/* Distributes the outstanding reads over eth_calls, and returns the number of calls. Reads that
 * do not fit wait for the next request. */
static size_t plan(const struct chain *chain, const struct chain_reads *reads,
                   struct answer answers[static SINGLE_COUNT_MAX]) {
    uint64_t now_ms = chain->cfg.mono_ms();
    bool is_single = now_ms < chain->single_until_ms;
    bool is_few = now_ms < chain->few_until_ms;
    bool has_lists_alone = is_few || chain->slot_count_max != 0;
    uint32_t slot_max = limited(is_few ? SLOT_COUNT_FEW : SLOT_COUNT_MAX, chain->slot_count_max);
    slot_max *= chain->cfg.sources != NULL ? SOURCES_SIZE_FACTOR : 1;
    uint32_t single_max = chain->cfg.sources != NULL ? SOURCES_CALL_COUNT_MAX : SINGLE_COUNT_MAX;
    size_t answer_max = limited(is_single ? single_max : GROUP_COUNT_MAX, chain->call_count_max);
    size_t count = 0;
    uint32_t slot_count = 0;
    for (size_t i = reads->made_count; i < reads->count; i++) {
        /* A long list may have caused the failure, so give it a call of its own. */
        bool is_alone = has_lists_alone && reads->at[i].function == ABI_GET_ACTIVE_INSTANCES;
        slot_count = is_alone ? slot_max : slot_count;
        if (count == 0 || is_single || slot_count >= slot_max) {
            if (count == answer_max) {
                break;
            }
            answers[count] = (struct answer){ .idx = count, .group = { .first = i } };
            count++;
            slot_count = 0;
        }
        answers[count - 1].group.count++;
        answers[count - 1].group.slot_count += reads->at[i].slot_count;
        slot_count += is_alone ? slot_max : reads->at[i].slot_count;
    }
    return count;
}

/* A timeout fails the whole read. The next read then starts from a new head, and a server that hangs blocks
 * this thread for one timeout only. */
static RC send_calls(struct chain *chain, struct jsonrpc_batch *batch, struct load load,
                     struct status *why) {
    struct rc rc = chain_send(chain, batch, why);
    uint64_t took_ms = chain->cfg.mono_ms() - chain->sent_at_ms;
    if (rc.err == E_TIMEOUT) {
        const uint32_t timeout_ms = jsonrpc_timeout_ms(chain->rpc);
        if (timeout_ms == chain->cfg.timeout_ms) { /* A quick try says little about the size. */
            shrink(chain, &load);
        }
        rc = FAIL(why, TIMEOUT,
                  "eth_call timed out after %u ms: the server or its upstream is slow", timeout_ms);
        return chain_blame(chain, rc, why);
    }
    TRY(rc);
    grow(chain, &load, took_ms);
    chain->busy_ms += load.call_count * (took_ms < CHAIN_BUSY_MS_MAX ? took_ms : CHAIN_BUSY_MS_MAX);
    return OK;
}

static RC make_some(struct chain *chain, struct chain_reads *reads, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    struct answer answers[SINGLE_COUNT_MAX];
    size_t count = plan(chain, reads, answers);
    for (size_t i = 0; i < count; i++) {
        TRY(add_group(chain, reads, &answers[i].group, &batch));
    }
    TRY(send_calls(chain, &batch, load_of(answers, count), why));
    for (size_t i = 0; i < count; i++) {
        answers[i].batch = &batch;
        struct rc rc = take_group(chain, reads, &answers[i], why);
        if (rc.err == E_AGAIN) {
            break;
        }
        TRY(rc);
        reads->made_count += answers[i].group.count;
    }
    return OK;
}

RC chain_reads_make(struct chain *chain, struct chain_reads *reads, struct status *why) {
    while (reads->made_count < reads->count) {
        TRY(make_some(chain, reads, why));
    }
    chain->whole_until_ms = 0;
    /* Its lists were short, so the failure was transient, and must not multiply the calls for LEARNT_MS. */
    if (chain->cfg.sources != NULL && may_be_too_large(reads, CHAIN_READ_DONE) &&
        !may_be_too_large(reads, CHAIN_READ_FAILED)) {
        chain->few_until_ms = 0;
    }
    return OK;
}

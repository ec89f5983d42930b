/* SPDX-License-Identifier: Apache-2.0 */
/* Completes the calls of a client channel: unpacks responses, runs closures, and manages the timer
 * and the reconnection backoff. */
#include <stdlib.h>

#include <utlist.h>

#include "base/clock.h"
#include "base/secret.h"
#include "crypto/random.h"
#include "rpc/channel_impl.h"

/* ---- Time ---- */

void channel_arm(struct rpc_channel *c, uint64_t at_ms) {
    if (c->is_closing || (c->armed_at_ms != 0 && c->armed_at_ms <= at_ms)) {
        return;
    }
    uint64_t now_ms = uv_now(c->timer.loop);
    int error = uv_timer_start(&c->timer, c->ops->on_timer, at_ms > now_ms ? at_ms - now_ms : 0, 0);
    ASSERT(error == 0); /* Fails only for a closing handle or no callback. */
    c->armed_at_ms = at_ms == 0 ? 1 : at_ms;
}

/* Exponential backoff with jitter (50 to 100 % of the interval), so that clients that lost the same
 * server do not reconnect together. */
void channel_back_off(struct rpc_channel *c) {
    uint64_t span_ms = c->cfg.backoff_min_ms;
    for (uint32_t i = 0; i < c->failure_count && span_ms < c->cfg.backoff_max_ms; i++) {
        span_ms *= 2;
    }
    if (span_ms > c->cfg.backoff_max_ms) {
        span_ms = c->cfg.backoff_max_ms;
    }
    uint16_t chance = UINT16_MAX; /* Without randomness the longest wait. */
    if (random_bytes((uint8_t *)&chance, sizeof(chance)).err != E_OK) {
        chance = UINT16_MAX;
    }
    c->failure_count++;
    c->connect_at_ms = clock_mono_ms() + span_ms / 2 + span_ms * chance / 2 / UINT16_MAX;
}

/* ---- Calls ---- */

static void call_free(struct channel_call *call) {
    if (call->packed != NULL) {
        secret_wipe(call->packed, call->packed_len);
        free(call->packed);
    }
    free(call);
}

void channel_end_call(struct rpc_channel *c, struct channel_call *call,
                      const struct rpc_outcome *outcome) {
    call->outcome = *outcome;
    DL_APPEND(c->ending, call);
    c->ending_count++;
    channel_arm(c, clock_mono_ms()); /* For callers that do not deliver themselves. */
}

/* Runs the closure of a call that is in no list any more, and frees it. */
static void run_closure(struct rpc_channel *c, struct channel_call *call,
                        const struct rpc_outcome *outcome, const ProtobufCMessage *message) {
    const struct rpc_outcome *outer = c->outcome;
    c->outcome = outcome;
    c->call_count--;
    call->closure(message, call->closure_data);
    c->outcome = outer;
    call_free(call);
}

void channel_deliver(struct rpc_channel *c) {
    for (size_t left = c->ending_count; left > 0 && c->ending != NULL; left--) {
        struct channel_call *call = c->ending;
        DL_DELETE(c->ending, call);
        c->ending_count--;
        run_closure(c, call, &call->outcome, NULL);
    }
}

static void *take(void *data, size_t size) {
    struct rpc_channel *c = data;
    void *memory = arena_take(&c->arena, size);
    c->is_over_budget = c->is_over_budget || memory == NULL;
    return memory;
}

static void give_back(void *data, void *ptr) {
    (void)data;
    (void)ptr; /* The arena is freed as a whole. */
}

/* An unreadable response leaves it unknown whether the call was executed. */
static void set_unreadable(const struct rpc_channel *c, const char *name,
                           struct rpc_outcome *outcome) {
    outcome->executed = RPC_MAYBE_EXECUTED;
    if (c->is_over_budget) {
        status_set(&outcome->status, STATUS_RESOURCE_EXHAUSTED,
                   "the answer of %s takes too much memory", c->target_text);
    } else {
        status_set(&outcome->status, STATUS_INTERNAL, "the answer of %s is not a %s",
                   c->target_text, name);
    }
}

void channel_answer(struct rpc_channel *c, struct channel_call *call, struct span payload) {
    ProtobufCAllocator allocator = { .alloc = take, .free = give_back, .allocator_data = c };
    const ProtobufCMessageDescriptor *output =
        call->service->base.descriptor->methods[call->method_idx].output;
    c->is_over_budget = false;
    ProtobufCMessage *message =
        protobuf_c_message_unpack(output, &allocator, payload.len, payload.ptr);
    struct rpc_outcome outcome = { .executed = RPC_ANSWERED };
    if (message == NULL) {
        set_unreadable(c, output->name, &outcome);
    }
    run_closure(c, call, &outcome, message);
    arena_reset(&c->arena);
}

void rpc_channel_keep_answer(struct rpc_channel *c, struct arena *out) {
    ASSERT(c->outcome != NULL);
    ASSERT(c->outcome->executed == RPC_ANSWERED);
    *out = c->arena;
    arena_init(&c->arena, c->cfg.message_bytes_max);
}

const struct rpc_outcome *rpc_channel_outcome(const struct rpc_channel *c) {
    return c->outcome;
}

void channel_describe_failure(struct rpc_outcome *out, const struct rpc_channel *c,
                              const char *what, const char *why) {
    status_set(&out->status, STATUS_UNAVAILABLE, "%s %s: %s", what, c->target_text, why);
}

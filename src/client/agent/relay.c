/* SPDX-License-Identifier: Apache-2.0 */
/* Forwards the application's gRPC calls to the cluster. */
#include "agent/relay.h"

#include "base/clock.h"

/* A tenth of a call's time, up to this much, is reserved for reporting why it timed out. */
#define RESERVE_MS_MAX 100u

/* In its call's arena. */
struct way_back {
    struct rpc_call *call;
    ProtobufCClosure closure;
};

static void on_ended(void *ctx, const struct agent_outcome *outcome) {
    const struct way_back *back = ctx;
    if (outcome->answer != NULL) {
        back->closure(outcome->answer, back->call);
    } else {
        rpc_call_fail(back->call, &outcome->why, &outcome->details);
    }
}

static uint32_t timeout_of(const struct rpc_call *call, uint32_t limit_ms) {
    const uint64_t now_ms = clock_mono_ms();
    const uint64_t deadline_at_ms = rpc_call_deadline_at_ms(call);
    uint32_t left_ms = deadline_at_ms > now_ms ? (uint32_t)(deadline_at_ms - now_ms) : 1;
    left_ms -= left_ms / 10 < RESERVE_MS_MAX ? left_ms / 10 : RESERVE_MS_MAX;
    return limit_ms != 0 && limit_ms < left_ms ? limit_ms : left_ms;
}

static void invoke(ProtobufCService *service, unsigned method_idx, const ProtobufCMessage *request,
                   ProtobufCClosure closure, void *closure_data) {
    struct agent_upstream *upstream = ((struct agent_relay *)service)->upstream;
    struct rpc_call *call = rpc_call_from(closure_data);
    struct way_back *back = arena_take(rpc_call_arena(call), sizeof(*back));
    if (back == NULL) {
        static const struct status why = { STATUS_RESOURCE_EXHAUSTED,
                                           "the request takes too much memory" };
        rpc_call_fail(call, &why, NULL);
        return;
    }
    *back = (struct way_back){ call, closure };
    const struct agent_ask ask = {
        .raw = { .service = service->descriptor,
                 .method = service->descriptor->methods[method_idx].name,
                 .request = request,
                 .timeout_ms = timeout_of(call, upstream->options->where.timeout_ms) },
        .held_bytes = rpc_call_held_bytes(call),
        .ctx = back,
        .ended_cb = on_ended,
    };
    struct agent_call *started = agent_call_start(upstream, &ask);
    if (started != NULL) {
        rpc_call_on_end(call, agent_call_abandon, started);
    }
}

void agent_relay_init(struct agent_relay *relay, const ProtobufCServiceDescriptor *descriptor,
                      struct agent_upstream *upstream) {
    *relay = (struct agent_relay){ { .descriptor = descriptor, .invoke = invoke }, upstream };
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Sums the per-thread counters of the RPC server for the metrics. */
#include "rpc/shared.h"

const struct histogram_scale rpc_latency_scale = {
    .units_per_second = 1000000,
    .bound_count = 12,
    .bounds = { 10, 25, 50, 100, 250, 500, 1000, 2500, 10000, 50000, 250000, 1000000 },
};

#define NAME(name, text) text,
const char *const rpc_handshake_names[RPC_HANDSHAKE_COUNT] = { "ok", RPC_HANDSHAKE_MAP(NAME) };
#undef NAME

void worker_count_call(struct worker_counters *c, size_t method_idx, uint32_t code, uint64_t us) {
    struct method_counters *m = &c->methods[method_idx];
    count_up(&m->count[code < RPC_STATUS_COUNT ? code : STATUS_UNKNOWN], 1);
    histogram_add(&m->latency, &rpc_latency_scale, us);
}

static void add_traffic(const struct net_io *io, struct rpc_stats *out) {
    const struct net_traffic *traffic = net_io_traffic(io);
    out->read_bytes += count_get(&traffic->read_bytes);
    out->written_bytes += count_get(&traffic->written_bytes);
}

static void add_method(const struct method_counters *m, struct rpc_method_stats *out) {
    for (size_t i = 0; i < RPC_STATUS_COUNT; i++) {
        out->count[i] += count_get(&m->count[i]);
    }
    histogram_merge(&out->latency, &m->latency);
}

static void add_worker(const struct rpc_worker *w, struct rpc_stats *out) {
    const struct worker_counters *c = &w->counters;
    out->calls_in_flight += count_get(&c->in_flight);
    out->unknown_method_count += count_get(&c->unknown_method);
    out->bad_frame_count += count_get(&c->bad_frame);
    out->refused_count += count_get(&c->refused);
    for (size_t i = 0; i < out->method_count; i++) {
        add_method(&c->methods[i], &out->methods[i]);
    }
    add_traffic(w->io, out);
}

void rpc_server_stats(const struct rpc_server *server, struct rpc_stats *out) {
    memset(out, 0, sizeof(*out));
    out->conn_count = atomic_load_explicit(&server->conn_count, memory_order_relaxed);
    out->conn_total = count_get(&server->conn_total);
    out->plain_conn_count = count_get(&server->plain.shown_count);
    out->buffered_bytes = atomic_load_explicit(&server->budget.used_bytes, memory_order_relaxed);
    out->method_count = server->methods.method_count;
    for (size_t i = 0; i < out->method_count; i++) {
        out->methods[i].name = server->methods.methods[i].name;
    }
    for (uint32_t i = 0; i < server->worker_count; i++) {
        add_worker(server->workers[i], out);
    }
    unsigned pool_count = atomic_load(&server->pool_count);
    for (uint32_t i = 0; i < pool_count; i++) {
        const struct rpc_pool *pool = server->pools[i];
        out->handshaking_count += count_get(&pool->handshaking);
        add_traffic(pool->io, out);
        for (size_t k = 0; k < RPC_HANDSHAKE_COUNT; k++) {
            out->handshakes[k] += count_get(&pool->handshakes[k]);
        }
    }
}

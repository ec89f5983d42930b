/* SPDX-License-Identifier: Apache-2.0 */
/* What a call is held against: a bare echo of as many bytes, Redis, gRPC's own server, another build of
 * the node, and the node's other ways in. */
#include "contest.h"

static struct contest_side node_side(const struct bench *bench, const struct bench_node *node,
                                     const char *name) {
    return (struct contest_side){ name, bench_load(bench, node), WORKLOAD_FRAMES, CONTEST_ALL };
}

/* A load on a server that knows no wallets. */
static struct load_cfg load_on(const struct bench *bench, const struct server_process *server,
                               const struct tls_setup *tls) {
    struct load_cfg cfg = bench_load_on(bench, server);
    cfg.tls[0] = &tls->conf;
    return cfg;
}

static struct contest_side echo_side(const struct bench *bench) {
    return (struct contest_side){ "echo", load_on(bench, &bench->echo, &bench->stranger_tls),
                                  WORKLOAD_ECHO, CONTEST_ALL };
}

RC section_echo(struct bench *bench, json_t *out) {
    struct contest_side sides[CONTEST_SIDES_MAX] = { echo_side(bench) };
    sides[0].kind_mask = CONTEST_DERIVE;
    return contest_run(bench, sides, out);
}

static RC run_calls(struct bench *bench, const struct bench_node *node, json_t *out) {
    const struct contest_side sides[CONTEST_SIDES_MAX] = {
        node_side(bench, node, "node"),
        bench->other != NULL ? node_side(bench, bench->other, "other") : echo_side(bench),
    };
    return contest_run(bench, sides, out);
}

RC section_calls(struct bench *bench, json_t *out) {
    return bench_with_node(bench, NULL, out, run_calls);
}

static RC run_upgraded(struct bench *bench, const struct bench_node *node, json_t *out) {
    struct contest_side sides[CONTEST_SIDES_MAX] = { node_side(bench, node, "upgraded"),
                                                     node_side(bench, node, "direct") };
    sides[0].load.port = node->server.plain_port;
    sides[0].load.is_upgraded = true;
    sides[0].kind_mask = CONTEST_DERIVE;
    return contest_run(bench, sides, out);
}

RC section_upgraded(struct bench *bench, json_t *out) {
    return bench_with_node(bench, NULL, out, run_upgraded);
}

static struct contest_side grpc_side(const struct bench *bench, const struct bench_node *node,
                                     const char *name) {
    struct contest_side side = node_side(bench, node, name);
    side.wire = WORKLOAD_GRPC;
    for (uint32_t i = 0; i < node->wallet_count; i++) {
        side.load.tls[i] = &node->wallets[i].grpc_tls.conf;
    }
    return side;
}

static RC run_grpc(struct bench *bench, const struct bench_node *node, json_t *out) {
    const struct contest_side sides[CONTEST_SIDES_MAX] = {
        grpc_side(bench, node, "grpc"),
        bench->other != NULL ? grpc_side(bench, bench->other, "other")
                             : node_side(bench, node, "frames"),
    };
    return contest_run(bench, sides, out);
}

RC section_grpc(struct bench *bench, json_t *out) {
    return bench_with_node(bench, NULL, out, run_grpc);
}

static void stop_peer(struct server_process *peer) {
    (void)process_stop(peer); /* How others' programs end is not measured. */
}

static RC run_peers(struct bench *bench, const struct bench_node *node, json_t *out) {
    AUTO(stop_peer) struct server_process redis = { 0 };
    AUTO(stop_peer) struct server_process grpc = { 0 };
    char pem[96];
    (void)snprintf(pem, sizeof(pem), "%s/peers.pem", node->server.dir);
    TRY(tls_setup_write_pem(&bench->stranger_tls, pem));
    TRY(process_start_redis(&redis, node->server.dir, pem));
    TRY(process_start_helper(&grpc, "novakms-grpc-echo", pem, &grpc.port, sizeof(grpc.port)));
    const struct contest_side sides[CONTEST_SIDES_MAX] = {
        node_side(bench, node, "node"),
        { "redis", load_on(bench, &redis, &bench->stranger_tls), WORKLOAD_REDIS, CONTEST_DATA },
        { "grpc-echo", load_on(bench, &grpc, &node->wallets[0].grpc_tls), WORKLOAD_GRPC,
          CONTEST_DERIVE },
        echo_side(bench),
    };
    return contest_run(bench, sides, out);
}

RC section_peers(struct bench *bench, json_t *out) {
    return bench_with_node(bench, NULL, out, run_peers);
}

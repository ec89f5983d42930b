/* SPDX-License-Identifier: Apache-2.0 */
#include "sections.h"

#include <stdio.h>
#include <time.h>

const struct bench_section bench_sections[BENCH_SECTION_COUNT] = {
    { "echo", true, section_echo },         { "calls", true, section_calls },
    { "upgraded", true, section_upgraded }, { "grpc", true, section_grpc },
    { "peers", false, section_peers },      { "handshakes", true, section_handshakes },
    { "storm", true, section_storm },       { "comeback", false, section_comeback },
    { "memory", true, section_memory },     { "keys", true, section_keys },
    { "soak", false, section_soak },        { "bulk", false, section_bulk },
    { "remote", false, section_remote },    { "writes", false, section_writes },
    { "named", true, section_named },       { "signers", false, section_signers },
};

static const char *rpc_alpn[] = { "novakms/1", NULL };
static const char *grpc_alpn[] = { "h2", NULL };

double bench_cpu_us(const struct load_result *result) {
    return result->requests == 0 ? 0
                                 : (double)result->server_cpu_ns / 1000 / (double)result->requests;
}

double bench_rate(const struct load_result *result) {
    return result->duration_us == 0 ? 0
                                    : (double)result->requests * 1e6 / (double)result->duration_us;
}

void bench_report(json_t *out, const struct load_result *result) {
    (void)json_object_set_new(out, "requests_per_second", json_real(bench_rate(result)));
    (void)json_object_set_new(out, "server_cpu_us", json_real(bench_cpu_us(result)));
    static const struct {
        const char *name;
        double fraction;
    } rows[] = { { "p50_us", 0.5 }, { "p99_us", 0.99 }, { "p999_us", 0.999 } };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        uint64_t value_us = bench_histogram_percentile(&result->latency, rows[i].fraction);
        (void)json_object_set_new(out, rows[i].name, json_integer((json_int_t)value_us));
    }
}

double bench_median(const double *values, uint64_t rounds) {
    double sorted[BENCH_ROUNDS_MAX] = { 0 };
    for (size_t i = 0; i < rounds; i++) {
        size_t at = i;
        for (; at > 0 && sorted[at - 1] > values[i]; at--) {
            sorted[at] = sorted[at - 1];
        }
        sorted[at] = values[i];
    }
    return rounds == 0 ? 0 : (sorted[(rounds - 1) / 2] + sorted[rounds / 2]) / 2;
}

void bench_report_ratios(json_t *out, const double *a, const double *b, uint64_t rounds) {
    double ratios[BENCH_ROUNDS_MAX] = { 0 };
    json_t *list = json_array();
    for (size_t i = 0; i < rounds; i++) {
        ratios[i] = a[i] / b[i];
        (void)json_array_append_new(list, json_real(ratios[i]));
    }
    (void)json_object_set_new(out, "ratios", list);
    (void)json_object_set_new(out, "ratio", json_real(bench_median(ratios, rounds)));
    (void)printf("   %.2f (", bench_median(ratios, rounds));
    for (size_t i = 0; i < rounds; i++) {
        (void)printf("%.2f%c", ratios[i], i + 1 < rounds ? ' ' : ')');
    }
}

static RC open_wallet(struct bench_node *node, uint32_t idx) {
    struct bench_wallet *wallet = &node->wallets[idx];
    if (idx == 0) {
        char path[96];
        struct status why = { 0 };
        (void)snprintf(path, sizeof(path), "%s/app.key", node->server.dir);
        struct rc rc = identity_keyfile_load(&wallet->key, path, &why);
        if (rc.err != E_OK) {
            (void)fprintf(stderr, "novakms-bench: %s\n", why.text);
            return rc;
        }
    } else {
        TRY(tls_setup_new_wallet(&wallet->key));
        TRY(process_register(&node->server, &node->wallets[0].key.wallet, &wallet->key.wallet));
    }
    const struct identity_signer signer = identity_keyfile_signer(&wallet->key);
    TRY(tls_setup_init(&wallet->grpc_tls, MBEDTLS_SSL_IS_CLIENT, &signer, grpc_alpn));
    return tls_setup_init(&wallet->tls, MBEDTLS_SSL_IS_CLIENT, &signer, rpc_alpn);
}

static RC start_node(const struct bench *bench, const char *path, const struct bench_node_cfg *how,
                     struct bench_node *out) {
    /* Nothing tells from outside that the node has read the new wallets. */
    static const struct timespec until_read = { .tv_sec = 2 };
    const struct node_cfg cfg = {
        .path = path,
        .workers = (uint32_t)bench->cfg->workers,
        .environment = how != NULL ? how->environment : NULL,
    };
    uint32_t wallet_count = how != NULL && how->wallet_count > 0 ? how->wallet_count : cfg.workers;
    memset(out, 0, sizeof(*out));
    TRY(process_start_node(&out->server, &cfg));
    while (out->wallet_count < wallet_count) {
        TRY(open_wallet(out, out->wallet_count));
        out->wallet_count++;
    }
    if (wallet_count > 1) {
        (void)nanosleep(&until_read, NULL);
    }
    return OK;
}

static bool stop_node(struct bench_node *node) {
    bool clean = process_stop(&node->server);
    for (size_t i = 0; i < LOAD_WALLETS_MAX; i++) {
        tls_setup_close(&node->wallets[i].tls);
        tls_setup_close(&node->wallets[i].grpc_tls);
        identity_keyfile_close(&node->wallets[i].key);
    }
    return clean;
}

RC bench_with_node(struct bench *bench, const struct bench_node_cfg *cfg, json_t *out,
                   bench_run_fn run) {
    struct bench_node node;
    struct rc rc = start_node(bench, bench->cfg->node_path, cfg, &node);
    if (rc.err == E_OK) {
        rc = run(bench, &node, out);
    }
    return !stop_node(&node) && rc.err == E_OK ? ERR(IO) : rc;
}

struct load_cfg bench_load_on(const struct bench *bench, const struct server_process *server) {
    return (struct load_cfg){
        .port = server->port,
        .server_pid = server->pid,
        .connection_count = 50,
        .inflight = 1,
        .warmup_ms = bench->cfg->window_ms / 10,
        .duration_ms = bench->cfg->window_ms,
    };
}

struct load_cfg bench_load(const struct bench *bench, const struct bench_node *node) {
    struct load_cfg cfg = bench_load_on(bench, &node->server);
    cfg.wallet_count = node->wallet_count;
    for (uint32_t i = 0; i < node->wallet_count; i++) {
        cfg.tls[i] = &node->wallets[i].tls.conf;
    }
    return cfg;
}

RC bench_fill(struct load_cfg cfg, enum workload_wire wire, uint64_t from, uint64_t to) {
    static struct load_result result;
    struct workload work = { .kind = WORKLOAD_PUT,
                             .wire = wire,
                             .value_bytes = BENCH_VALUE_BYTES,
                             .key_count = to,
                             .in_order = true,
                             .sequence = from };
    cfg.connection_count = 4;
    cfg.inflight = 16;
    cfg.warmup_ms = 0;
    cfg.duration_ms = 600000; /* The count ends it. */
    cfg.request_count = to - from;
    result.requests = 0;
    return load_run(&cfg, &work, &result);
}

static RC open_bench(struct bench *bench) {
    static struct bench_node other;
    struct server_process *echo = &bench->echo;
    TRY(tls_setup_new_wallet(&bench->stranger));
    const struct identity_signer signer = identity_keyfile_signer(&bench->stranger);
    TRY(process_start_helper(echo, "novakms-bare", NULL, &echo->port, sizeof(echo->port)));
    if (bench->cfg->other_path != NULL) {
        bench->other = &other;
        TRY(start_node(bench, bench->cfg->other_path, NULL, &other));
    }
    return tls_setup_init(&bench->stranger_tls, MBEDTLS_SSL_IS_CLIENT, &signer, NULL);
}

static void close_bench(struct bench *bench) {
    if (bench->other != NULL) {
        (void)stop_node(bench->other); /* Not the one that is judged. */
    }
    (void)process_stop(&bench->echo); /* Killed: it serves until then. */
    tls_setup_close(&bench->stranger_tls);
    identity_keyfile_close(&bench->stranger);
}

static RC run_sections(struct bench *bench, json_t *report) {
    for (size_t i = 0; i < BENCH_SECTION_COUNT; i++) {
        bool wanted = bench->cfg->section_mask == 0 ? bench_sections[i].by_default
                                                    : (bench->cfg->section_mask >> i & 1) != 0;
        if (!wanted) {
            continue;
        }
        json_t *out = json_object();
        ENSURE(json_object_set_new(report, bench_sections[i].name, out) == 0, NOMEM);
        TRY(bench_sections[i].run(bench, out));
        (void)fputc('\n', stdout);
    }
    return OK;
}

RC bench_run(const struct bench_cfg *cfg) {
    AUTO(close_bench) struct bench bench = { .cfg = cfg };
    TRY(open_bench(&bench));
    json_t *report = json_object();
    ENSURE(report != NULL, NOMEM);
    struct rc rc = run_sections(&bench, report);
    if (rc.err == E_OK && cfg->json_path != NULL &&
        json_dump_file(report, cfg->json_path, JSON_INDENT(2)) != 0) {
        (void)fprintf(stderr, "novakms-bench: cannot write %s\n", cfg->json_path);
        rc = ERR(IO);
    }
    json_decref(report);
    return rc;
}

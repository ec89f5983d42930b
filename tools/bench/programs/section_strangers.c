/* SPDX-License-Identifier: Apache-2.0 */
/* What handshakes cost, and what a storm of them, or of signatures, does to those already connected. */
#define _GNU_SOURCE /* SCHED_BATCH, CPU sets */
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "sections.h"

#define STORM_PROCESSES 2
#define STORM_HANDSHAKES 16
#define STORM_NICE 5
#define STORM_MS_MAX 3700000
#define SIGNER_CONNECTIONS 4 /* Of each process. */
#define COMEBACK_WALLETS 10
#define COMEBACK_SPARE_CONNECTIONS 128
#define NODE_SPARE_FILES 512
/* Connected callers ask for this many keys a second in all: a busy node, not a full one. */
#define CONNECTED_RATE 2000

static RC shake(const struct bench *bench, const struct bench_node *node, struct load_result *out) {
    struct load_cfg cfg = bench_load_on(bench, &node->server);
    cfg.tls[0] = &bench->stranger_tls.conf;
    cfg.connection_count = STORM_HANDSHAKES;
    memset(out, 0, sizeof(*out));
    return load_handshakes(&cfg, out);
}

static RC run_handshakes(struct bench *bench, const struct bench_node *node, json_t *out) {
    static struct load_result result;
    const uint64_t rounds = bench->cfg->rounds;
    double rates[BENCH_ROUNDS_MAX] = { 0 };
    double cpu_us[BENCH_ROUNDS_MAX] = { 0 };
    double other_cpu_us[BENCH_ROUNDS_MAX] = { 0 };
    for (uint64_t round = 0; round < rounds; round++) {
        TRY(shake(bench, node, &result));
        rates[round] = bench_rate(&result);
        cpu_us[round] = bench_cpu_us(&result);
        if (bench->other != NULL) {
            TRY(shake(bench, bench->other, &result));
            other_cpu_us[round] = bench_cpu_us(&result);
        }
    }
    const double rate = bench_median(rates, rounds);
    const double each_us = bench_median(cpu_us, rounds);
    (void)printf("full handshakes: %.0f a second, %.0f us of server CPU each\n", rate, each_us);
    (void)json_object_set_new(out, "handshakes_per_second", json_real(rate));
    (void)json_object_set_new(out, "server_cpu_us", json_real(each_us));
    if (bench->other != NULL) {
        (void)printf("  the other: %.0f us; to this one's:", bench_median(other_cpu_us, rounds));
        bench_report_ratios(out, other_cpu_us, cpu_us, rounds);
    }
    return OK;
}

RC section_handshakes(struct bench *bench, json_t *out) {
    return bench_with_node(bench, NULL, out, run_handshakes);
}

/* Newcomers, in processes of their own that share this with the bench. */
struct storm {
    const struct bench *bench;
    const struct bench_node *node;
    RC (*rage)(struct storm *storm); /* One process's part; calls arrive() when it is through. */
    pid_t pids[STORM_PROCESSES];
    atomic_uint through_count;
    atomic_ulong newcomer_count;
    atomic_bool has_failed;
};

static bool is_over_cb(void *ctx) {
    struct storm *storm = ctx;
    return storm->through_count == STORM_PROCESSES || storm->has_failed;
}

/* The process keeps its connections until the bench ends it. */
static void arrive(struct storm *storm, uint64_t newcomer_count) {
    storm->newcomer_count += newcomer_count;
    storm->through_count++;
    (void)pause();
}

/* Newcomers step back: on machines of their own they would not take the callers' CPU. */
static void begin_cb(void *ctx) {
    struct storm *storm = ctx;
    for (size_t i = 0; i < STORM_PROCESSES; i++) {
        pid_t pid = process_fork();
        if (pid == 0) {
            (void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){ 0 });
            (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + STORM_NICE);
            struct rc rc = storm->rage(storm);
            (void)fprintf(stderr, "novakms-bench: newcomers: %s\n", err_text(rc.err));
            storm->has_failed = true;
            _exit(1);
        }
        storm->pids[i] = pid;
        if (pid < 0) {
            storm->has_failed = true;
        }
    }
}

/* The connected callers' load, for a window or, with a storm, for as long as that lasts. Where it is
 * allowed they run before all else: their own wait for a CPU is not the node's. */
static RC call_meanwhile(const struct storm *plan, struct storm *storm, struct load_result *out) {
    struct workload work = { .kind = WORKLOAD_DERIVE };
    struct load_cfg cfg = bench_load(plan->bench, plan->node);
    cfg.rate_per_second = CONNECTED_RATE;
    if (storm != NULL) {
        cfg.duration_ms = STORM_MS_MAX;
        cfg.watcher = (struct load_watcher){ begin_cb, is_over_cb, storm };
    }
    memset(out, 0, sizeof(*out));
    (void)sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){ .sched_priority = 1 });
    struct rc rc = load_run(&cfg, &work, out);
    (void)sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){ 0 });
    return rc;
}

static RC weather(const struct storm *plan, struct load_result *out, double *newcomer_count) {
    struct storm *storm =
        mmap(NULL, sizeof(*storm), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ENSURE(storm != MAP_FAILED, NOMEM);
    *storm = *plan;
    struct rc rc = call_meanwhile(plan, storm, out);
    rc = storm->has_failed ? ERR(IO) : rc;
    *newcomer_count = (double)storm->newcomer_count;
    for (size_t i = 0; i < STORM_PROCESSES; i++) {
        (void)process_stop(&(struct server_process){ .pid = storm->pids[i] }); /* By the signal. */
    }
    (void)munmap(storm, sizeof(*storm));
    return rc;
}

/* Clients have the CPU that the bench began on and the node has the others, as if on two machines. With one
 * CPU the system refuses that, and they share it. */
static cpu_set_t clients_cpus;

static RC with_node_apart(struct bench *bench, const struct bench_node_cfg *cfg, json_t *out,
                          bench_run_fn run) {
    cpu_set_t all;
    cpu_set_t others;
    const int cpu = sched_getcpu();
    ENSURE(cpu >= 0 && sched_getaffinity(0, sizeof(all), &all) == 0, IO);
    CPU_ZERO(&clients_cpus);
    CPU_SET((size_t)cpu, &clients_cpus);
    CPU_XOR(&others, &all, &clients_cpus);
    (void)sched_setaffinity(0, sizeof(others), &others); /* The node inherits it. */
    struct rc rc = bench_with_node(bench, cfg, out, run);
    (void)sched_setaffinity(0, sizeof(all), &all);
    return rc;
}

static RC run_rounds(const struct storm *plan, json_t *out) {
    enum { CALM, STORM, NEWCOMERS, SECONDS, CPU, FIGURE_COUNT };
    static const char *const names[] = { "calm_p99_us", "storm_p99_us", "newcomers", "seconds",
                                         "server_cpu_seconds" };
    static struct load_result result;
    const uint64_t rounds = plan->bench->cfg->rounds;
    double figures[FIGURE_COUNT][BENCH_ROUNDS_MAX] = { { 0 } };
    (void)sched_setaffinity(0, sizeof(clients_cpus), &clients_cpus);
    for (uint64_t round = 0; round < rounds; round++) {
        TRY(call_meanwhile(plan, NULL, &result));
        figures[CALM][round] = (double)bench_histogram_percentile(&result.latency, 0.99);
        TRY(weather(plan, &result, &figures[NEWCOMERS][round]));
        figures[STORM][round] = (double)bench_histogram_percentile(&result.latency, 0.99);
        figures[SECONDS][round] = (double)result.duration_us / 1e6;
        figures[CPU][round] = (double)result.server_cpu_ns / 1e9;
    }
    (void)printf("50 connected callers, %d calls a second in all\n", CONNECTED_RATE);
    for (size_t i = 0; i < FIGURE_COUNT; i++) {
        double median = bench_median(figures[i], rounds);
        (void)printf("  %-20s %8.1f\n", names[i], median);
        (void)json_object_set_new(out, names[i], json_real(median));
    }
    (void)printf("  p99, storm to calm    ");
    bench_report_ratios(out, figures[STORM], figures[CALM], rounds);
    return OK;
}

/* ---- A flood of unauthenticated handshakes ---- */

static RC flood(struct storm *storm) {
    static struct load_result result;
    TRY(shake(storm->bench, storm->node, &result));
    arrive(storm, result.requests);
    return OK;
}

static RC run_storm(struct bench *bench, const struct bench_node *node, json_t *out) {
    return run_rounds(&(struct storm){ .bench = bench, .node = node, .rage = flood }, out);
}

RC section_storm(struct bench *bench, json_t *out) {
    return with_node_apart(bench, NULL, out, run_storm);
}

/* ---- A flood of P-256 signatures. Each counts as a newcomer. ---- */

static RC flood_with_signatures(struct storm *storm) {
    static struct load_result result;
    struct workload work = { .kind = WORKLOAD_SIGN,
                             .key_type = NAMED_KEY_P256,
                             .value_bytes = BENCH_VALUE_BYTES };
    struct load_cfg cfg = bench_load(storm->bench, storm->node);
    cfg.connection_count = SIGNER_CONNECTIONS;
    cfg.inflight = LOAD_INFLIGHT_MAX;
    TRY(load_run(&cfg, &work, &result));
    arrive(storm, result.requests);
    return OK;
}

static RC run_signers(struct bench *bench, const struct bench_node *node, json_t *out) {
    TRY(bench_create_key(bench_load(bench, node), NAMED_KEY_P256));
    return run_rounds(
        &(struct storm){ .bench = bench, .node = node, .rage = flood_with_signatures }, out);
}

RC section_signers(struct bench *bench, json_t *out) {
    return with_node_apart(bench, NULL, out, run_signers);
}

/* ---- Clients come back all at once, as after a restart: each connects, gets a key, and stays ---- */

static void served_cb(void *ctx) {
    struct storm *storm = ctx;
    arrive(storm, storm->bench->cfg->clients / STORM_PROCESSES);
}

static RC come_back(struct storm *storm) {
    struct workload work = { .kind = WORKLOAD_DERIVE };
    struct load_cfg cfg = bench_load(storm->bench, storm->node);
    cfg.connection_count = (uint32_t)storm->bench->cfg->clients / STORM_PROCESSES;
    return load_idle(&cfg, &work, served_cb, storm);
}

static RC run_comeback(struct bench *bench, const struct bench_node *node, json_t *out) {
    return run_rounds(&(struct storm){ .bench = bench, .node = node, .rage = come_back }, out);
}

RC section_comeback(struct bench *bench, json_t *out) {
    char limit[48];
    const uint64_t conn_count = bench->cfg->clients + COMEBACK_SPARE_CONNECTIONS;
    (void)snprintf(limit, sizeof(limit), "NODE_CONNECTIONS_MAX=%lu", conn_count);
    const char *const environment[] = { limit, NULL };
    const struct bench_node_cfg cfg = { .environment = environment,
                                        .wallet_count = COMEBACK_WALLETS };
    struct rlimit files = { 0 };
    ENSURE(getrlimit(RLIMIT_NOFILE, &files) == 0, IO);
    const uint64_t file_count = 2 * conn_count + NODE_SPARE_FILES; /* It has two ports. */
    if (files.rlim_max < file_count) {
        (void)fprintf(
            stderr, "novakms-bench: the node needs ulimit -Hn %lu; raise it, or lower --clients\n",
            file_count);
        return ERR(QUOTA);
    }
    files.rlim_cur = files.rlim_max;
    ENSURE(setrlimit(RLIMIT_NOFILE, &files) == 0, IO);
    return with_node_apart(bench, &cfg, out, run_comeback);
}

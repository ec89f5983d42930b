/* SPDX-License-Identifier: Apache-2.0 */
/* The measurements, one function a section of the report. */
#pragma once

#include <jansson.h>

#include "identity/keyfile.h"
#include "load.h"
#include "process.h"
#include "tls_setup.h"

#define BENCH_KEY_COUNTS_MAX 8
#define BENCH_ROUNDS_MAX 20
#define BENCH_VALUE_BYTES 128

struct bench_cfg {
    const char *node_path;
    const char *other_path; /* Of a node to hold it against; NULL: none. */
    const char *loads;      /* A pattern for names like Get_50x16. */
    const char *json_path;  /* NULL: no file. */
    uint64_t window_ms;
    uint64_t rounds;
    uint64_t workers;
    uint64_t connections;
    uint64_t clients;               /* That come back. */
    uint64_t bytes;                 /* Of the bulk transfer. */
    uint16_t ports[LOAD_PORTS_MAX]; /* Of remote nodes. */
    uint32_t port_count;
    enum workload_kind write_kind;
    uint64_t write_count;
    uint64_t first_key;
    const char *identity_path; /* Of the wallet that calls them; NULL: none. */
    uint64_t rate;             /* Calls a second of the mixed load. */
    uint64_t value_bytes;
    uint64_t key_counts[BENCH_KEY_COUNTS_MAX];
    size_t key_count_count;
    uint32_t section_mask; /* Bit i: section i was asked for; 0: all that run by default. */
};

/* What every section needs. */
struct bench {
    const struct bench_cfg *cfg;
    struct identity_keyfile stranger; /* A wallet that no registry knows. */
    struct tls_setup stranger_tls;
    struct server_process echo; /* Runs throughout. */
    struct bench_node *other;   /* So does this; NULL: none. */
};

struct bench_section {
    const char *name;
    bool by_default;
    /* Prints its table and adds its figures to out, an object. */
    RC (*run)(struct bench *bench, json_t *out);
};
#define BENCH_SECTION_COUNT 16
extern const struct bench_section bench_sections[BENCH_SECTION_COUNT];

/* Runs the sections asked for and writes the JSON. */
RC bench_run(const struct bench_cfg *cfg);

RC section_echo(struct bench *bench, json_t *out);
RC section_calls(struct bench *bench, json_t *out);
RC section_upgraded(struct bench *bench, json_t *out);
RC section_grpc(struct bench *bench, json_t *out);
RC section_peers(struct bench *bench, json_t *out);
RC section_comeback(struct bench *bench, json_t *out);
RC section_handshakes(struct bench *bench, json_t *out);
RC section_storm(struct bench *bench, json_t *out);
RC section_memory(struct bench *bench, json_t *out);
RC section_keys(struct bench *bench, json_t *out);
RC section_named(struct bench *bench, json_t *out);
RC section_signers(struct bench *bench, json_t *out);
RC section_soak(struct bench *bench, json_t *out);
RC section_bulk(struct bench *bench, json_t *out);
RC section_remote(struct bench *bench, json_t *out);
RC section_writes(struct bench *bench, json_t *out);

/* A node, and registered wallets of its sample application. */
struct bench_node {
    struct server_process server;
    uint32_t wallet_count;
    struct bench_wallet {
        struct identity_keyfile key;
        struct tls_setup tls;
        struct tls_setup grpc_tls;
    } wallets[LOAD_WALLETS_MAX];
};
struct bench_node_cfg {
    const char *const *environment; /* "NAME=value", NULL-terminated, or NULL. */
    uint32_t wallet_count;          /* 0: as many as workers. */
};
typedef RC (*bench_run_fn)(struct bench *bench, const struct bench_node *node, json_t *out);
/* Starts a node, runs, and stops it; IO unless it ends well. cfg may be NULL. */
RC bench_with_node(struct bench *bench, const struct bench_node_cfg *cfg, json_t *out,
                   bench_run_fn run);
/* A load on it; the caller changes what it needs. */
struct load_cfg bench_load(const struct bench *bench, const struct bench_node *node);
/* The same without wallets. */
struct load_cfg bench_load_on(const struct bench *bench, const struct server_process *server);
/* Stores the keys from..to-1. */
RC bench_fill(struct load_cfg cfg, enum workload_wire wire, uint64_t from, uint64_t to);
/* Creates the named key that workloads of this key_type use. */
RC bench_create_key(struct load_cfg cfg, enum named_key_type type);

/* Server CPU of one request, in microseconds. */
double bench_cpu_us(const struct load_result *result);
double bench_rate(const struct load_result *result);
/* Adds rate, CPU and percentiles to an object. */
void bench_report(json_t *out, const struct load_result *result);
/* Of one figure a round. */
double bench_median(const double *values, uint64_t rounds);
/* Prints a / b of each round and the median, and adds them to an object: ratios, ratio. */
void bench_report_ratios(json_t *out, const double *a, const double *b, uint64_t rounds);

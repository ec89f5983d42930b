/* SPDX-License-Identifier: Apache-2.0 */
/* Loads on servers that another program started: mixed calls at a fixed rate, or a fixed number of
 * replicated writes. That program measures the servers' CPU. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "sections.h"

#define KEY_COUNT 10000
#define WRITES_MS_MAX 600000

static RC open_identity(const struct bench_cfg *cfg, enum workload_wire wire,
                        struct identity_keyfile *key, struct tls_setup *tls) {
    static const char *frames_alpn[] = { "novakms/1", NULL };
    static const char *grpc_alpn[] = { "h2", NULL };
    struct status why = { 0 };
    struct rc rc = identity_keyfile_load(key, cfg->identity_path, &why);
    if (rc.err != E_OK) {
        (void)fprintf(stderr, "novakms-bench: %s\n", why.text);
        return rc;
    }
    const struct identity_signer signer = identity_keyfile_signer(key);
    return tls_setup_init(tls, MBEDTLS_SSL_IS_CLIENT, &signer,
                          wire == WORKLOAD_GRPC ? grpc_alpn : frames_alpn);
}

/* Completes load with the servers' ports and the caller's identity. etcd is called without TLS. */
static RC run(const struct bench_cfg *cfg, struct load_cfg load, struct workload *work,
              json_t *out) {
    const bool has_tls = !workload_is_etcd(work->kind);
    if (cfg->port_count == 0 || (has_tls && cfg->identity_path == NULL)) {
        (void)fputs("novakms-bench: --only remote and --only writes need --port and --identity\n",
                    stderr);
        return ERR(INVALID);
    }
    struct identity_keyfile key = { 0 };
    struct tls_setup tls = { 0 };
    struct load_result *result = calloc(1, sizeof(*result));
    ENSURE(result != NULL, NOMEM);
    load.port = cfg->ports[0];
    load.other_ports = cfg->ports + 1;
    load.other_port_count = cfg->port_count - 1;
    load.server_pid = getpid(); /* The servers' are unknown here; this CPU time is not reported. */
    load.tls[0] = has_tls ? &tls.conf : NULL;
    load.connection_count = (uint32_t)cfg->connections;
    load.inflight = 1;
    struct rc rc = has_tls ? open_identity(cfg, work->wire, &key, &tls) : OK;
    if (rc.err == E_OK) {
        rc = load_run(&load, work, result);
        tls_setup_close(&tls);
    }
    identity_keyfile_close(&key);
    if (rc.err == E_OK) {
        (void)printf("%" PRIu64 " %s calls, %.0f a second, p99 %" PRIu64 " us\n", result->requests,
                     workload_name(work->kind), bench_rate(result),
                     bench_histogram_percentile(&result->latency, 0.99));
        bench_report(out, result);
        (void)json_object_del(out, "server_cpu_us");
        (void)json_object_set_new(out, "requests", json_integer((json_int_t)result->requests));
    }
    free(result);
    return rc;
}

RC section_remote(struct bench *bench, json_t *out) {
    const struct bench_cfg *cfg = bench->cfg;
    const struct load_cfg load = { .duration_ms = cfg->window_ms,
                                   .rate_per_second = (uint32_t)cfg->rate };
    struct workload work = { .kind = WORKLOAD_MIXED,
                             .value_bytes = (size_t)cfg->value_bytes,
                             .key_count = KEY_COUNT,
                             .sequence = (uint64_t)cfg->ports[0] * KEY_COUNT };
    return run(cfg, load, &work, out);
}

RC section_writes(struct bench *bench, json_t *out) {
    const struct bench_cfg *cfg = bench->cfg;
    const struct load_cfg load = { .duration_ms = WRITES_MS_MAX,
                                   .request_count = cfg->write_count };
    struct workload work = { .kind = cfg->write_kind,
                             .wire = WORKLOAD_GRPC,
                             .value_bytes = (size_t)cfg->value_bytes,
                             .sequence = cfg->first_key };
    return run(cfg, load, &work, out);
}

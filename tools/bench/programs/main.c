/* SPDX-License-Identifier: Apache-2.0 */
/* novakms-bench: what a call costs the server, beside what TLS alone costs on the same machine in
 * the same run. docs/reference/performance.md says how to read it. */
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "sections.h"

static const char usage[] =
    "usage: novakms-bench [options]\n"
    "\n"
    "  --node PATH       the nova-kms binary (default: build/bin/nova-kms)\n"
    "  --window-ms N     length of each measurement, 50 to 3600000 (default 3000)\n"
    "  --rounds N        turns that each side of a comparison has, 1 to 20 (default 3)\n"
    "  --workers N       worker threads of the node, and wallets that call it, 1 to 8\n"
    "                    (default 1, as the echo has)\n"
    "  --keys N,N,...    store sizes for Get and Put (default 1000,100000,1000000)\n"
    "  --only SECTION    echo, calls, upgraded, grpc, handshakes, storm, memory, keys, named;\n"
    "                    and, only when asked for, peers (Redis and gRPC's own server), comeback,\n"
    "                    signers, soak, bulk, remote, writes; may be repeated\n"
    "  --loads PATTERN   of the calls only those like Get_50x16 or '*_1x1' (default: all)\n"
    "  --against PATH    another nova-kms, which takes turns with it in calls, grpc, handshakes\n"
    "  --tls12           clients offer TLS 1.2 instead of 1.3, for a node built on Debian 12\n"
    "  --clients N       that come back at once, 2 to 16000 (default 10000)\n"
    "  --connections N   clients of soak, remote and writes, 1 to 512 (default 64)\n"
    "  --bytes N         what bulk sends over bare TLS (default 67108864)\n"
    "  --port N          remote, writes: a node on loopback (writes: may be repeated),\n"
    "  --identity FILE   the wallet that calls it,\n"
    "  --value-bytes N   and the size of a value, 1 to 1024 (default 128)\n"
    "  --rate N          remote: calls a second, 1 to 100000 (default 1000)\n"
    "  --write KIND      writes: quorum-put (default), put-if, etcd-put or etcd-txn,\n"
    "  --count N         how many of them, each to another key (default 1000),\n"
    "  --first-key N     and the number of the first key (default 0)\n"
    "  --json FILE       also writes the results as JSON\n"
    "  --help\n"
    "\n"
    "The node runs with --dev and no rate limit, and each call uses another path or key. The "
    "sides\n"
    "of a comparison take turns under one client, and a ratio is the median over the rounds. CPU "
    "is\n"
    "the server's time for a call, including the kernel's. Redis has TLS and no persistence. The\n"
    "gRPC echo decodes no message, and the bare echo uses mbedTLS without the node's "
    "acceleration.\n"
    "In storm, comeback and signers, 50 connected callers make 2,000 calls a second.\n"
    "\n"
    "To find leaks: --only soak --window-ms 1200000 --node build-address/bin/nova-kms\n";

static RC parse_number(const char *text, uint64_t min, uint64_t max, uint64_t *out) {
    uint64_t value = 0;
    TRY(bytes_parse_decimal(span_str(text), max, &value));
    ENSURE(value >= min, INVALID);
    *out = value;
    return OK;
}

static RC parse_keys(const char *text, struct bench_cfg *cfg) {
    cfg->key_count_count = 0;
    while (*text != '\0') {
        size_t len = strcspn(text, ",");
        ENSURE(cfg->key_count_count < BENCH_KEY_COUNTS_MAX, TOO_BIG);
        uint64_t value = 0;
        TRY(bytes_parse_decimal((struct span){ (const uint8_t *)text, len }, 10000000, &value));
        ENSURE(value >= 1, INVALID);
        cfg->key_counts[cfg->key_count_count++] = value;
        text += len + (text[len] == ',');
    }
    return OK;
}

static RC parse_only(const char *name, struct bench_cfg *cfg) {
    for (size_t i = 0; i < BENCH_SECTION_COUNT; i++) {
        if (span_equal(span_str(name), span_str(bench_sections[i].name))) {
            cfg->section_mask |= 1u << i;
            return OK;
        }
    }
    return ERR(INVALID);
}

static RC parse_port(const char *text, struct bench_cfg *cfg) {
    uint64_t port = 0;
    TRY(parse_number(text, 1, UINT16_MAX, &port));
    ENSURE(cfg->port_count < LOAD_PORTS_MAX, TOO_BIG);
    cfg->ports[cfg->port_count++] = (uint16_t)port;
    return OK;
}

static RC parse_write(const char *name, struct bench_cfg *cfg) {
    static const enum workload_kind kinds[] = { WORKLOAD_QUORUM_PUT, WORKLOAD_PUT_IF,
                                                WORKLOAD_ETCD_PUT, WORKLOAD_ETCD_TXN };
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (span_equal(span_str(name), span_str(workload_name(kinds[i])))) {
            cfg->write_kind = kinds[i];
            return OK;
        }
    }
    return ERR(INVALID);
}

enum option_id {
    OPT_NODE,
    OPT_WINDOW_MS,
    OPT_ROUNDS,
    OPT_WORKERS,
    OPT_KEYS,
    OPT_ONLY,
    OPT_LOADS,
    OPT_AGAINST,
    OPT_TLS12,
    OPT_CLIENTS,
    OPT_CONNECTIONS,
    OPT_BYTES,
    OPT_PORT,
    OPT_IDENTITY,
    OPT_RATE,
    OPT_VALUE_BYTES,
    OPT_WRITE,
    OPT_COUNT,
    OPT_FIRST_KEY,
    OPT_JSON,
    OPT_HELP
};

static const struct option options[] = {
    { "node", required_argument, NULL, OPT_NODE },
    { "window-ms", required_argument, NULL, OPT_WINDOW_MS },
    { "rounds", required_argument, NULL, OPT_ROUNDS },
    { "workers", required_argument, NULL, OPT_WORKERS },
    { "keys", required_argument, NULL, OPT_KEYS },
    { "only", required_argument, NULL, OPT_ONLY },
    { "loads", required_argument, NULL, OPT_LOADS },
    { "against", required_argument, NULL, OPT_AGAINST },
    { "tls12", no_argument, NULL, OPT_TLS12 },
    { "clients", required_argument, NULL, OPT_CLIENTS },
    { "connections", required_argument, NULL, OPT_CONNECTIONS },
    { "bytes", required_argument, NULL, OPT_BYTES },
    { "port", required_argument, NULL, OPT_PORT },
    { "identity", required_argument, NULL, OPT_IDENTITY },
    { "rate", required_argument, NULL, OPT_RATE },
    { "value-bytes", required_argument, NULL, OPT_VALUE_BYTES },
    { "write", required_argument, NULL, OPT_WRITE },
    { "count", required_argument, NULL, OPT_COUNT },
    { "first-key", required_argument, NULL, OPT_FIRST_KEY },
    { "json", required_argument, NULL, OPT_JSON },
    { "help", no_argument, NULL, OPT_HELP },
    { NULL, 0, NULL, 0 },
};

static RC parse_option(enum option_id id, const char *value, struct bench_cfg *cfg) {
    switch (id) {
    case OPT_NODE:
        cfg->node_path = value;
        return OK;
    case OPT_WINDOW_MS:
        return parse_number(value, 50, 3600000, &cfg->window_ms);
    case OPT_ROUNDS:
        return parse_number(value, 1, BENCH_ROUNDS_MAX, &cfg->rounds);
    case OPT_WORKERS:
        return parse_number(value, 1, 8, &cfg->workers);
    case OPT_KEYS:
        return parse_keys(value, cfg);
    case OPT_ONLY:
        return parse_only(value, cfg);
    case OPT_LOADS:
        cfg->loads = value;
        return OK;
    case OPT_AGAINST:
        cfg->other_path = value;
        return OK;
    case OPT_TLS12:
        tls_setup_offer_tls12();
        return OK;
    case OPT_CLIENTS:
        return parse_number(value, 2, 16000, &cfg->clients);
    case OPT_CONNECTIONS:
        return parse_number(value, 1, 512, &cfg->connections);
    case OPT_BYTES:
        return parse_number(value, 1, (uint64_t)1 << 40, &cfg->bytes);
    case OPT_PORT:
        return parse_port(value, cfg);
    case OPT_IDENTITY:
        cfg->identity_path = value;
        return OK;
    case OPT_RATE:
        return parse_number(value, 1, 100000, &cfg->rate);
    case OPT_VALUE_BYTES:
        return parse_number(value, 1, WORKLOAD_VALUE_BYTES_MAX, &cfg->value_bytes);
    case OPT_WRITE:
        return parse_write(value, cfg);
    case OPT_COUNT:
        return parse_number(value, 1, 10000000, &cfg->write_count);
    case OPT_FIRST_KEY:
        return parse_number(value, 0, UINT32_MAX, &cfg->first_key);
    case OPT_JSON:
        cfg->json_path = value;
        return OK;
    case OPT_HELP:
        (void)fputs(usage, stdout);
        exit(0); /* NOLINT(concurrency-mt-unsafe): one thread so far. */
    }
    return ERR(INVALID);
}

static RC parse(int argc, char **argv, struct bench_cfg *cfg) {
    int at = 0;
    int c = getopt_long(argc, argv, "", options, &at); /* NOLINT(concurrency-mt-unsafe) as above. */
    while (c != -1) {
        ENSURE(c != '?', INVALID);
        struct rc rc = parse_option((enum option_id)c, optarg, cfg);
        if (rc.err != E_OK) {
            (void)fprintf(stderr, "novakms-bench: --%s: %s is not allowed\n", options[at].name,
                          optarg);
            return rc;
        }
        c = getopt_long(argc, argv, "", options, &at); /* NOLINT(concurrency-mt-unsafe) as above. */
    }
    ENSURE(optind == argc, INVALID);
    return OK;
}

int main(int argc, char **argv) {
    struct bench_cfg cfg = {
        .node_path = "build/bin/nova-kms",
        .loads = "*",
        .clients = 10000,
        .window_ms = 3000,
        .rounds = 3,
        .workers = 1,
        .connections = 64,
        .bytes = (uint64_t)64 * 1024 * 1024,
        .rate = 1000,
        .value_bytes = 128,
        .write_kind = WORKLOAD_QUORUM_PUT,
        .write_count = 1000,
        .key_counts = { 1000, 100000, 1000000 },
        .key_count_count = 3,
    };
    if (parse(argc, argv, &cfg).err != E_OK) {
        (void)fputs(usage, stderr);
        return 2;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    struct rc rc = bench_run(&cfg);
    if (rc.err != E_OK) {
        (void)fprintf(stderr, "novakms-bench: %s (%s:%d)\n", err_text(rc.err), rc.file, rc.line);
        return 1;
    }
    return 0;
}

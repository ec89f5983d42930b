/* SPDX-License-Identifier: Apache-2.0 */
/* nova-runtime is the first program of a plain AWS Nitro enclave. It gives the node what the Nova platform's
 * runtime would: a network, a log, a clock, and a wallet with attestation documents. It takes no setting from
 * the host, and exits when the node does.
 *
 *     the host's vsock            the enclave's loopback
 *     to 8443, 8000    -- relay.c -->   the node's ports
 *     10000            <-- relay.c --   10000, the node's https_proxy
 *     10001            <-- log_relay.c  standard output and error
 *                          api.c <--    18000, Odyn's API
 *
 * Each relay and the log have a thread. The main thread serves the API, the clock and signals. Nothing is
 * freed before the exit, which ends the enclave. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "base/fds.h"
#include "base/log.h"
#include "nitro/log_relay.h"
#include "nitro/timekeeper.h"
#include "nitro/vsock.h"
#include "relay/relay.h"
#include "supervisor/api.h"
#include "supervisor/child.h"
#include "supervisor/options.h"
#include "supervisor/privileges.h"

/* For each ingress port. It exceeds the image's NODE_CONNECTIONS_MAX and the node's 256 handshakes, so the
 * node, which knows its callers, decides whom to refuse. */
#define INGRESS_COUNT_MAX 2048u
#define EGRESS_SHARE 4u /* Egress gets a quarter as many. */
/* Besides the relays' connections: the API's, listeners, loops, the log and the security module. */
#define OTHER_FD_COUNT (API_CONN_COUNT_MAX + 64u)
/* Two for each connection of the three relays. */
#define FD_COUNT_PER_SHARE (2 * (2 * EGRESS_SHARE + 1))
#define FD_COUNT (OTHER_FD_COUNT + INGRESS_COUNT_MAX / EGRESS_SHARE * FD_COUNT_PER_SHARE)
#define RELAY_COUNT 3
#define FINISH_MS 2000 /* For the relays, and again for the log. */
#define EXIT_FAILED 1
#define EXIT_USAGE 2

static const char usage[] =
    "Usage: nova-runtime PROGRAM [ARGUMENT...]\n"
    "       nova-runtime --help | --version\n"
    "\n"
    "Runs PROGRAM, a Nova KMS node, in a plain AWS Nitro enclave, and exits with its status.\n"
    "\n"
    "  vsock 8443, 8000   relayed to the same ports on loopback\n"
    "  127.0.0.1:10000    PROGRAM's https_proxy, relayed to the parent's vsock port 10000\n"
    "  127.0.0.1:18000    the enclave's wallet, encryption key and attestation documents\n"
    "  the log            sent to the parent's vsock port 10001\n"
    "\n";

struct runtime {
    struct options options;
    uv_loop_t loop;
    struct keys keys;
    struct relay *relays[RELAY_COUNT];
    uint32_t ingress_count_max;
    struct child node;
};

/* Divides the descriptors in advance, so that no port can use up those of another. */
static RC open_relays(struct runtime *runtime, struct status *why) {
    const struct options *options = &runtime->options;
    const uint64_t limit = relay_raise_fd_limit(FD_COUNT);
    if (limit < OTHER_FD_COUNT + FD_COUNT_PER_SHARE) {
        return FAIL(why, QUOTA, "the limit of open files is too low; raise it to %u", FD_COUNT);
    }
    const uint32_t share =
        ((limit < FD_COUNT ? (uint32_t)limit : FD_COUNT) - OTHER_FD_COUNT) / FD_COUNT_PER_SHARE;
    const uint32_t ingress = share * EGRESS_SHARE;
    const uint32_t wait_ms = options->wait_ms_max;
    const struct relay_cfg cfgs[RELAY_COUNT] = {
        { "rpc", true, OPTIONS_VSOCK_RPC, options->rpc_port, ingress, wait_ms, "node" },
        { "http", true, OPTIONS_VSOCK_HTTP, options->http_port, ingress, wait_ms, "node" },
        { "egress", false, OPTIONS_VSOCK_EGRESS, options->egress_port, share, wait_ms, "node" },
    };
    runtime->ingress_count_max = ingress;
    for (size_t i = 0; i < RELAY_COUNT; i++) {
        int fd = -1;
        TRY(relay_listen(&cfgs[i], &fd, why));
        TRY(relay_init(&runtime->relays[i], &cfgs[i], fd, why));
    }
    return OK;
}

static RC prepare(struct runtime *runtime, struct status *why) {
    const struct options *options = &runtime->options;
    /* A simulation needs no root. Its keys are still on locked pages. */
    if (secret_harden_process().err != E_OK && options->is_enclave) {
        return FAIL(why, NOMEM, "cannot lock the process's memory; start nova-runtime as root");
    }
    TRY(timekeeper_set(why));
    if (options->is_enclave) {
        TRY(privileges_claim_devices(why));
    }
    TRY(keys_init(&runtime->keys, why));
    TRY(vsock_raise_loopback(why));
    ENSURE(uv_loop_init(&runtime->loop) == 0, NOMEM);
    TRY(open_relays(runtime, why));
    return api_start(&runtime->loop, options->api_port, &runtime->keys, why);
}

/* Returns when the node has exited. */
static RC run(struct runtime *runtime, struct status *why) {
    const struct options *options = &runtime->options;
    char wallet[WALLET_TEXT_BYTES];
    TRY(prepare(runtime, why));
    /* The node starts as root: it locks its memory, and then changes to its own user. */
    TRY(child_start(&runtime->node, &runtime->loop, options->command, options->egress_port, why));
    if (options->drops_root) {
        TRY(privileges_leave_root(why));
    }
    for (size_t i = 0; i < RELAY_COUNT; i++) {
        TRY(relay_start(runtime->relays[i]));
    }
    timekeeper_start(&runtime->loop, options->clock_interval_ms);
    LOG(INFO, "runtime.start", "wallet=%s version=%s uid=%u connections=%u node_pid=%d",
        wallet_format(&runtime->keys.wallet, wallet), NOVA_KMS_VERSION, geteuid(),
        runtime->ingress_count_max, runtime->node.pid);
    (void)uv_run(&runtime->loop, UV_RUN_DEFAULT);
    LOG(INFO, "runtime.exit", "status=%d", runtime->node.exit_code);
    relay_drain(runtime->relays, RELAY_COUNT, FINISH_MS);
    return OK;
}

static int supervise(struct runtime *runtime) {
    struct status why = { 0 };
    /* The enclave's console, which only debug mode shows. */
    const int console_fd = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0);
    struct rc rc = log_relay_start(OPTIONS_VSOCK_LOG, &why);
    const bool has_log = rc.err == E_OK;
    if (has_log) {
        rc = run(runtime, &why);
    }
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        LOG(ERROR, "runtime.failed", "reason=\"%s\" at=%s:%d", why.text, rc.file, rc.line);
        (void)dprintf(console_fd, "nova-runtime: %s\n", why.text);
    }
    if (has_log) {
        log_relay_finish(FINISH_MS);
    }
    return rc.err == E_OK ? runtime->node.exit_code : EXIT_FAILED;
}

int main(int argc, char **argv) {
    static struct runtime runtime;
    struct status why = { 0 };
    fds_fill_standard();
    (void)signal(SIGPIPE, SIG_IGN);
    if (argc == 2 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0)) {
        return printf("%s%s", usage, options_help) < 0;
    }
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        return puts("nova-runtime " NOVA_KMS_VERSION) < 0;
    }
    struct rc rc = options_read(argv + (argc > 0), &runtime.options, &why);
    const char *program = rc.err == E_OK ? runtime.options.command[0] : NULL;
    if (rc.err == E_OK && (program == NULL || program[0] == '-')) {
        rc = FAIL(&why, BAD_CONFIG, "expected the program to run, but got %s",
                  program == NULL ? "nothing" : program);
    }
    if (rc.err == E_OK && runtime.options.is_enclave && access(NSM_PATH, F_OK) != 0) {
        rc = FAIL(&why, NOT_FOUND, NSM_PATH " does not exist, so this is not a Nitro enclave");
    }
    if (rc.err != E_OK) {
        (void)fprintf(stderr, "nova-runtime: %s. See nova-runtime --help.\n", why.text);
        return EXIT_USAGE;
    }
    /* exit would wait for libuv's thread pool, which may be blocked in the security module. */
    _exit(supervise(&runtime));
}

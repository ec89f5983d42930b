/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the self-test's results to the host. An enclave without debug mode has no console, so the report
 * travels over the vsock that it tests. Every line goes over one connection in each direction, and arrives
 * if either works.
 *
 * On each connection the host first sends SELF_TEST_CHALLENGE_BYTES random bytes. tools/host/report.py
 * reads the lines that follow:
 *
 *     challenge SHA256           the hash of those bytes
 *     echo                       followed by those bytes themselves
 *     begin CHECK                shows where a hang occurred
 *     passed|failed|skipped CHECK TEXT
 *     fact NAME VALUE            for the host to compare
 *     end
 *
 * One thread. Every function blocks, for a bounded time. */
#pragma once

#include "base/status.h"
#include "crypto/sha256.h"

#define SELF_TEST_ENCLAVE_PORT 8443
#define SELF_TEST_PARENT_PORT 10002 /* Not a port of the nodes, which may run on the same host. */
/* Twice vsock's default buffer, so that the transfer needs flow control. */
#define SELF_TEST_CHALLENGE_BYTES ((size_t)512 * 1024)

enum self_test_direction { SELF_TEST_OUT, SELF_TEST_IN, SELF_TEST_DIRECTION_COUNT };

struct self_test_report {
    int fds[SELF_TEST_DIRECTION_COUNT]; /* -1 if that direction does not work. */
    uint8_t challenge[SHA256_BYTES];    /* The hash of the latest challenge. */
};

/* Connects to the host, and accepts its connection. Reports a direction that fails over the other. Returns
 * false if neither works. The caller closes the report in any case. */
bool self_test_report_init(struct self_test_report *report);
/* Sends the last line, and waits for the host to close, because an enclave that exits loses unsent bytes. */
void self_test_report_close(struct self_test_report *report);
/* Sends a line. The format has no newline. Drops a connection that fails. */
void self_test_report_line(struct self_test_report *report, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

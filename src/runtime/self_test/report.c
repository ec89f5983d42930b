/* SPDX-License-Identifier: Apache-2.0 */
#include "self_test/report.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hex.h"
#include "nitro/vsock.h"

#define WAIT_MS 30000
#define CONNECT_PAUSE_MS 250
#define LINE_BYTES (STATUS_TEXT_BYTES + 128)

static bool wait_for(int fd, short events) {
    struct pollfd watch = { .fd = fd, .events = events };
    return poll(&watch, 1, WAIT_MS) == 1;
}

static void drop(int *fd) {
    if (*fd >= 0) {
        (void)close(*fd);
    }
    *fd = -1;
}

static RC send_all(int fd, struct span rest) {
    while (rest.len > 0) {
        ENSURE(wait_for(fd, POLLOUT), TIMEOUT);
        size_t len = rest.len < VSOCK_WRITE_BYTES_MAX ? rest.len : VSOCK_WRITE_BYTES_MAX;
        ssize_t sent = send(fd, rest.ptr, len, MSG_NOSIGNAL);
        ENSURE(sent > 0, IO);
        rest = (struct span){ rest.ptr + sent, rest.len - (size_t)sent };
    }
    return OK;
}

static RC answer_challenge(int fd, uint8_t hash[static SHA256_BYTES], struct status *why) {
    static uint8_t bytes[SELF_TEST_CHALLENGE_BYTES];
    for (size_t len = 0; len < sizeof(bytes);) {
        ssize_t got = wait_for(fd, POLLIN) ? recv(fd, bytes + len, sizeof(bytes) - len, 0) : 0;
        if (got <= 0) {
            return FAIL(why, IO, "only %zu of %zu bytes arrived", len, sizeof(bytes));
        }
        len += (size_t)got;
    }
    TRY(sha256((struct span){ bytes, sizeof(bytes) }, hash));
    char text[HEX_TEXT_BYTES(SHA256_BYTES)];
    hex_encode((struct span){ hash, SHA256_BYTES }, text);
    TRY(send_all(fd, SPAN_LIT("challenge ")));
    TRY(send_all(fd, span_str(text)));
    TRY(send_all(fd, SPAN_LIT("\necho\n")));
    return send_all(fd, (struct span){ bytes, sizeof(bytes) });
}

static RC connect_once(int *fd, struct status *why) {
    TRY(vsock_connect(SELF_TEST_PARENT_PORT, fd, why));
    int error = ETIMEDOUT;
    socklen_t len = sizeof(error);
    if (wait_for(*fd, POLLOUT) && getsockopt(*fd, SOL_SOCKET, SO_ERROR, &error, &len) == 0 &&
        error == 0) {
        return OK;
    }
    drop(fd);
    return FAIL(why, IO, "cannot connect to the host's port %d: error %d", SELF_TEST_PARENT_PORT,
                error);
}

/* The host's relay may start after the enclave, and accepts before anything listens behind it. */
static RC exchange_out(int *fd, uint8_t hash[static SHA256_BYTES], struct status *why) {
    uint64_t deadline_at_ms = clock_mono_ms() + WAIT_MS;
    for (;;) {
        struct rc rc = connect_once(fd, why);
        if (rc.err == E_OK) {
            rc = answer_challenge(*fd, hash, why);
        }
        if (rc.err == E_OK || clock_mono_ms() >= deadline_at_ms) {
            return rc;
        }
        drop(fd);
        (void)poll(NULL, 0, CONNECT_PAUSE_MS);
    }
}

static RC exchange_in(int *fd, uint8_t hash[static SHA256_BYTES], struct status *why) {
    int listener = -1;
    TRY(vsock_listen(SELF_TEST_ENCLAVE_PORT, &listener, why));
    *fd = wait_for(listener, POLLIN) ? accept(listener, NULL, NULL) : -1;
    drop(&listener);
    if (*fd < 0) {
        return FAIL(why, TIMEOUT, "no connection arrived in %d s", WAIT_MS / 1000);
    }
    return answer_challenge(*fd, hash, why);
}

bool self_test_report_init(struct self_test_report *report) {
    static const char *const names[] = { "vsock-out", "vsock-in" };
    struct status why[SELF_TEST_DIRECTION_COUNT] = { 0 };
    *report = (struct self_test_report){ .fds = { -1, -1 } };
    for (int idx = 0; idx < SELF_TEST_DIRECTION_COUNT; idx++) {
        int *fd = &report->fds[idx];
        struct rc rc = idx == SELF_TEST_OUT ? exchange_out(fd, report->challenge, &why[idx])
                                            : exchange_in(fd, report->challenge, &why[idx]);
        if (rc.err != E_OK) {
            status_complete(&why[idx], rc);
            drop(fd);
        }
    }
    for (int idx = 0; idx < SELF_TEST_DIRECTION_COUNT; idx++) {
        if (report->fds[idx] < 0) {
            self_test_report_line(report, "failed %s %s", names[idx], why[idx].text);
            (void)fprintf(stderr, "nova-self-test: %s: %s\n", names[idx], why[idx].text);
        }
    }
    return report->fds[SELF_TEST_OUT] >= 0 || report->fds[SELF_TEST_IN] >= 0;
}

void self_test_report_close(struct self_test_report *report) {
    self_test_report_line(report, "end");
    for (int idx = 0; idx < SELF_TEST_DIRECTION_COUNT; idx++) {
        if (report->fds[idx] >= 0) {
            (void)wait_for(report->fds[idx], POLLIN);
        }
        drop(&report->fds[idx]);
    }
}

void self_test_report_line(struct self_test_report *report, const char *format, ...) {
    char line[LINE_BYTES];
    va_list args;
    va_start(args, format);
    int len = vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    ASSERT(len > 0 && len < LINE_BYTES);
    line[len] = '\n';
    struct span bytes = { (const uint8_t *)line, (size_t)len + 1 };
    for (int idx = 0; idx < SELF_TEST_DIRECTION_COUNT; idx++) {
        if (report->fds[idx] >= 0 && send_all(report->fds[idx], bytes).err != E_OK) {
            drop(&report->fds[idx]);
        }
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The process that relays the agent's log (log_port.h). */
#include "agent/log_port.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "nitro/log_relay.h"

#define FINISH_MS 2000u
/* The relay needs a little longer to notice its deadline. */
#define EXIT_MS (FINISH_MS + 500u)
#define EXIT_CHECK_MS 5

static pid_t relay;
static int first_stderr = -1;

static _Noreturn void run_relay(uint16_t port, const int ends[static 2]) {
    sigset_t all;
    (void)sigfillset(
        &all); /* It must outlast a signal to the whole group, to send the last lines. */
    (void)pthread_sigmask(SIG_BLOCK, &all, NULL);
    (void)close(ends[1]);
    (void)dup2(STDERR_FILENO, STDOUT_FILENO);
    log_relay_run(port, ends[0], STDERR_FILENO, FINISH_MS);
    _exit(0);
}

RC agent_log_port_start(uint16_t port, struct status *why) {
    int ends[2] = { -1, -1 };
    TRY(log_relay_open_pipe(ends, why));
    first_stderr = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    relay = first_stderr < 0 ? -1 : fork();
    if (relay == 0) {
        run_relay(port, ends);
    }
    const struct rc rc = relay > 0 && dup2(ends[1], STDERR_FILENO) >= 0
                             ? OK
                             : FAIL(why, IO, "cannot start --log-vsock: %s", strerror(errno));
    (void)close(ends[0]);
    (void)close(ends[1]);
    return rc;
}

int agent_log_port_leave(bool logs_output) {
    if (relay <= 0) {
        return STDERR_FILENO;
    }
    if (logs_output) {
        (void)dup2(STDERR_FILENO, STDOUT_FILENO);
        return STDERR_FILENO;
    }
    const int log_fd = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (dup2(first_stderr, STDERR_FILENO) < 0) {
        (void)close(STDERR_FILENO); /* The application's output must not reach the host. */
    }
    return log_fd;
}

void agent_log_port_finish(void) {
    if (relay <= 0) {
        return;
    }
    const uint64_t until_ms = clock_mono_ms() + EXIT_MS;
    (void)dup2(first_stderr, STDOUT_FILENO);
    (void)dup2(first_stderr, STDERR_FILENO);
    while (waitpid(relay, NULL, WNOHANG) == 0 && clock_mono_ms() < until_ms) {
        (void)poll(NULL, 0, EXIT_CHECK_MS);
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Installs the node's signal handlers, and decides which signals stop it. */
#define _GNU_SOURCE /* sigabbrev_np */
#include "app/signals.h"

#include <signal.h>
#include <string.h>

#include "base/log.h"

enum meaning {
    STOP_REQUEST, /* A request to stop. A second one stops the node at once. */
    /* A warning that the terminal, the power or the CPU time is about to be lost. The shell or
     * the kernel may repeat it, which adds no urgency. */
    STOP_WARNING,
    IGNORED,
    UNHANDLED,
};

static enum meaning meaning_of(int signum) {
    switch (signum) {
    case SIGTERM:
    case SIGINT:
    case SIGQUIT:
        return STOP_REQUEST;
    case SIGHUP:
    case SIGPWR:
    case SIGXCPU:
        return STOP_WARNING;
    case SIGUSR1:
    case SIGUSR2:
    case SIGALRM:
    case SIGVTALRM:
    case SIGPROF:
    case SIGIO:
    case SIGSTKFLT:
        return IGNORED;
    default:
        return signum >= SIGRTMIN && signum <= SIGRTMAX ? IGNORED : UNHANDLED;
    }
}

const char *signals_name(int signum) {
    const char *name = sigabbrev_np(signum);
    return name == NULL ? "?" : name;
}

static void signal_cb(uv_signal_t *handle, int signum) {
    struct signals *signals = handle->data;
    enum meaning meaning = meaning_of(signum);
    if (meaning == IGNORED) {
        LOG_LIMITED(WARN, "node.signal", "signal=%d name=%s ignored: send SIGTERM to stop the node",
                    signum, signals_name(signum));
        return;
    }
    bool is_again = meaning == STOP_REQUEST && signals->is_stop_requested;
    signals->is_stop_requested = signals->is_stop_requested || meaning == STOP_REQUEST;
    signals->end_cb(signals->ctx, signum, is_again);
}

/* Returns true if the parent (nohup) or a preloaded library (a profiler) has set the
 * disposition, which is then kept. */
static bool is_taken(int signum) {
    struct sigaction action;
    return sigaction(signum, NULL, &action) != 0 || action.sa_handler != SIG_DFL;
}

static RC watch_one(struct signals *signals, uv_loop_t *loop, int signum) {
    enum meaning meaning = meaning_of(signum);
    if (meaning == UNHANDLED || (meaning != STOP_REQUEST && is_taken(signum))) {
        return OK;
    }
    uv_signal_t *handle = &signals->handles[signum];
    ENSURE(uv_signal_init(loop, handle) == 0, IO);
    handle->data = signals;
    ENSURE(uv_signal_start(handle, signal_cb, signum) == 0, IO);
    return OK;
}

/* Writes cause these signals: to a closed pipe, past the file size limit, or to a terminal from
 * the background. The log handles the write errors, and a node must not exit or pause because of
 * its log. */
static void ignore_those_of_writes(void) {
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN);
    (void)signal(SIGTTOU, SIG_IGN);
}

RC signals_watch(struct signals *signals, uv_loop_t *loop,
                 void (*end_cb)(void *ctx, int signum, bool is_again), void *ctx) {
    sigset_t none;
    signals->end_cb = end_cb;
    signals->ctx = ctx;
    ignore_those_of_writes();
    for (int signum = 1; signum < SIGNALS_COUNT_MAX; signum++) {
        TRY(watch_one(signals, loop, signum));
    }
    (void)sigemptyset(&none); /* The parent may have blocked some signals. */
    ENSURE(pthread_sigmask(SIG_SETMASK, &none, NULL) == 0, IO);
    return OK;
}

void signals_leave(void) {
    for (int signum = 1; signum < SIGNALS_COUNT_MAX; signum++) {
        enum meaning meaning = meaning_of(signum);
        if (meaning == STOP_WARNING || meaning == IGNORED) {
            (void)signal(signum, SIG_IGN);
        }
    }
}

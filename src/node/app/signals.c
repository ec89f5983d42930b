/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE /* sigabbrev_np */
#include "app/signals.h"

#include <signal.h>
#include <string.h>

#include "base/log.h"

enum meaning {
    ORDER, /* To end; the second one at once. */
    /* Of an end that comes: the terminal, the power or the CPU time goes. It may come again, from the
     * shell or each second, and does not mean more then. */
    NEWS,
    NOTHING,
    NOT_OURS,
};

static enum meaning meaning_of(int signum) {
    switch (signum) {
    case SIGTERM:
    case SIGINT:
    case SIGQUIT:
        return ORDER;
    case SIGHUP:
    case SIGPWR:
    case SIGXCPU:
        return NEWS;
    case SIGUSR1:
    case SIGUSR2:
    case SIGALRM:
    case SIGVTALRM:
    case SIGPROF:
    case SIGIO:
    case SIGSTKFLT:
        return NOTHING;
    default:
        return signum >= SIGRTMIN && signum <= SIGRTMAX ? NOTHING : NOT_OURS;
    }
}

const char *signals_name(int signum) {
    const char *name = sigabbrev_np(signum);
    return name == NULL ? "?" : name;
}

static void signal_cb(uv_signal_t *handle, int signum) {
    struct signals *signals = handle->data;
    enum meaning meaning = meaning_of(signum);
    if (meaning == NOTHING) {
        LOG_LIMITED(WARN, "node.signal", "signal=%d name=%s ignored: SIGTERM ends a node", signum,
                    signals_name(signum));
        return;
    }
    bool is_again = meaning == ORDER && signals->is_ordered;
    signals->is_ordered = signals->is_ordered || meaning == ORDER;
    signals->end_cb(signals->ctx, signum, is_again);
}

/* By who has started the node (nohup), or what was loaded into it (a profiler): that stays. */
static bool is_taken(int signum) {
    struct sigaction action;
    return sigaction(signum, NULL, &action) != 0 || action.sa_handler != SIG_DFL;
}

static RC watch_one(struct signals *signals, uv_loop_t *loop, int signum) {
    enum meaning meaning = meaning_of(signum);
    if (meaning == NOT_OURS || (meaning != ORDER && is_taken(signum))) {
        return OK;
    }
    uv_signal_t *handle = &signals->handles[signum];
    ENSURE(uv_signal_init(loop, handle) == 0, IO);
    handle->data = signals;
    ENSURE(uv_signal_start(handle, signal_cb, signum) == 0, IO);
    return OK;
}

/* They come from writing, to a file that may not grow or to a terminal from the background: the log has
 * errors for that, and a node does not end or stop for its log. */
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
    (void)sigemptyset(&none); /* Who has started us may have blocked some. */
    ENSURE(pthread_sigmask(SIG_SETMASK, &none, NULL) == 0, IO);
    return OK;
}

void signals_leave(void) {
    for (int signum = 1; signum < SIGNALS_COUNT_MAX; signum++) {
        enum meaning meaning = meaning_of(signum);
        if (meaning == NEWS || meaning == NOTHING) {
            (void)signal(signum, SIG_IGN);
        }
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The supervisor process: starts the agent and the application, and handles signals. */
#include "agent/parent.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/application.h"
#include "agent/network.h"
#include "agent/serve.h"
#include "base/clock.h"
#include "base/fds.h"
#include "base/log.h"
#include "libnovakms/attest/enclave.h"
#include "nitro/timekeeper.h"
#include "nitro/vsock.h"

/* Backoff before restarting the agent. It doubles, and resets once an agent has run for
 * STEADY_MS. */
#define PAUSE_MS_MIN 20u
#define PAUSE_MS_MAX 2000u
#define STEADY_MS 10000u
/* An agent that is told to stop may hang in the lookup of a name. */
#define STOP_MS (AGENT_DRAIN_MS + 2000u)
/* Between checks that the socket's file is still there. */
#define WATCH_MS 1000u
#define EXIT_SIGNAL_BASE 128
#define NEVER UINT64_MAX

struct parent {
    const struct agent_options *options;
    struct agent_listeners listeners;
    struct agent_network network;
    struct agent_memory *memory;
    struct agent_secrets *secrets; /* NULL without --secrets-env. */
    sigset_t signals;              /* Blocked, and waited for. */
    sigset_t first_mask;           /* The original signal mask, for the application. */
    int first_stdout;              /* The original stdout; -1 once the application has it. */

    pid_t agent;          /* 0: none runs. */
    uint64_t agent_at_ms; /* The actual or planned start time. */
    uint32_t pause_ms;
    pid_t relay;          /* 0: none runs. */
    uint64_t relay_at_ms; /* Its earliest next start. */
    pid_t application;
    uint64_t application_at_ms; /* Its latest start time, or NEVER. */
    bool is_held;               /* The application is waiting for keys or secrets. */
    bool is_keyless;            /* In debug mode, where no node accepts the enclave. */
    bool has_listed;
    bool is_over;
    int exit_code;
};

/* ---- Children ---- */

/* Like fork, but the child gets signal_number when its parent dies. */
static pid_t fork_bound(int signal_number) {
    const pid_t parent = getpid();
    const pid_t child = fork();
    if (child < 0) {
        LOG(ERROR, "agent.fork", "trying again: %s", strerror(errno));
    }
    if (child == 0 &&
        (prctl(PR_SET_PDEATHSIG, signal_number, 0, 0, 0) != 0 || getppid() != parent)) {
        _exit(EXIT_FAILURE);
    }
    return child;
}

static void plan_agent(struct parent *p) {
    const uint64_t now_ms = clock_mono_ms();
    p->pause_ms = now_ms - p->agent_at_ms >= STEADY_MS ? PAUSE_MS_MIN : p->pause_ms;
    p->agent = 0;
    p->agent_at_ms = now_ms + p->pause_ms;
    p->pause_ms = 2 * p->pause_ms < PAUSE_MS_MAX ? 2 * p->pause_ms : PAUSE_MS_MAX;
}

static void drop_stdout(struct parent *p) {
    if (p->first_stdout >= 0) {
        (void)close(p->first_stdout);
        p->first_stdout = -1;
    }
}

static void start_agent(struct parent *p) {
    p->agent_at_ms = clock_mono_ms();
    p->agent = fork_bound(SIGKILL);
    if (p->agent == 0) {
        drop_stdout(p);
        (void)close(p->listeners.lock_fd);
        exit(agent_serve(p->options, &p->listeners, p->memory, p->secrets));
    }
    if (p->agent < 0) {
        plan_agent(p);
    }
}

static size_t memory_bytes(const struct parent *p) {
    return sizeof(*p->memory) + (p->options->lists_keys ? AGENT_LISTING_BYTES_MAX : 0);
}

/* The relay handles the host's bytes, so it keeps neither the agent's sockets nor the shared memory. */
static void start_relay(struct parent *p) {
    const pid_t child = fork_bound(SIGKILL);
    if (child == 0) {
        drop_stdout(p);
        (void)close(p->listeners.lock_fd);
        for (size_t i = 0; i < AGENT_LISTENER_COUNT; i++) {
            fds_close(&p->listeners.fds[i]);
        }
        (void)munmap(p->memory, memory_bytes(p));
        if (p->secrets != NULL) {
            (void)munmap(p->secrets, sizeof(*p->secrets));
        }
        agent_network_run(&p->network);
    }
    p->relay = child > 0 ? child : 0;
    p->relay_at_ms = clock_mono_ms() + WATCH_MS;
}

/* Returns what the application must not start without, or NULL if nothing is missing. */
static const char *missing(const struct parent *p) {
    if (p->options->app_id != 0 && atomic_load(&p->memory->app_id) == 0) {
        return "registration under --app-id";
    }
    if ((p->options->keys.count > 0 || p->options->app != NULL) &&
        !atomic_load(&p->memory->has_keys)) {
        return "keys";
    }
    if (p->options->lists_keys && atomic_load(&p->memory->listing_len) == 0) {
        return "listing of the keys";
    }
    return p->secrets != NULL && !atomic_load(&p->secrets->is_complete) ? "secrets" : NULL;
}

static bool has_requirements(const struct agent_options *o) {
    return o->app_id != 0 || o->keys.count > 0 || o->app != NULL || o->lists_keys ||
           o->secret_names != NULL;
}

/* Only the parent prints, so that a restart of the agent cannot repeat or cut off the listing. */
static RC print_listing(struct parent *p) {
    const size_t len = p->has_listed ? 0 : atomic_load(&p->memory->listing_len);
    p->has_listed = true;
    for (size_t at = 0; at < len;) {
        const ssize_t written = write(p->first_stdout, p->memory->listing + at, len - at);
        if (written <= 0) {
            LOG(ERROR, "agent.key", "the listing cannot be printed: %s", strerror(errno));
            return ERR(IO);
        }
        at += (size_t)written;
    }
    return OK;
}

static void start_application(struct parent *p) {
    char *const *command = p->options->command;
    const char *lacking = p->is_keyless ? NULL : missing(p);
    if (lacking != NULL) {
        LOG(ERROR, "agent.wait", "no %s within --wait: %s is not %s", lacking,
            command != NULL ? command[0] : "the listing", command != NULL ? "started" : "printed");
    }
    const bool has_failed = lacking != NULL || print_listing(p).err != E_OK;
    if (has_failed || command == NULL) {
        p->is_over = true;
        p->exit_code = has_failed ? AGENT_EXIT_NOT_STARTED : 0;
        return;
    }
    if (p->is_held && !has_requirements(p->options)) {
        LOG(WARN, "agent.wait", "no keys within --wait: starting %s anyway", command[0]);
    }
    p->is_held = false;
    /* tools/host/application waits for this line. */
    log_line(p->options->log_port != 0 ? LOG_INFO : LOG_DEBUG, "agent.exec", "command=%s",
             command[0]);
    const pid_t child = fork_bound(SIGTERM);
    if (child == 0) {
        (void)dup2(p->first_stdout, STDOUT_FILENO);
        (void)pthread_sigmask(SIG_SETMASK, &p->first_mask, NULL);
        agent_application_exec(p->options, &p->listeners, p->is_keyless ? NULL : p->secrets);
    }
    if (child < 0) {
        p->application_at_ms = clock_mono_ms() + PAUSE_MS_MAX;
        return;
    }
    p->application = child;
    p->application_at_ms = NEVER;
    drop_stdout(p);
}

static void reap(struct parent *p) {
    int status = 0;
    pid_t child = 0;
    while ((child = waitpid(-1, &status, WNOHANG)) > 0) {
        int code = WIFSIGNALED(status) ? EXIT_SIGNAL_BASE + WTERMSIG(status) : WEXITSTATUS(status);
        if (child == p->application) {
            p->application = 0;
            p->is_over = true;
            p->exit_code = code;
        } else if (child == p->agent) {
            log_line(code == 0 ? LOG_DEBUG : LOG_ERROR, "agent.end", "pid=%d status=%d", child,
                     code);
            plan_agent(p);
        } else if (child == p->relay) {
            log_line(code == 0 ? LOG_DEBUG : LOG_ERROR, "agent.relay", "status=%d", code);
            p->relay = 0;
        }
    }
}

/* ---- Signals ---- */

static void block_signals(struct parent *p) {
    /* Not blocked: our own faults, and job control, which stops the whole group. */
    static const int left[] = { SIGSEGV, SIGBUS,  SIGFPE,  SIGILL, SIGTRAP,
                                SIGSYS,  SIGTSTP, SIGTTIN, SIGTTOU };
    (void)sigfillset(&p->signals);
    for (size_t i = 0; i < sizeof(left) / sizeof(left[0]); i++) {
        (void)sigdelset(&p->signals, left[i]);
    }
    (void)signal(SIGCHLD, SIG_DFL); /* Ignoring it would discard the children's statuses. */
    (void)pthread_sigmask(SIG_BLOCK, &p->signals, &p->first_mask);
}

/* Returns true if the terminal has already signalled the application. Forwarding would look like a
 * second ^C, which many programs treat as "exit immediately". */
static bool has_reached(pid_t application, const siginfo_t *info) {
    return info->si_code == SI_KERNEL && info->si_signo != SIGHUP &&
           getpgid(application) == getpgrp();
}

static bool asks_to_stop(int number) {
    struct sigaction action = { 0 };
    (void)sigaction(number, NULL, &action);
    bool is_hangup = number == SIGHUP && action.sa_handler != SIG_IGN; /* Not under nohup. */
    return number == SIGTERM || number == SIGINT || number == SIGQUIT || is_hangup;
}

/* The agent has news. Lets the application start, unless it waits for more or never can. */
static void release(struct parent *p) {
    if (p->is_over) {
        return;
    }
    if (atomic_load(&p->memory->has_conflict)) {
        LOG(ERROR, "agent.wait", "the application file contradicts an existing key");
        p->is_over = true;
        p->exit_code = AGENT_EXIT_NOT_STARTED;
    } else if (p->is_held && missing(p) == NULL) {
        p->application_at_ms = 0;
        p->is_held = false;
    }
}

static void take_signal(struct parent *p, const siginfo_t *info) {
    const int number = info->si_signo;
    if (number == SIGCHLD) {
        reap(p);
    } else if (number == AGENT_SIGNAL) {
        release(p);
    } else if (p->application != 0) {
        /* A signal from ourselves is a SIGPIPE from logging. */
        if (info->si_pid != getpid() && !has_reached(p->application, info)) {
            (void)kill(p->application, number);
        }
    } else if (!p->is_over && asks_to_stop(number)) {
        p->is_over = true;
        p->exit_code = agent_has_task(p->options) ? EXIT_SIGNAL_BASE + number : 0;
    }
}

static void await_signal(struct parent *p, uint64_t until_ms) {
    const uint64_t now_ms = clock_mono_ms();
    const uint64_t left_ms = until_ms > now_ms ? until_ms - now_ms : 0;
    const struct timespec left = { (time_t)(left_ms / 1000), (long)(left_ms % 1000) * 1000000 };
    siginfo_t info;
    if (sigtimedwait(&p->signals, &info, &left) > 0) {
        take_signal(p, &info);
    }
}

/* ---- Supervision ---- */

/* The agent has the old descriptor: it finishes its calls, and the next agent gets the new one. */
static void watch_socket(struct parent *p) {
    struct status why = { 0 };
    if (!agent_listeners_are_lost(&p->listeners)) {
        return;
    }
    if (agent_listeners_restore(&p->listeners, &why).err != E_OK) {
        LOG_LIMITED(ERROR, "agent.listen", "the socket was removed: %s", why.text);
        return;
    }
    LOG(WARN, "agent.listen", "the socket was removed, and is created again: %s",
        p->listeners.path);
    if (p->agent != 0) {
        (void)kill(p->agent, AGENT_SIGNAL);
    }
}

static uint64_t earlier(uint64_t a_ms, uint64_t b_ms) {
    return a_ms < b_ms ? a_ms : b_ms;
}

static void supervise(struct parent *p) {
    const struct agent_options *o = p->options;
    p->is_held = agent_has_task(o) && (o->wait_ms > 0 || has_requirements(o));
    const bool has_time_limit = agent_has_task(o) && (o->wait_ms > 0 || !has_requirements(o));
    p->application_at_ms = has_time_limit ? clock_mono_ms() + o->wait_ms : NEVER;
    if (p->is_keyless) {
        p->application_at_ms = 0;
    }
    while (!p->is_over) {
        watch_socket(p);
        if (p->network.count > 0 && p->relay == 0 && clock_mono_ms() >= p->relay_at_ms) {
            start_relay(p);
        }
        if (p->agent == 0 && clock_mono_ms() >= p->agent_at_ms) {
            start_agent(p);
        }
        if (clock_mono_ms() >= p->application_at_ms) {
            start_application(p);
        }
        const uint64_t until_ms = earlier(clock_mono_ms() + WATCH_MS, p->application_at_ms);
        await_signal(p, p->agent == 0 ? earlier(until_ms, p->agent_at_ms) : until_ms);
    }
}

static void stop_children(struct parent *p, int signal_number) {
    const uint64_t until_ms = clock_mono_ms() + STOP_MS;
    if (p->agent != 0) {
        (void)kill(p->agent, signal_number);
    }
    if (p->relay != 0) {
        (void)kill(p->relay, signal_number);
    }
    while ((p->agent != 0 || p->relay != 0) && clock_mono_ms() < until_ms) {
        await_signal(p, until_ms);
    }
}

/* The resources acquired here are kept until the process exits. */
static RC prepare(struct parent *p) {
    block_signals(p);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0); /* Hides the settings in /proc/PID/environ. */
    /* Standard output is the application's alone: the log goes to standard error. */
    p->first_stdout = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    ENSURE(p->first_stdout >= 0 && dup2(STDERR_FILENO, STDOUT_FILENO) >= 0, IO);
    p->memory =
        mmap(NULL, memory_bytes(p), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ENSURE(p->memory != MAP_FAILED, NOMEM);
    return p->options->secret_names == NULL ? OK : agent_secrets_map(&p->secrets);
}

/* Does for a plain enclave what a runtime would. Only faults that no retry can fix are errors. The clock and the
 * loopback device need root, which a wrapper may have given up, and many applications work without either. */
static RC prepare_enclave(struct parent *p, struct status *why) {
    TRY(enclave_require(why));
    const struct rc rc = enclave_inspect(p->options->app, why);
    p->is_keyless = rc.err != E_OK && why->reason == REASON_DEBUG_MODE && p->options->allows_debug;
    if (p->is_keyless) {
        LOG(WARN, "agent.enclave", "debug mode: starting %s without keys or secrets",
            p->options->command[0]);
    } else {
        TRY(rc);
    }
    if (timekeeper_set(why).err != E_OK) {
        LOG(WARN, "agent.enclave", "%s; start the agent as root", why->text);
    }
    if (vsock_raise_loopback(why).err != E_OK) {
        LOG(WARN, "agent.enclave", "%s; start the agent as root", why->text);
    }
    *why = (struct status){ .code = STATUS_OK };
    return OK;
}

RC agent_parent_run(const struct agent_options *o, int *exit_code, struct status *why) {
    struct parent p = { .options = o, .pause_ms = PAUSE_MS_MIN };
    TRY(prepare(&p));
    TRY(agent_attests(o) ? prepare_enclave(&p, why) : OK);
    struct rc rc = agent_listeners_init(&p.listeners, o, why);
    rc = rc.err == E_OK ? agent_network_init(&p.network, o, &p.listeners, why) : rc;
    if (rc.err == E_OK) {
        supervise(&p);
        stop_children(&p, AGENT_SIGNAL);
        stop_children(&p, SIGKILL);
        *exit_code = p.exit_code;
        log_line(o->log_port != 0 ? LOG_INFO : LOG_DEBUG, "agent.exit", "status=%d", p.exit_code);
    }
    agent_listeners_close(&p.listeners);
    return rc;
}

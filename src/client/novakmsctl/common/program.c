/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a user's program without a shell (program.h). */
#define _GNU_SOURCE /* pipe2, environ */
#include "novakmsctl/common/program.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/secret.h"
#include "novakmsctl/common/output.h"

#define WORD_COUNT_MAX 64

struct child {
    char line[PATH_MAX];
    const char *words[WORD_COUNT_MAX + 2];
    size_t word_count;
};

static void child_close(struct child *child) {
    secret_wipe(child, sizeof(*child));
}

static bool split_words(const char *text, struct child *child) {
    char *to = child->line;
    if (strlen(text) >= sizeof(child->line)) {
        return false;
    }
    while (*text != '\0') {
        if (isspace((unsigned char)*text)) {
            text++;
            continue;
        }
        if (child->word_count == WORD_COUNT_MAX) {
            return false;
        }
        char quote = '\0';
        child->words[child->word_count++] = to;
        for (; *text != '\0' && (quote != '\0' || !isspace((unsigned char)*text)); text++) {
            if (*text == quote) {
                quote = '\0';
            } else if (quote == '\0' && (*text == '"' || *text == '\'')) {
                quote = *text;
            } else {
                *to++ = *text;
            }
        }
        *to++ = '\0';
        if (quote != '\0') {
            return false;
        }
    }
    return child->word_count > 0;
}

/* The program may prompt on a terminal, but must not read a secret or a backup that is piped to us. Returns an
 * errno. */
static int spawn(const struct child *child, int out, pid_t *pid) {
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t defaults;
    (void)sigemptyset(&defaults);
    (void)sigaddset(&defaults, SIGPIPE);
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
    if (isatty(STDIN_FILENO) == 0) {
        (void)posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    }
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigdefault(&attributes, &defaults);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    const int error = posix_spawnp(pid, child->line, &actions, &attributes,
                                   (char *const *)(uintptr_t)child->words, environ);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    return error;
}

static void read_output(int fd, struct writer *output) {
    while (output->len < output->bytes) {
        const ssize_t len = read(fd, output->ptr + output->len, output->bytes - output->len);
        if (len > 0) {
            output->len += (size_t)len;
        } else if (len == 0 || errno != EINTR) {
            return;
        }
    }
}

/* Returns an errno. */
static int spawn_and_read(const struct child *child, struct writer *output, pid_t *pid) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return errno;
    }
    const int error = spawn(child, ends[1], pid);
    (void)close(ends[1]);
    read_output(ends[0], output);
    (void)close(ends[0]);
    return error;
}

enum ctl_exit ctl_program_attempt(const char *option, const char *program, const char *argument,
                                  struct writer *output) {
    AUTO(child_close) struct child child = { 0 };
    int status = 0;
    pid_t pid = 0;
    if (!split_words(program, &child)) {
        ctl_complain("--%s must be a program with fewer than %d arguments, and its quotes must be "
                     "closed.",
                     option, WORD_COUNT_MAX);
        return CTL_USAGE;
    }
    child.words[child.word_count] = argument;
    int error =
        output == NULL ? spawn(&child, STDOUT_FILENO, &pid) : spawn_and_read(&child, output, &pid);
    const enum ctl_exit failure = error == 0 ? CTL_OUTCOME_UNKNOWN : CTL_OTHER;
    while (error == 0 && waitpid(pid, &status, 0) < 0) {
        error = errno == EINTR ? 0 : errno;
    }
    if (error != 0) {
        ctl_complain("the program of --%s could not be run: %s.", option, strerror(error));
    } else if (status != 0) {
        ctl_complain("the program of --%s failed with %s %d.", option,
                     WIFEXITED(status) ? "exit status" : "signal",
                     WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    }
    return error == 0 && status == 0 ? CTL_DONE : failure;
}

enum ctl_exit ctl_program_run(const char *option, const char *program, const char *argument,
                              struct writer *output) {
    const enum ctl_exit code = ctl_program_attempt(option, program, argument, output);
    return code == CTL_OUTCOME_UNKNOWN ? CTL_OTHER : code;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Signs with a key file, or runs a signing program (sign_with.h). */
#define _GNU_SOURCE /* pipe2, environ */
#include "novakmsctl/signing/sign_with.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text.h"
#include "identity/keyfile.h"
#include "novakmsctl/common/output.h"

#define WORD_COUNT_MAX 64
#define OUTPUT_BYTES_MAX 65536

enum ctl_exit ctl_sign_with_key(const struct ctl_options *o, struct span message,
                                struct ctl_signed *out) {
    char path[PATH_MAX];
    struct eth_signature signature = { 0 };
    struct identity_keyfile keyfile = { 0 };
    struct status why = { 0 };
    int len = o->where.identity != NULL
                  ? snprintf(path, sizeof(path), "%s", o->where.identity)
                  : snprintf(path, sizeof(path), "%s/node.key", o->where.dev_dir);
    if (len < 0 || (size_t)len >= sizeof(path)) {
        ctl_complain("the path of the key file is too long.");
        return CTL_USAGE;
    }
    struct rc rc = identity_keyfile_load_dev(&keyfile, path, o->where.dev_dir, &why);
    if (rc.err == E_OK) {
        const struct identity_signer signer = identity_keyfile_signer(&keyfile);
        rc = signer.sign_text(signer.ctx, message, &signature);
    }
    identity_keyfile_close(&keyfile);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain("%s.", why.text);
        return CTL_OTHER;
    }
    memcpy(out->bytes, signature.bytes, sizeof(signature.bytes));
    ctl_signed_set(out, sizeof(signature.bytes), 0);
    return CTL_DONE;
}

/* Messages never repeat the program's arguments or output, which may hold a private key. */
struct child {
    char line[PATH_MAX];
    const char *words[WORD_COUNT_MAX + 2];
    size_t word_count;
    uint8_t output[OUTPUT_BYTES_MAX];
    size_t output_len;
};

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

static void read_output(int fd, struct child *child) {
    while (child->output_len < sizeof(child->output)) {
        const ssize_t len =
            read(fd, child->output + child->output_len, sizeof(child->output) - child->output_len);
        if (len > 0) {
            child->output_len += (size_t)len;
        } else if (len == 0 || errno != EINTR) {
            return;
        }
    }
}

static bool run(struct child *child) {
    int ends[2];
    int status = 0;
    pid_t pid = 0;
    int error = pipe2(ends, O_CLOEXEC) == 0 ? 0 : errno;
    if (error == 0) {
        error = spawn(child, ends[1], &pid);
        (void)close(ends[1]);
        read_output(ends[0], child);
        (void)close(ends[0]);
    }
    while (error == 0 && waitpid(pid, &status, 0) < 0) {
        error = errno == EINTR ? 0 : errno;
    }
    if (error != 0) {
        ctl_complain("the program of --sign-with could not be run: %s.", strerror(error));
    } else if (status != 0) {
        ctl_complain("the program of --sign-with failed with %s %d.",
                     WIFEXITED(status) ? "exit status" : "signal",
                     WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    }
    return error == 0 && status == 0;
}

static enum ctl_exit read_signature(const struct child *child, struct ctl_signed *out) {
    struct span rest = { child->output, child->output_len };
    struct span line = SPAN_EMPTY;
    struct span last = SPAN_EMPTY;
    while (text_next_line(&rest, &line)) {
        last = line.len > 0 ? line : last;
    }
    if (child->output_len == sizeof(child->output) || !ctl_signed_parse(last, out)) {
        ctl_complain(
            "the program of --sign-with must print the signature in hex, as its last line.");
        return CTL_OTHER;
    }
    return CTL_DONE;
}

enum ctl_exit ctl_sign_with_program(const char *program, const char *argument,
                                    struct ctl_signed *out) {
    struct child *child = calloc(1, sizeof(*child));
    enum ctl_exit code = CTL_OTHER;
    if (child == NULL) {
        ctl_complain("out of memory.");
    } else if (!split_words(program, child)) {
        ctl_complain("--sign-with must be a program with fewer than %d arguments, and its quotes "
                     "must be closed.",
                     WORD_COUNT_MAX);
        code = CTL_USAGE;
    } else {
        child->words[child->word_count] = argument;
        code = run(child) ? read_signature(child, out) : CTL_OTHER;
    }
    ctl_free(child);
    return code;
}

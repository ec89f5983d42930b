/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE /* pipe2, environ */
#include "key.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/lock_limit.h"
#include "base/text.h"
#include "output.h"

#define FILE_BYTES_MAX 16384u
#define IDENTITY_START "AGE-SECRET-KEY-"
#define RECIPIENT_START "age1"
#define NONCE_START "NovaKMS:Nonce:1:" /* As recovery.proto has it. */

/* ---- Files ---- */

bool ctl_lock(struct secret *out, size_t len) {
    struct rc rc = secret_init(out, len);
    if (rc.err != E_OK) {
        ctl_complain("%s.", lock_limit_explain(rc));
    }
    return rc.err == E_OK;
}

/* Reads fd to its end. False with errno, also when there is more than room. */
static bool fill(int fd, const struct secret *room, struct span *out) {
    *out = (struct span){ room->ptr, 0 };
    while (out->len < room->len) {
        ssize_t n = read(fd, room->ptr + out->len, room->len - out->len);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n <= 0) {
            return n == 0;
        }
        out->len += (size_t)n;
    }
    errno = EFBIG;
    return false;
}

enum ctl_exit ctl_read_secret(const char *path, struct secret *room, struct span *out) {
    bool is_input = strcmp(path, "-") == 0;
    if (!ctl_lock(room, FILE_BYTES_MAX)) {
        return CTL_OTHER;
    }
    int fd = is_input ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    bool ok = fd >= 0 && fill(fd, room, out);
    int cause = errno;
    if (!is_input && fd >= 0) {
        (void)close(fd);
    }
    if (!ok) {
        ctl_complain("%s could not be read: %s.", is_input ? "standard input" : path,
                     strerror(cause));
        return cause == ENOENT ? CTL_NOT_FOUND : CTL_OTHER;
    }
    return CTL_DONE;
}

/* ---- Identities ---- */

static bool starts_with(struct span text, const char *start) {
    size_t len = strlen(start);
    return text.len >= len && text_is((struct span){ text.ptr, len }, start);
}

static void add_recipient(struct ctl_key *key, const struct age_recipient *recipient) {
    if (key->recipient_count < CTL_KEY_COUNT_MAX) {
        key->recipients[key->recipient_count++] = *recipient;
    }
}

static bool add_identity(struct ctl_key *key, struct span text) {
    struct age_recipient recipient;
    if (key->identity_count == CTL_KEY_COUNT_MAX) {
        ctl_complain("%s has more than %d identities.", key->path, CTL_KEY_COUNT_MAX);
        return false;
    }
    uint8_t *identity = key->identities.ptr + key->identity_count * AGE_KEY_BYTES;
    if (age_identity_read(text, identity).err != E_OK ||
        age_identity_recipient(identity, &recipient).err != E_OK) {
        ctl_complain("%s has an age identity that was not copied whole.", key->path);
        return false;
    }
    key->identity_count++;
    add_recipient(key, &recipient);
    return true;
}

/* A comment tells what key a piece of hardware has: "# Recipient: age1...". */
static void read_comment(struct ctl_key *key, struct span line) {
    struct span word = SPAN_EMPTY;
    struct age_recipient recipient;
    while (text_next(&line, &word)) {
        if (starts_with(word, RECIPIENT_START) &&
            age_recipient_read(word, &recipient).err == E_OK) {
            add_recipient(key, &recipient);
        }
    }
}

/* Cuts off the next line. */
static struct span next_line(struct span *text) {
    const uint8_t *end = memchr(text->ptr, '\n', text->len);
    size_t len = end == NULL ? text->len : (size_t)(end - text->ptr);
    const struct span line = { text->ptr, len };
    len += end == NULL ? 0 : 1;
    *text = (struct span){ text->ptr + len, text->len - len };
    return text_trim(line);
}

static bool read_identities(struct ctl_key *key, struct span text) {
    const char *why = "";
    if (text_read_document(text, &text, &why).err != E_OK) {
        ctl_complain("%s %s.", key->path, why);
        return false;
    }
    while (text.len > 0) {
        struct span line = next_line(&text);
        if (starts_with(line, IDENTITY_START)) {
            if (!add_identity(key, line)) {
                return false;
            }
        } else if (starts_with(line, "#")) {
            read_comment(key, line);
        }
    }
    return true;
}

static bool read_recipient(struct ctl_key *key, const char *text) {
    struct age_recipient recipient;
    if (text == NULL) {
        return true;
    }
    if (age_recipient_read(text_setting(text), &recipient).err != E_OK) {
        ctl_complain(
            "--recipient must be an age recipient of an X25519 key: age1 and 58 more characters.");
        return false;
    }
    key->recipient_count = 0;
    add_recipient(key, &recipient);
    return true;
}

enum ctl_exit ctl_key_init(struct ctl_key *key, const struct ctl_options *o) {
    AUTO(secret_close) struct secret room = { 0 };
    struct span text = SPAN_EMPTY;
    *key = (struct ctl_key){ .path = o->where.identity };
    if (o->where.identity == NULL) {
        ctl_complain("%s needs the custodian's key: --identity FILE, as age-keygen makes it.",
                     ctl_command_name(o->command));
        return CTL_USAGE;
    }
    enum ctl_exit code = ctl_read_secret(key->path, &room, &text);
    if (code != CTL_DONE ||
        !ctl_lock(&key->identities, (size_t)CTL_KEY_COUNT_MAX * AGE_KEY_BYTES)) {
        return code == CTL_DONE ? CTL_OTHER : code;
    }
    if (!read_identities(key, text) || !read_recipient(key, o->recipient)) {
        return CTL_USAGE;
    }
    if (key->recipient_count == 0) {
        ctl_complain("%s does not say whose key it is: --recipient age1...", key->path);
        return CTL_USAGE;
    }
    return CTL_DONE;
}

void ctl_key_close(struct ctl_key *key) {
    secret_close(&key->identities);
    *key = (struct ctl_key){ 0 };
}

bool ctl_key_is(const struct ctl_key *key, const char *recipient) {
    struct age_recipient other;
    if (age_recipient_read(span_str(recipient), &other).err != E_OK) {
        return false;
    }
    for (size_t i = 0; i < key->recipient_count; i++) {
        if (span_equal((struct span){ key->recipients[i].key, AGE_KEY_BYTES },
                       (struct span){ other.key, AGE_KEY_BYTES })) {
            return true;
        }
    }
    return false;
}

/* ---- Opening ---- */

static void open_here(const struct ctl_key *key, struct span file, const struct secret *room,
                      struct span *plain) {
    for (size_t i = 0; i < key->identity_count && plain->len == 0; i++) {
        const uint8_t *identity = key->identities.ptr + i * AGE_KEY_BYTES;
        size_t len = 0;
        if (age_open(identity, file, room->ptr, &len).err == E_OK) {
            *plain = (struct span){ room->ptr, len };
        }
    }
}

/* Starts age, which asks for a PIN or a passphrase on the terminal by itself. Gives its process, or an error
 * as errno has it. */
static int spawn_age(const char *identity, int in, int out, pid_t *pid) {
    const char *const words[] = { "age", "--decrypt", "--identity", identity, NULL };
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t defaults;
    (void)sigemptyset(&defaults);
    (void)sigaddset(&defaults, SIGPIPE);
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawn_file_actions_adddup2(&actions, in, STDIN_FILENO);
    (void)posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigdefault(&attributes, &defaults);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    int error = posix_spawnp(pid, words[0], &actions, &attributes, (char *const *)(uintptr_t)words,
                             environ);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    return error;
}

static void close_pipe(int ends[static 2]) {
    for (int i = 0; i < 2; i++) {
        if (ends[i] >= 0) {
            (void)close(ends[i]);
        }
        ends[i] = -1;
    }
}

/* Hands a file over that fits into a pipe, and takes what comes back. Gives why age was not run, as errno has
 * it; it says itself what it cannot open. */
static int open_by_age(const struct ctl_key *key, struct span file, const struct secret *room,
                       struct span *plain) {
    int in[2] = { -1, -1 };
    int out[2] = { -1, -1 };
    pid_t pid = 0;
    bool ok = pipe2(in, O_CLOEXEC) == 0 && pipe2(out, O_CLOEXEC) == 0 &&
              write(in[1], file.ptr, file.len) == (ssize_t)file.len;
    int error = ok ? spawn_age(key->path, in[0], out[1], &pid) : errno;
    close_pipe(in);
    if (error == 0) {
        int status = -1;
        (void)close(out[1]);
        out[1] = -1;
        ok = fill(out[0], room, plain);
        ok = waitpid(pid, &status, 0) == pid && ok && status == 0;
        plain->len = ok ? plain->len : 0;
    }
    close_pipe(out);
    return error;
}

bool ctl_key_open(const struct ctl_key *key, struct span file, const char *what,
                  uint8_t out[static AGE_KEY_BYTES]) {
    AUTO(secret_close) struct secret room = { 0 };
    struct span plain = SPAN_EMPTY;
    int error = 0;
    if (!ctl_lock(&room, FILE_BYTES_MAX)) {
        return false;
    }
    if (key->identity_count > 0 && file.len <= FILE_BYTES_MAX) {
        open_here(key, file, &room, &plain);
    } else if (file.len <= FILE_BYTES_MAX) {
        error = open_by_age(key, file, &room, &plain);
    }
    if (error != 0) {
        ctl_complain("the program age, which the key in %s needs, could not be run: %s.", key->path,
                     strerror(error));
    } else if (plain.len != AGE_KEY_BYTES) {
        ctl_complain("%s cannot be opened with the key in %s.", what, key->path);
    } else {
        memcpy(out, plain.ptr, AGE_KEY_BYTES);
        return true;
    }
    return false;
}

bool ctl_key_answer(const struct ctl_key *key, struct span challenge,
                    uint8_t nonce[static AGE_KEY_BYTES]) {
    if (!ctl_key_open(key, challenge, "the node's challenge", nonce)) {
        return false;
    }
    if (!starts_with((struct span){ nonce, AGE_KEY_BYTES }, NONCE_START)) {
        secret_wipe(nonce, AGE_KEY_BYTES);
        ctl_complain(
            "what the node sent as its challenge is none, and may be a secret of yours: it "
            "was not given back. Do not trust this node.");
        return false;
    }
    return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Takes a keystore's password from a file or from the terminal (password.h). */
#include "novakmsctl/commands/app/password.h"

#include <fcntl.h>
#include <termios.h>
#include <unistd.h>

#include "base/text.h"

#define LINE_BYTES 4096u /* The most that a terminal returns. */
#define PROMPT "The keystore's password: "

/* Reads a line without an echo. Ctrl-C ends the line and cancels, because a signal would leave the echo off. */
static RC ask(int fd, const struct secret *buffer, struct span *out) {
    struct termios saved = { 0 };
    ENSURE(tcgetattr(fd, &saved) == 0, IO);
    struct termios quiet = saved;
    quiet.c_lflag = (saved.c_lflag & ~(tcflag_t)(ECHO | ISIG)) | ICANON | ECHONL;
    quiet.c_cc[VEOL] = saved.c_cc[VINTR];
    ENSURE(tcsetattr(fd, TCSAFLUSH, &quiet) == 0, IO);
    const ssize_t len =
        write(fd, PROMPT, strlen(PROMPT)) > 0 ? read(fd, buffer->ptr, buffer->len) : 0;
    (void)tcsetattr(fd, TCSAFLUSH, &saved);
    ENSURE(len > 0 && buffer->ptr[len - 1] == '\n', IO);
    *out = (struct span){ buffer->ptr, (size_t)len };
    return OK;
}

/* geth takes the first line as it is, and other wallets trim it or take the whole file. */
static RC try_file(struct span file, const struct ctl_keystore *store, uint8_t *key,
                   struct status *why) {
    struct span line = SPAN_EMPTY;
    const char *fault = "";
    if (text_read_document(file, &line, &fault).err != E_OK) {
        return FAIL(why, INVALID, "cannot be decrypted: --password-file %s", fault);
    }
    line.len -= text_find(line, "\n").len;
    line.len -= text_find(line, "\r").len;
    const struct span readings[] = { line, text_trim(line), file };
    struct rc rc = ERR(BAD_AUTH);
    for (size_t i = 0; i < sizeof(readings) / sizeof(readings[0]) && rc.err == E_BAD_AUTH; i++) {
        if (i == 0 || readings[i].len != line.len) {
            rc = ctl_keystore_open(store, readings[i], key, why);
        }
    }
    return rc;
}

RC ctl_password_unlock_cb(const void *ctx, const struct ctl_keystore *store, uint8_t *key,
                          struct status *why) {
    if (ctx != NULL) {
        return try_file(*(const struct span *)ctx, store, key, why);
    }
    AUTO(secret_close) struct secret buffer = { 0 };
    struct span line = SPAN_EMPTY;
    if (secret_init(&buffer, LINE_BYTES).err != E_OK) {
        return FAIL(why, NOMEM, "cannot be decrypted: no memory can be locked for its password");
    }
    const int fd = open("/dev/tty", O_RDWR | O_CLOEXEC);
    struct rc rc = ERR(IO);
    if (fd >= 0) {
        rc = ask(fd, &buffer, &line);
        (void)close(fd);
    }
    if (rc.err != E_OK) {
        return FAIL(why, INVALID,
                    "is a keystore, and needs its password: type it on a terminal, or add "
                    "--password-file FILE");
    }
    return ctl_keystore_open(store, (struct span){ line.ptr, line.len - 1 }, key, why);
}

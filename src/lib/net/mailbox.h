/* SPDX-License-Identifier: Apache-2.0 */
/* A lock-free queue through which any thread can run a function on a libuv loop. A queued function
 * and its argument are called a mail. */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>

#include <uv.h>

#include "base/err.h"

struct mail {
    struct mail *next;
    void (*fn)(void *arg);
    void *arg;
    bool is_ours; /* Allocated and freed by the mailbox. */
};

struct mailbox {
    _Atomic(struct mail *) first; /* The newest. */
    uv_poll_t poll;
    uv_idle_t idle; /* Active while mail from the loop's own thread waits. */
    int fd;         /* An eventfd. */
};
RC mailbox_init(struct mailbox *m, uv_loop_t *loop);
/* Declares that the calling thread runs the loop, and no other until this thread exits. Mail from
 * that thread then needs no system call. NULL ends the claim. */
void mailbox_claim(const struct mailbox *m);
/* Runs mail->fn(mail->arg) on the loop. mail must stay valid until then. Returns false if the
 * mailbox is closed. Thread-safe as long as m's memory is valid. */
bool mailbox_put(struct mailbox *m, struct mail *mail);
/* Like mailbox_put, but allocates the mail. Also returns false if memory is exhausted. */
bool mailbox_post(struct mailbox *m, void (*fn)(void *arg), void *arg);
/* Rejects further mail, runs the queued mail and closes the handles. Call it after the loop's
 * thread has exited and other threads have stopped posting. */
void mailbox_close(struct mailbox *m);

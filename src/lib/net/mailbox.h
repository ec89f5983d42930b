/* SPDX-License-Identifier: Apache-2.0 */
/* Functions for a loop from other threads. */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>

#include <uv.h>

#include "base/err.h"

struct mail {
    struct mail *next;
    void (*fn)(void *arg);
    void *arg;
    bool is_ours; /* The mailbox made it and frees it. */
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
/* Runs mail->fn(mail->arg) on the loop. mail is the caller's, until then. False when the mailbox is
 * closed. Any thread, while the mailbox's memory is there. */
bool mailbox_put(struct mailbox *m, struct mail *mail);
/* The same with a mail of its own. False also when memory is out. */
bool mailbox_post(struct mailbox *m, void (*fn)(void *arg), void *arg);
/* Refuses further mail and runs what is there; closes the handles. When the loop's thread has
 * ended and no other thread posts any more. */
void mailbox_close(struct mailbox *m);

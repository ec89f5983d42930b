/* SPDX-License-Identifier: Apache-2.0 */
/* The mailbox (mailbox.h) is lock-free because handshake threads have a lower priority than the
 * workers they post to: a sender preempted while holding a lock would block the worker. uv_async_t
 * has the same priority inversion. Its receiver spins until the sender is done, and a waking worker
 * preempts the sender at exactly that point. In a handshake storm a worker spun for milliseconds at
 * a time, an eighth of its time in total. */
#include "net/mailbox.h"

#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

static struct mail closed_mark; /* Stored in `first` to mark the mailbox closed. */
static _Thread_local const struct mailbox *claimed;

/* Takes all queued mail and reverses it, so that the oldest comes first. */
static struct mail *take_all(struct mailbox *m, struct mail *next_first) {
    struct mail *newest = atomic_exchange_explicit(&m->first, next_first, memory_order_acquire);
    struct mail *oldest = NULL;
    while (newest != NULL && newest != &closed_mark) {
        struct mail *next = newest->next;
        newest->next = oldest;
        oldest = newest;
        newest = next;
    }
    return oldest;
}

static void run_all(struct mail *mail) {
    while (mail != NULL) {
        struct mail *next = mail->next;
        bool is_ours = mail->is_ours;
        mail->fn(mail->arg); /* May free what the mail is part of. */
        if (is_ours) {
            free(mail);
        }
        mail = next;
    }
}

static void on_wake(uv_poll_t *poll, int status, int events) {
    struct mailbox *m = poll->data;
    uint64_t count = 0;
    (void)status;
    (void)events;
    ssize_t n =
        read(m->fd, &count, sizeof(count)); /* Reset first, so that later mail wakes us again. */
    (void)n;
    run_all(take_all(m, NULL));
}

static void on_idle(uv_idle_t *idle) {
    (void)uv_idle_stop(idle);
    run_all(take_all(idle->data, NULL));
}

void mailbox_claim(const struct mailbox *m) {
    claimed = m;
}

RC mailbox_init(struct mailbox *m, uv_loop_t *loop) {
    m->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    ENSURE(m->fd >= 0, NOMEM);
    if (uv_poll_init(loop, &m->poll, m->fd) != 0) {
        (void)close(m->fd);
        return ERR(NOMEM);
    }
    (void)uv_idle_init(loop, &m->idle); /* Cannot fail. */
    m->poll.data = m;
    m->idle.data = m;
    atomic_init(&m->first, NULL);
    int ret = uv_poll_start(&m->poll, UV_READABLE, on_wake);
    ASSERT(ret == 0); /* Fails only when it is closing. */
    return OK;
}

bool mailbox_put(struct mailbox *m, struct mail *mail) {
    struct mail *first = atomic_load_explicit(&m->first, memory_order_relaxed);
    do {
        if (first == &closed_mark) {
            return false;
        }
        mail->next = first;
    } while (!atomic_compare_exchange_weak_explicit(&m->first, &first, mail, memory_order_release,
                                                    memory_order_relaxed));
    if (first == NULL && m == claimed) {
        (void)uv_idle_start(&m->idle, on_idle);
    } else if (first == NULL) { /* Otherwise the sender of the first mail wakes the loop. */
        const uint64_t one = 1;
        ssize_t n = write(m->fd, &one, sizeof(one));
        (void)n; /* Fails only when it was written 2^64 - 2 times unread. */
    }
    return true;
}

bool mailbox_post(struct mailbox *m, void (*fn)(void *arg), void *arg) {
    struct mail *mail = malloc(sizeof(*mail));
    if (mail == NULL) {
        return false;
    }
    *mail = (struct mail){ .fn = fn, .arg = arg, .is_ours = true };
    if (!mailbox_put(m, mail)) {
        free(mail);
        return false;
    }
    return true;
}

void mailbox_close(struct mailbox *m) {
    run_all(take_all(m, &closed_mark));
    uv_close((uv_handle_t *)&m->poll, NULL);
    uv_close((uv_handle_t *)&m->idle, NULL);
    (void)close(m->fd);
}

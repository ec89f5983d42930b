/* SPDX-License-Identifier: Apache-2.0 */
/* The queue of future events, ordered by simulated time. Events with the same time keep their order
 * of insertion. */
#pragma once

#include "base/err.h"
#include "rng.h"

enum event_kind {
    EVENT_WAKE,       /* a: machine. It runs the work that is due. */
    EVENT_MESSAGE,    /* of: struct message, which arrives. */
    EVENT_TASK,       /* a: machine, b: slot of the task that ends. */
    EVENT_CALL_OVER,  /* a: machine, b: ticket. The response has timed out. */
    EVENT_READ,       /* a: machine, of: struct message, the page whose records are read now. */
    EVENT_MERGE,      /* a: machine, b: ticket. The next records of a page are merged. */
    EVENT_SERVE,      /* a: machine. Its long polls are checked again. */
    EVENT_PARKED_END, /* a: machine, b: serial number of a parked request. */
    EVENT_START,      /* a: machine. It boots. */
    EVENT_STUMBLE,    /* a: machine, which has just booted or committed. It crashes. */
    EVENT_VOTE_STEP,  /* a: machine. A timer of its consensus module is due. */
    EVENT_VOTE_OVER,  /* a: machine, b: ticket. The response has taken too long. */
    EVENT_CONTENDER,  /* a: client of conditional writes. */
    EVENT_BLOCK,
    EVENT_FAULT,
    EVENT_CLIENT, /* a: client. */
    EVENT_WATCH,  /* After the faults are healed: checks for convergence. */
    EVENT_DISASTER,
};

struct event {
    uint64_t at_ms;
    uint64_t seq;
    enum event_kind kind;
    uint32_t process_id; /* The events of a machine's earlier process are dropped. */
    uint32_t a;
    uint32_t b;
    void *of;
};

struct queue {
    struct event *heap;
    size_t count;
    size_t count_max;
    uint64_t seq;
};

void queue_close(struct queue *queue);
/* Copies the event into the queue, and sets its seq. */
void queue_add(struct queue *queue, struct event event);
/* Removes the earliest event. Returns false if the queue is empty. */
bool queue_take(struct queue *queue, struct event *out);

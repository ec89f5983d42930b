/* SPDX-License-Identifier: Apache-2.0 */
/* The head of an HTTP answer: where it ends, and its code. Hostile input. Pure; any thread. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

/* The status line and the header fields. */
#define NET_HEAD_BYTES_MAX 8192u

struct net_head {
    size_t len;    /* With the empty line at its end. */
    unsigned code; /* 100 to 599. */
};

/* Judges what came so far. AGAIN when the head is not complete. TOO_BIG or MALFORMED; *why then says
 * it in words that follow whoever answered. */
RC net_head_read(struct span input, struct net_head *head, struct status *why);

/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the head of an untrusted HTTP response: finds its length and status code. Pure;
 * thread-safe. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

/* Limit for the status line and header fields together. */
#define NET_HEAD_BYTES_MAX 8192u

struct net_head {
    size_t len;    /* Includes the terminating empty line. */
    unsigned code; /* 100 to 599. */
};

/* Parses the input received so far. Errors: AGAIN if the head is incomplete; TOO_BIG or MALFORMED,
 * with a message in *why to which the caller prepends a subject such as "the server". */
RC net_head_read(struct span input, struct net_head *head, struct status *why);

/* SPDX-License-Identifier: Apache-2.0 */
/* What a status call reports about a node's faults. novakms.h includes this file. The strings belong to
 * the call's result. */
#pragma once

#include <stdint.h>

/* A reason why some calls fail, or are about to, on a node that serves. */
struct novakms_degradation {
    const char *cause; /* Such as "majority_lost"; later releases may add causes. */
    const char *detail, *fails, *action; /* Sentences for people. */
};

/* An RPC server from which a node reads the chain. */
struct novakms_chain_source {
    const char *host;
    const char *state;   /* "ok", "unknown", "failing", "behind" or "disagrees"; more may follow. */
    const char *detail;  /* What is wrong, for people. */
    uint64_t head_block; /* The newest block that it has reported, or 0. */
};

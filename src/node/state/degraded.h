/* SPDX-License-Identifier: Apache-2.0 */
/* A node is degraded if it serves, but some calls fail or are about to. The page, /status, GetStatus, the
 * metrics and the log all report what state_degraded_read decides. /health does not, because a load balancer
 * must keep sending the calls that still work. Any thread. */
#pragma once

#include "state/status.h"

enum degraded_cause {
    DEGRADED_MAJORITY_LOST,
    DEGRADED_CHAIN_STALE,
    DEGRADED_AWAITING_RESTORE,
    DEGRADED_ODYN_UNREACHABLE,
    DEGRADED_CHAIN_HALTED,
    DEGRADED_CAUSE_COUNT
};

/* The fields of Degradation in node.proto, in printable ASCII. Only `cause` is set unless it applies. */
struct state_degradation {
    bool applies;
    char cause[24];
    char detail[STATUS_TEXT_BYTES + 64];
    char fails[256];
    char action[896];
};

struct state_degraded {
    bool is_any;
    struct state_degradation at[DEGRADED_CAUSE_COUNT];
};

/* Fills *out from a snapshot that has the store's figures. now_ms is monotonic. */
void state_degraded_read(const struct state_snapshot *now, struct state_status *status,
                         uint64_t now_ms, struct state_degraded *out);

/* The shell command that stops instances on chain. Its arguments are the ids, each after a space, and the
 * registry's address. */
#define STATE_STOP_FORMAT \
    "for id in%s; do cast send %s 'updateInstanceStatus(uint256,uint8)' $id 1; done"

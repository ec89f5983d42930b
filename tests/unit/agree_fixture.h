/* SPDX-License-Identifier: Apache-2.0 */
/* The agree module of a test's node. */
#pragma once

#include "agree/exchange.h"
#include "test.h"

static inline struct agree_cfg agree_fixture_cfg(uint32_t clock_skew_ms) {
    return (struct agree_cfg){ .clock_skew_ms = clock_skew_ms,
                               .ballot_ms = clock_skew_ms / 2,
                               .cleanup_ms = 2000,
                               .slot_count = 1024,
                               .history_count = 16,
                               .op_count_max = 64,
                               .pending_count_max = 64,
                               .pending_bytes_max = (size_t)8 << 20,
                               .batch_count_max = 4 };
}

/* Returns a module that the caller closes. */
static inline struct agree *agree_fixture_open(uint32_t clock_skew_ms) {
    const struct agree_cfg cfg = agree_fixture_cfg(clock_skew_ms);
    struct agree *agree = NULL;
    assert_ok(agree_init(&agree, &cfg));
    return agree;
}

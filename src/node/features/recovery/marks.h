/* SPDX-License-Identifier: Apache-2.0 */
/* Records which custodians have fetched their shares. The marks are ordinary encrypted records in
 * the replicated store, so every node has them. They belong to one secret and to one list of
 * custodians, because another list has other shares. A list has one record per custodian and generation
 * number, so abandoned rotations add none. Any thread. */
#pragma once

#include "dispatch/call.h"
#include "keys/custodians.h"

struct marks {
    const struct state_shared *shared;
    const struct custodians *custodians;
    uint64_t now_unix_ms;
    const uint8_t *root; /* The hash of generation 0, which encrypts the records. */
    uint32_t generation;
    const uint8_t *hash; /* Of that generation's secret. */
};

/* Returns a mask in which bit i is set if custodian i + 1 has fetched their share. */
uint32_t marks_read(const struct marks *marks);
/* Marks custodian `number` (from 1). This replaces their mark of another secret with the same generation
 * number. Returns the errors of state_own_put. */
RC marks_set(const struct marks *marks, uint32_t number);
/* Returns true if somebody who is not on the list has a mark of this secret, from another list. */
bool marks_have_former(const struct marks *marks);

/* A custodian's last report that they are ready. Zero: there is none. */
struct marks_ready {
    uint64_t version_id; /* An enrolled version. */
    uint64_t age_s;
};
/* Reads and writes the report of custodian `number` (from 1). The write returns the errors of state_own_put. */
struct marks_ready marks_read_ready(const struct marks *marks, uint32_t number);
RC marks_set_ready(const struct marks *marks, uint32_t number, uint64_t version_id);

/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks which incarnation of a member is alive. An incarnation is one life of a node's data: it has a
 * random id, and each start or reset begins a new one.
 *
 * A request from an incarnation proves nothing, because it may be a delayed message of a dead one. A
 * response proves that the incarnation was alive after our request was sent. Every other incarnation
 * that we had heard of by then is therefore dead, and is retired. See src/core/replica/PROOF.md,
 * section 6. Pure; the caller holds the replica's lock. */
#pragma once

#include <string.h>

#include "store/stamp.h"

/* Incarnations of one member that are not yet proven alive or dead. */
#define HEARD_COUNT_MAX 4
/* Dead incarnations whose delayed messages are recognized. An older one counts as newly heard of. */
#define RETIRED_COUNT_MAX 16

struct heard {
    uint8_t incarnation[STORE_WRITER_BYTES];
    uint64_t turn; /* When it was first heard of; see membership.turn. */
};

/* All zero is the initial state. */
struct incarnations {
    uint8_t present[STORE_WRITER_BYTES]; /* The last to respond. All zero: none has. */
    uint64_t present_ms;                 /* When the request for its last response was sent. */
    struct heard heard[HEARD_COUNT_MAX]; /* While there are any, `present` is in doubt. */
    uint32_t heard_count;
    uint8_t retired[RETIRED_COUNT_MAX][STORE_WRITER_BYTES];
    uint32_t retired_count; /* In total; the ring keeps the last RETIRED_COUNT_MAX. */
};

static inline bool id_equal(const uint8_t a[static STORE_WRITER_BYTES],
                            const uint8_t b[static STORE_WRITER_BYTES]) {
    return memcmp(a, b, STORE_WRITER_BYTES) == 0; /* TIDY-OK: public */
}
bool id_is_zero(const uint8_t id[static STORE_WRITER_BYTES]);

/* Records that a message came from the incarnation or mentioned it. Advances *turn if the incarnation
 * is new. Returns false if it is retired. */
bool incarnations_hear(struct incarnations *all, const uint8_t id[static STORE_WRITER_BYTES],
                       uint64_t *turn);
/* Records that the incarnation responded to a request that was sent at `turn` and sent_ms. Returns true
 * if it replaces the present incarnation, so that the caller must discard that one's state. */
bool incarnations_confirm(struct incarnations *all, const uint8_t id[static STORE_WRITER_BYTES],
                          uint64_t turn, uint64_t sent_ms);
/* Returns true if the incarnation is known to be dead. */
bool incarnations_is_retired(const struct incarnations *all,
                             const uint8_t id[static STORE_WRITER_BYTES]);
/* Returns true if the incarnation was the last to respond and is not in doubt. */
bool incarnations_is_present(const struct incarnations *all,
                             const uint8_t id[static STORE_WRITER_BYTES]);
/* ASSERTs the invariants. For tests and the simulator. */
void incarnations_check(const struct incarnations *all);

/* SPDX-License-Identifier: Apache-2.0 */
/* Bounds how stale a node's internal records can be, without a round trip for each call. A proof of absence
 * (absence.c) shows that the node has every write that a quorum had when the proof was requested. For
 * DISPATCH_LEASE_MS after that request, the worker trusts its store. While calls keep coming, it requests the
 * next proof early, so that none of them waits. A partitioned node gets no proof, and its lease expires.
 *
 * Each worker has its own lease, on the monotonic clock. The functions run on that worker, and take the
 * store's lock. */
#pragma once

#include "state/store.h"

/* A read under a lease includes every write that was acknowledged at least this long ago. */
#define DISPATCH_LEASE_MS 3000u
#define DISPATCH_LEASE_RENEW_MS 1000u

struct dispatch_worker;

struct dispatch_proof {
    uint64_t moment;      /* From replica_ask_absence; 0 if there is no request. */
    uint64_t asked_at_ms; /* Monotonic, and not later than the request. */
    uint8_t incarnation[STORE_WRITER_BYTES]; /* A proof says nothing about a later store. */
};

/* Embedded; zero is an expired lease. */
struct dispatch_lease {
    struct dispatch_proof held;
    struct dispatch_proof pending;
};

/* Requests a proof. The caller must wake the cluster's thread. */
struct dispatch_proof dispatch_lease_ask(const struct dispatch_worker *worker, uint64_t now_ms);
/* Returns true if the proof is complete, and then extends the worker's lease with it. */
bool dispatch_lease_extend(struct dispatch_worker *worker, const struct dispatch_proof *proof);
/* Returns true if the worker's lease is valid. Starts its renewal when that is due. */
bool dispatch_lease_holds(struct dispatch_worker *worker, uint64_t now_ms);

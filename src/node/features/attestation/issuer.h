/* SPDX-License-Identifier: Apache-2.0 */
/* Gets this node's attestation documents from Odyn. A dedicated thread makes one call at a time, so no
 * caller can overload Odyn, which also signs and decrypts for the node.
 *
 * A document without a nonce is cached and renewed in advance. A document with a nonce costs a call, so
 * those requests are rate-limited: each member has its own budget and goes first, and all other callers
 * share one.
 *
 * Any thread, except that one thread calls _init and _close. No other function blocks on Odyn. */
#pragma once

#include "attestation/attestation.h"

#define ATTEST_CACHE_AGE_MS_MAX 600000u
#define ATTEST_MEMBER_PER_MINUTE 120u
#define ATTEST_MEMBER_BURST_COUNT 8u
#define ATTEST_PUBLIC_PER_MINUTE 600u
#define ATTEST_PUBLIC_BURST_COUNT 16u

struct attest_issuer; /* Opaque. */

/* Creates an issuer that the caller owns, and starts its thread. It does not
 * contact Odyn yet. *out is NULL on error. BAD_CONFIG, NOMEM. */
RC attest_issuer_init(struct attest_issuer **out, const char *odyn_url, struct status *why);
/* Fails the queued orders, stops the thread, frees *issuer and sets it to NULL. Accepts NULL in *issuer. */
void attest_issuer_close(struct attest_issuer **issuer);

/* Drops the cached document and starts to keep a new one. Call it whenever Odyn reports a new wallet. */
void attest_issuer_renew(struct attest_issuer *issuer);
/* Copies the cached document; out needs ATTESTATION_DOCUMENT_BYTES_MAX. UNAVAILABLE with *why if there is
 * none that is younger than ATTEST_CACHE_AGE_MS_MAX. */
RC attest_issuer_cached(struct attest_issuer *issuer, struct writer *out, struct status *why);

/* A request for a document with a nonce. */
struct attest_order {
    uint8_t nonce[ATTESTATION_NONCE_BYTES_MAX];
    size_t nonce_len;
    bool is_member;
    struct wallet member; /* If is_member. */
    /* Runs once, on the issuer's thread. Borrows the document, or the error if that is not NULL. */
    void (*done_cb)(void *ctx, const struct attest_order *order, struct span document,
                    const struct status *error);
    void *ctx;
};

/* Queues a copy of order. On error done_cb never runs, and *why and *retry_after_ms are set. QUOTA,
 * NOMEM. */
RC attest_issuer_order(struct attest_issuer *issuer, const struct attest_order *order,
                       uint32_t *retry_after_ms, struct status *why);

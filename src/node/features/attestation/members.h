/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the attestation document of each member, and the node's own. A dedicated thread requests a
 * document with a fresh nonce, and checks it against the member's registration: its wallet, its teePubkey
 * and its version's codeMeasurement. This module only finds out; it refuses nothing.
 *
 * A result belongs to a wallet, a key and a version. Wallet and key live as long as the enclave, so a
 * verified member is not checked again. Every other member is, with exponential backoff.
 *
 * Any thread, except that one thread calls _init and _close. A mutex guards the results, so do not call
 * these functions for each call of an application. */
#pragma once

#include "features/attestation/issuer.h"
#include "registry/chain.h"

/* Columns: enum suffix, name in /status and /metrics. */
#define ATTEST_STATE_MAP(X)                                                                    \
    X(PENDING, "pending")         /* No verdict yet: the member, Odyn or the chain is slow. */ \
    X(VERIFIED, "verified")       /* All steps have passed. */                                 \
    X(FAILED, "failed")           /* Its latest document was refused. */                       \
    X(UNSUPPORTED, "unsupported") /* It has no GetAttestation: an older release. */

#define ATTEST_STATE_ENUM(id, name) ATTEST_##id,
enum attest_state { ATTEST_STATE_MAP(ATTEST_STATE_ENUM) ATTEST_STATE_COUNT };
#undef ATTEST_STATE_ENUM

/* Returns a static name such as "verified". */
const char *attest_state_name(enum attest_state state);

#define ATTEST_REASON_BYTES 256

struct attest_result {
    struct wallet wallet;
    enum attest_state state;
    uint8_t measurement[ATTESTATION_MEASUREMENT_BYTES]; /* Zero unless VERIFIED. */
    enum attestation_step failed;                       /* If FAILED. */
    char reason[ATTEST_REASON_BYTES];                   /* Printable ASCII. Empty if VERIFIED. */
};

struct attest_members; /* Opaque. */

/* A request for a member's document. */
#define ATTEST_NONCE_BYTES 32
struct attest_request {
    struct auth_instance member;
    uint8_t nonce[ATTEST_NONCE_BYTES];
};

struct attest_members_cfg {
    struct registry_chain_cfg chain; /* Its pointers and `issuer` are borrowed until close. */
    struct attest_issuer *issuer;    /* For the node's own document. */
    uint8_t root[ATTESTATION_ROOT_BYTES];
    uint64_t (*unix_ms)(void *ctx);
    /* Starts a call of GetAttestation, without waiting for the member. Its outcome must be passed to
     * attest_members_deliver. Runs on this module's thread, like the next two. */
    void (*request_cb)(void *ctx, const struct attest_request *request);
    /* A member without a verdict has shown that it is alive, so its connection should not wait out a
     * backoff. */
    void (*reconnect_cb)(void *ctx, const struct auth_instance *member);
    /* The state of a member or of this node has changed. No lock is held. May be NULL. */
    void (*changed_cb)(void *ctx, const struct attest_result *result);
    void *ctx;
};

/* Creates an object that the caller owns, and starts its thread. *out is NULL on error. BAD_CONFIG,
 * NOMEM. */
RC attest_members_init(struct attest_members **out, const struct attest_members_cfg *cfg,
                       struct status *why);
/* Waits for a check in progress and stops the thread. No callback runs afterwards, and the other
 * functions no longer wait. Accepts NULL. */
void attest_members_stop(struct attest_members *members);
/* Stops and frees *members, and sets it to NULL. Call it when no request can be delivered any more.
 * Accepts NULL in *members. */
void attest_members_close(struct attest_members **members);

/* Copies the registry's list of members, and schedules a check of each new one. `self` is this node's
 * wallet. */
void attest_members_set(struct attest_members *members, const struct wallet *self,
                        const struct registry_members *list);
/* Notes that a member is alive, which ends its backoff. Never blocks. */
void attest_members_hear(struct attest_members *members, const struct wallet *wallet);
/* Passes on the outcome of a request: a document, which is copied, or the call's error. */
void attest_members_deliver(struct attest_members *members,
                            const uint8_t nonce[static ATTEST_NONCE_BYTES], struct span document,
                            const struct status *error);

/* Returns the result for exactly this registration, which need not be in the list. Unless it is VERIFIED,
 * checks it again at once, but at most once a second after a verdict, and waits up to wait_ms for the outcome. With a
 * wait_ms of 0 it never blocks. */
void attest_members_check(struct attest_members *members, const struct auth_instance *instance,
                          uint32_t wait_ms, struct attest_result *out);
/* Returns the result for the wallet's latest known registration; PENDING for an unknown wallet. Never
 * blocks, and starts no check. */
void attest_members_find(struct attest_members *members, const struct wallet *wallet,
                         struct attest_result *out);
/* Like attest_members_find, for this node. */
void attest_members_own(struct attest_members *members, struct attest_result *out);
/* Calls each_cb for each listed member but this node. It holds the mutex, so each_cb must not call this
 * module. */
void attest_members_each(struct attest_members *members, void *ctx,
                         void (*each_cb)(void *ctx, const struct attest_result *result));

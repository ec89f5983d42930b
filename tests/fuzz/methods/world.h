/* SPDX-License-Identifier: Apache-2.0 */
/* A real node, assembled by node_run, on one thread with a simulated clock and no sockets.
 *
 * These parts are stand-ins: the registry's source, the enclave's attestation device, the verdict on a member's code,
 * and the thread that encrypts the master secret for a member. The node makes no calls to other members. The callers
 * share a TLS session that has had no handshake, some tables have only 16 entries, and the HTTP API is off. */
#pragma once

#include "dispatch/feature.h"
#include "identity/keyfile.h"

#define WORLD_APP_ID 7
#define WORLD_START_UNIX_MS UINT64_C(1800000000000)
#define WORLD_CUSTODIAN_COUNT 3

/* The registry lists the first four as instances. The owner owns both apps and the cluster. */
enum world_party {
    WORLD_NODE,
    WORLD_PEER,
    WORLD_APP,
    WORLD_OTHER_APP,
    WORLD_OWNER,
    WORLD_DELEGATE,
    WORLD_ANONYMOUS,
    WORLD_PARTY_COUNT
};

extern struct identity_keyfile world_keys[WORLD_PARTY_COUNT];
extern const uint8_t world_custodians[WORLD_CUSTODIAN_COUNT][AGE_KEY_BYTES]; /* Private keys. */

/* Starts a new node, calls serving_cb once it serves, and frees the node. Only a node in an enclave has approval and
 * attestation. Only a development node rotates the master secret, because it needs no chain for that. */
void world_run(bool is_in_enclave, struct span script,
               void (*serving_cb)(struct feature_env *env, struct span script));

/* The following functions are for serving_cb. */

/* Advances the clock, and lets each of the node's loops and threads do what is due. */
void world_turn(uint64_t elapsed_ms);
/* Tells the replica that WORLD_PEER is a member. */
void world_add_peer(void);
/* Makes the node await a restore. */
void world_await_restore(void);
/* Makes the node collect the custodians' shares. */
void world_await_shares(void);

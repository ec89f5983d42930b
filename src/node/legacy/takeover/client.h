/* SPDX-License-Identifier: Apache-2.0 */
/* The requests that this node makes to old (Python and Rust) nodes: it identifies them, and
 * fetches the master secret and all data. A response is trusted only if the member's registered
 * wallet has signed it and its registered key has encrypted it. Calls block, with timeouts. One
 * owner thread. On error *why has a message. */
#pragma once

#include <stdatomic.h>

#include "base/secret.h"
#include "keys/ring.h"
#include "net/proxy.h"
#include "registry/registry.h"
#include "state/clock.h"
#include "takeover/record.h"

/* A snapshot is decrypted by the enclave's runtime, which accepts no more than this. */
#define TAKEOVER_SNAPSHOT_BYTES_MAX ((size_t)5 * 1024 * 1024)

struct takeover_client; /* Opaque. */

/* All pointers are borrowed until takeover_client_close. */
struct takeover_client_cfg {
    const struct net_proxy *proxy;
    const char *odyn_url;
    struct keys_ring *keys;
    const struct state_clock *clock;
    /* An old node with a secret is probed at most once in this time. Any other request that its rate limit
     * refuses is retried for twice as long. */
    uint32_t round_ms;
    const atomic_bool *stop; /* Once it is true, calls return within a second. */
    void *ctx;
    bool (*pause_cb)(void *ctx, uint32_t pause_ms); /* Waits; returns false once *stop is true. */
};

/* Creates a client that the caller owns; *out is NULL on error. Opens no connection. NOMEM. */
RC takeover_client_init(struct takeover_client **out, const struct takeover_client_cfg *cfg);
/* Frees *client and sets it to NULL. Accepts NULL. */
void takeover_client_close(struct takeover_client **client);

enum takeover_kind {
    TAKEOVER_SILENT, /* It does not respond, or not as a KMS node. */
    TAKEOVER_NEW,    /* A new node: it accepts peer connections. */
    TAKEOVER_OLD,    /* An old (Python or Rust) node. */
};
/* What a member reports about itself in public. None of it is authenticated: it may delay a
 * takeover, but must never help to finish it. */
struct takeover_about {
    enum takeover_kind kind;
    bool serves;     /* Old nodes only: it serves applications. */
    bool has_secret; /* Old nodes only. */
};
/* Probes count members, and fills about[i] for members[i]. */
void takeover_client_probe(struct takeover_client *client,
                           const struct auth_instance *const *members, size_t count,
                           struct takeover_about *about);

/* Fetches the master secret with that hash from the member. The caller passes a zeroed *out, and closes it on
 * error too. BAD_AUTH: the member has another secret. */
RC takeover_client_fetch(struct takeover_client *client, const struct auth_instance *member,
                         const uint8_t hash[static KEYS_HASH_BYTES], struct secret *out,
                         struct status *why);

/* Writes the marker to the member. Only a later snapshot shows whether the member has stored it. *why may be
 * left empty. */
RC takeover_client_mark(struct takeover_client *client, const struct auth_instance *member,
                        const uint8_t hash[static KEYS_HASH_BYTES],
                        const struct takeover_marker *marker, struct status *why);

/* Fetches the member's snapshot. *text is the input of takeover_snapshot_open, and is valid
 * until the next call. hash identifies the master secret that both nodes hold. TOO_BIG: the
 * member has more data than a snapshot can carry. */
RC takeover_client_snapshot(struct takeover_client *client, const struct auth_instance *member,
                            const uint8_t hash[static KEYS_HASH_BYTES], struct span *text,
                            struct status *why);

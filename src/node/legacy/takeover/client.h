/* SPDX-License-Identifier: Apache-2.0 */
/* What a member asks of earlier nodes: who is one, the master secret, and all data. Blocks, within bounds of
 * its own; one owner thread. Answers are believed when the member's registered wallet has signed them and its
 * registered key sealed them. On error *why is one sentence. */
#pragma once

#include <stdatomic.h>

#include "keys/ring.h"
#include "net/proxy.h"
#include "registry/registry.h"
#include "service/clock.h"
#include "takeover/record.h"

/* A snapshot passes through the enclave's runtime, which opens no more. */
#define TAKEOVER_SNAPSHOT_BYTES_MAX ((size_t)5 * 1024 * 1024)

struct takeover_client; /* Opaque. */

/* Everything is lent until close. */
struct takeover_client_cfg {
    const struct net_proxy *proxy;
    const char *odyn_url;
    struct keys_ring *keys;
    const struct service_clock *clock;
    const atomic_bool *stop; /* Once true, calls end within a second. */
};

/* Gives *out, NULL on error. Connects to nobody. NOMEM. */
RC takeover_client_init(struct takeover_client **out, const struct takeover_client_cfg *cfg);
/* Takes *client: frees, sets NULL. Accepts a closed one. */
void takeover_client_close(struct takeover_client **client);

enum takeover_kind {
    TAKEOVER_SILENT, /* It does not answer, or as neither. */
    TAKEOVER_NEW,    /* It takes connections of members. */
    TAKEOVER_OLD,    /* It is an earlier node. */
};
/* What a member says of itself to anybody. None of it is authenticated: it may delay a takeover, but must
 * never help to finish it. */
struct takeover_about {
    enum takeover_kind kind;
    bool serves;     /* Of an old node: it serves applications. */
    bool has_secret; /* Of an old node. */
};
/* Asks all of them, and fills one of about for each. */
void takeover_client_probe(struct takeover_client *client,
                           const struct auth_instance *const *members, size_t count,
                           struct takeover_about *about);

/* Adds the master secret with that hash to the ring, if the member has it. */
RC takeover_client_fetch(struct takeover_client *client, const struct auth_instance *member,
                         const uint8_t hash[static KEYS_HASH_BYTES], struct status *why);

/* Writes the marker to the member. Only a later snapshot shows whether the member has stored it. *why may be
 * left empty. */
RC takeover_client_mark(struct takeover_client *client, const struct auth_instance *member,
                        const uint8_t hash[static KEYS_HASH_BYTES],
                        const struct takeover_marker *marker, struct status *why);

/* Gives *text, for takeover_snapshot_open, lent until the next call. hash: of the secret that both hold.
 * TOO_BIG: the member has more than it can ever give away. */
RC takeover_client_snapshot(struct takeover_client *client, const struct auth_instance *member,
                            const uint8_t hash[static KEYS_HASH_BYTES], struct span *text,
                            struct status *why);

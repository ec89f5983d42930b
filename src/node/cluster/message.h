/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between PeerService's messages and the structs of core/replica. Incoming messages are
 * untrusted: every size and count is checked here. A failed check returns false and sets *why to a
 * status code and a message that names the field. Outgoing messages live in the arena or borrow
 * from their arguments. Any thread. */
#pragma once

#include <novakms/v1/peer.pb-c.h>

#include "base/arena.h"
#include "base/status.h"
#include "replica/replica.h"
#include "state/shared.h"

#define PEER_NONCE_BYTES 32
#define PEER_DIGEST_BYTES 16

/* Why a node exchanges nothing with a member whose newest generation is outside its lineage. */
#define PEER_OTHER_BRANCH "the two nodes are not known to use the same branch of generations"

/* The size limit of a page, as the change log counts it. A larger record is sent alone. */
#define PEER_PAGE_BYTES_MAX (1u << 20)

struct peer_limits {
    size_t known_count_max;  /* Entries per version vector. */
    size_t record_count_max; /* Records per page. */
};
/* Returns the limits for a store with this configuration and pages of this size. */
static inline struct peer_limits peer_limits_of(const struct store_cfg *cfg,
                                                uint32_t page_bytes_max) {
    return (struct peer_limits){ .known_count_max = cfg->writer_count_max,
                                 .record_count_max = page_bytes_max / STORE_RECORD_BYTES + 1 };
}

/* ---- In. Spans borrow from the message; arrays are in the arena. ---- */

/* Returns a static message if this node exchanges nothing with a member that names this cluster, or NULL. */
const char *peer_cluster_fault(const struct state_shared *shared,
                               const struct adoption_cluster *named);
/* Updates *out with the chain, the app id and the contracts of a state. What the state omits stays, because some
 * responses lack those fields. Only an omitted KMSGenerations means that the build has none. */
bool peer_cluster_in(const Novakms__V1__PeerState *in, struct adoption_cluster *out,
                     struct status *why);
bool peer_state_in(const Novakms__V1__PeerState *in, struct replica_state *out, struct status *why);
bool peer_pull_request_in(const Novakms__V1__PullRequest *in, const struct peer_limits *limits,
                          struct arena *arena, struct replica_request *out, struct status *why);

struct peer_page {
    struct replica_page page;
    struct replica_record *records;
    size_t count;
};
bool peer_page_in(const Novakms__V1__PullResponse *in, const struct peer_limits *limits,
                  struct arena *arena, struct peer_page *out, struct status *why);

struct peer_digests {
    struct replica_state state;
    struct store_known known;
    struct replica_digest *digests;
    size_t count;
    bool more;
};
bool peer_digests_in(const Novakms__V1__GetDigestResponse *in, const struct peer_limits *limits,
                     struct arena *arena, struct peer_digests *out, struct status *why);

/* ---- Out. NOMEM. ---- */

RC peer_state_out(const struct replica_state *state, struct arena *arena,
                  Novakms__V1__PeerState **out);
bool peer_voter_set_in(const Novakms__V1__Council *in, struct voter_set *out, struct status *why);
void peer_voter_set_out(const struct voter_set *voter_set, Novakms__V1__Council *out);
RC peer_known_out(const struct store_known *known, struct arena *arena, Novakms__V1__Known **out);
RC peer_heard_out(const struct replica_heard *heard, size_t count, struct arena *arena,
                  Novakms__V1__MemberIncarnation ***out, size_t *out_count);
RC peer_pull_request_out(const struct replica_request *request, struct arena *arena,
                         Novakms__V1__PullRequest **out);

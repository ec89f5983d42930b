/* SPDX-License-Identifier: Apache-2.0 */
/* The replica's state, and the functions that its files share. The files are declared from the bottom up,
 * above vector.h and member.h, and each calls only those before it. The entry points in members.c, pull.c,
 * page.c, read.c, acks.c, pace.c, view.c and voters.c are on top. Internal to the module. */
#pragma once

#include <string.h>

#include "replica/member.h"
#include "voters/voters.h"

_Static_assert(REPLICA_MEMBER_COUNT_MAX == MEMBERSHIP_PEER_COUNT_MAX, "each member is a peer");
_Static_assert((HEARD_COUNT_MAX + 1) * REPLICA_MEMBER_COUNT_MAX == REPLICA_HEARD_COUNT_MAX,
               "a message has space for each member's present and heard incarnations");

/* A temporary limit on the shortening of the version vector, because writes of a departed member or of an
 * ended incarnation may still arrive through other members. */
struct bound {
    bool is_set;
    uint64_t at_ms; /* When it was last recorded. */
    uint64_t all_unix_ms;
};

struct comparison; /* digest.c */
struct lost;       /* lost.c */

/* The voter set of a master secret that is not in use (giver.c). In a new cluster several members may
 * generate a secret, and this node passes each one on with its set. A former secret keeps its last set. */
struct heir {
    uint8_t hash[REPLICA_HASH_BYTES]; /* All zero: the entry is unused. */
    struct voter_set voter_set;
    bool was_used;
};
/* More than the secrets that a node can use in its life. */
#define HEIR_COUNT 16

/* As many as a node can have master secrets: the hash on chain may change, and change back. */
#define HOLD_COUNT_MAX 16

/* The data that belongs to one master secret is missing (hold.c). */
struct hold {
    uint8_t id[REPLICA_HOLD_BYTES];
    uint8_t secret_hash[REPLICA_HASH_BYTES];
};

/* The best evidence that the store holds the cluster's data (hold.c). Later values are stronger. */
enum source {
    SOURCE_NONE,
    SOURCE_OWN,     /* This node made the secret, has its former data back, or ended a hold. */
    SOURCE_MEMBER,  /* A complete copy from a member of a release that knows no holds. */
    SOURCE_SERVING, /* A complete copy from a member that served data. */
};

/* The records that the last reset kept (reset.c). */
struct kept {
    uint64_t first_hlc;     /* The lowest among them; 0: there are none. */
    uint64_t collected_hlc; /* A member has collected up to here, so the next reset keeps less. */
};

/* How long a starting node waits for a read quorum (start.c). */
struct start {
    bool is_set;
    uint64_t ms;               /* When the start began. */
    uint32_t heard_wait_ms;    /* The wait that the giver of the secret asked for. */
    uint64_t heard_wait_at_ms; /* When that wait began. */
};

struct replica {
    struct replica_cfg cfg;
    struct membership membership; /* Its peers point into `members`. */
    struct voters *voters;
    struct member *members;
    size_t count;
    size_t next_idx; /* The member that replica_next considers first. */
    uint32_t last_ticket;
    uint64_t left_turn;        /* When a member last left. */
    uint64_t first_members_ms; /* When replica_set_members was first called. */
    bool has_been_unlisted;    /* This node's registration was removed or replaced at some time. */

    bool has_secret;
    uint8_t secret_hash[REPLICA_HASH_BYTES];
    struct heir heirs[HEIR_COUNT];
    uint32_t heir_count; /* In total; the ring keeps the latest. */
    /* This node generated the secret, and still knows which members can have entered service. */
    bool is_founder;
    bool has_shared;    /* It has handed the secret to a member. */
    uint64_t shared_ms; /* When it first did. */

    bool in_service;
    struct start start;
    uint64_t voter_due_ms; /* From this time on it serves even if it is not a voter yet. */
    uint64_t head_block;
    uint64_t head_unix_ms;
    struct hold holds[HOLD_COUNT_MAX]; /* Oldest first. */
    size_t hold_count;
    enum source source;
    struct kept kept;

    uint64_t absence_turn; /* When a read last asked for a proof of absence. */
    uint64_t return_turn;  /* When this node began to return (rule C6); 0: it is not returning. */
    /* It has fully pulled a read quorum since it started, and since a member last left. */
    bool is_whole;
    bool is_changing; /* The members changed so recently that others may not have seen it. */
    uint64_t changed_ms;
    struct replica_now synced; /* When it last had new passes from a read quorum; zero: never. */

    struct store_known *settled; /* Scratch space of replica_collect: one for each member. */
    size_t settled_count;
    bool was_away;    /* It was unlisted, and has not fully pulled every member since. */
    bool is_mixed;    /* The store may hold records older than a delete that a member collected. */
    bool has_orphans; /* The store holds records whose sender's version vector was not kept. */
    struct bound new_bound; /* See note_bound. */
    /* Expires first. A later departure extends it only if that member may have had the awaited writes. */
    struct bound old_bound;
    uint64_t compacted_unix_ms; /* The version vector was shortened up to this time. */

    struct comparison *comparison; /* The digest comparison in progress, or NULL. */
    struct lost *lost;             /* Records that may have been lost here, or NULL. */
    struct replica_stats stats;
};

static inline bool hash_equal(const uint8_t a[static REPLICA_HASH_BYTES],
                              const uint8_t b[static REPLICA_HASH_BYTES]) {
    return span_equal((struct span){ a, REPLICA_HASH_BYTES },
                      (struct span){ b, REPLICA_HASH_BYTES });
}

/* ---- hold.c ---- */

/* Writes into a message whether the node awaits a restore under the secret with that hash. */
void hold_tell(const struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
               struct replica_state *out);
/* Records a clean pass from a member in that state. */
void hold_note_pass(struct replica *r, const struct replica_state *state);
/* Returns true if the node would start a hold on entering service. */
bool hold_is_due(const struct replica *r);
/* Called when the node enters service. Starts a hold if it has no member's complete data. */
void hold_if_incomplete(struct replica *r);
/* Ends the hold once the node has the complete data of a member that serves data. */
void hold_update(struct replica *r);

/* ---- start.c ---- */

/* Records the start wait that came with the master secret. */
void start_hear_wait(struct replica *r, uint32_t wait_ms, uint64_t now_ms);
/* Returns the start wait to send with the secret: this node's, or a longer one that still applies. */
uint32_t start_told_wait_ms(const struct replica *r, uint64_t now_ms);
/* Returns the time at which the node stops waiting for a read quorum. */
uint64_t start_alone_at_ms(const struct replica *r);
/* Rule R4: puts the node into service once it has enough data. */
void start_update(struct replica *r, uint64_t now_ms);

/* ---- giver.c ---- */

/* Returns the voter set that came with that secret, borrowed from r; or NULL. */
const struct voter_set *giver_voter_set(const struct replica *r,
                                        const uint8_t hash[static REPLICA_HASH_BYTES]);
/* Keeps the voter set of the secret in use. If that secret returns, its voters have all ended, so they are
 * replaced as any lost majority is. */
void giver_set_aside(struct replica *r);

/* ---- newcomer.c ---- */

/* Called for each page that is served. Returns true if the requesting incarnation is provably the first
 * of its member that can ever enter service. */
bool newcomer_admit(struct replica *r, struct member *m, const struct replica_state *state,
                    uint64_t now_ms);
/* Called for each request and page. A member in service that was not admitted ends the admissions. */
void newcomer_hear(struct replica *r, const struct member *m, const struct replica_state *state);
/* Called when the list of members changes, before the departed members are freed. */
void newcomer_members_changed(struct replica *r);

/* ---- absence.c ---- */

/* Returns true if a read is waiting for a proof of absence. */
bool absence_is_open(const struct replica *r);
/* Rule C6. Called when others may have counted this node as gone. It is returning until a new proof ends. */
void absence_begin_return(struct replica *r);
/* Completes the return if that proof has ended. */
void absence_update_return(struct replica *r);
/* Called after each read of the list of members. */
void absence_members_told(struct replica *r, bool has_changed, uint64_t now_ms);
/* Clears is_changing once every member must have seen the last change. */
void absence_age(struct replica *r, uint64_t now_ms);

/* ---- away.c ---- */

/* Returns the time up to which this node has all of the member's writes; 0 if unknown. */
uint64_t member_all_unix_ms(const struct replica *r, const struct member *m);
/* The same for the present incarnation only, and without the margin for clock skew. */
uint64_t member_had_unix_ms(const struct member *m);
/* Called when the member's incarnation has ended or the member has left. Its last writes may still
 * arrive through others or return with it, so the vector must not be shortened over them for a while. */
void note_bound(struct replica *r, const struct member *m, uint64_t now_ms);
/* Records that the member has left the registry or is away. */
void note_departed(struct replica *r, const struct member *m, uint64_t now_ms);
/* Marks the members that have been silent for silent_keep_ms as away. */
void members_age(struct replica *r, uint64_t now_ms);
/* Advances r->synced if a read quorum has been fully pulled since. */
void members_note_synced(struct replica *r, const struct replica_now *now);
/* Called for each request and page. A member that sends requests is not away, even if it is
 * unreachable from here. */
void member_is_seen(struct replica *r, struct member *m, uint64_t now_ms);

/* ---- collect.c ---- */

/* Returns the time of the oldest last clean pass, among the members that have responded and whose writes
 * this node would still accept. Returns the current time if there is no such member. */
uint64_t members_pulled_unix_ms(const struct replica *r, const struct replica_now *now);
/* Returns true if this node's version vector covers all writers up to hlc. */
bool rest_covers(const struct store *s, uint64_t hlc);
/* Called with the incarnation and vector of each message. If the member left before it ever responded,
 * the first incarnation that returns with a non-empty vector is taken for the one that left. */
void note_returned_incarnation(struct member *m,
                               const uint8_t incarnation[static STORE_WRITER_BYTES],
                               const struct store_known *known);
/* The incarnation and version vector of a member that may have been away. */
struct back {
    const uint8_t *incarnation;
    const struct store_known *known;
};
/* Rule R5. Returns true if the member must drop its data: shortened vectors may now cover writes of it
 * that never reached the other nodes. */
bool must_drop(const struct replica *r, const struct store *s, const struct member *m,
               const struct back *back, const struct replica_now *now);

/* ---- lost.c ---- */

/* Frees *lost and sets it to NULL. Accepts NULL. */
void lost_close(struct lost **lost);
/* For a record of a repair that the version vector covers, although the store lacks its key. Returns true
 * if the record was lost rather than deleted and collected: either nothing that recent was ever
 * collected, or a second member has the same version. */
bool was_lost(struct replica *r, const struct store *s, const struct member *m,
              const struct store_remote *record, const struct replica_now *now);
/* Called when a repair ends. If records await confirmation by a second member, schedules an immediate
 * comparison with the other members and allows another repair from them. */
void lost_ask_others(struct replica *r, struct member *shown_by, uint64_t now_ms);

/* ---- digest.c ---- */

/* Returns the time between two digest comparisons with a member. */
uint64_t digest_interval_ms(const struct replica *r);
/* Frees *comparison and sets it to NULL. Accepts NULL. */
void comparison_close(struct comparison **comparison);
/* Compares the next few received digests, once this node's version vector covers the sender's. Returns
 * true if more can be compared at once. */
bool digest_go_on(struct replica *r, const struct store *s, const struct replica_now *now);

/* ---- replica.c ---- */

/* Starts over after the store was emptied and given a new incarnation. */
void replica_restart(struct replica *r, const struct replica_now *now);

/* ---- reset.c ---- */

/* Returns true if the records that the last reset kept are all later than a member's floor. Otherwise the
 * next reset drops those that are not. */
bool kept_survives(struct replica *r, const struct store_known *floor);

/* ---- serve.c ---- */

/* Called after store_log_read. Advances the page to the end of the section, and remembers that position
 * for a pipelined request. Returns true if the log has more records. */
bool replica_page_read(struct replica *r, const struct store *s, const struct wallet *member,
                       const struct store_log_page *got, struct replica_page *page);

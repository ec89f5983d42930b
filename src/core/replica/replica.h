/* SPDX-License-Identifier: Apache-2.0 */
/* Replicates this node's store. Each node pulls from every other member the records that it lacks.
 * This module decides which member to pull from, which pages may be merged, what each member has
 * acknowledged, which tombstones may be garbage-collected, and when a starting node has enough data
 * to serve. docs/reference/replication.md has the rules R1 to R5, and src/core/replica/PROOF.md the
 * proof.
 *
 * Pure: no I/O, clock or randomness. The node or the simulator carries the messages. Each call
 * borrows the store, and a caller with several threads guards store and replica with one lock. No
 * call takes long, because pages are read and merged in sections.
 *
 * Messages are plain structs; proto/novakms/v1/peer.proto explains their fields. An incoming struct
 * is borrowed for the call, and its sizes and values are checked here. `known` is a version vector,
 * and `floor` the garbage-collection horizon.
 *
 * A member is one instanceUrl in the registry. If a node restarts with a new wallet, its URL has
 * several entries, and only the latest counts. */
#pragma once

#include "adoption/cluster.h"
#include "adoption/data.h"
#include "base/status.h"
#include "base/wallet.h"
#include "store/store.h"
#include "voters/voter_set.h"

struct replica; /* Opaque. */
struct replica_state;

#define REPLICA_MEMBER_COUNT_MAX 256u
#define REPLICA_HASH_BYTES 32
#define REPLICA_WAIT_MS_MAX 60000u
/* The most records that one replica_merge processes, so that the lock is not held for long. */
#define REPLICA_MERGE_STEP 64u
/* The most entries in a message's version vector. */
#define REPLICA_KNOWN_COUNT_MAX 16384u
/* A long poll delays other writers' records by this time. Meanwhile the member usually gets them
 * from their writer. */
#define REPLICA_RELAY_MS 200u
#define REPLICA_HEARD_COUNT_MAX (5u * REPLICA_MEMBER_COUNT_MAX)
/* The size of the error message that is kept for each member. */
#define REPLICA_ERROR_BYTES 257
#define REPLICA_DIGEST_APP_COUNT_MAX 1024u
#define REPLICA_START_WAIT_MS_MAX 3600000u

struct replica_cfg {
    /* DATA_SYNC_INTERVAL_SECONDS: the longest time between two pulls from a member. */
    uint32_t interval_ms;
    uint32_t wait_ms; /* Of a long poll; at most REPLICA_WAIT_MS_MAX. */
    /* The page size that this node requests, and the most that it sends. */
    uint32_t page_bytes_max;
    /* After a failed pull. Doubles with each failure; half of it is jitter. */
    uint32_t backoff_min_ms;
    uint32_t backoff_max_ms;
    /* members_age_max_ms plus the longest pull. Garbage collection uses only version vectors that
     * members sent at least this long ago (R3). */
    uint32_t settle_ms;
    /* How long a starting node waits for a read quorum; at most REPLICA_START_WAIT_MS_MAX. */
    uint32_t start_wait_ms;
    uint32_t clock_skew_ms;
    /* A node does not serve if its head's timestamp is further behind those of most members. */
    uint32_t head_lag_ms_max;
    /* The version vector drops entries of this age: tombstone_retention_ms plus the clock skew. 0:
     * never. */
    uint64_t compact_after_ms;
    /* A majority may vote out a member that has been silent for this long. 0: there is no voter
     * set, and all listed members count. */
    uint32_t voter_silence_ms;
    /* Within this time a live member notices that the registry no longer lists it, and leaves
     * service. */
    uint32_t leave_ms;
    /* Rule C6: after reads that are leave_ms apart, the node assumes that it was unlisted in between. That costs
     * availability, and protects only if whoever controls the registry cannot take the secret anyway. */
    bool distrusts_gaps;
    /* How long tombstones wait for a silent member, provided that a majority of the voters
     * responds. 0: for ever. */
    uint64_t silent_keep_ms;
    /* Nothing is collected while the list of members is older than this, because a member may have
     * returned meanwhile (R3). 0: no limit, for members that never change. */
    uint32_t members_age_max_ms;
    struct adoption_cluster cluster; /* Only copied into struct replica_state. */
    /* Writes replica_state.generation_hash for the secret with the hash `root`. May be NULL. */
    void (*generation_cb)(void *ctx, const uint8_t *root, uint8_t *out);
    void *ctx;
};

/* Creates a replica that the caller owns; *out is NULL on error. Copies cfg. The replica starts out
 * of service, without members or a master secret. BAD_CONFIG, NOMEM. */
RC replica_init(struct replica **out, const struct replica_cfg *cfg);
/* Frees *replica and sets it to NULL. Accepts NULL. */
void replica_close(struct replica **replica);

/* ---- Input from the node ---- */

/* The time of a call, and a random number for jitter. mono_ms must never decrease between calls, or
 * a member would seem silent for ever. */
struct replica_now {
    uint64_t mono_ms;
    uint64_t unix_ms;
    uint32_t random;
};

struct replica_member {
    struct wallet wallet;
    const char *url; /* Borrowed. Compared byte by byte, so the caller normalizes it. */
    /* Among entries with one URL the greatest id counts. 0 in self: this node is not listed. */
    uint64_t instance_id;
};

/* Sets this node's wallet until the first list of members arrives. Call it before the master secret
 * is handed out: the founder names itself as the first voter. */
void replica_set_wallet(struct replica *r, const struct wallet *wallet);
/* Sets the members, which may include self. Call it after each read of the registry, even if
 * nothing has changed (members_age_max_ms). If this node is no longer listed, or a later instance
 * has its URL, it leaves service until it is listed again and has pulled a read quorum. Entries
 * with self's URL are ignored. A member with an unchanged wallet and URL keeps its state. TOO_BIG
 * (over REPLICA_MEMBER_COUNT_MAX) and NOMEM change nothing. */
RC replica_set_members(struct replica *r, const struct replica_member *self,
                       const struct replica_member *members, size_t count,
                       const struct replica_now *now);
/* Sets the number of other listed members, if that exceeds the number that was passed to
 * replica_set_members. Quorums among listed members count them all. Call it after
 * replica_set_members. */
void replica_set_listed(struct replica *r, size_t other_count);
/* Records that some listed members have not been read yet. Call it after each such
 * replica_set_members. */
void replica_note_unread(struct replica *r);
/* Writes the voters' wallets and returns their number. A partial list must include these members if
 * the registry lists them, even silent ones: a missing voter counts as stopped on chain. */
size_t replica_voter_wallets(const struct replica *r, struct wallet out[static VOTER_COUNT_MAX]);
/* Sets the master secret's hash. Only nodes with the same hash exchange data. A different hash
 * resets the replica; the caller has emptied the store and given it a new writer. is_new: this node
 * has just generated the secret for the cluster, so no data exists anywhere. */
void replica_set_secret(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
                        bool is_new);
/* Call it after replica_set_secret if the store holds the data from when that secret was last in
 * use. was_away: that was longer ago than the tombstone retention, so the members may have moved on
 * (R5). */
void replica_note_former_data(struct replica *r, bool was_away);
/* Records the state of the member that has handed over the master secret `root`, or its newest generation.
 * Under that secret this node then has the giver's voter set and hold, and waits for a read quorum at least
 * as long as the giver would. With approval on, call it only for a gift that approval_roll_take_gift has
 * returned. Does nothing once the node has that secret's data. */
void replica_note_giver(struct replica *r, const uint8_t root[static REPLICA_HASH_BYTES],
                        const struct replica_state *giver, const struct replica_now *now);
/* Call it before the secret is sent to another member, which may use it as soon as its hash is on
 * chain. Only the first call has an effect. */
void replica_note_shared(struct replica *r, const struct replica_now *now);
/* Sets the newest block that this node has seen, and its timestamp. Ignores a lower block. */
void replica_set_head(struct replica *r, uint64_t head_block, uint64_t head_unix_ms);

/* ---- After a recovery (docs/operators/recovery.md) ---- */

#define REPLICA_HOLD_BYTES 16
/* Starts a hold: the secret with that hash was recovered without its data. This node, and any node
 * that gets the secret from it, serves no data until a restore. The random id names the recovery.
 * Call it before the secret is used or handed out. */
void replica_set_hold(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
                      const uint8_t id[static REPLICA_HOLD_BYTES]);
/* The id prefix of a takeover (docs/platform/takeover.md). The data is not lost: the Python and
 * Rust nodes still have it. */
#define REPLICA_HOLD_TAKEOVER "takeover"
static inline bool replica_hold_is_takeover(const uint8_t id[static REPLICA_HOLD_BYTES]) {
    return span_has_prefix((struct span){ id, REPLICA_HOLD_BYTES },
                           SPAN_LIT(REPLICA_HOLD_TAKEOVER));
}
/* The id prefix of a node that has the secret, but has never received a member's complete data. */
#define REPLICA_HOLD_SNAPSHOT "snapshot"
static inline bool replica_hold_is_snapshot(const uint8_t id[static REPLICA_HOLD_BYTES]) {
    return span_has_prefix((struct span){ id, REPLICA_HOLD_BYTES },
                           SPAN_LIT(REPLICA_HOLD_SNAPSHOT));
}
/* Call it before using a secret that has been rotated. Old nodes cannot rotate, so its cluster has none left,
 * and its generation 0 may have leaked. If the secret came with a takeover, the node waits for a member's data
 * instead. */
void replica_refuse_takeover(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES]);
/* Returns true if the node awaits a restore for the secret in use. Fills id with the hold's id, or
 * with zeros. */
bool replica_is_held(const struct replica *r, uint8_t id[static REPLICA_HOLD_BYTES]);
/* Ends the hold and returns true, if there is one and adoption_ends_wait accepts the claim. The other
 * members learn of it with their next pull. Except after a takeover, a node without a voter set
 * founds one, so that the lost nodes do not count. */
bool replica_end_hold(struct replica *r, const struct adoption_data *claim);

/* ---- Messages ---- */

struct replica_state {
    uint8_t incarnation[STORE_WRITER_BYTES];
    uint8_t secret_hash[REPLICA_HASH_BYTES]; /* All zero: none. */
    uint64_t head_block;
    uint64_t head_unix_ms; /* That block's timestamp; 0: not reported. */
    uint64_t unix_ms;
    /* In a page: the sender has fully pulled all members that it waits for since this time. */
    uint64_t pulled_unix_ms;
    bool in_service;
    /* A node that gets the secret from the sender waits this long for a read quorum. */
    uint32_t start_wait_ms;
    struct voter_set voter_set;
    bool tells_hold;                  /* In a message: the sender's release has holds. */
    uint8_t hold[REPLICA_HOLD_BYTES]; /* All zero: the sender serves data. */
    struct adoption_cluster cluster;  /* What the sender was built for. */
    /* Of the sender's newest generation in use. All zero: not reported. */
    uint8_t generation_hash[REPLICA_HASH_BYTES];
};

/* Fills *out with this node's state, which every request and response carries. */
void replica_own_state(const struct replica *r, const struct store *s,
                       const struct replica_now *now, struct replica_state *out);

/* The same for the response that hands out the master secret with that hash. It has that secret's
 * voter set, even if this node does not use the secret yet. */
void replica_giver_state(const struct replica *r, const struct store *s,
                         const uint8_t hash[static REPLICA_HASH_BYTES],
                         const struct replica_now *now, struct replica_state *out);

/* An incarnation of a member that a node has heard of and does not know to be dead. */
struct replica_heard {
    struct wallet wallet;
    uint8_t incarnation[STORE_WRITER_BYTES];
};
/* Writes at most heard_count_max incarnations and returns their number; REPLICA_HEARD_COUNT_MAX
 * always suffices. Every request and page carries this list, copied after its version vector.
 * Without it, a node could count a delayed acknowledgement of a dead incarnation together with that
 * of a node that already knows the successor. */
size_t replica_heard_copy(const struct replica *r, struct replica_heard *out,
                          size_t heard_count_max);

struct replica_request {
    struct replica_state state;
    uint8_t responder_incarnation[STORE_WRITER_BYTES]; /* All zero: none is known. */
    uint64_t since;
    bool follow; /* Ignore `since`, and continue after the last page read for this requester. */
    struct store_known known;
    uint32_t bytes_max;
    uint32_t wait_ms;
    const struct replica_heard *heard; /* Set by the carrier (replica_heard_copy). */
    size_t heard_count;
};

/* A page without its records. */
struct replica_page {
    struct replica_state state;
    uint8_t requester_incarnation[STORE_WRITER_BYTES];
    uint64_t from;
    uint64_t next;
    bool more;
    bool reset;
    struct store_known known;
    struct store_known floor;
    uint64_t floor_rise_count; /* Of the sender's store when floor was copied. Not transmitted. */
    uint64_t last;
    bool newcomer;
    const struct replica_heard *heard; /* As in the request. */
    size_t heard_count;
};

/* ---- The pulling side ---- */

enum replica_todo_kind {
    REPLICA_IDLE, /* Nothing is due before at_ms. */
    /* Send a pull request to wallet. Ends with replica_merge or replica_pull_failed. */
    REPLICA_PULL,
    /* Request digests from wallet. Ends with replica_digest_end or replica_digest_failed. */
    REPLICA_DIGEST,
};
struct replica_todo {
    enum replica_todo_kind kind;
    uint64_t at_ms;        /* IDLE: monotonic. Any call to the replica may change it. */
    struct wallet wallet;  /* Of the member. */
    uint32_t ticket;       /* Identifies the task in later calls. */
    uint64_t after_app_id; /* DIGEST: request the applications with a greater id. */
    /* The ticket of a long poll that this pull replaces, and that the caller may cancel. 0:
     * none. */
    uint32_t ended;
};
/* Fills *out with the next task. Call it until it returns REPLICA_IDLE. Each member has at most one
 * current task. */
void replica_next(struct replica *r, const struct store *s, const struct replica_now *now,
                  struct replica_todo *out);
/* Fills the request of a PULL; call it right before sending. The version vector is written to
 * entries, which needs store_known_count elements. NOT_FOUND if the task has ended; TOO_BIG. */
struct replica_ask {
    uint32_t ticket; /* The PULL's. */
    struct store_known_entry *entries;
    size_t entry_count_max;
};
RC replica_pull_request(struct replica *r, const struct store *s, const struct replica_ask *ask,
                        const struct replica_now *now, struct replica_request *out);

/* A received page, and the ticket of the PULL that requested it. */
struct replica_arrival {
    uint32_t ticket;
    const struct replica_page *page;
};

/* What to do with a page's records. */
enum replica_verdict {
    REPLICA_TAKE, /* Merge them: replica_merge. */
    /* Discard the page: it is stale, malformed or from another incarnation, or it could resurrect a
     * deleted key. The pull has ended. */
    REPLICA_DROP,
    /* The store must be emptied. The caller leaves service and calls replica_begin_again. The pull
     * has ended. */
    REPLICA_RESET,
};
/* Checks a page on arrival. Unless the result is REPLICA_TAKE, *why has the reason. */
enum replica_verdict replica_page_begin(struct replica *r, const struct store *s,
                                        const struct replica_arrival *arrival,
                                        const struct replica_now *now, struct status *why);

/* The most pipelined pulls from one member, in addition to the current pull. The next page then
 * arrives while a page is merged, and the member need not wait for the next request. */
#define REPLICA_AHEAD_COUNT_MAX 3
/* Pipelines pulls. Call it after REPLICA_TAKE and before the merge, until it returns false and *out
 * is IDLE. If it returns true, *out is a PULL to send at once (replica_pull_request), on the same
 * connection as the previous pulls. A pipelined pull becomes current when its predecessor succeeds.
 * If a pull fails, all pulls after it end too. A page that is begun before its predecessor has
 * ended is dropped. */
bool replica_ahead(struct replica *r, const struct replica_arrival *arrival,
                   const struct replica_now *now, struct replica_todo *out);

/* A record of a page. */
struct replica_record {
    struct store_remote remote;
    /* It does not decrypt under its application's key and its name, and is refused. */
    bool is_forged;
};
/* Some of the page's records. */
struct replica_records {
    struct replica_record *at;
    size_t count;
};
/* The state of a page's merge. The merge runs in sections, each under the lock. */
struct replica_merging {
    struct replica_arrival arrival;
    struct replica_record *records; /* Borrowed. */
    size_t count;
    size_t step_max;     /* Records per section; 0 or too many: REPLICA_MERGE_STEP. */
    size_t merged_count; /* So far. */
    /* The remaining records are skipped: garbage collection has passed the page's version vector,
     * or the member is gone. */
    bool is_stopped;
};
#define REPLICA_MERGE_BYTES ((size_t)64 * 1024)
/* Merges the page's next records. Returns true while records remain, and false when the pull has
 * ended. Then the cursor has advanced, and after the last page of a pass the horizon and the
 * version vector are joined. If a record was refused, it is counted, and neither cursor nor vector
 * moves past this page. */
bool replica_merge(struct replica *r, struct store *s, struct replica_merging *merging,
                   const struct replica_now *now);
/* Ends a pull that brought no page. is_starting: the member responded that it is not in service.
 * Copies the error message `reason`. */
void replica_pull_failed(struct replica *r, uint32_t ticket, bool is_starting, const char *reason,
                         const struct replica_now *now);
/* Call it after REPLICA_RESET. Empties the store and gives it the new incarnation `writer`, which
 * is random and not all zero. The node leaves service, and all cursors and acknowledgements start
 * over. A node that started less than silent_keep_ms ago keeps the records that no member can have
 * collected yet. Returns what it kept. */
struct store_kept replica_begin_again(struct replica *r, struct store *s,
                                      const uint8_t writer[static STORE_WRITER_BYTES],
                                      const struct replica_now *now);

/* ---- The serving side ---- */

enum replica_answer {
    REPLICA_ANSWER_PAGE, /* Read it (replica_read), and send it. */
    /* There is nothing to send. Call again after a change. Once wait_ms has passed, call with
     * is_over, which never waits. */
    REPLICA_ANSWER_WAIT,
    REPLICA_ANSWER_WAIT_SHORT, /* The same, but call again after REPLICA_RELAY_MS at the latest. */
    REPLICA_ANSWER_RESET,      /* Send page as it is. */
    /* Send page as it is. It is empty and makes the member pull again at once, with its current
     * version vector. */
    REPLICA_ANSWER_AGAIN,
    REPLICA_ANSWER_REFUSE /* why is set. */
};
/* Processes a member's request and decides the response. The first call for a request has is_again
 * false, and records the request's version vector as an acknowledgement. This node's vector and
 * horizon are copied to entries before the page is read. entries needs store_known_count plus
 * store_floor_count elements; otherwise the request is refused with RESOURCE_EXHAUSTED. */
struct replica_serve {
    const struct wallet *wallet;
    const struct replica_request *request;
    bool is_again;
    bool is_over;
    struct store_known_entry *entries;
    size_t entry_count_max;
};
struct replica_served {
    struct replica_page page;
    struct status why; /* Of REFUSE; else OK. */
};
enum replica_answer replica_serve(struct replica *r, const struct store *s,
                                  const struct replica_serve *serve, const struct replica_now *now,
                                  struct replica_served *out);

/* Under a stream of writes, members that a majority does not need get one page in this time. */
#define REPLICA_PACE_US 5000u
/* Notes that a request of the member has arrived. now_us is monotonic and not 0. */
void replica_pace_request(struct replica *r, const struct wallet *member, uint64_t now_us);
/* To be called when replica_serve has returned REPLICA_ANSWER_PAGE. Returns 0 if the page is to be sent
 * now, as it always is without may_wait. Otherwise returns when to serve the request again. */
uint64_t replica_pace_page(struct replica *r, const struct wallet *member, bool may_wait,
                           uint64_t now_us);

/* The state of a page that is being read. Reading runs in sections, each under the lock. Between
 * them the node may write, merge and collect. */
struct replica_reading {
    struct replica_page page;        /* From replica_serve. Send it once is_ended. */
    const struct wallet *member;     /* The requester. Borrowed. */
    const struct store_known *known; /* The request's version vector. Borrowed. */
    size_t bytes_max; /* Counts each record's key, ciphertext and STORE_RECORD_BYTES. */
    size_t count_max; /* Of records; at least 1. */
    size_t bytes;     /* Read so far, like count. */
    size_t count;
    bool is_ended;
};
#define REPLICA_SECTION_BYTES ((size_t)64 * 1024)
#define REPLICA_SECTION_COUNT 64u
struct replica_section {
    struct store_record *records; /* Has count_max elements, at most REPLICA_SECTION_COUNT. */
    size_t count_max;
    size_t count; /* Records read. They are borrowed until the store next changes. */
};
/* Reads the page's next section, and remembers its end for a pipelined request. At the end of the
 * log, the page is the last of the pass only if the horizon has not risen since it was copied.
 * Otherwise the member would learn neither of the collected tombstones nor of the horizon that
 * covers them, so `more` is set and the member pulls again. AGAIN: the store was emptied since the
 * page was begun. Discard the page and respond with UNAVAILABLE. */
RC replica_read(struct replica *r, struct store *s, struct replica_reading *reading,
                struct replica_section *section);

/* ---- Queries ---- */

/* Returns the number of other members that have acknowledged the write. */
uint32_t replica_acks(const struct replica *r, const struct store_stamp *stamp);
/* Returns true if a write quorum has the write. Counts this node, which must still have it. */
bool replica_has_quorum(const struct replica *r, const struct store_stamp *stamp);
/* Returns true if every member that was heard recently has the write. This is for the time after
 * all nodes were lost, when there is no majority until the dead instances are stopped on chain. */
bool replica_living_have(const struct replica *r, const struct store_stamp *stamp);
/* Returns true if a majority of the voters responds. Otherwise no QUORUM write can succeed, and
 * *why has the reason and the remedy. */
bool replica_can_agree(const struct replica *r, struct status *why);
/* Returns true if the cluster has ever replaced a lost majority, and so may lack acknowledged writes. */
bool replica_has_lost_majority(const struct replica *r);
/* Returns a number that grows with each such replacement, and is equal on all nodes; 0 before the first. */
uint64_t replica_loss_number(const struct replica *r);
/* Returns unix_ms, unless this node was already cut off from a read quorum then. In that case it returns
 * when the node last had that quorum's data, or 0 for never. replica_collect keeps track of that. */
uint64_t replica_synced_unix_ms(const struct replica *r, uint64_t unix_ms);
/* Returns the acknowledgements that QUORUM needs without a voter set: W - 1, where W = N / 2 + 1
 * and N includes this node. */
uint32_t replica_acks_for_quorum(const struct replica *r);
/* Returns the number of other members. */
uint32_t replica_other_count(const struct replica *r);

/* Starts a proof of absence for a read that has found nothing. Call replica_next at once, which
 * pulls from the members again. Reads that arrive during those pulls share the next round. Returns
 * the moment for replica_prove_absence, which is never 0. */
uint64_t replica_ask_absence(struct replica *r);
/* Reports whether this node has every write that was acknowledged with QUORUM before the moment
 * (src/core/replica/PROOF.md, section 9). Once that is proven, the caller repeats the
 * read. */
struct replica_absence {
    bool is_proven;
    uint32_t asked_count;  /* Members that were fully pulled since the moment. */
    uint32_t needed_count; /* Members that the proof needs. */
};
void replica_prove_absence(const struct replica *r, uint64_t moment, struct replica_absence *out);

/* Returns true if the node may serve and acknowledge, because it has fully pulled enough members.
 * Otherwise *why has the reason. The node can enter service in replica_next, in
 * replica_set_members, and whenever a pull ends. */
bool replica_in_service(const struct replica *r, struct status *why);
/* Returns true if this node's newest block and clock are close to those of most members in service
 * that it heard recently, and it is a voter or has waited long enough to become one. Otherwise *why
 * has the reason. The message stays the same while the reason does, because each change is
 * logged. */
bool replica_is_level(const struct replica *r, const struct replica_now *now, struct status *why);
/* Returns true if every reachable member has acknowledged all of this node's writes. A node waits
 * for that before it shuts down. */
bool replica_is_drained(const struct replica *r, const struct store *s,
                        const struct replica_now *now);

/* Runs store_collect with the members' version vectors (R3), and then store_compact_known. */
void replica_collect(struct replica *r, struct store *s, size_t step_max,
                     const struct replica_now *now, struct store_collected *out);

/* ---- Digests ---- */

struct replica_digest {
    uint64_t app_id;
    struct store_digest digest;
};
/* Returns true if this node's digests may be compared. During and right after a pass, the store may
 * hold more than its version vector says. GetDigest then responds with UNAVAILABLE. */
bool replica_is_comparable(const struct replica *r, const struct store *s,
                           const struct replica_now *now);
/* The most namespaces that one replica_next compares. */
#define REPLICA_DIGEST_STEP 64u
/* A member's response to a DIGEST: its next digests, and its version vector at that time. */
struct replica_digests {
    uint32_t ticket;
    struct replica_state state;
    struct store_known known;
    const struct replica_digest *at; /* Sorted by app id; all above the todo's after_app_id. */
    size_t count;                    /* At most REPLICA_DIGEST_APP_COUNT_MAX. */
    bool more;                       /* More digests follow. */
};
/* Ends a DIGEST, and copies theirs. Once this node's version vector covers the member's,
 * replica_next compares the digests with what this node held at the member's vector, so neither
 * node has to pause its writes. If that state cannot be reconstructed, the digests are requested
 * again later. A difference makes the next pull a repair, from position 0 with an empty vector. A
 * difference that survives the repair raises an alarm. */
void replica_digest_end(struct replica *r, const struct replica_digests *theirs,
                        const struct replica_now *now);
/* Ends a DIGEST that brought no response. */
void replica_digest_failed(struct replica *r, uint32_t ticket, const struct replica_now *now);

/* ---- Statistics ---- */

struct replica_stats {
    uint64_t pull_ok_count;
    uint64_t pull_failed_count;
    uint64_t dropped_page_count;
    uint64_t reset_count;       /* Resets of this node. */
    uint64_t reset_given_count; /* RESET responses to members. */
    uint64_t record_count;      /* Merged. applied_count has those that changed the store. */
    uint64_t applied_count;
    uint64_t byte_count;   /* Bytes of keys and ciphertexts received. */
    uint64_t forged_count; /* In addition to the store's own refusals. */
    uint64_t digest_ok_count;
    uint64_t digest_mismatch_count;
    uint64_t repair_count;
    uint64_t restored_count;         /* Lost records that a repair brought back. */
    uint64_t digest_alarm_count;     /* A difference survived its repair. */
    uint64_t durability_reset_count; /* Starts without a read quorum, and lost voter sets. */
    uint64_t newcomer_count;         /* Members admitted as newcomers. */
    uint32_t voter_count;            /* 0: there is no voter set. */
    uint32_t other_count;            /* Other members that count for QUORUM. */
    uint32_t reachable_count;        /* Those of them whose last pull succeeded. */
};
/* Fills *out. The counters start with the process. */
void replica_stats(const struct replica *r, struct replica_stats *out);

/* One member, for /status. */
struct replica_view {
    struct wallet wallet;
    const char *url; /* Borrowed until the members change. */
    bool is_away;    /* It was silent for silent_keep_ms, and is treated as unlisted. */
    bool reachable;  /* Its last pull succeeded, at most two intervals ago. */
    bool in_service; /* As the member reports. */
    uint64_t position;
    uint64_t lag_count; /* Log positions not pulled yet. */
    uint64_t lag_ms;    /* How long the lag has lasted; 0 without a lag. */
    uint64_t heard_ms;  /* Monotonic time of its last response; 0: never. */
    /* One of its records is refused permanently, or the digests differ after a repair. */
    bool has_alarm;
    /* The last error message; empty after a success. Borrowed until the next call. */
    const char *error;
};
/* Fills *out for the member with that index. Returns false if there is none. */
bool replica_view(const struct replica *r, size_t idx, const struct replica_now *now,
                  struct replica_view *out);

/* ASSERTs every invariant. For tests and the simulator. */
void replica_check(const struct replica *r, const struct store *s);

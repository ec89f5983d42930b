/* SPDX-License-Identifier: Apache-2.0 */
/* How one node's replica follows those of the other members: whom to pull from and from where, which
 * pages may be merged, what each member has acknowledged, what may be collected, and when a starting
 * node has enough to serve. docs/reference/replication.md has the rules, docs/reference/replication-proof.md the proof.
 * Pure: no I/O, no clock, no randomness; the node and the simulator carry the messages.
 *
 * It works on a store that the caller lends to each call. Whoever has several threads guards the
 * two with one lock. No section is long: pages are merged and read in steps.
 *
 * Messages are in plain structs; proto/novakms/v1/peer.proto says what their fields mean. What an
 * incoming struct points to is lent for the call; its sizes are checked here, its values too.
 *
 * A member is one instanceUrl of the registry: several entries with one URL (a node that restarted
 * with a new wallet) count once, the latest registered. */
#pragma once

#include "base/status.h"
#include "base/wallet.h"
#include "store/store.h"
#include "voters/voter_set.h"

struct replica; /* Opaque. */
struct replica_state;

#define REPLICA_MEMBER_COUNT_MAX 256u
#define REPLICA_HASH_BYTES 32
#define REPLICA_WAIT_MS_MAX 60000u
/* Records that one replica_merge takes at most: a section under the lock stays short. */
#define REPLICA_MERGE_STEP 64u
/* Entries of a vector that a message may carry. */
#define REPLICA_KNOWN_COUNT_MAX 16384u
/* How long what came through others waits in a long poll: most of it, the member gets from its
 * writer meanwhile. */
#define REPLICA_RELAY_MS 200u
#define REPLICA_HEARD_COUNT_MAX (5u * REPLICA_MEMBER_COUNT_MAX)
/* Room for why the last pull from a member has failed. */
#define REPLICA_ERROR_BYTES 257
#define REPLICA_DIGEST_APP_COUNT_MAX 1024u
#define REPLICA_START_WAIT_MS_MAX 3600000u

struct replica_cfg {
    uint32_t interval_ms;    /* DATA_SYNC_INTERVAL_SECONDS: from each member at least this often. */
    uint32_t wait_ms;        /* Of a long poll; at most REPLICA_WAIT_MS_MAX. */
    uint32_t page_bytes_max; /* Asked of others, and given at most. */
    uint32_t backoff_min_ms; /* After a failed pull; doubles, half of it random, */
    uint32_t backoff_max_ms; /* up to this. */
    uint32_t settle_ms;      /* members_age_max_ms plus the longest pull: how long ago a member must
                               * have shown the vector that collection uses (R3). */
    uint32_t start_wait_ms;  /* How long a starting node insists on enough members; at most
                              * REPLICA_START_WAIT_MS_MAX. */
    uint32_t clock_skew_ms;
    uint32_t head_lag_max;     /* Blocks behind most others at which the node does not serve. */
    uint64_t compact_after_ms; /* store_compact_known for what is older: tombstone_retention_ms plus
                                * the skew. 0: never. */
    uint32_t voter_silence_ms; /* After which a member does not count for QUORUM any more, if a
                               * majority agrees. 0: there is no council, and those count whom the
                               * registry lists. */
    uint32_t leave_ms;       /* In which a member that lives sees that the registry does not list it
                                * any more, and leaves service. */
    uint64_t silent_keep_ms; /* What is deleted waits so long for a member that is silent, if a
                                  * council can agree. 0: always. */
    uint32_t members_age_max_ms; /* Nothing is collected while replica_set_members was called last
                                  * longer ago: whoever came back meanwhile counts (R3). 0: no
                                  * limit, for members that never change. */
};

/* Gives *out, NULL on error. Copies cfg. It starts without members, without a master secret and out
 * of service. BAD_CONFIG, NOMEM. */
RC replica_init(struct replica **out, const struct replica_cfg *cfg);
/* Takes *replica: frees, sets NULL. Accepts a closed one. */
void replica_close(struct replica **replica);

/* ---- What the node tells it ---- */

/* The time of a call, and a random number that spreads retries. mono_ms is never less than in a call
 * before: who was heard later than now would seem silent for ever. */
struct replica_now {
    uint64_t mono_ms;
    uint64_t unix_ms;
    uint32_t random;
};

struct replica_member {
    struct wallet wallet;
    const char *url;      /* Lent. Compared as it is: the caller normalises. */
    uint64_t instance_id; /* Of several with one URL the greatest counts. 0 in self: not listed. */
};

/* This node's wallet, until the first list tells it. To be told before the master secret is given away:
 * its maker names its own seat with it. */
void replica_set_wallet(struct replica *r, const struct wallet *wallet);
/* The members as the registry has them, self among them or not; to be told after each read, also of
 * the same ones (members_age_max_ms). A node that was listed and is not any more, or whose URL a later
 * one has, leaves service, until it is listed again and has pulled from enough members. Members with
 * self's URL are left out, however registered. State of a member that stays (wallet and URL) is kept.
 * TOO_BIG over REPLICA_MEMBER_COUNT_MAX, NOMEM: nothing changed. */
RC replica_set_members(struct replica *r, const struct replica_member *self,
                       const struct replica_member *members, size_t count,
                       const struct replica_now *now);
/* How many others the registry lists in all, when they are more than were given: QUORUM and a start
 * count these too. To be told after replica_set_members. */
void replica_set_listed(struct replica *r, size_t other_count);
/* Some that the registry lists are not read yet. To be told after replica_set_members, each time. */
void replica_note_unread(struct replica *r);
/* Who must be among those that are given then, if the registry lists them, however silent: a seat whose owner
 * is missing counts as one that was stopped on chain. Gives how many. */
size_t replica_voter_wallets(const struct replica *r, struct wallet out[static VOTER_COUNT_MAX]);
/* The master secret's hash; data flows only between equal ones. Another one than before starts all
 * over: the caller has emptied the store and given it a new writer. is_new: this node generated the
 * secret for this cluster just now, so that there is no data anywhere to wait for. */
void replica_set_secret(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
                        bool is_new);
/* After replica_set_secret: the store is not empty, but as it was when that secret was last in use. was_away:
 * that is longer ago than deletes are remembered, so the members may have gone on without this node (R5). */
void replica_note_former_data(struct replica *r, bool was_away);
/* A member has given the secret: when that is set, those count that count there, and this node does not
 * start without enough members before it would there. A node that comes into service cut off from them
 * all must not take itself for one of the cluster's first. */
void replica_note_giver(struct replica *r, const struct replica_state *giver,
                        const struct replica_now *now);
/* The secret is about to be given to another member, which may use it as soon as its hash is on chain:
 * before it leaves. Only the first time counts. */
void replica_note_shared(struct replica *r, const struct replica_now *now);
/* The newest block this node has seen. */
void replica_set_head(struct replica *r, uint64_t head_block);

/* ---- After a recovery (docs/operators/recovery.md) ---- */

#define REPLICA_HOLD_BYTES 16
/* The secret with that hash came back, and the data of before did not: nobody who gets it from this node
 * serves data, until there is some. id, random, names the recovery. Before the secret can leave this node
 * or be used here; and for who gets it from a member that holds data back, with that one's id. */
void replica_set_hold(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
                      const uint8_t id[static REPLICA_HOLD_BYTES]);
/* So begin the ids of a takeover (docs/operators/takeover.md): the data is with earlier nodes yet, not lost. */
#define REPLICA_HOLD_TAKEOVER "takeover"
static inline bool replica_hold_is_takeover(const uint8_t id[static REPLICA_HOLD_BYTES]) {
    return span_has_prefix((struct span){ id, REPLICA_HOLD_BYTES },
                           SPAN_LIT(REPLICA_HOLD_TAKEOVER));
}
/* So begin the ids of a node that has the secret, but has never received a member's complete data. */
#define REPLICA_HOLD_SNAPSHOT "snapshot"
static inline bool replica_hold_is_snapshot(const uint8_t id[static REPLICA_HOLD_BYTES]) {
    return span_has_prefix((struct span){ id, REPLICA_HOLD_BYTES },
                           SPAN_LIT(REPLICA_HOLD_SNAPSHOT));
}
/* Whether data is held back: there is a hold for the secret in use. Fills id, with zeros if not. */
bool replica_is_held(const struct replica *r, uint8_t id[static REPLICA_HOLD_BYTES]);
/* The data is here, or its owner has said that there is none. The others hear of it with their next pull. If
 * this node knows no council it begins one, so that those who are gone do not count; not after a takeover. */
void replica_end_hold(struct replica *r);

/* ---- Messages ---- */

struct replica_state {
    uint8_t incarnation[STORE_WRITER_BYTES];
    uint8_t secret_hash[REPLICA_HASH_BYTES]; /* All zero: none. */
    uint64_t head_block;
    uint64_t unix_ms;
    uint64_t pulled_unix_ms; /* Of a page: all whom its sender waits for were pulled since. */
    bool in_service;
    uint32_t
        start_wait_ms; /* Whoever gets the secret from here insists so long on enough members. */
    struct voter_set voter_set;
    bool tells_hold;                  /* Of a message: its sender knows of recoveries. */
    uint8_t hold[REPLICA_HOLD_BYTES]; /* All zero: it serves data. */
};

/* What this node says of itself in every request and answer. */
void replica_own_state(const struct replica *r, const struct store *s,
                       const struct replica_now *now, struct replica_state *out);

/* The same in the answer that gives away the master secret with that hash: who counts there, also when
 * this node does not use that secret yet. */
void replica_giver_state(const struct replica *r, const struct store *s,
                         const uint8_t hash[static REPLICA_HASH_BYTES],
                         const struct replica_now *now, struct replica_state *out);

/* An incarnation of a member that somebody has heard of and does not know to be over. */
struct replica_heard {
    struct wallet wallet;
    uint8_t incarnation[STORE_WRITER_BYTES];
};
/* Writes what this node has heard of (room for heard_count_max; REPLICA_HEARD_COUNT_MAX is enough)
 * and returns how many. Every request and every page carries it, copied after the vector they
 * carry: without it a member's late acknowledgement, of a boot that is over, could be counted by a
 * node that has not heard of the next one, beside that of a node that has. */
size_t replica_heard_copy(const struct replica *r, struct replica_heard *out,
                          size_t heard_count_max);

struct replica_request {
    struct replica_state state;
    uint8_t responder_incarnation[STORE_WRITER_BYTES]; /* All zero: none is known. */
    uint64_t since;
    bool follow; /* From the end of the page that was read last for this requester, not since. */
    struct store_known known;
    uint32_t bytes_max;
    uint32_t wait_ms;
    const struct replica_heard *heard; /* Set by the carrier (replica_heard_copy). */
    size_t heard_count;
};

/* A page but for its records. */
struct replica_page {
    struct replica_state state;
    uint8_t requester_incarnation[STORE_WRITER_BYTES];
    uint64_t from;
    uint64_t next;
    bool more;
    bool reset;
    struct store_known known;
    struct store_known floor;
    uint64_t floor_rise_count; /* Of its sender's store when floor was copied; it is not sent. */
    uint64_t last;
    bool newcomer;
    const struct replica_heard *heard; /* As in the request. */
    size_t heard_count;
};

/* ---- The pulling side ---- */

enum replica_todo_kind {
    REPLICA_IDLE, /* Nothing before at_ms. */
    REPLICA_PULL, /* Send its request to wallet; it ends with replica_merge or replica_pull_failed. */
    REPLICA_DIGEST, /* Ask wallet for digests; it ends with replica_digest_end or _failed. */
};
struct replica_todo {
    enum replica_todo_kind kind;
    uint64_t at_ms;        /* IDLE: monotonic. Anything said to the replica may move it. */
    struct wallet wallet;  /* Of the member. */
    uint32_t ticket;       /* To be given back at the end. */
    uint64_t after_app_id; /* Of a DIGEST: for those of namespaces with a greater id. */
    uint32_t ended; /* The ticket of a pull that this one takes the place of: it waits there for
                           * news, and may be cancelled. 0: of none. */
};
/* What to do next; call it until it gives REPLICA_IDLE. At most one task for each member is under
 * way. */
void replica_next(struct replica *r, const struct store *s, const struct replica_now *now,
                  struct replica_todo *out);
/* Fills the request of a PULL: right before it is sent. known is written to entries (room for
 * store_known_count). NOT_FOUND when the ticket has ended; TOO_BIG. */
struct replica_ask {
    uint32_t ticket; /* The PULL's. */
    struct store_known_entry *entries;
    size_t entry_count_max;
};
RC replica_pull_request(struct replica *r, const struct store *s, const struct replica_ask *ask,
                        const struct replica_now *now, struct replica_request *out);

/* A page that came, and the ticket of the PULL that it answers. */
struct replica_arrival {
    uint32_t ticket;
    const struct replica_page *page;
};

/* What to do with an answer's records. */
enum replica_verdict {
    REPLICA_TAKE, /* Merge them: replica_merge. */
    REPLICA_DROP, /* It is void: old, of another incarnation, malformed, or it could bring back what
                    * was collected. The pull has ended; `why` says it. */
    REPLICA_RESET, /* The store must be emptied: the caller takes itself out of service, calls
                    * replica_begin_again, and goes on. The pull has ended. */
};
/* Judges a page when it arrives. *why says why it is not taken. */
enum replica_verdict replica_page_begin(struct replica *r, const struct store *s,
                                        const struct replica_arrival *arrival,
                                        const struct replica_now *now, struct status *why);

/* Pulls of one member that are asked ahead of the one whose turn it is. While a page is merged, the
 * next comes in, and the member need not wait for a request when it has sent that. */
#define REPLICA_AHEAD_COUNT_MAX 3
/* After REPLICA_TAKE of a page with more, and before it is merged: whether a page behind it is to
 * be asked for now, so that the member reads it meanwhile. Then *out is that PULL, to be sent at
 * once (replica_pull_request), on the connection of those before it; call it until it says no, with
 * *out IDLE. The first is under way when this page has ended well, the second when that has, and so
 * on. Otherwise it has ended too, with those behind it, and its answer is void, as one that is
 * begun before the page before it has ended. */
bool replica_ahead(struct replica *r, const struct replica_arrival *arrival,
                   const struct replica_now *now, struct replica_todo *out);

/* Why a record was refused, beyond the store's reasons. */
struct replica_record {
    struct store_remote remote;
    bool is_forged; /* It does not open under its app's key and name: refused. */
};
/* Some of the page's records. */
struct replica_records {
    struct replica_record *at;
    size_t count;
};
/* A page that was taken, while its records are merged: in sections, each under the lock. */
struct replica_merging {
    struct replica_arrival arrival;
    struct replica_record *records; /* Lent. */
    size_t count;
    size_t step_max;     /* Of one section; 0 or more than REPLICA_MERGE_STEP: as many. */
    size_t merged_count; /* So far. */
    bool is_stopped; /* The rest is not to be merged: the collector has gone past the page's vector,
                          * or the member is gone. */
};
#define REPLICA_MERGE_BYTES ((size_t)64 * 1024)
/* Merges the page's next records. Each refused one is counted, and neither the cursor nor the
 * vector will move past this page. True while some are left; false when the pull has ended: then
 * the cursor has moved, and after a last page floor and vector are joined; or both are where they
 * were, when a record was refused. */
bool replica_merge(struct replica *r, struct store *s, struct replica_merging *merging,
                   const struct replica_now *now);
/* The pull ended without a page. is_starting: the member answered that it is not in service. reason
 * is one sentence, copied. */
void replica_pull_failed(struct replica *r, uint32_t ticket, bool is_starting, const char *reason,
                         const struct replica_now *now);
/* After REPLICA_RESET: empties the store, which goes on as `writer` (random, not all zero). All
 * cursors and acknowledgements start again, out of service. A node that started less than
 * silent_keep_ms ago keeps the records that no member can have collected yet. Returns what it kept. */
struct store_kept replica_begin_again(struct replica *r, struct store *s,
                                      const uint8_t writer[static STORE_WRITER_BYTES],
                                      const struct replica_now *now);

/* ---- The answering side ---- */

enum replica_answer {
    REPLICA_ANSWER_PAGE, /* Read it (replica_read), and send it. */
    REPLICA_ANSWER_WAIT, /* There is nothing to tell: ask again at a change, or until wait_ms is
                           * over; then with is_over, which never waits. */
    REPLICA_ANSWER_WAIT_SHORT, /* The same, but ask again after REPLICA_RELAY_MS at the latest. */
    REPLICA_ANSWER_RESET,      /* Send page as it is. */
    REPLICA_ANSWER_AGAIN, /* The same: it is empty, and makes the member ask again at once, so that
                            * it gets only what it does not have by then. */
    REPLICA_ANSWER_REFUSE /* why is set. */
};
/* Takes in a member's request, once for each (is_again false): its vector is its acknowledgement.
 * Then decides the answer. known and floor are copied to entries (room for store_known_count plus
 * store_floor_count, else REFUSE RESOURCE_EXHAUSTED) before the page is read. */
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

/* A page while it is read: in sections, each under the lock, while the node writes, merges and
 * collects between them. */
struct replica_reading {
    struct replica_page page;        /* As replica_serve gave it; to be sent once is_ended. */
    const struct wallet *member;     /* For whom it is. Lent, as the next: */
    const struct store_known *known; /* what its request says that it knows. */
    size_t bytes_max;                /* Of keys, sealed bytes and STORE_RECORD_BYTES each; */
    size_t count_max;                /* of records. At least 1. */
    size_t bytes;                    /* So far, as the next two. */
    size_t count;
    bool is_ended;
};
#define REPLICA_SECTION_BYTES ((size_t)64 * 1024)
#define REPLICA_SECTION_COUNT 64u
struct replica_section {
    struct store_record *records; /* Room for count_max, REPLICA_SECTION_COUNT at most. */
    size_t count_max;
    size_t count; /* Those that it read: lent until the next call that changes s. */
};
/* Reads the page's next section, and notes where it ends for a request of the member that follows
 * it. At the log's end the page is the last one only if the floor has not risen since it was
 * copied: else what was collected meanwhile is on no page, and the floor that the member would join
 * does not tell of it. Then more is set, and the member asks again at once. AGAIN: the store was
 * emptied since the page was begun, which is void: the member hears UNAVAILABLE. */
RC replica_read(struct replica *r, struct store *s, struct replica_reading *reading,
                struct replica_section *section);

/* ---- What it knows ---- */

/* How many members beside this node have acknowledged the write. */
uint32_t replica_acks(const struct replica *r, const struct store_stamp *stamp);
/* Whether a majority of those that count has it, with this node, which still must. */
bool replica_has_quorum(const struct replica *r, const struct store_stamp *stamp);
/* Whether every member that was heard lately has it. After all have ended at once there is no majority
 * until the dead ones are stopped on chain. */
bool replica_living_have(const struct replica *r, const struct store_stamp *stamp);
/* Whether a majority of those that count is there. If not, no write can be acknowledged with
 * QUORUM: gives the reason, and what to do about it. */
bool replica_can_agree(const struct replica *r, struct status *why);
/* Where there is no council: how many acknowledgements make a QUORUM: W - 1, where W = N / 2 + 1
 * and N counts this node. */
uint32_t replica_acks_for_quorum(const struct replica *r);
/* Members beside this node. */
uint32_t replica_other_count(const struct replica *r);

/* A read has found nothing, and wants to know that nothing is missing: the members are asked anew,
 * by replica_next, which is to be called at once. Reads that come while they are asked share the
 * next time. Gives the moment, never 0. */
uint64_t replica_ask_absence(struct replica *r);
/* Of a moment: whether no write that was acknowledged with QUORUM before it can be missing here
 * (docs/reference/replication-proof.md, section 9). For a read that is made after this says so. */
struct replica_absence {
    bool is_proven;
    uint32_t asked_count;  /* Members that have told all they have since, */
    uint32_t needed_count; /* and as many must. */
};
void replica_prove_absence(const struct replica *r, uint64_t moment, struct replica_absence *out);

/* Whether the node may serve and acknowledge: it has pulled to the end from enough members. Gives
 * the reason, one sentence, when not. It becomes true in replica_next, replica_page_end or
 * replica_set_*; then in_service is what later messages say. */
bool replica_in_service(const struct replica *r, struct status *why);
/* Whether this node is level with its peers: its head and its clock are not far from those of most
 * members in service that it heard of lately, and it counts for QUORUM, or has waited for that.
 * Gives the reason when not: the same sentence for as long as it holds, because each change of it
 * is logged. */
bool replica_is_level(const struct replica *r, const struct replica_now *now, struct status *why);
/* Whether every member that was reached lately has acknowledged everything this node wrote: a
 * stopping node waits for it. */
bool replica_is_drained(const struct replica *r, const struct store *s,
                        const struct replica_now *now);

/* store_collect with the members' vectors by rule R3, and store_compact_known. */
void replica_collect(struct replica *r, struct store *s, size_t step_max,
                     const struct replica_now *now, struct store_collected *out);

/* ---- Digests ---- */

struct replica_digest {
    uint64_t app_id;
    struct store_digest digest;
};
/* Whether this node's digests may be compared: in the middle of a pass, and right after one, it may hold
 * more than its vector says. Otherwise GetDigest is answered UNAVAILABLE. */
bool replica_is_comparable(const struct replica *r, const struct store *s,
                           const struct replica_now *now);
/* Namespaces that one replica_next compares. */
#define REPLICA_DIGEST_STEP 64u
/* A member's answer to a DIGEST: the next of its digests, and what it knew when it made them. */
struct replica_digests {
    uint32_t ticket;
    struct replica_state state;
    struct store_known known;
    const struct replica_digest *at; /* By app id, growing, all behind the todo's after_app_id. */
    size_t count;                    /* At most REPLICA_DIGEST_APP_COUNT_MAX. */
    bool more;                       /* There are some behind them. */
};
/* The DIGEST has ended. Copies theirs; replica_next compares them, as soon as this node knows all that
 * the member knew then, with what it would hold if it knew no more. So neither has to stand still. When
 * that is not known, they are asked for again later. A difference makes the next pull from the member a
 * repair, from position 0 with an empty known; one that is still there after the repair is an alarm. */
void replica_digest_end(struct replica *r, const struct replica_digests *theirs,
                        const struct replica_now *now);
void replica_digest_failed(struct replica *r, uint32_t ticket, const struct replica_now *now);

/* ---- Figures ---- */

struct replica_stats {
    uint64_t pull_ok_count;
    uint64_t pull_failed_count;
    uint64_t dropped_page_count;
    uint64_t reset_count;       /* Of our own state. */
    uint64_t reset_given_count; /* To members. */
    uint64_t record_count;      /* Merged, and of these those that changed something. */
    uint64_t applied_count;
    uint64_t byte_count;   /* Keys and sealed bytes received. */
    uint64_t forged_count; /* Beside the store's own refusals. */
    uint64_t digest_ok_count;
    uint64_t digest_mismatch_count;
    uint64_t repair_count;
    uint64_t restored_count;         /* Records that were lost here and came back with a repair. */
    uint64_t digest_alarm_count;     /* A difference survived its repair. */
    uint64_t durability_reset_count; /* Served without having heard enough members. */
    uint64_t newcomer_count;         /* Members told that they never were in service. */
    uint32_t voter_count;            /* Of the council; 0: there is none. */
    uint32_t other_count;            /* Members beside this node that count for QUORUM, */
    uint32_t reachable_count;        /* and those of them whose last pull ended well. */
};
void replica_stats(const struct replica *r, struct replica_stats *out);

/* One member, for /status. */
struct replica_view {
    struct wallet wallet;
    const char *url; /* Lent until the members change. */
    bool is_away;    /* It was silent for silent_keep_ms: as if the registry did not list it. */
    bool reachable;  /* Its last pull, at most two intervals ago, ended well. */
    bool in_service; /* As it says. */
    uint64_t position;
    uint64_t lag_count; /* Log positions not pulled yet. */
    uint64_t lag_ms;    /* Since when there is a lag; 0 without one. */
    uint64_t heard_ms;  /* Monotonic time of its last answer; 0: never. */
    bool has_alarm;     /* A record of it is refused for good, or digests differ after a repair. */
    const char *error;  /* Last one, a sentence; empty after a success. Lent until the next call. */
};
/* False past the last one. */
bool replica_view(const struct replica *r, size_t idx, const struct replica_now *now,
                  struct replica_view *out);

/* ASSERTs every invariant. For tests and the simulator. */
void replica_check(const struct replica *r, const struct store *s);

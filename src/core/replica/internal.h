/* SPDX-License-Identifier: Apache-2.0 */
/* What the replica's files share. Internal to the room. */
#pragma once

#include <string.h>

#include "replica/replica.h"

/* ---- vector.c ---- */

/* A version vector that a member has shown. Shared by pointers, and never changed. */
struct vector {
    uint32_t use_count;
    uint64_t rest_hlc;
    size_t count;
    struct store_known_entry entries[]; /* By writer, growing; each once. */
};

/* Gives *out, in use once. INVALID: a writer is all zero or stands there twice. NOMEM. */
RC vector_init(struct vector **out, const struct store_known *known);
/* Ends one use and sets *v to NULL. Accepts NULL. */
void vector_close(struct vector **v);
/* Makes *to share v (or nothing, NULL) instead of what it had. */
void vector_share(struct vector **to, struct vector *v);
/* What v says of a writer. */
uint64_t vector_hlc(const struct vector *v, const uint8_t writer[static STORE_WRITER_BYTES]);
/* Whether v says at least as much as other of every writer. */
bool vector_covers(const struct vector *v, const struct vector *other);
struct store_known vector_known(const struct vector *v);
bool known_is_empty(const struct store_known *known);
/* Why a vector from outside cannot be true, one sentence; NULL when it can. */
const char *known_fault(const struct replica *r, const struct store *s,
                        const struct store_known *known, uint64_t now_unix_ms);

/* ---- replica.c, members.c ---- */

/* Incarnations of one member that were heard of, and not yet proven alive or dead. */
#define HEARD_COUNT_MAX 4
_Static_assert((HEARD_COUNT_MAX + 1) * REPLICA_MEMBER_COUNT_MAX == REPLICA_HEARD_COUNT_MAX,
               "with the present one, all fit into a message");
/* Proven dead ones whose late messages are recognised. More than these are only heard of again. */
#define RETIRED_COUNT_MAX 16

struct heard {
    uint8_t incarnation[STORE_WRITER_BYTES];
    uint64_t turn; /* When it was first heard of, by replica.turn. */
};

/* Where a member's boot stands (docs/reference/replication-proof.md, section 6). `present` answered a request of
 * ours: it was alive then, so every other one heard of before that request was sent is dead. What
 * merely called may be a late message of a dead one. */
struct incarnations {
    uint8_t present[STORE_WRITER_BYTES]; /* All zero: none. */
    uint64_t present_ms;                 /* When the request was sent that it answered last. */
    struct heard heard[HEARD_COUNT_MAX];
    uint32_t heard_count;
    uint8_t retired[RETIRED_COUNT_MAX][STORE_WRITER_BYTES];
    uint32_t retired_count; /* Ever; the last RETIRED_COUNT_MAX are kept. */
};

/* What a member has shown that it knows. */
struct shown {
    uint8_t by[STORE_WRITER_BYTES]; /* The incarnation that did. */
    struct vector *asked;           /* With its latest request. */
    struct vector *latest;          /* In service: its acknowledgement. */
    struct vector *candidate;
    struct vector *settled; /* Shown at least settle_ms ago. */
    uint64_t latest_ms;
    uint64_t candidate_ms;
};

/* What is under way with a member. */
struct task {
    enum replica_todo_kind kind; /* IDLE: nothing. */
    uint32_t ticket;
    uint64_t turn; /* When it began, by replica.turn. */
    uint64_t sent_ms;
    bool was_asked;  /* The request has been made. */
    bool can_wait;   /* It said that the member may wait for news. */
    bool is_anew;    /* It is made for a read that has found nothing. */
    bool is_merging; /* A page was begun. */
    bool is_void;    /* The rest of it must not be merged. */
    bool is_repair;
    bool is_beyond; /* It looks for what makes room, behind a page that had none here. */
    bool lacks_room;
    bool has_known; /* The request's vector was not empty. */
    uint8_t own[STORE_WRITER_BYTES];
    uint8_t theirs[STORE_WRITER_BYTES];
    uint64_t since;
    bool is_follow; /* It asks for what comes after the pull before it; since is not known yet. */
    uint32_t record_count;
    uint32_t applied_count;
    uint32_t refused_count;
    bool is_refused_for_good;
    enum store_refusal refusal; /* The last one; NONE: it was forged. */
};

/* Where the page ends that was read last for a member. */
struct given {
    uint8_t by[STORE_WRITER_BYTES]; /* Our incarnation then; all zero: none was read. */
    uint8_t to[STORE_WRITER_BYTES];
    uint64_t next;
};

/* What a boot of a member said last of the council that it knows. */
struct spoke {
    uint8_t by[STORE_WRITER_BYTES]; /* All zero: it knows of none at all. */
    uint64_t number;
    uint64_t pulled;
    uint64_t promised;
    struct voter wanted;
    uint64_t accepted;
    struct voter next;
    bool is_mixed;
    uint64_t unix_ms; /* Its clock when it said that last. */
};

/* Where this node is in a member's log. */
struct cursor {
    uint64_t since;
    uint64_t last;  /* The log's last position, as heard. */
    bool is_at_end; /* The last page had no more behind it. */
    uint64_t repair;
    bool looks_beyond; /* The next pull does; */
    uint64_t beyond;   /* up to here the log was read so. */
};

/* The last time that a member was pulled to the end. */
struct clean {
    uint64_t ms;                    /* When its last page was merged; */
    uint64_t unix_ms;               /* when that was asked for; 0: none came in boots.present. */
    uint64_t turn;                  /* The same by replica.turn, whatever boot it came from; */
    uint8_t by[STORE_WRITER_BYTES]; /* that one, */
    uint64_t voter_set;             /* and the council that it knew then. */
    uint64_t former;         /* The last council for which it then had all that counted before. */
    uint64_t pulled_unix_ms; /* As its last page said; 0: it did not. */
};

/* What became of the last pull from a member. */
enum reach {
    REACH_NONE,     /* There was none, or its page was of no use. */
    REACH_ANSWERS,  /* It ended well, or with a RESET. */
    REACH_STARTING, /* The member said that it is not in service. */
    REACH_SILENT,   /* No page came. */
};

enum repair { REPAIR_NONE, REPAIR_WANTED, REPAIR_UNDER_WAY, REPAIR_DONE };

/* A member that left. It may come back with what it wrote meanwhile. */
struct departed {
    bool is_set;
    struct wallet wallet;
    uint8_t incarnation[STORE_WRITER_BYTES]; /* That answered last. All zero: it never did. */
    uint8_t first[STORE_WRITER_BYTES];       /* Then this one came back, knowing something. */
    uint64_t all_unix_ms;                    /* Up to there, all that it stamped was here. */
    uint64_t left_ms;     /* When this node saw that it had left, or took it for away. */
    uint64_t unlisted_ms; /* When the registry did not list it any more; 0: it does. */
};

/* A difference that may come from writes under way: it counts when it is the same after these. */
struct suspect {
    uint64_t app_id;
    struct store_digest gap; /* Between the two digests. */
    uint64_t last_hlc;       /* Of what was under way. */
};
#define SUSPECT_COUNT 4

/* Whose pass the other members wait for. */
struct lead {
    /* It told this node to begin again: until then at most, the others wait for its pass. 0: it
     * did not, or the pass has ended. */
    uint64_t first_until_ms;
    /* While this node is starting: when the member was asked for more than a first page, by
     * replica.turn; those asked later wait for its pass. 0: it was not, or the pass has ended. */
    uint64_t turn;
};

/* How far its digests were compared. */
struct compared {
    uint64_t next_at_ms;
    uint64_t after_app_id;                  /* Up to this app they are equal. */
    bool is_unsure;                         /* But for some that are not certain. */
    struct suspect suspects[SUSPECT_COUNT]; /* By app_id % SUSPECT_COUNT. */
    uint64_t repaired_ms;                   /* When the last repair from it ended. */
    bool has_alarm;
};

/* Its latest state, from a request or an answer. */
struct said {
    uint64_t ms;
    uint64_t unix_ms; /* Its clock then. */
    uint64_t head_block;
    int64_t clock_ahead_ms;
    bool in_service;
    uint64_t answered_ms; /* When it answered last, with a page or not; 0: never. */
};

/* The timing of the pages that a member is sent (pace.c). */
struct pace {
    uint64_t sent_us;       /* When the latest page was sent; 0: never. */
    uint64_t round_trip_us; /* The latest time from a page to the next request; 0: unknown. */
    bool is_in_flight;      /* No request has followed the latest page. */
    bool is_delayed;        /* A page is ready and waits. */
};

struct member {
    struct wallet wallet;
    char *url;
    uint64_t instance_id;
    struct incarnations incarnations;
    struct shown shown;
    struct task task;
    struct task ahead[REPLICA_AHEAD_COUNT_MAX]; /* The pulls behind task's, in their order. */
    size_t ahead_count;
    struct given given;       /* In the other direction: for a request that follows it. */
    struct departed returned; /* How it had left, until it has been pulled to the end. */
    uint64_t seen_ms;         /* When it called or answered last or, if never, was listed. */
    bool is_away;             /* It was silent for so long that it is taken for one that left. */
    bool knows_no_more;       /* This node was away, and then pulled it to the end. */

    struct cursor cursor; /* Into the log of boots.present. */
    enum repair repair;
    struct clean clean;
    uint64_t asked_turn; /* When the latest request was made. */
    struct spoke spoke;
    uint64_t since_unix_ms; /* What boots.present stamped and is not here is later; 0: unknown. */
    bool is_complete; /* In our incarnation, and since a member left last, boots.present was pulled
                       * to the end while in service. */

    uint8_t newcomer[STORE_WRITER_BYTES]; /* Its first incarnation that was given a page, while this
                                           * node knew that none had been in service. */
    bool has_admitted;                    /* is_complete, and it knew that of this node. */

    struct vector *partial; /* While this node knows nothing: what the member knew when it sent the
                             * first of these: */
    bool has_partial;       /* Records came from it that no vector joined since then covers. */

    struct lead lead;
    uint64_t next_at_ms;
    struct compared compared;
    uint32_t fail_count;
    enum reach reach;
    uint64_t ok_ms;  /* When the last pull ended well; 0: never. */
    uint64_t lag_ms; /* Since when there is a lag; 0: there is none. */
    uint64_t relay_at_ms;
    struct pace pace;
    bool has_record_alarm;
    char error[REPLICA_ERROR_BYTES];
    struct said said;
};

/* Up to where the vector may be shortened, for the sake of what is on its way through others. */
struct bound {
    bool is_set;
    uint64_t at_ms; /* When it was noted last. */
    uint64_t all_unix_ms;
};

struct comparison; /* digest.c */
struct lost;       /* lost.c */

/* Who counts with a master secret that this node has got ahead of its hash: at a birth several members may
 * make one, and it passes on what it knows of each. */
struct heir {
    uint8_t hash[REPLICA_HASH_BYTES]; /* All zero: none. */
    struct voter_set voter_set;       /* That of the member that gave the secret. */
};
#define HEIR_COUNT 8

/* Who counts, and how that changes (vote.c). */
struct vote {
    struct heir heirs[HEIR_COUNT];
    uint32_t heir_count; /* So far; the oldest makes room. */
    uint64_t settled; /* A majority of the council with that number has what counted before it. */
    uint64_t voter_set_ms; /* When this council was learnt. */
    uint64_t listed_ms; /* When the registry's list was read first after that, or last in part; 0:
                          * not yet. */
    uint64_t news_ms;   /* When there was news of the vote, or nothing to vote on. */
    uint64_t news_turn; /* Members that were asked before have not heard all of it. */
    uint64_t old_turn;  /* When the first release may have agreed last on what is not here; 0: */
    uint64_t old_ms;    /* all is. The same by the clock. */
    uint64_t lost_turn; /* When no majority of the council was left; 0: there is one. */
    uint64_t ballot;    /* Our own; 0: none. */
    uint32_t ballot_count; /* Of our own, for the present council. */
    uint64_t pulled; /* The seats that this boot has pulled to the end since it knows of them. */
    uint64_t epoch;  /* Counts the councils that this node has entered. */
    uint64_t loss_epoch; /* Of the last that was founded because its predecessor was lost. */
    /* By seat: when its handover to this council was complete, by replica.turn; 0: not yet. */
    uint64_t handed_turn[VOTER_COUNT_MAX];
    bool is_under_way;
    bool begins_anew; /* All that counted before a recovery is gone, and data is served again. */
    bool
        is_voter_void; /* This node was out of the registry, and nobody has said since that the council
                        * is the same. */
};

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

/* How long a start insists on enough members (start.c). */
struct start {
    bool is_set;
    uint64_t ms;               /* When it began. */
    uint32_t heard_wait_ms;    /* Of who gave the secret: it counts so long, */
    uint64_t heard_wait_at_ms; /* from then on. */
};

struct replica {
    struct replica_cfg cfg;
    struct comparison *comparison; /* Under way, or NULL. */
    struct lost *lost;             /* What may have been; or NULL. */
    struct member *members;
    struct store_known *settled; /* Room for one of each member. */
    size_t settled_count;
    size_t count;
    size_t next_idx; /* Where replica_next looks first. */
    uint32_t last_ticket;
    uint64_t turn;      /* Counts what is sent and what is heard, to know which came first. */
    uint64_t left_turn; /* When a member left last. */
    struct wallet self;
    struct voter_set voter_set;
    struct vote vote;
    struct hold holds[HOLD_COUNT_MAX]; /* Oldest first. */
    size_t hold_count;
    enum source source;
    struct kept kept;
    uint64_t first_members_ms; /* When replica_set_members was first called. */
    bool has_been_unlisted;    /* Its entry in the registry was removed or replaced at some time. */
    uint64_t now_ms;           /* Of the latest call that said so. */
    uint64_t absence_turn;     /* When a read wanted to know last that nothing is missing. */
    bool is_whole;    /* It has had all of enough others since it began, and since a member left. */
    bool is_changing; /* The members changed so lately that others may not have seen it. */
    uint64_t changed_ms;
    bool has_members;
    bool has_secret;
    bool is_founder; /* It made the secret, and knows who can have come into service since. */
    bool has_own;
    bool in_service;
    uint64_t voter_due_ms; /* From when on it serves without a seat, too. */
    struct start start;
    uint64_t members_ms; /* When replica_set_members was called last. */
    uint64_t self_id;    /* This node's own entry in the registry; 0: it has none. */
    bool was_away;       /* It was out of the registry, and not every member has been asked since
                          * whether it knows of that time. */
    struct departed departed[REPLICA_MEMBER_COUNT_MAX];
    size_t departed_count;      /* Ever; the last REPLICA_MEMBER_COUNT_MAX are kept. */
    bool is_mixed;              /* What is here may be older than what a member has collected. */
    bool has_orphans;           /* Records are here whose sender's vector is not kept any more. */
    size_t listed_count;        /* Others in the registry, those not followed included. */
    bool was_listed;            /* It had an entry in the registry, once. */
    struct bound new_bound;     /* See note_bound. */
    struct bound old_bound;     /* Ended first: a new one prolongs it only if its boot may have had
                                 * what that waits for. */
    uint64_t compacted_unix_ms; /* The vector was shortened up to here. */
    bool has_shared;            /* It has given the secret away; */
    uint64_t shared_ms;         /* first then. */
    uint8_t own[STORE_WRITER_BYTES];
    uint8_t secret_hash[REPLICA_HASH_BYTES];
    uint64_t head_block;
    struct replica_stats stats;
};

/* The store was emptied under a new writer. */
void replica_restart(struct replica *r, const struct replica_now *now);

static inline bool id_equal(const uint8_t a[static STORE_WRITER_BYTES],
                            const uint8_t b[static STORE_WRITER_BYTES]) {
    return memcmp(a, b, STORE_WRITER_BYTES) == 0; /* TIDY-OK: public */
}
bool id_is_zero(const uint8_t id[static STORE_WRITER_BYTES]);
bool hash_equal(const uint8_t a[static REPLICA_HASH_BYTES],
                const uint8_t b[static REPLICA_HASH_BYTES]);

struct member *member_find(struct replica *r, const struct wallet *wallet);
/* The member whose task has the ticket, or NULL. */
struct member *member_of_ticket(struct replica *r, uint32_t ticket);
/* The pull ahead that has the ticket, and its member; or NULL, and *out stays. */
struct task *ahead_of_ticket(struct replica *r, uint32_t ticket, struct member **out);
void member_close(struct member *m);
/* Ends what is under way and forgets all that our incarnation or its secret had to do with. */
void member_restart(struct member *m);
/* Takes in what it says of itself: in an answer, or in a request that is not older than what was
 * heard before. */
void member_hear(struct member *m, const struct replica_state *state,
                 const struct replica_now *now);
/* Whether the last pull ended well, and not too long ago. */
bool member_is_reachable(const struct replica *r, const struct member *m, uint64_t now_ms);

/* ---- boots.c ---- */

/* A message of this incarnation has come, or somebody told of it. Returns whether it can be
 * alive. */
bool incarnations_hear(struct incarnations *b, const uint8_t id[static STORE_WRITER_BYTES],
                       uint64_t *turn);
/* The same for what a member has heard of the others. */
void incarnations_hear_all(struct replica *r, const struct replica_heard *heard,
                           size_t heard_count);
/* It has answered a request that was sent at `turn`, sent_ms. Returns whether it is another one
 * than before: what was known of the former is void. */
bool incarnations_confirm(struct incarnations *b, const uint8_t id[static STORE_WRITER_BYTES],
                          uint64_t turn, uint64_t sent_ms);
bool incarnations_is_retired(const struct incarnations *b,
                             const uint8_t id[static STORE_WRITER_BYTES]);
/* Whether id answered us, and nothing has been heard since that could mean that it is over. */
bool incarnations_is_present(const struct incarnations *b,
                             const uint8_t id[static STORE_WRITER_BYTES]);

/* ---- hold.c ---- */

/* Says in a message whether data is held back under the secret with that hash. */
void hold_tell(const struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
               struct replica_state *out);
/* A member in that state was pulled to the end. */
void hold_note_pass(struct replica *r, const struct replica_state *state);
/* Returns true if the node would start a hold on entering service. */
bool hold_is_due(const struct replica *r);
/* The node enters service. Starts a hold if it has no member's complete data. */
void hold_if_incomplete(struct replica *r);
/* Ends the hold once the node has the complete data of a member that serves data. */
void hold_update(struct replica *r);

/* ---- reset.c ---- */

/* Returns true if the records that the last reset kept are all later than a member's floor. Otherwise the
 * next reset drops those that are not. */
bool kept_survives(struct replica *r, const struct store_known *floor);

/* ---- shown.c ---- */

/* A request carries a vector. NOMEM, INVALID: as it was. */
RC shown_ask(struct shown *shown, const struct store_known *known);
/* It is an acknowledgement of the incarnation `by`. */
void shown_acknowledge(struct shown *shown, const uint8_t by[static STORE_WRITER_BYTES],
                       uint64_t now_ms);
/* Lets the candidate settle when its time has come. */
void shown_age(struct shown *shown, uint64_t settle_ms, uint64_t now_ms);
void shown_clear(struct shown *shown);

/* ---- collect.c ---- */

/* The earliest of the last clean passes of those members that have answered, and whose writes this node
 * would still take; now, if there is none. */
uint64_t members_pulled_unix_ms(const struct replica *r, const struct replica_now *now);
/* Up to which time all that the member stamped is here; 0: unknown. */
uint64_t member_all_unix_ms(const struct replica *r, const struct member *m);

/* What its present boot stamped up to then is here, or was not stamped by it; 0: unknown. */
uint64_t member_had_unix_ms(const struct member *m);
/* This boot of the member is over, or it has left: what it stamped later than we know may be on its
 * way through others, or come back with it. For a while it goes on to bound what is taken for
 * known. */
void note_bound(struct replica *r, const struct member *m, uint64_t now_ms);
/* Whether our vector covers everything that anybody stamped up to hlc. */
bool rest_covers(const struct store *s, uint64_t hlc);
/* A message of this boot of the member has come, which knows that. If the member never answered
 * before it left, the first boot that comes back with something is taken for the one that left. */
void note_returned_incarnation(struct member *m,
                               const uint8_t incarnation[static STORE_WRITER_BYTES],
                               const struct store_known *known);
/* R5: whether this boot of the member, which knows that, was away, and must drop its state: what it
 * has may count as known by now where it never came. */
struct back {
    const uint8_t *incarnation;
    const struct store_known *known;
};
bool must_drop(const struct replica *r, const struct store *s, const struct member *m,
               const struct back *back, const struct replica_now *now);

/* ---- start.c ---- */

/* The secret has come from a member that says so. */
void start_hear_wait(struct replica *r, uint32_t wait_ms, uint64_t now_ms);
/* What this node says to whom it gives the secret: what it heard itself, while that counts. */
uint32_t start_told_wait_ms(const struct replica *r, uint64_t now_ms);
/* When the node goes on without enough members. */
uint64_t start_alone_at_ms(const struct replica *r);
/* Decides whether the node has enough to serve. */
void start_update(struct replica *r, uint64_t now_ms);
/* From how many others in service a starting node must have all: N - W + 1 meet every set of W
 * members that acknowledged a write, this one aside. */
size_t start_needed_count(const struct replica *r);
/* A member that has failed so often in a row is asked this much less: most are starts of nodes that
 * are over, which the registry lists until somebody stops them, and there may be hundreds. One that
 * lives calls, and is asked again at once. */
#define SILENT_FAIL_COUNT 200u
#define SILENT_FACTOR 20u
/* The other members that count for a majority. */
size_t listed_other_count(const struct replica *r);

/* ---- members.c ---- */

/* How it left, if it was listed and is not any more; or NULL. */
const struct departed *departed_find(const struct replica *r, const struct wallet *wallet);
/* When the registry did not list it any more; 0: it does again, as others say. */
void departed_note_unlisted(struct replica *r, const struct wallet *wallet, uint64_t at_ms);
/* When it called or answered last; 0: never. */
uint64_t member_heard_ms(const struct member *m);
/* Whether that was so long ago that others may agree to do without it. */
bool member_is_silent(const struct replica *r, const struct member *m);
/* Takes those for departed that were silent for too long. */
void members_age(struct replica *r, uint64_t now_ms);
/* It has answered, or only called, as one does that this node cannot reach: it is not away, and will not be
 * for as long as it goes on. */
void member_is_seen(struct replica *r, struct member *m, uint64_t now_ms);

/* ---- serve.c ---- */

/* After store_log_read in one section: moves the page to where the log was read, and notes that.
 * True while the log goes on. */
bool replica_page_read(struct replica *r, const struct store *s, const struct wallet *member,
                       const struct store_log_page *got, struct replica_page *page);

/* ---- absence.c ---- */

/* Whether a read has found nothing, and it is not proven yet that nothing is missing. */
bool absence_is_open(const struct replica *r);
/* The list of members has been told, and is or is not what it was. */
void absence_members_told(struct replica *r, bool has_changed, uint64_t now_ms);
/* Lets a change of them become old. */
void absence_age(struct replica *r, uint64_t now_ms);

/* ---- digest.c ---- */

/* Accepts NULL. */
void comparison_close(struct comparison **comparison);
/* Compares some of the digests that have come, as soon as this node knows what their sender knew. True
 * when it could go on at once. */
bool digest_go_on(struct replica *r, const struct store *s, const struct replica_now *now);

/* ---- lost.c ---- */

/* Accepts NULL. */
void lost_close(struct lost **lost);
/* Of a record that came with the member's repair, which the vector covers while nothing of its key is
 * here: whether it was lost, not collected. It was when nothing so late was ever collected, or when a
 * second member shows the same version. */
bool was_lost(struct replica *r, const struct store *s, const struct member *m,
              const struct store_remote *record, const struct replica_now *now);

/* The member's repair has ended. If it left something that waits for a second member, the others are
 * compared at once, and repaired from once more. */
void lost_ask_others(struct replica *r, struct member *shown_by, uint64_t now_ms);

/* ---- newcomer.c ---- */

/* Whether this incarnation, which is not in service and is given a page, is the first of its member
 * that ever can be. */
bool newcomer_admit(struct replica *r, struct member *m, const struct replica_state *state,
                    uint64_t now_ms);
/* A request or a page has come. */
void newcomer_hear(struct replica *r, const struct member *m, const struct replica_state *state);
/* Before those that left are forgotten. */
void newcomer_members_changed(struct replica *r);

/* ---- pull.c ---- */

/* How long the others wait for each page of a member that told this node to begin again. */
#define FIRST_MS 2000u

/* The task ended, and what was asked ahead with it. */
void task_end(struct member *m);
/* The task ended well; the first that was asked ahead takes its place, if it asked for what comes
 * next. Otherwise all of them are void. */
void task_advance(struct member *m);
/* The pull ahead, one of m->ahead, is void, and so are those that were asked behind it. */
void ahead_drop(struct member *m, const struct task *from);
/* It ended badly: backs off, and keeps the sentence. */
void task_fail(struct replica *r, struct member *m, const struct replica_now *now,
               const char *reason);
/* How often digests are compared. */
uint64_t digest_interval_ms(const struct replica *r);

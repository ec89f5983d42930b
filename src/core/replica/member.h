/* SPDX-License-Identifier: Apache-2.0 */
/* What the replica keeps for each other member: its position in the member's log, the requests in flight,
 * and the member's acknowledgements. Internal to the module. Fields that end in _turn, or are named turn,
 * are readings of membership.turn. */
#pragma once

#include "replica/replica.h"
#include "replica/vector.h"
#include "voters/membership.h"

/* After this many failures in a row, the maximum backoff grows by SILENT_FACTOR. Most such members have
 * exited, and the registry may list hundreds of them until somebody stops them. A member that is alive
 * sends requests, which resets the backoff. */
#define SILENT_FAIL_COUNT 200u
#define SILENT_FACTOR 20u

/* A request to a member, from its creation until its response has been processed. */
struct task {
    enum replica_todo_kind kind; /* IDLE: there is none. */
    uint32_t ticket;
    uint64_t turn; /* When the request was filled. */
    uint64_t sent_ms;
    bool was_asked;  /* The request has been filled. */
    bool can_wait;   /* It is a long poll. */
    bool is_urgent;  /* A proof of absence or a vote waits for it, so it is never a long poll. */
    bool is_merging; /* Its page has arrived and was accepted. */
    bool is_void;    /* The rest of its page must not be merged. */
    bool is_repair;
    bool is_beyond;   /* It reads past a page that did not fit, to find deletes that free space. */
    bool lacks_space; /* A record of its page did not fit into the store. */
    bool has_known;   /* The request's version vector was not empty. */
    uint8_t own[STORE_WRITER_BYTES];    /* This node's incarnation at the time of the request. */
    uint8_t theirs[STORE_WRITER_BYTES]; /* The member's. */
    uint64_t since;
    bool is_follow; /* It continues where the previous pull ends, so `since` is not known yet. */
    uint32_t record_count;
    uint32_t applied_count;
    uint32_t refused_count;
    bool is_permanently_refused;
    enum store_refusal refusal; /* Of the last refused record. NONE: that record was forged. */
};

/* The end of the page that was last read for a member. */
struct given {
    uint8_t by[STORE_WRITER_BYTES]; /* This node's incarnation then. All zero: no page was read. */
    uint8_t to[STORE_WRITER_BYTES]; /* The member's. */
    uint64_t next;
};

/* This node's positions in a member's log. */
struct cursor {
    uint64_t since;
    uint64_t last;     /* The log's last position, as reported. */
    bool is_at_end;    /* The latest page was the last of its pass. */
    uint64_t repair;   /* The position of the repair. */
    bool looks_beyond; /* The next pull reads from `beyond`; see task.is_beyond. */
    uint64_t beyond;
};

/* The times of the last clean pass from a member (struct pass). */
struct clean {
    uint64_t ms;      /* When its last page was merged. */
    uint64_t unix_ms; /* When that page was requested; 0: none came from the present incarnation. */
    uint64_t pulled_unix_ms; /* From that page's state; 0: not reported. */
};

enum repair { REPAIR_NONE, REPAIR_WANTED, REPAIR_UNDER_WAY, REPAIR_DONE };

/* A digest difference that writes in flight may explain. It counts if it outlasts those writes. */
struct suspect {
    uint64_t app_id;
    struct store_digest gap; /* The difference between the two digests. */
    uint64_t last_hlc;       /* Of the writes that were in flight. */
};
#define SUSPECT_COUNT 4

/* Marks the member whose pass the pulls from other members wait for. */
struct lead {
    /* The member sent a RESET, and the others wait for its pass until this time at most. 0: it did not,
     * or the pass has ended. */
    uint64_t first_until_ms;
    /* While this node is starting: when the member was asked for more than a first page. Members that
     * were asked later wait for its pass. 0: it was not, or the pass has ended. */
    uint64_t turn;
};

/* The progress of the digest comparison with a member. */
struct compared {
    uint64_t next_at_ms;
    uint64_t after_app_id;                  /* No difference was found up to this application. */
    bool is_unsure;                         /* Some of these applications are suspects. */
    struct suspect suspects[SUSPECT_COUNT]; /* Indexed by app_id % SUSPECT_COUNT. */
    uint64_t repaired_ms;                   /* When the last repair from the member ended. */
    bool has_alarm;
};

/* The timing of the pages that a member is sent (pace.c). */
struct pace {
    uint64_t sent_us;       /* When the latest page was sent; 0: never. */
    uint64_t round_trip_us; /* The latest time from a page to the next request; 0: unknown. */
    bool is_in_flight;      /* No request has followed the latest page. */
    bool is_delayed;        /* A page is ready and waits. */
};

struct member {
    struct peer peer; /* What the voters module reads. Must be first: see member_of. */
    char *url;
    struct shown shown;
    struct task task;
    struct task ahead[REPLICA_AHEAD_COUNT_MAX]; /* The pipelined pulls after `task`, in order. */
    size_t ahead_count;
    struct given given;       /* For the member's own pipelined requests. */
    struct departed returned; /* Its last departure, until it has been fully pulled again. */
    uint64_t seen_ms;         /* When it was last heard or, if never, when it was listed. */
    bool is_away;             /* It has been silent for so long that it is treated as departed. */
    bool knows_no_more;       /* This node has fully pulled it since this node was away. */

    struct cursor cursor; /* Into the log of the present incarnation. */
    enum repair repair;
    struct clean clean;
    uint64_t asked_turn; /* When the latest request was made. */
    /* Any missing write of the present incarnation is later than this time; 0: unknown. */
    uint64_t since_unix_ms;
    /* This incarnation has fully pulled the member's present incarnation since a member last left. */
    bool is_complete;

    /* The incarnation that this node, as the founder, has admitted as a newcomer (newcomer.c). */
    uint8_t newcomer[STORE_WRITER_BYTES];
    bool has_admitted; /* Its last clean pass admitted this node as a newcomer. */

    bool has_partial; /* It has sent records that no joined version vector covers yet. */
    /* While this node's vector is empty: the vector that came with the first of those records. */
    struct vector *partial;

    struct lead lead;
    uint64_t next_at_ms;
    struct compared compared;
    uint32_t fail_count;
    uint64_t ok_ms;  /* When the last pull succeeded; 0: never. */
    uint64_t lag_ms; /* When this node began to lag behind it; 0: there is no lag. */
    uint64_t relay_at_ms;
    struct pace pace;
    bool has_record_alarm;
    char error[REPLICA_ERROR_BYTES];
};

/* Returns the member that contains the peer. For the predicates that the voters module calls. */
static inline const struct member *member_of(const struct peer *p) {
    _Static_assert(offsetof(struct member, peer) == 0, "a member begins with its peer");
    return (const struct member *)p;
}

/* Returns the member with that wallet, or NULL. */
struct member *member_find(struct replica *r, const struct wallet *wallet);
/* Returns the member whose current task has the ticket, or NULL. */
struct member *member_of_ticket(struct replica *r, uint32_t ticket);
/* Returns the pipelined pull with the ticket and sets *out to its member. Otherwise returns NULL and
 * leaves *out unchanged. */
struct task *ahead_of_ticket(struct replica *r, uint32_t ticket, struct member **out);
/* Frees what the member owns, and zeroes it. */
void member_close(struct member *m);
/* Ends the member's tasks, and discards all state that depends on this node's incarnation or secret. */
void member_restart(struct member *m);
/* Records the member's state from a response, or from a request that is known to be recent. */
void member_hear(struct member *m, const struct replica_state *state,
                 const struct replica_now *now);
/* Passes the voter set in the member's message to the voters module. */
void member_hear_vote(struct replica *r, struct member *m, const struct replica_state *state,
                      const struct replica_now *now);
/* Records the incarnations of other members that a message mentions. */
void member_hear_all(struct replica *r, const struct replica_heard *heard, size_t heard_count);
/* Tells the voters module that the current task has completed a clean pass. */
void member_note_pass(struct member *m, const struct replica_state *state);
/* Returns true if the last pull succeeded, and was recent. */
bool member_is_reachable(const struct replica *r, const struct member *m, uint64_t now_ms);

/* Ends the current task and all pipelined pulls. */
void task_end(struct member *m);
/* Ends a successful task. The first pipelined pull takes its place if it continues at the cursor.
 * Otherwise all pipelined pulls end. */
void task_advance(struct member *m);
/* Ends `from`, which points into m->ahead, and the pipelined pulls after it. */
void ahead_drop(struct member *m, const struct task *from);
/* Ends a failed task, schedules the retry with backoff, and copies the error message. */
void task_fail(struct replica *r, struct member *m, const struct replica_now *now,
               const char *reason);

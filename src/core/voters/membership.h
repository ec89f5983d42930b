/* SPDX-License-Identifier: Apache-2.0 */
/* This node's view of the cluster's members: which nodes the registry lists, which of their incarnations
 * are alive, when each was last heard, and which have left. The replica records here what it observes
 * while it exchanges data. The voting code (voters/voters.h) draws its conclusions from these facts.
 * Pure; the caller holds the replica's lock. Times that end in _ms are monotonic, unless they end in
 * _unix_ms. */
#pragma once

#include <stddef.h>

#include "voters/incarnations.h"
#include "voters/voter_set.h"

#define MEMBERSHIP_PEER_COUNT_MAX 256u

/* A peer's latest state, from a request or a response. */
struct said {
    uint64_t ms;      /* When it arrived; 0: never. */
    uint64_t unix_ms; /* The peer's clock at that time. */
    uint64_t head_block;
    uint64_t head_unix_ms; /* That block's timestamp. */
    int64_t clock_ahead_ms;
    bool in_service;
    uint64_t answered_ms; /* When the peer last responded, with a page or an error; 0: never. */
};

/* What an incarnation last reported about its voter set. The fields are those of struct voter_set. */
struct report {
    uint8_t by[STORE_WRITER_BYTES]; /* All zero: the peer has never sent a voter set. */
    uint64_t number;
    uint64_t pulled;
    uint64_t promised;
    struct voter wanted;
    uint64_t accepted;
    struct voter next;
    bool is_mixed;
    uint64_t unix_ms; /* The peer's clock when it reported is_mixed. */
    uint64_t return_phase;
};

/* The last clean pass: a pull of the peer's log to its end, in which no record was refused. */
struct pass {
    uint64_t turn;                  /* When its last page was requested; 0: there was none. */
    uint8_t by[STORE_WRITER_BYTES]; /* The incarnation that sent it. */
    uint64_t set_number;            /* The voter set that this incarnation knew. */
    uint64_t caught_up_number;      /* The last set for which it had the previous set's data. */
    bool was_returning;             /* Rule C6 applied to the incarnation. */
};

/* The result of the last pull from a peer. */
enum reach {
    REACH_NONE,     /* There was no pull, or its page was dropped. */
    REACH_ANSWERS,  /* It succeeded, or ended with a RESET. */
    REACH_STARTING, /* The peer responded that it is not in service. */
    REACH_SILENT,   /* No page arrived. */
};

/* Another member of the cluster. */
struct peer {
    struct wallet wallet;
    uint64_t instance_id;
    struct incarnations incarnations;
    struct said said;
    struct report report; /* Written by voters_hear. */
    struct pass pass;     /* Written by voters_note_pass. */
    enum reach reach;
    uint64_t alive_ms; /* Its latest sign of life outside replication; 0: none. Only for reports. */
    uint64_t asked_in_service_ms; /* When it last sent a request while in service; 0: never. */
    bool has_asked; /* The replica holds the version vector of a request from this peer. */
};

/* A member that has left, or is treated as if it had. It may return with writes that no other node has. */
struct departed {
    bool is_set;
    struct wallet wallet;
    uint8_t incarnation[STORE_WRITER_BYTES]; /* The last to respond. All zero: none ever did. */
    /* If none ever did: the first incarnation that returned with a non-empty version vector. */
    uint8_t first[STORE_WRITER_BYTES];
    uint64_t all_unix_ms; /* This node had all of the member's writes up to this time. */
    uint64_t left_ms;     /* When this node saw it leave, or marked it as away. */
    uint64_t unlisted_ms; /* When the registry stopped listing it; 0: it is still listed. */
};

/* Copies of the fields in struct replica_cfg. */
struct membership_cfg {
    uint32_t voter_silence_ms; /* 0: the cluster has no voter set. */
    uint32_t leave_ms;
    uint64_t silent_keep_ms;
};

/* All zero, apart from cfg, is the initial state. */
struct membership {
    struct membership_cfg cfg;
    uint64_t turn;   /* A logical clock that orders this node's requests and observations. */
    uint64_t now_ms; /* As of the last voters_hear or voters_step. */

    struct wallet self;
    uint64_t self_id; /* This node's instance id; 0: the registry does not list it. */
    bool was_listed;  /* The registry has listed this node at some time. */
    bool has_own;
    uint8_t own[STORE_WRITER_BYTES]; /* This node's incarnation, if has_own. */

    bool has_list;
    uint64_t list_ms;    /* When the registry's list was last read. */
    size_t listed_count; /* Other listed members, including any that do not fit into `peers`. */
    size_t count;
    struct peer *peers[MEMBERSHIP_PEER_COUNT_MAX]; /* Borrowed from the replica. */

    uint64_t deaf_ms; /* When this node was last unable to tell who runs. Only for reports. */
    uint64_t set_ms;  /* When this node learned of the current voter set. */
    /* The first read of the list after set_ms, or the last incomplete read; 0: none yet. */
    uint64_t set_list_ms;

    struct departed departed[MEMBERSHIP_PEER_COUNT_MAX];
    size_t departed_count; /* In total; the ring keeps the latest. */
};

/* Returns when the peer last sent a request or a response; 0 if it never has. */
static inline uint64_t peer_heard_ms(const struct peer *p) {
    return p->said.ms > p->said.answered_ms ? p->said.ms : p->said.answered_ms;
}

/* Records that the registry's list has been read, after `peers` was updated. */
void membership_note_list(struct membership *ms, uint64_t now_ms);
/* Returns the listed peer with that wallet, or NULL. */
const struct peer *membership_find(const struct membership *ms, const struct wallet *wallet);
/* Returns true if the registry listed this node and no longer does. */
bool membership_has_left(const struct membership *ms);
/* Returns true if the peer has not been heard for voter_silence_ms, so that it may be voted out. */
bool membership_is_silent(const struct membership *ms, const struct peer *p);
/* Returns the time of the peer's latest sign of life of any kind; 0 if it had none for voter_silence_ms. */
uint64_t membership_alive_ms(const struct membership *ms, const struct peer *p);
/* Returns true if the peer is in service and was heard recently. */
bool membership_is_living(const struct membership *ms, const struct peer *p);

/* Quorums among the N listed members, this node included. They apply where there is no voter set. */

/* Returns N - 1. */
size_t membership_other_count(const struct membership *ms);
/* Returns W - 1, the number of peers that must acknowledge a QUORUM write, where W = N / 2 + 1. */
uint32_t membership_write_count(const struct membership *ms);
/* Returns N - W + 1, the number of peers that intersect every write quorum. 0 if there are no peers. */
size_t membership_read_count(const struct membership *ms);

/* Returns the record of the member's departure, or NULL. */
const struct departed *membership_find_departed(const struct membership *ms,
                                                const struct wallet *wallet);
/* Adds a copy of the record. May evict the oldest. */
void membership_note_departed(struct membership *ms, const struct departed *departed);
/* Records when the registry stopped listing a departed member. 0: other nodes see it listed again. */
void membership_note_unlisted(struct membership *ms, const struct wallet *wallet, uint64_t at_ms);
/* Moves the record of the member's departure to *out. Leaves *out unchanged if there is none. */
void membership_take_departed(struct membership *ms, const struct wallet *wallet,
                              struct departed *out);

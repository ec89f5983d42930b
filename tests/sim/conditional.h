/* SPDX-License-Identifier: Apache-2.0 */
/* Conditional writes in the simulator: vote.c carries their messages, conditional.c has the clients, and
 * linear.c checks that the history is linearizable. */
#pragma once

#include "consensus/exchange.h"

struct machine;
struct message;
struct world;

#define SECRET_COUNT_MAX 32
/* The last application belongs to these clients. Few keys make them contend. */
#define REGISTER_COUNT 2
#define CONTENDER_COUNT 3
#define OPERATION_COUNT_MAX 160
#define COMMIT_COUNT_MAX 200 /* Beyond WRITE_COUNT_MAX. */

/* One call of a client, from its request to its response. */
struct operation {
    uint8_t cell;
    enum consensus_kind kind;
    enum consensus_condition condition;
    struct store_stamp expected; /* For CONSENSUS_IF_VERSION. */
    uint64_t rank_before; /* Of the newest state that any response had shown at the request. */
    bool has_no_effect;   /* Its response said so. */
    struct store_stamp version; /* Under which its value was committed; or none. */
};

/* One decided state of a key. */
struct version {
    struct store_stamp id;
    int operation; /* -1 for a tombstone. */
    uint64_t expires_unix_ms;
    bool may_be_dropped; /* Its successor may follow its parent instead. */
};

struct key_history {
    struct version versions[OPERATION_COUNT_MAX * 2]; /* In the order of their first commits. */
    size_t version_count;
    uint64_t rank; /* Of the newest state that any response has shown. */
};

struct contender {
    uint64_t due_ms;
    uint8_t machine;
    struct operation *operation; /* NULL: idle. */
    struct consensus_op *op;
    struct store_stamp seen[REGISTER_COUNT];
};

/* The voter sets under one master secret. A set that is founded after a loss has a far higher number. */
#define LINEAGE_COUNT_MAX 256
struct lineage {
    uint64_t digests[LINEAGE_COUNT_MAX]; /* Of the voters, by the set's number. */
    bool has_forked;
};

struct conditional {
    struct lineage lineages[SECRET_COUNT_MAX];
    struct contender contenders[CONTENDER_COUNT];
    struct operation operations[OPERATION_COUNT_MAX];
    size_t operation_count;
    struct key_history keys[REGISTER_COUNT];
    uint32_t secret; /* Under which the first operation ran. */
    bool is_void;    /* The guarantee has ended. */
    uint32_t
        loss_percent; /* Of Accept requests and their responses, beside the network's faults. */
    uint32_t late_page_percent; /* Of pages with records, which then spread slower than votes. */
    bool crashes_committers;    /* A node may crash before anybody has pulled its commit. */
    uint32_t cleanup_ms;
    uint32_t
        previous_percent; /* Of nodes that start with voter sets but without conditional writes. */
};

/* ---- vote.c ---- */

/* A request or a response, shared by the copies of its message. */
struct vote;
void vote_share(struct vote *vote);
void vote_release(struct vote *vote);
void vote_open(struct world *w, struct machine *m);
struct consensus_env vote_env(struct world *w, const struct machine *m);
/* Steps the machine's consensus module and sends its requests. */
void vote_pump(struct world *w, struct machine *m);
/* These take ownership of the message. */
void vote_take_request(struct world *w, struct machine *m, struct message *message);
void vote_take_response(struct world *w, struct machine *m, struct message *message);
void vote_time_out(struct world *w, struct machine *m, uint32_t ticket);

/* ---- conditional.c ---- */

void conditional_init(struct world *w);
void conditional_step(struct world *w, struct contender *c);
/* Completes the calls on this machine that have their result and their acknowledgements. */
void conditional_poll(struct world *w, struct machine *m);
/* The machine crashes, and its calls end without a response. */
void conditional_crash(struct world *w, struct machine *m);

/* ---- linear.c ---- */

/* Writes the value of a put, which names its cell and its operation. */
#define OPERATION_VALUE_BYTES 8
void linear_value(unsigned cell, size_t operation_idx, uint8_t out[static OPERATION_VALUE_BYTES]);
/* The machine has entered this voter set. */
void linear_note_voters(struct world *w, const struct machine *m, const struct voter_set *c);
void linear_request(struct world *w, const struct machine *m, struct operation *operation);
/* The machine has committed a decided record. */
void linear_commit(struct world *w, struct machine *m, const struct store_remote *record);
void linear_response(struct world *w, struct operation *operation,
                     const struct consensus_result *result);

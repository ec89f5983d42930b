/* SPDX-License-Identifier: Apache-2.0 */
/* The simulator's rotation scenario (README.md): nodes that run core/rotation with real secrets, a
 * KMSGenerations contract, its owner and custodians. A history is a random sequence of small steps. Each
 * request and its response are separate steps, so any delay, crash or partition can fall between them. */
#pragma once

#include "rng.h"
#include "rotation/rotation.h"
#include "tally.h"

#define ROTATE_NODE_COUNT 5u
#define ROTATE_SECRET_COUNT_MAX 96u
#define ROTATE_ENTRY_COUNT_MAX 40u
#define ROTATE_THRESHOLD 2u
#define ROTATE_CUSTODIAN_COUNT 3u

/* A secret that exists somewhere, with everything that the checks know about it. Index 0 is the root. */
struct rotate_secret {
    uint8_t bytes[GENERATION_SECRET_BYTES];
    struct generation_entry entry;
    uint32_t fetched_count; /* Custodians who have its share. */
    uint32_t ever_held;     /* A bit for each node that has held it. */
    bool was_confirmed;     /* Exactly its entry has been on the confirmed chain. */
    bool was_ready;
    bool was_used;
    bool is_owed;   /* It was in use before all nodes stopped. */
    bool is_forged; /* An attacker who knows the root has invented it. */
};

struct rotate_node {
    struct rotate_world *world;
    bool is_up;
    bool has_root;
    bool side;       /* Of a partition. */
    uint32_t voters; /* The voter set as this node knows it, one bit per node. */
    uint8_t vault[ROTATE_SECRET_COUNT_MAX]; /* References, by index of the secret. */
    bool uses[ROTATE_SECRET_COUNT_MAX];     /* At the last check. */
    struct rotation rotation;

    /* Responses that are on their way. */
    bool has_chain_read;
    struct generation_list chain_read;
    bool has_report;
    uint32_t report_from;
    struct rotation_report report;
    bool has_fetch;
    size_t fetch_idx; /* The secret that report_from has sent. */

    /* The secrets in each member's latest report. */
    bool reported[ROTATE_NODE_COUNT][ROTATE_SECRET_COUNT_MAX];
};

struct rotate_world {
    uint64_t seed;
    struct rng rng;
    FILE *trace; /* NULL: none. */
    struct tallies tallies;
    struct rotate_secret secrets[ROTATE_SECRET_COUNT_MAX];
    size_t secret_count;
    struct rotate_node nodes[ROTATE_NODE_COUNT];
    uint32_t voters;
    struct generation_list chain; /* At the head. */
    size_t confirmed_count;
    /* Entries up to here have been confirmed at some time. After a reorganization, the owner appends the
     * same entries again; they are still in chain.at. */
    size_t final_count;
    bool
        is_attacked; /* rotate_attack has begun. Until then, no node refuses a generation in use. */
};

/* rotate.c */
/* Runs one history, and adds its counts to *sum. Exits if it violates a guarantee. */
void rotate_run(uint64_t seed, FILE *trace, struct tallies *sum);
/* Counts and traces an event of a node. */
void rotate_note(struct rotate_node *node, enum tally what, uint32_t generation);
/* Returns a random node that is up and has the root, or NULL. */
struct rotate_node *rotate_pick(struct rotate_world *w);
/* Creates a random secret, which is not counted in secret_count yet. Returns NULL if there are too many. */
struct rotate_secret *rotate_draw_secret(struct rotate_world *w);
/* Returns the index of the secret with that hash, or secret_count. */
size_t rotate_find(const struct rotate_world *w, const uint8_t *hash);

/* rotate_node.c: what a node's driver does around core/rotation. */
void rotate_adopt_root(struct rotate_node *node);
void rotate_crash(struct rotate_node *node);
/* Each advances one activity of the node by one request or response. */
void rotate_step_chain(struct rotate_node *node);
void rotate_step_member(struct rotate_node *node, uint32_t member_idx);
void rotate_step_progress(struct rotate_node *node);

/* rotate_people.c: the owner and the custodians. Each acts through the given node. */
void rotate_prepare(struct rotate_node *node);
void rotate_abandon(struct rotate_node *node);
/* Appends what the node reports as ready; with is_careless, anything that it holds. */
void rotate_append(struct rotate_node *node, bool is_careless);
void rotate_append_wrong(struct rotate_node *node);
/* Skips the missing entries that nobody can ever use. */
void rotate_skip(struct rotate_node *node);
void rotate_fetch_share(struct rotate_node *node);
/* Submits a threshold of shares of that secret. */
void rotate_give_shares(struct rotate_node *node, size_t secret_idx);
/* Submits the shares of each missing entry that has enough. */
void rotate_give_missing(struct rotate_node *node);
void rotate_give_forged(struct rotate_node *node);

/* rotate_attack.c */
/* Lets an owner who knows a retired generation attack the healed cluster, and checks each step. */
void rotate_attack(struct rotate_world *w);

/* rotate_check.c */
_Noreturn void rotate_fail(const struct rotate_world *w, const char *what, uint32_t generation);
/* Checks the invariants of every node. */
void rotate_check(struct rotate_world *w);
/* Checks that the healed cluster has every generation, and that its newest secret opens exactly those. */
void rotate_check_end(struct rotate_world *w);

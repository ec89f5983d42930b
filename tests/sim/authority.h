/* SPDX-License-Identifier: Apache-2.0 */
/* The simulator's authority scenario (README.md): a cluster with approval on, its operators, and an attacker who
 * controls the registries and the hosts. A history is a random sequence of their moves. Nodes run the production
 * code of bootstrap, replica, voters, store, rotation, approval and adoption, and call each other synchronously. */
#pragma once

#include "adoption/cluster.h"
#include "adoption/generation.h"
#include "approval/member.h"
#include "bootstrap/bootstrap.h"
#include "cluster/shelf.h"
#include "rng.h"
#include "rotation/rotation.h"
#include "tally.h"

#define AUTHORITY_INSTANCE_COUNT_MAX 32u /* Each has a bit in a mask. */
#define AUTHORITY_SECRET_COUNT_MAX 48u
#define AUTHORITY_DECISION_COUNT_MAX 96u
#define AUTHORITY_FILE_COUNT_MAX 4u
#define AUTHORITY_VERSION_MAX 12u
#define AUTHORITY_CUSTODIAN_COUNT 3u
#define AUTHORITY_ANONYMOUS AUTHORITY_CUSTODIAN_COUNT /* In place of a custodian. */
#define AUTHORITY_THRESHOLD 2u
#define AUTHORITY_APP_ID 1u

#define AUTHORITY_ROUND_MS 1000u
#define AUTHORITY_TTL_MS 3000u /* Of a read of the registry or of the hash. */
#define AUTHORITY_FRESH_MS \
    (AUTHORITY_ROUND_MS + AUTHORITY_TTL_MS) /* Of a read of KMSGenerations. */
/* An unlisted voter counts as gone after this time. */
#define AUTHORITY_LEAVE_MS (AUTHORITY_TTL_MS + AUTHORITY_ROUND_MS)

/* What attestation proves. GENUINE is the cluster's first build, and later builds have the next codes. */
enum authority_code { AUTHORITY_CODE_NONE, AUTHORITY_CODE_OTHER, AUTHORITY_CODE_GENUINE };

/* A secret that exists somewhere, with what the checks know about it. */
struct authority_secret {
    uint8_t id; /* From 1. */
    uint8_t bytes[GENERATION_SECRET_BYTES];
    struct generation_entry entry; /* A root has only the hash. */
    struct authority_secret *root;
    struct authority_secret *parent;
    bool is_foreign;      /* The attacker has made it. */
    uint32_t fetched;     /* A bit for each custodian who has fetched its share. */
    uint64_t leaks_at_ms; /* When the attacker learns a genuine secret; 0: it is not retired. */

    /* The rest describes the cluster of a root. */
    bool was_confirmed;              /* A genuine node has held it while the chain named it. */
    struct authority_secret *latest; /* The last generation that the operators have appended. */
    struct authority_promise {
        const struct authority_secret *secret; /* NULL: nothing was acknowledged. */
        uint64_t lineage;
        bool has_loss;
    } versions[AUTHORITY_VERSION_MAX + 1], disables[AUTHORITY_VERSION_MAX + 1];
};

/* What a genuine build says about generations. */
struct authority_build {
    const struct authority_secret *pin;
    bool is_strict;
    uint32_t reviewed;
};

/* The record of the one named key. */
struct authority_key {
    uint8_t newest_version; /* 0: there is no record. */
    uint8_t lowest_enabled_version;
    uint8_t generations[AUTHORITY_VERSION_MAX + 1];
};

/* A backup. */
struct authority_file {
    const struct authority_secret *secret; /* NULL: there is no file. */
    struct authority_key key;
    struct store_stamp stamp;
    bool is_forged;
    bool is_accepted; /* By a threshold of custodians. */
};

/* A decision that a custodian has really made. */
struct authority_decision {
    const struct authority_secret *root;
    uint32_t custodian;
    uint8_t code;
    uint64_t until_unix_s; /* 0: a withdrawal, which a node has acknowledged. */
    uint64_t lineage;
};

/* A GiveShare call. */
struct authority_submission {
    struct authority_node *node; /* NULL: there is none. */
    const struct authority_secret *secret;
    uint32_t custodian;
    uint32_t confirmed_generation;
};

/* The shares that a node has collected. */
struct authority_shares {
    uint8_t
        submitted[AUTHORITY_SECRET_COUNT_MAX]; /* By the secret's id: a bit for each submitter. */
    uint32_t confirmed[AUTHORITY_CUSTODIAN_COUNT];
    uint32_t newest; /* The node's newest generation when they arrived. */
};

/* The custodians' novakmsctl. A node must keep its guarantees with each. */
enum authority_tools {
    AUTHORITY_TOOLS_CURRENT,
    AUTHORITY_TOOLS_0_4, /* It ignores forks in a folder. */
    AUTHORITY_TOOLS_0_3, /* It also ignores the node's branch. */
};

/* A node's reads of the chain. */
enum authority_read {
    AUTHORITY_READ_NONE,
    AUTHORITY_READ_GENERATIONS,
    AUTHORITY_READ_HASH,
    AUTHORITY_READ_MEMBERSHIP,
    AUTHORITY_READ_MEMBERS,
};

/* What a lying chain server says about KMSGenerations. */
struct authority_lie {
    uint32_t entry_count_max;
    uint32_t replaced; /* The number of an entry that it replaces with a meaningless one, or 0. */
};

/* An instance in the registry: a genuine node, or a program of the attacker. */
struct authority_node {
    struct authority_world *world;
    uint32_t idx;
    struct wallet wallet;
    char url[16];
    uint8_t code;
    struct authority_build build;
    bool is_up;
    bool is_listed;
    bool side;                        /* Of a partition. */
    bool is_alone;                    /* It reaches neither side, until it is moved to one. */
    bool is_blind;                    /* It cannot read the chain. */
    enum authority_read blocked_read; /* Only this one fails. */
    bool has_lying_server;
    struct adoption_cluster contracts; /* What its messages name. */

    /* An attacker's instance. */
    struct authority_secret *claimed;
    bool has_other_contracts;
    uint64_t entitled; /* A bit for each generation under which its code was really approved. */

    /* A genuine node. */
    struct bootstrap bootstrap;
    struct store *store;
    struct replica *replica;
    struct shelf shelf;
    struct approval_roll *roll;
    struct rotation *rotations[AUTHORITY_SECRET_COUNT_MAX]; /* By the root's id. */
    struct authority_secret *root;                          /* The secret in use. */
    const struct authority_secret *recovered;               /* From shares, and not yet in use. */
    const struct authority_secret *awaited; /* The root for which it waits for shares. */
    struct authority_shares shares;
    uint32_t members; /* At the last read. */
    uint64_t members_at_ms;
    uint64_t proof_moment;         /* Of the last review, which has chosen the candidate. */
    uint32_t proof_decision_count; /* In the world, at that moment. */
    const struct authority_node *candidate;
    const char *taint; /* What it has accepted from the attacker, or NULL. */
    bool was_serving;
    bool was_deceived;
    bool was_lied_to;
};

struct authority_world {
    uint64_t seed;
    struct rng rng;
    FILE *trace; /* NULL: none. */
    struct tallies tallies;
    uint64_t now_ms;
    bool requires_approval;
    bool is_strict;     /* New builds are. */
    bool has_all_moves; /* Otherwise only the basic ones, which then combine more often. */
    bool is_healing;
    uint32_t loss_percent; /* Of the polls and pulls in a round. */

    struct authority_node nodes[AUTHORITY_INSTANCE_COUNT_MAX];
    uint32_t node_count;
    struct authority_build builds[UINT8_MAX + 1]; /* By code. */
    struct authority_secret secrets[AUTHORITY_SECRET_COUNT_MAX];
    uint32_t secret_count;
    struct authority_secret *cluster; /* The first genuine root that has served. */
    struct authority_secret *hash;    /* In KMSRegistry; NULL: zero. */
    struct generation_list chain;     /* KMSGenerations. */
    struct authority_lie lie;
    struct authority_decision decisions[AUTHORITY_DECISION_COUNT_MAX];
    uint32_t decision_count;
    struct authority_file files[AUTHORITY_FILE_COUNT_MAX];
    enum authority_tools tools;
    uint64_t folders[AUTHORITY_CUSTODIAN_COUNT]; /* A bit for each secret's id. */
    struct authority_submission delayed[AUTHORITY_CUSTODIAN_COUNT];

    /* Too large for the stack. */
    struct generation_list false_chain;
    struct rotation_report offer;
    struct rotation_report report;
    struct approval_gift gift;
    struct approval_decision ledger[2 * AUTHORITY_DECISION_COUNT_MAX];
};

/* ---- authority.c: the history ---- */

/* Runs one history, and adds its counts to *sum. Exits if it violates a guarantee. */
void authority_run(uint64_t seed, FILE *trace, struct tallies *sum);
/* The same for a cluster that has "strict on", or adopts it. */
void authority_run_strict(uint64_t seed, FILE *trace, struct tallies *sum);
/* Counts and traces an event. `detail` is the id of a secret, an instance, a code or a version. */
void authority_note(const struct authority_node *n, enum tally what, uint32_t detail);
struct replica_now authority_now(struct authority_world *w);
/* Lets a second pass, in which every node does its periodic work. */
void authority_round(struct authority_world *w);
/* Creates a random root. Returns NULL if there are too many secrets. */
struct authority_secret *authority_draw_secret(struct authority_world *w);
/* Returns the secret with that hash, or NULL. */
struct authority_secret *authority_find(struct authority_world *w, const uint8_t *hash);
/* Makes the genuine secret the cluster's latest generation. The attacker will learn its parent. */
void authority_retire_parent(struct authority_world *w, struct authority_secret *s);
/* Returns true if nobody can complete the rotation to this secret: no node holds it, and too few shares exist. */
bool authority_is_lost(const struct authority_world *w, const struct authority_secret *s);
/* Lists and starts an instance. Returns NULL if there are too many. */
struct authority_node *authority_start(struct authority_world *w, uint8_t code);
/* Returns a random running instance, genuine or not as requested, or NULL. */
struct authority_node *authority_pick(struct authority_world *w, bool is_genuine);

static inline bool authority_is_genuine(const struct authority_node *n) {
    return n->code >= AUTHORITY_CODE_GENUINE;
}
static inline bool authority_is_leaked(const struct authority_world *w,
                                       const struct authority_secret *s) {
    return s->is_foreign || (s->leaks_at_ms != 0 && w->now_ms >= s->leaks_at_ms);
}

/* Returns true if the attacker has made the secret, or it is a later generation. */
static inline bool authority_is_false_root(const struct authority_secret *s) {
    return s->is_foreign || s->parent != NULL;
}

/* ---- authority_start.c: deep start states ---- */

/* Brings a new world into a random combination of states that random moves seldom reach. */
void authority_start_deep(struct authority_world *w);

/* ---- authority_node.c: a node's start, its secret and its generations ---- */

void authority_boot(struct authority_node *n);
void authority_crash(struct authority_node *n);
/* Does the node's periodic work, except for pulls. */
void authority_tick(struct authority_node *n);
/* Returns the node's state for that root, and creates it if necessary. */
struct rotation *authority_rotation(struct authority_node *n, const struct authority_secret *root);
/* Returns the newest generation in use, or NULL. */
struct authority_secret *authority_newest(const struct authority_node *n);
/* Returns true if the secret is a generation that the node uses. */
bool authority_uses(const struct authority_node *n, const struct authority_secret *s);
void authority_standing(const struct authority_node *n, const struct authority_secret *root,
                        struct adoption_standing *out);
/* Returns true if the node is ready. It may still await a restore. */
bool authority_is_ready(const struct authority_node *n);
bool authority_is_held(const struct authority_node *n);
bool authority_serves_data(const struct authority_node *n);

/* ---- authority_shares.c: what features/recovery does ---- */

/* Writes the entries from the root's child up to the secret, as a share's text has them. */
void authority_write_lineage(const struct authority_secret *s, struct generation_list *out);
/* Returns the generations of that root if the node accepts shares of them, or else NULL. */
struct rotation *authority_collecting(struct authority_node *n,
                                      const struct authority_secret *root);
/* Returns true if the share has completed a secret, and the node has taken it. */
bool authority_submit(const struct authority_submission *call);

/* ---- authority_peer.c: calls between members ---- */

/* Returns true if `n` lists `other`, and the network connects them. */
bool authority_reaches(const struct authority_node *n, const struct authority_node *other);
/* Returns true if the node holds the secret, for any purpose. */
bool authority_holds(const struct authority_node *n, const struct authority_secret *s);
/* Returns true if the registry shows one version for both. The attacker's instances choose theirs. */
bool authority_is_same_version(const struct authority_node *a, const struct authority_node *b);
/* FetchMasterSecret. `root` is what the request's state names: NULL if `n` wants a generation 0. Returns true if `n`
 * has received the secret. */
bool authority_fetch(struct authority_node *n, struct authority_node *giver,
                     const struct authority_secret *s, const struct authority_secret *root);
/* Performs the pulls that are due, and loses some of them. */
void authority_pull(struct authority_node *n, uint32_t loss_percent);
/* Pulls a read quorum. Returns true if the node then has every acknowledged write. */
bool authority_prove(struct authority_node *n);
/* Writes a record locally. */
struct store_stamp authority_put(struct authority_node *n, struct span key, struct span value);
/* Returns a record's value, or an empty span. */
struct span authority_get(const struct authority_node *n, struct span key);
/* Lets the members pull. Returns true once a write quorum has the write. */
bool authority_await_quorum(struct authority_node *n, const struct store_stamp *stamp);
void authority_voters(const struct authority_node *n, struct voter_set *out);

/* ---- authority_admission.c: what features/approval does ---- */

bool authority_admits(struct authority_node *n, const struct authority_node *member);
/* Applies the gifts that have authority under that root. */
void authority_take_gifts(struct authority_node *n, const struct authority_secret *root);
bool authority_may_give(struct authority_node *n, struct authority_node *member,
                        const struct authority_secret *s);
void authority_review(struct authority_node *n);
/* Approves the code, or withdraws the approval. Returns true if the node has acknowledged that. */
bool authority_decide(struct authority_node *n, uint32_t custodian, uint8_t code, bool approves);
/* Stores the records that approve and admit the attacker's instance, tagged with that secret. */
void authority_forge_approval(struct authority_node *n, const struct authority_node *attacker,
                              const struct authority_secret *tag);

/* ---- authority_data.c: the named key and backups ---- */

bool authority_has_loss(const struct authority_node *n);
/* Creates the key, or adds a version. Returns true if the node has acknowledged that. */
bool authority_rotate_key(struct authority_node *n);
void authority_disable_key(struct authority_node *n);
/* Encrypts at this node, and decrypts at any. */
void authority_use_key(struct authority_node *n);
/* Returns true if the node accepts a ciphertext of that version which was made with the secret. */
bool authority_decrypt(struct authority_node *n, uint32_t version,
                       const struct authority_secret *s);
void authority_backup(struct authority_node *n);
/* Restores fully if the node awaits that, and otherwise selectively. Returns true if it accepts the file. */
bool authority_restore(struct authority_node *n, const struct authority_file *file);
void authority_resume(struct authority_node *n);

/* ---- authority_people.c: operators and custodians. Each move acts through the given node. ---- */

/* Returns the code of a build that pins the latest generation, and has reviewed the wrong entries. */
uint8_t authority_build_latest(struct authority_world *w);
void authority_join(struct authority_node *n);
void authority_rotate_master(struct authority_node *n);
void authority_skip_foreign(struct authority_node *n);
void authority_approve(struct authority_node *n);
void authority_withdraw(struct authority_node *n);
void authority_accept_file(struct authority_node *n);
void authority_restore_file(struct authority_node *n);
void authority_abandon(struct authority_node *n);
void authority_declare_final(struct authority_node *n);
void authority_tidy_registry(struct authority_node *n);
/* Stops the attacker, and follows the operator's procedures. Fails unless they bring the service back. */
void authority_heal(struct authority_world *w);

/* ---- authority_custodians.c: custodians' folders. The hosts choose the node that each move reaches. ---- */

void authority_sync(struct authority_node *n);
void authority_give_folders(struct authority_node *n);
void authority_give_files(struct authority_node *n);
/* Delivers the submissions that the hosts have delayed. */
void authority_deliver(struct authority_node *n);
/* Custodians compare their folders with their records of real rotations, and remove the attacker's shares. */
void authority_clean_folders(struct authority_world *w);

/* ---- authority_attack.c: the attacker. Each move aims at the given node. ---- */

void authority_partition(struct authority_node *n);
void authority_reconnect(struct authority_node *n);
void authority_blind(struct authority_node *n);
void authority_block_read(struct authority_node *n);
void authority_lie(struct authority_node *n);
/* Lets the node read the true chain again. */
void authority_unblock(struct authority_node *n);
void authority_abandon_any(struct authority_node *n);
void authority_append_late(struct authority_node *n);
void authority_start_elsewhere(struct authority_node *n);
void authority_stop(struct authority_node *n);
void authority_unlist(struct authority_node *n);
void authority_relist(struct authority_node *n);
void authority_start_genuine(struct authority_node *n);
void authority_impersonate(struct authority_node *n);
void authority_request(struct authority_node *n);
void authority_push(struct authority_node *n);
void authority_change_hash(struct authority_node *n);
void authority_return_hash(struct authority_node *n);
void authority_append_own(struct authority_node *n);
void authority_fill_contract(struct authority_node *n);
void authority_skip_any(struct authority_node *n);
void authority_forge_file(struct authority_node *n);
void authority_submit_anonymously(struct authority_node *n);
void authority_forge_ciphertext(struct authority_node *n);
/* Fills the gift's state and wallets, as the attacker's instance does for that victim. */
void authority_forge_gift(const struct authority_node *attacker,
                          const struct authority_node *victim, struct approval_gift *gift);
/* Writes the report of the attacker's instance. */
void authority_forge_report(const struct authority_node *attacker, struct rotation_report *out);

/* ---- authority_check.c: the guarantees ---- */

_Noreturn void authority_fail(const struct authority_node *n, const char *what);
/* Identifies the lineage of the node's voter set, independently of approval_era. */
uint64_t authority_lineage(const struct authority_node *n);
/* Returns true if the node's newest generation is the attacker's, and its pin allows that. */
bool authority_is_deceived(const struct authority_node *n);
/* Checks every node. */
void authority_check(struct authority_world *w);
/* Call it when state flows from `from` to `n`. */
void authority_check_flow(struct authority_node *n, const struct authority_node *from);
/* Call it when the node takes up or publishes a secret while the hash is zero. */
void authority_check_first(const struct authority_node *n, const struct authority_secret *s);
/* Call it when the node admits other code by an approval, and gives it `s` unless that is NULL. */
void authority_check_approved(const struct authority_node *n, struct authority_node *member,
                              const struct authority_secret *s);
/* Call it with the result of a quorum read. */
void authority_check_key(const struct authority_node *n, const struct authority_key *key);
/* Call it when the node has acknowledged a new version with that secret, after one of generation `previous`. */
void authority_check_version(const struct authority_node *n, uint32_t version,
                             const struct authority_secret *s, uint32_t previous);

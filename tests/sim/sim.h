/* SPDX-License-Identifier: Apache-2.0 */
/* The state and functions that the simulator's files share. The simulator runs a cluster of 2 to 9
 * nodes in one process, from one seed. The nodes use the production code in src/core, and time,
 * network, chain and clients are simulated. The simulated node stands in for what src/node does
 * with threads and sockets.
 *
 * A machine is a host that outlives its processes. A cell is one key of one application. */
#pragma once

#include "auth/view.h"
#include "bootstrap/bootstrap.h"
#include "conditional.h"
#include "queue.h"
#include "replica/replica.h"
#include "state/clock.h"
#include "store/store.h"
#include "tally.h"

/* ---- Sizes ---- */

#define MACHINE_COUNT_MAX 9
#define APP_COUNT 4 /* The last one makes conditional writes. */
#define KEY_COUNT 5
#define CELL_COUNT (APP_COUNT * KEY_COUNT)
#define WRITE_COUNT_MAX 400 /* Of clients. */
#define CLIENT_COUNT_MAX 4
#define ENTRY_COUNT_MAX 48 /* Registry entries in a whole history. */
#define CHANGE_COUNT_MAX 160
#define BLOCK_COUNT_MAX 600
#define KNOWN_COUNT_MAX 96 /* Writers in a vector. */
#define PAGE_RECORD_COUNT_MAX 8
#define RECORD_BYTES_MAX 64 /* Key and ciphertext. */
#define HEARD_COUNT_MAX 64
#define FAULT_KIND_COUNT_MAX 12
#define CALL_COUNT_MAX 48
#define PARKED_COUNT_MAX 48
#define PIN_COUNT_MAX 48
#define KMS_APP_ID 7

/* ---- Durations, in simulated milliseconds ---- */

#define EPOCH_MS UINT64_C(1700000000000)
#define SKEW_MS 1000
#define WAIT_MS 2000
#define CALL_MS 3500 /* The longest pull. */
#define CACHE_TTL_MS 6000
#define SETTLE_MS (CACHE_TTL_MS + CALL_MS)
#define RETENTION_MS 15000
#define BLOCK_MS 1000
#define HEAD_STALL_MS 5000
#define CONFIRMATIONS 3
#define SEEN_WAIT_MS 1000
#define DURABILITY_WAIT_MS 3000
#define PROOF_WAIT_MS 1500
#define SILENCE_MS 8000
#define LEAVE_MS 4000
#define KEEP_MS 20000
#define DRAIN_MS 4000
#define CONVERGE_MS 90000

/* ---- Writes: every put and delete that a node accepted ---- */

enum durability { DURABILITY_LOCAL, DURABILITY_ONE_PEER, DURABILITY_QUORUM };

struct write {
    uint8_t cell;
    uint8_t client;
    uint8_t machine;
    bool tombstone;
    bool is_acked;       /* It has reached its requested durability. */
    bool is_tracked;     /* Acknowledged with QUORUM, and covered by the guarantee. */
    bool is_agreed;      /* The quorum was one of a voter set, whatever the registry lists. */
    bool was_split;      /* At that time a node with other voters served without it. */
    bool is_on_survivor; /* The node that returns after a restore has it. */
    bool is_everywhere;  /* At some time every node with its master secret had it. */
    uint8_t ciphertext_len;
    enum durability durability;
    uint32_t process_id;
    uint32_t secret; /* Which master secret it was made under. */
    struct store_stamp stamp;
    uint64_t ttl_ms;
    uint64_t at_ms;
    uint64_t acked_at_ms;
    uint32_t resets_before;     /* durability_resets when it was acknowledged. */
    uint32_t held_once;         /* Machines that crashed or dropped their state with it. */
    bool is_restored;           /* A backup has brought it back since all nodes were last lost. */
    struct store_stamp version; /* Of a conditional write; else none. */
    int operation;              /* Of a conditional put. */
};

/* ---- Chain ---- */

struct chain_entry {
    struct wallet wallet;
    uint8_t machine;
    char url[40];
    uint64_t id;
    uint64_t removed_at_ms; /* 0: it is still active. */
};

enum change_kind { CHANGE_ADD, CHANGE_REMOVE, CHANGE_HASH };

struct chain_change {
    uint64_t block;
    enum change_kind kind;
    uint32_t entry;
    struct bootstrap_hash hash;
};

#define TX_COUNT_MAX 24
struct chain_tx {
    struct bootstrap_hash hash;
    struct wallet from;
    uint64_t block; /* 0: in none. */
    bool is_lost;
    bool is_success;
};

struct chain {
    uint64_t head;
    uint64_t times_ms[BLOCK_COUNT_MAX];
    struct chain_entry entries[ENTRY_COUNT_MAX];
    size_t entry_count;
    struct chain_change changes[CHANGE_COUNT_MAX]; /* By block. */
    size_t change_count;
    struct chain_tx txs[TX_COUNT_MAX];
    size_t tx_count;
    uint64_t stalled_until_ms;
    /* The latest confirmed hashes, and when each was confirmed. */
    struct bootstrap_hash confirmed[64];
    uint64_t confirmed_at_ms[64];
    size_t confirmed_count;
    bool was_reset;                 /* To zero, after a hash had been set. */
    uint64_t members_changed_at_ms; /* When the registry last changed, at the head. */
};

/* The result of reading the chain at one block. */
struct chain_state {
    uint64_t members; /* Bit n: entry n is active. */
    struct bootstrap_hash hash;
};

/* ---- Network ---- */

enum message_kind {
    MESSAGE_PULL,
    MESSAGE_PAGE,
    MESSAGE_DIGEST,
    MESSAGE_DIGEST_ANSWER,
    MESSAGE_REFUSAL, /* Of either. */
    MESSAGE_VOTE,
    MESSAGE_VOTE_ANSWER,
};

/* A deep copy of what a call carries. Pointers inside point into it. */
struct message {
    struct message *next; /* In the list of free ones. */
    enum message_kind kind;
    uint8_t from;
    uint8_t to;
    uint32_t ticket;
    uint32_t process_id; /* Of the machine that asked. */
    struct wallet from_wallet;
    struct wallet to_wallet; /* The wallet that the caller expects. */
    bool is_held;            /* By a peer that hangs. */
    bool is_starting;        /* REFUSAL: the responder is not in service. */
    struct message *origin;  /* PAGE, until its records are read: the request. */
    struct vote *vote;       /* VOTE and VOTE_ANSWER. */
    size_t read_bytes;       /* Of the records read, as the log counts them. */
    uint64_t seen_last;      /* The log's end and the floor after the last section. */
    uint64_t seen_rise_count;
    struct replica_request request;
    struct replica_page page;
    struct replica_state state; /* DIGEST_ANSWER, and DIGEST. */
    struct store_known known;   /* DIGEST_ANSWER. */
    struct replica_digest digests[APP_COUNT];
    size_t digest_count;
    size_t heard_count;
    size_t record_count;
    struct replica_record records[PAGE_RECORD_COUNT_MAX];
    uint8_t bytes[PAGE_RECORD_COUNT_MAX][RECORD_BYTES_MAX];
    struct store_known_entry entries[2 * KNOWN_COUNT_MAX]; /* Of all vectors above. */
    struct replica_heard heard[HEARD_COUNT_MAX];           /* Of the request or the page. */
};

struct link {
    bool is_cut;
    uint8_t loss_percent;
    uint8_t duplicate_percent;
    uint16_t jitter_ms;
    uint16_t delay_ms;
};

/* ---- Nodes ---- */

struct task_slot {
    bool is_running;
    enum bootstrap_task task;
    uint32_t ticket;
    uint32_t serial;
    struct bootstrap_action action;
    uint64_t block; /* What a read of the chain sees; 0: it cannot be read. */
    uint64_t deadline_ms;
};
#define TASK_SLOT_COUNT 32

/* A pull or digest request that this node has sent. */
struct call {
    bool is_used;
    bool is_digest;
    bool has_begun; /* page is being merged. */
    uint32_t ticket;
    uint8_t to;
    struct message *page;
    struct replica_merging merging;
};

/* A long poll that waits at this node. */
struct parked {
    struct message *request; /* NULL: free. */
    uint32_t serial;
};

enum chain_fault { CHAIN_FINE, CHAIN_FROZEN, CHAIN_OLD, CHAIN_UNREADABLE };

/* A node that waits for custodians. */
struct waiting {
    bool is_waiting;
    bool is_joined;
    struct wallet collector; /* As this node has it. */
    uint32_t given;          /* A bit for each custodian. */
    uint8_t hold[REPLICA_HOLD_BYTES];
};

/* More than a history has of one machine. */
#define WALLET_GEN_MAX 64u

struct machine {
    uint8_t idx;
    /* State that outlives a crash. */
    uint32_t process_id;
    uint32_t wallet_gen;
    struct wallet wallet;
    uint8_t tee_pubkey[8];
    char url[40];
    bool is_used; /* Has ever been a member. */
    uint64_t retired_at_ms;
    bool is_retired;   /* Removed from the cluster, until it returns. */
    int64_t wall_ms;   /* The offset of its wall clock from the true time. */
    bool is_clock_bad; /* It started with a wrong clock; only a restart fixes that. */
    bool is_small;     /* It started with little memory. */
    bool is_old;       /* It runs early 0.1.0, which has no voter set. */
    bool is_previous;  /* Of the release with voter sets and without conditional writes. */
    uint64_t hung_until_ms;
    enum chain_fault chain_fault;
    uint64_t chain_fault_until_ms;
    uint64_t frozen_block;
    bool is_hostile;
    uint64_t last_wall_ms; /* Its clock's greatest value before it went down. */
    /* The latest incarnation under each wallet, even if it has ended; indexed by wallet_gen. */
    uint8_t writers[WALLET_GEN_MAX][STORE_WRITER_BYTES];

    /* State that is lost with the process. */
    bool is_up;
    bool is_serving;
    bool was_in_service;
    bool is_held; /* It refuses data calls, after a recovery. */
    struct waiting waiting;
    bool was_away;       /* It has seen itself unlisted since its store was last empty. */
    bool is_left_behind; /* It lacks a delete that was collected while it was away. */
    uint64_t self_id;
    bool is_draining;
    bool is_clock_right;
    uint64_t booted_at_ms;
    uint64_t state_since_ms; /* When its store was last empty. */
    uint64_t mono_base_ms;
    uint64_t drain_until_ms;
    struct store *store;
    struct replica *replica;
    struct consensus *consensus;
    uint64_t vote_at_ms; /* When consensus is stepped next. */
    struct bootstrap bootstrap;
    struct auth_view *view;
    struct state_clock clock;
    uint32_t secret;         /* The number of the held one; 0: none. */
    uint32_t pending_secret; /* Of the task that has just ended. */
    uint32_t tx;             /* 1 + the number of the transaction sent last. */
    uint64_t members_as_of_ms;
    uint64_t members; /* As in struct chain_state: what it was told last. */
    struct task_slot tasks[TASK_SLOT_COUNT];
    uint32_t task_serial;
    bool has_snapshot_task;
    uint32_t snapshot_ticket;
    uint64_t snapshot_until_ms;
    struct call calls[CALL_COUNT_MAX];
    struct parked parked[PARKED_COUNT_MAX];
    uint32_t parked_serial;
    uint64_t serve_at_ms; /* When the long polls are checked again; UINT64_MAX: not scheduled. */
    struct wallet pins[PIN_COUNT_MAX];
    size_t pin_count;
    uint64_t wake_at_ms;
    uint64_t step_due_ms; /* Of bootstrap. */
    uint64_t tick_due_ms;
    uint64_t voter_set; /* The number of the one it knew last. */
    struct replica_stats last_stats;
    struct store_stats last_store_stats;
    /* The greatest stamp of each cell that this store has held. */
    struct store_stamp best[CELL_COUNT];
};

/* ---- Clients ---- */

struct client {
    uint64_t app_id;
    uint8_t machine;
    bool has_op;
    uint8_t op_cell;
    uint8_t op_kind;
    uint8_t tries;
    uint64_t due_ms;
    uint64_t wait_until_ms;     /* 0: does not wait for what it has seen. */
    bool wants_proof;           /* Of a get that finds nothing. */
    uint64_t moment;            /* From replica_ask_absence; 0: no proof was requested. */
    uint32_t moment_process_id; /* The node's process_id at that moment. */
    uint64_t moment_ms;
    int write; /* The write whose durability it waits for, or -1. */
    uint64_t write_until_ms;
    struct store_stamp seen;  /* The greatest of all responses. */
    struct store_stamp wrote; /* Its own latest write. */
    struct store_stamp
        /* Its own latest write of each cell, unless the response reported may_miss. */
        last[CELL_COUNT];
};

/* ---- The loss of all nodes ---- */

/* A backup. */
struct copy {
    uint32_t secret;                  /* 0: there is none. */
    struct write *writes[CELL_COUNT]; /* NULL: no record. */
    struct store_stamp replaced[CELL_COUNT];
};

struct backup_restorer;
/* The restore of a backup. */
struct restore {
    struct backup_restorer *restorer; /* NULL: none is under way. */
    uint8_t machine;
    uint32_t process_id;
};

enum story { STORY_NONE, STORY_TRANSFER, STORY_RETURN }; /* survivor.c */

struct disaster {
    enum story story;
    struct machine *survivor;  /* NULL until the story begins. */
    size_t return_first_write; /* The first write after the survivor became unreachable. */
    uint64_t too_early_ms;     /* When a restore last failed on a record dated in the future. */
    uint64_t last_reset_ms;    /* When a node last dropped its data. */
    uint64_t last_copy_at_ms;  /* No backup is taken later; 0: no limit. */
    bool is_drawn;             /* Most seeds have none. */
    uint32_t stops_left;
    uint64_t stop_at_ms;
    uint32_t secret;        /* The secret whose shares the custodians have; 0: none. */
    bool is_lost;           /* That secret's data was lost, and no node may serve data. */
    size_t first_write;     /* Earlier writes were lost with it. */
    uint32_t lost_secret;   /* Of that loss; a later stop may be under another. */
    size_t confirmed_count; /* The chain's, then; 0: its hash was about to change. */
    struct copy copy;
    bool is_copy_gone;
    bool has_owner_acted; /* The owner has ended a hold, and so has accepted a loss. */
    struct restore restore;
    bool has_restored; /* Since the last loss: these writes. */
    const struct write *restored[CELL_COUNT];
    uint32_t resets_before; /* durability_resets then. */
};

/* ---- The world ---- */

struct world {
    uint64_t seed;
    struct rng rng;
    FILE *trace; /* NULL: none. */
    uint64_t now_ms;
    uint64_t event_count;
    struct queue queue;
    struct chain chain;
    struct link links[MACHINE_COUNT_MAX][MACHINE_COUNT_MAX];
    struct machine machines[MACHINE_COUNT_MAX];
    size_t machine_count;
    struct client clients[CLIENT_COUNT_MAX];
    size_t client_count;
    struct write writes[WRITE_COUNT_MAX + COMMIT_COUNT_MAX];
    size_t write_count;
    struct message *free_messages;
    size_t message_count;
    struct bootstrap_hash secret_hashes[SECRET_COUNT_MAX]; /* By number; [0] is none. */
    uint32_t secret_count;
    uint32_t boot_count;
    uint32_t durability_resets;
    uint32_t old_percent;                         /* Of nodes that start with early 0.1.0. */
    enum tally fault_kinds[FAULT_KIND_COUNT_MAX]; /* What this seed draws from. */
    uint32_t fault_kind_count;
    uint64_t fault_kinds_seen;
    uint64_t fault_end_ms;
    uint64_t healed_at_ms;
    bool is_healed;
    bool is_same_member; /* The next registration is that of a restarted member. */
    bool is_over;
    bool is_collecting; /* After convergence: until nothing dead is left. */
    uint64_t collect_until_ms;
    /* The greatest stamp of each cell that any node has collected, by master secret. */
    struct store_stamp collected[SECRET_COUNT_MAX][CELL_COUNT];
    struct disaster disaster;
    struct conditional conditional;
    struct tallies tallies;
};

/* ---- world.c ---- */

/* Runs one seed to its end. On a violation, prints it and exits with status 1. */
void world_run(uint64_t seed, FILE *trace, struct tallies *sum);
_Noreturn void world_fail(struct world *w, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void world_trace(struct world *w, const char *format, ...) __attribute__((format(printf, 2, 3)));
#define TRACE(w, ...)                      \
    do {                                   \
        if ((w)->trace != NULL) {          \
            world_trace((w), __VA_ARGS__); \
        }                                  \
    } while (0)
void world_count(struct world *w, enum tally what);
void world_count_by(struct world *w, enum tally what, uint64_t times);
void world_after(struct world *w, uint64_t span_ms, struct event event);

/* ---- chain.c ---- */

/* Until chain_begin, registrations count as older than the first node. */
void chain_init(struct world *w);
void chain_begin(struct world *w);
void chain_block(struct world *w);
void chain_read(const struct chain *c, uint64_t block, struct chain_state *out);
uint32_t chain_register(struct world *w, const struct machine *m);
void chain_remove_entry(struct world *w, uint32_t entry);
void chain_set_hash(struct world *w, const struct bootstrap_hash *hash);
void chain_reorganise(struct world *w, uint32_t depth);
/* Sends a transaction and returns its number. */
uint32_t chain_send(struct world *w, const struct wallet *from, const struct bootstrap_hash *hash);
enum bootstrap_tx chain_ask_tx(const struct world *w, uint32_t tx);
/* Returns true if the hash was the confirmed one at some time after since_ms. */
bool chain_was_confirmed(const struct world *w, const struct bootstrap_hash *hash,
                         uint64_t since_ms);
/* The newest block a machine sees now; 0: it cannot read the chain. */
uint64_t chain_seen_by(struct world *w, struct machine *m);
/* The active entry with that wallet in a state, or -1. */
int chain_find(const struct world *w, const struct chain_state *state, const struct wallet *wallet);

/* ---- net.c ---- */

struct message *message_take(struct world *w);
void message_give(struct world *w, struct message *message);
struct message *message_copy(struct world *w, const struct message *from);
/* Takes ownership of the message. */
void net_send(struct world *w, struct message *message);
bool net_is_reachable(struct world *w, const struct machine *a, const struct machine *b);

/* ---- node.c ---- */

uint64_t node_mono_ms(const struct world *w, const struct machine *m);
/* Of a machine with enough memory; without hash_key and writer. */
void node_store_cfg(struct store_cfg *out);
uint64_t node_unix_ms(const struct world *w, const struct machine *m);
struct replica_now node_now(struct world *w, const struct machine *m);
void node_boot(struct world *w, struct machine *m);
void node_crash(struct world *w, struct machine *m);
void node_wake(struct world *w, struct machine *m);
/* Wakes the machine now. */
void node_hurry(struct world *w, struct machine *m);
void node_judge(struct world *w, struct machine *m);
/* Called before the store is emptied. Writes the machine's next incarnation. */
void node_lose_state(struct world *w, struct machine *m, uint8_t writer[static STORE_WRITER_BYTES]);
/* Notifies the calls and long polls that wait for a change on this machine. */
void node_changed(struct world *w, struct machine *m);
void node_serve_after(struct world *w, struct machine *m, uint64_t span_ms);
void node_set_members(struct world *w, struct machine *m, const struct chain_state *state);
/* Adds the modules' counters since the last call to the tallies. */
void node_tally(struct world *w, struct machine *m);
enum auth_outcome node_judge_caller(struct world *w, struct machine *m,
                                    const struct wallet *wallet);

/* ---- driver.c: the tasks of the bootstrap module ---- */

void driver_step(struct world *w, struct machine *m, const struct bootstrap_event *event);
void driver_end(struct world *w, struct machine *m, uint32_t slot, uint32_t serial);
void driver_tick(struct world *w, struct machine *m);
/* Returns true if the machine could hand out the secret with that hash. */
bool driver_has_secret(const struct world *w, const struct machine *m,
                       const struct bootstrap_hash *hash);

/* ---- peer.c ---- */

void peer_pump(struct world *w, struct machine *m, uint64_t *next_ms);
void peer_receive(struct world *w, struct message *message);
void peer_call_over(struct world *w, struct machine *m, uint32_t ticket);
void peer_serve_parked(struct world *w, struct machine *m);
void peer_parked_end(struct world *w, struct machine *m, uint32_t serial);
/* Returns an empty response to the request. */
struct message *peer_answer_to(struct world *w, const struct message *request,
                               enum message_kind kind);
/* Responds to the request with a refusal. */
void peer_refuse(struct world *w, const struct message *request, bool is_starting);
void peer_merge(struct world *w, struct machine *m, uint32_t ticket);
void peer_drop_all(struct world *w, struct machine *m);

/* ---- reading.c ---- */

/* Sends a response, and takes ownership of it. */
void peer_deliver(struct world *w, struct machine *m, struct message *answer);
/* Continues to read the page, and sends it when it is complete. Takes ownership of it. */
void peer_read_on(struct world *w, struct machine *m, struct message *page);
/* The same after a pause. */
void peer_read(struct world *w, struct machine *m, struct message *page);

/* ---- hostile.c ---- */

void hostile_page(struct world *w, struct machine *m, struct message *page);
void hostile_request(struct world *w, struct machine *m, struct message *request);
void hostile_digest(struct world *w, struct machine *m, struct message *answer);

/* ---- client.c ---- */

void client_init(struct world *w);
void client_step(struct world *w, struct client *c);
void cell_key(unsigned cell, char key[static 8]);
/* Writes the value of a write, which identifies the write and its cell. */
void write_bytes(const struct world *w, const struct write *write, uint8_t *out);
/* Checks the writes that wait for acknowledgements at a node. */
void client_check_acks(struct world *w, struct machine *m);

/* ---- fault.c ---- */

void fault_init(struct world *w);
void fault_some(struct world *w);
/* A machine that has just booted crashes, and boots at once. */
void fault_stumble(struct world *w, struct machine *m);
/* Draws another kind of fault for this seed. */
void fault_draw(struct world *w);
void fault_heal(struct world *w);
void fault_heal_hash(struct world *w);
/* Stops all nodes at once, apart from `spared`, which may be NULL, and starts new instances.
 * Returns false if there have been too many instances. */
bool fault_stop_all(struct world *w, const struct machine *spared);

/* ---- disaster.c, restore.c ---- */

void disaster_init(struct world *w);
/* Runs the next actions of the custodians and the owner. */
void disaster_step(struct world *w);
/* A machine has gone down. */
void disaster_note_crash(struct world *w);
bool disaster_is_living(const struct world *w, const struct machine *m);
/* Returns true if custodians could recover the secret with that hash. */
bool disaster_has_custodians(const struct world *w, const struct bootstrap_hash *hash);
/* Returns true if the hash on chain must not be reset (docs/operators/recovery.md). */
bool disaster_bars_reset(const struct world *w);
/* Called when m has asked the machines in that bit mask for the secret in vain. Returns true if no
 * responding machine has it, so that m waits for custodians. */
bool disaster_wait(struct world *w, struct machine *m, uint32_t machines);
/* Returns true if m has combined the shares, so that the secret is now its pending one. */
bool disaster_take(struct world *w, struct machine *m);
void restore_step(struct world *w);
void restore_close(struct world *w);

/* ---- survivor.c ---- */

/* Draws the story of a disaster. */
void survivor_init(struct world *w);
/* Picks the survivor when the disaster is due. Returns false if it has to be tried again. */
bool survivor_begin(struct world *w);
/* To be called after each event. */
void survivor_step(struct world *w);
void survivor_note_restored(struct world *w);
/* After convergence: m must have every write of the survivor, and every write since the disaster. */
void survivor_check(struct world *w, const struct machine *m);

/* ---- check.c ---- */

/* Returns the stamp of what a node holds for a cell, dead or alive; none for nothing. */
struct store_stamp check_held_stamp(const struct machine *m, unsigned cell);
/* Returns true if the node has the write or a later one, or if that was collected. */
bool check_has(const struct world *w, const struct machine *m, const struct write *write);

/* After records were merged or written. */
void check_held(struct world *w, struct machine *m, uint64_t app_id, struct span key);
void check_all_held(struct world *w, struct machine *m);
void check_collected(struct world *w, struct machine *m);
/* The store is about to be lost. */
void check_losing(struct world *w, struct machine *m);
void check_acked(struct world *w, struct machine *m, struct write *write);
/* m has restored the write, and reports that a majority has it. */
void check_restored(struct world *w, struct machine *m, struct write *write,
                    const struct store_stamp *last);
void check_in_service(struct world *w, struct machine *m);
void check_serving(struct world *w, const struct machine *m);
/* m is about to serve a data call. */
void check_data_call(struct world *w, const struct machine *m);
/* m has stopped awaiting a restore. */
void check_released(struct world *w, const struct machine *m);
/* m is about to generate a master secret. */
void check_generating(struct world *w, const struct machine *m);
/* m has just served a caller with that wallet. */
void check_caller(struct world *w, const struct machine *m, const struct wallet *wallet);
void check_node(struct world *w, struct machine *m);
void check_registry_changed(struct world *w);
void check_read(struct world *w, struct machine *m, struct client *c, unsigned cell);
/* m reports that the cell is empty, and that it has every write that was on a quorum at
 * asked_at_ms. */
void check_absent(struct world *w, struct machine *m, unsigned cell, uint64_t asked_at_ms);
bool check_converged(struct world *w, char why[static 200]);
void check_end(struct world *w);
/* Returns a node that serves, or NULL. */
struct machine *check_any_serving(struct world *w);
/* Writes each node's data to the trace. */
void check_show(struct world *w);
bool check_nothing_dead(struct world *w);
/* The write with that stamp, or NULL. */
struct write *check_find_write(struct world *w, const struct store_stamp *stamp);
bool check_is_dead(const struct write *write, uint64_t unix_ms);

/* SPDX-License-Identifier: Apache-2.0 */
/* The state of the on-chain registry reader, and the functions that its files (chain*.c) share.
 * Only the chain's owner thread uses them. */
#pragma once

#include "ethereum/jsonrpc.h"
#include "ethereum/sources.h"
#include "registry/chain.h"
#include "registry/contracts.h"

/* The length of an app's list of active instances at the last read. Indexed by app id modulo
 * CHAIN_SIZE_COUNT. */
#define CHAIN_SIZE_COUNT 1024
struct chain_size {
    uint64_t app_id;
    size_t listed_count; /* 0 if unknown. */
    size_t asked_count;  /* Known wallets of the app in this read. */
};

/* An instance in the KMS app's list of active instances. */
struct chain_member {
    struct registry_question question;
    bool is_done;         /* Finished in the current read. */
    bool is_departed;     /* It has left the list, and is kept only for the current read. */
    uint64_t again_at_ms; /* If its record was rejected: when to read it again. */
    uint64_t url_hash;    /* Equal URLs have equal hashes. */
};

struct chain {
    struct registry_chain_cfg cfg; /* With defaults applied. rpc_url is NULL. */
    struct jsonrpc *rpc;           /* NULL with chain sources. */
    bool has_head;
    struct head head;
    uint64_t base_fee_wei;  /* Of head; 0 when the chain has none. */
    uint64_t as_of_mono_ms; /* This and the next two are as in struct sources_head. */
    uint64_t as_of_unix_ms;
    bool is_halted;
    uint64_t head_read_ms; /* Monotonic. */

    /* chain_servers.c */
    size_t server_idx; /* The server that head came from. */
    struct head_anchor anchor;
    uint64_t sent_at_ms;      /* When the last batch was last sent. */
    uint64_t state_due_at_ms; /* The end of the wait for head's state, by the real clock; or 0. */
    uint64_t newest_unix_s;   /* The latest timestamp of any server's head. */
    bool has_refused_old;     /* This read has refused the head with that timestamp as too old. */
    uint64_t old_until_ms;    /* Until then, that head is accepted. */

    /* For chain_reads.c: what was learned about the server, and the time that it spent on reads. */
    uint64_t single_until_ms; /* Until then, assume that there is no Multicall3. */
    uint64_t few_until_ms;    /* Until then, assume that the server needs smaller calls. */
    uint64_t whole_until_ms;  /* Until then, or a success, assume that smaller calls fail too. */
    uint64_t busy_ms;
    /* Limits learned from timeouts; 0 means none. */
    uint32_t slot_count_max; /* Storage slots in one eth_call. */
    uint32_t call_count_max; /* eth_calls in one request. */

    struct chain_size sizes[CHAIN_SIZE_COUNT];

    /* chain_members.c */
    struct chain_member **members; /* Sorted by wallet. */
    size_t member_count;
    size_t member_turn;                  /* The next member to be reread in full. */
    const struct auth_instance **listed; /* The last listing borrows this array. */

    /* The master secret's hash at the last read, and the block at which it was first seen. */
    bool has_hash;
    uint8_t hash[CHAIN_HASH_BYTES];
    struct head hash_since;
    bool has_confirmed;
    uint8_t confirmed_hash[CHAIN_HASH_BYTES];
};

/* Sets chain->head to the newest block. Unless is_new, reuses a head younger than head_reuse_ms. */
RC chain_refresh_head(struct chain *chain, bool is_new, struct status *why);
/* Returns a new JSON value that names a block in a call, or NULL if out of memory. */
json_t *chain_block_json(const struct chain *chain, const struct head *block);
/* Reads the block that is depth blocks below the head. A light client needs none of its state. */
RC chain_read_block(struct chain *chain, uint64_t depth, struct head *out, struct status *why);

/* Returns true if chain->head confirms the block (chain.h). Ignores the block's hash. */
bool chain_is_confirmed(const struct chain *chain, const struct head *block);
/* Finds the newest block that chain->head confirms, by reading about ten headers. UNAVAILABLE,
 * without a message, if there is none. */
RC chain_find_confirmed(struct chain *chain, struct head *out, struct status *why);

/* Prepends the server's name to the error message. Returns rc. */
RC chain_blame(const struct chain *chain, struct rc rc, struct status *why);
/* Prepends the server's name and the function whose return data was invalid. Returns TOO_BIG if
 * rc is TOO_BIG, otherwise MALFORMED. */
RC chain_refuse(const struct chain *chain, struct rc rc, enum abi_function function,
                struct status *why);

/* ---- Servers (chain_servers.c) ---- */

/* Sends a batch; every request of a chain passes through here. Repeats it for state_wait_ms while the
 * server lacks a block that it has announced. After a failure the next read starts with a new head. */
RC chain_send(struct chain *chain, struct jsonrpc_batch *batch, struct status *why);
/* Checks the current server's head, and sets chain->as_of_mono_ms. Has the errors of head_take. */
RC chain_date_head(struct chain *chain, const struct head *head, struct head_instant at,
                   struct status *why);
/* A whole read at one server. It starts with chain_refresh_head, and is safe to repeat. */
typedef struct rc (*chain_read_fn)(struct chain *chain, void *arg, struct status *why);
/* Runs read at the first server where it succeeds. Calls must not be nested. */
RC chain_run(struct chain *chain, chain_read_fn read, void *arg, struct status *why);

/* ---- Many calls at one block (chain_reads.c) ---- */

enum chain_read_state {
    CHAIN_READ_WANTED,
    CHAIN_READ_DONE,
    CHAIN_READ_REVERTED,
    CHAIN_READ_FAILED /* The server could not read a list, perhaps because it is too long. */
};

struct chain_read {
    enum abi_function function;
    struct abi_word args[ABI_ARG_COUNT_MAX];
    uint32_t slot_count; /* An estimate of the storage slots that it reads. */
    size_t next;         /* Index + 1 of the next read in its bucket, or 0. */
    enum chain_read_state state;
    struct span data; /* The return data, or the error message. */
    /* The first user decodes the data into these fields. */
    bool is_decoded;
    unsigned status;        /* Of an app or a version. */
    struct wallet *wallets; /* Of a list; sorted. */
    size_t wallet_count;
};

#define CHAIN_READ_BUCKET_COUNT 1024

/* A set of contract calls, without duplicates. Zero it and set block to start. */
struct chain_reads {
    struct head block;
    struct chain_read *at;
    size_t count;
    size_t capacity;
    size_t made_count;                       /* Calls below this index have results. */
    size_t buckets[CHAIN_READ_BUCKET_COUNT]; /* Index + 1 of each bucket's first read. */
    void **owned;                            /* Allocations that the results borrow from. */
    size_t owned_count;
    size_t owned_capacity;
};
/* Frees the calls and their results. */
void chain_reads_close(struct chain_reads *reads);
/* Takes ownership of ptr, even on error. Accepts NULL. NOMEM. */
RC chain_reads_own(struct chain_reads *reads, void *ptr);

struct chain_want {
    enum abi_function function;
    struct abi_word args[ABI_ARG_COUNT_MAX];
    uint32_t slot_count;
};
/* Adds a call for the next chain_reads_make, unless it is already in the set, and sets *idx to
 * its index. NOMEM. */
RC chain_reads_want(struct chain_reads *reads, const struct chain_want *want, size_t *idx);
/* Returns true if the call is in the set, whether or not it has been made. */
bool chain_reads_has(const struct chain_reads *reads, const struct chain_want *want);
/* Makes all outstanding calls, in as few eth_calls as the server accepts. After TIMEOUT the
 * following requests are smaller. */
RC chain_reads_make(struct chain *chain, struct chain_reads *reads, struct status *why);
/* Borrows the return data of call idx. MALFORMED if it reverted or there is no contract;
 * UNAVAILABLE. */
RC chain_reads_data(struct chain *chain, const struct chain_reads *reads, size_t idx,
                    struct span *out, struct status *why);
/* Makes one call at the reads' block. *data borrows from reads. */
RC chain_read_one(struct chain *chain, struct chain_reads *reads, const struct chain_want *want,
                  struct span *data, struct status *why);

/* ---- Wallet lookups (chain_facts.c) ---- */

/* Implements registry_ops.read, at a single block. */
RC chain_read(struct chain *chain, const struct registry_reading *reading, struct status *why);
/* Advances one lookup. If all its calls have results, sets the question's facts or rc, and
 * *is_done. Otherwise adds the missing calls to reads. A returned error concerns all lookups. */
RC chain_answer(struct chain *chain, struct chain_reads *reads, struct registry_question *question,
                bool *is_done);
/* Remembers a stop that *facts shows at chain->head, or applies a remembered one (chain_stops.h). May
 * read a block. */
void chain_apply_stops(struct chain *chain, struct auth_facts *facts);

/* Reads an app, unless reads already has it. Assumes that its owner may be a contract. */
RC chain_read_app(struct chain *chain, struct chain_reads *reads, uint64_t app_id,
                  struct registry_app *out, struct status *why);

struct chain_want chain_want_app(uint64_t app_id);
struct chain_want chain_want_version(uint64_t app_id, uint64_t version_id);
struct chain_want chain_want_list(struct chain *chain, uint64_t app_id);
/* Decodes the result of a list call into sorted wallets. Errors are those of chain_reads_data. */
RC chain_list(struct chain *chain, struct chain_reads *reads, size_t idx, struct status *why);
bool chain_list_has(const struct chain_read *list, const struct wallet *wallet);

/* ---- The members (chain_members.c) ---- */

/* Prepares the members for a new read. */
void chain_members_begin(struct chain *chain);
/* Applies the KMS app's list: drops instances that left, and queues new instances for reading,
 * newest first. *out receives the number left for later reads, or why the list is invalid. */
RC chain_members_sync(struct chain *chain, struct chain_reads *reads, size_t list_idx,
                      struct registry_listing *out);
/* Adds a listed KMS instance that was just looked up by wallet. It is probably alive, and might
 * otherwise be the last one to be read. */
RC chain_members_adopt(struct chain *chain, const struct chain_read *list,
                       const struct registry_question *question);
/* Advances the members' lookups, like chain_answer. */
RC chain_members_answer(struct chain *chain, struct chain_reads *reads);
/* Lists the members that satisfy the peer rule. NOMEM. */
RC chain_members_list(struct chain *chain, struct registry_listing *out);
void chain_members_close(struct chain *chain);

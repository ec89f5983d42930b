/* SPDX-License-Identifier: Apache-2.0 */
/* What the chain's files share. */
#pragma once

#include "ethereum/jsonrpc.h"
#include "registry/chain.h"
#include "registry/contracts.h"

/* How many active instances an app had when they were listed last, by app id modulo the count. */
#define CHAIN_SIZE_COUNT 1024
struct chain_size {
    uint64_t app_id;
    size_t listed_count; /* 0: not known. */
    size_t asked_count;  /* Known wallets of the app in this read. */
};

/* An instance of the KMS's app that stood in the list of active ones. */
struct chain_member {
    struct registry_question question;
    bool is_done;         /* In this read. */
    uint64_t again_at_ms; /* Its record was refused: it is not read again before. */
    uint64_t url_hash;    /* Equal URLs have equal ones. */
};

struct chain {
    struct registry_chain_cfg cfg; /* With the defaults; rpc_url is NULL. */
    struct jsonrpc *rpc;
    struct head_anchor anchor;
    bool has_head;
    struct head head;
    uint64_t base_fee_wei; /* Of head; 0 when the chain has none. */
    uint64_t as_of_mono_ms;
    uint64_t head_read_ms; /* Monotonic. */

    /* chain_reads.c: until when, and how long what was read kept the server busy. */
    uint64_t single_until_ms; /* There is no Multicall3. */
    uint64_t few_until_ms;    /* The server does not take as much in one call as others. */
    uint64_t busy_ms;
    /* Limits learned from timeouts; 0 means none. */
    uint32_t slot_count_max; /* Storage slots in one eth_call. */
    uint32_t call_count_max; /* eth_calls in one request. */

    struct chain_size sizes[CHAIN_SIZE_COUNT];

    /* chain_members.c */
    struct chain_member **members; /* By wallet. */
    size_t member_count;
    size_t member_turn;                  /* Who is read whole next. */
    const struct auth_instance **listed; /* What the last listing lends. */

    /* The master secret's hash as it was read last, and since which block it has been so. */
    bool has_hash;
    uint8_t hash[CHAIN_HASH_BYTES];
    uint64_t hash_since_block;
    bool has_confirmed;
    uint8_t confirmed_hash[CHAIN_HASH_BYTES]; /* What had stood for confirmation_count blocks. */
};

/* Makes chain->head the newest block, or one read at most head_reuse_ms ago unless is_new. */
RC chain_refresh_head(struct chain *chain, bool is_new, struct status *why);
/* Sends; on failure the next read begins with a new head. */
RC chain_send(struct chain *chain, struct jsonrpc_batch *batch, struct status *why);

/* Puts before the sentence which server it is about. Gives rc. */
RC chain_blame(const struct chain *chain, struct rc rc, struct status *why);
/* Puts before it that the function's return data was refused, and by whom it was given. Gives rc as this
 * room's callers expect it. */
RC chain_refuse(const struct chain *chain, struct rc rc, enum abi_function function,
                struct status *why);

/* ---- Many calls of one block (chain_reads.c) ---- */

enum chain_read_state {
    CHAIN_READ_WANTED,
    CHAIN_READ_DONE,
    CHAIN_READ_REVERTED,
    CHAIN_READ_FAILED /* A list that the server could not read, maybe for its length. */
};

struct chain_read {
    enum abi_function function;
    struct abi_word args[ABI_ARG_COUNT_MAX];
    uint32_t slot_count; /* About how much storage it reads. */
    size_t next;         /* In its bucket: place + 1. */
    enum chain_read_state state;
    struct span data; /* What it returned, or in words why it did not. */
    /* Decoded once, by who reads it. */
    bool is_decoded;
    unsigned status;        /* Of an app or a version. */
    struct wallet *wallets; /* Of a list, in order. */
    size_t wallet_count;
};

#define CHAIN_READ_BUCKET_COUNT 1024

/* Embedded; zero with a block is empty. The same call is made once. */
struct chain_reads {
    uint64_t block;
    struct chain_read *at;
    size_t count;
    size_t room;
    size_t made_count;                       /* Those before are answered. */
    size_t buckets[CHAIN_READ_BUCKET_COUNT]; /* Place + 1 of the first. */
    void **owned;                            /* What the answers lend from. */
    size_t owned_count;
    size_t owned_room;
};
/* Frees. */
void chain_reads_close(struct chain_reads *reads);
/* Has the reads free ptr; on error it is freed at once. Accepts NULL. NOMEM. */
RC chain_reads_own(struct chain_reads *reads, void *ptr);

struct chain_want {
    enum abi_function function;
    struct abi_word args[ABI_ARG_COUNT_MAX];
    uint32_t slot_count;
};
/* Gives the place of the call, which is made with the next chain_reads_make unless it was. NOMEM. */
RC chain_reads_want(struct chain_reads *reads, const struct chain_want *want, size_t *idx);
/* Whether it is wanted or made. */
bool chain_reads_has(const struct chain_reads *reads, const struct chain_want *want);
/* Makes the calls that were not made, in as few eth_calls as the server takes. OK: none is wanted any
 * more. After TIMEOUT the following requests are smaller. */
RC chain_reads_make(struct chain *chain, struct chain_reads *reads, struct status *why);
/* Lends what the idx-th returned. MALFORMED: it reverted, or there is no contract. UNAVAILABLE. */
RC chain_reads_data(struct chain *chain, const struct chain_reads *reads, size_t idx,
                    struct span *out, struct status *why);

/* ---- What is known of wallets (chain_facts.c) ---- */

/* registry_ops.read's work, at one block. */
RC chain_read(struct chain *chain, const struct registry_reading *reading, struct status *why);
/* Goes on with a question. Once all is read it fills facts or rc and gives true; until then what is
 * missing is wanted. Errors are not about the question alone. */
RC chain_answer(struct chain *chain, struct chain_reads *reads, struct registry_question *question,
                bool *is_done);

struct chain_want chain_want_app(uint64_t app_id);
struct chain_want chain_want_list(struct chain *chain, uint64_t app_id);
/* Decodes a list that was made: its wallets in order. As chain_reads_data. */
RC chain_list(struct chain *chain, struct chain_reads *reads, size_t idx, struct status *why);
bool chain_list_has(const struct chain_read *list, const struct wallet *wallet);

/* ---- The members (chain_members.c) ---- */

/* Before a read. */
void chain_members_begin(struct chain *chain);
/* Takes the KMS app's list in: who left it is forgotten, who came is to be read, the latest first.
 * Says in *out how many are left for a later read, or why the list is refused. */
RC chain_members_sync(struct chain *chain, struct chain_reads *reads, size_t list_idx,
                      struct registry_listing *out);
/* Takes over what was read of an instance of the KMS's app that is listed: somebody asked for it, so it
 * lives, and may be the last whose turn would come. */
RC chain_members_adopt(struct chain *chain, const struct chain_read *list,
                       const struct registry_question *question);
/* Goes on with those that are not known yet, as chain_answer. */
RC chain_members_answer(struct chain *chain, struct chain_reads *reads);
/* Gives those that satisfy the peer rule. */
RC chain_members_list(struct chain *chain, struct registry_listing *out);
void chain_members_close(struct chain *chain);

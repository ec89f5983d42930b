/* SPDX-License-Identifier: Apache-2.0 */
/* Reads what a rotation of the master secret needs from the chain: the entries of the KMSGenerations
 * contract, and the status of the KMS app's versions. The functions block, and run on the chain's owner
 * thread. Their errors are those of chain.h, with *why. */
#pragma once

#include "crypto/generation.h"
#include "registry/chain.h"

/* What has been observed of the contract. Zero it to start. About 19 KiB, so keep it on the heap. */
struct chain_generations {
    struct generation_list latest;     /* At the head. */
    struct head since[GENERATION_MAX]; /* Where each of them was first seen. */
    size_t confirmed_count;            /* This many of them are confirmed. */
    bool has_confirmed;
    bool is_exact;         /* Otherwise further entries may have been confirmed, even long ago. */
    uint64_t head_unix_ms; /* The timestamp of the block that was read. */
};
/* Reads all entries at a new head, so that a reorganization shows. That is one eth_call, and a second one
 * while an entry is new. MALFORMED also if the address has no code, or the contract belongs to another
 * KMSRegistry. UNAVAILABLE also if the server cannot read past state, until the block of the first read
 * is confirmed. After an error, seen->latest is from the last head that was read; use no other field. */
RC chain_read_generations(struct chain *chain, struct chain_generations *seen, struct status *why);
/* Like chain_read_generations, but only seen->latest is valid, so the server needs no past state. */
RC chain_read_latest_generations(struct chain *chain, struct chain_generations *seen,
                                 struct status *why);
/* Returns OK if the contract has the entry's hash, at its number, in the server's "finalized" block. NOT_FOUND if it
 * does not. The server must keep that block's state. Only novakmsctl links this (chain_final.c). */
RC chain_check_final(struct chain *chain, struct generation_entry entry, struct status *why);

/* The versions of the KMS app that are not REVOKED. */
struct chain_versions {
    uint64_t latest_id; /* As of the last read, or 0. */
    size_t count;       /* Only the two lowest are listed. */
    struct {
        uint64_t id;
        bool is_enrolled;
    } at[2];
};
/* Fills *versions at a recent head; it is not valid after an error. Revoked versions are read again each time,
 * because the app's owner can turn them into DEPRECATED ones. Zero it before the first read. The versions
 * that the last read found share an eth_call with the app. */
RC chain_read_versions(struct chain *chain, struct chain_versions *versions, struct status *why);

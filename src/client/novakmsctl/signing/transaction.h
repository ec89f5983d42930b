/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a transaction that somebody else sends: as text, as JSON, or as a file for the Transaction
 * Builder of a Safe. novakmsctl never signs one. One thread. */
#pragma once

#include <stdio.h>

#include <jansson.h>

#include "ethereum/abi.h"
#include "novakmsctl/common/options.h"

#define CTL_TRANSACTION_ARG_COUNT_MAX 4
#define CTL_MULTICALL "multicall(bytes[])"
#define CTL_CALL_BYTES_MAX 704

/* One of the calls that AppRegistry's multicall makes. Zero it to start. */
struct ctl_call {
    char purpose[400]; /* A sentence, which may have untrusted text. */
    uint8_t data[CTL_CALL_BYTES_MAX];
    size_t len;
};

/* An argument of such a call. */
struct ctl_argument {
    struct abi_word word;
    struct span bytes; /* If not empty, the argument is this string or these bytes. Borrowed. */
};

/* Encodes a call of `function`, such as "fundNode(address,uint256)". The result must fit. */
void ctl_call_encode(struct ctl_call *call, const char *function, const struct ctl_argument *args,
                     size_t count);

/* A call of a contract. It may be copied. */
struct ctl_transaction {
    char purpose[320];  /* A sentence, such as "Revoke version 3." */
    const char *sender; /* Who must send it, such as "KMSRegistry's owner". Static. */
    struct wallet from; /* That account's address; zero if it is not known. */
    uint64_t chain_id;
    struct wallet to;
    /* Static, such as "revokeVersion(uint256,uint256)". The types are uintN with a value below 2^64, bool,
     * address and bytes32. */
    const char *function;
    struct abi_word args[CTL_TRANSACTION_ARG_COUNT_MAX];

    /* Only for CTL_MULTICALL, which has these in place of args. */
    const struct ctl_call *calls; /* Borrowed. */
    size_t call_count;
    uint64_t value_wei;
    struct wallet registrar; /* It may send the transaction too. Zero: only `from` may. */
};

/* Prints the purpose, the sender, a `cast send` line, and the fields that other wallets ask for. */
void ctl_transaction_print(FILE *out, const struct ctl_transaction *tx);
/* Returns {purpose, sender, from, chain_id, to, function, data, command}, which the caller owns; NULL if
 * memory is exhausted. `from` may be null. A multicall also has `value`, in wei as a decimal string, `calls`, their
 * purposes, and `registrar`, which may be null. */
json_t *ctl_transaction_json(const struct ctl_transaction *tx);
/* Writes the transactions to --safe-file, which the command lists as { .name = "safe-file" }, and says so on
 * stderr. Does nothing without that option. A Safe executes them all or none, so they need one sender and one
 * chain. A count of 0 empties an earlier batch at that path, so that nobody sends what is no longer due. If another
 * command has left other transactions there, they are first copied (keep.h), with a warning. Any other file with
 * content is refused. Prints any error. */
enum ctl_exit ctl_transactions_write(const struct ctl_options *o, const struct ctl_transaction *txs,
                                     size_t count);

/* SPDX-License-Identifier: Apache-2.0 */
/* Combines many contract calls into one with Multicall3's aggregate3((address,bool,bytes)[]), which
 * returns each call's success flag and return data. Decodes as strictly as abi.h. Any thread. */
#pragma once

#include "ethereum/abi.h"

/* Multicall3's address, which is the same on every chain that has it. */
extern const struct wallet abi_many_contract;

struct abi_inner_call {
    struct wallet contract;
    struct abi_call call;
};
/* Encodes calldata that allows each call to fail separately. The caller frees *out. NOMEM. */
RC abi_encode_many(const struct abi_inner_call *calls, size_t count, uint8_t **out, size_t *len);

struct abi_inner_answer {
    bool is_success;
    struct span data; /* The call's return data or revert data. Borrowed from the input. */
};
/* Decodes the results of exactly count calls. MALFORMED, TRUNCATED. */
RC abi_decode_many(struct span data, struct abi_inner_answer *out, size_t count,
                   struct status *why);

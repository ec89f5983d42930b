/* SPDX-License-Identifier: Apache-2.0 */
/* Many calls in one: Multicall3's aggregate3((address,bool,bytes)[]), which gives for each whether it
 * succeeded, and its return data. In abi.h's encoding and strict mode. Any thread. */
#pragma once

#include "registry/abi.h"

/* The contract's address on every chain that has it. */
extern const struct wallet abi_many_contract;

struct abi_inner_call {
    struct wallet contract;
    struct abi_call call;
};
/* Gives *out (free it): the calldata. Each of the calls may fail by itself. NOMEM. */
RC abi_encode_many(const struct abi_inner_call *calls, size_t count, uint8_t **out, size_t *len);

struct abi_inner_answer {
    bool is_success;
    struct span data; /* Lent by the return data. What the call returned, or why it reverted. */
};
/* Reads the return data of `count` calls: exactly so many answers. MALFORMED, TRUNCATED. */
RC abi_decode_many(struct span data, struct abi_inner_answer *out, size_t count,
                   struct status *why);

/* SPDX-License-Identifier: Apache-2.0 */
/* What the CBMC proofs share. A proof is a function that calls the real code with arbitrary input, and
 * makes claims about the result. It is never executed. README.md lists the proofs. */
#pragma once

#include "base/bytes.h"

#ifdef PROOF_CBMC
#define CLAIM(name, condition) __CPROVER_assert(condition, name)
#define ASSUME(condition) __CPROVER_assume(condition)
#define IS_ACCESSIBLE(ptr, len) ((len) == 0 || __CPROVER_rw_ok(ptr, len))
#define IS_SAME_OBJECT(a, b) __CPROVER_same_object(a, b)
#else /* For compilers and linters. */
#define CLAIM(name, condition) ASSUME(condition)
#define ASSUME(condition) ((condition) ? (void)0 : __builtin_trap())
#define IS_ACCESSIBLE(ptr, len) ((len) == 0 || (ptr) != NULL)
#define IS_SAME_OBJECT(a, b) ((a) != NULL && (b) != NULL)
#endif

/* Some input must reach this line. Otherwise the bounds or stubs have made the claims vacuous. */
#define REACHABLE() CLAIM("REACHABLE", false)

/* Declares a function that only the table in `run` refers to, and begins its definition. */
#define EXPORTED(signature) \
    signature;              \
    signature

#define PROOF_INPUT_BYTES_MAX ((size_t)1 << 32)

/* CBMC considers every possible result of each call. */
bool nondet_bool(void);
uint8_t nondet_u8(void);
uint32_t nondet_u32(void);
uint64_t nondet_u64(void);

/* Returns arbitrary bytes of any length up to len_max, in an object of exactly that length. */
struct span proof_input(size_t len_max);
/* Returns the end of an object of len_max arbitrary bytes. This is cheaper for short input, but a read
 * before the input is only detected if it also leaves the object. */
struct span proof_short_input(size_t len_max);
/* Returns true if part is empty or lies within all. */
bool proof_is_within(struct span part, struct span all);
/* Returns true if r has consumed at least one byte of all, and holds exactly the rest. */
bool proof_has_advanced(struct reader r, struct span all);
/* Returns true if r has consumed nothing of all. */
bool proof_is_unread(struct reader r, struct span all);

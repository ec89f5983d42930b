/* SPDX-License-Identifier: Apache-2.0 */
/* The outcome of a call as its caller sees it: one of gRPC's canonical codes and one sentence. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

/* https://grpc.github.io/grpc/core/md_doc_statuscodes.html. Whole names, because OK alone is a
 * macro. */
#define STATUS_MAP(X)                \
    X(STATUS_OK, 0)                  \
    X(STATUS_CANCELLED, 1)           \
    X(STATUS_UNKNOWN, 2)             \
    X(STATUS_INVALID_ARGUMENT, 3)    \
    X(STATUS_DEADLINE_EXCEEDED, 4)   \
    X(STATUS_NOT_FOUND, 5)           \
    X(STATUS_ALREADY_EXISTS, 6)      \
    X(STATUS_PERMISSION_DENIED, 7)   \
    X(STATUS_RESOURCE_EXHAUSTED, 8)  \
    X(STATUS_FAILED_PRECONDITION, 9) \
    X(STATUS_ABORTED, 10)            \
    X(STATUS_OUT_OF_RANGE, 11)       \
    X(STATUS_UNIMPLEMENTED, 12)      \
    X(STATUS_INTERNAL, 13)           \
    X(STATUS_UNAVAILABLE, 14)        \
    X(STATUS_DATA_LOSS, 15)          \
    X(STATUS_UNAUTHENTICATED, 16)

#define STATUS_ENUM(name, value) name = (value),
enum status_code { STATUS_MAP(STATUS_ENUM) };
#undef STATUS_ENUM

#define STATUS_CODE_MAX 16u
/* Room for the longest sentence that is written here and its NUL: what a chain's server has said (160
 * bytes), behind its host, the call, and what could not be done for that. On the wire, and for callers of
 * libnovakms, there is room for 256 bytes: what is longer ends in "..." there. */
#define STATUS_TEXT_BYTES 512

struct status {
    enum status_code code;
    char text[STATUS_TEXT_BYTES]; /* Empty when OK. Never holds a secret. */
};

/* Why a function has failed is one sentence, in the struct status that its last parameter points to: why.
 * After a success nobody reads it. An error without words, as NOMEM is, may leave it empty:
 * status_complete gives it some.
 *
 * Where frames and many small values are read it is a const char **why (wire/frame.h, base/text.h): there
 * all sentences are literals, and pointing to one costs nothing. */

/* Sets *status, to UTF-8 whatever the arguments are. A sentence that does not fit ends in "..."; keep
 * peer text short beforehand. */
void status_set(struct status *status, enum status_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Puts words before the sentence: "chain RPC HOST: ". The code stays. */
void status_lead(struct status *status, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Says what rc says when there is no sentence yet. */
void status_complete(struct status *status, struct rc rc);
/* What a caller can do about an error: UNAVAILABLE to try again, INVALID_ARGUMENT not to. */
enum status_code status_of_err(enum err err);
/* Fails with a sentence: return FAIL(why, TIMEOUT, "no answer within %u ms", timeout_ms); */
#define FAIL(why, name, ...) (status_set((why), status_of_err(E_##name), __VA_ARGS__), ERR(name))
/* "INVALID_ARGUMENT"; "UNKNOWN" for a number that is no code. */
const char *status_name(uint32_t code);

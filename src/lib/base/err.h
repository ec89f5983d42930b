/* SPDX-License-Identifier: Apache-2.0 */
/* Error handling. Every function that can fail because of input, peers or resources returns a
 * struct rc: an error code, whose class tells the caller how to react, and the source line that
 * detected it. Bugs in this program are caught by ASSERT instead. */
#pragma once

/* How the caller of a failed function reacts: RETRY backs off and tries again, PEER closes that
 * connection, USAGE rejects the call or the configuration, FATAL stops the process. */
enum err_class { ERR_NONE, ERR_RETRY, ERR_PEER, ERR_USAGE, ERR_FATAL };

/* Columns: name, class, text. The enum and its lookup functions are generated from this table. */
#define ERR_MAP(X)                                     \
    X(OK, NONE, "ok")                                  \
    X(TRUNCATED, PEER, "input ends early")             \
    X(TOO_BIG, PEER, "input over limit")               \
    X(MALFORMED, PEER, "input malformed")              \
    X(BAD_AUTH, PEER, "authentication failed")         \
    X(EXPIRED, PEER, "outside its validity dates")     \
    X(BAD_CONFIG, USAGE, "value not allowed")          \
    X(INVALID, USAGE, "argument not allowed")          \
    X(NOT_FOUND, USAGE, "not found")                   \
    X(EXISTS, USAGE, "already exists")                 \
    X(QUOTA, USAGE, "over quota")                      \
    X(FUTURE, USAGE, "dated too far in the future")    \
    X(DENIED, USAGE, "not permitted")                  \
    X(AGAIN, RETRY, "not ready, try again")            \
    X(TIMEOUT, RETRY, "timed out")                     \
    X(UNAVAILABLE, RETRY, "unavailable")               \
    X(IO, RETRY, "input or output failed")             \
    X(CLOSED, RETRY, "connection closed")              \
    X(CRYPTO, FATAL, "cryptographic operation failed") \
    X(NOMEM, FATAL, "out of memory")

#define ERR_ENUM(name, class, text) E_##name,
enum err { ERR_MAP(ERR_ENUM) };
#undef ERR_ENUM

/* 16 bytes: returned in two registers. */
struct rc {
    const char *file;
    int line;
    enum err err;
};

#define RC __attribute__((warn_unused_result)) struct rc
#define OK ((struct rc){ .err = E_OK })
#define ERR(name) ((struct rc){ __FILE_NAME__, __LINE__, E_##name })
#define TRY(expr)               \
    do {                        \
        struct rc rc_ = (expr); \
        if (rc_.err != E_OK) {  \
            return rc_;         \
        }                       \
    } while (0)
#define ENSURE(cond, name)    \
    do {                      \
        if (!(cond)) {        \
            return ERR(name); \
        }                     \
    } while (0)

/* Only for bugs in this program, with one condition each. Input must never be able to trigger an
 * ASSERT. Also active in release builds. */
#define ASSERT(cond) ((cond) ? (void)0 : panic(__FILE_NAME__, __LINE__, #cond))

/* Calls close_fn with a pointer to the local variable when it goes out of scope, so an early
 * return leaks nothing. */
#define AUTO(close_fn) __attribute__((cleanup(close_fn)))

/* Returns a static name, such as "TOO_BIG". */
const char *err_name(enum err err);
/* Returns a static description, such as "input over limit". */
const char *err_text(enum err err);
enum err_class err_class(enum err err);

/* Prints one line to stderr and aborts. Any thread. */
_Noreturn void panic(const char *file, int line, const char *expr);

/* The release build initializes all local variables. This attribute exempts a large buffer on a
 * hot path, which must be written before it is read. */
#define UNFILLED __attribute__((uninitialized))

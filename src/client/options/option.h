/* SPDX-License-Identifier: Apache-2.0 */
/* Options of a command line as rows of a table, from which reading, help and usage errors follow. One
 * thread. */
#pragma once

#include <stddef.h>

#include "base/status.h"

struct cli_option {
    const char *name;
    const char *operand; /* NULL: takes none. */
    const char *env;     /* Counts where the command line is silent. NULL: none. */
    unsigned commands;   /* A mask of the program's own. */
    /* The value goes to *field; false when it is not allowed. */
    bool (*parse)(const char *text, void *field);
    size_t field;        /* Its offset in cli_line.out. */
    const char *allowed; /* Completes "must be ...". */
    const char *help;
};

#define CLI_OPTION_COUNT_MAX 64

/* One walk over argv. Everything is lent; texts in *out point into argv and the environment. */
struct cli_line {
    const struct cli_option *options;
    size_t option_count;
    void *out;
    int argc;
    char *const *argv;
    int at;
    bool is_given[CLI_OPTION_COUNT_MAX]; /* By row: the command line had it. */
};

/* Reads the "--name" at line->at, and its value after "=" or from the next argument, where at is then.
 * NOT_FOUND, without a sentence: it is no option. INVALID. */
RC cli_read_option(struct cli_line *line, struct status *why);
/* Reads the variable of a row, if it is set and the command line did not have the option. INVALID. */
RC cli_read_variable(const struct cli_line *line, size_t idx, struct status *why);
/* Its line of --help, to stdout. */
void cli_print_option(const struct cli_option *o);

/* For cli_option.parse. Paths, URLs and addresses, to a const char *: a line end is cut off text itself. */
bool cli_parse_text(const char *text, void *field);
/* From 1, to a uint64_t. */
bool cli_parse_u64(const char *text, void *field);
/* A call's limit, to a uint32_t of milliseconds. */
bool cli_parse_timeout(const char *text, void *field);

/* Reads a number from 1 to max. False when it is none. */
bool cli_parse_count(const char *text, uint64_t max, uint64_t *out);
/* Reads "10m": a decimal number and one of ms, s, m, h, d; at most max_ms. False when it is not. */
bool cli_parse_duration(const char *text, uint64_t max_ms, uint64_t *out_ms);

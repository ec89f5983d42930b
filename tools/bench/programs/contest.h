/* SPDX-License-Identifier: Apache-2.0 */
/* Server CPU of a call beside that of other servers, or of other ways to the same. All take turns in
 * each round, and ratios are a round's: a machine that changes its speed changes both sides. */
#pragma once

#include "sections.h"

#define CONTEST_SIDES_MAX 4
#define CONTEST_DERIVE (1u << WORKLOAD_DERIVE)
#define CONTEST_DATA (1u << WORKLOAD_GET | 1u << WORKLOAD_PUT)
#define CONTEST_ALL (CONTEST_DERIVE | CONTEST_DATA)

struct contest_side {
    const char *name; /* NULL: there are no more. */
    struct load_cfg load;
    enum workload_wire wire;
    uint32_t kind_mask; /* The calls that it has. */
};

/* Holds the first side against the others, in all its calls and at all loads. Prints the table, and adds
 * to out {"Get_50x16": {NAME: figures}}, where the other sides' have the ratios of the first to them. */
RC contest_run(const struct bench *bench, const struct contest_side sides[static CONTEST_SIDES_MAX],
               json_t *out);

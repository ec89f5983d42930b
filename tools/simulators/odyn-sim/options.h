/* SPDX-License-Identifier: Apache-2.0 */
/* The command line of odyn-sim. */
#pragma once

#include "base/status.h"
#include "sim.h"

struct options {
    const char *address;
    uint16_t port;
    bool allow_remote;
    const char *key_file; /* NULL: random keys. */
    const char *label;
    uint8_t v_base;
    bool verbose;
    bool help;
    struct nsm_cfg nsm;
    struct sim_fault faults[SIM_FAULT_COUNT_MAX];
    size_t fault_count;
};

/* BAD_CONFIG with *why. Lends from argv. */
RC options_parse(struct options *out, int argc, char *const *argv, struct status *why);
/* The text of --help. */
const char *options_help(void);

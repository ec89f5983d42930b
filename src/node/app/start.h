/* SPDX-License-Identifier: Apache-2.0 */
/* The steps from the command line to a running node. start_development.c and start_production.c
 * both implement node_start, and a build links one of them. */
#pragma once

#include "base/status.h"
#include "config/config.h"

struct node_args {
    bool is_dev;
    const char *dir; /* NULL: the default. */
    const char *version;
};

/* Runs the node. Prints errors to stderr, and returns the process's exit code. */
int node_start(const struct node_args *args, struct node_config *config);
/* Drops privileges and runs a node on chain, as it is deployed. The process must have only one thread.
 * Blocks. On error *why has a message. */
RC node_run_on_chain(const struct node_args *args, const struct node_config *config,
                     struct status *why);
/* Returns the part of --help that depends on the build. */
const char *node_start_help(void);
/* Returns true if this build has --dev. */
bool node_start_allows_dev(void);

/* Parses the flags and the environment, and runs the node. Returns the exit code. */
int node_main(int argc, char **argv, const char *version);

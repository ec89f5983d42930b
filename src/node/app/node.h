/* SPDX-License-Identifier: Apache-2.0 */
/* Runs one node: connects the modules, and drives them with timers and signals. Development and
 * production nodes share this code. They differ in where the wallet, the registry and the master
 * secret come from (app/start.h). */
#pragma once

#include "config/launch.h"

#define NODE_EXIT_OK 0
#define NODE_EXIT_FAILED 1
#define NODE_EXIT_USAGE 2

/* Serves until a signal stops the node (app/signals.h), then drains. Takes ownership of *source,
 * also on error. Borrows everything in cfg during the call. On error *why has a message. This is
 * the process's main loop: it blocks, and runs once per process. */
RC node_run(const struct node_cfg *cfg, struct registry **source, struct status *why);

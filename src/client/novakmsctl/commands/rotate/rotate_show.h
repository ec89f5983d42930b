/* SPDX-License-Identifier: Apache-2.0 */
/* The output of the rotate command. The arguments are borrowed. One thread. */
#pragma once

#include <stdio.h>

#include "novakmsctl/trust/rotate_state.h"

/* Writes where the rotation stands, and who must do what next. */
void ctl_rotation_show_step(FILE *out, const struct ctl_nodes *nodes,
                            const struct ctl_rotation *state);
/* Writes each node's generation, and the detached generations. */
void ctl_rotation_show_nodes(FILE *out, const struct ctl_nodes *nodes);
/* Prints both as one JSON object, and returns the exit code. */
enum ctl_exit ctl_rotation_print_json(const struct ctl_nodes *nodes,
                                      const struct ctl_rotation *state);
/* Makes --safe-file hold the transaction that is due, or none. Prints any error. */
enum ctl_exit ctl_rotation_write_transaction(const struct ctl_options *o,
                                             const struct ctl_rotation *state);

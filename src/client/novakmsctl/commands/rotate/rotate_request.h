/* SPDX-License-Identifier: Apache-2.0 */
/* The signed requests of the rotate command. Each function explains the consequences, asks for
 * confirmation, gets the signature and calls the nodes. One thread.
 *
 * They return true if the nodes have accepted the request. Otherwise they have printed an error, or the
 * text to sign with another program, and *code is the exit code. */
#pragma once

#include "novakmsctl/trust/rotate_state.h"

/* Prepares the generation of an IDLE state. */
bool ctl_rotation_prepare(const struct ctl_options *o, struct ctl_nodes *nodes,
                          const struct ctl_rotation *state, enum ctl_exit *code);
/* Abandons the state's pending generation. */
bool ctl_rotation_abandon(const struct ctl_options *o, struct ctl_nodes *nodes,
                          const struct ctl_rotation *state, enum ctl_exit *code);
/* Skips the entries of --skip. Entries that are already skipped are no error. */
bool ctl_rotation_skip(const struct ctl_options *o, struct ctl_nodes *nodes,
                       const struct ctl_rotation *state, enum ctl_exit *code);
/* Makes a development node append the pending generation. This needs no signature. */
bool ctl_rotation_append(struct ctl_nodes *nodes, const struct ctl_rotation *state,
                         enum ctl_exit *code);

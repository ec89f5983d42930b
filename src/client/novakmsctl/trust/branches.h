/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a command to one line of generations, because in a fork each line has its own data. The user names the real
 * line with --signer. Otherwise lines.h judges the nodes that the client may call, which stay in o->compared. They have
 * --timeout to respond, or 2 seconds by default. Functions that return an exit code print any error. One thread. */
#pragma once

#include "crypto/generation.h"
#include "novakmsctl/common/options.h"

/* For a client without a connection, if --signer is given. Restricts it to the wallets that prove that signer for their
 * newest generation, and sets its pin. The restriction stays if an application file replaces the pin. */
enum ctl_exit ctl_keep_to_line(const struct ctl_options *o, struct novakms *client);

/* Call the following functions after a call of the client has succeeded. */

/* Returns true unless all nodes are known to be on one line, and none holds the generation with that hash
 * detached. */
bool ctl_may_be_forked(const struct ctl_options *o, const struct novakms *client,
                       const uint8_t hash[static GENERATION_HASH_BYTES]);
/* For a command that is about to send data. Restricts the client to the members that are registered at --server, and
 * to the nodes that responded. Refuses if a fork is possible, unless the user has named the line. */
enum ctl_exit ctl_require_one_branch(const struct ctl_options *o, struct novakms *client);
/* For a command that has its result. Warns where ctl_require_one_branch would refuse. */
void ctl_warn_of_branches(const struct ctl_options *o, const struct novakms *client);

/* SPDX-License-Identifier: Apache-2.0 */
/* The only place where novakmsctl opens a client, so that no command can skip the user's trust policy.
 * tools/internal/check-style enforces that. One thread. */
#pragma once

#include "novakmsctl/trust/evidence.h"
#include "novakmsctl/trust/trust.h"

struct ctl_connection {
    struct novakms_cfg cfg;
    struct uv_loop_s *loop; /* NULL: the client runs its own. */
    /* Only for nodes.c, which applies the policy after it has asked all nodes for public information. The
     * client then accepts one wallet, and stores its document here. Must be zeroed, and outlive the client. */
    struct ctl_evidence *evidence;
    bool accepts_any_wallet; /* Needs `evidence`. */
};

/* Opens a client whose calls go only to nodes that satisfy the policy, which must be decided. The caller
 * closes *out, which is NULL on error. `text` receives the error message, or a warning, or "". */
enum novakms_code ctl_connect(const struct ctl_trust *trust,
                              const struct ctl_connection *connection, struct novakms **out,
                              char text[static NOVAKMS_TEXT_BYTES]);

/* Runs a command that sends a secret, on a client of ctl_connect. Its calls go only to nodes that also pass
 * the checks of the verify command. Prints any error, and returns the exit code. */
enum ctl_exit ctl_run_checked(const struct ctl_options *o, struct novakms *client,
                              enum ctl_exit (*run)(const struct ctl_options *o,
                                                   struct novakms *client));

/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps every command for an application on AppRegistry from a false node. The operator can register any wallet
 * there, and can run the right code with another master secret, so a node must prove the user's signer. One thread. */
#pragma once

#include "libnovakms/app/app_file.h"
#include "novakmsctl/common/command.h"

/* Returns true if the file has format 2, or the addresses of an AppRegistry. */
bool ctl_pin_is_required(const struct app_file *file);
/* Makes the file's signer the pin of this process. Copies it. */
void ctl_pin_set(const struct app_file *file);
/* Makes a client without a connection require that pin, if one is set. */
void ctl_pin_require(struct novakms *client);
/* Call it for each client before its first call, as ctl_run_call does. Applies the pin. Without one, a command for
 * an application on AppRegistry needs --signer. If the file's generation may be retired, it refuses to send a secret, and
 * warns of any other change. May read the chain. Prints any error, and returns the exit code. */
enum ctl_exit ctl_pin_apply(const struct ctl_options *o, enum ctl_identity_use identity,
                            struct novakms *client);
/* Refuses an owner's command without a pin if the node's build is for AppRegistry. The author of a cluster file can
 * disguise its addresses and name a lying RPC server, but cannot change what verified code reports. */
enum ctl_exit ctl_pin_check_build(const struct ctl_options *o, struct novakms *client);

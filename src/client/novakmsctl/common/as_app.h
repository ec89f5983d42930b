/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a command under an application file, so that it reaches the same keys as the application. Functions that return
 * an exit code have printed any error. One thread. */
#pragma once

#include "novakmsctl/common/app_choice.h"
#include "novakmsctl/common/command.h"

/* Returns true if the options name development nodes. A node has no say in that. */
bool ctl_is_development(const struct cli_where *where);
/* Makes *o name the cluster of a bound file, and refuses options that name another. On AppRegistry, later calls
 * go only to nodes that prove the file's signer (app_pin.h). Call it once. */
enum ctl_exit ctl_app_aim(const struct app_file *file, struct ctl_options *o);

/* Like ctl_run_call, with the file of --app, if that is given. The file supplies the cluster, and the app id of calls
 * that are anonymous. The application's own calls pass its pin, guard and keeper, as in novakms_connect. */
enum ctl_exit ctl_run_as_app(const struct ctl_options *o, ctl_call_fn call,
                             enum ctl_identity_use identity);
/* Sets o->app.path as ctl_app_choose does, but only to a file that requires its pin. No other is used unasked.
 * *is_owned: the file, chosen or given, is of an application for which only an enclave or the owner can act. */
enum ctl_exit ctl_app_complete(struct ctl_options *o, bool *is_owned);
/* Runs a call that an owner or a delegate signs, with the file of ctl_app_complete.
 *
 * is_strict: nodes must prove the file's signer on the platform too. Nodes of 0.4.0 prove a signer only to an
 * application, so a command that had --app in that release does not ask there. */
enum ctl_exit ctl_run_as_owner(const struct ctl_options *o, ctl_call_fn call, bool is_strict);
/* A ctl_command.run for a signed `call` that is an owner's with --app or --app-id, and otherwise the cluster's. */
enum ctl_exit ctl_run_for_app_or_cluster(const struct ctl_options *o);
/* During such a call, returns the file, borrowed; otherwise NULL. */
const struct app_file *ctl_running_app(void);

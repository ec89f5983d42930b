/* SPDX-License-Identifier: Apache-2.0 */
/* The app commands, which write and check an application file (docs/reference/application-file.md), and manage an
 * application on AppRegistry. A command prints its result or its error, and returns the exit code.
 * Arguments are borrowed. One thread. */
#pragma once

#include "libnovakms/app/app_key.h"
#include "novakmsctl/common/options.h"

enum ctl_exit ctl_app_init(const struct ctl_options *o);
enum ctl_exit ctl_app_pin(const struct ctl_options *o);
enum ctl_exit ctl_app_show(const struct ctl_options *o);
enum ctl_exit ctl_app_check(const struct ctl_options *o);

enum ctl_exit ctl_app_create(const struct ctl_options *o);
enum ctl_exit ctl_app_serve(const struct ctl_options *o);
enum ctl_exit ctl_app_suspend(const struct ctl_options *o);
enum ctl_exit ctl_app_registrar(const struct ctl_options *o);
enum ctl_exit ctl_app_allow(const struct ctl_options *o);
enum ctl_exit ctl_app_grants(const struct ctl_options *o);
enum ctl_exit ctl_app_revoke(const struct ctl_options *o);
enum ctl_exit ctl_app_delay(const struct ctl_options *o);
enum ctl_exit ctl_app_transfer(const struct ctl_options *o);

/* A cli_option.parse that stores a delay in a uint64_t, in seconds. */
bool ctl_parse_delay(const char *text, void *field);
#define CTL_DELAY_RULE "0, or a time with a unit of s, m, h or d, at most 30d"

enum ctl_exit ctl_app_key_add(const struct ctl_options *o);
enum ctl_exit ctl_app_key_import(const struct ctl_options *o);
enum ctl_exit ctl_app_key_rotate(const struct ctl_options *o);
enum ctl_exit ctl_app_key_activate(const struct ctl_options *o);
enum ctl_exit ctl_app_key_retire(const struct ctl_options *o);
enum ctl_exit ctl_app_key_sync(const struct ctl_options *o);

/* Returns what moves users to a new version, as a static clause, if the key's children are ids of the AWS port's
 * CreateKey that keep their version. Otherwise returns NULL. */
const char *ctl_app_id_steps(const struct app_key *key);

/* SPDX-License-Identifier: Apache-2.0 */
/* The offline exit (docs/operators/exit.md), and what its two commands share. Neither opens a connection. A function
 * that returns an exit code has printed any error. Arguments are borrowed. One thread. */
#pragma once

#include "libnovakms/app/app_file.h"
#include "novakmsctl/commands/exit/kit.h"
#include "novakmsctl/common/output.h"

/* Prints an error and yields the exit code: return EXIT_FAIL(USAGE, "%s is empty.", path); */
#define EXIT_FAIL(code, ...) (ctl_complain(__VA_ARGS__), CTL_##code)

/* The commands `exit kit` and `exit open`. */
enum ctl_exit exit_make(const struct ctl_options *o);
enum ctl_exit exit_open(const struct ctl_options *o);

/* Turns the result of a step that only a lack of resources can fail into an exit code. */
enum ctl_exit exit_must(struct rc rc);
/* Reads the file of --app, which must be bound and agree with --app-id. Without the option, *out stays zeroed. The
 * caller closes it in any case. */
enum ctl_exit exit_read_app(const struct ctl_options *o, struct app_file *out);
/* Refuses an existing --out before anybody is asked for a passphrase. */
enum ctl_exit exit_check_out(const struct ctl_options *o);
/* Creates --out with mode 0600, and never replaces a file. It may name standard output. */
enum ctl_exit exit_write(const struct ctl_options *o, struct span content);

/* Prints a kit's application, generations and backup. */
void exit_print_summary(const struct kit *kit);
/* Returns the same as an object that the caller owns, or NULL without memory. */
json_t *exit_summary_json(const struct kit *kit);

/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a program that the user has named in an option, such as --sign-with. One thread. */
#pragma once

#include "base/bytes.h"
#include "novakmsctl/common/options.h"

/* Splits `program` into words at spaces outside quotes, and runs it without a shell, with `argument` as the last
 * word. Its standard output fills *output, or is this process's if that is NULL. There is no timeout, because it
 * may wait for a person. Returns CTL_DONE if it exits with 0. Otherwise prints an error that names --option, but
 * neither the program's arguments nor its output, which may hold a private key. */
enum ctl_exit ctl_program_run(const char *option, const char *program, const char *argument,
                              struct writer *output);
/* Likewise, for a program with an effect: returns CTL_OUTCOME_UNKNOWN if it has started and then failed. */
enum ctl_exit ctl_program_attempt(const char *option, const char *program, const char *argument,
                                  struct writer *output);

/* SPDX-License-Identifier: Apache-2.0 */
/* The options that several groups of commands use, and helpers for a group's own options. One thread. */
#pragma once

#include "novakmsctl/common/command.h"

#define CTL_FIELD(name) offsetof(struct ctl_options, name)

/* Rows for a command's list of struct ctl_option_use. */
/* clang-format off */
#define CTL_SIGNING_USES \
    { .name = "sign-with", .combines = true }, { .name = "request" }, \
    { .name = "submit", .combines = true }, { .name = "show-text" }, { .name = "signature" }
#define CTL_OWNER_USES \
    { .name = "app-id", .help = "Act as this application's owner, or as a delegate." }, \
    { .name = "permission" }, CTL_SIGNING_USES, { .name = "issued" }
#define CTL_OWNER_FILE_USE \
    { .name = "app", .help = "Use only nodes that prove this application file's signer. " \
                             "Default: on AppRegistry, novakms.app." }
#define CTL_LINE_USE \
    { .name = "signer", .operand = "N=0x...", \
      .help = "Use only nodes whose newest generation is N, and which prove this signer of it." }
#define CTL_PIN_USE \
    { .name = "signer", .operand = "N=0x...", \
      .help = "In place of --app: use only nodes that prove this signer of generation N." }
#define CTL_CUSTODIAN_USES \
    { .name = "identity", .help = "The file with the custodian's age identity." }, \
    { .name = "recipient" }
/* clang-format on */

/* If a row has no help, every command that uses it supplies its own. */
extern const struct cli_option ctl_shared_options[];
extern const size_t ctl_shared_option_count;

/* Parsers for cli_option.parse. They store a borrowed string that may be empty, a bool, and an enum
 * ctl_format. */
bool ctl_parse_any_text(const char *text, void *field);
bool ctl_parse_flag(const char *text, void *field);
bool ctl_parse_format(const char *text, void *field);
/* Stores a repeatable option's value in the first free one of `count` places. Returns false if none is free. */
bool ctl_append_text(const char *text, const char **values, size_t count);
/* Returns the index of text among count names, or count if it is none of them. */
size_t ctl_name_index(const char *text, const char *const names[], size_t count);

/* A command's check of --origin and --origin-measurement. Returns a static error message, or NULL. */
const char *ctl_check_origin_options(const struct ctl_options *o);

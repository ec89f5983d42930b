/* SPDX-License-Identifier: Apache-2.0 */
/* The option parsers (cli_option.parse) and usage rules of the commands for named keys. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* Stores a type such as "p256" in an enum novakms_key_type. */
bool ctl_parse_key_type(const char *text, void *field);
/* Stores a key's version, 1 or more, in a uint32_t. */
bool ctl_parse_key_version(const char *text, void *field);
/* Stores a public key, given in hex, in a struct ctl_raw_public_key. */
bool ctl_parse_public_key(const char *text, void *field);
/* Stores 32 bytes, given in hex, in a struct ctl_script_root. */
bool ctl_parse_script_root(const char *text, void *field);
/* Stores a Bitcoin network such as "signet" in a struct ctl_network. */
bool ctl_parse_network(const char *text, void *field);

/* Checks which options a command needs, and which exclude each other. Returns a usage error, or NULL. */
const char *ctl_check_key_options(const struct ctl_options *o);

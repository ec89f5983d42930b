/* SPDX-License-Identifier: Apache-2.0 */
/* What the app commands print about a file. Arguments are borrowed. One thread. */
#pragma once

#include <jansson.h>

#include "base/hex.h"
#include "novakmsctl/commands/app/document.h"

#define CTL_RANGE_TEXT_BYTES 40
#define CTL_IMPORTED_TEXT_BYTES (2 + HEX_TEXT_BYTES(NAMED_KEY_PUBLIC_BYTES_MAX))

/* Returns "version 1" or "versions 1 to 3", in text. */
const char *ctl_range_text(uint32_t first, uint32_t last, char text[static CTL_RANGE_TEXT_BYTES]);
/* Returns an imported key's address, or for P-256 its public key, in text. */
const char *ctl_imported_text(const struct app_key *key, char text[static CTL_IMPORTED_TEXT_BYTES]);
/* Writes " --NAME VALUE", quoted for a shell. Writes nothing if the value is NULL. */
void ctl_app_put_option(FILE *out, const char *name, const char *value);
/* Writes "novakmsctl app ", the formatted words, and --app unless the file is the default and unbound. No line end. */
void ctl_app_put_command(FILE *out, const struct ctl_document *doc, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns the file as a JSON object that the caller owns; NULL if memory is exhausted. */
json_t *ctl_app_json(const struct ctl_document *doc);
/* Writes the file as the command's JSON object, and returns the exit code. */
enum ctl_exit ctl_app_print_json(const struct ctl_document *doc);

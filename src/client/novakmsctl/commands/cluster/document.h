/* SPDX-License-Identifier: Apache-2.0 */
/* A small text file of a build, edited in memory so that all other bytes stay. One thread. */
#pragma once

#include "base/bytes.h"

/* 64 KiB, so keep it off the stack. */
struct ctl_document {
    uint8_t bytes[(size_t)64 * 1024];
    struct span text; /* Within bytes, without a byte-order mark. */
    size_t len;
    bool is_changed;
};

/* Returns false, and prints nothing, unless the path leads to a small regular file in UTF-8. */
bool ctl_document_load(const char *path, struct ctl_document *out);
/* Replaces the file atomically if the document has changed, and reports `what` on stderr. Returns false after
 * printing an error. */
bool ctl_document_store(const char *path, const struct ctl_document *d, const char *what);
/* Replaces `old`, which lies within the text. Spans of the text after it become invalid. TOO_BIG. */
RC ctl_document_splice(struct ctl_document *d, struct span old, struct span with);
/* Inserts a line at `at`, with the document's line ending. TOO_BIG. */
RC ctl_document_insert(struct ctl_document *d, const uint8_t *at, struct span line);

/* The following are for lines of the form "NAME=VALUE" or "NAME VALUE". They validate nothing. */

/* Returns the first such value, borrowed and without quotes or a comment. Empty if there is none. */
struct span ctl_document_value(const struct ctl_document *d, const char *name);
/* Removes all lines of that name. */
void ctl_document_remove(struct ctl_document *d, const char *name);
/* Appends a line. TOO_BIG. */
RC ctl_document_append(struct ctl_document *d, struct span line);
/* Replaces the first line of that name by NAME=VALUE, or else appends that line. TOO_BIG. */
RC ctl_document_set(struct ctl_document *d, const char *name, const char *value);

/* SPDX-License-Identifier: Apache-2.0 */
/* An application file together with its text. A command changes the parsed file, and saving rewrites only the
 * lines that differ, so comments, order and line ends survive. Functions that return an exit code have printed
 * any error. One thread; several processes may edit a file at once. */
#pragma once

#include <limits.h>
#include <stdio.h>

#include "libnovakms/app/app_file.h"
#include "novakmsctl/common/app_choice.h"
#include "novakmsctl/common/as_app.h"

/* What app pin has found on AppRegistry, for app check. It is a comment of its own kind, because programs of 0.5.0
 * refuse unknown entries and unknown notes (app_notes.h). */
struct ctl_owner_note {
    struct wallet owner;      /* Zero: the file has no such note. */
    uint64_t reviewed_number; /* The owner has accepted the history up to this grant. */
};

/* A zeroed document is closed. */
struct ctl_document {
    struct app_file file; /* A new key has line 0. */
    const char *path;     /* Static memory. */
    struct writer bytes;  /* Owned. */
    struct span text;     /* The bytes after the byte-order mark. */
    struct ctl_owner_note note;
    FILE *lock;
    bool is_new;
    bool is_changed; /* Set by ctl_document_save. */
};

/* Reads the file of --app. The caller closes *out, also on error. */
enum ctl_exit ctl_document_read(const struct ctl_options *o, struct ctl_document *out);
/* Likewise, for the file that ctl_app_choose permits to change. First waits for other editors,
 * and excludes them until the document is closed. */
enum ctl_exit ctl_document_edit(const struct ctl_options *o, struct ctl_document *out);
/* Starts an unbound document without keys. Fails if the file exists. */
enum ctl_exit ctl_document_start(const struct ctl_options *o, struct ctl_document *out);
/* Copies a key into the document, which must not have one of that name. Invalidates pointers to its keys. */
enum ctl_exit ctl_document_add(struct ctl_document *doc, const struct app_key *key);
/* Notes that a key of the file is new to its cluster from now on. */
void ctl_document_date(const struct app_file *file, struct app_key *key);
/* Writes the file atomically if it has changed and is valid. A new document never replaces a file. Call it once. */
enum ctl_exit ctl_document_save(struct ctl_document *doc);
void ctl_document_close(struct ctl_document *doc);

/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes small files. A write goes to a temporary file in the same directory, which is
 * then moved into place atomically. Readers therefore never see a partial file, and a full disk
 * does not destroy the old content. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

/* Reads a user's text file or a pipe into buffer, which must be empty. *text borrows from
 * buffer, and is as text_read_document returns it. *why completes a sentence that begins with
 * the file's name, and never quotes the content. NOT_FOUND, DENIED, IO; TOO_BIG if it exceeds
 * the buffer; MALFORMED for UTF-16. */
RC file_read_text(const char *path, struct writer *buffer, struct span *text, struct status *why);

/* Creates a file with mode 0600. EXISTS if path exists, which is then left unchanged; IO, with
 * errno set. */
RC file_create(const char *path, struct span content);
/* Replaces or creates the file at path. An existing file keeps its owner and mode, and a
 * symbolic link stays a link. A new file has mode 0600. If the file cannot be replaced (its
 * directory is not writable, or the file is a mount point), space is reserved and the file is
 * overwritten in place. Anything but a regular file is written to directly. IO, with errno set
 * and the file unchanged. */
RC file_replace(const char *path, struct span content);

#define FILE_SHOWN_BYTES 132
/* Shortens a long path for a message to "..." and its end. Hides an age private key that was
 * given in place of a path. Returns path, out or a static string. */
const char *file_shown(const char *path, char out[static FILE_SHOWN_BYTES]);

/* Opens a directory with a shared flock, which keeps systemd-tmpfiles from cleaning it (tmpfiles.d(5)).
 * Returns a descriptor that the caller closes, or -1. */
int file_hold_directory(const char *path);

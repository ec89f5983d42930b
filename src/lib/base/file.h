/* SPDX-License-Identifier: Apache-2.0 */
/* Small files. They are written beside their place and put there in one step, so that nobody
 * meets half of one, and a full disk takes nothing away. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

/* Reads a text file that a person may have saved, or a pipe, into buffer, which must be empty. *text
 * borrows from buffer, and is as text_read_document returns it. *why completes a sentence that begins
 * with the file's name, and quotes nothing. NOT_FOUND, DENIED, IO; TOO_BIG if it exceeds the buffer;
 * MALFORMED for UTF-16. */
RC file_read_text(const char *path, struct writer *buffer, struct span *text, struct status *why);

/* Makes a file of mode 0600 that holds content. EXISTS when path is taken, which is then left as it
 * is; IO, with errno. */
RC file_create(const char *path, struct span content);
/* Makes path hold content. A file that is there keeps its owner and mode, and a link to one stays a
 * link; a new one is of mode 0600. Where only the file itself may be written to (its directory is
 * closed to us, or it is mounted alone) its room is taken first, then it is written in place; what is
 * no regular file is written to as it is. IO, with errno: the file is as it was. */
RC file_replace(const char *path, struct span content);

#define FILE_SHOWN_BYTES 132
/* A path for a sentence: of a long one its end, after "...". A private key of age is not
 * shown. Returns path, out or a constant. */
const char *file_shown(const char *path, char out[static FILE_SHOWN_BYTES]);

/* Opens a directory with a shared flock, which keeps systemd-tmpfiles from cleaning it (tmpfiles.d(5)).
 * Returns a descriptor that the caller closes, or -1. */
int file_hold_directory(const char *path);

/* SPDX-License-Identifier: Apache-2.0 */
/* Helpers for file descriptors. Any thread. */
#pragma once

#include "base/bytes.h"

/* Opens /dev/null on each of the three descriptors that is closed. Otherwise the next file or
 * socket would get that number and receive the program's output, and libuv would abort when it
 * closes such a descriptor. Call it at the start of main. */
void fds_fill_standard(void);

/* For AUTO: closes *fd unless it is negative. Ignores errors, so sync a written file first. */
void fds_close(const int *fd);
/* Reads until the end of the file or until bytes_max bytes, and sets *len. IO, with errno set. */
RC fds_read_all(int fd, uint8_t *out, size_t bytes_max, size_t *len);

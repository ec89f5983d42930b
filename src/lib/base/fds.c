/* SPDX-License-Identifier: Apache-2.0 */
/* Fills closed standard descriptors with /dev/null, and reads and closes descriptors. */
#include "base/fds.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

void fds_fill_standard(void) {
    int fd = 0;
    while (fd >= 0 && fd <= STDERR_FILENO) {
        fd = open("/dev/null", O_RDWR); /* open returns the lowest free descriptor. */
    }
    if (fd > STDERR_FILENO) {
        (void)close(fd);
    }
}

void fds_close(const int *fd) {
    if (*fd >= 0) {
        (void)close(*fd);
    }
}

RC fds_read_all(int fd, uint8_t *out, size_t bytes_max, size_t *len) {
    *len = 0;
    while (*len < bytes_max) {
        ssize_t n = read(fd, out + *len, bytes_max - *len);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        ENSURE(n >= 0, IO);
        if (n == 0) {
            break;
        }
        *len += (size_t)n;
    }
    return OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Fills closed standard descriptors with /dev/null. */
#include "base/fds.h"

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

/* SPDX-License-Identifier: Apache-2.0 */
#include "base/fds.h"

#include <fcntl.h>
#include <unistd.h>

void fds_fill_standard(void) {
    int fd = 0;
    while (fd >= 0 && fd <= STDERR_FILENO) {
        fd = open("/dev/null", O_RDWR); /* The lowest that is free. */
    }
    if (fd > STDERR_FILENO) {
        (void)close(fd);
    }
}

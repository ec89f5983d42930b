/* SPDX-License-Identifier: Apache-2.0 */
/* Preloaded by tests in which Unix sockets stand in for vsock. Aborts the program if it offers such a socket more than
 * 16 KiB at once. */
#include <stdlib.h>
#include <sys/socket.h>

#define WRITE_BYTES_MAX 16384

ssize_t send(int fd, const void *buf, size_t n, int flags) {
    int domain = 0;
    socklen_t len = sizeof(domain);
    if (n > WRITE_BYTES_MAX && getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &len) == 0 &&
        domain == AF_UNIX) {
        abort();
    }
    return sendto(fd, buf, n, flags, NULL, 0);
}

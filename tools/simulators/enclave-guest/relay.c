/* SPDX-License-Identifier: Apache-2.0 */
#include "relay.h"

#include <errno.h>
#include <linux/vm_sockets.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define PARENT_CID 3 /* As on Nitro. */
#define BACKLOG 128
#define CHUNK_BYTES 8192
#define ACCEPT_RETRY_US 100000
/* The kernel's default of 2 s is too short for a busy host. */
#define CONNECT_TIMEOUT_S 60

union address {
    struct sockaddr any;
    struct sockaddr_in loopback;
    struct sockaddr_vm vsock;
};

/* A listener, or a connection that it accepted. */
struct service {
    int fd;
    uint16_t port;
    relay_serve_fn *serve_cb;
};

struct direction {
    int from_fd;
    int to_fd;
};

static union address address_of(int family, uint32_t cid, uint16_t port) {
    if (family == AF_VSOCK) {
        return (
            union address){ .vsock = { .svm_family = AF_VSOCK, .svm_cid = cid, .svm_port = port } };
    }
    return (union address){ .loopback = { .sin_family = AF_INET,
                                          .sin_port = htons(port),
                                          .sin_addr = { htonl(INADDR_LOOPBACK) } } };
}

static int open_socket(int family) {
    int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && family == AF_VSOCK) {
        const struct timeval timeout = { .tv_sec = CONNECT_TIMEOUT_S };
        (void)setsockopt(fd, AF_VSOCK, SO_VM_SOCKETS_CONNECT_TIMEOUT, &timeout, sizeof(timeout));
    } else if (fd >= 0) {
        const int on = 1; /* Accepted sockets inherit the option. */
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    }
    return fd;
}

int relay_connect(int family, uint16_t port) {
    const union address address = address_of(family, PARENT_CID, port);
    int fd = open_socket(family);
    if (fd >= 0 && connect(fd, &address.any, sizeof(address)) != 0) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

bool relay_copy(int from_fd, int to_fd) {
    char chunk[CHUNK_BYTES] = { 0 };
    ssize_t len = 0;
    while ((len = read(from_fd, chunk, sizeof(chunk))) > 0) {
        /* No signal has a handler, so a blocking write is complete unless it fails. SIGPIPE does not
         * end the first process. */
        if (write(to_fd, chunk, (size_t)len) != len) {
            return false;
        }
    }
    return len == 0;
}

static void *pass_cb(void *arg) {
    const struct direction *direction = arg;
    if (relay_copy(direction->from_fd, direction->to_fd)) {
        (void)shutdown(direction->to_fd, SHUT_WR);
    } else {
        /* This stops the opposite direction too. */
        (void)shutdown(direction->from_fd, SHUT_RDWR);
        (void)shutdown(direction->to_fd, SHUT_RDWR);
    }
    return NULL;
}

static void join(int fd, int family, uint16_t port) {
    int far_fd = relay_connect(family, port);
    if (far_fd < 0) {
        return;
    }
    struct direction forth = { .from_fd = fd, .to_fd = far_fd };
    struct direction back = { .from_fd = far_fd, .to_fd = fd };
    pthread_t thread = 0;
    if (pthread_create(&thread, NULL, pass_cb, &back) == 0) {
        (void)pass_cb(&forth);
        (void)pthread_join(thread, NULL);
    }
    (void)close(far_fd);
}

void relay_to_loopback(int fd, uint16_t port) {
    join(fd, AF_INET, port);
}

void relay_to_parent(int fd, uint16_t port) {
    join(fd, AF_VSOCK, port);
}

/* Runs run_cb on a new thread, which owns a copy of service. Takes ownership of service.fd. */
static bool start_thread(struct service service, void *(*run_cb)(void *)) {
    struct service *copy = malloc(sizeof(*copy));
    pthread_t thread = 0;
    if (copy != NULL) {
        *copy = service;
        errno = pthread_create(&thread, NULL, run_cb, copy);
        if (errno == 0) {
            (void)pthread_detach(thread);
            return true;
        }
    }
    free(copy);
    (void)close(service.fd);
    return false;
}

static void *connection_cb(void *arg) {
    struct service *connection = arg;
    connection->serve_cb(connection->fd, connection->port);
    (void)close(connection->fd);
    free(connection);
    return NULL;
}

static void *listener_cb(void *arg) {
    const struct service *listener = arg;
    for (;;) {
        struct service connection = *listener;
        connection.fd = accept(listener->fd, NULL, NULL);
        if (connection.fd < 0 || !start_thread(connection, connection_cb)) {
            perror("init: cannot accept a connection");
            (void)usleep(ACCEPT_RETRY_US);
        }
    }
    return NULL;
}

bool relay_listen(int family, uint16_t port, relay_serve_fn *serve_cb) {
    const union address address = address_of(family, VMADDR_CID_ANY, port);
    int fd = open_socket(family);
    if (fd < 0) {
        return false;
    }
    if (bind(fd, &address.any, sizeof(address)) != 0 || listen(fd, BACKLOG) != 0) {
        (void)close(fd);
        return false;
    }
    return start_thread((struct service){ .fd = fd, .port = port, .serve_cb = serve_cb },
                        listener_cb);
}

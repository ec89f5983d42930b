/* SPDX-License-Identifier: Apache-2.0 */
/* The sockets that applications connect to. The parent process creates and keeps them, and the
 * agent process accepts from them. A client that connects while no agent is running therefore waits
 * instead of being refused. One thread. */
#pragma once

#include <sys/stat.h>
#include <sys/un.h>

#include "agent/options.h"

enum agent_listener {
    AGENT_LISTENER_SOCKET,
    AGENT_LISTENER_GRPC,
    AGENT_LISTENER_PLATFORM,
    AGENT_LISTENER_AWS
};
#define AGENT_LISTENER_COUNT 4
#define AGENT_PATH_BYTES sizeof(((struct sockaddr_un *)NULL)->sun_path)

struct agent_listeners {
    int fds[AGENT_LISTENER_COUNT];        /* Non-blocking. -1: not requested. */
    uint16_t ports[AGENT_LISTENER_COUNT]; /* As bound. 0: not a TCP port. */
    int lock_fd;                          /* The lock's holder owns the socket's path. */
    int dir_fd;                           /* See file_hold_directory. */
    struct stat bound;                    /* The socket's file. Zero: not bound. */
    bool is_temporary;                    /* The directory is removed with the socket. */
    char path[AGENT_PATH_BYTES];          /* Absolute. */
    char dir[AGENT_PATH_BYTES];
    char lock_path[AGENT_PATH_BYTES + sizeof(".lock")];
};

/* Opens the sockets and logs their addresses. Close *listeners even after an error. Errors:
 * INVALID, DENIED, EXISTS, IO. */
RC agent_listeners_init(struct agent_listeners *listeners, const struct agent_options *o,
                        struct status *why);
/* Returns true if the socket's file was removed or replaced, as by a cleaner of /tmp. */
bool agent_listeners_are_lost(const struct agent_listeners *listeners);
/* Creates the Unix socket again, with its directory and lock file. On success it has a new
 * descriptor. Errors: DENIED, EXISTS, IO. */
RC agent_listeners_restore(struct agent_listeners *listeners, struct status *why);
/* Closes the sockets and removes the files that were created. Call it once. */
void agent_listeners_close(struct agent_listeners *listeners);
/* Accepts the next connection. Errors: AGAIN if there is none; DENIED if a user other than ours or
 * root connected to the Unix socket (the connection is closed); IO if descriptors or memory are
 * temporarily exhausted. */
RC agent_listeners_accept(const struct agent_listeners *listeners, enum agent_listener listener,
                          int *fd);

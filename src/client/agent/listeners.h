/* SPDX-License-Identifier: Apache-2.0 */
/* The sockets that applications connect to. The parent makes and keeps them, and only agents accept from
 * them: who connects before an agent runs, or between two, waits and is not refused. One thread. */
#pragma once

#include <sys/stat.h>
#include <sys/un.h>

#include "agent/options.h"

enum agent_listener { AGENT_LISTENER_SOCKET, AGENT_LISTENER_GRPC, AGENT_LISTENER_PLATFORM };
#define AGENT_LISTENER_COUNT 3
#define AGENT_PATH_BYTES sizeof(((struct sockaddr_un *)NULL)->sun_path)

struct agent_listeners {
    int fds[AGENT_LISTENER_COUNT]; /* They listen, and do not block. -1: not asked for. */
    int lock_fd;                   /* Whoever holds it owns the socket's path. */
    int dir_fd;                    /* See file_hold_directory. */
    struct stat bound;             /* The socket's file. Zero: not bound. */
    bool is_temporary;             /* The directory goes with the socket. */
    char path[AGENT_PATH_BYTES];   /* Absolute. */
    char dir[AGENT_PATH_BYTES];
    char lock_path[AGENT_PATH_BYTES + sizeof(".lock")];
};

/* Fills *listeners, which is to be closed after an error too. Logs where they are. INVALID, DENIED, EXISTS, IO. */
RC agent_listeners_init(struct agent_listeners *listeners, const struct agent_options *o,
                        struct status *why);
/* Returns true if the socket's file was removed or replaced, as by a cleaner of /tmp. */
bool agent_listeners_are_lost(const struct agent_listeners *listeners);
/* Creates the socket again, with its directory and lock file. After a success it has another descriptor.
 * DENIED, EXISTS, IO. */
RC agent_listeners_restore(struct agent_listeners *listeners, struct status *why);
/* Closes them, and removes the files that were made. Once. */
void agent_listeners_close(struct agent_listeners *listeners);
/* Gives the next connection. AGAIN: there is none. DENIED: it came to the Unix socket from another user than
 * ours or root, and is closed. IO: no descriptors or memory, for now. */
RC agent_listeners_accept(const struct agent_listeners *listeners, enum agent_listener listener,
                          int *fd);

/* SPDX-License-Identifier: Apache-2.0 */
/* The sockets that applications connect to. The parent makes and keeps them, and only agents accept from
 * them: who connects before an agent runs, or between two, waits and is not refused. One thread. */
#pragma once

#include <sys/stat.h>
#include <sys/un.h>

#include "agent/options.h"

enum agent_door { AGENT_DOOR_SOCKET, AGENT_DOOR_GRPC, AGENT_DOOR_PLATFORM };
#define AGENT_DOOR_COUNT 3
#define AGENT_PATH_BYTES sizeof(((struct sockaddr_un *)NULL)->sun_path)

struct agent_doors {
    int fds[AGENT_DOOR_COUNT];   /* They listen, and do not block. -1: not asked for. */
    int lock_fd;                 /* Whoever holds it owns the socket's path. */
    int dir_fd;                  /* See file_hold_directory. */
    struct stat bound;           /* The socket's file. Zero: not bound. */
    bool is_temporary;           /* The directory goes with the socket. */
    char path[AGENT_PATH_BYTES]; /* Absolute. */
    char dir[AGENT_PATH_BYTES];
    char lock_path[AGENT_PATH_BYTES + sizeof(".lock")];
};

/* Fills *doors, which is to be closed after an error too. Logs where they are. INVALID, DENIED, EXISTS, IO. */
RC agent_doors_init(struct agent_doors *doors, const struct agent_options *o, struct status *why);
/* Returns true if the socket's file was removed or replaced, as by a cleaner of /tmp. */
bool agent_doors_are_lost(const struct agent_doors *doors);
/* Creates the socket again, with its directory and lock file. After a success it has another descriptor.
 * DENIED, EXISTS, IO. */
RC agent_doors_restore(struct agent_doors *doors, struct status *why);
/* Closes them, and removes the files that were made. Once. */
void agent_doors_close(struct agent_doors *doors);
/* Gives the next connection. AGAIN: there is none. DENIED: it came to the Unix socket from another user than
 * ours or root, and is closed. IO: no descriptors or memory, for now. */
RC agent_doors_accept(const struct agent_doors *doors, enum agent_door door, int *fd);

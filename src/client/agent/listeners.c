/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and locks the agent's Unix socket, opens its ports, and checks who connects. */
#define _GNU_SOURCE /* accept4, struct ucred */
#include "agent/listeners.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "net/listen.h"

#define ELSEWHERE "choose another path with --socket."

static RC cannot_make(const char *path, struct status *why) {
    return FAIL(why, IO, "%s cannot be made (%s): " ELSEWHERE, path, strerror(errno));
}

/* An application gets a directory of its own, so that several can run, each with its identity. */
static RC choose_path(struct agent_listeners *listeners, const struct agent_options *o,
                      struct status *why) {
    (void)snprintf(listeners->dir, sizeof(listeners->dir), "/tmp/novakms-%u%s", geteuid(),
                   agent_has_task(o) ? "-XXXXXX" : "");
    if (agent_has_task(o) && mkdtemp(listeners->dir) == NULL) {
        return cannot_make(listeners->dir, why);
    }
    listeners->is_temporary = agent_has_task(o);
    (void)snprintf(listeners->path, sizeof(listeners->path), "%.64s/agent.sock", listeners->dir);
    return OK;
}

/* Absolute, because the application may change its directory. */
static RC take_path(struct agent_listeners *listeners, const char *path, struct status *why) {
    char cwd[PATH_MAX] = "";
    if (path[0] != '/' && getcwd(cwd, sizeof(cwd)) == NULL) {
        return cannot_make(path, why);
    }
    int len = snprintf(listeners->path, sizeof(listeners->path), "%s%s%s", cwd,
                       path[0] == '/' ? "" : "/", path);
    if (len < 0 || (size_t)len >= sizeof(listeners->path)) {
        return FAIL(why, INVALID,
                    "the socket's whole path has %d bytes, and Linux allows %zu: " ELSEWHERE, len,
                    sizeof(listeners->path) - 1);
    }
    size_t dir_len = (size_t)(strrchr(listeners->path, '/') - listeners->path);
    memcpy(listeners->dir, listeners->path, dir_len == 0 ? 1 : dir_len);
    return OK;
}

static RC make_dir(const char *dir, struct status *why) {
    struct stat found;
    if ((mkdir(dir, 0700) != 0 && errno != EEXIST) || lstat(dir, &found) != 0) {
        return cannot_make(dir, why);
    }
    if (!S_ISDIR(found.st_mode) || found.st_uid != geteuid() || (found.st_mode & 077) != 0) {
        return FAIL(why, DENIED,
                    "%s must be a directory of user %u with mode 0700, and no link: make it so, "
                    "or " ELSEWHERE,
                    dir, geteuid());
    }
    return OK;
}

static void close_fd(int *fd) {
    if (*fd >= 0) {
        (void)close(*fd);
    }
    *fd = -1;
}

/* Moves a descriptor out of a variable that would close it. */
static int take_fd(int *fd) {
    const int taken = *fd;
    *fd = -1;
    return taken;
}

static bool is_file_at(const char *path, const struct stat *file) {
    struct stat found;
    return lstat(path, &found) == 0 && found.st_dev == file->st_dev && found.st_ino == file->st_ino;
}

static struct sockaddr_un address_of(const struct agent_listeners *listeners) {
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    memcpy(address.sun_path, listeners->path, sizeof(address.sun_path));
    return address;
}

/* Whether no process has the socket open. A datagram socket cannot disturb a stream socket that is in use:
 * connecting to it fails with EPROTOTYPE. */
static bool is_abandoned(const struct agent_listeners *listeners) {
    const struct sockaddr_un address = address_of(listeners);
    AUTO(close_fd) int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) != 0 &&
           errno == ECONNREFUSED;
}

static void release_path(struct agent_listeners *listeners) {
    struct stat lock;
    if (listeners->lock_fd >= 0 && fstat(listeners->lock_fd, &lock) == 0 &&
        is_file_at(listeners->lock_path, &lock)) {
        (void)unlink(listeners->lock_path);
    }
    close_fd(&listeners->lock_fd);
    close_fd(&listeners->dir_fd);
}

/* An unlocked lock file shows that the socket beside it belonged to an agent that was killed. The
 * lock file may have been cleaned away, so a socket that no process has open is removed too.
 * Nothing else is ever removed. */
static RC claim_path(struct agent_listeners *listeners, struct status *why) {
    struct stat found;
    (void)snprintf(listeners->lock_path, sizeof(listeners->lock_path), "%s.lock", listeners->path);
    bool was_agents = lstat(listeners->lock_path, &found) == 0;
    AUTO(close_fd)
    int fd = open(listeners->lock_path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        return cannot_make(listeners->lock_path, why);
    }
    bool is_locked = flock(fd, LOCK_EX | LOCK_NB) == 0;
    if (!is_locked && errno != EWOULDBLOCK) {
        return FAIL(why, IO, "%s cannot be locked (%s): " ELSEWHERE, listeners->lock_path,
                    strerror(errno));
    }
    if (!is_locked || fstat(fd, &found) != 0 || found.st_nlink == 0) {
        return FAIL(why, EXISTS, "another agent serves %s: stop it, or " ELSEWHERE,
                    listeners->path);
    }
    listeners->lock_fd = take_fd(&fd);
    listeners->dir_fd = file_hold_directory(listeners->dir);
    if (lstat(listeners->path, &found) == 0 && S_ISSOCK(found.st_mode) &&
        (was_agents || is_abandoned(listeners))) {
        (void)unlink(listeners->path);
    }
    return OK;
}

static RC open_socket(struct agent_listeners *listeners, struct status *why) {
    const struct sockaddr_un address = address_of(listeners);
    AUTO(close_fd) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof(address)) != 0) {
        return cannot_make(listeners->path, why);
    }
    if (listen(fd, SOMAXCONN) != 0 || chmod(listeners->path, 0600) != 0 ||
        lstat(listeners->path, &listeners->bound) != 0) {
        struct rc rc = cannot_make(listeners->path, why);
        (void)unlink(listeners->path);
        return rc;
    }
    close_fd(&listeners->fds[AGENT_LISTENER_SOCKET]);
    listeners->fds[AGENT_LISTENER_SOCKET] = take_fd(&fd);
    return OK;
}

bool agent_listeners_are_lost(const struct agent_listeners *listeners) {
    return !is_file_at(listeners->path, &listeners->bound);
}

RC agent_listeners_restore(struct agent_listeners *listeners, struct status *why) {
    release_path(listeners);
    TRY(make_dir(listeners->dir, why));
    TRY(claim_path(listeners, why));
    return open_socket(listeners, why);
}

static RC open_port(const struct agent_port *port, const char *name,
                    struct agent_listeners *listeners, enum agent_listener listener,
                    struct status *why) {
    if (port->is_wanted) {
        TRY(listen_open("127.0.0.1", port->number, &listeners->fds[listener],
                        &listeners->ports[listener], why));
        LOG(WARN, "agent.listen",
            "%s=127.0.0.1:%u: every user of this machine gets the application's keys there", name,
            (unsigned)listeners->ports[listener]);
    }
    return OK;
}

RC agent_listeners_init(struct agent_listeners *listeners, const struct agent_options *o,
                        struct status *why) {
    *listeners = (struct agent_listeners){ .fds = { -1, -1, -1, -1 }, .lock_fd = -1, .dir_fd = -1 };
    TRY(o->socket == NULL ? choose_path(listeners, o, why) : take_path(listeners, o->socket, why));
    TRY(agent_listeners_restore(listeners, why));
    TRY(open_port(&o->grpc_port, "grpc", listeners, AGENT_LISTENER_GRPC, why));
    TRY(open_port(&o->platform_port, "platform", listeners, AGENT_LISTENER_PLATFORM, why));
    TRY(open_port(&o->aws_port, "aws-kms", listeners, AGENT_LISTENER_AWS, why));
    LOG(INFO, "agent.listen", "socket=%s", listeners->path);
    return OK;
}

void agent_listeners_close(struct agent_listeners *listeners) {
    /* A lost path may be another agent's by now. */
    if (!agent_listeners_are_lost(listeners)) {
        (void)unlink(listeners->path);
    }
    for (size_t i = 0; i < AGENT_LISTENER_COUNT; i++) {
        close_fd(&listeners->fds[i]);
    }
    release_path(listeners);
    if (listeners->is_temporary) {
        (void)rmdir(listeners->dir);
    }
}

/* File modes are not enough: they can be changed, and the socket can be mounted elsewhere. */
static bool is_our_user(int fd) {
    struct ucred peer = { 0 };
    socklen_t len = sizeof(peer);
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 &&
        (peer.uid == geteuid() || peer.uid == 0)) {
        return true;
    }
    LOG_LIMITED(WARN, "agent.refuse", "uid=%u pid=%d: only user %u and root may call", peer.uid,
                peer.pid, geteuid());
    return false;
}

RC agent_listeners_accept(const struct agent_listeners *listeners, enum agent_listener listener,
                          int *fd) {
    *fd = accept4(listeners->fds[listener], NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (*fd < 0) {
        return errno == EAGAIN || listen_goes_on(errno) ? ERR(AGAIN) : ERR(IO);
    }
    if (listener == AGENT_LISTENER_SOCKET && !is_our_user(*fd)) {
        (void)close(*fd);
        return ERR(DENIED);
    }
    return OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The first process of an enclave that tools/simulators/enclave emulates. It stands in for AWS's init and the
 * platform's runtime: it sets the clock from the parent, starts odyn-sim, relays the platform's
 * ports, and runs the image's entry point as its USER, by default root, as the newer runtime does.
 * The machine stops when either program exits.
 *
 * tools/internal/testbed/enclave_image.py writes the files that it reads:
 *
 *   /modules/   the kernel's vsock driver, loaded in the order of the names
 *   /odyn-sim   a static program
 *   /config/    odyn_port, workdir, user, env and cmd, each a list of NUL-terminated strings
 *   /rootfs/    the image, unchanged */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <grp.h>
#include <net/if.h>
#include <pthread.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#include "relay.h"

/* tools/internal/testbed/enclave_vm.py has the same numbers. */
#define PORT_REPORT 5000
#define PORT_HTTP 8000
#define PORT_CLOCK 9000
#define PORT_EGRESS 10000
#define PORT_HELIOS 18545

#define LIST_BYTES_MAX 8192
#define LIST_COUNT_MAX 128

struct list {
    char text[LIST_BYTES_MAX];
    char *items[LIST_COUNT_MAX + 1]; /* They point into text, and end with NULL. */
};

static _Atomic pid_t node_pid;

static _Noreturn void stop_machine(void) {
    (void)tcdrain(STDERR_FILENO);
    (void)reboot(RB_AUTOBOOT); /* QEMU runs with -no-reboot, and exits. */
    _exit(1);
}

/* Unless is_ok, reports errno for the action and its object, and stops the machine. */
static void require(bool is_ok, const char *action, const char *object) {
    if (!is_ok) {
        (void)fprintf(stderr, "init: cannot %s %s: %s\n", action, object, strerror(errno));
        stop_machine();
    }
}

static void read_list(const char *path, struct list *out) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    require(fd >= 0, "open", path);
    ssize_t len = read(fd, out->text, sizeof(out->text));
    require(len >= 0, "read", path);
    (void)close(fd);
    errno = E2BIG;
    require(len < LIST_BYTES_MAX, "read", path);
    size_t count = 0;
    for (char *item = out->text; item < out->text + len; item += strlen(item) + 1) {
        require(count < LIST_COUNT_MAX, "read", path);
        out->items[count++] = item;
    }
}

static void load_modules(void) {
    glob_t found = { 0 };
    require(glob("/modules/*", 0, NULL, &found) == 0, "list", "/modules");
    for (size_t i = 0; i < found.gl_pathc; i++) {
        int fd = open(found.gl_pathv[i], O_RDONLY | O_CLOEXEC);
        require(fd >= 0 && syscall(SYS_finit_module, fd, "", 0) == 0, "load", found.gl_pathv[i]);
        (void)close(fd);
    }
    globfree(&found);
}

static void enable_loopback(void) {
    struct ifreq request = { .ifr_name = "lo", .ifr_flags = IFF_UP };
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    require(fd >= 0 && ioctl(fd, SIOCSIFFLAGS, &request) == 0, "enable", "lo");
    (void)close(fd);
}

/* The parent sends a struct timespec. */
static void set_clock(void) {
    struct timespec now = { 0 };
    int fd = relay_connect(AF_VSOCK, PORT_CLOCK);
    require(fd >= 0, "connect to", "the parent");
    require(recv(fd, &now, sizeof(now), MSG_WAITALL) == (ssize_t)sizeof(now), "read", "the time");
    require(clock_settime(CLOCK_REALTIME, &now) == 0, "set", "the clock");
    (void)close(fd);
}

/* Returns when odyn-sim listens, which it reports on its standard output. */
static void start_odyn(char *port) {
    char program[] = "/odyn-sim";
    char flag[] = "--port";
    char *argv[] = { program, flag, port, NULL };
    char *env[] = { NULL };
    int output[2] = { -1, -1 };
    posix_spawn_file_actions_t actions = { 0 };
    require(pipe2(output, O_CLOEXEC) == 0 && posix_spawn_file_actions_init(&actions) == 0 &&
                posix_spawn_file_actions_adddup2(&actions, output[1], STDOUT_FILENO) == 0,
            "make a pipe for", program);
    errno = posix_spawn(NULL, program, &actions, NULL, argv, env);
    require(errno == 0, "start", program);
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)close(output[1]);
    char first = 0;
    errno = EPIPE;
    require(read(output[0], &first, 1) == 1, "read from", program);
}

/* Like AWS's init, this creates no mount point: the image must have them. */
static void enter_image(const char *workdir) {
    static const char *const mounts[][2] = { { "/dev", "devtmpfs" },
                                             { "/proc", "proc" },
                                             { "/run", "tmpfs" },
                                             { "/sys", "sysfs" },
                                             { "/tmp", "tmpfs" } };
    require(chdir("/rootfs") == 0 && chroot(".") == 0, "enter", "the image");
    for (size_t i = 0; i < sizeof(mounts) / sizeof(mounts[0]); i++) {
        const char *type = mounts[i][1];
        require(mount(type, mounts[i][0], type, MS_NOSUID | MS_NOEXEC, NULL) == 0, "mount",
                mounts[i][0]);
    }
    require(chdir(workdir) == 0, "enter", workdir);
}

/* Sends what the kernel knows of the network devices and of each thread of the node. Each file
 * follows a line "==> PATH". The guest has no shell that could be asked instead. */
static void report_cb(int fd, uint16_t port) {
    (void)port;
    char threads[64] = { 0 };
    (void)snprintf(threads, sizeof(threads), "/proc/%d/task/*/status", atomic_load(&node_pid));
    glob_t found = { 0 };
    if (glob("/proc/net/dev", 0, NULL, &found) == 0) {
        (void)glob(threads, GLOB_APPEND, NULL, &found);
    }
    for (size_t i = 0; i < found.gl_pathc; i++) {
        int file_fd = open(found.gl_pathv[i], O_RDONLY | O_CLOEXEC);
        if (file_fd >= 0) { /* Otherwise the thread has exited. */
            (void)dprintf(fd, "==> %s\n", found.gl_pathv[i]);
            (void)relay_copy(file_fd, fd);
            (void)close(file_fd);
        }
    }
    globfree(&found);
}

static void *copy_log_cb(void *arg) {
    (void)relay_copy(*(const int *)arg, STDOUT_FILENO);
    return NULL;
}

/* user has the ids of the user and the group. Takes ownership of log_fd. Returns the process's id. */
static pid_t start_node(const struct list *cmd, const struct list *env, const struct list *user,
                        int log_fd) {
    const uid_t uid = (uid_t)strtoul(user->items[0], NULL, 10);
    const gid_t gid = (gid_t)strtoul(user->items[1], NULL, 10);
    const pid_t pid = fork();
    require(pid >= 0, "start", cmd->text);
    if (pid == 0) {
        if (dup2(log_fd, STDOUT_FILENO) >= 0 && setgroups(0, NULL) == 0 && setgid(gid) == 0 &&
            setuid(uid) == 0) {
            (void)execve(cmd->text, cmd->items, env->items);
        }
        perror(cmd->text);
        _exit(127);
    }
    (void)close(log_fd);
    return pid;
}

int main(void) {
    static struct list odyn_port;
    static struct list workdir;
    static struct list user;
    static struct list env;
    static struct list cmd;
    if (getpid() != 1 || access("/config/odyn_port", R_OK) != 0) {
        (void)fputs("enclave-init runs only in a guest of tools/simulators/enclave\n", stderr);
        return 2;
    }
    read_list("/config/odyn_port", &odyn_port);
    read_list("/config/workdir", &workdir);
    read_list("/config/user", &user);
    read_list("/config/env", &env);
    read_list("/config/cmd", &cmd);
    require(mount("devtmpfs", "/dev", "devtmpfs", MS_NOSUID, NULL) == 0, "mount", "/dev");
    load_modules();
    enable_loopback();
    start_odyn(odyn_port.text);
    set_clock();
    enter_image(workdir.text);

    require(relay_listen(AF_INET, PORT_HELIOS, relay_to_parent) &&
                relay_listen(AF_INET, PORT_EGRESS, relay_to_parent),
            "listen on", "loopback");
    /* The node drops a line rather than wait, and the serial console is slow. A pipe buffers them. */
    static int log_fds[2];
    pthread_t logger = 0;
    require(pipe2(log_fds, O_CLOEXEC) == 0, "make a pipe for", cmd.text);
    errno = pthread_create(&logger, NULL, copy_log_cb, &log_fds[0]);
    require(errno == 0, "copy the log of", cmd.text);
    const pid_t pid = start_node(&cmd, &env, &user, log_fds[1]);
    atomic_store(&node_pid, pid);
    require(
        relay_listen(AF_VSOCK, PORT_HTTP, relay_to_loopback) &&
            relay_listen(AF_VSOCK, PORT_REPORT, report_cb) &&
            relay_listen(AF_VSOCK, (uint16_t)strtoul(odyn_port.text, NULL, 10), relay_to_loopback),
        "listen on", "vsock");

    int status = 0;
    const char *name = "odyn-sim";
    if (wait(&status) == pid) {
        name = cmd.text;
        (void)pthread_join(logger, NULL); /* Its last lines say why it exited. */
    }
    if (WIFSIGNALED(status)) {
        (void)fprintf(stderr, "init: %s was killed by signal %d\n", name, WTERMSIG(status));
    } else {
        (void)fprintf(stderr, "init: %s exited with status %d\n", name, WEXITSTATUS(status));
    }
    stop_machine();
}

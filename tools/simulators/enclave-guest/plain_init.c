/* SPDX-License-Identifier: Apache-2.0 */
/* Stands in for AWS's init in an enclave image file. Like that program, it loads /nsm.ko, exchanges
 * a heartbeat with the parent, and runs the command in /cmd with the environment in /env, as root
 * in /rootfs. The machine stops when the command exits. It leaves the loopback device down, the
 * clock unset, and the kernel's limit of 1,024 descriptors as it is.
 *
 * It differs in three ways. It first loads /driver-*.ko, which AWS's kernel has built in.
 * It serves reports for the tests. And it does not mount /dev/shm, /dev/pts or cgroups. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "guest.h"
#include "relay.h"

#define PORT_HEARTBEAT 9000
#define HEARTBEAT 0xB7

static void exchange_heartbeat(void) {
    uint8_t byte = HEARTBEAT;
    int fd = relay_connect(AF_VSOCK, PORT_HEARTBEAT);
    guest_require(fd >= 0, "connect to", "the parent");
    errno = EPROTO;
    guest_require(write(fd, &byte, 1) == 1 && read(fd, &byte, 1) == 1 && byte == HEARTBEAT,
                  "exchange", "the heartbeat");
    (void)close(fd);
}

int main(void) {
    static struct guest_list env;
    static struct guest_list cmd;
    if (getpid() != 1 || access("/nsm.ko", R_OK) != 0) {
        (void)fputs("this init runs only in a guest of tools/simulators/enclave\n", stderr);
        return 2;
    }
    guest_require(mount("dev", "/dev", "devtmpfs", MS_NOSUID | MS_NOEXEC, NULL) == 0, "mount",
                  "/dev");
    guest_load_modules("/driver-*.ko");
    guest_load_modules("/nsm.ko");
    exchange_heartbeat();
    guest_read_list("/env", '\n', &env);
    guest_read_list("/cmd", '\n', &cmd);
    guest_enter_image();
    (void)fprintf(stderr, "init: starting %s at %lld\n", cmd.text, (long long)time(NULL));

    const pid_t pid = fork();
    guest_require(pid >= 0, "start", cmd.text);
    if (pid == 0) {
        (void)setsid();
        static char path[] = "PATH=/sbin:/usr/sbin:/bin:/usr/bin"; /* Not the image's. */
        static char *own[] = { path, NULL };
        environ = own;
        (void)execvpe(cmd.text, cmd.items, env.items);
        perror(cmd.text);
        _exit(127);
    }
    guest_serve_reports();
    int status = 0;
    for (pid_t exited = 0; exited != pid;) { /* Orphans exit here too. */
        exited = wait(&status);
        guest_require(exited > 0, "wait for", cmd.text);
    }
    guest_stop_after(cmd.text, status);
}

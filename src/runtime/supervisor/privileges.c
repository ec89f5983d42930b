/* SPDX-License-Identifier: Apache-2.0 */
/* The runtime's devices, user and capabilities. See privileges.h and capabilities(7). */
#define _GNU_SOURCE /* setresuid, setresgid */
#include "supervisor/privileges.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/random.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/fds.h"
#include "base/log.h"
#include "base/secret.h"
#include "nitro/nsm.h"

#define SEED_BYTES 256
#define TCP_UNSENT_BYTES_MAX 131072
#define ID PRIVILEGES_RUNTIME_ID

static RC seed_kernel(struct status *why) {
    AUTO(secret_close) struct secret memory = { 0 };
    TRY(secret_init(&memory, sizeof(struct rand_pool_info) + SEED_BYTES));
    struct rand_pool_info *seed = (void *)memory.ptr;
    seed->entropy_count = 8 * SEED_BYTES;
    seed->buf_size = SEED_BYTES;
    TRY(nsm_random(memory.ptr + sizeof(*seed), SEED_BYTES, why));
    AUTO(fds_close) int fd = open("/dev/urandom", O_WRONLY | O_CLOEXEC);
    if (fd < 0 || ioctl(fd, RNDADDENTROPY, seed) != 0) {
        return FAIL(why, IO, "cannot add entropy to /dev/urandom: %s", strerror(errno));
    }
    (void)ioctl(fd, RNDRESEEDCRNG); /* A kernel without it uses the seed within five minutes. */
    return OK;
}

/* Otherwise the kernel queues megabytes of the node's responses for each client that does not read. */
static void limit_tcp_queues(void) {
    static const char path[] = "/proc/sys/net/ipv4/tcp_notsent_lowat";
    AUTO(fds_close) int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 || dprintf(fd, "%d", TCP_UNSENT_BYTES_MAX) < 0) {
        LOG(WARN, "runtime.tcp", "reason=\"cannot write %s: %s\"", path, strerror(errno));
    }
}

RC privileges_claim_devices(struct status *why) {
    TRY(seed_kernel(why));
    limit_tcp_queues();
    if (chown(NSM_PATH, ID, ID) != 0 || chmod(NSM_PATH, S_IRUSR | S_IWUSR) != 0) {
        return FAIL(why, IO, "cannot restrict " NSM_PATH ": %s", strerror(errno));
    }
    return OK;
}

static bool keep_capabilities(void) {
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    struct __user_cap_data_struct halves[2] = { 0 };
    if (syscall(SYS_capget, &header, halves) != 0) {
        return false;
    }
    const uint32_t kept =
        halves[0].permitted & (1U << CAP_SYS_TIME | 1U << CAP_KILL | 1U << CAP_IPC_LOCK);
    const struct __user_cap_data_struct wanted[2] = { { .effective = kept, .permitted = kept } };
    return syscall(SYS_capset, &header, wanted) == 0;
}

RC privileges_leave_root(struct status *why) {
    /* A change of user resets PR_SET_DUMPABLE. */
    if (prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) != 0 || setgroups(0, NULL) != 0 ||
        setresgid(ID, ID, ID) != 0 || setresuid(ID, ID, ID) != 0 || !keep_capabilities() ||
        prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) {
        return FAIL(why, DENIED, "cannot change to user %d: %s; start nova-runtime as root", ID,
                    strerror(errno));
    }
    return OK;
}

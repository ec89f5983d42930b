/* SPDX-License-Identifier: Apache-2.0 */
/* Changes the node's user and capabilities. See privileges.h, and capabilities(7) for the kernel's
 * rules. A step that would change nothing is skipped, because the system call filter of an
 * unprivileged service may forbid it. */
#define _GNU_SOURCE /* prlimit, setresuid, setresgid */
#include "app/privileges.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <inttypes.h>
#include <linux/capability.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/fds.h"
#include "base/lock_limit.h"
#include "base/log.h"
#include "base/process.h"
#include "rpc/server.h"

#define BIT(capability) (UINT64_C(1) << (capability))
#define CAPABILITY_COUNT_MAX 64ul
/* For 8,192 relayed connections. Each also costs the enclave memory, so the limit stays finite. */
#define RUNTIME_FD_COUNT 16384u

struct capabilities {
    uint64_t effective;
    uint64_t permitted;
    uint64_t inheritable;
};

static RC refused(const char *step, struct status *why) {
    return FAIL(why, DENIED,
                "cannot drop privileges: %s failed: %s; allow this call in the seccomp filter or "
                "security policy, or start the node as an unprivileged user",
                step, strerror(errno));
}

static RC get_capabilities(struct capabilities *out, struct status *why) {
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    struct __user_cap_data_struct halves[2] = { 0 };
    if (syscall(SYS_capget, &header, halves) != 0) {
        return refused("capget", why);
    }
    out->effective = (uint64_t)halves[1].effective << 32 | halves[0].effective;
    out->permitted = (uint64_t)halves[1].permitted << 32 | halves[0].permitted;
    out->inheritable = (uint64_t)halves[1].inheritable << 32 | halves[0].inheritable;
    return OK;
}

/* Makes set the effective and the permitted set. Empties the inheritable set, and with it the
 * ambient set. */
static RC set_capabilities(uint64_t set, struct status *why) {
    struct capabilities now = { 0 };
    TRY(get_capabilities(&now, why));
    if (now.effective == set && now.permitted == set && now.inheritable == 0) {
        return OK;
    }
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    const struct __user_cap_data_struct halves[2] = {
        { .effective = (uint32_t)set, .permitted = (uint32_t)set },
        { .effective = (uint32_t)(set >> 32), .permitted = (uint32_t)(set >> 32) },
    };
    return syscall(SYS_capset, &header, halves) == 0 ? OK : refused("capset", why);
}

/* Needs CAP_SETPCAP. PR_CAPBSET_READ fails for the capabilities that the kernel does not know. */
static RC empty_bounding_set(struct status *why) {
    for (unsigned long i = 0; i < CAPABILITY_COUNT_MAX; i++) {
        if (prctl(PR_CAPBSET_READ, i, 0, 0, 0) == 1 && prctl(PR_CAPBSET_DROP, i, 0, 0, 0) != 0) {
            return refused("prctl(PR_CAPBSET_DROP)", why);
        }
    }
    return OK;
}

static uint64_t needed_capabilities(const struct node_config *config, bool is_dev) {
    uint64_t set = is_dev ? BIT(CAP_DAC_OVERRIDE) | BIT(CAP_FOWNER) : 0;
    /* All future mappings are locked, so under a finite limit malloc would fail without this. */
    struct rlimit limit = { 0 };
    bool is_unlimited = getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur == RLIM_INFINITY;
    if (!is_unlimited && lock_limit_left_bytes() == SIZE_MAX) {
        set |= BIT(CAP_IPC_LOCK);
    }
    /* The ports open later: on chain, the TLS port waits for the wallet's signature. */
    if (process_port_is_privileged(config->rpc_listen.port) ||
        process_port_is_privileged(config->http_listen.port)) {
        set |= BIT(CAP_NET_BIND_SERVICE);
    }
    return set;
}

/* Sets *obstacle if the user namespace has no such id. */
static RC change_ids(const char **obstacle, struct status *why) {
    if (prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) != 0) {
        return refused("prctl(PR_SET_KEEPCAPS)", why);
    }
    if (getgroups(0, NULL) != 0 && process_may_set_groups() && setgroups(0, NULL) != 0) {
        return refused("setgroups", why);
    }
    if (setresgid(PRIVILEGES_ID, PRIVILEGES_ID, PRIVILEGES_ID) != 0 ||
        setresuid(PRIVILEGES_ID, PRIVILEGES_ID, PRIVILEGES_ID) != 0) {
        if (errno != EINVAL) {
            return refused("setresgid or setresuid", why);
        }
        *obstacle = "its user namespace does not map the unprivileged id";
    }
    return OK;
}

/* Sets *obstacle to a static text if the node has to remain root. */
static RC leave_root(uint64_t held, const char **obstacle, struct status *why) {
    /* A container without CAP_KILL withholds it from the supervisor too, which could then not stop
     * a node of another user. */
    const uint64_t required = BIT(CAP_SETUID) | BIT(CAP_SETGID) | BIT(CAP_KILL);
    if ((held & required) != required) {
        *obstacle = "it was started without CAP_SETUID, CAP_SETGID or CAP_KILL";
        return OK;
    }
    const pid_t parent = getppid();
    int death_signal = 0;
    if (prctl(PR_GET_PDEATHSIG, &death_signal, 0, 0, 0) != 0) {
        return refused("prctl(PR_GET_PDEATHSIG)", why);
    }
    TRY(change_ids(obstacle, why));
    /* A change of ids resets both of these. The new user cannot trace the process in between,
     * because the process still has its capabilities. */
    if (prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0) {
        return refused("prctl(PR_SET_DUMPABLE)", why);
    }
    if (prctl(PR_SET_PDEATHSIG, (unsigned long)death_signal, 0, 0, 0) != 0) {
        return refused("prctl(PR_SET_PDEATHSIG)", why);
    }
    if (death_signal != 0 && getppid() != parent) {
        (void)raise(death_signal);
    }
    return OK;
}

/* Returns true in a Nitro enclave, if the process is the platform's runtime or Enclaver's. */
static bool is_enclave_runtime(pid_t pid) {
    char path[32];
    char name[32] = "";
    if (access("/dev/nsm", F_OK) != 0) {
        return false;
    }
    (void)snprintf(path, sizeof(path), "/proc/%d/comm", pid);
    AUTO(fds_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && read(fd, name, sizeof(name) - 1) > 0 &&
           (strcmp(name, "capsule-runtime\n") == 0 || strcmp(name, "odyn\n") == 0);
}

/* Stops at the hard limit without CAP_SYS_RESOURCE. Sets *limit to the result. Returns false with errno. */
static bool raise_fd_limit_of(pid_t pid, struct rlimit *limit) {
    if (prlimit(pid, RLIMIT_NOFILE, NULL, limit) != 0) {
        return false;
    }
    if (limit->rlim_cur >= RUNTIME_FD_COUNT) {
        return true;
    }
    const rlim_t hard = limit->rlim_max;
    *limit = (struct rlimit){ RUNTIME_FD_COUNT, hard > RUNTIME_FD_COUNT ? hard : RUNTIME_FD_COUNT };
    if (prlimit(pid, RLIMIT_NOFILE, limit, NULL) == 0) {
        return true;
    }
    *limit = (struct rlimit){ hard, hard };
    return prlimit(pid, RLIMIT_NOFILE, limit, NULL) == 0;
}

/* The runtime starts with 1,024 descriptors, and its key service exits at the first failed accept. Any other
 * parent, such as a shell or systemd, is left alone. */
static void raise_runtime_limit(void) {
    const pid_t parent = getppid();
    struct rlimit limit = { 0 };
    if (!is_enclave_runtime(parent)) {
        return;
    }
    if (raise_fd_limit_of(parent, &limit)) {
        /* Event node.runtime: The descriptor limit of the enclave's runtime, or why the node could not raise it. */
        LOG(INFO, "node.runtime", "descriptors=%" PRIu64, (uint64_t)limit.rlim_cur);
    } else {
        LOG(WARN, "node.runtime",
            "reason=\"cannot raise its descriptor limit: %s; start the node as root\"",
            strerror(errno));
    }
}

RC privileges_drop(const struct node_config *config, bool is_dev, struct status *why) {
    struct capabilities held = { 0 };
    const char *obstacle = NULL;
    rpc_server_reserve_fds((uint32_t)config->connections_max);
    raise_runtime_limit();
    TRY(get_capabilities(&held, why));
    TRY(set_capabilities(held.permitted, why));
    if ((held.permitted & BIT(CAP_SETPCAP)) != 0) {
        TRY(empty_bounding_set(why));
    }
    if (!is_dev && (getuid() == 0 || geteuid() == 0)) {
        TRY(leave_root(held.permitted, &obstacle, why));
    }
    const uint64_t kept = held.permitted & needed_capabilities(config, is_dev);
    TRY(set_capabilities(kept, why));
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) {
        return refused("prctl(PR_SET_NO_NEW_PRIVS)", why);
    }
    if (obstacle != NULL) {
        /* Event node.privileges: The user and capabilities that remain after startup. A warning says why the node is
         * still root. See docs/reference/security.md#privileges. */
        LOG(WARN, "node.privileges",
            "reason=\"the node remains root: %s; start it as another user\"", obstacle);
    }
    LOG(INFO, "node.privileges", "uid=%u gid=%u capabilities=0x%" PRIx64, geteuid(), getegid(),
        kept);
    return OK;
}

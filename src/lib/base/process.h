/* SPDX-License-Identifier: Apache-2.0 */
/* What the process uses and may use, as Linux reports them. Any thread. */
#pragma once

#include "base/bytes.h"

/* A field is 0 if it cannot be read. */
struct process_usage {
    uint64_t cpu_us;         /* Of all threads since the start. */
    uint64_t resident_bytes; /* VmRSS of /proc/self/status. */
    /* MemTotal of /proc/meminfo: the whole machine or enclave, not a container's share. */
    uint64_t total_bytes;
    uint64_t available_bytes; /* MemAvailable of /proc/meminfo. */
};
/* Reads the current usage from /proc. Nothing is cached. */
void process_read_usage(struct process_usage *out);

/* Returns the bytes of memory that the process can have: the least of the machine's memory and the limits of
 * its control group and that group's ancestors (cgroup v1 or v2, under /sys/fs/cgroup). UINT64_MAX if none can
 * be read. root is prepended to each path: "", except in tests. */
uint64_t process_memory_bytes_max(const char *root);

/* Returns true if binding the TCP port needs CAP_NET_BIND_SERVICE. Without /proc, ports 1 to 1023 do. */
bool process_port_is_privileged(uint16_t port);
/* Returns false if the process's user namespace forbids setgroups, whatever the capabilities. */
bool process_may_set_groups(void);

/* Finds the line "NAME:  123 kB" in the text of a /proc file. Returns its value in bytes, or 0. */
uint64_t process_field(struct span text, struct span name);

/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the process's resource usage and limits from /proc and /sys/fs/cgroup. */
#include "base/process.h"

#include <fcntl.h>
#include <limits.h>
#include <time.h>
#include <unistd.h>

#include "base/fds.h"
#include "base/text.h"

/* Enough for /proc/self/cgroup. In the other files, the wanted lines are near the start. */
#define FILE_BYTES 4096
#define UNPRIVILEGED_PORT_DEFAULT 1024

/* Reads the start of a kernel file with a single read. Returns an empty span on failure. */
static struct span read_file(const char *path, uint8_t buf[static FILE_BYTES]) {
    AUTO(fds_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t len = fd < 0 ? 0 : read(fd, buf, FILE_BYTES);
    return (struct span){ buf, len > 0 ? (size_t)len : 0 };
}

static struct span drop(struct span s, size_t len) {
    return (struct span){ s.ptr + len, s.len - len };
}

static size_t line_len(struct span text) {
    const uint8_t *end = text.len == 0 ? NULL : memchr(text.ptr, '\n', text.len);
    return end == NULL ? text.len : (size_t)(end - text.ptr);
}

/* Returns the text after "NAME:" on its line. */
static struct span find_line(struct span text, struct span name) {
    while (text.len > 0) {
        struct span line = { text.ptr, line_len(text) };
        if (span_has_prefix(line, name) && line.len > name.len && line.ptr[name.len] == ':') {
            return drop(line, name.len + 1);
        }
        text = drop(text, line.len < text.len ? line.len + 1 : line.len);
    }
    return SPAN_EMPTY;
}

uint64_t process_field(struct span text, struct span name) {
    const struct span unit = SPAN_LIT(" kB");
    struct span value = find_line(text, name);
    while (value.len > 0 && (value.ptr[0] == ' ' || value.ptr[0] == '\t')) {
        value = drop(value, 1);
    }
    if (value.len <= unit.len || !span_equal(drop(value, value.len - unit.len), unit)) {
        return 0;
    }
    value.len -= unit.len;
    uint64_t kib = 0;
    struct rc rc = bytes_parse_decimal(value, UINT64_MAX / 1024, &kib);
    return rc.err == E_OK ? kib * 1024 : 0;
}

void process_read_usage(struct process_usage *out) {
    uint8_t buf[FILE_BYTES];
    struct timespec cpu = { 0 };
    *out = (struct process_usage){ 0 };
    if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu) == 0) {
        out->cpu_us = (uint64_t)cpu.tv_sec * 1000000 + (uint64_t)cpu.tv_nsec / 1000;
    }
    out->resident_bytes = process_field(read_file("/proc/self/status", buf), SPAN_LIT("VmRSS"));
    struct span memory = read_file("/proc/meminfo", buf);
    out->total_bytes = process_field(memory, SPAN_LIT("MemTotal"));
    out->available_bytes = process_field(memory, SPAN_LIT("MemAvailable"));
}

/* Reads the file ROOT MOUNT GROUP/NAME. Empty if the path is too long. */
static struct span read_below(const char *root, const char *mount, struct span group,
                              const char *name, uint8_t buf[static FILE_BYTES]) {
    const struct span parts[] = { span_str(root), span_str(mount), group, SPAN_LIT("/"),
                                  span_str(name) };
    char path[PATH_MAX] = "";
    struct writer out = { (uint8_t *)path, 0, sizeof(path) - 1 };
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (write_span(&out, parts[i]).err != E_OK) {
            return SPAN_EMPTY;
        }
    }
    return read_file(path, buf);
}

/* Lowers *bytes to the limits of a group and its ancestors. A container may see its own group at the mount
 * point, while /proc names the group's path on the host. The last step reads that one. */
static void apply_limits(const char *root, bool is_v2, struct span group, uint64_t *bytes) {
    const char *mount = is_v2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory";
    const char *name = is_v2 ? "memory.max" : "memory.limit_in_bytes";
    for (size_t len = group.len + 1; len-- > 0;) {
        if (len < group.len && group.ptr[len] != '/') {
            continue;
        }
        uint8_t buf[FILE_BYTES];
        uint64_t limit = 0;
        struct span text = read_below(root, mount, (struct span){ group.ptr, len }, name, buf);
        /* Without a limit the file says "max", or is missing. */
        if (bytes_parse_decimal(text_trim(text), UINT64_MAX, &limit).err == E_OK &&
            limit < *bytes) {
            *bytes = limit;
        }
    }
}

/* Cuts the text up to the next colon off *line. */
static struct span next_field(struct span *line) {
    const uint8_t *colon = line->len == 0 ? NULL : memchr(line->ptr, ':', line->len);
    struct span field = { line->ptr, colon == NULL ? line->len : (size_t)(colon - line->ptr) };
    *line = drop(*line, colon == NULL ? field.len : field.len + 1);
    return field;
}

uint64_t process_memory_bytes_max(const char *root) {
    uint8_t buf[FILE_BYTES];
    struct span line = SPAN_EMPTY;
    uint64_t bytes =
        process_field(read_below(root, "/proc", SPAN_EMPTY, "meminfo", buf), SPAN_LIT("MemTotal"));
    bytes = bytes == 0 ? UINT64_MAX : bytes;
    /* Each line is ID:CONTROLLERS:PATH. Version 2 has the ID 0. */
    struct span groups = read_below(root, "/proc/self", SPAN_EMPTY, "cgroup", buf);
    while (text_next_line(&groups, &line)) {
        bool is_v2 = span_equal(next_field(&line), SPAN_LIT("0"));
        bool has_memory = text_find(next_field(&line), "memory").len > 0;
        if (is_v2 || has_memory) {
            apply_limits(root, is_v2, line, &bytes);
        }
    }
    return bytes;
}

bool process_port_is_privileged(uint16_t port) {
    uint8_t buf[FILE_BYTES];
    uint64_t first = 0;
    struct span text = read_file("/proc/sys/net/ipv4/ip_unprivileged_port_start", buf);
    if (bytes_parse_decimal(text_trim(text), UINT16_MAX, &first).err != E_OK) {
        first = UNPRIVILEGED_PORT_DEFAULT;
    }
    return port != 0 && port < first;
}

bool process_may_set_groups(void) {
    uint8_t buf[FILE_BYTES];
    return !span_has_prefix(read_file("/proc/self/setgroups", buf), SPAN_LIT("deny"));
}

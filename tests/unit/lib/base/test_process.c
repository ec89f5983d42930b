/* SPDX-License-Identifier: Apache-2.0 */
/* The kernel's text files, as far as they are read. */
#define _GNU_SOURCE
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/process.h"
#include "test.h"

static struct row {
    const char *name;
    const char *text;
    uint64_t want;
} rows[] = {
    { "status", "Name:\tnova-kms\nVmRSS:\t   12345 kB\nVmData:\t 1 kB\n", 12345 * 1024 },
    { "meminfo", "MemTotal:  1 kB\nVmRSS:        2 kB\n", 2048 },
    { "last_line_without_end", "A: 1 kB\nVmRSS: 7 kB", 7168 },
    { "zero", "VmRSS: 0 kB\n", 0 },
    { "largest", "VmRSS: 18014398509481983 kB\n", UINT64_MAX - 1023 },
    { "over_the_largest", "VmRSS: 18014398509481985 kB\n", 0 },
    { "absent", "VmSize: 1 kB\n", 0 },
    { "longer_name", "VmRSSx: 1 kB\n", 0 },
    { "no_colon", "VmRSS 1 kB\n", 0 },
    { "after_a_longer_name", "VmRSSx 9 kB\nVmRSS: 1 kB\n", 1024 },
    { "name_inside_a_line", "xVmRSS: 1 kB\n", 0 },
    { "cut_in_the_unit", "VmRSS: 1 k", 0 },
    { "cut_in_the_name", "VmRSS", 0 },
    { "no_value", "VmRSS:\n", 0 },
    { "no_number", "VmRSS: kB\n", 0 },
    { "only_blanks", "VmRSS:    ", 0 },
    { "another_unit", "VmRSS: 1 MB\n", 0 },
    { "not_a_number", "VmRSS: -1 kB\n", 0 },
    { "empty_lines", "\n\n\nVmRSS: 1 kB\n\n", 1024 },
    { "empty", "", 0 },
};

static void test_field(void **state) {
    const struct row *row = *state;
    size_t len = strlen(row->text);
    uint8_t *text = test_dup(row->text, len);
    uint64_t got = process_field((struct span){ text, len }, SPAN_LIT("VmRSS"));
    free(text);
    assert_true(got == row->want);
}

static void test_read(void **state) {
    (void)state;
    struct process_usage process;
    process_read_usage(&process);
    assert_true(process.cpu_us > 0);
    assert_true(process.resident_bytes > 0);
    assert_true(process.total_bytes > process.resident_bytes);
    assert_true(process.available_bytes > 0 && process.available_bytes <= process.total_bytes);
}

#define MEMINFO "/proc/meminfo", "MemTotal: 1000 kB\n"
#define GROUPS "/proc/self/cgroup"
#define V1 "/sys/fs/cgroup/memory"
#define V2 "/sys/fs/cgroup"

/* NOLINTBEGIN(bugprone-suspicious-missing-comma): a path is a mount point and a name. */
static struct limit_row {
    const char *name;
    uint64_t want;
    const char *files[12]; /* Pairs of path and content. */
} limit_rows[] = {
    { "nothing_readable", UINT64_MAX, { NULL } },
    { "enclave", 1024000, { MEMINFO } },
    { "v2_no_limit", 1024000, { MEMINFO, GROUPS, "0::/a\n", V2 "/a/memory.max", "max\n" } },
    { "v2_container", 500, { MEMINFO, GROUPS, "0::/\n", V2 "/memory.max", "500\n" } },
    { "v2_own_group",
      500,
      { MEMINFO, GROUPS, "0::/a/b:c\n", V2 "/a/b:c/memory.max", "500\n", V2 "/a/memory.max",
        "600\n" } },
    { "v2_ancestor",
      400,
      { MEMINFO, GROUPS, "0::/a/b\n", V2 "/a/b/memory.max", "500\n", V2 "/a/memory.max",
        "400\n" } },
    { "v2_other_group", 1024000, { MEMINFO, GROUPS, "0::/ab\n", V2 "/a/memory.max", "400\n" } },
    { "v1_no_limit",
      1024000,
      { MEMINFO, GROUPS, "4:memory:/\n", V1 "/memory.limit_in_bytes", "9223372036854771712\n" } },
    { "v1_beside_v2",
      300,
      { MEMINFO, GROUPS, "5:cpu:/c\n4:blkio,memory:/m\n0::/\n", V1 "/m/memory.limit_in_bytes",
        "300\n", V1 "/c/memory.limit_in_bytes", "1\n" } },
    { "v1_container",
      300,
      { MEMINFO, GROUPS, "4:memory:/docker/1f\n", V1 "/memory.limit_in_bytes", "300\n" } },
    { "malformed", 1024000, { MEMINFO, GROUPS, "\n0\n:\n0::/\n", V2 "/memory.max", "-1\n" } },
};
/* NOLINTEND(bugprone-suspicious-missing-comma) */

static void create(const char *root, const char *name, const char *content) {
    char path[256];
    (void)snprintf(path, sizeof(path), "%s%s", root, name);
    for (char *at = strchr(path + strlen(root) + 1, '/'); at != NULL; at = strchr(at + 1, '/')) {
        *at = '\0';
        (void)mkdir(path, 0700); /* It may exist. */
        *at = '/';
    }
    assert_ok(file_create(path, span_str(content)));
}

static int remove_cb(const char *path, const struct stat *info, int type, struct FTW *walk) {
    (void)info;
    (void)type;
    (void)walk;
    return remove(path);
}

static void test_memory_limit(void **state) {
    const struct limit_row *row = *state;
    char root[] = "/tmp/nova-process-XXXXXX";
    assert_non_null(mkdtemp(root));
    for (const char *const *file = row->files; *file != NULL; file += 2) {
        create(root, file[0], file[1]);
    }
    uint64_t got = process_memory_bytes_max(root);
    assert_int_equal(nftw(root, remove_cb, 8, FTW_DEPTH | FTW_PHYS), 0);
    assert_int_equal(got, row->want);
}

int main(void) {
    struct CMUnitTest tests[1 + TEST_ROWS(rows) + TEST_ROWS(limit_rows)] = { cmocka_unit_test(
        test_read) };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_field, rows);
    TEST_ADD_ROWS(tests, count, test_memory_limit, limit_rows);
    return _cmocka_run_group_tests("process", tests, count, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "test.h"

#define PATH_BYTES 64

static char dir[] = "/tmp/nova-file.XXXXXX";
static char path[PATH_BYTES];

/* As for a file that is mounted alone, when it is set. */
static bool is_mounted;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
 * The linker gives these names. */
int __real_rename(const char *from, const char *to);
int __wrap_rename(const char *from, const char *to);
int __wrap_rename(const char *from, const char *to) {
    errno = EBUSY;
    return is_mounted ? -1 : __real_rename(from, to);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
 */

static int make_dir(void **state) {
    (void)state;
    (void)signal(SIGXFSZ, SIG_IGN);
    bool made = mkdtemp(dir) != NULL;
    (void)snprintf(path, sizeof(path), "%s/f", dir);
    return made ? 0 : -1;
}

static int remove_dir(void **state) {
    (void)state;
    return rmdir(dir);
}

/* Lets files grow to so many bytes: what a full disk is to a writer. */
static void limit_size(rlim_t bytes) {
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    limit.rlim_cur = bytes;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

static void assert_holds(const char *name, const char *want) {
    char text[PATH_BYTES] = "";
    FILE *file = fopen(name, "re");
    assert_non_null(file);
    size_t len = fread(text, 1, sizeof(text) - 1, file);
    assert_int_equal(fclose(file), 0);
    assert_int_equal(len, strlen(want));
    assert_string_equal(text, want);
}

static void assert_file_count(unsigned want) {
    DIR *at = opendir(dir);
    assert_non_null(at);
    unsigned count = 0;
    while (readdir(at) != NULL) {
        count++;
    }
    assert_int_equal(closedir(at), 0);
    assert_int_equal(count - 2, want); /* Without "." and "..". */
}

static void test_a_new_file(void **state) {
    (void)state;
    struct stat st;
    assert_ok(file_create(path, SPAN_LIT("one")));
    assert_holds(path, "one");
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_err(file_create(path, SPAN_LIT("two")), EXISTS);
    assert_holds(path, "one");
    assert_file_count(1);
    assert_int_equal(unlink(path), 0);
    assert_ok(file_replace(path, SPAN_LIT("three")));
    assert_holds(path, "three");
    assert_int_equal(unlink(path), 0);
}

static void test_a_replaced_file_keeps_mode_and_links(void **state) {
    (void)state;
    char alias[PATH_BYTES];
    struct stat st;
    (void)snprintf(alias, sizeof(alias), "%s/link", dir);
    assert_ok(file_create(path, SPAN_LIT("old")));
    assert_int_equal(chmod(path, 0640), 0);
    assert_int_equal(symlink("f", alias), 0);
    assert_ok(file_replace(alias, SPAN_LIT("new")));
    assert_holds(path, "new");
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0640);
    assert_int_equal(lstat(alias, &st), 0);
    assert_true(S_ISLNK(st.st_mode));
    assert_file_count(2);
    assert_int_equal(unlink(alias), 0);
    assert_int_equal(unlink(path), 0);
}

static void test_without_room_a_file_stays_as_it_was(void **state) {
    (void)state;
    assert_ok(file_create(path, SPAN_LIT("old")));
    for (int i = 0; i < 2; i++) {
        is_mounted = i == 1;
        limit_size(5);
        struct rc rc = file_replace(path, SPAN_LIT("much longer"));
        int cause = errno;
        limit_size(RLIM_INFINITY);
        assert_err(rc, IO);
        assert_int_equal(cause, EFBIG);
        assert_holds(path, "old");
        assert_file_count(1);
    }
    is_mounted = false;
    assert_int_equal(unlink(path), 0);
}

static void test_a_file_that_is_mounted_alone(void **state) {
    (void)state;
    assert_ok(file_create(path, SPAN_LIT("old and long")));
    is_mounted = true;
    assert_ok(file_replace(path, SPAN_LIT("new")));
    is_mounted = false;
    assert_holds(path, "new");
    assert_file_count(1);
    assert_int_equal(unlink(path), 0);
}

static void test_not_a_regular_file(void **state) {
    (void)state;
    assert_ok(file_replace("/dev/null", SPAN_LIT("x")));
    assert_err(file_replace("/dev/full", SPAN_LIT("x")), IO);
    assert_int_equal(errno, ENOSPC);
    assert_err(file_replace(dir, SPAN_LIT("x")), IO);
    assert_int_equal(errno, EISDIR);
}

/* Of a long path the end says most. */
static void test_a_path_in_an_error_message(void **state) {
    (void)state;
    char long_path[FILE_SHOWN_BYTES + 1];
    char shown[FILE_SHOWN_BYTES];
    memset(long_path, 'd', sizeof(long_path));
    memcpy(long_path + sizeof(long_path) - 5, "/key", 5);
    assert_ptr_equal(file_shown(long_path + 1, shown), long_path + 1); /* It fits. */
    assert_string_equal(file_shown(long_path, shown) + FILE_SHOWN_BYTES - 5, "/key");
    assert_int_equal(strncmp(shown, "...d", 4), 0);
}

static void expect_text(const char *name, enum err want, const char *said) {
    uint8_t bytes[8];
    struct span text = SPAN_EMPTY;
    struct status why = { 0 };
    struct writer buffer = { bytes, 0, sizeof(bytes) };
    assert_int_equal(file_read_text(name, &buffer, &text, &why).err, want);
    assert_true(span_equal(want == E_OK ? text : span_str(why.text), span_str(said)));
}

static void test_reading_text(void **state) {
    (void)state;
    static const struct {
        const char *content;
        enum err want;
        const char *said;
    } rows[] = {
        { "", E_OK, "" },
        { "12345678", E_OK, "12345678" },
        { "123456789", E_TOO_BIG, "must have at most 8 bytes" },
        { "\xef\xbb\xbfok\r\n", E_OK, "ok\r\n" },
        { "\xff\xfetoo long as well", E_MALFORMED, "is UTF-16; save it as UTF-8" },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_int_equal(file_replace(path, span_str(rows[i].content)).err, E_OK);
        expect_text(path, rows[i].want, rows[i].said);
    }
    assert_int_equal(unlink(path), 0);
    expect_text(path, E_NOT_FOUND, "cannot be opened: No such file or directory");
    expect_text(dir, E_IO, "cannot be read: Is a directory");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_new_file),
        cmocka_unit_test(test_a_replaced_file_keeps_mode_and_links),
        cmocka_unit_test(test_without_room_a_file_stays_as_it_was),
        cmocka_unit_test(test_a_file_that_is_mounted_alone),
        cmocka_unit_test(test_not_a_regular_file),
        cmocka_unit_test(test_a_path_in_an_error_message),
        cmocka_unit_test(test_reading_text),
    };
    return cmocka_run_group_tests_name("file", tests, make_dir, remove_dir);
}

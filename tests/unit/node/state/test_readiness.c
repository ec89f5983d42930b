/* SPDX-License-Identifier: Apache-2.0 */
/* What the log says about readiness while several threads change it. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "state/readiness.h"
#include "test.h"

#define ROUND_COUNT 25000

static struct state_readiness readiness;

static void *fail_and_pass(void *arg) {
    const enum readiness_check check = *(const enum readiness_check *)arg;
    for (int i = 0; i < ROUND_COUNT; i++) {
        state_readiness_set_and_log(&readiness, check, readiness_check_name(check), 0);
        state_readiness_set_and_log(&readiness, check, NULL, 0);
    }
    return NULL;
}

static void change_in_two_threads(FILE *log) {
    enum readiness_check own = READINESS_CHECK_BOOTSTRAP;
    enum readiness_check others = READINESS_CHECK_REPLICA;
    pthread_t thread = { 0 };
    assert_int_equal(fflush(stdout), 0);
    const int saved = dup(STDOUT_FILENO);
    assert_true(saved >= 0 && dup2(fileno(log), STDOUT_FILENO) >= 0);
    assert_int_equal(pthread_create(&thread, NULL, fail_and_pass, &others), 0);
    (void)fail_and_pass(&own);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_true(dup2(saved, STDOUT_FILENO) >= 0 && close(saved) == 0);
}

static void test_every_line_is_a_change_and_the_last_one_holds(void **state) {
    (void)state;
    FILE *log = tmpfile();
    assert_non_null(log);
    state_readiness_init(&readiness);
    assert_true(state_readiness_set(&readiness, READINESS_CHECK_STARTING, NULL));
    change_in_two_threads(log);
    state_readiness_close(&readiness);

    char line[256];
    char last[256] = "";
    size_t count = 0;
    assert_int_equal(fseek(log, 0, SEEK_SET), 0);
    for (; fgets(line, sizeof(line), log) != NULL; count++) {
        const char *event = strstr(line, " node.");
        assert_non_null(event);
        assert_string_not_equal(event, last);
        (void)snprintf(last, sizeof(last), "%s", event);
    }
    assert_true(count >= (size_t)2 * ROUND_COUNT);
    assert_string_equal(last, " node.serving uptime_ms=0\n");
    assert_int_equal(fclose(log), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_line_is_a_change_and_the_last_one_holds),
    };
    return cmocka_run_group_tests_name("readiness", tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The store's lock: who waits for it has it next, before a thread that has one section after the
 * other, and with the time at which he got it. */
#define _GNU_SOURCE /* gettid */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "dispatch_fixture.h"
#include "state/moment.h"

#define DEADLINE_MS 60000u /* Far more than a thread takes to start. */

struct waiter {
    struct state_store *kv;
    struct replica_now now;
    atomic_int tid;
    atomic_bool was_served;
};

static void *wait_for_it(void *arg) {
    struct waiter *w = arg;
    static const struct state_clock clock;
    const struct state_shared shared = { .kv = w->kv, .clock = &clock };
    atomic_store(&w->tid, gettid());
    (void)state_lock_now(&shared, &w->now);
    atomic_store(&w->was_served, true);
    state_store_unlock(w->kv, false);
    return NULL;
}

/* As the kernel says: after its id, a thread of these sleeps nowhere but in the lock. */
static bool is_asleep(int tid) {
    char path[64];
    char state = '?';
    (void)snprintf(path, sizeof(path), "/proc/self/task/%d/stat", tid);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    assert_int_equal(fscanf(file, "%*d (%*[^)]) %c", &state), 1);
    assert_int_equal(fclose(file), 0);
    return state == 'S';
}

static void test_takes_turns(void **state) {
    (void)state;
    const struct store_cfg cfg = fixture_store_cfg();
    struct waiter w = { 0 };
    pthread_t thread = 0;
    assert_ok(state_store_init(&w.kv, &cfg));
    (void)state_store_lock(w.kv);
    assert_int_equal(pthread_create(&thread, NULL, wait_for_it, &w), 0);
    uint64_t until_ms = clock_mono_ms() + DEADLINE_MS;
    while (atomic_load(&w.tid) == 0 || !is_asleep(atomic_load(&w.tid))) {
        assert_true(clock_mono_ms() < until_ms);
        (void)sched_yield();
    }
    const uint64_t asleep_ms = clock_mono_ms();
    while (clock_mono_ms() == asleep_ms) {
        (void)sched_yield();
    }
    assert_false(atomic_load(&w.was_served));
    state_store_unlock(w.kv, false);
    (void)state_store_lock(w.kv);
    assert_true(atomic_load(&w.was_served));
    assert_true(w.now.mono_ms > asleep_ms);
    state_store_unlock(w.kv, false);
    assert_int_equal(pthread_join(thread, NULL), 0);
    state_store_close(&w.kv);
}

int main(void) {
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_takes_turns) };
    return cmocka_run_group_tests_name("kv", tests, NULL, NULL);
}

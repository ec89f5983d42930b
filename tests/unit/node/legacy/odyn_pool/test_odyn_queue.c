/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn_pool/queue.h"
#include "seeded.h"
#include "test.h"

#define ENTRY_COUNT 64

static struct odyn_queue *queue;
static struct odyn_entry entries[ENTRY_COUNT];

static int setup(void **state) {
    (void)state;
    memset(entries, 0, sizeof(entries));
    assert_ok(odyn_queue_init(&queue, 16, 1000));
    return 0;
}

static int teardown(void **state) {
    (void)state;
    odyn_queue_close(&queue);
    odyn_queue_close(&queue);
    return 0;
}

/* "a1 B2": app and number, in capitals what finishes a call. Gives the number of those dropped. */
static size_t push(const char *text) {
    size_t dropped_count = 0;
    for (const char *at = text; *at != '\0'; at += at[2] == ' ' ? 3 : 2) {
        struct odyn_entry *entry = &entries[at[1] - '0'];
        *entry = (struct odyn_entry){ .app_id = (uint64_t)(at[0] | 0x20),
                                      .bytes = 10,
                                      .is_finishing = at[0] < 'a' };
        struct odyn_entry *dropped = NULL;
        assert_ok(odyn_queue_push(queue, entry, &dropped));
        for (; dropped != NULL; dropped = dropped->next) {
            assert_null(dropped->app);
            dropped_count++;
        }
    }
    return dropped_count;
}

static void check_next(const char *want) {
    char got[3 * ENTRY_COUNT + 1] = "";
    size_t len = 0;
    while (len < strlen(want)) {
        const struct odyn_entry *entry = odyn_queue_pop(queue);
        if (entry == NULL) {
            break;
        }
        got[len++] = (char)(entry->app_id - (entry->is_finishing ? 0x20 : 0));
        got[len++] = (char)('0' + (entry - entries));
        got[len++] = ' ';
    }
    got[len > 0 ? len - 1 : 0] = '\0';
    assert_string_equal(got, want);
}

struct order_row {
    const char *name;
    const char *first; /* Pushed, */
    const char *taken; /* popped, */
    const char *then;  /* pushed after that, */
    const char *rest;  /* and popped. */
};

static struct order_row order_rows[] = {
    { "in_order", "a1 a2 a3", "a1 a2 a3", "", "" },
    { "in_turns", "a1 a2 a3 b4 b5 c6", "a1 b4 c6 a2 b5 a3", "", "" },
    { "late_app_waits_for_one", "a1 a2 a3 a4", "a1", "b5", "b5 a2 a3 a4" },
    { "late_app_again", "a1 a2 a3 a4", "a1", "b5 b6", "b5 a2 b6 a3 a4" },
    { "finishing_first", "a1 b2 c3 D4", "D4 a1 b2 c3", "", "" },
    { "finishing_first_within_app", "a1 a2 A3", "A3 a1 a2", "", "" },
    { "finishing_comes_later", "a1 b2 c3 d4", "a1", "D5 e6", "D5 b2 c3 e6 d4" },
    { "finishing_waits_for_its_turn", "A1 A2 A3 b4", "A1 b4 A2 A3", "", "" },
    { "finishing_in_turns", "A1 A2 B3 B4", "A1 B3 A2 B4", "", "" },
    /* a has only one at a time, and is served after those that were there. */
    { "served_and_back", "a1 b2 c3", "a1", "A4", "b2 c3 A4" },
};

static void test_order(void **state) {
    const struct order_row *row = *state;
    (void)setup(state);
    assert_int_equal(push(row->first), 0);
    check_next(row->taken);
    assert_int_equal(push(row->then), 0);
    check_next(row->rest);
    assert_null(odyn_queue_pop(queue));
    (void)teardown(state);
}

static void test_remove(void **state) {
    (void)state;
    (void)push("a1 a2 A3 b4 b5");
    odyn_queue_remove(queue, &entries[3]);
    odyn_queue_remove(queue, &entries[1]);
    odyn_queue_remove(queue, &entries[5]);
    check_next("b4 a2");
    (void)push("a1 B2");
    odyn_queue_remove(queue, &entries[2]);
    odyn_queue_remove(queue, &entries[1]);
    assert_null(odyn_queue_pop(queue));
}

/* 16 fit. */
static void test_full(void **state) {
    (void)state;
    (void)push("a0 a1 a2 a3 a4 a5 a6 a7 a8 a9 a: a; a< a= A> A?");
    struct odyn_entry more = { .app_id = 'a', .bytes = 10 };
    struct odyn_entry *dropped = NULL;
    assert_err(odyn_queue_push(queue, &more, &dropped), QUOTA);
    assert_null(dropped);
    assert_null(more.app);
    for (uint64_t i = 1; i <= 8; i++) { /* Until both have half. */
        entries[20 + i] = (struct odyn_entry){ .app_id = 'b', .bytes = 10 };
        assert_ok(odyn_queue_push(queue, &entries[20 + i], &dropped));
        assert_ptr_equal(dropped, &entries['=' - '0' + 1 - i]); /* The newest that begins. */
        assert_null(dropped->next);
    }
    more.app_id = 'b';
    assert_err(odyn_queue_push(queue, &more, &dropped), QUOTA);
    more.app_id = 'c';
    assert_ok(odyn_queue_push(queue, &more, &dropped));
    assert_non_null(dropped);
}

static void test_full_of_what_finishes(void **state) {
    (void)state;
    (void)push("A0 A1 A2 A3 A4 A5 A6 A7 A8 A9 A: A; A< A= A> A?");
    entries[20] = (struct odyn_entry){ .app_id = 'b', .bytes = 10 };
    struct odyn_entry *dropped = NULL;
    assert_ok(odyn_queue_push(queue, &entries[20], &dropped));
    assert_ptr_equal(dropped, &entries['?' - '0']);
}

static struct rc push_bytes(size_t idx, uint64_t app_id, size_t bytes, size_t *dropped_count) {
    entries[idx] = (struct odyn_entry){ .app_id = app_id, .bytes = bytes };
    struct odyn_entry *dropped = NULL;
    struct rc rc = odyn_queue_push(queue, &entries[idx], &dropped);
    for (*dropped_count = 0; dropped != NULL; dropped = dropped->next) {
        (*dropped_count)++;
    }
    return rc;
}

static void test_bytes(void **state) {
    (void)state;
    size_t dropped = 0;
    assert_err(push_bytes(0, 1, 1001, &dropped), QUOTA);
    for (size_t i = 0; i < 10; i++) {
        assert_ok(push_bytes(i, 1, 100, &dropped));
    }
    assert_err(push_bytes(10, 1, 1, &dropped), QUOTA);
    assert_err(push_bytes(10, 2, 1000, &dropped), QUOTA); /* As much as the other has. */
    assert_int_equal(dropped, 0);
    assert_ok(push_bytes(10, 2, 450, &dropped));
    assert_int_equal(dropped, 5);
    assert_ok(push_bytes(11, 3, 50, &dropped)); /* Fits. */
    assert_int_equal(dropped, 0);
    assert_ok(push_bytes(12, 3, 1, &dropped));
    assert_int_equal(dropped, 1);
}

/* Everybody gets his turn before anybody else has had more than the rest of a round and one more,
 * whatever is pushed and removed meanwhile. */
#define APP_COUNT 8

static void run_history(void) {
    uint64_t waited[APP_COUNT] = { 0 }; /* Others served since an app has been waiting. */
    uint32_t count[APP_COUNT] = { 0 };
    memset(entries, 0, sizeof(entries));
    assert_ok(odyn_queue_init(&queue, 16, 1000));
    for (unsigned step = 0; step < 500; step++) {
        struct odyn_entry *entry = &entries[below(16)];
        if (entry->app == NULL && below(2) == 0) {
            *entry = (struct odyn_entry){ .app_id = below(APP_COUNT),
                                          .bytes = 1,
                                          .is_finishing = below(2) == 0 };
            struct odyn_entry *dropped = NULL;
            assert_ok(odyn_queue_push(queue, entry, &dropped));
            CHECK(dropped == NULL);
            count[entry->app_id]++;
        } else if (entry->app != NULL && below(4) == 0) {
            odyn_queue_remove(queue, entry);
            count[entry->app_id]--;
            waited[entry->app_id] = count[entry->app_id] == 0 ? 0 : waited[entry->app_id];
        } else if ((entry = odyn_queue_pop(queue)) != NULL) {
            count[entry->app_id]--;
            for (size_t i = 0; i < APP_COUNT; i++) {
                waited[i] = i == entry->app_id ? 0 : waited[i] + (count[i] > 0 ? 1 : 0);
                CHECK(waited[i] <= 2 * (APP_COUNT - 1));
            }
        }
    }
    odyn_queue_close(&queue);
}

static void test_property(void **state) {
    (void)state;
    run_seeds("ODYN_QUEUE_SEED", 500, run_history);
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void) {
    struct CMUnitTest tests[5 + TEST_ROWS(order_rows)] = {
        CASE(test_remove),
        CASE(test_full),
        CASE(test_full_of_what_finishes),
        CASE(test_bytes),
        cmocka_unit_test(test_property),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_order, order_rows);
    return cmocka_run_group_tests_name("odyn_queue", tests, NULL, NULL);
}

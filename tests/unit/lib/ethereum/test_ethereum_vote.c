/* SPDX-License-Identifier: Apache-2.0 */
/* What the chain sources decide together, in random worlds of honest, lagging, silent and lying sources. */
#include "ethereum/halt.h"
#include "ethereum/vote.h"
#include "seeded.h"

#define TIP 1000u
#define DURATION_MS 600000u
#define LAG_MS 50000u

enum role { HONEST, LAGGING, SILENT, LYING };

struct world {
    size_t count;
    enum role roles[SOURCES_COUNT_MAX];
    uint64_t heights[SOURCES_COUNT_MAX];
    size_t fetch_count;
};

/* All liars tell the same lie. */
static struct vote block_at(uint64_t number, bool is_forged) {
    struct vote vote = { .is_cast = true,
                         .number = number,
                         .block = { number, number / 5, { is_forged } } };
    memcpy(vote.digest, &number, sizeof(number));
    vote.digest[sizeof(number)] = is_forged;
    return vote;
}

static bool is_truthful(enum role role) {
    return role == HONEST || role == LAGGING;
}

static void fetch_cb(void *ctx, uint64_t number, struct votes *out) {
    struct world *w = ctx;
    *out = (struct votes){ .count = w->count };
    w->fetch_count++;
    for (size_t i = 0; i < w->count; i++) {
        if (is_truthful(w->roles[i]) && number <= w->heights[i]) {
            out->at[i] = block_at(number, false);
        } else if (w->roles[i] == LYING && below(3) != 0) {
            out->at[i] = block_at(number, below(2) == 0);
        }
    }
}

/* Every other world has one liar beside one laggard, and no further fault. */
static struct world make_world(void) {
    struct world w = { .count = 3 + below(3) };
    const size_t first = below(w.count);
    const size_t liar_count = seed % 2 == 0 ? 1 : below((w.count + 1) / 2);
    const uint64_t lag = 1 + below(TIP - 1);
    const uint64_t lies[] = { 0, TIP - lag, TIP - 1, TIP, TIP + 1, UINT64_MAX };
    for (size_t k = 0; k < w.count; k++) {
        const size_t i = (first + k) % w.count;
        const enum role other = seed % 2 != 0 ? (enum role)below(3) : k == 1 ? LAGGING : HONEST;
        w.roles[i] = k < liar_count ? LYING : other;
        w.heights[i] = w.roles[i] == LYING ? lies[below(TEST_ROWS(lies))]
                                           : TIP - (w.roles[i] == LAGGING ? lag : below(3));
    }
    return w;
}

static size_t truthful_at(const struct world *w, uint64_t number) {
    size_t count = 0;
    for (size_t i = 0; i < w->count; i++) {
        count += is_truthful(w->roles[i]) && w->heights[i] >= number ? 1 : 0;
    }
    return count;
}

static void run_world(void) {
    struct world w = make_world();
    struct votes newest = { .count = w.count };
    struct votes call;
    for (size_t i = 0; i < w.count; i++) {
        if (w.roles[i] != SILENT) {
            newest.at[i] = block_at(w.heights[i], w.roles[i] == LYING && below(2) == 0);
        }
    }
    const struct vote head = vote_head(&newest, &w, fetch_cb);
    const struct vote *median = vote_median(&newest);
    CHECK(w.fetch_count <= w.count);
    CHECK(median == NULL || truthful_at(&w, median->number) > 0);
    if (!head.is_cast) {
        CHECK(2 * truthful_at(&w, 0) <= w.count);
        return;
    }
    CHECK(head.block.hash[0] == 0 && truthful_at(&w, head.number) > 0); /* It is a true block. */
    CHECK(2 * truthful_at(&w, head.number + 1) <= w.count);             /* No liar held it back. */
    fetch_cb(&w, head.number, &call);
    const struct vote *result = vote_decide(&call);
    CHECK(result == NULL ? 2 * truthful_at(&w, head.number) <= w.count : vote_equal(result, &head));
}

static void test_a_minority_neither_forges_nor_hides_a_block(void **state) {
    (void)state;
    run_seeds("VOTE_SEED", 100000, run_world);
}

static void test_the_majority_is_of_the_list(void **state) {
    (void)state;
    for (size_t count = 3; count <= 5; count++) {
        struct votes votes = { .count = count };
        for (size_t cast = 1; cast <= count; cast++) {
            votes.at[cast - 1] = block_at(7, false);
            assert_int_equal(vote_decide(&votes) != NULL, cast >= (count == 3 ? 2 : 3));
        }
    }
}

/* ---- Halts ---- */

/* A height of 0 stands for a source that does not respond. */
static struct votes heights(uint64_t a, uint64_t b, uint64_t c) {
    struct votes votes = { 3, { block_at(a, false), block_at(b, false), block_at(c, false) } };
    for (size_t i = 0; i < 3; i++) {
        votes.at[i].is_cast = votes.at[i].number != 0;
    }
    return votes;
}

/* Returns the head's date, or 0 if it is refused. */
static uint64_t date_of(struct halt *halt, struct votes newest, uint64_t now_ms) {
    const struct vote *head = vote_median(&newest);
    struct status why;
    return head != NULL && halt_take_old(halt, head->number, &newest, now_ms, &why).err == E_OK
               ? halt->as_of_ms
               : 0;
}

static struct halt running(void) {
    struct halt halt = { .cfg = { DURATION_MS, LAG_MS } };
    assert_int_equal(halt_take_recent(&halt, 100, 1000), 1000);
    return halt;
}

static void test_a_halt_needs_every_source_at_the_highest_block(void **state) {
    (void)state;
    struct halt starting = { .cfg = { DURATION_MS, LAG_MS } };
    struct halt halt = running();
    struct votes forked = heights(100, 100, 100);
    forked.at[2] = block_at(100, true);
    assert_int_equal(date_of(&starting, heights(100, 100, 100), 40000), 0);
    assert_int_equal(date_of(&halt, heights(100, 100, 0), 40000), 0);
    assert_int_equal(date_of(&halt, heights(100, 100, 300), 40000), 0);
    assert_int_equal(date_of(&halt, heights(99, 99, 99), 40000), 0);
    assert_int_equal(date_of(&halt, forked, 40000), 0);
    assert_int_equal(date_of(&halt, heights(100, 100, 100), 40000), 40000);
    assert_int_equal(date_of(&halt, heights(100, 100, 0), 50000), 0);
    assert_int_equal(date_of(&halt, heights(100, 100, 100), DURATION_MS + 999), DURATION_MS + 999);
    assert_int_equal(date_of(&halt, heights(100, 100, 100), DURATION_MS + 1000), 0);
    assert_int_equal(date_of(&halt, heights(200, 200, 200), DURATION_MS + 2000), 0);
}

static void test_catching_up_needs_every_source_to_advance(void **state) {
    (void)state;
    struct halt halt = running();
    assert_int_equal(date_of(&halt, heights(100, 100, 100), 40000), 40000);
    assert_int_equal(date_of(&halt, heights(150, 160, 170), 50000), 40000);
    assert_int_equal(date_of(&halt, heights(250, 260, 270), 60000), 50000);
    assert_int_equal(date_of(&halt, heights(250, 360, 370), 50000 + LAG_MS), 50000);
    assert_int_equal(date_of(&halt, heights(250, 460, 470), 50001 + LAG_MS), 0);
    assert_int_equal(date_of(&halt, heights(500, 500, 500), 110000), 110000);
    /* Caches ignore a result that is dated before the previous one. */
    assert_int_equal(halt_take_recent(&halt, 600, 90000), 110000);
    assert_false(halt.is_halted);
}

static void test_catching_up_survives_one_wrong_report(void **state) {
    (void)state;
    struct halt halt = running();
    assert_int_equal(date_of(&halt, heights(100, 100, 100), 40000), 40000);
    assert_int_equal(date_of(&halt, heights(150, 160, UINT64_MAX), 50000), 40000);
    assert_int_equal(date_of(&halt, heights(250, 260, 270), 110000), 0);
    assert_int_equal(date_of(&halt, heights(350, 360, 370), 120000), 110000);
}

static void test_one_source_cannot_choose_the_first_head(void **state) {
    (void)state;
    const struct votes blocked = heights(TIP, 100, 0);
    const struct votes open = heights(TIP, 100, TIP - 9);
    assert_false(vote_is_newest(vote_median(&blocked), &blocked, 30));
    assert_true(vote_is_newest(vote_median(&open), &open, 30));
}

static void test_a_source_is_awaited_only_if_it_can_decide(void **state) {
    (void)state;
    const struct votes none = heights(0, 0, 0);
    const struct votes split = heights(1, 2, 0);
    assert_true(vote_is_open(&none, 2) && vote_is_open(&split, 1));
    assert_false(vote_is_open(&none, 1) || vote_is_open(&split, 0));
}

#define ROUND_COUNT 100u
#define ROUND_MS 10000u

/* The chain halts and runs at random. One source follows it, but the host may block that source. */
static void run_halts(void) {
    uint64_t tips[ROUND_COUNT] = { 100 };
    uint64_t lagging = 100;
    struct halt halt = running();
    for (size_t i = 1; i < ROUND_COUNT; i++) {
        tips[i] = tips[i - 1] + (below(2) == 0 ? 0 : below(50));
        lagging = below(3) == 0 ? tips[i] : lagging + below(tips[i] - lagging + 1);
        const uint64_t lying = below(2) == 0 ? lagging : below(tips[i] + 50);
        const struct votes newest = heights(below(4) == 0 ? 0 : tips[i], lagging, lying);
        const uint64_t as_of_ms = date_of(&halt, newest, i * ROUND_MS);
        CHECK(as_of_ms == 0 || tips[as_of_ms / ROUND_MS] <= vote_median(&newest)->number);
        CHECK(as_of_ms < 1000 + DURATION_MS);
    }
}

static void test_no_date_hides_a_block(void **state) {
    (void)state;
    run_seeds("VOTE_SEED", 3000, run_halts);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_minority_neither_forges_nor_hides_a_block),
        cmocka_unit_test(test_the_majority_is_of_the_list),
        cmocka_unit_test(test_a_halt_needs_every_source_at_the_highest_block),
        cmocka_unit_test(test_catching_up_needs_every_source_to_advance),
        cmocka_unit_test(test_catching_up_survives_one_wrong_report),
        cmocka_unit_test(test_one_source_cannot_choose_the_first_head),
        cmocka_unit_test(test_a_source_is_awaited_only_if_it_can_decide),
        cmocka_unit_test(test_no_date_hides_a_block),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Which source ends which wait for data, and on what evidence. */
#include "adoption/data.h"
#include "test.h"

enum { COPY = 1, RESTORE = 2, TAKEOVER = 4, ALL = 7 };

/* The full evidence of each source. */
#define MEMBER .member = { .is_copied = true, .is_serving = true }
#define OWNER .owner = { .names_wait = true }
#define OLD_NODES .old_nodes = { .count = 2, .done_count = 2 }

static struct row {
    const char *name;
    struct adoption_data claim;
    int ends;
} rows[] = {
    { "anyone", { .source = ADOPTION_FROM_ANYONE, MEMBER, OWNER, OLD_NODES }, 0 },
    { "member", { .source = ADOPTION_FROM_MEMBER, MEMBER, OWNER, OLD_NODES }, 0 },
    { "custodians", { .source = ADOPTION_FROM_CUSTODIANS, MEMBER, OWNER, OLD_NODES }, 0 },
    { "self", { .source = ADOPTION_FROM_SELF, MEMBER, OWNER, OLD_NODES }, 0 },
    { "serving_member", { .source = ADOPTION_FROM_ADMITTED_MEMBER, MEMBER }, ALL },
    { "member_without_waits",
      { .source = ADOPTION_FROM_ADMITTED_MEMBER, .member.is_copied = true },
      COPY },
    { "incomplete_copy",
      { .source = ADOPTION_FROM_ADMITTED_MEMBER, .member.is_serving = true, OWNER, OLD_NODES },
      0 },
    { "owner", { .source = ADOPTION_FROM_OWNER, OWNER }, ALL },
    { "signed_for_another_wait", { .source = ADOPTION_FROM_OWNER, MEMBER, OLD_NODES }, 0 },
    { "all_done", { .source = ADOPTION_FROM_OLD_NODE, OLD_NODES }, TAKEOVER },
    { "no_old_node", { .source = ADOPTION_FROM_OLD_NODE, MEMBER, OWNER }, 0 },
    { "one_is_not_done",
      { .source = ADOPTION_FROM_OLD_NODE,
        .old_nodes = { .count = 2, .done_count = 1, .is_loss_accepted = true } },
      0 },
    { "unknown_instance",
      { .source = ADOPTION_FROM_OLD_NODE,
        .old_nodes = { .count = 1, .done_count = 1, .has_unknown = true } },
      0 },
    { "lost_node",
      { .source = ADOPTION_FROM_OLD_NODE,
        .old_nodes = { .count = 2, .done_count = 1, .lost_count = 1 } },
      0 },
    { "lost_records",
      { .source = ADOPTION_FROM_OLD_NODE,
        .old_nodes = { .count = 1, .done_count = 1, .loses_records = true } },
      0 },
    { "accepted_loss",
      { .source = ADOPTION_FROM_OLD_NODE,
        .old_nodes = { .count = 1,
                       .lost_count = 1,
                       .loses_records = true,
                       .is_loss_accepted = true } },
      TAKEOVER },
    { "settled",
      { .source = ADOPTION_FROM_OLD_NODE, .old_nodes = { .is_settled = true } },
      TAKEOVER },
};

static void test_claim(void **state) {
    const struct row *row = *state;
    assert_int_equal(adoption_ends_wait(ADOPTION_WAIT_COPY, &row->claim), (row->ends & COPY) != 0);
    assert_int_equal(adoption_ends_wait(ADOPTION_WAIT_RESTORE, &row->claim),
                     (row->ends & RESTORE) != 0);
    assert_int_equal(adoption_ends_wait(ADOPTION_WAIT_TAKEOVER, &row->claim),
                     (row->ends & TAKEOVER) != 0);
}

int main(void) {
    struct CMUnitTest tests[sizeof(rows) / sizeof(rows[0])];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_claim, rows);
    return cmocka_run_group_tests_name("adoption_data", tests, NULL, NULL);
}

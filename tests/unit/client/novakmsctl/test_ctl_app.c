/* SPDX-License-Identifier: Apache-2.0 */
/* When the nodes' word is not enough to pin a signer. */
#include "novakmsctl/commands/app/signers.h"
#include "test.h"

/* Each entry is two letters: its hash and its parent's. R is the master secret. */
static struct row {
    const char *name;
    const char *entries;
    uint32_t used;
    bool is_forked;
} rows[] = {
    { "never_rotated", "", 0, false },
    { "one_line", "aRbacb", 3, false },
    { "unrelated_entry", "aRxyba", 3, false },
    { "skipped_child", "aR", 0, true },
    { "later_branch", "aRbR", 2, true },
    { "earlier_branch", "aRbR", 1, true },
    { "entry_with_the_roots_hash", "aRRayR", 3, true },
};

static void test_fork(void **state) {
    const struct row *row = *state;
    static struct generation_list list;
    static const uint8_t root[GENERATION_HASH_BYTES] = { 'R' };
    list.count = 0;
    for (const char *at = row->entries; *at != '\0'; at += 2) {
        list.at[list.count++] = (struct generation_entry){ .hash = { (uint8_t)at[0] },
                                                           .parent_hash = { (uint8_t)at[1] } };
    }
    assert_int_equal(ctl_signers_is_forked(&list, root, row->used), row->is_forked);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows)];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_fork, rows);
    return cmocka_run_group_tests_name("ctl_app", tests, NULL, NULL);
}

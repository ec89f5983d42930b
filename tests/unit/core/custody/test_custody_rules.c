/* SPDX-License-Identifier: Apache-2.0 */
/* Which shares a custodian's tools save and submit. */
#include "custody/custody.h"
#include "test.h"

/* The real line is 0, a, c, with d pending. b is a second child of 0, x was abandoned for a, and y is a pending
 * child of b. A hash is its letter. */
static const struct {
    uint32_t number;
    uint8_t parent;
    bool is_on_chain;
} tree[128] = {
    ['0'] = { 0, 0, true },    ['a'] = { 1, '0', true },  ['b'] = { 2, '0', true },
    ['c'] = { 3, 'a', true },  ['d'] = { 4, 'c', false }, ['x'] = { 1, '0', false },
    ['y'] = { 4, 'b', false },
};

static struct generation_entry entry_of(uint8_t name) {
    return (struct generation_entry){ .number = tree[name].number,
                                      .hash = { name },
                                      .parent_hash = { tree[name].parent } };
}

static struct custody_share share_of(uint8_t name) {
    static struct generation_list lineages[128];
    struct generation_list *lineage = &lineages[name];
    lineage->count = 0;
    lineage->at[0] = entry_of(name);
    for (uint8_t at = name; at != '0'; at = tree[at].parent) {
        lineage->at[lineage->count++] = entry_of(at);
    }
    return (struct custody_share){ tree[name].number, lineage->at[0].hash, lineage,
                                   tree[name].is_on_chain };
}

static int name_of(const struct custody_share *share) {
    return share == NULL ? '-' : share->hash[0];
}

static void test_folders(void **state) {
    static const char offers[] = "0abcdxy";
    static const struct {
        const char *folder;
        const char *conflicts; /* With each of the offers. */
        char given;
        char fork;
    } rows[] = {
        { "", "-------", '-', '-' },    { "x", "-------", '-', '-' },
        { "0x", "-------", '0', '-' },  { "0xa", "--a---a", 'a', '-' },
        { "yca", "--c---c", 'c', '-' }, { "ccd", "--c---c", 'c', '-' },
        { "0ab", "-b-bb--", '-', 'a' }, { "cb", "--c---c", '-', 'b' },
    };
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct custody_share shares[3] = { 0 };
        struct custody_folder folder = { shares, 0 };
        char conflicts[sizeof(offers)] = "";
        for (const char *name = rows[i].folder; *name != '\0'; name++) {
            shares[folder.count++] = share_of((uint8_t)*name);
        }
        for (size_t k = 0; offers[k] != '\0'; k++) {
            const struct custody_share offered = share_of((uint8_t)offers[k]);
            conflicts[k] = (char)name_of(custody_find_conflict(&folder, &offered));
        }
        assert_string_equal(conflicts, rows[i].conflicts);
        assert_int_equal(name_of(custody_choose(&folder).share), rows[i].given);
        assert_int_equal(name_of(custody_choose(&folder).fork), rows[i].fork);
    }
}

static void test_a_share_goes_to_its_own_branch(void **state) {
    static struct generation_list chain = { .count = 3 };
    const uint8_t *root = share_of('0').hash;
    const struct custody_share a = share_of('a');
    const struct custody_share b = share_of('b');
    const struct custody_share c = share_of('c');
    (void)state;
    for (size_t i = 0; i < chain.count; i++) {
        chain.at[i] = entry_of((uint8_t)('a' + i));
    }
    assert_true(custody_may_give(&a, &chain, root, c.hash));
    assert_true(custody_may_give(&c, &chain, root, a.hash));
    assert_false(custody_may_give(&a, &chain, root, b.hash));
    assert_false(custody_may_give(&c, &chain, root, b.hash));
    assert_false(custody_may_give(NULL, &chain, root, c.hash));
    chain.count = 1;
    assert_true(custody_may_give(NULL, &chain, root, a.hash));
}

static void test_strict_rules(void **state) {
    static struct generation_list chain = { .count = 3 };
    static const struct custody_rule unpinned = { 0 };
    static const struct custody_rule adopted = {
        .pin = { 'b' }, .review = { .last_entry = 3, .detached_count = 1, .detached = { { 'a' } } }
    };
    static const struct {
        const struct custody_rule *rule;
        const char *saved;
        uint8_t newest;    /* Of a node. */
        const char *given; /* To that node; ? is a share without an authentic text. */
    } rows[] = {
        { &unpinned, "0acd", '0', "?0acdxy" }, { &unpinned, "0acd", 'c', "?0acd" },
        { &unpinned, "0acd", 'b', "" },        { &adopted, "0by", '0', "?0bdxy" },
        { &adopted, "0by", 'b', "?0aby" },     { &adopted, "0by", 'a', "" },
    };
    (void)state;
    for (size_t i = 0; i < chain.count; i++) {
        chain.at[i] = entry_of((uint8_t)('a' + i));
    }
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const struct custody_line line = custody_trace(rows[i].rule, &chain, share_of('0').hash);
        const uint8_t *newest = share_of(rows[i].newest).hash;
        assert_int_equal(custody_line_may_give(&line, NULL, newest), rows[i].given[0] == '?');
        for (const char *name = "0abcdxy"; *name != '\0'; name++) {
            const struct custody_share share = share_of((uint8_t)*name);
            assert_int_equal(custody_line_may_save(&line, &share),
                             strchr(rows[i].saved, *name) != NULL);
            assert_int_equal(custody_line_may_give(&line, &share, newest),
                             strchr(rows[i].given, *name) != NULL);
        }
    }
}

static void test_one_share_is_spare_unless_all_are_needed(void **state) {
    (void)state;
    assert_int_equal(custody_safe_count(3, 5), 4);
    assert_int_equal(custody_safe_count(2, 3), 3);
    assert_int_equal(custody_safe_count(2, 2), 2);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_folders),
        cmocka_unit_test(test_a_share_goes_to_its_own_branch),
        cmocka_unit_test(test_strict_rules),
        cmocka_unit_test(test_one_share_is_spare_unless_all_are_needed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Which builds belong to one cluster. */
#include "adoption/cluster.h"
#include "test.h"

static const struct adoption_cluster own = { 1, 2, { { 3 } }, { { 4 } }, { { 5 } } };

static void test_each_difference_is_named(void **state) {
    (void)state;
    static const struct {
        struct adoption_cluster peer;
        const char *words;
    } rows[] = {
        { { 9, 2, { { 3 } }, { { 4 } }, { { 5 } } }, "chain id" },
        { { 1, 9, { { 3 } }, { { 4 } }, { { 5 } } }, "app id" },
        { { 1, 2, { { 9 } }, { { 4 } }, { { 5 } } }, "app registry" },
        { { 1, 2, { { 3 } }, { { 9 } }, { { 0 } } }, "KMSRegistry" },
        { { 1, 2, { { 3 } }, { { 4 } }, { { 9 } } }, "KMSGenerations" },
        { { .kms_generations = { { 9 } } }, "KMSGenerations" },
    };
    assert_null(adoption_cluster_fault(&own, &own, true));
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const char *fault = adoption_cluster_fault(&own, &rows[i].peer, false);
        assert_true(fault != NULL && strstr(fault, rows[i].words) != NULL);
    }
}

static void test_upgrades(void **state) {
    (void)state;
    const struct adoption_cluster older = { .kms_generations = own.kms_generations };
    const struct adoption_cluster oldest = { 0 };
    struct adoption_cluster without_rotation = own;
    without_rotation.kms_generations = oldest.kms_generations;
    assert_null(adoption_cluster_fault(&own, &older, true));
    assert_null(adoption_cluster_fault(&own, &oldest, false));
    assert_non_null(adoption_cluster_fault(&own, &oldest, true));
    assert_null(adoption_cluster_fault(&without_rotation, &own, false));
    assert_non_null(adoption_cluster_fault(&own, &without_rotation, true));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_difference_is_named),
        cmocka_unit_test(test_upgrades),
    };
    return cmocka_run_group_tests_name("adoption_cluster", tests, NULL, NULL);
}

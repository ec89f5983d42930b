/* SPDX-License-Identifier: Apache-2.0 */
/* What doctor, upgrade and recover read from a node's pages and generations, and which transactions that allows. */
#include <string.h>

#include "ctl_survey.h"
#include "novakmsctl/commands/doctor/guard.h"
#include "novakmsctl/commands/doctor/responses.h"
#include "test.h"

static void test_a_version_that_may_run_is_not_withdrawn(void **state) {
    (void)state;
    build("EE", "1 2W");
    assert_false(ctl_offer_version(report.at, &survey,
                                   (struct ctl_change){ .kind = CTL_REVOKE_VERSION, .id = 1 }));
    assert_false(ctl_offer_version(report.at, &survey,
                                   (struct ctl_change){ .kind = CTL_REVOKE_VERSION, .id = 2 }));
    assert_false(ctl_offer_version(report.at, &survey,
                                   (struct ctl_change){ .kind = CTL_DEPRECATE_VERSION, .id = 2 }));
}

#define OLD_PAGE                                                                 \
    "{\"node\":{\"tee_wallet\":\"0x0000000000000000000000000000000000000001\"}," \
    "\"cluster\":{\"seats\":2,\"reachable\":0,\"members\":[7,{\"wallet\":\"x\"}]}}"
#define METRICS "#\nnova_kms_serving 1\nnova_kms_store_limit_bytes 1000\n"

static void test_a_metric_passes_only_if_it_is_reported(void **state) {
    static const struct {
        const char *metrics;
        enum ctl_verdict want;
    } cases[] = {
        { METRICS "nova_kms_store_bytes 800\n", CTL_PASSES },
        { METRICS "nova_kms_store_bytes 801.5\n", CTL_FAILS },
        { METRICS "nova_kms_store_bytes 80", CTL_NOT_REPORTED },
        { METRICS "nova_kms_store_bytes 18446744073709551615\n", CTL_NOT_REPORTED },
        { METRICS "# HELP nova_kms_store_bytes 1\n", CTL_NOT_REPORTED },
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        build("E", "1J");
        ctl_note_pages(&survey, 0, SPAN_LIT(OLD_PAGE), span_str(cases[i].metrics));
        assert_int_equal(survey.at[0].verdicts[TOPIC_STORE_FILLING], cases[i].want);
        assert_int_equal(survey.at[0].verdicts[TOPIC_CHAIN_STALE], CTL_NOT_REPORTED);
        assert_true(ctl_instance_is(&survey.at[0], HAS_PAGES | LACKS_MAJORITY, REPORTS_BACKUPS));
    }
}

static void test_foreign_and_broken_pages_count_as_none(void **state) {
    (void)state;
    build("E", "1J 1J 1J 1J");
    ctl_note_pages(&survey, 0, SPAN_LIT(OLD_PAGE), SPAN_EMPTY);
    ctl_note_pages(&survey, 1, SPAN_LIT(OLD_PAGE), SPAN_LIT(METRICS));
    ctl_note_pages(&survey, 2, SPAN_LIT("<html>"), SPAN_LIT(METRICS));
    ctl_note_pages(&survey, 3, SPAN_EMPTY, SPAN_EMPTY);
    assert_int_equal(ctl_failing(&survey, TOPIC_NO_PAGES).count, 4);
}

#define LAG "nova_kms_replication_lag_seconds 0.000\nnova_kms_replication_member_alarms 0\n"
#define BACKUP \
    "nova_kms_backup_timestamp_seconds 1\nnova_kms_backup_permission_expiry_timestamp_seconds 0\n"

static void test_a_page_must_have_the_metrics_of_its_release(void **state) {
    static const struct {
        const char *release;
        const char *metrics;
        enum ctl_verdict want;
    } cases[] = {
        { "0.1.0", METRICS LAG, CTL_PASSES },
        { "0.2.0", METRICS LAG, CTL_FAILS },
        { "0.2.0", METRICS BACKUP, CTL_FAILS },
        { "0.2.0", METRICS LAG BACKUP, CTL_PASSES },
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        build("E", "1J");
        ctl_append(survey.at[0].release, sizeof(survey.at[0].release), "%s", cases[i].release);
        ctl_note_pages(&survey, 0, SPAN_LIT(OLD_PAGE), span_str(cases[i].metrics));
        assert_int_equal(survey.at[0].verdicts[TOPIC_NO_PAGES], cases[i].want);
    }
}

static void test_the_file_of_a_working_node_expires_during_a_run(void **state) {
    (void)state;
    build("E", "1W 1S");
    assert_true(ctl_save_is_recent(&survey, &survey.at[0], NOW_S - 3600, NOW_S - 9000));
    assert_false(ctl_save_is_recent(&survey, &survey.at[0], NOW_S - 3601, NOW_S - 9000));
    assert_true(ctl_save_is_recent(&survey, &survey.at[1], NOW_S - 9000, NOW_S - 9000));
    assert_false(ctl_save_is_recent(&survey, &survey.at[1], NOW_S - 1, NOW_S));
}

struct generations {
    Novakms__V1__GetRotationResponse view;
    Novakms__V1__HeldGeneration *list[3];
    Novakms__V1__HeldGeneration held[3];
    Novakms__V1__GenerationEntry entries[3];
    uint8_t hashes[3][2][GENERATION_HASH_BYTES];
};

/* Each pair of letters is the hash of a parent, and of a generation in use. */
static void hold(struct generations *g, const char *pairs) {
    *g = (struct generations){ .view = { .held = g->list, .n_held = (strlen(pairs) + 1) / 3 } };
    for (size_t i = 0; i < g->view.n_held; i++) {
        g->hashes[i][0][0] = (uint8_t)pairs[3 * i];
        g->hashes[i][1][0] = (uint8_t)pairs[3 * i + 1];
        g->entries[i].generation = g->view.newest_generation = (uint32_t)(pairs[3 * i + 1] - 'a');
        g->entries[i].parent_hash = (ProtobufCBinaryData){ GENERATION_HASH_BYTES, g->hashes[i][0] };
        g->entries[i].hash = (ProtobufCBinaryData){ GENERATION_HASH_BYTES, g->hashes[i][1] };
        g->held[i] = (Novakms__V1__HeldGeneration){ .entry = &g->entries[i], .is_used = true };
        g->list[i] = &g->held[i];
    }
}

static void test_the_last_copy_of_a_generation_is_not_given_up(void **state) {
    static const struct {
        const char *leaver;
        const char *keeper;
        uint32_t fetched_count;
        bool may_stop;
    } cases[] = {
        { "ab bc", "ab bc cd", 1, true },    { "ab bc", "ab bd", 1, false },
        { "ab bc", "ab bd", 2, true },       { "ab bc bd", "ab bd", 3, false },
        { "ab bc bd", "ab bc bd", 0, true },
    };
    static struct generations leaver;
    static struct generations keeper;
    const Novakms__V1__GetRotationResponse *const views[] = { &leaver.view, &keeper.view, NULL };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        build("E", "1Sus 1W 1W");
        hold(&leaver, cases[i].leaver);
        hold(&keeper, cases[i].keeper);
        survey.at[0].fetched_count = cases[i].fetched_count;
        ctl_note_generations(&survey, views);
        ctl_plan_recovery(&survey, &report);
        assert_int_equal(report.at[0].change_count, cases[i].may_stop);
    }
}

static void test_an_old_head_allows_no_transaction(void **state) {
    (void)state;
    const struct ctl_change revocation = { .kind = CTL_REVOKE_VERSION, .id = 1 };
    for (int is_old = 0; is_old <= 1; is_old++) {
        build("EE", "2W 2W 2W 2g");
        survey.is_head_old = is_old == 1;
        const struct ctl_set gone = ctl_select(&survey, IS_GONE, 0);
        struct ctl_item *item = ctl_report_add(&report, TOPIC_STOP, NULL, "Any step.");
        (void)ctl_offer_stops(item, &survey, &gone);
        (void)ctl_offer_version(item, &survey, revocation);
        assert_int_equal(item->change_count, survey.is_head_old ? 0 : 2);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_version_that_may_run_is_not_withdrawn),
        cmocka_unit_test(test_a_metric_passes_only_if_it_is_reported),
        cmocka_unit_test(test_foreign_and_broken_pages_count_as_none),
        cmocka_unit_test(test_a_page_must_have_the_metrics_of_its_release),
        cmocka_unit_test(test_the_file_of_a_working_node_expires_during_a_run),
        cmocka_unit_test(test_the_last_copy_of_a_generation_is_not_given_up),
        cmocka_unit_test(test_an_old_head_allows_no_transaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

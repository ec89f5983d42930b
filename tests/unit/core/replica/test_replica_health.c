/* SPDX-License-Identifier: Apache-2.0 */
/* What the replica reports to operators about its voters. */
#include "replica/voters.h"
#include "voter_set_fixture.h"

static void test_only_a_lifeless_voter_is_named(void **state) {
    (void)state;
    open_cluster(2);
    struct replica *r = c.nodes[0].replica;
    struct replica_alive alive[REPLICA_MEMBER_COUNT_MAX];
    struct voters_health health;
    struct status why;
    replica_health(r, &health);
    assert_true(health.can_write && health.can_read);
    assert_int_equal(replica_alive(r, alive), 1);
    const struct wallet other = alive[0].wallet;
    for (int is_deaf = 0; is_deaf < 2; is_deaf++) {
        live(1, 2 * SILENCE_MS);
        replica_health(r, &health);
        assert_true(!health.can_write && health.can_read);
        assert_string_equal(health.lifeless, " 2");
        assert_int_equal(replica_alive(r, alive), 0);
        if (is_deaf) {
            replica_note_deaf(r, world.mono_ms);
        } else {
            replica_note_alive(r, &other, world.mono_ms);
        }
        assert_false(replica_can_agree(r, &why));
        assert_string_equal(why.text,
                            "only 1 of 2 voters respond; the others may still be running");
    }
    cluster_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_only_a_lifeless_voter_is_named) };
    return cmocka_run_group_tests_name("replica_health", tests, NULL, NULL);
}

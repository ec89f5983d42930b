/* SPDX-License-Identifier: Apache-2.0 */
/* A line to Odyn, and one to a local key: each allocation fails once. Whatever cannot be done says so,
 * nothing is lost, and the next job is served. */
#include <uv.h>

#include "fault.h"
#include "identity/keyfile.h"
#include "odyn_pool/pool.h"
#include "odyn_sim.h"

static uv_loop_t loop;
static struct odyn_sim sim;
static uint8_t der[ENVELOPE_DER_BYTES];

struct outcome {
    struct odyn_job *job;
    enum err err;
};

static void done_cb(void *ctx, const struct odyn_done *done) {
    struct outcome *outcome = ctx;
    outcome->job = NULL;
    outcome->err = done->rc.err;
}

static enum err run(struct odyn_pool *line, bool is_sign) {
    struct outcome outcome = { .err = E_OK };
    const struct odyn_job_cfg cfg = { 1, 60000, done_cb, &outcome };
    const struct span key = { der, sizeof(der) };
    struct rc rc = is_sign ? odyn_pool_sign(line, &cfg, SPAN_LIT("text"), &outcome.job)
                           : odyn_pool_encrypt(line, &cfg, SPAN_LIT("text"), key, &outcome.job);
    while (rc.err == E_OK && outcome.job != NULL) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    return rc.err != E_OK ? rc.err : outcome.err;
}

static void run_rounds(const struct odyn_pool_cfg *cfg) {
    FAULT_EACH(nth) {
        struct odyn_pool *line = NULL;
        struct status why;
        assert_int_equal(uv_loop_init(&loop), 0);
        fault_arm(nth);
        struct rc rc = odyn_pool_init(&line, cfg, &why);
        enum err sign = rc.err == E_OK ? run(line, true) : E_OK;
        enum err encrypt = rc.err == E_OK ? run(line, false) : E_OK;
        bool failed = fault_disarm();
        assert_int_equal(line == NULL, rc.err != E_OK);
        assert_int_equal(rc.err != E_OK || sign != E_OK || encrypt != E_OK, failed);
        if (line != NULL) {
            assert_int_equal(run(line, true), E_OK);
            assert_int_equal(run(line, false), E_OK);
        }
        odyn_pool_close(&line, NULL, NULL);
        assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
        assert_int_equal(uv_loop_close(&loop), 0);
    }
}

static void test_remote(void **state) {
    (void)state;
    run_rounds(&(struct odyn_pool_cfg){ .loop = &loop, .base_url = sim.url });
}

static void test_local(void **state) {
    (void)state;
    struct identity_keyfile keyfile;
    struct envelope_key key;
    const uint8_t wallet_key[ETH_KEY_BYTES] = { 9 };
    assert_ok(identity_keyfile_from_key(&keyfile, wallet_key));
    assert_ok(envelope_key_init(&key));
    const struct identity_signer signer = identity_keyfile_signer(&keyfile);
    const struct odyn_pool_local local = { &key, &signer };
    run_rounds(&(struct odyn_pool_cfg){ .loop = &loop, .local = &local });
    envelope_key_close(&key);
    identity_keyfile_close(&keyfile);
}

static int setup(void **state) {
    (void)state;
    struct envelope_key key;
    assert_ok(envelope_key_init(&key));
    envelope_public_write(&key.public_key, der);
    envelope_key_close(&key);
    odyn_sim_start(&sim);
    return 0;
}

static int teardown(void **state) {
    (void)state;
    odyn_sim_stop(&sim);
    return 0;
}

int main(void) {
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_remote),
                                        cmocka_unit_test(test_local) };
    return cmocka_run_group_tests_name("odyn", tests, setup, teardown);
}

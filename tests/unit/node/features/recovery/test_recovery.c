/* SPDX-License-Identifier: Apache-2.0 */
/* Custodians at one node: the parts that need no node, and a node that serves beside one that waits. */
#define _GNU_SOURCE
#include <sched.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "crypto/eth.h"
#include "dispatch/checks.h"
#include "dispatch/method.h"
#include "features/recovery/choose.h"
#include "features/recovery/feature.h"
#include "features/recovery/recovery.h"
#include "formats/resume_claim.h"
#include "formats/share_text.h"
#include "keys/generations.h"
#include "recovery_fixture.h"
#include "state/stranded.h"

/* ---- The collector ---- */

static struct choose_row {
    const char *name;
    struct recovery_candidate at[3];
    uint64_t want; /* Its instance; 0: there is none. */
} choose_rows[] = {
    { "nobody", { { .instance_id = 1 }, { .instance_id = 2 } }, 0 },
    { "first_registered",
      { { .instance_id = 9, .collecting = 1 },
        { .instance_id = 7, .collecting = 1 },
        { .instance_id = 8, .collecting = 1 } },
      7 },
    { "who_does_not_collect", { { .instance_id = 7 }, { .instance_id = 8, .collecting = 1 } }, 8 },
    { "who_has_shares_stays",
      { { .instance_id = 7, .collecting = 1 }, { .instance_id = 8, .collecting = 2 } },
      8 },
};

static void test_choose(void **state) {
    const struct choose_row *row = *state;
    const struct recovery_candidate *chosen = recovery_choose(row->at, 3);
    assert_int_equal(chosen == NULL ? 0 : chosen->instance_id, row->want);
    assert_null(recovery_choose(row->at, 0));
}

/* ---- The owner's word ---- */

static void test_resume(void **state) {
    (void)state;
    struct secret key = { 0 };
    struct eth_signature signature;
    struct wallet owner;
    struct resume resume = { 84532, { { 0x33 } }, { 0x40 } };
    char text[RESUME_TEXT_BYTES];
    assert_ok(secret_init(&key, ETH_KEY_BYTES));
    key.ptr[31] = 1;
    assert_ok(eth_wallet_of_key(&key, &owner));
    assert_string_equal(resume_text(&resume, text),
                        "NovaKMS:Resume:v1:84532:0x3300000000000000000000000000000000000000:"
                        "40000000000000000000000000000000");
    assert_ok(eth_sign_message(&key, span_str(text), &signature));
    const struct span good = { signature.bytes, sizeof(signature.bytes) };
    const struct registry_signer signer = { .wallet = owner };
    struct status why;
    assert_ok(registry_service_verify(NULL, &signer, span_str(text), good, &why));
    assert_err(registry_service_verify(NULL, &signer, span_str(text),
                                       (struct span){ good.ptr, good.len - 1 }, &why),
               DENIED);
    assert_err(
        registry_service_verify(NULL, &(struct registry_signer){ 0 }, span_str(text), good, &why),
        DENIED);
    resume.hold[15] = 1; /* Another recovery. */
    assert_err(
        registry_service_verify(NULL, &signer, span_str(resume_text(&resume, text)), good, &why),
        DENIED);
    secret_close(&key);
}

/* ---- A node ---- */

static void test_challenge(void **state) {
    (void)state;
    struct desk d;
    struct status why = { 0 };
    uint8_t sealed[RECOVERY_CHALLENGE_BYTES_MAX];
    uint8_t nonce[RECOVERY_CHALLENGE_BYTES_MAX];
    size_t len = 0;
    desk_open(&d);
    struct recovery_proof proof = { .number = 2, .now_ms = 299999 };
    assert_true(recovery_challenge(d.recovery, &proof, sealed, &len, &why));
    assert_err(age_open(d.identities[0], (struct span){ sealed, len }, nonce, &len), BAD_AUTH);
    assert_true(recovery_challenge(d.recovery, &proof, sealed, &len, &why));
    assert_ok(age_open(d.identities[1], (struct span){ sealed, len }, nonce, &len));
    proof.nonce = (struct span){ nonce, len };
    assert_true(recovery_check(d.recovery, &proof, &why));
    proof.now_ms = 599999;
    assert_true(recovery_check(d.recovery, &proof, &why));
    proof.now_ms = 600000;
    assert_false(recovery_check(d.recovery, &proof, &why));
    assert_int_equal(why.code, STATUS_PERMISSION_DENIED);
    proof.now_ms = 299999;
    proof.nonce.len--;
    assert_false(recovery_check(d.recovery, &proof, &why));
    proof.nonce.len++;
    for (proof.number = 0; proof.number <= COUNT + 1; proof.number++) {
        assert_int_equal(recovery_check(d.recovery, &proof, &why), proof.number == 2);
    }
    desk_close(&d);
}

static void test_unauthenticated_calls_are_rate_limited(void **state) {
    (void)state;
    struct desk d;
    struct status why = { 0 };
    desk_open(&d);
    for (unsigned i = 0; i < 100; i++) {
        assert_true(recovery_admit(d.recovery, 1000, &why));
    }
    assert_false(recovery_admit(d.recovery, 1000, &why));
    assert_int_equal(why.code, STATUS_RESOURCE_EXHAUSTED);
    assert_true(recovery_admit(d.recovery, 1020, &why));
    desk_close(&d);
}

static bool passes(struct desk *d, const struct method_row *row, const void *in,
                   struct status *why) {
    static struct feature_env env = { .feature_count = 1 };
    env.features[0] = (struct feature_slot){ &feature_recovery, d->recovery };
    env.status = d->status;
    env.shared = d->f.shared;
    env.shared.chain_id = state_status_cfg(d->status)->chain_id;
    env.shared.kms_registry = state_status_cfg(d->status)->kms_registry;
    struct method_call m = { .env = &env, .row = row, .arena = &d->f.arena, .now_ms = 1000 };
    const bool is_allowed = method_guard(&m, in);
    *why = m.why;
    return is_allowed;
}

static void test_resume_in_service(void **state) {
    (void)state;
    struct desk d;
    struct secret key = { 0 };
    struct eth_signature signature;
    struct wallet owner;
    struct resume resume = { 84532, { { 0x33 } }, { 0x40 } };
    struct status why = { 0 };
    char text[RESUME_TEXT_BYTES];
    desk_open(&d);
    assert_ok(secret_init(&key, ETH_KEY_BYTES));
    key.ptr[31] = 1;
    assert_ok(eth_wallet_of_key(&key, &owner));
    assert_ok(eth_sign_message(&key, span_str(resume_text(&resume, text)), &signature));
    secret_close(&key);
    struct state_owner_read read = { .signer.wallet = owner, .until_ms = 1 };
    state_owner_set(d.f.shared.owner, &read);
    replica_set_hold(d.f.replica, d.f.master.hash, resume.hold);
    const struct span hold = { resume.hold, sizeof(resume.hold) };
    const Novakms__V1__ResumeRequest in = {
        .hold_id = dispatch_bytes(hold), .signature = { sizeof(signature.bytes), signature.bytes }
    };
    /* He may be the owner no more, on a chain that cannot be read. */
    (void)state_readiness_set(&d.f.readiness, READINESS_CHECK_REGISTRY, "no");
    assert_false(passes(&d, &method_RecoveryService_Resume, &in, &why));
    assert_string_equal(why.text, "this node is not in service; try another node");
    (void)state_readiness_set(&d.f.readiness, READINESS_CHECK_REGISTRY, NULL);
    assert_false(passes(&d, &method_RecoveryService_Resume, &in, &why));
    assert_int_equal(why.code, STATUS_UNAVAILABLE);
    assert_non_null(strstr(why.text, "has not been able to read KMSRegistry's owner lately"));
    read.until_ms = UINT64_MAX;
    state_owner_set(d.f.shared.owner, &read);
    assert_true(passes(&d, &method_RecoveryService_Resume, &in, &why));
    assert_true(recovery_resume(d.recovery, hold, &why));
    desk_close(&d);
}

static enum err contract_verdict;

static RC read_cb(struct registry *registry, const struct registry_reading *reading,
                  struct status *why) {
    (void)registry;
    (void)reading;
    return FAIL(why, UNAVAILABLE, "no members");
}

static void close_cb(struct registry *registry) {
    (void)registry;
}

static RC contract_cb(struct registry *registry, const struct registry_signed *what,
                      struct status *why) {
    (void)registry;
    (void)what;
    (void)why;
    return (struct rc){ .err = contract_verdict };
}

/* Each call has a new registry service, as if its cached results had expired. */
static RC check_taker(const struct desk *d, struct state_owner_read owner, const char *text,
                      const char *signature, enum err verdict) {
    static const struct registry_ops ops = { .read = read_cb,
                                             .close = close_cb,
                                             .check_signature = contract_cb };
    const struct registry_service_cfg cfg = { .refresh_count_max = 1,
                                              .unknown_count_max = 1,
                                              .reuse_ms = 1000,
                                              .failure_hold_ms = 1000,
                                              .members_ttl_ms = 60000 };
    struct registry contract = { .ops = &ops, .kms_app_id = 1, .refresh_ms = 10000 };
    struct registry *source = &contract;
    struct status why = { 0 };
    const uint64_t deadline_at_ms = clock_mono_ms() + 60000;
    contract_verdict = verdict;
    assert_ok(registry_service_init(&owner.registry, &source, &cfg));
    state_owner_set(d->f.shared.owner, &owner);
    struct rc rc;
    do {
        assert_true(clock_mono_ms() < deadline_at_ms);
        (void)sched_yield();
        rc = state_owner_check_taker(&d->f.shared, span_str(text), span_str(signature), &why);
    } while (rc.err == E_UNAVAILABLE && strstr(why.text, "being checked") != NULL);
    registry_service_close(&owner.registry);
    return rc;
}

static void test_backups_without_the_chain(void **state) {
    (void)state;
    struct desk d;
    struct state_owner_read owner = { .signer = { .wallet = { { 1 } }, .may_be_contract = true },
                                      .until_ms = UINT64_MAX };
    desk_open(&d);
    assert_ok(check_taker(&d, owner, "kept", "s", E_OK));
    assert_err(check_taker(&d, owner, "kept", "forged", E_DENIED), DENIED);
    assert_ok(check_taker(&d, owner, "withdrawn", "s", E_OK));
    assert_err(check_taker(&d, owner, "withdrawn", "s", E_DENIED), DENIED);
    atomic_store(&d.f.readiness.standing, STANDING_HAS_DATA | STANDING_EXCLUDED);
    assert_err(check_taker(&d, owner, "kept", "s", E_IO), UNAVAILABLE);

    atomic_store(&d.f.readiness.standing, STANDING_HAS_DATA | STANDING_BLIND);
    owner.until_ms = 1;
    assert_ok(check_taker(&d, owner, "kept", "s", E_IO));
    assert_ok(check_taker(&d, owner, "by the last known owner", "s", E_OK));
    assert_err(check_taker(&d, owner, "kept", "forged", E_IO), UNAVAILABLE);
    assert_err(check_taker(&d, owner, "withdrawn", "s", E_IO), UNAVAILABLE);
    owner.signer.wallet.bytes[0] = 2;
    assert_err(check_taker(&d, owner, "kept", "s", E_IO), UNAVAILABLE);
    desk_close(&d);
}

static void test_no_export_after_a_member_has_rotated(void **state) {
    (void)state;
    struct desk d;
    struct status why = { 0 };
    static struct home home;
    static struct rotation_report member = { .source = ADOPTION_FROM_ADMITTED_MEMBER,
                                             .held_count = 1 };
    struct recovery_share share = { .text = home.text, .accepts_stranded = true };
    desk_open(&d);
    atomic_store(&d.f.readiness.standing, STANDING_HAS_DATA | STANDING_BLIND);
    member.held[0].entry = (struct generation_entry){ .number = 1, .hash = { 1 } };
    memcpy(member.root, d.f.master.hash, sizeof(member.root));
    memcpy(member.held[0].entry.parent_hash, member.root, sizeof(member.root));
    for (int is_used = 0; is_used <= 1; is_used++) {
        member.held[0].is_used = is_used == 1;
        struct rotation *rotation = keys_rotation_lock(d.f.shared.keys, member.root);
        rotation_hear(rotation, &member);
        keys_rotation_unlock(d.f.shared.keys, rotation);
        const bool is_issued = passes(&d, &method_RecoveryService_FetchShare, NULL, &why) &&
                               recovery_fetch(d.recovery, 1, &share, &why);
        assert_true(is_issued == (is_used == 0));
    }
    desk_close(&d);
}

static void test_marks(void **state) {
    (void)state;
    struct desk d;
    struct status why = { 0 };
    struct recovery_view view;
    static struct home homes[2];
    desk_open(&d);
    fetch(&d, 3, &homes[0]);
    fetch(&d, 1, &homes[1]);
    /* Somebody in between gave him another share, and passes on the node's challenge. */
    assert_false(confirm(&d, 3, homes[1].share, SPAN_EMPTY, &why));
    assert_int_equal(why.code, STATUS_PERMISSION_DENIED);
    recovery_view(d.recovery, 0, &view);
    assert_int_equal(view.fetched, 0);
    assert_true(confirm(&d, 3, homes[0].share, SPAN_EMPTY, &why));
    assert_true(confirm(&d, 3, homes[0].share, SPAN_EMPTY, &why));
    recovery_view(d.recovery, 0, &view);
    assert_int_equal(view.fetched, 1U << 2);
    /* It can be read by members, and by no app. */
    struct store_stats stats;
    state_store_stats(d.f.shared.kv, &stats);
    assert_int_equal(stats.key_count, 1);
    (void)state_readiness_set(&d.f.readiness, READINESS_CHECK_CLOCK, "no");
    assert_false(passes(&d, &method_RecoveryService_ConfirmShare, NULL, &why));
    assert_int_equal(why.code, STATUS_FAILED_PRECONDITION);
    desk_close(&d);
}

/* ---- A node that waits ---- */

struct story {
    struct desk before; /* A node that had the secret, */
    struct desk after;  /* and one that wants it. */
    struct home homes[COUNT];
};

static void story_open(struct story *s) {
    struct status why = { 0 };
    desk_open(&s->before);
    desk_open(&s->after);
    for (uint32_t i = 0; i < COUNT; i++) {
        fetch(&s->before, i + 1, &s->homes[i]);
    }
    forget_secret(&s->after);
    assert_true(begin_wait(&s->after, &s->before, 0, &why));
    assert_string_equal(why.text, "waiting for 2 of 3 custodians, none has given");
}

static void story_close(struct story *s) {
    desk_close(&s->before);
    desk_close(&s->after);
}

static void test_recovery(void **state) {
    (void)state;
    static struct story s;
    struct recovery_given given;
    struct recovery_view view;
    struct status why = { 0 };
    const uint8_t *hash = s.before.f.master.hash;
    uint8_t secret[KDF_MASTER_BYTES];
    story_open(&s);
    assert_true(give(&s.after, 3, &s.homes[2], &given, &why));
    assert_false(given.is_recovered);
    assert_false(recovery_take(s.after.recovery, hash));
    assert_true(begin_wait(&s.after, &s.before, 0, &why));
    assert_string_equal(why.text, "waiting for 2 of 3 custodians, 1 has given");
    assert_true(give(&s.after, 1, &s.homes[0], &given, &why));
    assert_true(given.is_recovered);
    /* The secret leaves with its hold; and once more, if the node could not use it yet. */
    for (unsigned i = 0; i < 2; i++) {
        assert_false(keys_ring_copy(s.after.f.shared.keys, hash, secret));
        assert_true(recovery_take(s.after.recovery, hash));
        assert_true(keys_ring_copy(s.after.f.shared.keys, hash, secret));
        assert_memory_equal(secret, s.before.f.master.secret, sizeof(secret));
        keys_ring_drop(s.after.f.shared.keys, hash);
    }
    recovery_view(s.after.recovery, 0, &view);
    assert_true(view.is_data_held);
    recovery_end_wait(s.after.recovery);
    assert_false(recovery_take(s.after.recovery, hash));
    recovery_view(s.after.recovery, 0, &view);
    assert_false(view.is_waiting);
    assert_int_equal(view.given, 0);
    story_close(&s);
}

/* Each way in which a share can be wrong. */
static void test_wrong_shares(void **state) {
    (void)state;
    static struct story s;
    struct recovery_given given;
    struct recovery_view view;
    struct status why = { 0 };
    story_open(&s);
    static struct home home;
    home = s.homes[0];
    home.share[31] ^= 1;
    assert_false(give(&s.after, 1, &home, &given, &why));
    assert_non_null(strstr(why.text, "not the one that its text names"));
    home.share_len--;
    assert_false(give(&s.after, 1, &home, &given, &why));
    assert_non_null(strstr(why.text, "has 31 bytes"));
    assert_false(give(&s.after, 1, &s.homes[1], &given, &why));
    assert_non_null(strstr(why.text, "belongs to another share"));
    recovery_view(s.after.recovery, 0, &view);
    assert_int_equal(view.wrong, 1);
    assert_int_equal(view.given, 0);
    /* Without its text another's says so, but it may be that one which is wrong: it is kept. */
    home = s.homes[0];
    home.share[31] ^= 1;
    home.text[0] = '\0';
    assert_true(give(&s.after, 1, &home, &given, &why));
    assert_true(give(&s.after, 2, &s.homes[1], &given, &why));
    assert_int_equal(given.count, 1);
    assert_false(given.is_recovered);
    recovery_view(s.after.recovery, 0, &view);
    assert_int_equal(view.wrong, 1);
    assert_int_equal(view.given, 3);
    assert_true(give(&s.after, 3, &s.homes[2], &given, &why));
    assert_true(given.is_recovered);
    story_close(&s);
}

/* The list changes from persons 1, 2, 3 to persons 2, 3, 4, so the numbers of those who stay change too. */
struct change {
    struct story story; /* Its homes have shares of the previous list. */
    struct home new_homes[COUNT];
};

static void change_open(struct change *c, uint32_t needed) {
    struct story *s = &c->story;
    struct status why = { 0 };
    desk_open(&s->before);
    desk_open_list(&s->after, needed, 2);
    for (uint32_t i = 0; i < COUNT; i++) {
        fetch(&s->before, i + 1, &s->homes[i]);
        fetch(&s->after, i + 1, &c->new_homes[i]);
        s->homes[i].number = i + 1;
    }
    forget_secret(&s->after);
    assert_true(begin_wait(&s->after, &s->before, 0, &why));
}

static void test_previous_list_recovers(void **state) {
    (void)state;
    static struct change c;
    struct status why = { 0 };
    struct recovery_view view;
    struct story *s = &c.story;
    change_open(&c, 3);
    assert_gives(&s->after, 1, &s->homes[1], 1, false);
    assert_true(begin_wait(&s->after, &s->before, 0, &why));
    assert_string_equal(why.text, "waiting for 2 of 3 custodians, 1 has given");
    /* Shares of the new list neither replace it nor combine with it. */
    assert_gives(&s->after, 1, &c.new_homes[0], 1, false);
    assert_gives(&s->after, 3, &c.new_homes[2], 2, false);
    recovery_view(s->after.recovery, 0, &view);
    assert_int_equal(view.collected_from, 5);
    assert_int_equal(view.wrong, 0);
    assert_gives(&s->after, 0, &s->homes[0], 2, true); /* The person who has left. */
    assert_true(recovery_take(s->after.recovery, s->before.f.master.hash));
    story_close(s);
}

/* Nobody of the previous list needs to be on the new one. */
static void test_unlisted_custodians_recover(void **state) {
    (void)state;
    static struct change c;
    struct recovery_given given;
    struct status why = { 0 };
    struct recovery_view view;
    struct story *s = &c.story;
    change_open(&c, 2);
    assert_gives(&s->after, 0, &s->homes[0], 1, false);
    recovery_view(s->after.recovery, 0, &view);
    assert_int_equal(view.collected, 0); /* Anybody could have made it up. */
    assert_int_equal(view.unlisted_count, 1);
    s->homes[1].text[0] = '\0';
    assert_false(give(&s->after, 0, &s->homes[1], &given, &why));
    assert_non_null(strstr(why.text, "needs its text"));
    assert_gives(&s->after, 0, &s->homes[2], 2, true);
    story_close(s);
}

static void test_made_up_lists_evict_nothing(void **state) {
    (void)state;
    static struct change c;
    static struct home fake;
    struct story *s = &c.story;
    change_open(&c, 2);
    assert_gives(&s->after, 1, &s->homes[1], 1, false);
    for (uint8_t i = 0; i < 20; i++) {
        struct share_text text = { .number = 1 + i % 2U, .needed = 2, .count = 2 };
        struct writer w = { (uint8_t *)fake.text, 0, SHARE_TEXT_BYTES_MAX };
        memset(&fake, 0, sizeof(fake));
        fake.share[0] = i / 2;
        fake.share_len = SHARE_KEY_BYTES;
        fake.number = text.number;
        memcpy(text.secret_hash, s->before.f.master.hash, sizeof(text.secret_hash));
        assert_ok(sha256((struct span){ fake.share, SHARE_KEY_BYTES }, text.digests[0]));
        memcpy(text.digests[1], text.digests[0], SHA256_BYTES);
        assert_ok(share_text_write(&text, "", NULL, &w));
        assert_gives(&s->after, 0, &fake, text.number, false);
    }
    assert_gives(&s->after, 0, &s->homes[0], 2, true);
    story_close(s);
}

static void test_only_the_collector_accepts_shares(void **state) {
    (void)state;
    static struct story s;
    struct recovery_given given;
    struct status why = { 0 };
    story_open(&s);
    assert_false(give(&s.before, 1, &s.homes[0], &given, &why));
    assert_string_equal(why.text, "this node is not waiting for shares");
    assert_false(begin_wait(&s.after, &s.before, 1, &why)); /* A member has the secret. */
    assert_false(give(&s.after, 1, &s.homes[0], &given, &why));
    struct recovery_share share = { .text = s.homes[0].text };
    assert_false(recovery_fetch(s.after.recovery, 1, &share, &why));
    assert_int_equal(why.code, STATUS_FAILED_PRECONDITION);
    story_close(&s);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(choose_rows) + 13];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_choose, choose_rows);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_resume);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_challenge);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_resume_in_service);
    tests[count++] =
        (struct CMUnitTest)cmocka_unit_test(test_unauthenticated_calls_are_rate_limited);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_marks);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_recovery);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_wrong_shares);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_only_the_collector_accepts_shares);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_previous_list_recovers);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_unlisted_custodians_recover);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_made_up_lists_evict_nothing);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_backups_without_the_chain);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_no_export_after_a_member_has_rotated);
    return cmocka_run_group_tests_name("recovery", tests, NULL, NULL);
}

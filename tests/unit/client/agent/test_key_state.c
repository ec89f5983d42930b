/* SPDX-License-Identifier: Apache-2.0 */
/* Every cell of the tables of --key, against the rules that the manual states. */
#include "agent/key_state.h"
#include "test.h"

#define STATE_COUNT 12u

static struct key_state state_at(unsigned idx) {
    return (struct key_state){ (uint16_t)(idx / 4), (idx & 1) != 0, (idx & 2) != 0 };
}

static enum key_step expect_create(struct key_state *state, bool is_pair, enum key_event event) {
    const bool has_public_key = is_pair && state->is_pinned;
    if (event <= KEY_DISABLED) {
        state->match = KEY_SAME;
        state->is_disabled = event == KEY_DISABLED;
        return event == KEY_OK && is_pair && !state->is_pinned ? KEY_READ : KEY_DONE;
    }
    if (has_public_key && event == KEY_EXISTS) {
        return KEY_COMPARE;
    }
    const bool shows_secret = has_public_key && (event == KEY_PRECONDITION || event == KEY_DIFFERS);
    state->match = shows_secret ? KEY_OTHER_SECRET : KEY_OTHER_KEY;
    return KEY_DONE;
}

static enum key_step expect_step(struct key_state *state, struct key_check check,
                                 enum key_event event) {
    if (event >= KEY_MISSING && !check.has_started) {
        return KEY_AGAIN;
    }
    if (event == KEY_THROTTLED || event == KEY_FAILED) {
        if (check.step == KEY_COMPARE && event == KEY_FAILED && state->match == KEY_SAME) {
            state->match = KEY_OTHER_KEY;
        }
        return KEY_LATER;
    }
    state->is_pinned = state->is_pinned || event == KEY_PINNED;
    if (check.step == KEY_CREATE) {
        return expect_create(state, check.is_pair, event);
    }
    if (check.step == KEY_COMPARE) {
        const uint16_t mismatch = event == KEY_DIFFERS ? KEY_OTHER_SECRET : KEY_OTHER_KEY;
        state->match = event <= KEY_DISABLED ? (uint16_t)KEY_SAME : mismatch;
    }
    return check.step == KEY_FIND && event <= KEY_DISABLED ? KEY_CREATE : KEY_DONE;
}

static void check_events(struct key_state before, struct key_check check) {
    for (enum key_event event = KEY_OK; event <= KEY_FAILED; event++) {
        struct key_state got = before;
        struct key_state want = before;
        assert_int_equal(key_state_advance(&got, check, event), expect_step(&want, check, event));
        assert_int_equal(got.match, want.match);
        assert_int_equal(got.is_pinned, want.is_pinned);
        assert_int_equal(got.is_disabled, want.is_disabled);
    }
}

static void test_every_transition(void **unused) {
    (void)unused;
    for (unsigned i = 0; i < 4 * STATE_COUNT; i++) {
        for (enum key_step step = KEY_FIND; step <= KEY_COMPARE; step++) {
            check_events(state_at(i / 4), (struct key_check){ step, (i & 1) != 0, (i & 2) != 0 });
        }
    }
}

static void test_every_verdict(void **unused) {
    (void)unused;
    for (unsigned i = 0; i < STATE_COUNT; i++) {
        const struct key_state state = state_at(i);
        const bool is_same = state.match == KEY_SAME;
        const bool can_restore = state.is_pinned && !state.is_disabled;
        assert_int_equal(key_state_can_restore(state), can_restore);
        const enum key_verdict want[] = {
            [KEY_REPLY_OK] = is_same ? KEY_PASS : KEY_CHANGED,
            [KEY_REPLY_UNPINNED] = is_same ? KEY_UNVERIFIED : KEY_CHANGED,
            [KEY_REPLY_DIFFERS] = KEY_CHANGED,
            [KEY_REPLY_REFUSED] = is_same ? KEY_SUSPECT : KEY_CHANGED,
            [KEY_REPLY_MISSING] = is_same && can_restore ? KEY_RETRY : KEY_PASS,
            [KEY_REPLY_FAILED] = KEY_PASS,
        };
        for (enum key_reply reply = KEY_REPLY_OK; reply <= KEY_REPLY_FAILED; reply++) {
            assert_int_equal(key_state_judge(state, reply), want[reply]);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_transition),
        cmocka_unit_test(test_every_verdict),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

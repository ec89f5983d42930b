/* SPDX-License-Identifier: Apache-2.0 */
/* The step that novakmsctl rotate takes when nodes disagree, lag, or send malformed responses. */
#include "novakmsctl/commands/rotate/rotate_show.h"
#include "novakmsctl/trust/rotate_state.h"
#include "test.h"

#define NODE_COUNT 2
#define HELD_COUNT_MAX 2

struct fake_generation {
    uint8_t hash[GENERATION_HASH_BYTES];
    Novakms__V1__GenerationEntry entry;
    Novakms__V1__HeldGeneration held;
};

struct fake_node {
    Novakms__V1__GetRotationResponse view;
    Novakms__V1__PendingRotation pending;
    struct fake_generation generations[HELD_COUNT_MAX];
    Novakms__V1__HeldGeneration *held[HELD_COUNT_MAX];
    Novakms__V1__GenerationEntry *missing;
};

static uint8_t zeros[GENERATION_HASH_BYTES];
static struct fake_node fakes[NODE_COUNT];
static struct ctl_node at[NODE_COUNT];
static struct ctl_nodes nodes = { .at = at, .count = NODE_COUNT };
static struct ctl_rotation found;

static int reset(void **state) {
    (void)state;
    memset(fakes, 0, sizeof(fakes));
    for (size_t i = 0; i < NODE_COUNT; i++) {
        Novakms__V1__GetRotationResponse *view = &fakes[i].view;
        novakms__v1__get_rotation_response__init(view);
        view->kms_registry = (ProtobufCBinaryData){ WALLET_BYTES, zeros };
        view->master_secret_hash = (ProtobufCBinaryData){ sizeof(zeros), zeros };
        view->is_complete = true;
        view->held = fakes[i].held;
        at[i].rotation = (struct ctl_answer){ .message = &view->base };
    }
    return 0;
}

/* The hash is `id` followed by zeros. */
static Novakms__V1__HeldGeneration *hold(size_t node, uint32_t number, uint8_t id) {
    struct fake_node *fake = &fakes[node];
    struct fake_generation *g = &fake->generations[fake->view.n_held];
    novakms__v1__generation_entry__init(&g->entry);
    novakms__v1__held_generation__init(&g->held);
    g->hash[0] = id;
    g->entry.generation = number;
    g->entry.hash = (ProtobufCBinaryData){ sizeof(g->hash), g->hash };
    g->entry.parent_hash = (ProtobufCBinaryData){ sizeof(zeros), zeros };
    g->entry.encrypted_parent = g->entry.parent_hash;
    g->held.entry = &g->entry;
    fake->held[fake->view.n_held++] = &g->held;
    return &g->held;
}

static Novakms__V1__HeldGeneration *prepare(size_t node, uint8_t id, bool is_ready) {
    struct fake_node *fake = &fakes[node];
    novakms__v1__pending_rotation__init(&fake->pending);
    fake->pending.generation = hold(node, 1, id);
    fake->pending.generation->is_ready = is_ready;
    fake->view.pending = &fake->pending;
    return fake->pending.generation;
}

static void use(size_t node, uint32_t number) {
    hold(node, number, 1)->is_used = true;
    fakes[node].view.newest_generation = number;
    fakes[node].view.entry_count = number;
}

static void assert_step(enum ctl_step step, uint32_t generation) {
    assert_true(ctl_rotation_judge(&nodes, &found));
    assert_int_equal(found.step, step);
    assert_int_equal(found.generation, generation);
}

static void test_two_rotations_are_ready_only_when_the_nodes_agree(void **state) {
    (void)state;
    (void)prepare(0, 9, true);
    (void)prepare(1, 4, true);
    assert_step(CTL_STEP_WAITING, 1);
    assert_int_equal(found.entry.hash[0], 4);
    (void)prepare(0, 4, true);
    assert_step(CTL_STEP_READY, 1);
}

static void test_an_obstacle_on_any_node_withholds_the_transaction(void **state) {
    (void)state;
    static char obstacle[] = "version 1 is not revoked";
    (void)prepare(0, 1, true);
    (void)prepare(1, 1, true);
    fakes[1].view.obstacle = obstacle;
    assert_step(CTL_STEP_BLOCKED, 1);
    assert_string_equal(found.obstacle, obstacle);
    at[1].rotation = (struct ctl_answer){ .code = NOVAKMS_UNIMPLEMENTED };
    assert_step(CTL_STEP_BLOCKED, 1);
    at[1].rotation.code = NOVAKMS_UNAVAILABLE;
    assert_step(CTL_STEP_READY, 1);
}

static void test_the_present_custodians_must_have_fetched(void **state) {
    (void)state;
    for (size_t i = 0; i < NODE_COUNT; i++) {
        (void)prepare(i, 1, true);
        fakes[i].pending.threshold = 2;
        fakes[i].pending.fetched_by = 1;
    }
    assert_step(CTL_STEP_WAITING, 1);
    fakes[1].pending.fetched_by = 4;
    assert_step(CTL_STEP_READY, 1);
}

static void test_a_node_that_has_not_heard_of_an_abandonment(void **state) {
    (void)state;
    (void)prepare(0, 1, true);
    hold(1, 1, 1)->is_abandoned = true;
    assert_step(CTL_STEP_IDLE, 1);
}

static void test_an_early_append_waits(void **state) {
    (void)state;
    prepare(0, 1, false)->is_on_chain = true;
    fakes[0].view.entry_count = 1;
    (void)prepare(1, 1, false);
    assert_step(CTL_STEP_WAITING, 1);
    assert_true(found.pending->generation->is_on_chain);
}

static void test_the_switch_waits_for_serving_nodes_only(void **state) {
    (void)state;
    (void)prepare(0, 1, true);
    use(1, 1);
    assert_step(CTL_STEP_SWITCHING, 1);
    fakes[0].view.is_complete = false;
    assert_step(CTL_STEP_IDLE, 2);
}

static void test_a_fork_differs_from_a_node_that_lags(void **state) {
    (void)state;
    use(0, 1);
    use(1, 2);
    fakes[1].generations[0].hash[0] = 2;
    assert_step(CTL_STEP_SWITCHING, 2);
    assert_true(found.is_forked);
    assert_null(ctl_rotation_detached(&nodes, 1));
    /* The second node gets generation 1 as a detached one, which does not move the first. */
    fakes[1].view.n_held = 0;
    use(1, 1);
    use(1, 2);
    fakes[1].generations[1].hash[0] = 2;
    assert_step(CTL_STEP_SWITCHING, 2);
    assert_true(found.is_forked);
    assert_ptr_equal(ctl_rotation_detached(&nodes, 1), fakes[1].held[0]);
    fakes[1].generations[1].entry.parent_hash = fakes[1].generations[0].entry.hash;
    assert_step(CTL_STEP_SWITCHING, 2);
    assert_false(found.is_forked);
    assert_null(ctl_rotation_detached(&nodes, 1));
}

static void test_a_silent_node_matters_only_beside_another_entry(void **state) {
    (void)state;
    use(0, 1);
    at[1].rotation = (struct ctl_answer){ .code = NOVAKMS_UNAVAILABLE };
    assert_int_equal(ctl_lines_judge(&nodes), CTL_LINES_UNEVEN);
    fakes[0].view.n_held = 0;
    use(0, 2);
    assert_int_equal(ctl_lines_judge(&nodes), CTL_LINES_UNKNOWN);
    at[1].rotation.code = NOVAKMS_UNIMPLEMENTED;
    assert_int_equal(ctl_lines_judge(&nodes), CTL_LINES_SAME);
}

/* Returns what `rotate --status` prints for the step. The next call overwrites it. */
static const char *step_text(void) {
    static char text[4096];
    FILE *out = fmemopen(text, sizeof(text), "w");
    assert_non_null(out);
    ctl_rotation_show_step(out, &nodes, &found);
    assert_int_equal(fclose(out), 0);
    return text;
}

static void test_a_fork_names_an_entry_that_left_the_chain_but_no_transaction(void **state) {
    (void)state;
    (void)snprintf(at[1].server, sizeof(at[1].server), "https://node");
    use(0, 1);
    fakes[0].generations[0].held.is_on_chain = true;
    use(1, 2);
    fakes[1].generations[0].hash[0] = 2;
    fakes[1].view.detached_generation = 2;
    fakes[1].view.entry_count = 1;
    fakes[1].view.generations_contract = fakes[1].view.kms_registry;
    assert_step(CTL_STEP_REAPPEND, 2);
    assert_non_null(strstr(step_text(), "00  https://node  no longer on chain\n"));
    assert_non_null(strstr(step_text(), "repeat this command with --server"));
    assert_null(strstr(step_text(), "Append entry"));
    at[0].rotation.message = NULL; /* As with --server. */
    assert_step(CTL_STEP_REAPPEND, 2);
    assert_non_null(strstr(step_text(), "Append entry 2"));
}

static void test_an_entry_is_missing_only_if_no_node_holds_it(void **state) {
    (void)state;
    fakes[0].missing = hold(0, 1, 1)->entry;
    fakes[0].view.n_held = 0;
    fakes[0].view.missing = &fakes[0].missing;
    fakes[0].view.n_missing = 1;
    fakes[0].view.entry_count = 1;
    assert_step(CTL_STEP_MISSING, 1);
    assert_null(ctl_rotation_holder(&nodes, &found.entry));
    (void)prepare(1, 1, true);
    assert_ptr_equal(ctl_rotation_holder(&nodes, &found.entry), &at[1]);
    assert_step(CTL_STEP_SWITCHING, 1);
}

static void test_a_generation_that_left_the_chain(void **state) {
    (void)state;
    use(0, 2);
    use(1, 2);
    fakes[1].view.detached_generation = 2;
    fakes[1].view.entry_count = 0;
    assert_step(CTL_STEP_REAPPEND, 2);
    assert_int_equal(found.entry.number, 1); /* A placeholder. */
    assert_int_equal(found.entry.parent_hash[0], 0xff);
    fakes[1].view.entry_count = 1;
    assert_step(CTL_STEP_REAPPEND, 2);
    assert_int_equal(found.entry.number, 2);
    assert_int_equal(found.entry.hash[0], 1);
    fakes[1].view.entry_count = 2;
    assert_step(CTL_STEP_DETACHED, 2);
}

static void test_malformed_responses_count_as_none(void **state) {
    (void)state;
    Novakms__V1__GenerationEntry *entry = prepare(0, 1, true)->entry;
    size_t *const lengths[] = { &entry->hash.len, &entry->parent_hash.len,
                                &entry->encrypted_parent.len, &fakes[0].view.kms_registry.len,
                                &fakes[0].view.generations_contract.len };
    for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
        assert_non_null(ctl_node_rotation(&at[0]));
        ++*lengths[i];
        assert_null(ctl_node_rotation(&at[0]));
        --*lengths[i];
    }
    fakes[0].pending.generation = NULL;
    fakes[1].view.entry_count = GENERATION_MAX + 1;
    assert_false(ctl_rotation_judge(&nodes, &found));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_two_rotations_are_ready_only_when_the_nodes_agree, reset),
        cmocka_unit_test_setup(test_an_obstacle_on_any_node_withholds_the_transaction, reset),
        cmocka_unit_test_setup(test_the_present_custodians_must_have_fetched, reset),
        cmocka_unit_test_setup(test_a_node_that_has_not_heard_of_an_abandonment, reset),
        cmocka_unit_test_setup(test_an_early_append_waits, reset),
        cmocka_unit_test_setup(test_the_switch_waits_for_serving_nodes_only, reset),
        cmocka_unit_test_setup(test_a_fork_differs_from_a_node_that_lags, reset),
        cmocka_unit_test_setup(test_a_silent_node_matters_only_beside_another_entry, reset),
        cmocka_unit_test_setup(test_a_fork_names_an_entry_that_left_the_chain_but_no_transaction,
                               reset),
        cmocka_unit_test_setup(test_an_entry_is_missing_only_if_no_node_holds_it, reset),
        cmocka_unit_test_setup(test_a_generation_that_left_the_chain, reset),
        cmocka_unit_test_setup(test_malformed_responses_count_as_none, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* What the tools decide from a strict build's rule. A generation's hash is one letter; the root is "0". */
#include "novakmsctl/trust/rule.h"
#include "test.h"

/* Each entry is its parent and its hash. The nodes use b and d, and a as a detached generation. */
#define CHAIN "0a 0b bc bd 0e"
#define DIGITS "00000000000000000000000000000000000000000000000000000000000000"

static uint8_t *hash_of(char name) {
    static uint8_t hashes[UINT8_MAX + 1][GENERATION_HASH_BYTES];
    hashes[(uint8_t)name][0] = (uint8_t)name;
    return hashes[(uint8_t)name];
}

static const struct generation_list *fill(struct generation_list *list, const char *pairs) {
    list->count = (strlen(pairs) + 1) / 3;
    for (size_t i = 0; i < list->count; i++) {
        list->at[i] = (struct generation_entry){ .number = (uint32_t)i + 1,
                                                 .parent_hash = { (uint8_t)pairs[3 * i] },
                                                 .hash = { (uint8_t)pairs[3 * i + 1] } };
    }
    return list;
}

/* `names` has the pin, and then the detached generations. */
static struct custody_rule rule_of(const char *names, uint32_t reviewed) {
    struct custody_rule rule = { .pin = { (uint8_t)names[0] }, .review.last_entry = reviewed };
    for (size_t i = 1; i < strlen(names); i++) {
        assert_true(ctl_rule_detach(&rule, hash_of(names[i])));
    }
    return rule;
}

static void test_a_rule_has_one_text(void **state) {
    static const char *const wrong[] = { "",
                                         "on",
                                         "none",
                                         "none,129",
                                         "none,-1",
                                         "0x00" DIGITS ",0",
                                         "0x1" DIGITS ",0",
                                         "none,0,none",
                                         "off,0" };
    const struct custody_rule *rule = NULL;
    const struct custody_rule *again = NULL;
    char text[CTL_RULE_TEXT_BYTES];
    (void)state;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_int_equal(ctl_rule_read(span_str(wrong[i]), &rule).err, E_MALFORMED);
    }
    assert_ok(ctl_rule_read(SPAN_LIT("AB" DIGITS ", 128, 0xCD" DIGITS), &rule));
    assert_string_equal(ctl_rule_text(rule, text), "0xab" DIGITS ",128,0xcd" DIGITS);
    assert_ok(ctl_rule_read(span_str(text), &again));
    assert_ptr_equal(rule, again);

    struct custody_rule full = rule_of("zabcdefghijklmnop", GENERATION_MAX);
    assert_false(ctl_rule_detach(&full, hash_of('q')));
    assert_ok(ctl_rule_read(span_str(ctl_rule_text(&full, text)), &rule));
    assert_memory_equal(rule, &full, sizeof(full));
}

static void test_a_build_must_keep_every_generation(void **state) {
    static const struct {
        const char *chain;
        const char *names;
        uint32_t reviewed;
        const char *fault;
    } rows[] = {
        { CHAIN, "da", 5, "" },
        { CHAIN, "da", 0, "" },
        { CHAIN, "ba", 3, "" },
        { CHAIN " df", "da", 6, "" },
        { CHAIN, "d", 5, "would lose generation 1" },
        { CHAIN, "", 0, "would lose generation 2" },
        { CHAIN, "ba", 0, "would lose generation 4" },
        { CHAIN, "ba", 5, "would lose generation 4" },
        { CHAIN, "ead", 5, "pins a generation" },
        { CHAIN, "x", 5, "pins a generation" },
        { CHAIN, "da", 6, "has reviewed 6" },
        { CHAIN " df", "da", 5, "would wait for entry 6" },
    };
    static struct generation_list chain;
    Novakms__V1__GenerationEntry entries[3];
    Novakms__V1__HeldGeneration held[3];
    Novakms__V1__HeldGeneration *list[3];
    (void)state;
    for (size_t i = 0; i < 3; i++) {
        entries[i] =
            (Novakms__V1__GenerationEntry){ .generation = 1U << i, .hash.data = hash_of("abd"[i]) };
        held[i] = (Novakms__V1__HeldGeneration){ .entry = &entries[i], .is_used = true };
        list[i] = &held[i];
    }
    const Novakms__V1__GetRotationResponse view = { .master_secret_hash = { GENERATION_HASH_BYTES,
                                                                            hash_of('0') },
                                                    .newest_generation = 4,
                                                    .n_held = 3,
                                                    .held = list };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const struct custody_rule rule = rule_of(rows[i].names, rows[i].reviewed);
        struct status why = { 0 };
        const struct rc rc = ctl_rule_check(&rule, fill(&chain, rows[i].chain), &view, &why);
        assert_int_equal(rc.err, rows[i].fault[0] == '\0' ? E_OK : E_DENIED);
        assert_non_null(strstr(why.text, rows[i].fault));
        assert_int_equal(ctl_rule_check(&rule, &chain, NULL, &why).err, E_UNAVAILABLE);
    }
}

static void test_shares_stay_on_the_line(void **state) {
    static const struct {
        const char *lineage;
        const char *receivers; /* The newest generations of the nodes that may get it. */
        uint32_t number;
        bool is_saved;
    } rows[] = {
        { "0b bd", "0bd", 4, true },    { "0a", "d", 1, false }, /* Detached. */
        { "0e", "", 5, false },                                  /* A second child. */
        { "0b bd dx", "0bd", 6, true },                          /* Pending. */
        { "0b bx", "0b", 6, false },                             /* It would be a second child. */
        { "0b bx", "0b", 4, false }, /* A reorganization has replaced it by d. */
    };
    static struct generation_list chain;
    static struct generation_list lineage;
    const struct custody_rule rule = rule_of("da", 5);
    const struct custody_line line = custody_trace(&rule, fill(&chain, CHAIN), hash_of('0'));
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        (void)fill(&lineage, rows[i].lineage);
        const struct custody_share share = { .generation = rows[i].number,
                                             .hash = lineage.at[lineage.count - 1].hash,
                                             .lineage = &lineage };
        assert_int_equal(custody_line_may_save(&line, &share), rows[i].is_saved);
        for (const char *node = "0abcdey"; *node != '\0'; node++) {
            assert_int_equal(custody_line_may_give(&line, &share, hash_of(*node)),
                             strchr(rows[i].receivers, *node) != NULL);
            assert_int_equal(custody_line_may_give(&line, NULL, hash_of(*node)),
                             strchr("0bd", *node) != NULL);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_rule_has_one_text),
        cmocka_unit_test(test_a_build_must_keep_every_generation),
        cmocka_unit_test(test_shares_stay_on_the_line),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

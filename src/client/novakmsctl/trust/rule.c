/* SPDX-License-Identifier: Apache-2.0 */
/* Reads, writes and checks the rule of a strict build (rule.h). */
#include "novakmsctl/trust/rule.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/common/output.h"

#define RULE_COUNT_MAX 256u
#define NO_PIN "none"

/* ---- Text ---- */

static struct span span_of_hash(const uint8_t *hash) {
    return (struct span){ hash, GENERATION_HASH_BYTES };
}

static RC read_hash(struct span word, uint8_t out[static GENERATION_HASH_BYTES]) {
    ENSURE(hex_decode(word, out, GENERATION_HASH_BYTES).err == E_OK, MALFORMED);
    return span_is_zero(span_of_hash(out)) ? ERR(MALFORMED) : OK;
}

static RC parse(struct span text, struct custody_rule *out) {
    struct span pin = SPAN_EMPTY;
    struct span word = SPAN_EMPTY;
    uint64_t reviewed = 0;
    ENSURE(text_next(&text, &pin) && text_next(&text, &word), MALFORMED);
    TRY(text_is(pin, NO_PIN) ? OK : read_hash(pin, out->pin));
    ENSURE(bytes_parse_decimal(word, GENERATION_MAX, &reviewed).err == E_OK, MALFORMED);
    out->review.last_entry = (uint32_t)reviewed;
    while (text_next(&text, &word)) {
        uint8_t hash[GENERATION_HASH_BYTES];
        TRY(read_hash(word, hash));
        ENSURE(ctl_rule_detach(out, hash), MALFORMED);
    }
    return OK;
}

RC ctl_rule_read(struct span text, const struct custody_rule **out) {
    static struct custody_rule rules[RULE_COUNT_MAX];
    static size_t count = 0;
    struct custody_rule rule = { 0 };
    TRY(parse(text, &rule));
    size_t idx = 0;
    while (idx < count && !span_equal((struct span){ (const uint8_t *)&rules[idx], sizeof(rule) },
                                      (struct span){ (const uint8_t *)&rule, sizeof(rule) })) {
        idx++;
    }
    ENSURE(idx < RULE_COUNT_MAX, TOO_BIG);
    if (idx == count) {
        rules[count++] = rule;
    }
    *out = &rules[idx];
    return OK;
}

bool ctl_parse_strict(const char *text, void *field) {
    struct ctl_strict *strict = field;
    const bool is_first = !strict->is_given;
    strict->is_given = true;
    return is_first && (text_is(text_setting(text), "off") ||
                        ctl_rule_read(text_setting(text), &strict->rule).err == E_OK);
}

const char *ctl_rule_text(const struct custody_rule *rule, char text[static CTL_RULE_TEXT_BYTES]) {
    char pin[3 + 2 * GENERATION_HASH_BYTES] = NO_PIN;
    if (!span_is_zero(span_of_hash(rule->pin))) {
        (void)ctl_hex_text(span_of_hash(rule->pin), pin);
    }
    (void)snprintf(text, CTL_RULE_TEXT_BYTES, "%s,%" PRIu32, pin, rule->review.last_entry);
    for (uint32_t i = 0; i < rule->review.detached_count; i++) {
        char *end = text + strlen(text);
        *end = ',';
        (void)ctl_hex_text(span_of_hash(rule->review.detached[i]), end + 1);
    }
    return text;
}

bool ctl_rule_detach(struct custody_rule *rule, const uint8_t *hash) {
    struct rotation_review *review = &rule->review;
    for (uint32_t i = 0; i < review->detached_count; i++) {
        if (generation_hash_equal(review->detached[i], hash)) {
            return true;
        }
    }
    if (review->detached_count == ROTATION_DETACHED_COUNT_MAX) {
        return false;
    }
    memcpy(review->detached[review->detached_count++], hash, GENERATION_HASH_BYTES);
    return true;
}

/* ---- Nodes ---- */

bool ctl_rule_of_view(const Novakms__V1__GetRotationResponse *view, struct custody_rule *out) {
    const Novakms__V1__StrictLine *strict = view == NULL ? NULL : view->strict;
    *out = (struct custody_rule){ 0 };
    if (strict == NULL || strict->reviewed_entry > GENERATION_MAX) {
        return false;
    }
    out->review.last_entry = strict->reviewed_entry;
    bool is_valid = strict->pin.len == 0;
    if (strict->pin.len == GENERATION_HASH_BYTES) {
        memcpy(out->pin, strict->pin.data, GENERATION_HASH_BYTES);
        is_valid = true;
    }
    for (size_t i = 0; is_valid && i < strict->n_detached; i++) {
        is_valid = strict->detached[i].len == GENERATION_HASH_BYTES &&
                   ctl_rule_detach(out, strict->detached[i].data);
    }
    return is_valid;
}

RC ctl_rule_check(const struct custody_rule *rule, const struct generation_list *chain,
                  const Novakms__V1__GetRotationResponse *view, struct status *why) {
    if (view == NULL || view->master_secret_hash.len != GENERATION_HASH_BYTES) {
        return FAIL(why, UNAVAILABLE,
                    "cannot be checked, because a serving node has not reported its generations");
    }
    const struct custody_line line = custody_trace(rule, chain, view->master_secret_hash.data);
    if (!line.traced.has_pin || line.traced.pin > view->newest_generation) {
        return FAIL(why, DENIED, "pins a generation that the nodes do not use");
    }
    if (rule->review.last_entry > chain->count) {
        return FAIL(why, DENIED, "has reviewed %" PRIu32 " entries, but the chain has %zu",
                    rule->review.last_entry, chain->count);
    }
    for (size_t i = 0; i < view->n_held; i++) {
        const Novakms__V1__GenerationEntry *entry = view->held[i]->entry;
        if (view->held[i]->is_used && custody_role(&line, entry->hash.data) == ROTATION_OFF_LINE) {
            return FAIL(why, DENIED, "would lose generation %" PRIu32 ", which the nodes use",
                        entry->generation);
        }
    }
    /* Until the custodians void the entry, it may be real, and this node may only lag. */
    const bool may_lag = view->strict != NULL && view->strict->blocking_entry != 0 &&
                         view->strict->last_voided_entry == 0;
    if (line.traced.last > view->newest_generation && !may_lag) {
        return FAIL(why, DENIED, "would wait for entry %" PRIu32 ", which the nodes do not use",
                    line.traced.last);
    }
    return OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Queries over a survey (survey.h). */
#include "novakmsctl/commands/doctor/survey.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

/* For the file of a node that still accepts writes. */
#define SAVED_AGE_S_MAX 3600u

void ctl_set_add(struct ctl_set *set, size_t idx) {
    set->count += set->has[idx] ? 0 : 1;
    set->has[idx] = true;
}

struct ctl_set ctl_set_without(struct ctl_set set, struct ctl_set other) {
    struct ctl_set rest = { 0 };
    for (size_t i = 0; i < CTL_INSTANCE_COUNT_MAX; i++) {
        if (set.has[i] && !other.has[i]) {
            ctl_set_add(&rest, i);
        }
    }
    return rest;
}

size_t ctl_set_first(const struct ctl_set *set) {
    size_t idx = 0;
    ASSERT(set->count > 0);
    while (!set->has[idx]) {
        idx++;
    }
    return idx;
}

bool ctl_instance_is(const struct ctl_instance *instance, unsigned all, unsigned none) {
    return (instance->traits & (all | none)) == all;
}

bool ctl_instance_is_disowned(const struct ctl_instance *instance) {
    return ctl_instance_is(instance, IS_OPAQUE | IS_TRUSTED, 0) &&
           instance->verdicts[TOPIC_ATTESTATION_FAILED] != CTL_PASSES;
}

bool ctl_save_is_recent(const struct ctl_survey *s, const struct ctl_instance *instance,
                        uint64_t saved_unix_s, uint64_t since_unix_s) {
    return saved_unix_s >= since_unix_s && (!ctl_instance_is(instance, IS_WORKING, 0) ||
                                            saved_unix_s + SAVED_AGE_S_MAX >= s->now_unix_s);
}

struct ctl_set ctl_select(const struct ctl_survey *s, unsigned all, unsigned none) {
    struct ctl_set set = { 0 };
    for (size_t i = 0; i < s->count; i++) {
        if (ctl_instance_is(&s->at[i], all, none)) {
            ctl_set_add(&set, i);
        }
    }
    return set;
}

struct ctl_set ctl_exited(const struct ctl_survey *s) {
    return ctl_set_without(ctl_select(s, 0, IS_RUNNING), ctl_select(s, 0, IS_GONE | IS_LEAVING));
}

struct ctl_set ctl_failing(const struct ctl_survey *s, enum ctl_topic topic) {
    struct ctl_set set = { 0 };
    for (size_t i = 0; i < s->count; i++) {
        if (s->at[i].verdicts[topic] == CTL_FAILS) {
            ctl_set_add(&set, i);
        }
    }
    return set;
}

struct ctl_set ctl_of_version(const struct ctl_survey *s, uint64_t version_id, unsigned all) {
    struct ctl_set set = { 0 };
    for (size_t i = 0; i < s->count; i++) {
        if (s->at[i].version_id == version_id && ctl_instance_is(&s->at[i], all, 0)) {
            ctl_set_add(&set, i);
        }
    }
    return set;
}

uint64_t ctl_main_version(const struct ctl_survey *s, unsigned all, unsigned none) {
    const struct ctl_set chosen = ctl_select(s, all, none);
    uint64_t best = 0;
    unsigned most = 1;
    for (uint64_t id = 1; id <= s->version_count; id++) {
        const unsigned count =
            chosen.count - ctl_set_without(chosen, ctl_of_version(s, id, 0)).count;
        if (count >= most) {
            best = id;
            most = count;
        }
    }
    return best;
}

struct ctl_set ctl_side_of(const struct ctl_survey *s, size_t idx) {
    struct ctl_set side = { 0 };
    size_t queue[CTL_INSTANCE_COUNT_MAX] = { idx };
    ctl_set_add(&side, idx);
    for (size_t next = 0; next < side.count; next++) {
        const size_t from = queue[next];
        for (size_t i = 0; i < s->count; i++) {
            if (!side.has[i] && ctl_instance_is(&s->at[i], IS_WORKING, 0) &&
                (s->at[from].reaches.has[i] || s->at[i].reaches.has[from])) {
                queue[side.count] = i;
                ctl_set_add(&side, i);
            }
        }
    }
    return side;
}

enum ctl_lines ctl_lines_across(const struct ctl_survey *s, const struct ctl_set *set) {
    const struct ctl_set holders = ctl_select(s, IS_RUNNING | HAS_SECRET, 0);
    enum ctl_lines worst = CTL_LINES_SAME;
    for (size_t i = 0; i < s->count; i++) {
        for (size_t k = 0; holders.has[i] && k < s->count; k++) {
            const bool has_same_root = strcmp(s->at[i].secret_hash, s->at[k].secret_hash) == 0;
            const enum ctl_lines pair =
                has_same_root ? (enum ctl_lines)s->at[i].lines[k] : CTL_LINES_FORKED;
            worst = holders.has[k] && set->has[i] != set->has[k] && pair > worst ? pair : worst;
        }
    }
    return worst;
}

bool ctl_may_have_forked(const struct ctl_survey *s, const struct ctl_set *set) {
    const bool is_strict = ctl_select(s, IS_RUNNING | HAS_SECRET, IS_STRICT).count == 0;
    return ctl_lines_across(s, set) > (is_strict ? CTL_LINES_UNEVEN : CTL_LINES_SAME);
}

unsigned ctl_wanted_count(const struct ctl_survey *s) {
    return s->node_count != 0 ? s->node_count : CTL_NODE_COUNT_DEFAULT;
}

size_t ctl_find_wallet(const struct ctl_survey *s, struct span wallet) {
    size_t idx = 0;
    while (idx < s->count && !span_equal(wallet_span(&s->at[idx].wallet), wallet)) {
        idx++;
    }
    return idx;
}

bool ctl_candidate_is_verified(const struct ctl_candidate *c) {
    return c->state == CTL_CANDIDATE_VERIFIED || c->state == CTL_CANDIDATE_LISTED;
}

void ctl_candidate_refuse(struct ctl_candidate *c, const char *reason) {
    c->state = CTL_CANDIDATE_REFUSED;
    text_copy(reason, c->reason, sizeof(c->reason));
}

bool ctl_url_read(struct span text, char out[static URL_TARGET_BYTES]) {
    char url[URL_TARGET_BYTES];
    const char *scheme = text_find(text, "://").len > 0 ? "" : "https://";
    const int len = text.len > URL_BYTES_MAX ? 0 : (int)text.len;
    (void)snprintf(url, sizeof(url), "%s%.*s", scheme, len, (const char *)text.ptr);
    const bool is_valid = len > 0 && url_target(url, out).err == E_OK &&
                          strlen(out) <= URL_BYTES_MAX &&
                          out[strspn(out, CTL_URL_CHARACTERS)] == '\0';
    if (!is_valid) {
        out[0] = '\0';
    }
    return is_valid;
}

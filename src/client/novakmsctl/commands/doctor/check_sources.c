/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the nodes' chain sources (checks.h). Each node has its own list and its own route to each source, so
 * each is judged alone. */
#include <string.h>

#include "novakmsctl/commands/doctor/checks.h"

#define REPEAT                                                                                  \
    "A node reports a fault for three times REGISTRY_REFRESH_SECONDS after its end, so repeat " \
    "this command in a minute. "
#define REPLACE                                                                              \
    REPEAT                                                                                   \
    "If the fault stays, fix the cause that the list of instances shows, or replace the "    \
    "source: run `novakmsctl cluster init FILE --chain-sources A,B,C` where you build, and " \
    "upgrade."
#define RECONNECT                                                                           \
    REPEAT "If the fault stays, fix the network or egress of these nodes' hosts: the same " \
           "sources work for another node."
#define REVIVE                                                                                \
    "Fix the cause that the list of instances shows now. During a halt, nodes leave service " \
    "three minutes after any source fails, and return as soon as all sources work."

static bool is_ok(const struct ctl_source *source) {
    return strcmp(source->state, "ok") == 0;
}

/* A state of a later release counts as bad. */
static bool is_bad(const struct ctl_source *source) {
    return !is_ok(source) && strcmp(source->state, "unknown") != 0;
}

static size_t count_sources(const struct ctl_instance *node,
                            bool (*holds)(const struct ctl_source *source)) {
    size_t count = 0;
    for (size_t i = 0; i < node->source_count; i++) {
        count += holds(&node->sources[i]) ? 1 : 0;
    }
    return count;
}

static bool works_anywhere(const struct ctl_survey *s, const char *host) {
    for (size_t i = 0; i < s->count; i++) {
        for (size_t k = 0; k < s->at[i].source_count; k++) {
            if (is_ok(&s->at[i].sources[k]) && strcmp(s->at[i].sources[k].host, host) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* Other sources do not help a node that reaches none of its own, while those work elsewhere. */
static const char *remedy_of(const struct ctl_survey *s, const struct ctl_set *set) {
    for (size_t i = 0; i < s->count; i++) {
        for (size_t k = 0; set->has[i] && k < s->at[i].source_count; k++) {
            const struct ctl_source *source = &s->at[i].sources[k];
            if (strcmp(source->state, "failing") != 0 || !works_anywhere(s, source->host)) {
                return REPLACE;
            }
        }
    }
    return RECONNECT;
}

bool ctl_check_spare_source(const struct ctl_survey *s, struct ctl_report *r,
                            const struct ctl_set *among) {
    struct ctl_set set = { 0 };
    for (size_t i = 0; i < s->count; i++) {
        const struct ctl_instance *node = &s->at[i];
        if (among->has[i] && node->source_count > 0 &&
            count_sources(node, is_ok) <= node->source_count / 2 + 1) {
            ctl_set_add(&set, i);
        }
    }
    if (set.count == 0 || s->ignores[TOPIC_NO_SPARE_SOURCE]) {
        return false;
    }
    const struct ctl_instance *first = &s->at[ctl_set_first(&set)];
    struct ctl_item *item = ctl_report_add(r, TOPIC_NO_SPARE_SOURCE, &set,
                                           "These nodes cannot lose another chain source. On the "
                                           "first, %zu of %zu work, and a read needs %zu.",
                                           count_sources(first, is_ok), first->source_count,
                                           first->source_count / 2 + 1);
    ctl_item_advise(item,
                    "Take a backup, and restart no node. %s To finish an upgrade to these nodes "
                    "regardless, add --ignore no-spare-source.",
                    remedy_of(s, &set));
    ctl_item_backup(item);
    return true;
}

/* Appends each bad source's host once. */
static void name_bad_sources(const struct ctl_instance *node, char hosts[static CTL_LINE_BYTES]) {
    for (size_t i = 0; i < node->source_count; i++) {
        char entry[sizeof(node->sources[i].host) + 2] = "";
        ctl_append(entry, sizeof(entry), " %s,", node->sources[i].host);
        if (is_bad(&node->sources[i]) && strstr(hosts, entry) == NULL) {
            ctl_append(hosts, CTL_LINE_BYTES, "%s", entry);
        }
    }
}

/* A node with a failed source cannot recognize a halt, and only reports a stale view. */
static bool is_halted(const struct ctl_survey *s) {
    return ctl_failing(s, TOPIC_CHAIN_HALTED).count > 0 ||
           (s->is_head_old && ctl_failing(s, TOPIC_CHAIN_STALE).count > 0);
}

void ctl_check_sources(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set holders = ctl_select(s, HAS_SECRET, 0);
    struct ctl_set set = { 0 };
    char hosts[CTL_LINE_BYTES] = "";
    if (!is_halted(s)) { /* A halt needs every source, and allows no upgrade. */
        (void)ctl_check_spare_source(s, r, &holders);
    }
    for (size_t i = 0; i < s->count; i++) {
        if (count_sources(&s->at[i], is_bad) > 0) {
            ctl_set_add(&set, i);
            name_bad_sources(&s->at[i], hosts);
        }
    }
    if (set.count > 0) {
        ctl_item_advise(ctl_report_add(r, TOPIC_SOURCE_FAILED, &set,
                                       "These chain sources fail, lag or disagree:%.*s.",
                                       (int)strlen(hosts) - 1, hosts),
                        "%s", is_halted(s) ? REVIVE : remedy_of(s, &set));
    }
}

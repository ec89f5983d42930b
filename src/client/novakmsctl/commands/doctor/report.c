/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the items of a report (report.h), and holds the table of topics. */
#include "novakmsctl/commands/doctor/report.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "novakmsctl/commands/doctor/wording.h"

#define BACKUP_KEY "--identity backup.key --permission permission"

#define ROW(name, id, level, page, consequence) \
    { id, CTL_##level, "docs/operators/" page ".md", consequence },
const struct ctl_topic_row ctl_topics[TOPIC_COUNT] = { CTL_TOPIC_MAP(ROW) };

enum ctl_topic ctl_topic_named(struct span id) {
    unsigned topic = 0;
    while (topic < TOPIC_COUNT && !text_is(id, ctl_topics[topic].id)) {
        topic++;
    }
    return (enum ctl_topic)topic;
}

__attribute__((format(printf, 3, 0))) static void append(char *text, size_t text_bytes,
                                                         const char *format, va_list args) {
    const size_t len = strlen(text);
    (void)vsnprintf(text + len, text_bytes - len, format, args);
}

void ctl_append(char *text, size_t text_bytes, const char *format, ...) {
    va_list args;
    va_start(args, format);
    append(text, text_bytes, format, args);
    va_end(args);
}

struct ctl_item *ctl_report_add(struct ctl_report *r, enum ctl_topic topic,
                                const struct ctl_set *instances, const char *format, ...) {
    ASSERT(r->count < TOPIC_COUNT);
    struct ctl_item *item = &r->at[r->count++];
    memset(item, 0, sizeof(*item));
    item->topic = topic;
    item->level = ctl_topics[topic].level;
    item->page = ctl_topics[topic].page;
    if (instances != NULL) {
        item->instances = *instances;
    }
    va_list args;
    va_start(args, format);
    append(item->detail, sizeof(item->detail), format, args);
    va_end(args);
    return item;
}

void ctl_item_advise(struct ctl_item *item, const char *format, ...) {
    if (item->action[0] != '\0') {
        ctl_append(item->action, sizeof(item->action), " ");
    }
    va_list args;
    va_start(args, format);
    append(item->action, sizeof(item->action), format, args);
    va_end(args);
}

void ctl_item_command(struct ctl_item *item, enum ctl_actor actor, const char *format, ...) {
    ASSERT(item->line_count < CTL_LINE_COUNT_MAX);
    struct ctl_line *line = &item->lines[item->line_count++];
    line->actor = actor;
    va_list args;
    va_start(args, format);
    append(line->words, sizeof(line->words), format, args);
    va_end(args);
}

struct ctl_line *ctl_item_mark_decision(struct ctl_item *item) {
    ASSERT(item->line_count > 0);
    struct ctl_line *line = &item->lines[item->line_count - 1];
    line->needs_decision = true;
    return line;
}

void ctl_item_accept_code(struct ctl_item *item, const struct ctl_survey *s, const char *command,
                          const char *options) {
    ctl_item_advise(item,
                    "Each custodian reviews the code, and sets $MEASUREMENT to the value that %s.",
                    ctl_phrase(s, PHRASE_VERIFICATION));
    const bool is_strict = ctl_select(s, IS_STRICT, 0).count > 0;
    if (is_strict) {
        ctl_item_advise(item, "$STRICT is the rule that the same verification prints.");
    }
    ctl_item_command(item, CTL_BY_CUSTODIAN, "%s \"$MEASUREMENT\"%s%s", command,
                     is_strict ? " --strict-rule \"$STRICT\"" : "", options);
    (void)ctl_item_mark_decision(item);
}

void ctl_item_again(struct ctl_item *item, const struct ctl_survey *s, const char *option,
                    const struct ctl_set *set) {
    enum { ID_BYTES = 22 };
    ctl_item_command(item, CTL_BY_OPERATOR, "--%s", option);
    struct ctl_line *line = ctl_item_mark_decision(item);
    line->kind = CTL_LINE_AGAIN;
    /* A truncated id would name another instance. The next run asks about those that do not fit. */
    for (size_t i = 0; i < s->count && strlen(line->words) + ID_BYTES < sizeof(line->words); i++) {
        if (set->has[i]) {
            ctl_append(line->words, sizeof(line->words), "%s%" PRIu64,
                       i == ctl_set_first(set) ? " " : ",", s->at[i].id);
        }
    }
    item->needs_decision = true;
}

void ctl_item_save(struct ctl_item *item, const struct ctl_survey *s, const struct ctl_set *set) {
    /* One line stays free for the command that continues the procedure. */
    for (size_t i = 0; i < s->count && item->line_count + 1 < CTL_LINE_COUNT_MAX; i++) {
        const struct ctl_instance *node = &s->at[i];
        char wallet[WALLET_TEXT_BYTES];
        if (set->has[i]) {
            ctl_item_command(item, CTL_BY_OPERATOR,
                             "backup node-%" PRIu64
                             " --unproven --server '%s' --server-wallet %s " BACKUP_KEY,
                             node->id, node->url, wallet_format(&node->wallet, wallet));
            item->lines[item->line_count - 1].kind = CTL_LINE_NODE;
        }
    }
}

void ctl_item_shut_down(struct ctl_item *item, const struct ctl_survey *s,
                        const struct ctl_set *set) {
    const bool is_manual = s->registry.is_app_registry && !s->has_stop_program;
    for (size_t i = 0; is_manual && i < s->count && item->line_count < CTL_LINE_COUNT_MAX; i++) {
        /* Another enclave may have taken the URL of a silent instance. */
        if (set->has[i] && ctl_instance_is(&s->at[i], IS_RUNNING, 0) && s->at[i].url[0] != '\0') {
            ctl_item_command(item, CTL_BY_OPERATOR, "tools/host/enclaves stop '%s'", s->at[i].url);
            ctl_item_mark_decision(item)->kind = CTL_LINE_HOST;
        }
    }
}

void ctl_item_backup(struct ctl_item *item) {
    ctl_item_command(item, CTL_BY_OPERATOR, "backup kms.backup " BACKUP_KEY);
}

void ctl_item_sync(struct ctl_item *item) {
    ctl_item_command(item, CTL_BY_CUSTODIAN, "custodian sync");
}

void ctl_item_sync_wait(struct ctl_item *item) {
    ctl_item_command(item, CTL_BY_CUSTODIAN, "custodian sync --wait");
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Suggests commands by edit distance, and by the last word of their names. */
#include "novakmsctl/common/suggest.h"

#include <stdio.h>
#include <string.h>

#define NAME_BYTES 32

static char message[256];

static size_t least(size_t a, size_t b) {
    return a < b ? a : b;
}

static void add(const char *text) {
    const size_t len = strlen(message);
    const size_t added = least(strlen(text), sizeof(message) - 1 - len);
    memcpy(message + len, text, added);
    message[len + added] = '\0';
}

static void add_candidate(const struct ctl_command *c) {
    add(message[0] == '\0' ? " Did you mean \"" : "\" or \"");
    add(c->name);
}

static const char *finish_question(void) {
    add(message[0] == '\0' ? "" : "\"?");
    return message;
}

/* Counts the insertions, deletions, replacements and swaps of neighbors that turn a into b. Long texts are
 * truncated. */
static size_t distance(const char *a, const char *b) {
    const size_t a_len = least(strlen(a), NAME_BYTES - 1);
    const size_t b_len = least(strlen(b), NAME_BYTES - 1);
    size_t d[NAME_BYTES][NAME_BYTES] = { { 0 } };
    for (size_t i = 0; i < NAME_BYTES; i++) {
        d[i][0] = i;
        d[0][i] = i;
    }
    for (size_t i = 0; i < a_len; i++) {
        for (size_t j = 0; j < b_len; j++) {
            const bool is_swap = i > 0 && j > 0 && a[i] == b[j - 1] && a[i - 1] == b[j];
            const size_t cost =
                least(least(d[i][j + 1], d[i + 1][j]) + 1, d[i][j] + (a[i] == b[j] ? 0u : 1u));
            d[i + 1][j + 1] = is_swap ? least(cost, d[i - 1][j - 1] + 1) : cost;
        }
    }
    return d[a_len][b_len];
}

static const char *last_word(const char *name) {
    const char *space = strrchr(name, ' ');
    return space == NULL ? name : space + 1;
}

/* A missing word is as likely as one typing error. */
static size_t score(const char *typed, const char *name) {
    char first[NAME_BYTES] = "";
    memcpy(first, name, least(strcspn(name, " "), sizeof(first) - 1));
    return least(least(distance(typed, name), distance(typed, first)),
                 distance(typed, last_word(name)) + 1);
}

const char *ctl_suggest_for_name(const char *typed) {
    size_t best = strlen(last_word(typed)) <= 4 ? 1 : 2;
    message[0] = '\0';
    for (size_t i = 0; i < ctl_command_count(); i++) {
        const struct ctl_command *c = ctl_command_at(i);
        /* "key sign" means sign, but "key delete" does not mean the deletion of a value. */
        const bool has_extra_word = c->is_about_named_key && strcmp(last_word(typed), c->name) == 0;
        const size_t own = has_extra_word ? 1 : score(typed, c->name);
        if (own < best) {
            best = own;
            message[0] = '\0';
        }
        if (own == best) {
            add_candidate(c);
        }
    }
    return finish_question();
}

const char *ctl_suggest_for_operand(const struct ctl_command *command, const char *operand) {
    char swapped[2 * NAME_BYTES]; /* "list keys" means "key list". */
    (void)snprintf(swapped, sizeof(swapped), "%.30s %.30s", operand, command->name);
    message[0] = '\0';
    for (size_t i = 0; command->operand_max == 0 && i < ctl_command_count(); i++) {
        const struct ctl_command *c = ctl_command_at(i);
        if (c != command && strcmp(last_word(c->name), command->name) == 0 &&
            (c->operand_max > 0 || distance(swapped, c->name) <= 1)) {
            add_candidate(c);
        }
    }
    return finish_question();
}

const char *ctl_suggest_verbs(const struct ctl_group *group) {
    const char *pending = "";
    message[0] = '\0';
    for (size_t i = 0; i < group->command_count; i++) {
        if (strchr(group->commands[i].name, ' ') != NULL) {
            add(message[0] == '\0' ? "" : ", ");
            add(pending);
            pending = last_word(group->commands[i].name);
        }
    }
    for (size_t i = 0; ctl_groups[i] != NULL; i++) {
        const char *start = ctl_groups[i]->start;
        const size_t len = strlen(group->start);
        if (ctl_groups[i] != group && start != NULL && strncmp(start, group->start, len) == 0) {
            add(", ");
            add(pending);
            pending = start + len;
        }
    }
    add(message[0] == '\0' ? "" : " or ");
    add(pending);
    const size_t end = strlen(message);
    if (end > 0 && message[end - 1] == ' ') { /* From the start of a nested group. */
        message[end - 1] = '\0';
    }
    return message;
}

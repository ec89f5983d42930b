/* SPDX-License-Identifier: Apache-2.0 */
/* Looks up commands and options in the groups' tables. */
#include "novakmsctl/common/command.h"

#include <string.h>

#include "novakmsctl/common/shared_options.h"

size_t ctl_command_count(void) {
    size_t count = 0;
    for (size_t i = 0; ctl_groups[i] != NULL; i++) {
        count += ctl_groups[i]->command_count;
    }
    return count;
}

const struct ctl_command *ctl_command_at(size_t idx) {
    size_t i = 0;
    while (idx >= ctl_groups[i]->command_count) {
        idx -= ctl_groups[i]->command_count;
        i++;
        ASSERT(ctl_groups[i] != NULL);
    }
    return &ctl_groups[i]->commands[idx];
}

static struct cli_option all[CLI_OPTION_COUNT_MAX];
static size_t all_count;

static void add_options(const struct cli_option *options, size_t count) {
    ASSERT(count <= CLI_OPTION_COUNT_MAX - all_count);
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < all_count; j++) {
            ASSERT(strcmp(all[j].name, options[i].name) != 0);
        }
        all[all_count++] = options[i];
    }
}

const struct cli_option *ctl_all_options(size_t *count) {
    if (all_count == 0) {
        add_options(ctl_shared_options, ctl_shared_option_count);
        for (size_t i = 0; ctl_groups[i] != NULL; i++) {
            add_options(ctl_groups[i]->options, ctl_groups[i]->option_count);
        }
    }
    *count = all_count;
    return all;
}

const struct cli_option *ctl_option_named(const char *name) {
    size_t count = 0;
    const struct cli_option *options = ctl_all_options(&count);
    size_t i = 0;
    while (strcmp(options[i].name, name) != 0) {
        i++;
        ASSERT(i < count);
    }
    return &options[i];
}

const struct ctl_option_use *ctl_command_use(const struct ctl_command *c, const char *name) {
    for (size_t i = 0; c->options != NULL && c->options[i].name != NULL; i++) {
        if (strcmp(c->options[i].name, name) == 0) {
            return &c->options[i];
        }
    }
    return NULL;
}

bool ctl_command_accepts(const struct ctl_command *c, const struct cli_option *option) {
    return (option->commands & (c->option_sets | CTL_OUTPUT_OPTIONS)) != 0 ||
           ctl_command_use(c, option->name) != NULL;
}

bool ctl_always(const struct ctl_options *o) {
    (void)o;
    return true;
}

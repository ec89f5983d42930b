/* SPDX-License-Identifier: Apache-2.0 */
/* Prints --help as text, or as the JSON that tools/internal/gen-ctl reads. */
#include "novakmsctl/common/help.h"

#include <stdio.h>
#include <string.h>

#include "novakmsctl/common/output.h"
#include "novakmsctl/common/shared_options.h"

#define COLUMN_COUNT 100
#define COMMAND_INDENT 20
#define OPTION_INDENT 32

static const struct {
    unsigned bit;
    const char *name;
    const char *heading;
} roles[] = {
    { CTL_ROLE_APPLICATION, "application", "an application" },
    { CTL_ROLE_OWNER, "owner", "an application's owner" },
    { CTL_ROLE_OPERATOR, "operator", "an operator" },
    { CTL_ROLE_CUSTODIAN, "custodian", "a custodian" },
};
#define ROLE_COUNT (sizeof(roles) / sizeof(roles[0]))

/* What the help of the whole program lists as options. */
static const struct ctl_command typical = { .option_sets = CTL_CALLER_OPTIONS };

/* Continues a line at `column` with the words of text, wrapped at `indent`. Returns the new column. */
static int print_words(int column, int indent, const char *text) {
    while (*text != '\0') {
        const int len = (int)strcspn(text, " ");
        if (column + 1 + len > COLUMN_COUNT) {
            printf("\n");
            column = 0;
        }
        const int gap = column <= indent ? indent - column : 1;
        printf("%*s%.*s", gap, "", len, text);
        column += gap + len;
        text += len;
        text += strspn(text, " ");
    }
    return column;
}

static void print_paragraph(const char *text) {
    printf("\n");
    (void)print_words(0, 0, text);
    printf("\n");
}

/* Finishes a row whose first cell ends at `column`. env may be NULL. */
static void finish_row(int column, int indent, const char *text, const char *env) {
    if (column + 2 > indent) {
        printf("\n");
        column = 0;
    }
    column = print_words(column, indent, text);
    if (env != NULL) {
        char word[64];
        (void)snprintf(word, sizeof(word), "[%s]", env);
        (void)print_words(column, indent, word);
    }
    printf("\n");
}

/* Returns the option with the command's own wording. */
static struct cli_option as_used(const struct ctl_command *c, const struct ctl_option_use *use) {
    struct cli_option o = *ctl_option_named(use->name);
    if (use->help != NULL) {
        o.help = use->help;
    }
    if (use->operand != NULL) {
        o.operand = use->operand;
    }
    if (c->is_custodian && o.commands == CTL_IDENTITY_OPTIONS) {
        o.env = NULL;
    }
    ASSERT(o.help != NULL);
    return o;
}

static bool is_common(const struct ctl_command *c, const struct cli_option *o) {
    return ctl_command_accepts(c, o) && ctl_command_use(c, o->name) == NULL;
}

static void print_option(const struct cli_option *o) {
    int column = printf("  --%s", o->name);
    if (o->operand != NULL) {
        column += printf(" %s", o->operand);
    }
    finish_row(column, OPTION_INDENT, o->help, o->env);
}

static void print_options(const struct ctl_command *c) {
    for (size_t i = 0; c->options != NULL && c->options[i].name != NULL; i++) {
        const struct cli_option o = as_used(c, &c->options[i]);
        printf("%s", i == 0 ? "\noptions:\n" : "");
        print_option(&o);
    }
    printf("\ncommon options [environment]:\n");
    for (size_t i = 0; i < ctl_shared_option_count; i++) {
        if (is_common(c, &ctl_shared_options[i])) {
            print_option(&ctl_shared_options[i]);
        }
    }
}

static bool is_in_group(const struct ctl_command *c, const struct ctl_group *group) {
    return group == NULL || strncmp(c->name, group->start, strlen(group->start)) == 0;
}

static void print_commands(const struct ctl_group *group, unsigned role_mask) {
    for (size_t i = 0; i < ctl_command_count(); i++) {
        const struct ctl_command *c = ctl_command_at(i);
        if ((c->roles & role_mask) != 0 && is_in_group(c, group)) {
            finish_row(printf("  %s", c->name), COMMAND_INDENT, c->help, NULL);
        }
    }
}

static void print_program_help(void) {
    printf("novakmsctl: keys and data of an application, kept by a Nova KMS cluster.\n\n"
           "usage: novakmsctl [OPTION]... COMMAND [OPERAND]...\n");
    for (size_t i = 0; i < ROLE_COUNT; i++) {
        printf("\ncommands for %s:\n", roles[i].heading);
        print_commands(NULL, roles[i].bit);
    }
    print_options(&typical);
    finish_row(printf("  --help"), OPTION_INDENT,
               "Show this help, or a command's operands, options and example.", NULL);
    finish_row(printf("  --version"), OPTION_INDENT, "Show the program's version.", NULL);
    print_paragraph("exit status: 0 done, 2 usage, 3 not found, 4 permission, 5 unavailable, 1 "
                    "other; with --if-version, and when a named key or a secret is changed, also 6 "
                    "condition failed, 7 outcome unknown.");
    printf("Times have a unit: ms, s, m, h, d. \"--\" ends the options.\n");
}

static void print_command_help(const struct ctl_command *c) {
    printf("usage: novakmsctl %s [OPTION]...%s%s\n", c->name, c->operands[0] == '\0' ? "" : " ",
           c->operands);
    print_paragraph(c->help);
    if (c->details != NULL) {
        print_paragraph(c->details);
    }
    printf("\nexample:\n  novakmsctl %s\n", c->example);
    print_options(c);
}

/* Takes ownership of both. Returns the list, or NULL if memory has run out. */
static json_t *append(json_t *list, json_t *item) {
    if (json_array_append_new(list, item) != 0) {
        json_decref(list);
        return NULL;
    }
    return list;
}

/* use is NULL for a common option. */
static json_t *option_json(const struct cli_option *o, const struct ctl_option_use *use) {
    return json_pack("{s:s,s:s?,s:s?,s:s,s:b,s:s*}", "name", o->name, "operand", o->operand,
                     "environment", o->env, "help", o->help, "is_common", use == NULL, "choices",
                     use == NULL ? NULL : use->choices);
}

static json_t *command_json(const struct ctl_command *c) {
    json_t *options = json_array();
    for (size_t i = 0; c->options != NULL && c->options[i].name != NULL; i++) {
        const struct cli_option o = as_used(c, &c->options[i]);
        options = append(options, option_json(&o, &c->options[i]));
    }
    for (size_t i = 0; i < ctl_shared_option_count; i++) {
        if (is_common(c, &ctl_shared_options[i])) {
            options = append(options, option_json(&ctl_shared_options[i], NULL));
        }
    }
    json_t *names = json_array();
    for (size_t i = 0; i < ROLE_COUNT; i++) {
        if ((c->roles & roles[i].bit) != 0) {
            names = append(names, json_string(roles[i].name));
        }
    }
    return json_pack("{s:s,s:s,s:s,s:o,s:o,s:s+}", "name", c->name, "operands", c->operands, "help",
                     c->help, "options", options, "roles", names, "example", "novakmsctl ",
                     c->example);
}

enum ctl_exit ctl_help(const struct ctl_command *command, const struct ctl_group *group,
                       bool as_json) {
    if (as_json) {
        json_t *list = json_array();
        for (size_t i = 0; i < ctl_command_count(); i++) {
            const struct ctl_command *c = ctl_command_at(i);
            if (command == NULL ? is_in_group(c, group) : c == command) {
                list = append(list, command_json(c));
            }
        }
        return ctl_json_print(json_pack("{s:o}", "commands", list));
    }
    if (command != NULL) {
        print_command_help(command);
    } else if (group != NULL) {
        printf("usage: novakmsctl %sCOMMAND [OPTION]... [OPERAND]\n", group->start);
        print_paragraph(group->help);
        printf("\ncommands:\n");
        print_commands(group, ~0u);
    } else {
        print_program_help();
    }
    return CTL_DONE;
}

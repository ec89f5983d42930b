/* SPDX-License-Identifier: Apache-2.0 */
/* Parses novakmsctl's command line with the tables of tables.h, and prints --help and usage errors. */
#include "novakmsctl/common/options.h"

#include <inttypes.h>
#include <libraries.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "novakmsctl/commands/keys/named_key_options.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/tables.h"

/* Texts of more than this are cut in usage errors. */
#define SHOWN_MAX 60

static void print_options(uint64_t mask, bool shared) {
    const char *heading = shared ? "\noptions of every command [environment]:\n" : "\noptions:\n";
    for (size_t i = 0; i < ctl_option_count; i++) {
        bool is_shared = (ctl_option_rows[i].commands & REMOTE) == REMOTE;
        if ((ctl_option_rows[i].commands & mask) != 0 && is_shared == shared) {
            printf("%s", heading);
            heading = "";
            cli_print_option(&ctl_option_rows[i]);
        }
    }
}

/* Prints the commands whose names begin with start. */
static void print_commands(const char *start) {
    printf("commands:\n");
    for (size_t i = 0; i < CTL_COMMAND_COUNT; i++) {
        char left[48];
        (void)snprintf(left, sizeof(left), "%s %s", ctl_commands[i].name, ctl_commands[i].operands);
        if (strncmp(left, start, strlen(start)) == 0) {
            printf("  %-36s %s\n", left, ctl_commands[i].help);
        }
    }
}

static void print_group_help(const struct ctl_group *group) {
    printf("usage: novakmsctl %sCOMMAND [OPTION]... [OPERAND]\n\n%s\n\n", group->start,
           group->help);
    print_commands(group->start);
}

static void print_help(void) {
    printf("novakmsctl: keys and data of an application, kept by a Nova KMS cluster.\n\n"
           "usage: novakmsctl [OPTION]... COMMAND [OPERAND]...\n\n");
    print_commands("");
    print_options(EVERY, true);
    printf("  %-36s %s\n  %-36s %s\n", "--help", "Show this help, or a command's help.",
           "--version", "The version.");
    printf("\nexit status: 0 done, 2 usage, 3 not found, 4 permission, 5 unavailable, 1 other;\n"
           "with --if-version, and when a named key or a secret is changed, also 6 condition "
           "failed, 7 outcome "
           "unknown.\n"
           "Times have a unit: ms, s, m, h, d. \"--\" ends the options.\n");
}

static void print_command_help(enum ctl_command command) {
    const struct ctl_command_row *c = &ctl_commands[command];
    printf("usage: novakmsctl %s [OPTION]...%s%s\n\n%s\n", c->name,
           c->operands[0] == '\0' ? "" : " ", c->operands, c->help);
    if ((BIT_OF(command) & (BIT(SIGN) | BIT(PUBLIC_KEY) | BIT(DECRYPT) | BIT(REWRAP))) != 0) {
        printf("After a loss of data, NAME@GENERATION selects the key that a version had in that\n"
               "generation of the master secret.\n");
    }
    print_options(BIT_OF(command), false);
    if ((BIT_OF(command) & OFFLINE) == 0) {
        print_options(BIT_OF(command), true);
    }
}

static json_t *command_json(size_t idx) {
    json_t *list = json_array();
    for (size_t i = 0; i < ctl_option_count; i++) {
        const struct cli_option *o = &ctl_option_rows[i];
        if ((o->commands & BIT_OF(idx)) != 0 &&
            json_array_append_new(list, json_pack("{s:s,s:s?,s:s?,s:s}", "name", o->name, "operand",
                                                  o->operand, "environment", o->env, "help",
                                                  o->help)) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return json_pack("{s:s,s:s,s:s,s:o}", "name", ctl_commands[idx].name, "operands",
                     ctl_commands[idx].operands, "help", ctl_commands[idx].help, "options", list);
}

/* --help --json: the command named `start`, or if is_group those whose names begin with it. */
static enum ctl_exit print_json_help(const char *start, bool is_group) {
    const size_t len = strlen(start) + (is_group ? 0 : 1);
    json_auto_t *list = json_array();
    for (size_t i = 0; i < CTL_COMMAND_COUNT; i++) {
        if (strncmp(ctl_commands[i].name, start, len) == 0 &&
            json_array_append_new(list, command_json(i)) != 0) {
            ctl_complain("out of memory.");
            return CTL_OTHER;
        }
    }
    return ctl_json_print(json_pack("{s:O}", "commands", list));
}

const char *ctl_options_set(struct ctl_options *out, const char *name, const char *text) {
    size_t i = 0;
    while (strcmp(ctl_option_rows[i].name, name) != 0) {
        i++;
        ASSERT(i < ctl_option_count);
    }
    return ctl_option_rows[i].parse(text, (char *)out + ctl_option_rows[i].field)
               ? NULL
               : ctl_option_rows[i].allowed;
}

const char *ctl_command_name(enum ctl_command command) {
    return ctl_commands[command].name;
}

/* The state of one walk over argv. */
struct walk {
    struct cli_line line;
    bool options_ended;
    bool help;
    bool wants_json; /* Anywhere on the line. */
    bool has_command;
    const struct ctl_group *group; /* The first of a command's two words, or NULL. */
};

/* Reports an unknown option. After put or secret set it may be a secret value, so it is not echoed. */
static void refuse_option(const struct walk *w, const struct ctl_options *out) {
    const char *text = w->line.argv[w->line.at];
    size_t len = text[1] == '-' ? strcspn(text, "=") : 2;
    if (w->has_command && (out->command == CTL_PUT || out->command == CTL_SECRET_SET)) {
        ctl_complain(
            "argument %d begins with - and is not an option; write -- before a value that does.",
            w->line.at);
        return;
    }
    ctl_complain(
        "%.*s is not an option; --help lists them. Write -- before an operand that starts with -.",
        len > SHOWN_MAX ? SHOWN_MAX : (int)len, text);
}

static bool read_option(struct walk *w, const struct ctl_options *out) {
    struct status why;
    struct rc rc = cli_read_option(&w->line, &why);
    if (rc.err == E_NOT_FOUND) {
        refuse_option(w, out);
    } else if (rc.err != E_OK) {
        ctl_complain("%s", why.text);
    }
    return rc.err == E_OK;
}

/* Reads a command, or the second word of one. */
static bool read_command(struct walk *w, struct ctl_options *out) {
    const char *text = w->line.argv[w->line.at];
    char name[SHOWN_MAX];
    (void)snprintf(name, sizeof(name), "%s%s", w->group == NULL ? "" : w->group->start, text);
    for (int i = 0; i < CTL_COMMAND_COUNT; i++) {
        if (strcmp(name, ctl_commands[i].name) == 0) {
            out->command = (enum ctl_command)i;
            w->has_command = true;
            return true;
        }
    }
    const size_t len = strlen(text);
    for (size_t i = 0; w->group == NULL && i < ctl_group_count; i++) {
        if (strlen(ctl_groups[i].start) == len + 1 &&
            strncmp(text, ctl_groups[i].start, len) == 0) {
            w->group = &ctl_groups[i];
            return true;
        }
    }
    ctl_complain("\"%s\" is not a command; --help lists them.", name);
    return false;
}

static bool read_operand(struct walk *w, struct ctl_options *out) {
    const char *text = w->line.argv[w->line.at];
    if (!w->has_command) {
        return read_command(w, out);
    }
    if (out->operand_count == ctl_commands[out->command].operand_max) {
        ctl_complain("%s takes %s and no more.", ctl_commands[out->command].name,
                     ctl_commands[out->command].operand_max == 0
                         ? "no operand"
                         : ctl_commands[out->command].operands);
        return false;
    }
    out->operands[out->operand_count++] = text;
    return true;
}

static enum ctl_exit print_version(const struct walk *w) {
    if (w->wants_json) {
        return ctl_json_print(json_pack("{s:s}", "version", novakms_version()));
    }
    printf("novakmsctl %s\n%s", novakms_version(), NOVA_LIBRARIES);
    return CTL_DONE;
}

/* Returns true if the --version at line.at names a key's version. Showing the program's version instead
 * would make `key disable` succeed without disabling anything. */
static bool is_key_version(const struct walk *w, const struct ctl_options *out) {
    if (w->has_command) {
        return (BIT_OF(out->command) & (NAMED | BIT(VERIFY_STATEMENT))) != 0;
    }
    uint64_t number = 0;
    return w->line.at + 2 < w->line.argc && cli_parse_u64(w->line.argv[w->line.at + 1], &number);
}

/* Returns false after an error or --version. */
static bool walk_arguments(struct walk *w, struct ctl_options *out, enum ctl_exit *exit_code) {
    for (; w->line.at < w->line.argc; w->line.at++) {
        const char *text = w->line.argv[w->line.at];
        bool is_option = !w->options_ended && text[0] == '-' && text[1] != '\0';
        if (is_option && strcmp(text, "--") == 0) {
            w->options_ended = true;
        } else if (is_option && (strcmp(text, "--help") == 0 || strcmp(text, "-h") == 0)) {
            w->help = true;
        } else if (is_option && strcmp(text, "--version") == 0 && !is_key_version(w, out)) {
            *exit_code = print_version(w);
            return false;
        } else if (!(is_option ? read_option(w, out) : read_operand(w, out))) {
            return false;
        }
    }
    return true;
}

static bool check_condition(const struct ctl_options *out) {
    const bool has_condition = out->if_version.kind != NOVAKMS_CONDITION_UNSPECIFIED;
    if (has_condition && out->only_new) {
        ctl_complain("--only-new and --if-version exclude each other; use --if-version absent.");
        return false;
    }
    if (out->command == CTL_PUT && out->or_same && !has_condition) {
        ctl_complain("--or-same needs --if-version.");
        return false;
    }
    if (out->command == CTL_DELETE && out->if_version.kind == NOVAKMS_CONDITION_ABSENT) {
        ctl_complain("--if-version of delete must be a version or any.");
        return false;
    }
    return true;
}

/* Checks the rules that the tables cannot express. */
static bool check(const struct walk *w, const struct ctl_options *out) {
    const struct ctl_command_row *c = &ctl_commands[out->command];
    for (size_t i = 0; i < ctl_option_count; i++) {
        if (w->line.is_given[i] && (ctl_option_rows[i].commands & BIT_OF(out->command)) == 0) {
            ctl_complain("--%s is not an option of %s.", ctl_option_rows[i].name, c->name);
            return false;
        }
    }
    if (out->operand_count < c->operand_min ||
        (out->command == CTL_CERTIFICATE && out->out == NULL)) {
        ctl_complain("%s needs %s.", c->name, c->operands);
        return false;
    }
    if (out->command == CTL_PUT && (out->operand_count == 2) == (out->file != NULL)) {
        ctl_complain("put needs exactly one of VALUE, --file FILE and - (standard input).");
        return false;
    }
    if (out->json && out->command == CTL_DERIVE && out->format == CTL_FORMAT_RAW) {
        ctl_complain("--json writes hex or base64, not --format raw.");
        return false;
    }
    if (out->json && out->command == CTL_GET && out->format == CTL_FORMAT_RAW && out->out == NULL) {
        ctl_complain("--json writes hex or base64, not --format raw.");
        return false;
    }
    /* --out /dev/null with the same redirection is harmless, and a script may rely on it. */
    if (out->json && out->out != NULL && ctl_is_standard_output(out->out) &&
        !ctl_is_standard_output("/dev/null")) {
        ctl_complain("--json and --out cannot both go to standard output.");
        return false;
    }
    if (out->command == CTL_IDENTITY && strcmp(out->operands[0], "new") != 0 &&
        strcmp(out->operands[0], "show") != 0) {
        ctl_complain("identity needs new or show, and a FILE.");
        return false;
    }
    return check_condition(out) && ctl_check_key_options(out);
}

/* Refuses a repeat whose ignored value would leave data unrestored, or a ciphertext unbound. */
static bool check_repeats(const struct walk *w, const struct ctl_options *out) {
    for (size_t i = 0; i < ctl_option_count; i++) {
        const char *name = ctl_option_rows[i].name;
        const bool combines = strcmp(name, "env-file") == 0 || strcmp(name, "kind") == 0 ||
                              strcmp(name, "chain-rpc") == 0;
        if (!w->line.is_repeated[i] || combines) {
            continue;
        }
        if (out->command == CTL_RESTORE && strcmp(name, "prefix") == 0) {
            ctl_complain("restore takes one --prefix; run it once for each prefix.");
            return false;
        }
        if (out->command == CTL_ENCRYPT && strcmp(name, "associated-data") == 0) {
            ctl_complain("encrypt takes one --associated-data; join the parts into one text.");
            return false;
        }
        cli_warn_if_repeated(&w->line, i, "novakmsctl");
    }
    return true;
}

/* Returns true if --json is among the arguments, even after an invalid one or with a value. */
static bool wants_json(int argc, char *const argv[]) {
    for (int at = 1; at < argc && strcmp(argv[at], "--") != 0; at++) {
        if (strcmp(argv[at], "--json") == 0 || strncmp(argv[at], "--json=", 7) == 0) {
            return true;
        }
    }
    return false;
}

static enum ctl_exit answer_help(const struct walk *w, const struct ctl_options *out) {
    if (out->json) {
        const char *group = w->group == NULL ? "" : w->group->start;
        return print_json_help(w->has_command ? ctl_commands[out->command].name : group,
                               !w->has_command);
    }
    if (w->has_command) {
        print_command_help(out->command);
    } else if (w->group != NULL) {
        print_group_help(w->group);
    } else {
        print_help();
    }
    return CTL_DONE;
}

bool ctl_options_parse(struct ctl_options *out, int argc, char *const argv[],
                       enum ctl_exit *exit_code) {
    *out = (struct ctl_options){ 0 };
    *exit_code = CTL_USAGE;
    struct walk w = { .line = { .options = ctl_option_rows,
                                .option_count = ctl_option_count,
                                .out = out,
                                .argc = argc,
                                .argv = argv,
                                .at = 1 },
                      .wants_json = wants_json(argc, argv) };
    if (w.wants_json) {
        ctl_json_expect();
    }
    if (!walk_arguments(&w, out, exit_code)) {
        return false;
    }
    if (w.help) {
        *exit_code = answer_help(&w, out);
        return false;
    }
    if (!w.has_command && w.group != NULL) {
        ctl_complain("%sneeds %s.", w.group->start, w.group->verbs);
        return false;
    }
    if (!w.has_command) {
        ctl_complain("a command is missing; --help lists them.");
        return false;
    }
    /* The environment's identity is an application's, never a custodian's. */
    struct status why;
    if (cli_read_environment(&w.line, (BIT_OF(out->command) & OWNED) == 0, &why).err != E_OK) {
        ctl_complain("%s", why.text);
        return false;
    }
    return check(&w, out) && check_repeats(&w, out);
}

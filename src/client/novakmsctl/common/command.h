/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a command. Each folder of commands/ has a table of these descriptions, which drives parsing,
 * --help, the man page and completion. All pointers are to static memory. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* For a command that relies on a node's word. By default no node serves through a halt this long. */
#define CTL_HALT_S_SERVICE (3u * 3600)
/* For a command that only describes the nodes. */
#define CTL_HALT_S_ANY UINT32_MAX

/* The lists of `novakmsctl help ROLE`. They grant nothing: the node authorizes each call. */
enum {
    CTL_ROLE_APPLICATION = 1,
    CTL_ROLE_OWNER = 2,
    CTL_ROLE_OPERATOR = 4,
    CTL_ROLE_CUSTODIAN = 8
};

/* Sets of options that a command accepts as a whole. cli_option.commands holds an option's set, or 0. */
enum {
    CTL_OUTPUT_OPTIONS = 1, /* Every command accepts these. */
    CTL_NODE_OPTIONS = 2,
    CTL_CLUSTER_OPTIONS = 4,
    CTL_ATTESTATION_OPTIONS = 8,
    CTL_IDENTITY_OPTIONS = 16,
    CTL_CONNECTION_OPTIONS = CTL_NODE_OPTIONS | CTL_CLUSTER_OPTIONS | CTL_ATTESTATION_OPTIONS,
    CTL_CALLER_OPTIONS = CTL_CONNECTION_OPTIONS | CTL_IDENTITY_OPTIONS,
};

/* An option as one command uses it. Only the name is required. */
struct ctl_option_use {
    const char *name;
    const char *help;    /* Replaces the option's own. */
    const char *operand; /* Replaces the option's own. */
    const char *choices; /* Values for completion, if the operand does not list them. */
    const char *instead_of_repeating; /* A second value is refused with this advice. */
    bool combines;                    /* Repeated values add up. */
};

/* What the key of --identity does. */
enum ctl_identity_use {
    CTL_IDENTITY_MAY_CALL,
    CTL_IDENTITY_CALLS, /* And must be given. */
    CTL_IDENTITY_SIGNS, /* Only signs texts; calls are anonymous. */
};

struct ctl_nodes;
typedef enum ctl_exit (*ctl_call_fn)(const struct ctl_options *o, struct novakms *client);

struct ctl_command {
    const char *name;
    unsigned id; /* Tells apart the commands of a group that share code. */
    const char *operands;
    unsigned operand_min;
    unsigned operand_max;
    unsigned roles;
    const char *help;
    const char *details;                  /* Only in the command's own help. May be NULL. */
    const char *example;                  /* Without the program's name. */
    const struct ctl_option_use *options; /* Ends with a zeroed row. May be NULL. */
    unsigned option_sets;
    /* Checks the rules that the table cannot express. Returns a usage error, or NULL. May be NULL. */
    const char *(*check)(const struct ctl_options *o);

    /* The first of these three that is set runs the command. `run` gets no connection, `ask` an unopened list
     * of nodes, and `call` an open client. `run` may go on to `call`, and ignores `identity`. */
    enum ctl_exit (*run)(const struct ctl_options *o);
    enum ctl_exit (*ask)(const struct ctl_options *o, struct ctl_nodes *nodes);
    ctl_call_fn call;
    enum ctl_identity_use identity;

    /* How old a head the command accepts during a halt; 0: none. An old head may hide that a node was revoked, so
     * the command must send no secret, share or approval, and extend no anchor. */
    uint32_t halt_s_max;
    /* Returns true if a missing directory of anchors stops the command, as it must if the command sends a secret.
     * NULL: only a custodian's command stops, and any other warns. */
    bool (*needs_anchors)(const struct ctl_options *o);
    bool finds_nodes;   /* `ask` has its own rules for the options that name nodes. */
    bool is_custodian;  /* --identity is an age identity, and `ask` decides the trust policy. */
    bool warns_of_fork; /* After its result, which is that of one branch. */
    bool refuses_fork;  /* It calls ctl_require_one_branch. Both kinds have CTL_LINE_USE. */
    bool has_secret_operand; /* An unknown option may be that operand, so it is not echoed. */
    bool changes_app; /* It names its application file, and takes none from a parent directory. */
    bool is_about_named_key; /* --version never means the program's version. */
    bool shows_public_key;   /* --format may be pem, jwk or address. */
    bool
        converts_input; /* The input can be recovered from the result, so --out keeps no copy of it. */
};

struct ctl_group {
    const struct ctl_command *commands;
    size_t command_count;
    /* The options that only this group uses. Names are unique in the program, because an option may come
     * before its command. */
    const struct cli_option *options;
    size_t option_count;
    const char *start; /* The words before its commands' last word and a space, or NULL. */
    const char *help;  /* For those words. */
};

/* Ends with NULL. */
extern const struct ctl_group *const ctl_groups[];

/* For ctl_command.needs_anchors. */
bool ctl_always(const struct ctl_options *o);

size_t ctl_command_count(void);
/* idx must be less than ctl_command_count(). */
const struct ctl_command *ctl_command_at(size_t idx);
/* Returns the shared options and those of all groups. */
const struct cli_option *ctl_all_options(size_t *count);
/* The option must exist. */
const struct cli_option *ctl_option_named(const char *name);
/* Returns the command's own row for an option, or NULL. */
const struct ctl_option_use *ctl_command_use(const struct ctl_command *c, const char *name);
bool ctl_command_accepts(const struct ctl_command *c, const struct cli_option *option);

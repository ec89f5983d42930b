/* SPDX-License-Identifier: Apache-2.0 */
/* Parses novakmsctl's command line and environment. The tables of command.h
 * drive parsing, --help and usage errors. One thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "libnovakms/novakms_generations.h"
#include "libnovakms/novakms_keys.h"
#include "novakmsctl/commands/app/options.h"
#include "novakmsctl/commands/approve/options.h"
#include "novakmsctl/commands/audit/options.h"
#include "novakmsctl/commands/backup/options.h"
#include "novakmsctl/commands/cluster/options.h"
#include "novakmsctl/commands/custodian/options.h"
#include "novakmsctl/commands/doctor/options.h"
#include "novakmsctl/commands/exit/options.h"
#include "novakmsctl/commands/identity/options.h"
#include "novakmsctl/commands/keys/options.h"
#include "novakmsctl/commands/kv/options.h"
#include "novakmsctl/commands/recovery/options.h"
#include "novakmsctl/commands/rotate/options.h"
#include "novakmsctl/commands/secrets/options.h"
#include "novakmsctl/commands/verify/options.h"
#include "novakmsctl/common/condition.h"
#include "novakmsctl/common/format.h"
#include "novakmsctl/trust/cluster_file.h"
#include "novakmsctl/trust/rule.h"
#include "options/where.h"

/* Exit codes; part of the interface (novakmsctl.1). */
enum ctl_exit {
    CTL_DONE = 0,
    CTL_OTHER = 1,
    CTL_USAGE = 2,
    CTL_NOT_FOUND = 3,
    CTL_PERMISSION = 4,
    CTL_UNAVAILABLE = 5,
    /* Only for conditional writes and changes of named keys. Other writes keep their released exit codes. */
    CTL_CONDITION_FAILED = 6,
    CTL_OUTCOME_UNKNOWN = 7
};

/* Returns the expression's exit code from the calling function, unless it is CTL_DONE. Whoever produced the code
 * has printed the error. Locals that must be closed or wiped need AUTO. */
#define CTL_TRY(expr)                       \
    do {                                    \
        const enum ctl_exit exit_ = (expr); \
        if (exit_ != CTL_DONE) {            \
            return exit_;                   \
        }                                   \
    } while (0)

/* A generation of the master secret. */
struct ctl_generation {
    bool is_given;
    uint32_t number; /* 0 if it is not given. */
};

/* Whether the user accepts a registry other than the released AppRegistry (trust/recognize.h). */
enum ctl_administrator {
    CTL_ADMINISTRATOR_DEFAULT,
    CTL_ADMINISTRATOR_ALLOW,
    CTL_ADMINISTRATOR_REFUSE
};

/* For restore: a file and up to 64 keys. */
#define CTL_OPERAND_COUNT_MAX 65
/* How often --sign-with and --submit may be given. */
#define CTL_SIGNER_COUNT_MAX 16
/* The service's limit. */
#define CTL_TTL_MS_MAX (10ull * 365 * 24 * 3600 * 1000)

/* The parsed command line and environment. The strings are borrowed from them. */
struct ctl_options {
    struct cli_where where; /* First. */
    const struct ctl_command *command;
    const char *operands[CTL_OPERAND_COUNT_MAX];
    unsigned operand_count;
    /* Owned by ctl_run, and decided before the first connection (trust.h). */
    struct ctl_trust *trust;
    /* Owned by ctl_run: the nodes whose branches were compared (branches.h). */
    struct ctl_nodes *compared;

    /* The options that several groups use. */
    struct ctl_cluster_source cluster;
    enum ctl_format format;
    enum ctl_format key_format;
    bool json;
    struct ctl_generation generation;
    const char *file;
    const char *out;
    uint64_t ttl_ms;
    const char *prefix;
    uint64_t app_id; /* 0: not given. */
    const char *permission;
    const char *recipient;
    const char *text;
    const char *signature;
    uint64_t until_unix_s;
    bool yes;
    const char *signer;
    bool skips_attestation;
    const char *anchor_dir;
    struct ctl_strict strict;
    const char *origin;
    const char *origin_measurements; /* A valid list, or NULL. */
    enum ctl_administrator administrator;
    const char *safe_file;
    const char *nodes; /* A number or a list, which the command checks. */
    bool show_text;
    uint64_t issued_unix_ms;
    const char *request;
    const char *sign_with[CTL_SIGNER_COUNT_MAX]; /* Unused ones are NULL, here and below. */
    const char *submit[CTL_SIGNER_COUNT_MAX];
    const struct ctl_request *submitted; /* What those files hold, or NULL. Owned by ctl_run. */
    bool names_identity; /* --identity is on the command line, not only in the environment. */

    /* Each group's own. All are here, because an option may come before its command. */
    struct ctl_app_options app;
    struct ctl_approve_options approve;
    struct ctl_audit_options audit;
    struct ctl_backup_options backup;
    struct ctl_contract_options contracts;
    struct ctl_custodian_options custodian;
    struct ctl_doctor_options doctor;
    struct ctl_exit_options exit;
    struct ctl_identity_options identity;
    struct ctl_keys_options keys;
    struct ctl_kv_options kv;
    struct ctl_recovery_options recovery;
    struct ctl_rotate_options rotate;
    struct ctl_secrets_options secrets;
    struct ctl_verify_options verify;
};

/* Parses argv and the environment. Returns true if the command in *out is to be run. Otherwise it
 * has printed help or an error, and *exit_code is the process's exit code. */
bool ctl_options_parse(struct ctl_options *out, int argc, char *const argv[],
                       enum ctl_exit *exit_code);
/* Parses text as the value of --name, which must not be an option that keeps the string. Returns
 * NULL, or on error the phrase that completes "must be ...". */
const char *ctl_options_set(struct ctl_options *out, const char *name, const char *text);

/* SPDX-License-Identifier: Apache-2.0 */
/* Parses novakmsctl's command line and environment. A table of options and a table of commands
 * drive parsing, --help and usage errors. One thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "libnovakms/novakms_generations.h"
#include "libnovakms/novakms_keys.h"
#include "novakmsctl/common/condition.h"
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

enum ctl_command {
    CTL_DERIVE,
    CTL_PUT,
    CTL_GET,
    CTL_DELETE,
    CTL_LIST,
    CTL_BATCH,
    CTL_KEY_CREATE,
    CTL_KEY_ROTATE,
    CTL_KEY_DISABLE,
    CTL_KEY_ENABLE,
    CTL_KEY_SHOW,
    CTL_KEY_LIST,
    CTL_PUBLIC_KEY,
    CTL_VERIFY_STATEMENT,
    CTL_SIGN,
    CTL_ENCRYPT,
    CTL_DECRYPT,
    CTL_REWRAP,
    CTL_SECRET_SET,
    CTL_SECRET_LIST,
    CTL_SECRET_DELETE,
    CTL_WHOAMI,
    CTL_APP_USAGE,
    CTL_STATUS,
    CTL_NODES,
    CTL_VERIFY,
    CTL_IDENTITY,
    CTL_CERTIFICATE,
    CTL_BACKUP,
    CTL_RESTORE,
    CTL_PERMIT,
    CTL_ROTATE,
    CTL_ANCHOR,
    CTL_APPROVE,
    CTL_AUDIT,
    CTL_RECOVERY_STATUS,
    CTL_RECOVERY_FETCH,
    CTL_RECOVERY_GIVE,
    CTL_RECOVERY_RESUME,
    CTL_COMMAND_COUNT
};

/* How bytes are written as text. */
enum ctl_format {
    CTL_FORMAT_DEFAULT,
    CTL_FORMAT_HEX,
    CTL_FORMAT_BASE64,
    CTL_FORMAT_RAW,
    /* Only for public keys. */
    CTL_FORMAT_PEM,
    CTL_FORMAT_JWK,
    CTL_FORMAT_ADDRESS
};

struct ctl_raw_public_key {
    uint8_t bytes[NOVAKMS_PUBLIC_KEY_BYTES_MAX];
    size_t len; /* 0: not given. */
};

/* A generation of the master secret. */
struct ctl_generation {
    bool is_given;
    uint32_t number; /* 0 if it is not given. */
};

/* For restore: a file and up to 64 keys. */
#define CTL_OPERAND_COUNT_MAX 65
/* The number of independent RPC servers that must agree before a share is submitted. */
#define CTL_CHAIN_RPC_COUNT 2
#define CTL_ENV_FILE_COUNT_MAX 16
/* The service's limits. */
#define CTL_TTL_MS_MAX (10ull * 365 * 24 * 3600 * 1000)
#define CTL_LENGTH_MAX 1024u
/* A certificate may be valid for a day, and is backdated by a few minutes. */
#define CTL_LIFETIME_MS_MAX (23ull * 3600 * 1000)

/* The parsed command line and environment. The strings are borrowed from them. */
struct ctl_options {
    struct cli_where where; /* First. */
    enum ctl_command command;
    const char *operands[CTL_OPERAND_COUNT_MAX];
    unsigned operand_count;

    enum ctl_format format;
    enum ctl_format key_format;
    bool json;

    const char *context;
    uint32_t length;
    enum novakms_kdf kdf;
    struct ctl_generation generation;
    const char *file;
    const char *out;
    uint64_t ttl_ms;
    uint64_t lifetime_ms; /* 0: not given. */
    enum novakms_durability durability;
    bool only_new;
    bool proven_absence;
    struct ctl_condition if_version;
    bool or_same;
    bool consistent;
    const char *prefix;
    uint64_t limit;  /* 0: all. */
    uint64_t app_id; /* 0: not given. */
    const char *permission;
    bool check;
    bool unproven;
    const char *chain_rpc[CTL_CHAIN_RPC_COUNT];
    const char *recipient;
    const char *text;
    bool without_text;
    bool switches_branch;
    const char *signature;
    uint64_t until_unix_s;
    uint64_t nonce;
    bool salvage;
    bool yes;
    bool withdraw;

    /* For rotate. */
    bool status_only;
    bool abandon;
    const char *skip;

    /* For named keys. A version of 0 was not given. */
    enum novakms_key_type key_type;
    uint32_t key_version;
    uint32_t from_version;
    bool confirm_reuse;
    enum ctl_format input_format;
    struct ctl_raw_public_key expected_public_key;
    const char *associated_data;
    const char *associated_data_file;
    const char *signer;
    const char *name;
    bool is_public;
    bool is_digest;
    bool der;

    /* For attestation. */
    const char *document;
    uint64_t at_unix_ms; /* 0: not given. */
    const char *save;
    bool skips_attestation;
    const char *anchor_dir;
    struct ctl_trust
        *trust; /* Owned by ctl_run, and decided before the first connection (trust.h). */

    /* For audit. */
    uint64_t since_unix_ms;
    uint64_t before_unix_ms;
    const char *kinds;
    enum ctl_reader {
        CTL_READER_DEFAULT,
        CTL_READER_CLUSTER,
        CTL_READER_OWNER,
        CTL_READER_APP
    } reader;
    bool follow;

    /* For an application's owner. */
    const char *env_files[CTL_ENV_FILE_COUNT_MAX]; /* Unused ones are NULL. */
    unsigned scope;                                /* As in struct permission; 0: not given. */
    bool show_text;
    uint64_t issued_unix_ms;
    const char *salt;
};

/* Parses argv and the environment. Returns true if the command in *out is to be run. Otherwise it
 * has printed help or an error, and *exit_code is the process's exit code. */
bool ctl_options_parse(struct ctl_options *out, int argc, char *const argv[],
                       enum ctl_exit *exit_code);
/* Parses text as the value of --name, which must not be an option that keeps the string. Returns
 * NULL, or on error the phrase that completes "must be ...". */
const char *ctl_options_set(struct ctl_options *out, const char *name, const char *text);
/* Returns a name such as "derive" or "recovery give". */
const char *ctl_command_name(enum ctl_command command);

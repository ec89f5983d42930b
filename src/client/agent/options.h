/* SPDX-License-Identifier: Apache-2.0 */
/* Parses novakms-agent's command line and environment. One thread. */
#pragma once

#include "agent/key_list.h"
#include "libnovakms/app/app_file.h"
#include "options/where.h"

#define AGENT_SOCKET_VARIABLE "NOVAKMS_SOCKET"
#define AGENT_AWS_VARIABLE "AWS_ENDPOINT_URL_KMS"

#define AGENT_SECRET_COUNT_MAX 256u
#define AGENT_SECRET_NAME_BYTES 129u /* With its NUL. */

struct agent_port {
    bool is_wanted;
    uint16_t number; /* 0: any free port. */
};

#define AGENT_EXPOSED_COUNT_MAX 8u

struct agent_exposed {
    uint16_t at[AGENT_EXPOSED_COUNT_MAX];
    size_t count;
};

/* The strings are borrowed from argv and the environment. */
struct agent_options {
    struct cli_where where; /* First. */
    const char *odyn_url;   /* NULL: the identity is in where. */
    const char *socket;     /* NULL: not given. */
    uint64_t wait_ms;
    uint64_t registry_ttl_ms; /* 0: the library's default. */
    const char *secret_names; /* A list for text_setting and text_next. NULL: not given. */
    uint64_t app_id;          /* 0: any. */
    struct agent_key_list keys;
    const char *app_path;       /* NULL: not given. */
    const struct app_file *app; /* Its contents, in static memory; or NULL. */
    bool refuses_selectors;
    bool lists_keys;
    struct agent_port grpc_port;
    struct agent_port platform_port;
    struct agent_port aws_port;
    bool accepts_any_recipient;
    uint16_t log_port; /* Of --log-vsock, or 0. Also set if a later argument is refused. */
    bool logs_output;
    struct agent_exposed exposed; /* Empty unless the agent attests. */
    uint16_t egress_port;         /* 0 without --egress, and unless the agent attests. */
    const char *directory;        /* Of --chdir, or NULL. */
    bool allows_debug;
    uint32_t renew_ms;    /* Only in a development build. 0: not given. */
    char *const *command; /* NULL-terminated; NULL without an application. */
    bool is_answered;     /* --help or --version was printed; exit now. */
};

/* Fills *out, and reads the application file. Opens no connection. Errors: INVALID, and those of client_app_read. */
RC agent_options_parse(struct agent_options *out, int argc, char *const argv[], struct status *why);
/* Returns true if the agent exits by itself, after COMMAND or --list-keys. Otherwise it serves until a signal. */
static inline bool agent_has_task(const struct agent_options *o) {
    return o->command != NULL || o->lists_keys;
}
/* Returns true if the agent is a plain enclave's entry point, and attests the enclave itself. */
static inline bool agent_attests(const struct agent_options *o) {
    return o->app != NULL && o->app->nodes.count > 0;
}
/* Returns true if the environment entry "NAME=value" is one of the agent's settings. */
bool agent_is_setting(const char *entry);
/* Returns true if --secrets-env lists the name of the environment entry "NAME=value". */
bool agent_is_secret(const struct agent_options *o, const char *entry);

/* SPDX-License-Identifier: Apache-2.0 */
/* novakms-agent's command line and environment. One thread. */
#pragma once

#include "options/where.h"

#define AGENT_SOCKET_VARIABLE "NOVAKMS_SOCKET"

struct agent_port {
    bool is_wanted;
    uint16_t number; /* 0: any free one. */
};

/* Texts are lent by argv and the environment. */
struct agent_options {
    struct cli_where where; /* First. */
    const char *odyn_url;   /* NULL: the identity is where's. */
    const char *socket;     /* NULL: not given. */
    uint64_t wait_ms;
    struct agent_port grpc_port;
    struct agent_port platform_port;
    char *const *command; /* Ends in NULL. NULL: there is no application. */
    bool is_answered;     /* Help or version was printed, and nothing is left to do. */
};

/* Opens no file and calls nobody. INVALID. */
RC agent_options_parse(struct agent_options *out, int argc, char *const argv[], struct status *why);
/* Whether "NAME=value" of an environment is one of the agent's settings. */
bool agent_is_setting(const char *entry);

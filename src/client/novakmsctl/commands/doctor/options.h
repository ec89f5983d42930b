/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define CTL_DOCTOR_LIST_COUNT_MAX 16

struct ctl_doctor_options {
    /* Each use of the option is one valid list. Unused places are NULL. */
    const char *gone[CTL_DOCTOR_LIST_COUNT_MAX];
    const char *give_up[CTL_DOCTOR_LIST_COUNT_MAX];
    const char *ignore[CTL_DOCTOR_LIST_COUNT_MAX];
    const char *revoke_newer[CTL_DOCTOR_LIST_COUNT_MAX];
    const char *save_origin;
    const char *add[CTL_DOCTOR_LIST_COUNT_MAX];
    const char *stop_with;
    uint64_t client_port; /* 0: not given. */
    bool is_vulnerable;
    bool is_new_cluster;
    bool revoke;
    bool once;
    bool pins;
};

struct ctl_options;
/* Returns the value of --nodes, or 0 if it is not given. */
unsigned ctl_node_count(const struct ctl_options *o);

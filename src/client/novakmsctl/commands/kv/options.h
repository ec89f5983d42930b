/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "libnovakms/novakms.h"
#include "novakmsctl/common/condition.h"

#define CTL_LENGTH_MAX 1024u

struct ctl_kv_options {
    const char *context;
    uint32_t length;
    enum novakms_kdf kdf;
    bool has_kdf;
    enum novakms_durability durability;
    bool only_new;
    bool proven_absence;
    struct ctl_condition if_version;
    bool or_same;
    bool consistent;
    uint64_t limit; /* 0: all. */
};

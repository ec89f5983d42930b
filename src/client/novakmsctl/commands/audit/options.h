/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum ctl_reader { CTL_READER_DEFAULT, CTL_READER_CLUSTER, CTL_READER_OWNER, CTL_READER_APP };

struct ctl_audit_options {
    enum ctl_reader reader;
    uint64_t since_unix_ms;
    uint64_t before_unix_ms;
    const char *kinds;
    bool follow;
};

/* SPDX-License-Identifier: Apache-2.0 */
/* A mark is the part of a wallet's facts that affects authorization. Comparing marks shows
 * whether a refresh changed anything. Any thread. */
#pragma once

#include "auth_base/facts.h"

struct registry_mark {
    uint64_t id;
    uint64_t app_id;
    uint64_t version_id;
    uint32_t statuses;
};

struct registry_mark registry_mark_of(const struct auth_facts *facts);
bool registry_mark_equal(const struct registry_mark *a, const struct registry_mark *b);

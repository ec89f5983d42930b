/* SPDX-License-Identifier: Apache-2.0 */
/* Extracts and compares the facts that affect authorization. */
#include "registry/mark.h"

struct registry_mark registry_mark_of(const struct auth_facts *facts) {
    const struct auth_instance *instance = &facts->instance;
    return (struct registry_mark){ .id = facts->found ? instance->id : 0,
                                   .app_id = instance->app_id,
                                   .version_id = instance->version_id,
                                   .statuses = (uint32_t)instance->status |
                                               (uint32_t)facts->app_status << 8 |
                                               (uint32_t)facts->version_status << 16 |
                                               (uint32_t)instance->zk_verified << 24 };
}

bool registry_mark_equal(const struct registry_mark *a, const struct registry_mark *b) {
    return a->id == b->id && a->app_id == b->app_id && a->version_id == b->version_id &&
           a->statuses == b->statuses;
}

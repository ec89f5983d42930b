/* SPDX-License-Identifier: Apache-2.0 */
/* The tables of the audit log's kinds and lanes (audit_kind.h). */
#include "formats/audit_kind.h"

#include "base/err.h"

const struct audit_kind_info *audit_kind_info(enum audit_kind kind) {
#define ROW(name, text, lane, is_counted) { text, AUDIT_LANE_##lane, is_counted },
    static const struct audit_kind_info kinds[] = { AUDIT_KIND_MAP(ROW) };
#undef ROW
    ASSERT(kind < AUDIT_KIND_COUNT);
    return &kinds[kind];
}

const char *audit_lane_name(enum audit_lane lane) {
#define ROW(name, text) text,
    static const char *const names[] = { AUDIT_LANE_MAP(ROW) };
#undef ROW
    ASSERT(lane < AUDIT_LANE_COUNT);
    return names[lane];
}

enum audit_lane audit_lane_of(enum audit_kind kind, bool is_by_instance) {
    const enum audit_lane lane = audit_kind_info(kind)->lane;
    if (is_by_instance) {
        return lane == AUDIT_LANE_CHANGES ? AUDIT_LANE_INSTANCES : AUDIT_LANE_USAGE;
    }
    return kind == AUDIT_CALL_FAILED ? AUDIT_LANE_ACCESS : lane;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The kinds of events in the audit log; docs/operators/audit.md describes each. The names are stored in the
 * log, so they never change. */
#pragma once

#include <stdbool.h>

/* The cluster and each application have these logs. Each log has its own budget, so that frequent events
 * never push out rare ones. The numbers are stored. */
#define AUDIT_LANE_MAP(X) \
    X(CHANGES, "changes") \
    X(ACCESS, "access")   \
    X(USAGE, "usage")     \
    X(INSTANCES, "instances")
#define AUDIT_LANE_ENUM(name, text) AUDIT_LANE_##name,
enum audit_lane { AUDIT_LANE_MAP(AUDIT_LANE_ENUM) AUDIT_LANE_COUNT };
#undef AUDIT_LANE_ENUM

/* Columns: constant, name, lane, and whether repeats are counted per minute instead of logged one by one. */
#define AUDIT_KIND_MAP(X)                                          \
    X(SECRET_GIVEN, "master-secret.given", CHANGES, false)         \
    X(SECRET_RECOVERED, "master-secret.recovered", CHANGES, false) \
    X(SHARE_FETCHED, "share.fetched", USAGE, true)                 \
    X(SHARE_CONFIRMED, "share.confirmed", CHANGES, false)          \
    X(SHARE_SUBMITTED, "share.submitted", CHANGES, true)           \
    X(BACKUP_TAKEN, "backup.taken", ACCESS, false)                 \
    X(BACKUP_ACCEPTED, "backup.accepted", CHANGES, false)          \
    X(RESTORE_STARTED, "restore.started", CHANGES, false)          \
    X(RESTORE_FINISHED, "restore.finished", CHANGES, false)        \
    X(DATA_RESUMED, "recovery.resumed", CHANGES, false)            \
    X(PERMISSION_USED, "permission.used", ACCESS, true)            \
    X(ROTATION_PREPARED, "rotation.prepared", CHANGES, false)      \
    X(ROTATION_ABANDONED, "rotation.abandoned", CHANGES, false)    \
    X(ROTATION_FINAL, "rotation.final", CHANGES, false)            \
    X(ROTATION_SKIPPED, "rotation.skipped", CHANGES, false)        \
    X(ROTATION_SWITCHED, "rotation.switched", CHANGES, false)      \
    X(VOTER_ADDED, "voter.added", CHANGES, false)                  \
    X(VOTER_REMOVED, "voter.removed", CHANGES, false)              \
    X(APPROVAL_GIVEN, "approval.given", CHANGES, false)            \
    X(APPROVAL_WITHDRAWN, "approval.withdrawn", CHANGES, false)    \
    X(MEMBER_ADMITTED, "member.admitted", CHANGES, false)          \
    X(MEMBER_REFUSED, "member.refused", USAGE, true)               \
    X(CALLER_REFUSED, "caller.refused", USAGE, true)               \
    X(LOG_READ, "audit.read", ACCESS, true)                        \
    X(KEY_CREATED, "key.created", CHANGES, false)                  \
    X(KEY_ROTATED, "key.rotated", CHANGES, false)                  \
    X(KEY_DISABLED, "key.disabled", CHANGES, false)                \
    X(KEY_ENABLED, "key.enabled", CHANGES, false)                  \
    X(KEY_EXPORTED, "key.exported", CHANGES, false)                \
    X(SECRET_SET, "secret.set", CHANGES, false)                    \
    X(SECRET_DELETED, "secret.deleted", CHANGES, false)            \
    X(SECRET_READ, "secret.read", USAGE, true)                     \
    X(KEY_USED, "key.used", USAGE, true)                           \
    X(PATH_DERIVED, "path.derived", USAGE, true)                   \
    X(STORE_CALLED, "store.called", USAGE, true)                   \
    X(CALL_FAILED, "call.failed", USAGE, true)                     \
    X(DROPPED, "audit.dropped", USAGE, true)
#define AUDIT_KIND_ENUM(name, text, lane, is_counted) AUDIT_##name,
enum audit_kind { AUDIT_KIND_MAP(AUDIT_KIND_ENUM) AUDIT_KIND_COUNT };
#undef AUDIT_KIND_ENUM

struct audit_kind_info {
    const char *name;
    enum audit_lane lane;
    bool is_counted;
};
/* These return static data. Any thread. */
const struct audit_kind_info *audit_kind_info(enum audit_kind kind);
const char *audit_lane_name(enum audit_lane lane);
/* Returns the lane of an event. Instances never share a lane with their owner, whose events they could
 * otherwise push out. */
enum audit_lane audit_lane_of(enum audit_kind kind, bool is_by_instance);

/* SPDX-License-Identifier: Apache-2.0 */
/* Describes changes of named keys and secrets as audit events (audit_calls.h). */
#include "service/audit_calls.h"

#include "service/key_record.h"

bool service_audit_change(const struct service_call *call,
                          const struct service_record_change *change,
                          const struct service_value *latest, struct span next,
                          struct audit_event *out) {
    struct key_record before = { 0 };
    struct key_record after = { 0 };
    /* A deleted secret is remembered by a record that expires. */
    *out = service_audit_event(call, change->ttl_ms == 0 ? AUDIT_SECRET_SET : AUDIT_SECRET_DELETED);
    out->name = change->id.name;
    if (change->id.kind == SERVICE_RECORD_SECRET) {
        return true;
    }
    if ((latest->is_found && key_record_read(latest->plain, &before).err != E_OK) ||
        key_record_read(next, &after).err != E_OK) {
        return false;
    }
    if (after.newest_version != before.newest_version) {
        out->kind = latest->is_found ? AUDIT_KEY_ROTATED : AUDIT_KEY_CREATED;
        out->number = after.newest_version;
    } else if (after.lowest_enabled_version > before.lowest_enabled_version) {
        out->kind = AUDIT_KEY_DISABLED;
        out->number = after.lowest_enabled_version - 1;
    } else {
        out->kind = AUDIT_KEY_ENABLED;
        out->number = after.lowest_enabled_version;
        return after.lowest_enabled_version < before.lowest_enabled_version;
    }
    return true;
}

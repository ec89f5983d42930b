/* SPDX-License-Identifier: Apache-2.0 */
/* Describes uses and changes of named keys and secrets as audit events (audit_calls.h). */
#include "dispatch/audit_calls.h"

#include <inttypes.h>
#include <stdio.h>

#include "features/named_keys/key_use.h"

void service_audit_key(const struct key_use *use, const struct named_key_id *id) {
    /* A rewrap encrypts with the record's generation, whatever the selector. */
    if (!use->has_selector || id->generation != use->generation) {
        service_audit_use(use->worker, use->call, AUDIT_KEY_USED, id->name, id->version);
    } else if (use->worker->counter != NULL && !use->call->is_unauthenticated) {
        struct audit_event event = service_audit_event(use->call, AUDIT_KEY_USED);
        char detail[80];
        (void)snprintf(detail, sizeof(detail), "selector=%s generation=%" PRIu32 "%s%.16s",
                       use->public_key_hex.len > 0 ? "public_key" : "generation", id->generation,
                       use->is_retyped ? " type=" : "",
                       use->is_retyped ? named_key_type_name(use->type) : "");
        event.name = id->name;
        event.number = id->version;
        event.detail = span_str(detail);
        service_audit_count(use->worker, &event);
    }
}

/* Returns the request's `name`, with its selector but no type. An invalid name is left out: it may be a misplaced secret. */
static struct span name_of(const ProtobufCMessage *request) {
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(request->descriptor, "name");
    const char *name = NULL;
    if (field == NULL || field->type != PROTOBUF_C_TYPE_STRING ||
        field->label == PROTOBUF_C_LABEL_REPEATED) {
        return SPAN_EMPTY;
    }
    memcpy(&name, (const uint8_t *)request + field->offset, sizeof(name));
    const struct span stem = { (const uint8_t *)name, strcspn(name, "@") };
    const size_t selector_len = strcspn(name + stem.len, "/");
    const bool is_valid = selector_len <= 3 + 2 * NAMED_KEY_PUBLIC_BYTES_MAX &&
                          strspn(name + stem.len, "@x0123456789abcdefABCDEF") == selector_len;
    return is_valid && named_key_is_name(stem) ? (struct span){ stem.ptr, stem.len + selector_len }
                                               : SPAN_EMPTY;
}

void service_audit_failure(const struct service_worker *worker, const struct service_call *call,
                           const ProtobufCMessage *request, const struct status *why) {
    if (worker->counter == NULL || call->is_unauthenticated) {
        return;
    }
    struct audit_event event = service_audit_event(call, AUDIT_CALL_FAILED);
    char detail[AUDIT_DETAIL_BYTES];
    (void)snprintf(detail, sizeof(detail), "code=%.32s reason=\"%.200s\"", status_name(why->code),
                   why->text);
    event.name = name_of(request);
    event.detail = span_str(detail);
    service_audit_count(worker, &event);
}

bool service_audit_change(const struct service_call *call,
                          const struct service_record_change *change,
                          const struct service_value *latest, struct span next,
                          struct audit_event *out) {
    struct key_record before = { 0 };
    struct key_record after = { 0 };
    /* A deleted secret is remembered by a record that expires. */
    *out = service_audit_event(call, change->ttl_ms == 0 ? AUDIT_SECRET_SET : AUDIT_SECRET_DELETED);
    out->name = change->id.name;
    out->detail = change->detail;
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

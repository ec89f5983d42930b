/* SPDX-License-Identifier: Apache-2.0 */
/* Describes failed calls as audit events (audit_calls.h). */
#include "dispatch/audit_calls.h"

#include <stdio.h>

/* Returns the request's `name`, with its selector but no type. A child has only its parent's name, because its
 * selector may be its own public key. An invalid name is left out: it may be a misplaced secret. */
static struct span name_of(const ProtobufCMessage *request) {
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(request->descriptor, "name");
    const char *name = NULL;
    if (field == NULL || field->type != PROTOBUF_C_TYPE_STRING ||
        field->label == PROTOBUF_C_LABEL_REPEATED) {
        return SPAN_EMPTY;
    }
    memcpy(&name, (const uint8_t *)request + field->offset, sizeof(name));
    const struct span stem = { (const uint8_t *)name, strcspn(name, "@#") };
    const size_t selector_len = strcspn(name + stem.len, "/#");
    const bool is_valid = selector_len <= 3 + 2 * NAMED_KEY_PUBLIC_BYTES_MAX &&
                          strspn(name + stem.len, "@x0123456789abcdefABCDEF") == selector_len;
    if (!is_valid || !named_key_is_name(stem)) {
        return SPAN_EMPTY;
    }
    return strchr(name, '#') != NULL ? stem : (struct span){ stem.ptr, stem.len + selector_len };
}

void dispatch_audit_failure(const struct dispatch_worker *worker, const struct dispatch_call *call,
                            const ProtobufCMessage *request, const struct status *why) {
    if (worker->counter == NULL || call->is_unauthenticated) {
        return;
    }
    struct audit_event event = dispatch_audit_event(call, AUDIT_CALL_FAILED);
    char detail[AUDIT_DETAIL_BYTES];
    (void)snprintf(detail, sizeof(detail), "code=%.32s reason=\"%.200s\"", status_name(why->code),
                   why->text);
    event.name = name_of(request);
    event.detail = span_str(detail);
    dispatch_audit_count(worker, &event);
}

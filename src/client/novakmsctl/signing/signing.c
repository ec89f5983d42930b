/* SPDX-License-Identifier: Apache-2.0 */
/* Holds signatures, and makes the calls that they authorize (signing.h). */
#include "novakmsctl/signing/signing.h"

#include <time.h>

#include "base/text.h"

/* The retries while a node reads the chain take about 30 seconds: three of its refreshes. */
#define CHAIN_RETRY_COUNT 132u
#define CHAIN_RETRY_DOUBLING_COUNT 4u
#define CHAIN_RETRY_MS_MIN 16L
#define CHAIN_RETRY_MS 250L

void ctl_signed_set(struct ctl_signed *out, size_t len, uint64_t until_unix_s) {
    novakms__v1__signed_until__init(&out->message);
    out->message.until = until_unix_s;
    out->message.signature = (ProtobufCBinaryData){ len, out->bytes };
}

bool ctl_signed_parse(struct span hex, struct ctl_signed *out) {
    struct writer signature = { out->bytes, 0, sizeof(out->bytes) };
    const char *why = NULL;
    const struct rc rc = text_read_hex(hex, &signature, &why);
    ctl_signed_set(out, signature.len, 0);
    return rc.err == E_OK && (signature.len > 0 || text_is(hex, "0x"));
}

ProtobufCMessage *ctl_signed_call(struct novakms *client, const struct client_raw *raw,
                                  struct novakms_result **result) {
    enum novakms_code code = client_raw_call(client, raw, result);
    for (unsigned i = 0; i < CHAIN_RETRY_COUNT && (*result)->reason == REASON_CHAIN_CHECK_PENDING;
         i++) {
        const long pause_ms =
            i < CHAIN_RETRY_DOUBLING_COUNT ? CHAIN_RETRY_MS_MIN << i : CHAIN_RETRY_MS;
        (void)nanosleep(&(struct timespec){ .tv_nsec = pause_ms * 1000000L }, NULL);
        const bool was_undecided = (*result)->maybe_executed;
        novakms_free(result);
        code = client_raw_call(client, raw, result);
        if (was_undecided && code != NOVAKMS_OK) {
            (*result)->maybe_executed = true;
        }
    }
    if (code != NOVAKMS_OK) {
        return NULL;
    }
    const ProtobufCMethodDescriptor *method =
        protobuf_c_service_descriptor_get_method_by_name(raw->service, raw->method);
    const struct novakms_span bytes = (*result)->bytes;
    ProtobufCMessage *response =
        protobuf_c_message_unpack(method->output, NULL, bytes.len, bytes.ptr);
    if (response == NULL) {
        (*result)->code = NOVAKMS_INTERNAL;
        (void)snprintf((*result)->text, sizeof((*result)->text),
                       "the node has executed the call, but its response cannot be read");
        (*result)->maybe_executed = true;
    }
    return response;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* What gRPC says in the header fields of HTTP/2 (gRPC's PROTOCOL-HTTP2.md). Pure, no heap, any thread. */
#pragma once

#include "base/hex.h"
#include "wire/method.h"

/* Before each message: whether it is compressed, and its length. */
#define GRPC_PREFIX_BYTES 5u
#define GRPC_KMS_SERVICE "novakms.v1.KmsService"

enum grpc_kind {
    GRPC_UNKNOWN,
    GRPC_CALL, /* Of KmsService or NodeService. Members and operators speak frames. */
    GRPC_HEALTH_CHECK,
    GRPC_HEALTH_WATCH,
    GRPC_REFLECTION,
};

/* What a request's header fields have said. Zero before the first. */
struct grpc_request {
    enum grpc_kind kind;
    const struct method *method; /* Of GRPC_CALL. */
    uint32_t timeout_ms;         /* Rounded up; 0: none was named. */
    bool is_timeout_bad;
    bool is_post;
    bool is_protobuf;  /* Its content type is gRPC's, with no other encoding. */
    bool is_foreign;   /* It has an Origin, or names a host that is not loopback. */
    bool has_encoding; /* Its grpc-encoding names a compression algorithm. */
    uint8_t path_len;  /* Of GRPC_UNKNOWN: how its path begins. */
    uint8_t path[FRAME_METHOD_BYTES_MAX];
};
/* Takes in one field; those that mean nothing here are passed over. methods is lent as long as request. */
void grpc_read_field(struct grpc_request *request, const struct method_table *methods,
                     struct span name, struct span value);

/* A google.rpc.Status: the sentence, the details, their type's URL and the tags. */
#define GRPC_STATUS_BYTES_MAX (STATUS_TEXT_BYTES + novakms_v1_ErrorDetails_size + 64)

/* The values of the fields that end a failed call. */
struct grpc_failure {
    char status[4];                      /* grpc-status. */
    char message[3 * STATUS_TEXT_BYTES]; /* grpc-message. */
    /* grpc-status-details-bin; empty without details. */
    char details[BASE64_TEXT_BYTES(GRPC_STATUS_BYTES_MAX)];
};
/* details may be NULL. */
void grpc_write_failure(const struct status *why, const novakms_v1_ErrorDetails *details,
                        struct grpc_failure *out);

/* Whether the value of :authority or Host, with or without a port, names this machine. */
bool grpc_is_loopback(struct span host);

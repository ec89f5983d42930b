/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and writes the HTTP/2 header fields of gRPC (see gRPC's PROTOCOL-HTTP2.md). No I/O, no
 * heap; any thread. */
#pragma once

#include "base/hex.h"
#include "wire/method.h"

/* The prefix of each message: a compression flag and the length. */
#define GRPC_PREFIX_BYTES 5u
#define GRPC_KMS_SERVICE "novakms.v1.KmsService"

enum grpc_kind {
    GRPC_UNKNOWN,
    GRPC_CALL, /* The services of applications. Peers and operators use the native protocol. */
    GRPC_HEALTH_CHECK,
    GRPC_HEALTH_WATCH,
    GRPC_REFLECTION,
};

/* What has been parsed from a request's header fields. Starts zeroed. */
struct grpc_request {
    enum grpc_kind kind;
    const struct method *method; /* Set for GRPC_CALL. */
    uint32_t timeout_ms;         /* Rounded up; 0 if the request has no timeout. */
    bool is_timeout_bad;
    bool is_post;
    bool is_protobuf;  /* The content type is gRPC with protobuf. */
    bool is_foreign;   /* It has an Origin, or names a host that is not loopback. */
    bool has_encoding; /* Its grpc-encoding names a compression algorithm. */
    uint8_t path_len;  /* For GRPC_UNKNOWN, path holds the start of the path. */
    uint8_t path[FRAME_METHOD_BYTES_MAX];
};
/* Parses one header field, and ignores fields that are irrelevant here. request borrows from
 * methods. */
void grpc_read_field(struct grpc_request *request, const struct method_table *methods,
                     struct span name, struct span value);

/* Holds a google.rpc.Status: the message, the details, their type URL and the tags. */
#define GRPC_STATUS_BYTES_MAX (STATUS_TEXT_BYTES + novakms_v1_ErrorDetails_size + 64)

/* The trailer values of a failed call. */
struct grpc_failure {
    char status[4];                      /* grpc-status. */
    char message[3 * STATUS_TEXT_BYTES]; /* grpc-message. */
    /* grpc-status-details-bin; empty without details. */
    char details[BASE64_TEXT_BYTES(GRPC_STATUS_BYTES_MAX)];
};
/* Fills *out from a status. details may be NULL. */
void grpc_write_failure(const struct status *why, const novakms_v1_ErrorDetails *details,
                        struct grpc_failure *out);

/* Returns true if the value of :authority or Host, with or without a port, is a loopback host. */
bool grpc_is_loopback(struct span host);

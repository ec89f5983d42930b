/* SPDX-License-Identifier: Apache-2.0 */
/* A workload's calls on one connection, in the protocol of the server. All servers get their load from
 * the same client, so that requests reach them in the same portions. */
#pragma once

#include "workload.h"

/* Zero at first. Does not move. */
struct talk {
    uint64_t answer_count; /* Redis answers in order. */
    struct nghttp2_session *grpc;
    struct span body;     /* Of the gRPC request that is being written. */
    uint64_t answered_id; /* Of the gRPC call whose status was read last. */
};

/* Appends one request. A connection's call ids count from 1. */
RC talk_request(struct talk *talk, struct workload *w, uint64_t call_id, struct writer *out);
/* Takes one whole answer off in and gives its call id. AGAIN while it is incomplete; DENIED, with
 * the server's word on stderr, when it is not a success. */
RC talk_response(struct talk *talk, const struct workload *w, struct reader *in, uint64_t *call_id);
/* Leaves it zero. */
void talk_close(struct talk *talk);
/* Bytes of a request in frames or of its answer, whichever is more, inside TLS. */
size_t talk_message_bytes(const struct workload *w);

/* SPDX-License-Identifier: Apache-2.0 */
/* Limits the HTTP/2 frames of a client before nghttp2 sees them. No I/O, no heap; one owner thread.
 *
 * Every frame costs one unit of the connection's credit, and responses and elapsed time restore it.
 * A client that completes calls can therefore send pings, cancellations and window updates freely,
 * while a flood of any type of frame soon closes the connection. */
#pragma once

#include "base/bytes.h"

#define H2_HEAD_BYTES 9u
#define H2_PAYLOAD_BYTES_MAX 16384u /* HTTP/2's default, which the server keeps. */
/* The limit for one request's header fields, both encoded and decoded (RFC 9113, 6.5.2). */
#define H2_FIELDS_BYTES_MAX 16384u
#define H2_FIELDS_TOO_LONG \
    "header fields may have at most 16384 bytes in 8 frames; send less metadata"

/* Embedded in the connection. A zeroed guard describes a new, unauthenticated connection. */
struct h2_guard {
    bool is_trusted;   /* Set by the owner. */
    bool is_unmetered; /* Set by the owner: frames cost no credit. Size limits still apply. */
    bool has_preface;
    uint32_t spent;       /* Credit in use. */
    uint32_t block_len;   /* Bytes in the current header block. */
    uint32_t block_count; /* Frames in the current header block. */
    uint32_t last_stream_id;
    uint32_t ignored_len; /* Size of the frame just passed, if nghttp2 must not see it; or 0. */
};

/* Consumes the preface or one whole frame from *in. Returns AGAIN, and consumes nothing, if it is
 * incomplete. After MALFORMED, TOO_BIG or QUOTA, *why is an error message and the caller must close
 * the connection. */
RC h2_guard_pass(struct h2_guard *guard, struct reader *in, const char **why);
/* Restores credit after a response, or after the cancellation of a call that had started. */
void h2_guard_answered(struct h2_guard *guard);
/* Restores credit after len bytes of a message were sent in one frame. */
void h2_guard_sent(struct h2_guard *guard, size_t len);
/* Restores credit. Call it once per second. */
void h2_guard_tick(struct h2_guard *guard);

/* SPDX-License-Identifier: Apache-2.0 */
/* What a client may send of HTTP/2, judged before nghttp2 sees it. Pure, no heap, one owner.
 *
 * Every frame costs one of the connection's credit, which answers and time bring back. So a client that gets
 * work done may ping, cancel and open windows as it likes, and a flood of any kind of frame ends soon. */
#pragma once

#include "base/bytes.h"

#define H2_HEAD_BYTES 9u
#define H2_PAYLOAD_BYTES_MAX 16384u /* HTTP/2's default, which we do not raise. */
/* Of one request, both as sent and as decoded (RFC 9113, 6.5.2). */
#define H2_FIELDS_BYTES_MAX 16384u
#define H2_FIELDS_TOO_LONG "header fields may have 16384 bytes in 8 frames; send less metadata"

/* Embedded; zero is a stranger's new connection. */
struct h2_guard {
    bool is_trusted;   /* Set by the owner. */
    bool is_unmetered; /* Set by the owner: frames cost no credit. Size limits still apply. */
    bool has_preface;
    uint32_t spent;       /* Of its credit. */
    uint32_t block_len;   /* Of the header fields that are coming, */
    uint32_t block_count; /* and their frames. */
};

/* Takes the preface or one whole frame off *in. AGAIN when that is not complete, and nothing is taken. On
 * other errors *why is a sentence and the connection is to end: MALFORMED, TOO_BIG, QUOTA. */
RC h2_guard_pass(struct h2_guard *guard, struct reader *in, const char **why);
/* A request was answered, or was cancelled after its call had started. */
void h2_guard_answered(struct h2_guard *guard);
/* So many bytes of a message have left in one frame. */
void h2_guard_sent(struct h2_guard *guard, size_t len);
/* A second has passed. */
void h2_guard_tick(struct h2_guard *guard);

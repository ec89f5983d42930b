/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the frames of the native protocol "novakms/1" (frame.proto). No I/O, no heap;
 * any thread.
 *
 *     u32 length of what follows | u16 header length | header | payload        (big-endian)
 *
 * The size of a frame excludes the first length field. All limits refer to that size. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"
#include "novakms/v1/frame.pb.h"

/* The two length fields. */
#define FRAME_PREFIX_BYTES 6u
#define FRAME_LENGTH_BYTES 4u
/* This implementation writes headers of at most FRAME_HEADER_WRITTEN_MAX bytes. It reads up to
 * FRAME_HEADER_BYTES_MAX, so that later versions can add fields. */
#define FRAME_HEADER_WRITTEN_MAX ((size_t)novakms_v1_FrameHeader_size)
#define FRAME_HEADER_BYTES_MAX 512u
/* The frame size limit before the sender is authenticated, and the default limit afterwards. */
#define FRAME_BYTES_MAX_UNAUTHENTICATED ((size_t)16 * 1024)
#define FRAME_BYTES_MAX_DEFAULT ((size_t)4 * 1024 * 1024)
/* Subtract this from a frame size limit to get a payload size that fits with its header. It is
 * fixed, so that a new field of errors does not lower the limit for payloads. */
#define FRAME_OVERHEAD_MAX ((size_t)349)

#define FRAME_METHOD_BYTES_MAX 96u
#define FRAME_TEXT_BYTES_MAX 256u

/* header.which_kind is one of novakms_v1_FrameHeader_{request,response,cancel,ping,goaway}_tag. */
struct frame {
    novakms_v1_FrameHeader header;
    struct span payload; /* Points into the reader's bytes. */
};

/* Reads the next frame from *in. Returns AGAIN, and consumes nothing, if the frame is incomplete;
 * frame_missing tells how many bytes to wait for. The length is checked as soon as its four bytes
 * have arrived. *out is valid only on success.
 *
 * After any other error the connection is unusable, and *why is a message for the goaway:
 *   TOO_BIG    over frame_bytes_max or FRAME_HEADER_BYTES_MAX
 *   TRUNCATED  the header is longer than its frame
 *   MALFORMED  the header is not exactly one known kind, does not decode, has call id 0 or has
 *              text that is not UTF-8; or the frame has a payload that its kind does not allow */
RC frame_read(struct reader *in, size_t frame_bytes_max, struct frame *out, const char **why);

/* Returns how many more bytes the first frame of `in` is known to need: the rest of its length
 * field, or else the rest of the frame. Returns 0 if it is complete. Does not check the length. */
size_t frame_missing(struct span in);

/* Appends the prefix and header of a frame. The caller then appends payload_len bytes. The header's
 * kind must be set. TOO_BIG if the whole frame does not fit into out or exceeds frame_bytes_max. */
RC frame_write_header(struct writer *out, const novakms_v1_FrameHeader *header, size_t payload_len,
                      size_t frame_bytes_max);
/* Like frame_write_header, and also appends the payload. */
RC frame_write(struct writer *out, const novakms_v1_FrameHeader *header, struct span payload,
               size_t frame_bytes_max);
/* A fast path of frame_write_header for a response with status OK. */
RC frame_write_ok(struct writer *out, uint64_t call_id, size_t payload_len, size_t frame_bytes_max);

/* These fill a header of the given kind. Text that is too long is truncated at a UTF-8 boundary. */
void frame_set_request(novakms_v1_FrameHeader *header, uint64_t call_id, struct span method,
                       uint32_t timeout_ms);
void frame_set_response(novakms_v1_FrameHeader *header, uint64_t call_id,
                        const struct status *status);
void frame_set_cancel(novakms_v1_FrameHeader *header, uint64_t call_id);
void frame_set_ping(novakms_v1_FrameHeader *header, uint64_t token, bool is_ack);
void frame_set_goaway(novakms_v1_FrameHeader *header, uint64_t last_call_id,
                      const struct status *status);

/* These copy the code, text and reason of a response or goaway. An unknown code becomes UNKNOWN. A
 * missing reason is inferred (released.h). */
void frame_get_status(const novakms_v1_Response *response, struct status *out);
void frame_get_reason(const novakms_v1_Goaway *goaway, struct status *out);

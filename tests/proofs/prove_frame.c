/* SPDX-License-Identifier: Apache-2.0 */
/* frame_read, for any size limit and any input of up to 16 KiB. The stub of nanopb refuses everything, so
 * the proof covers the framing and our own decoder of requests. read_field and memcpy are stubs too. */
#include <pb_decode.h>

#include "proof.h"
#include "wire/frame.h"

#define INPUT_BYTES_MAX 16384

pb_istream_t pb_istream_from_buffer(const pb_byte_t *buf, size_t msglen) {
    CLAIM("nanopb gets readable bytes", IS_ACCESSIBLE(buf, msglen));
    return (pb_istream_t){ 0 };
}

bool pb_decode(pb_istream_t *stream, const pb_msgdesc_t *fields, void *dest_struct) {
    return false;
}

EXPORTED(bool stub_span_is_utf8(struct span text)) {
    CLAIM("a request has no text", false);
    return false;
}

/* Copies nothing. Its only caller copies the method's name. */
EXPORTED(void *stub_memcpy(void *to, const void *from, size_t len)) {
    CLAIM("the method's name is readable", IS_ACCESSIBLE(from, len));
    CLAIM("the method's name fits",
          IS_ACCESSIBLE(to, len) && len <= sizeof(((novakms_v1_Request *)NULL)->method.bytes));
    return to;
}

/* Consumes up to 15 bytes, and returns any number. */
EXPORTED(bool stub_read_field(struct reader *r, uint32_t key, uint64_t *number)) {
    struct span field = SPAN_EMPTY;
    *number = nondet_u64();
    return read_span(r, nondet_u64() % 16, &field).err == E_OK && nondet_bool();
}

EXPORTED(void prove_frame(void)) {
    const struct span in = proof_input(INPUT_BYTES_MAX);
    const size_t frame_bytes_max = nondet_u64();
    struct reader r = { in.ptr, in.len };
    struct frame frame;
    const char *why = NULL;
    if (frame_read(&r, frame_bytes_max, &frame, &why).err != E_OK) {
        CLAIM("an error consumes nothing", proof_is_unread(r, in));
        return;
    }
    CLAIM("the reader advances", proof_has_advanced(r, in));
    CLAIM("the frame is within the limit", in.len - r.len - FRAME_LENGTH_BYTES <= frame_bytes_max);
    CLAIM("the payload is in the input", proof_is_within(frame.payload, in));
    CLAIM("no byte is missing", frame_missing(in) == 0);
    REACHABLE();
}

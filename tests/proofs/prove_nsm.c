/* SPDX-License-Identifier: Apache-2.0 */
/* nsm_message_read, for any response of up to 9 bytes and names of one letter. That is only the shortest
 * valid response, plus one byte. cbor_skip and log_peer_text are stubs. */
#include "base/log.h"
#include "nitro/nsm_message.h"
#include "proof.h"

#define RESPONSE_BYTES_MAX 9

/* Fails, or consumes at least one byte. */
EXPORTED(RC stub_cbor_skip(struct reader *r)) {
    struct span skipped = SPAN_EMPTY;
    const size_t len = nondet_u64();
    ASSUME(len > 0);
    return read_span(r, len, &skipped);
}

EXPORTED(const char *stub_log_peer_text(struct span text, char *out)) {
    CLAIM("the error's name is readable", IS_ACCESSIBLE(text.ptr, text.len));
    out[0] = '\0';
    return out;
}

EXPORTED(void prove_nsm(void)) {
    const struct span in = proof_short_input(RESPONSE_BYTES_MAX);
    struct span field = SPAN_EMPTY;
    struct status why;
    if (nsm_message_read(in, "A", "d", &field, &why).err == E_OK) {
        CLAIM("the field is not empty", field.len > 0);
        CLAIM("the field is in the input", proof_is_within(field, in));
        REACHABLE();
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* der_read, for any tag and any input of up to 4 GiB. No stubs. */
#include "identity/der.h"
#include "proof.h"

EXPORTED(void prove_der(void)) {
    const struct span in = proof_input(PROOF_INPUT_BYTES_MAX);
    const uint8_t tag = nondet_u8();
    struct reader r = { in.ptr, in.len };
    struct span content = SPAN_EMPTY;
    if (der_read(&r, tag, &content).err != E_OK) {
        CLAIM("an error consumes nothing", proof_is_unread(r, in));
        return;
    }
    const size_t head_len = 2 + (size_t)(content.len >= 0x80) + (size_t)(content.len >= 0x100);
    CLAIM("the tag matches", in.ptr[0] == tag);
    CLAIM("the content is in the input", proof_is_within(content, in));
    CLAIM("the reader advances", proof_has_advanced(r, in));
    CLAIM("the length has its shortest form", in.len - r.len == head_len + content.len);
    REACHABLE();
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Maps user ids to contexts, one to one. See user_id.h. */
#include "formats/user_id.h"

#include "base/hex.h"
#include "crypto/sha256.h"

/* Encoding puts two hex digits after every %. */
#define HASHED_PREFIX "%%"

static RC write_encoded(struct span id, struct writer *out) {
    static const uint8_t digits[] = "0123456789ABCDEF";
    for (size_t i = 0; i < id.len; i++) {
        const uint8_t c = id.ptr[i];
        const uint8_t escaped[] = { '%', digits[c >> 4], digits[c & 15] };
        const bool is_plain = c > ' ' && c <= '~' && c != ':' && c != '#' && c != '%';
        TRY(is_plain ? write_u8(out, c)
                     : write_span(out, (struct span){ escaped, sizeof(escaped) }));
    }
    return OK;
}

RC user_id_write_context(struct span id, struct writer *name) {
    const size_t name_len = name->len;
    if (write_encoded(id, name).err == E_OK) {
        return OK;
    }
    uint8_t hash[SHA256_BYTES];
    char hex[HEX_TEXT_BYTES(SHA256_BYTES)];
    TRY(sha256(id, hash));
    hex_encode((struct span){ hash, sizeof(hash) }, hex);
    name->len = name_len;
    TRY(write_span(name, SPAN_LIT(HASHED_PREFIX)));
    return write_span(name, span_str(hex));
}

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

bool user_id_is_encoded(struct span context) {
    for (size_t i = 0; i < context.len; i++) {
        uint8_t c = 0;
        uint8_t bytes[3];
        struct writer again = { bytes, 0, sizeof(bytes) };
        const struct span rest = { context.ptr + i, context.len - i };
        if (rest.ptr[0] == '%' &&
            (rest.len < sizeof(bytes) ||
             hex_decode((struct span){ rest.ptr + 1, 2 }, &c, 1).err != E_OK ||
             write_encoded((struct span){ &c, 1 }, &again).err != E_OK ||
             !span_equal(writer_span(&again), (struct span){ rest.ptr, sizeof(bytes) }))) {
            return false;
        }
    }
    return true;
}

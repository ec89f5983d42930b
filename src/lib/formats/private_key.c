/* SPDX-License-Identifier: Apache-2.0 */
/* Writes private keys as text (private_key.h). */
#include "formats/private_key.h"

#include "base/hex.h"
#include "base/text.h"

#define PEM_LINE_BYTES ((size_t)48)

struct scratch {
    uint8_t bytes[3 * PEM_LINE_BYTES];
    char text[BASE64_TEXT_BYTES(PEM_LINE_BYTES)]; /* As long as a key in hex. */
};

static void scratch_close(struct scratch *scratch) {
    secret_wipe(scratch, sizeof(*scratch));
}

/* Some libraries need an EC key's optional public key. */
static RC write_der(const struct named_key *key, struct writer *der) {
    static const char *const prefixes[NAMED_KEY_HMAC_SHA256 + 1] = {
        [NAMED_KEY_SECP256K1] =
            "308184020100301006072a8648ce3d020106052b8104000a046d306b0201010420",
        [NAMED_KEY_ED25519] = "302e020100300506032b657004220420",
        [NAMED_KEY_P256] =
            "308187020100301306072a8648ce3d020106082a8648ce3d030107046d306b0201010420",
    };
    const char *why = "";
    ENSURE(prefixes[key->type] != NULL, INVALID);
    TRY(text_read_hex(span_str(prefixes[key->type]), der, &why));
    TRY(write_span(der, (struct span){ key->secret.bytes, KDF_NAMED_KEY_BYTES }));
    if (key->type == NAMED_KEY_ED25519) {
        return OK;
    }
    TRY(write_span(der, SPAN_LIT("\xa1\x44\x03\x42\x00")));
    return write_span(der, named_key_public(key));
}

RC private_key_write_pem(const struct named_key *key, struct writer *w) {
    AUTO(scratch_close) struct scratch s = { 0 };
    struct writer der = { s.bytes, 0, sizeof(s.bytes) };
    TRY(write_der(key, &der));
    TRY(write_span(w, SPAN_LIT("-----BEGIN PRIVATE KEY-----\n")));
    for (size_t at = 0; at < der.len; at += PEM_LINE_BYTES) {
        const size_t left = der.len - at;
        const size_t len = left < PEM_LINE_BYTES ? left : PEM_LINE_BYTES;
        base64_encode((struct span){ der.ptr + at, len }, s.text);
        TRY(write_span(w, (struct span){ (const uint8_t *)s.text, BASE64_TEXT_BYTES(len) - 1 }));
        TRY(write_u8(w, '\n'));
    }
    return write_span(w, SPAN_LIT("-----END PRIVATE KEY-----"));
}

RC private_key_write_solana(const struct named_key *key, struct writer *w) {
    ENSURE(key->type == NAMED_KEY_ED25519, INVALID);
    for (size_t i = 0; i < sizeof(key->secret.ed25519); i++) {
        /* n / 100 and n / 10, without a division. A leading zero lacks the bit 0x10, which makes it a space. */
        const uint32_t n = key->secret.ed25519[i];
        const uint32_t hundreds = (n * 41) >> 12;
        const uint32_t tens = (n * 205) >> 11;
        TRY(write_u8(w, i == 0 ? '[' : ','));
        TRY(write_u8(w, (uint8_t)(' ' | (n + 256 - 100) >> 8 << 4 | hundreds)));
        TRY(write_u8(w, (uint8_t)(' ' | (n + 256 - 10) >> 8 << 4 | (tens - 10 * hundreds))));
        TRY(write_u8(w, (uint8_t)('0' | (n - 10 * tens))));
    }
    return write_u8(w, ']');
}

RC private_key_write(const struct named_key *key, struct writer *w) {
    AUTO(scratch_close) struct scratch s = { 0 };
    if (key->type != NAMED_KEY_SECP256K1) {
        return key->type == NAMED_KEY_ED25519 ? private_key_write_solana(key, w)
                                              : private_key_write_pem(key, w);
    }
    hex_encode((struct span){ key->secret.bytes, KDF_NAMED_KEY_BYTES }, s.text);
    TRY(write_span(w, SPAN_LIT("0x")));
    return write_span(w, (struct span){ (const uint8_t *)s.text, sizeof(s.text) - 1 });
}

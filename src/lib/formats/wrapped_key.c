/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts and opens wrapped keys (wrapped_key.h). The plaintext is the key's id, and then the key. */
#include "formats/wrapped_key.h"

#include "crypto/named_key.h"

#define LABEL "nova-kms import 1"
#define PLAIN_BYTES_MAX (WRAPPED_KEY_BYTES_MAX - AGE_OVERHEAD_BYTES_MAX)

static void plain_close(struct wrapped_key *plain) {
    secret_wipe(plain, sizeof(*plain));
}

static RC write_id(const struct named_key_id *id, struct writer *w) {
    ENSURE(named_key_is_name(id->name) && named_key_is_imported(id->name), INVALID);
    ENSURE(named_key_can_sign(id->type) && id->version == 1, INVALID);
    TRY(write_span(w, SPAN_LIT(LABEL)));
    TRY(write_u64(w, id->app_id));
    TRY(write_u8(w, (uint8_t)id->type));
    TRY(write_u8(w, (uint8_t)id->name.len));
    return write_span(w, id->name);
}

RC wrapped_key_seal(const struct age_recipient *recipient, const struct named_key_id *id,
                    const uint8_t secret[static WRAPPED_KEY_SECRET_BYTES],
                    struct wrapped_key *out) {
    AUTO(plain_close) struct wrapped_key plain = { 0 };
    struct writer w = { plain.bytes, 0, PLAIN_BYTES_MAX };
    TRY(write_id(id, &w));
    TRY(write_span(&w, (struct span){ secret, WRAPPED_KEY_SECRET_BYTES }));
    return age_seal(recipient, writer_span(&w), out->bytes, &out->len);
}

RC wrapped_key_open(const struct kdf_app *app, const struct named_key_id *id, struct span file,
                    struct named_key *out) {
    AUTO(named_key_close) struct named_key identity = { 0 };
    AUTO(plain_close) struct wrapped_key plain = { 0 };
    uint8_t expected[PLAIN_BYTES_MAX] = { 0 };
    struct writer w = { expected, 0, sizeof(expected) };
    named_key_close(out);
    TRY(write_id(id, &w));
    ENSURE(file.len > 0 && file.len <= sizeof(plain.bytes), BAD_AUTH);
    TRY(named_key_derive_importer(app, id->generation, &identity));
    struct rc rc = age_open(identity.secret.bytes, file, plain.bytes, &plain.len);
    if (rc.err == E_OK) {
        ENSURE(plain.len == w.len + WRAPPED_KEY_SECRET_BYTES &&
                   secret_equal(plain.bytes, expected, w.len),
               BAD_AUTH);
        rc = named_key_from_bytes(id->type, plain.bytes + w.len, out);
    }
    return rc.err == E_OK || rc.err == E_CRYPTO ? rc : ERR(BAD_AUTH);
}

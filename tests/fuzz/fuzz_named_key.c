/* SPDX-License-Identifier: Apache-2.0 */
/* The hostile inputs of named keys: a ciphertext, a MAC, a wrapped key, and a statement's file. */
#include <stdlib.h>

#include "crypto/named_key.h"
#include "formats/public_key.h"
#include "formats/wrapped_key.h"
#include "fuzz.h"

/* Only a ciphertext that the key made decrypts, so encrypting the result reproduces the input. */
static void fuzz_ciphertext(struct span input) {
    struct named_key_id id = { 7, SPAN_LIT("orders"), NAMED_KEY_XAES_256_GCM, 0, 0 };
    if (named_key_read_header(input, &id).err != E_OK) {
        return;
    }
    uint8_t master[KDF_MASTER_BYTES]; /* That of the test vectors, which the corpus comes from. */
    for (size_t i = 0; i < sizeof(master); i++) {
        master[i] = (uint8_t)i;
    }
    struct kdf_app app;
    struct named_key key;
    ASSERT(kdf_app_init(&app, master, id.app_id).err == E_OK);
    ASSERT(named_key_derive(&app, &id, &key).err == E_OK);
    uint8_t scratch[NAMED_KEY_SCRATCH_BYTES];
    const struct named_key_cipher cipher = { &key, &id, SPAN_EMPTY, scratch };
    uint8_t *bytes = malloc(input.len);
    ASSERT(bytes != NULL);
    const struct span plain = { bytes + NAMED_KEY_BODY_OFFSET,
                                input.len - NAMED_KEY_OVERHEAD_BYTES };
    const struct rc rc = named_key_decrypt(&cipher, input, bytes + NAMED_KEY_BODY_OFFSET);
    if (rc.err == E_OK) {
        named_key_encrypt(&cipher, input.ptr + NAMED_KEY_HEADER_BYTES, plain, bytes);
        ASSERT(span_equal((struct span){ bytes, input.len }, input));
    } else {
        ASSERT(rc.err == E_BAD_AUTH && span_is_zero(plain));
    }
    free(bytes);
}

/* Whatever parses can be written again, and verifies under no made-up signer. */
static void fuzz_statement(struct span input) {
    struct public_key_statement statement;
    struct status why = { 0 };
    const struct rc rc = public_key_from_json(input, &statement, &why);
    ASSERT((rc.err == E_OK) == (why.text[0] == '\0'));
    if (rc.err == E_OK) {
        const struct public_key_expected expected = { { { 1 } },
                                                      statement.app_id,
                                                      span_str(statement.name) };
        ASSERT(public_key_verify(&statement, &expected, &why).err == E_BAD_AUTH);
        json_t *object = public_key_to_json(&statement);
        ASSERT(object != NULL);
        json_decref(object);
    }
}

/* Anybody can encrypt to an import recipient, so the plaintext is hostile too. fuzz_methods changes the file. */
static void fuzz_wrapped_key(struct span plain) {
    static const uint8_t master[KDF_MASTER_BYTES] = { 1 };
    const struct named_key_id id = { 7, SPAN_LIT(".import/k"), NAMED_KEY_P256, 0, 1 };
    uint8_t file[WRAPPED_KEY_BYTES_MAX + AGE_OVERHEAD_BYTES_MAX];
    size_t len = 0;
    struct kdf_app app;
    struct named_key key;
    struct age_recipient recipient;
    if (plain.len > WRAPPED_KEY_BYTES_MAX || !span_has_prefix(plain, SPAN_LIT("n"))) {
        return; /* The other parsers are much faster. */
    }
    ASSERT(kdf_app_init(&app, master, id.app_id).err == E_OK);
    ASSERT(named_key_derive_importer(&app, 0, &key).err == E_OK);
    memcpy(recipient.key, key.public_key, sizeof(recipient.key));
    ASSERT(age_seal(&recipient, plain, file, &len).err == E_OK);
    const struct rc rc = wrapped_key_open(&app, &id, (struct span){ file, len }, &key);
    const struct span secret = { key.secret.bytes, WRAPPED_KEY_SECRET_BYTES };
    if (rc.err == E_OK) {
        ASSERT(span_equal(secret, (struct span){ plain.ptr + plain.len - secret.len, secret.len }));
    } else {
        ASSERT(rc.err == E_BAD_AUTH && span_is_zero(secret));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint32_t version = 0;
    if (named_key_read_mac((struct span){ data, size }, &version).err == E_OK) {
        ASSERT(size == NAMED_KEY_MAC_BYTES && version >= 1 && version <= NAMED_KEY_VERSION_MAX);
    }
    fuzz_ciphertext((struct span){ data, size });
    fuzz_wrapped_key((struct span){ data, size });
    fuzz_statement((struct span){ data, size });
    return 0;
}

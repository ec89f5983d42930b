/* SPDX-License-Identifier: Apache-2.0 */
/* What Odyn answers. The first byte chooses the call, the rest is the body of the answer. */
#include <stdlib.h>
#include <string.h>

#include "base/secret_json.h"
#include "fuzz.h"
#include "odyn/response.h"

/* A refusal has a sentence. */
static void check(struct rc rc, const struct status *why) {
    ASSERT((rc.err == E_OK) == (why->text[0] == '\0'));
}

static void try_signatures(const struct odyn_answer *answer) {
    struct status why = { .code = STATUS_OK };
    struct odyn_signature signature;
    struct rc rc = odyn_answer_sign(answer, &signature, &why);
    check(rc, &why);
    ASSERT(rc.err != E_OK || signature.signature.bytes[ETH_SIGNATURE_BYTES - 1] >= 27);
    why = (struct status){ .code = STATUS_OK };
    struct odyn_raw_tx raw;
    struct wallet wallet;
    rc = odyn_answer_sign_tx(answer, &raw, &wallet, &why);
    check(rc, &why);
    ASSERT(rc.err != E_OK || raw.len <= sizeof(raw.bytes));
}

static void try_keys(const struct odyn_answer *answer) {
    struct status why = { .code = STATUS_OK };
    struct wallet wallet;
    struct rc rc = odyn_answer_address(answer, &wallet, &why);
    check(rc, &why);
    why = (struct status){ .code = STATUS_OK };
    struct envelope_public key;
    rc = odyn_answer_encryption_key(answer, &key, &why);
    check(rc, &why);
    why = (struct status){ .code = STATUS_OK };
    struct odyn_encrypted sealed;
    rc = odyn_answer_encrypt(answer, &sealed, &key, &why);
    check(rc, &why);
    ASSERT(rc.err != E_OK || sealed.len <= sizeof(sealed.bytes));
}

/* What was taken is written and taken again: it must be the same text. */
static void try_secret(const struct odyn_answer *answer) {
    struct status why = { .code = STATUS_OK };
    struct span text = SPAN_EMPTY;
    struct rc rc = odyn_answer_secret(answer, "plaintext", &text, &why);
    check(rc, &why);
    if (rc.err != E_OK) {
        return;
    }
    const size_t room = 6 * text.len + 32;
    uint8_t *again = malloc(room);
    ASSERT(again != NULL);
    struct writer w = { again, 0, room };
    ASSERT(write_span(&w, SPAN_LIT("{\"plaintext\":")).err == E_OK);
    ASSERT(secret_json_write_string(&w, text).err == E_OK);
    ASSERT(write_span(&w, SPAN_LIT("}")).err == E_OK);
    struct secret_json_member back = { .name = "plaintext" };
    ASSERT(secret_json_read_object(writer_span(&w), &back, 1).err == E_OK);
    const size_t back_len = secret_json_text(&back, again);
    ASSERT(span_equal(text, (struct span){ again, back_len }));
    free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) {
        return 0;
    }
    const size_t len = size - 1;
    uint8_t *copy = malloc(len == 0 ? 1 : len);
    ASSERT(copy != NULL);
    memcpy(copy, data + 1, len);
    const struct odyn_answer answer = { .path = "/v1/fuzz", .text = { copy, len } };
    switch (data[0]) {
    case 's':
        try_signatures(&answer);
        break;
    case 'k':
        try_keys(&answer);
        break;
    default:
        try_secret(&answer);
        break;
    }
    free(copy);
    return 0;
}

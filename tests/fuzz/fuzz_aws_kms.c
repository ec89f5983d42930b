/* SPDX-License-Identifier: Apache-2.0 */
/* The parsers of the agent's AWS KMS port. An input is tried as a blob, as a key id, as a Recipient's
 * document, and as a request: the X-Amz-Target header, a newline and the body. */
#include "aws_kms/blob.h"
#include "aws_kms/created.h"
#include "aws_kms/response.h"
#include "base/hex.h"
#include "base/secret_json.h"
#include "base/text.h"
#include "fuzz.h"

#define ARENA_BYTES ((size_t)16 * 1024 * 1024)
#define APP_ID 1001

static void try_blob(struct span input, struct arena *arena) {
    struct aws_blob blob = { 0 };
    struct span again = SPAN_EMPTY;
    if (aws_blob_read(input, &blob).err == E_OK) {
        ASSERT(text_find(child_name_parent(blob.name), "@").len == 0);
        ASSERT(aws_blob_write(&blob, arena, &again).err == E_OK);
        ASSERT(span_equal(again, input));
    }
}

/* A returned ARN names the same key, and all that follows # is the context. */
static void try_key_id(struct span input) {
    struct aws_key_id id = { .account = APP_ID, .region = aws_region_of(input) };
    struct aws_key_id again = { .account = APP_ID };
    uint8_t names[2][CHILD_NAME_BYTES_MAX];
    if (aws_key_id_read(input, names[0], &id).err == E_OK) {
        char arn[AWS_ARN_TEXT_BYTES];
        (void)aws_key_id_format(&id, arn);
        ASSERT(aws_key_id_read(span_str(arn), names[1], &again).err == E_OK);
        ASSERT(span_equal(again.name, id.name) && again.version == id.version);
        const struct span context = text_find(input, "#");
        ASSERT(context.len == 0 || span_equal(context, text_find(id.name, "#")));
    }
}

static void try_document(struct span input, struct arena *arena) {
    const struct aws_recipient *recipient = NULL;
    struct status why = { 0 };
    struct span envelope = SPAN_EMPTY;
    const struct rc rc = aws_recipient_make(input, arena, &recipient, &why);
    ASSERT(rc.err == E_OK || rc.err == E_MALFORMED);
    if (rc.err == E_OK) {
        ASSERT(aws_recipient_encrypt(recipient, input, arena, &envelope).err == E_OK);
        ASSERT(envelope.len > input.len);
    }
}

/* Returns the curve's generator, because Verify parses a signature only if the public key is valid. */
static struct span public_key_of(enum named_key_type type,
                                 uint8_t bytes[NAMED_KEY_PUBLIC_BYTES_MAX]) {
    static const char *const generators[NAMED_KEY_HMAC_SHA256 + 1] = {
        [NAMED_KEY_SECP256K1] = "0479be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798"
                                "483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8",
        [NAMED_KEY_P256] = "046b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296"
                           "4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5",
        [NAMED_KEY_ED25519] = "5866666666666666666666666666666666666666666666666666666666666666",
    };
    const size_t len = named_key_public_len(type);
    if (generators[type] != NULL) {
        ASSERT(hex_decode(span_str(generators[type]), bytes, len).err == E_OK);
    }
    return (struct span){ bytes, len };
}

/* The file has only keys for CreateKey, all of one type. */
static bool find(const void *type, struct span name, uint32_t version, struct aws_declared *out) {
    *out = (struct aws_declared){ *(const enum named_key_type *)type, true, false, 2, { 0 } };
    return span_has_prefix(name, SPAN_LIT("aws/")) && version <= 2;
}

static RC serve(struct span input, enum named_key_type type, struct arena *arena, struct span *out,
                struct aws_error *error) {
    uint8_t bytes[NAMED_KEY_PUBLIC_BYTES_MAX] = { 0 };
    const struct span body = text_find(input, "\n");
    const struct span target = { input.ptr, input.len - body.len };
    const struct aws_file file = { &type, find };
    struct aws_request request = { .arena = arena,
                                   .file = &file,
                                   .accepts_recipient = true,
                                   .id = { .account = APP_ID, .region = aws_region_of(input) } };
    TRY(aws_request_read(&request, target, body, error));
    if (request.operation == AWS_LIST_KEYS || request.operation == AWS_LIST_ALIASES) {
        const struct span names[] = { span_str("a"), span_str("b"), span_str("c") };
        return aws_response_list(&request, names, 3, out);
    }
    TRY(request.operation == AWS_CREATE_KEY ? aws_created_make(&request, bytes, error) : OK);
    TRY(aws_request_fit(&request, type, error));
    const struct aws_result result = {
        .type = type,
        .plaintext = request.input,
        .ciphertext = request.input,
        .signature = { bytes, type == NAMED_KEY_HMAC_SHA256 ? NAMED_KEY_MAC_BYTES : 64 },
        .public_key = public_key_of(type, bytes),
        .mac_version = 1,
        .newest_version = 2
    };
    return aws_response_write(&request, &result, out, error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct span input = { data, size };
    AUTO(arena_close) struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    try_blob(input, &arena);
    try_key_id(input);
    try_document(input, &arena);
    for (unsigned type = NAMED_KEY_XAES_256_GCM; type <= NAMED_KEY_HMAC_SHA256; type++) {
        uint8_t buffer[AWS_ERROR_BYTES];
        struct aws_error error = { 0 };
        struct span response = SPAN_EMPTY;
        const struct rc rc = serve(input, (enum named_key_type)type, &arena, &response, &error);
        ASSERT(rc.err != E_NOMEM);  /* Every response fits its buffer. */
        ASSERT(rc.err != E_CRYPTO); /* Every public key is valid. */
        if (rc.err != E_OK) {
            response = aws_response_error(&error, buffer);
        }
        ASSERT(secret_json_read_object(response, NULL, 0).err == E_OK);
        arena_reset(&arena);
    }
    return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* What strangers and applications send to the HTTP API. The first byte chooses the piece. */
#include <stdlib.h>

#include "base/err.h"
#include "fuzz.h"
#include "http_api/envelope.h"
#include "http_api/form.h"
#include "http_api/proof.h"
#include "http_api/result.h"

/* What a string stands for is UTF-8, and read again, written as JSON, the same. */
static void check_string(const struct secret_json_member *member) {
    uint8_t *text = malloc(member->text.len + 1);
    ASSERT(text != NULL);
    size_t len = secret_json_text(member, text);
    ASSERT(len <= member->text.len);
    ASSERT(span_is_utf8((struct span){ text, len }));
    free(text);
}

static void fuzz_body(struct span in) {
    static const uint8_t der[] = { 0xab, 0xcd };
    struct http_api_body body = { 0 };
    struct odyn_ciphertext sealed = { 0 };
    size_t at = 0;
    struct rc rc = http_api_body_read(in, &body, &at);
    ASSERT(at <= in.len);
    if (rc.err != E_OK) {
        return;
    }
    if (body.nonce.kind == SECRET_JSON_STRING) {
        check_string(&body.nonce);
    }
    (void)http_api_envelope_open(&body, (struct span){ der, sizeof(der) }, &sealed);
}

/* Whatever is taken is written into an answer that is read again. */
static void fuzz_fields(enum platform_call_kind kind, struct span in) {
    struct arena arena;
    struct platform_fields fields = { 0 };
    struct span text = SPAN_EMPTY;
    arena_init(&arena, 1 << 20);
    if (platform_fields_read(kind, in, &arena, &fields) == PLATFORM_FINE) {
        const struct http_api_result result = { .app_id = 1,
                                                .name = kind == PLATFORM_DERIVE ? fields.path
                                                                                : fields.key,
                                                .bytes = fields.value };
        struct rc rc = http_api_result_write(kind, &result, &arena, &text);
        ASSERT(rc.err == E_OK);
        struct secret_json_object object = { 0 };
        struct reader r = { text.ptr, text.len };
        rc = secret_json_read(&r, &object);
        ASSERT(rc.err == E_OK && r.len == 0 && object.is_object);
    }
    arena_close(&arena);
}

static void fuzz_url(struct span in) {
    struct span raw = in;
    (void)http_api_form_field(in, "key", &raw);
    uint8_t *plain = malloc(raw.len + 1);
    uint8_t *repaired = malloc(HTTP_API_FORM_REPAIRED_BYTES(raw.len) + 1);
    ASSERT(plain != NULL && repaired != NULL);
    size_t len = http_api_form_decode(raw, plain);
    ASSERT(len <= raw.len);
    len = http_api_form_repair((struct span){ plain, len }, repaired);
    ASSERT(span_is_utf8((struct span){ repaired, len }));
    free(plain);
    free(repaired);
}

/* Lines: signature, nonce, timestamp, wallet. Nobody can guess a nonce that counts. */
static void fuzz_proof(struct span in) {
    static uint8_t key[HTTP_API_NONCE_KEY_BYTES] = { 1 };
    const struct secret secret = { key, sizeof(key) };
    const struct wallet node = { { 1 } };
    const struct http_api_proof_cfg cfg = { { &secret, 0 }, &node, 0 };
    struct span lines[4] = { SPAN_EMPTY, SPAN_EMPTY, SPAN_EMPTY, SPAN_EMPTY };
    for (size_t i = 0; i < 4 && in.len > 0; i++) {
        const uint8_t *end = memchr(in.ptr, '\n', in.len);
        size_t len = end == NULL ? in.len : (size_t)(end - in.ptr);
        lines[i] = (struct span){ in.ptr, len };
        size_t taken = end == NULL ? len : len + 1;
        in = (struct span){ in.ptr + taken, in.len - taken };
    }
    struct wallet wallet = { 0 };
    uint64_t id = 0;
    const struct http_api_proof proof = { lines[0], lines[1], lines[2], lines[3] };
    ASSERT(http_api_proof_check(&cfg, &proof, &wallet, &id) != PLATFORM_FINE);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) {
        return 0;
    }
    struct span in = { data + 1, size - 1 };
    switch (data[0]) {
    case 'b':
        fuzz_body(in);
        break;
    case 'd':
        fuzz_fields(PLATFORM_DERIVE, in);
        break;
    case 'p':
        fuzz_fields(PLATFORM_PUT, in);
        break;
    case 'x':
        fuzz_fields(PLATFORM_DELETE, in);
        break;
    case 'u':
        fuzz_url(in);
        break;
    case 'h':
        fuzz_proof(in);
        break;
    default:
        break;
    }
    return 0;
}

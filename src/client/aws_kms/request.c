/* SPDX-License-Identifier: Apache-2.0 */
/* The operations of the AWS KMS port, their fields and their limits. See request.h. */
#include "aws_kms/request.h"

#include "aws_kms/blob.h"
#include "base/hex.h"
#include "base/secret_json.h"
#include "base/text.h"
#include "crypto/sha256.h"

/* The limits are AWS's, except for the node's shortest data key. */
#define PLAIN_BYTES_MAX 4096u
#define BLOB_BYTES_MAX 6144u
#define DATA_KEY_BYTES_MIN 16u
#define DATA_KEY_BYTES_MAX 1024u
#define LIMIT_DEFAULT 100u
#define LIMIT_MAX 1000u
#define QUOTED_BYTES 64

enum field {
    KEY_ID,
    PLAINTEXT,
    BLOB,
    CONTEXT,
    CIPHER,
    KEY_SPEC,
    LENGTH,
    MESSAGE,
    MESSAGE_TYPE,
    ALGORITHM,
    SIGNATURE,
    LIMIT,
    MARKER,
    GRANTS,
    DRY_RUN,
    FIELD_COUNT
};

static const char *const field_names[FIELD_COUNT] = {
    [KEY_ID] = "KeyId",
    [PLAINTEXT] = "Plaintext",
    [BLOB] = "CiphertextBlob",
    [CONTEXT] = "EncryptionContext",
    [CIPHER] = "EncryptionAlgorithm",
    [KEY_SPEC] = "KeySpec",
    [LENGTH] = "NumberOfBytes",
    [MESSAGE] = "Message",
    [MESSAGE_TYPE] = "MessageType",
    [ALGORITHM] = "SigningAlgorithm",
    [SIGNATURE] = "Signature",
    [LIMIT] = "Limit",
    [MARKER] = "Marker",
    [GRANTS] = "GrantTokens",
    [DRY_RUN] = "DryRun",
};

struct parser {
    struct aws_request *out;
    struct aws_error *error;
    struct secret_json_member fields[FIELD_COUNT]; /* A null is absent. */
};

/* ---- Values ---- */

static bool has(const struct parser *p, enum field field) {
    return p->fields[field].kind != SECRET_JSON_ABSENT;
}

static bool is_literal(const struct secret_json_member *value, const char *word) {
    return value->kind == SECRET_JSON_OTHER && span_equal(value->text, span_str(word));
}

static RC unescape(const struct parser *p, const struct secret_json_member *string,
                   struct span *out) {
    uint8_t *text = arena_take(p->out->arena, string->text.len + 1);
    ENSURE(text != NULL, NOMEM);
    *out = (struct span){ text, secret_json_text(string, text) };
    return OK;
}

static RC read_text(const struct parser *p, enum field field, struct span *out) {
    if (p->fields[field].kind != SECRET_JSON_STRING || p->fields[field].text.len == 0) {
        return AWS_FAIL(p->error, "Validation", "%s must be a string that is not empty",
                        field_names[field]);
    }
    return unescape(p, &p->fields[field], out);
}

static RC read_bytes(const struct parser *p, enum field field, size_t len_max, struct span *out) {
    struct span text = SPAN_EMPTY;
    TRY(read_text(p, field, &text));
    uint8_t *bytes = arena_take(p->out->arena, BASE64_BYTES_MAX(text.len) + 1);
    ENSURE(bytes != NULL, NOMEM);
    out->ptr = bytes;
    if (base64_decode(text, bytes, &out->len).err != E_OK || out->len > len_max) {
        return AWS_FAIL(p->error, "Validation", "%s must be 1 to %zu bytes in base64",
                        field_names[field], len_max);
    }
    return OK;
}

static RC read_number(const struct parser *p, enum field field, unsigned min, unsigned max,
                      uint32_t *out) {
    uint64_t number = 0;
    if (bytes_parse_decimal(p->fields[field].text, max, &number).err != E_OK || number < min) {
        return AWS_FAIL(p->error, "Validation", "%s must be %u to %u", field_names[field], min,
                        max);
    }
    *out = (uint32_t)number;
    return OK;
}

static RC read_choice(const struct parser *p, enum field field, const char *first,
                      const char *second, bool *is_second) {
    struct span text = SPAN_EMPTY;
    TRY(read_text(p, field, &text));
    *is_second = span_equal(text, span_str(second));
    if (!*is_second && !span_equal(text, span_str(first))) {
        return AWS_FAIL(p->error, "Validation", "%s must be %s or %s", field_names[field], first,
                        second);
    }
    return OK;
}

/* ---- Operations ---- */

static RC read_key_id(const struct parser *p) {
    struct span text = SPAN_EMPTY;
    TRY(read_text(p, KEY_ID, &text));
    uint8_t *name = arena_take(p->out->arena, CHILD_NAME_BYTES_MAX);
    ENSURE(name != NULL, NOMEM);
    const struct rc rc = aws_key_id_read(text, name, &p->out->id);
    if (rc.err == E_DENIED) {
        char account[AWS_ACCOUNT_TEXT_BYTES];
        return AWS_FAIL(p->error, "NotFound", "the ARN's account must be the app id, %s",
                        aws_account_format(p->out->id.account, account));
    }
    if (rc.err != E_OK) {
        return AWS_FAIL(p->error, "NotFound",
                        "KeyId must be NAME, alias/NAME or an ARN, followed by "
                        "[:VERSION][#CONTEXT], in at most 255 bytes; a context is printable ASCII "
                        "without space, : or #");
    }
    return OK;
}

static RC read_cipher(const struct parser *p) {
    if (has(p, CIPHER)) {
        TRY(read_text(p, CIPHER, &p->out->algorithm));
    }
    if (!has(p, CONTEXT)) {
        return OK;
    }
    struct rc rc = ERR(MALFORMED);
    if (p->fields[CONTEXT].kind == SECRET_JSON_OTHER) {
        rc = aws_context_encode(p->fields[CONTEXT].text, p->out->arena, &p->out->context);
    }
    if (rc.err == E_MALFORMED || rc.err == E_TOO_BIG) {
        return AWS_FAIL(p->error, "Validation",
                        "EncryptionContext must map different keys to strings, in at most 64 KiB");
    }
    return rc;
}

static RC read_encrypt(const struct parser *p) {
    TRY(read_key_id(p));
    TRY(read_bytes(p, PLAINTEXT, PLAIN_BYTES_MAX, &p->out->input));
    return read_cipher(p);
}

/* Says what the caller has probably passed in place of a blob. */
static const char *diagnose_blob(const struct parser *p, struct span bytes) {
    struct writer w = { arena_take(p->out->arena, bytes.len + 1), 0, bytes.len };
    struct aws_blob blob = { 0 };
    const char *why = "";
    const char *encoded = NULL;
    if (w.ptr != NULL && text_read_hex(bytes, &w, &why).err == E_OK) {
        encoded = "is a blob as hex text; decode it, and pass the bytes";
    } else if (w.ptr != NULL) {
        w.len = 0;
        encoded = text_read_base64(text_trim(bytes), &w, &why).err == E_OK
                      ? "is a blob as base64 text; decode it, and pass the bytes"
                      : NULL;
    }
    const struct span inner = encoded == NULL ? bytes : writer_span(&w);
    if (inner.len > 0 && inner.ptr[0] == NAMED_KEY_CIPHERTEXT_FORMAT) {
        return "looks like a ciphertext of novakmsctl or an SDK. This port's format differs, so "
               "decrypt it where it was made";
    }
    return encoded != NULL && aws_blob_read(inner, &blob).err == E_OK
               ? encoded
               : "is damaged, or is not from Nova KMS";
}

static RC read_decrypt(const struct parser *p) {
    struct span bytes = SPAN_EMPTY;
    struct aws_blob blob = { 0 };
    TRY(read_bytes(p, BLOB, BLOB_BYTES_MAX, &bytes));
    if (aws_blob_read(bytes, &blob).err != E_OK) {
        return AWS_FAIL(p->error, "InvalidCiphertext", "CiphertextBlob %s",
                        diagnose_blob(p, bytes));
    }
    p->out->id.name = blob.name;
    p->out->input = blob.ciphertext;
    if (has(p, KEY_ID)) {
        TRY(read_key_id(p));
    }
    if (!span_equal(p->out->id.name, blob.name)) {
        return AWS_FAIL(p->error, "IncorrectKey",
                        "CiphertextBlob belongs to another key than KeyId");
    }
    return read_cipher(p);
}

static RC read_data_key(const struct parser *p) {
    TRY(read_key_id(p));
    TRY(read_cipher(p));
    if (has(p, LENGTH) == has(p, KEY_SPEC)) {
        return AWS_FAIL(p->error, "Validation", "pass either NumberOfBytes or KeySpec");
    }
    if (has(p, LENGTH)) {
        return read_number(p, LENGTH, DATA_KEY_BYTES_MIN, DATA_KEY_BYTES_MAX,
                           &p->out->data_key_len);
    }
    bool is_256 = false;
    TRY(read_choice(p, KEY_SPEC, "AES_128", "AES_256", &is_256));
    p->out->data_key_len = is_256 ? 32 : 16;
    return OK;
}

static RC read_sign(const struct parser *p) {
    TRY(read_key_id(p));
    TRY(read_bytes(p, MESSAGE, PLAIN_BYTES_MAX, &p->out->input));
    if (has(p, MESSAGE_TYPE)) {
        TRY(read_choice(p, MESSAGE_TYPE, "RAW", "DIGEST", &p->out->is_digest));
    }
    return read_text(p, ALGORITHM, &p->out->algorithm);
}

static RC read_verify(const struct parser *p) {
    TRY(read_sign(p));
    return read_bytes(p, SIGNATURE, BLOB_BYTES_MAX, &p->out->signature);
}

static RC read_list(const struct parser *p) {
    p->out->limit = LIMIT_DEFAULT;
    if (has(p, LIMIT)) {
        TRY(read_number(p, LIMIT, 1, LIMIT_MAX, &p->out->limit));
    }
    if (has(p, MARKER) &&
        read_number(p, MARKER, 1, AWS_MARKER_MAX, &p->out->first_idx).err != E_OK) {
        return AWS_FAIL(p->error, "InvalidMarker", "Marker must be a response's NextMarker");
    }
    return OK;
}

#define BIT(field) (1U << (field))
/* Grant tokens can only add permissions, so ignoring them changes no result. */
#define KEY_FIELDS (BIT(KEY_ID) | BIT(GRANTS))
#define CIPHER_FIELDS (KEY_FIELDS | BIT(DRY_RUN) | BIT(CONTEXT))
#define DATA_KEY_FIELDS (CIPHER_FIELDS | BIT(KEY_SPEC) | BIT(LENGTH))
#define SIGN_FIELDS (KEY_FIELDS | BIT(DRY_RUN) | BIT(MESSAGE) | BIT(MESSAGE_TYPE) | BIT(ALGORITHM))

static const struct operation {
    const char *target;
    struct rc (*read)(const struct parser *p);
    unsigned fields;
    enum { ANY_KEY, CIPHER_KEY, SIGNING_KEY } needs;
} operations[] = {
    [AWS_ENCRYPT] = { "TrentService.Encrypt", read_encrypt,
                      CIPHER_FIELDS | BIT(CIPHER) | BIT(PLAINTEXT), CIPHER_KEY },
    [AWS_DECRYPT] = { "TrentService.Decrypt", read_decrypt, CIPHER_FIELDS | BIT(CIPHER) | BIT(BLOB),
                      CIPHER_KEY },
    [AWS_GENERATE_DATA_KEY] = { "TrentService.GenerateDataKey", read_data_key, DATA_KEY_FIELDS,
                                CIPHER_KEY },
    [AWS_GENERATE_DATA_KEY_WITHOUT_PLAINTEXT] = { "TrentService.GenerateDataKeyWithoutPlaintext",
                                                  read_data_key, DATA_KEY_FIELDS, CIPHER_KEY },
    [AWS_SIGN] = { "TrentService.Sign", read_sign, SIGN_FIELDS, SIGNING_KEY },
    [AWS_VERIFY] = { "TrentService.Verify", read_verify, SIGN_FIELDS | BIT(SIGNATURE),
                     SIGNING_KEY },
    [AWS_GET_PUBLIC_KEY] = { "TrentService.GetPublicKey", read_key_id, KEY_FIELDS, SIGNING_KEY },
    [AWS_DESCRIBE_KEY] = { "TrentService.DescribeKey", read_key_id, KEY_FIELDS, ANY_KEY },
    [AWS_LIST_KEYS] = { "TrentService.ListKeys", read_list, BIT(LIMIT) | BIT(MARKER), ANY_KEY },
};

/* ---- The request ---- */

static RC add_field(struct parser *p, struct span name, const struct secret_json_member *value) {
    size_t i = 0;
    while (i < FIELD_COUNT && !span_equal(name, span_str(field_names[i]))) {
        i++;
    }
    if (i == FIELD_COUNT || (operations[p->out->operation].fields & BIT(i)) == 0 ||
        (i == DRY_RUN && !is_literal(value, "false"))) {
        char quoted[QUOTED_BYTES];
        return AWS_FAIL(p->error, "UnsupportedOperation",
                        "Nova KMS does not support the field %s here",
                        text_escape(name, quoted, sizeof(quoted)));
    }
    if (has(p, (enum field)i)) {
        return AWS_FAIL(p->error, "Serialization", "%s occurs twice", field_names[i]);
    }
    p->fields[i] = *value;
    return OK;
}

static RC read_body(struct parser *p, struct span body) {
    if (secret_json_read_object(body, NULL, 0).err != E_OK) {
        return AWS_FAIL(p->error, "Serialization", "the body must be a JSON object");
    }
    struct reader r = { body.ptr, body.len };
    struct secret_json_member key = { 0 };
    struct secret_json_member value = { 0 };
    while (secret_json_next(&r, &key, &value)) {
        if (is_literal(&value, "null")) {
            continue;
        }
        struct span name = SPAN_EMPTY;
        TRY(unescape(p, &key, &name));
        TRY(add_field(p, name, &value));
    }
    return operations[p->out->operation].read(p);
}

RC aws_request_read(struct aws_request *request, struct span target, struct span body,
                    struct aws_error *error) {
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        if (span_equal(target, span_str(operations[i].target))) {
            struct parser p = { .out = request, .error = error };
            request->operation = (enum aws_operation)i;
            return read_body(&p, body);
        }
    }
    char quoted[QUOTED_BYTES];
    return AWS_FAIL(error, "UnsupportedOperation",
                    "Nova KMS does not support %s; see man novakms-agent",
                    text_escape(target, quoted, sizeof(quoted)));
}

static RC hash_message(struct aws_request *request) {
    uint8_t *digest = arena_take(request->arena, SHA256_BYTES);
    ENSURE(digest != NULL, NOMEM);
    TRY(sha256(request->input, digest));
    request->input = (struct span){ digest, SHA256_BYTES };
    request->is_digest = true;
    return OK;
}

RC aws_request_fit(struct aws_request *request, enum named_key_type type, struct aws_error *error) {
    const struct operation *operation = &operations[request->operation];
    const struct aws_spec *spec = aws_spec_of(type);
    if (spec == NULL || operation->needs == (spec->signs ? CIPHER_KEY : SIGNING_KEY)) {
        return AWS_FAIL(error, "InvalidKeyUsage", "a key of type %s does not have this operation",
                        named_key_type_name(type));
    }
    if (request->algorithm.len > 0 && !span_equal(request->algorithm, span_str(spec->algorithm))) {
        return AWS_FAIL(error, "InvalidKeyUsage", "the key's only algorithm is %s",
                        spec->algorithm);
    }
    if (!spec->signs && request->id.version != 0) {
        return AWS_FAIL(error, "Validation", "only a signing key's id may name a version");
    }
    if (request->is_digest && (type == NAMED_KEY_ED25519 || request->input.len != SHA256_BYTES)) {
        return AWS_FAIL(error, "Validation", "a DIGEST must have 32 bytes, and is only for ECDSA");
    }
    if ((operation->fields & BIT(MESSAGE)) != 0 && !request->is_digest &&
        type != NAMED_KEY_ED25519) {
        return hash_message(request);
    }
    return OK;
}

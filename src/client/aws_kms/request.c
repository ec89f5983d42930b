/* SPDX-License-Identifier: Apache-2.0 */
/* The operations of the AWS KMS port, their fields and their limits. See request.h. */
#include "aws_kms/request.h"

#include "attestation/attestation.h"
#include "aws_kms/blob.h"
#include "aws_kms/created.h"
#include "base/hex.h"
#include "base/secret_json.h"
#include "base/text.h"
#include "crypto/sha256.h"

/* The limits are AWS's, except for the node's shortest data key. */
#define PLAIN_BYTES_MAX 4096u
#define BLOB_BYTES_MAX 6144u
#define DATA_KEY_BYTES_MIN 16u
#define RANDOM_BYTES_MAX 1024u
#define KEY_LIMIT_DEFAULT 100u
#define ALIAS_LIMIT_DEFAULT 50u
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
    MAC,
    MAC_ALGORITHM,
    SOURCE_KEY_ID,
    SOURCE_CONTEXT,
    SOURCE_CIPHER,
    DESTINATION_KEY_ID,
    DESTINATION_CONTEXT,
    DESTINATION_CIPHER,
    OLD_KEY_SPEC,
    KEY_USAGE,
    DESCRIPTION,
    TAGS,
    ORIGIN,
    MULTI_REGION,
    BYPASS_CHECK,
    RECIPIENT,
    DOCUMENT, /* Only inside Recipient. */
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
    [MAC] = "Mac",
    [MAC_ALGORITHM] = "MacAlgorithm",
    [SOURCE_KEY_ID] = "SourceKeyId",
    [SOURCE_CONTEXT] = "SourceEncryptionContext",
    [SOURCE_CIPHER] = "SourceEncryptionAlgorithm",
    [DESTINATION_KEY_ID] = "DestinationKeyId",
    [DESTINATION_CONTEXT] = "DestinationEncryptionContext",
    [DESTINATION_CIPHER] = "DestinationEncryptionAlgorithm",
    [OLD_KEY_SPEC] = "CustomerMasterKeySpec",
    [KEY_USAGE] = "KeyUsage",
    [DESCRIPTION] = "Description",
    [TAGS] = "Tags",
    [ORIGIN] = "Origin",
    [MULTI_REGION] = "MultiRegion",
    [BYPASS_CHECK] = "BypassPolicyLockoutSafetyCheck",
    [RECIPIENT] = "Recipient",
    [DOCUMENT] = "AttestationDocument",
};

/* These fields are accepted only with AWS's default, in JSON. Nothing could store a tag, and an application that finds
 * its keys by tags would lose its wallets. */
static const char *const only_values[FIELD_COUNT] = {
    [DRY_RUN] = "false",      [TAGS] = "[]", [ORIGIN] = "\"AWS_KMS\"", [MULTI_REGION] = "false",
    [BYPASS_CHECK] = "false",
};

/* The fields that name a key, and how it encrypts. ReEncrypt has two such sets. */
struct key_fields {
    enum field id;
    enum field context;
    enum field cipher;
};

struct parser {
    struct aws_request *out;
    struct aws_error *error;
    struct key_fields key;
    struct secret_json_member *fields; /* FIELD_COUNT of them. A null is absent. */
};

/* ---- Values ---- */

static bool has(const struct parser *p, enum field field) {
    return p->fields[field].kind != SECRET_JSON_ABSENT;
}

static bool is_literal(const struct secret_json_member *value, const char *word) {
    if (word[0] == '"') {
        const struct span inner = { (const uint8_t *)word + 1, strlen(word) - 2 };
        return value->kind == SECRET_JSON_STRING && span_equal(value->text, inner);
    }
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
    TRY(read_text(p, p->key.id, &text));
    uint8_t *name = arena_take(p->out->arena, CHILD_NAME_BYTES_MAX);
    ENSURE(name != NULL, NOMEM);
    const struct rc rc = aws_key_id_read(text, name, &p->out->id);
    if (rc.err == E_DENIED) {
        char account[AWS_ACCOUNT_TEXT_BYTES];
        return AWS_FAIL(p->error, "NotFound", "the ARN's account must be the app id, %s",
                        aws_account_format(p->out->id.account, account));
    }
    if (rc.err != E_OK) {
        return AWS_FAIL(
            p->error, "NotFound",
            "%s must be NAME, alias/NAME or an ARN, then [:VERSION], then ~USER or "
            "#CONTEXT. In USER, write bytes other than a-z 0-9 . _ - as = and two lower-case "
            "hex digits. CONTEXT is printable ASCII without space, : or #",
            field_names[p->key.id]);
    }
    return aws_created_resolve(p->out, p->error);
}

static RC read_cipher(const struct parser *p) {
    if (has(p, p->key.cipher)) {
        TRY(read_text(p, p->key.cipher, &p->out->algorithm));
    }
    if (!has(p, p->key.context)) {
        return OK;
    }
    const struct secret_json_member *context = &p->fields[p->key.context];
    struct rc rc = ERR(MALFORMED);
    if (context->kind == SECRET_JSON_OTHER) {
        rc = aws_context_encode(context->text, p->out->arena, &p->out->context);
    }
    if (rc.err == E_MALFORMED || rc.err == E_TOO_BIG) {
        return AWS_FAIL(p->error, "Validation",
                        "%s must map different keys to strings, in at most 64 KiB",
                        field_names[p->key.context]);
    }
    return rc;
}

static RC read_encrypt(const struct parser *p) {
    TRY(read_key_id(p));
    TRY(read_bytes(p, PLAINTEXT, PLAIN_BYTES_MAX, &p->out->input));
    return read_cipher(p);
}

/* AWS does not document its blobs. Those of symmetric keys begin with 1, two small numbers and 0x0078, as in AQICAH or
 * AQIDAH in base64. Our own ciphertexts begin with 1 too, but their header continues with a zero. */
static bool is_blob_of_aws(struct span bytes) {
    return bytes.len > 4 && bytes.ptr[0] == 1 && bytes.ptr[1] != 0 && bytes.ptr[3] == 0;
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
    if (is_blob_of_aws(inner)) {
        return "looks like a blob of AWS KMS, which only AWS can decrypt. Decrypt it there, and "
               "encrypt it again here; see docs/developers/from-aws-kms.md";
    }
    if (inner.len > 0 && inner.ptr[0] == NAMED_KEY_CIPHERTEXT_FORMAT) {
        return "looks like a ciphertext of novakmsctl or an SDK. This port's format differs, so "
               "decrypt it where it was made";
    }
    return encoded != NULL && aws_blob_read(inner, &blob).err == E_OK
               ? encoded
               : "is damaged, or is not from Nova KMS; only AWS can decrypt the blobs of AWS KMS";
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
    if (has(p, p->key.id)) {
        TRY(read_key_id(p));
    } else if (p->out->file != NULL) {
        p->out->id.spelling = aws_created_id_of(p->out->file, blob.name);
    }
    if (!span_equal(p->out->id.name, blob.name)) {
        return AWS_FAIL(p->error, "IncorrectKey", "CiphertextBlob belongs to another key than %s",
                        field_names[p->key.id]);
    }
    return read_cipher(p);
}

static RC read_re_encrypt(const struct parser *p) {
    struct aws_request *source = arena_take(p->out->arena, sizeof(*source));
    ENSURE(source != NULL, NOMEM);
    *source = *p->out;
    source->operation = AWS_DECRYPT;
    p->out->source = source;
    const struct parser from = {
        source, p->error, { SOURCE_KEY_ID, SOURCE_CONTEXT, SOURCE_CIPHER }, p->fields
    };
    const struct parser to = {
        p->out, p->error, { DESTINATION_KEY_ID, DESTINATION_CONTEXT, DESTINATION_CIPHER }, p->fields
    };
    TRY(read_decrypt(&from));
    TRY(read_key_id(&to));
    /* The blob chooses its key, so one user could submit another's blob and receive its data. */
    if (!has(p, SOURCE_KEY_ID) && child_name_has_context(source->id.name) &&
        !span_equal(source->id.name, p->out->id.name)) {
        return AWS_FAIL(p->error, "Validation",
                        "SourceKeyId is required to move a blob from a user's key, or a key of "
                        "CreateKey, to another key");
    }
    /* Only an SDK can have encrypted that much. Decrypt would refuse the new blob. */
    if (AWS_BLOB_HEADER_BYTES + p->out->id.name.len + source->input.len > BLOB_BYTES_MAX) {
        return AWS_FAIL(p->error, "Validation", "the new CiphertextBlob would exceed %u bytes",
                        BLOB_BYTES_MAX);
    }
    return read_cipher(&to);
}

static RC read_data_key(const struct parser *p) {
    TRY(read_key_id(p));
    TRY(read_cipher(p));
    if (has(p, LENGTH) == has(p, KEY_SPEC)) {
        return AWS_FAIL(p->error, "Validation", "pass either NumberOfBytes or KeySpec");
    }
    if (has(p, LENGTH)) {
        return read_number(p, LENGTH, DATA_KEY_BYTES_MIN, RANDOM_BYTES_MAX, &p->out->random_len);
    }
    bool is_256 = false;
    TRY(read_choice(p, KEY_SPEC, "AES_128", "AES_256", &is_256));
    p->out->random_len = is_256 ? 32 : 16;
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

static RC read_mac(const struct parser *p) {
    TRY(read_key_id(p));
    TRY(read_bytes(p, MESSAGE, PLAIN_BYTES_MAX, &p->out->input));
    TRY(read_text(p, MAC_ALGORITHM, &p->out->algorithm));
    if (!span_has_prefix(p->out->algorithm, SPAN_LIT("HMAC_SHA_"))) {
        return AWS_FAIL(p->error, "Validation", "MacAlgorithm must be HMAC_SHA_256");
    }
    return OK;
}

static RC read_verify_mac(const struct parser *p) {
    TRY(read_mac(p));
    return read_bytes(p, MAC, BLOB_BYTES_MAX, &p->out->signature);
}

static RC read_random(const struct parser *p) {
    return read_number(p, LENGTH, 1, RANDOM_BYTES_MAX, &p->out->random_len);
}

static RC read_create(const struct parser *p) {
    struct span name = SPAN_LIT(AWS_SYMMETRIC);
    struct span usage = SPAN_LIT("ENCRYPT_DECRYPT");
    /* It is dropped. Nothing lists created keys, so no application can depend on finding a key by it. */
    if (has(p, DESCRIPTION) && p->fields[DESCRIPTION].kind != SECRET_JSON_STRING) {
        return AWS_FAIL(p->error, "Validation", "Description must be a string");
    }
    if (has(p, KEY_SPEC) && has(p, OLD_KEY_SPEC)) {
        return AWS_FAIL(p->error, "Validation", "pass either KeySpec or CustomerMasterKeySpec");
    }
    const enum field field = has(p, KEY_SPEC) ? KEY_SPEC : OLD_KEY_SPEC;
    TRY(has(p, field) ? read_text(p, field, &name) : OK);
    TRY(has(p, KEY_USAGE) ? read_text(p, KEY_USAGE, &usage) : OK);
    const struct aws_spec *spec =
        aws_spec_parse(name, &p->out->type).err == E_OK ? aws_spec_of(p->out->type) : NULL;
    if (spec == NULL) {
        return AWS_FAIL(p->error, "Validation",
                        "Nova KMS has only the key specs SYMMETRIC_DEFAULT, ECC_SECG_P256K1, "
                        "ECC_NIST_P256, ECC_NIST_EDWARDS25519 and HMAC_256");
    }
    if (!span_equal(usage, span_str(spec->usage_name))) {
        return AWS_FAIL(p->error, "Validation", "KeyUsage must be %s for %s", spec->usage_name,
                        spec->name);
    }
    return OK;
}

static RC read_list(const struct parser *p) {
    p->out->limit = p->out->operation == AWS_LIST_KEYS ? KEY_LIMIT_DEFAULT : ALIAS_LIMIT_DEFAULT;
    if (has(p, KEY_ID)) {
        TRY(read_key_id(p));
    }
    if (has(p, LIMIT)) {
        TRY(read_number(p, LIMIT, 1, LIMIT_MAX, &p->out->limit));
    }
    if (has(p, MARKER) &&
        read_number(p, MARKER, 1, AWS_MARKER_MAX, &p->out->first_idx).err != E_OK) {
        return AWS_FAIL(p->error, "InvalidMarker", "Marker must be a response's NextMarker");
    }
    return OK;
}

static RC read_recipient(const struct parser *p) {
    struct secret_json_member members[] = { { .name = "AttestationDocument" },
                                            { .name = "KeyEncryptionAlgorithm" } };
    struct secret_json_object object = { .members = members, .member_count = 2 };
    const struct secret_json_member *field = &p->fields[RECIPIENT];
    struct reader r = { field->text.ptr, field->text.len };
    if (field->kind != SECRET_JSON_OTHER || secret_json_read(&r, &object).err != E_OK ||
        object.has_others || members[0].kind != SECRET_JSON_STRING) {
        return AWS_FAIL(p->error, "Validation",
                        "Recipient must have one AttestationDocument, and no other field than "
                        "KeyEncryptionAlgorithm");
    }
    if (members[1].kind != SECRET_JSON_ABSENT && !is_literal(&members[1], "null") &&
        !is_literal(&members[1], "\"RSAES_OAEP_SHA_256\"")) {
        return AWS_FAIL(p->error, "Validation",
                        "KeyEncryptionAlgorithm must be RSAES_OAEP_SHA_256");
    }
    struct span document = SPAN_EMPTY;
    struct status why = { 0 };
    p->fields[DOCUMENT] = members[0];
    TRY(read_bytes(p, DOCUMENT, ATTESTATION_DOCUMENT_BYTES_MAX, &document));
    const struct rc rc = aws_recipient_make(document, p->out->arena, &p->out->recipient, &why);
    if (rc.err == E_MALFORMED) {
        return AWS_FAIL(p->error, "Validation", "AttestationDocument: %s", why.text);
    }
    return rc;
}

#define BIT(field) (1U << (field))
_Static_assert(FIELD_COUNT <= 32, "a set of fields must fit into an unsigned");
/* Grant tokens can only add permissions, so ignoring them changes no result. */
#define KEY_FIELDS (BIT(KEY_ID) | BIT(GRANTS))
#define CIPHER_FIELDS (KEY_FIELDS | BIT(DRY_RUN) | BIT(CONTEXT))
#define DATA_KEY_FIELDS (CIPHER_FIELDS | BIT(KEY_SPEC) | BIT(LENGTH))
#define SIGN_FIELDS (KEY_FIELDS | BIT(DRY_RUN) | BIT(MESSAGE) | BIT(MESSAGE_TYPE) | BIT(ALGORITHM))
#define MAC_FIELDS (KEY_FIELDS | BIT(DRY_RUN) | BIT(MESSAGE) | BIT(MAC_ALGORITHM))
#define LIST_FIELDS (BIT(LIMIT) | BIT(MARKER))
#define RE_ENCRYPT_FIELDS                                                                \
    (BIT(GRANTS) | BIT(DRY_RUN) | BIT(BLOB) | BIT(SOURCE_KEY_ID) | BIT(SOURCE_CONTEXT) | \
     BIT(SOURCE_CIPHER) | BIT(DESTINATION_KEY_ID) | BIT(DESTINATION_CONTEXT) |           \
     BIT(DESTINATION_CIPHER))
#define CREATE_FIELDS                                                                    \
    (BIT(KEY_SPEC) | BIT(OLD_KEY_SPEC) | BIT(KEY_USAGE) | BIT(DESCRIPTION) | BIT(TAGS) | \
     BIT(ORIGIN) | BIT(MULTI_REGION) | BIT(BYPASS_CHECK))

static const struct operation {
    const char *target;
    struct rc (*read)(const struct parser *p);
    unsigned fields;
    enum aws_usage needs;
} operations[] = {
    [AWS_ENCRYPT] = { "TrentService.Encrypt", read_encrypt,
                      CIPHER_FIELDS | BIT(CIPHER) | BIT(PLAINTEXT), AWS_USAGE_ENCRYPT },
    [AWS_DECRYPT] = { "TrentService.Decrypt", read_decrypt,
                      CIPHER_FIELDS | BIT(CIPHER) | BIT(BLOB) | BIT(RECIPIENT), AWS_USAGE_ENCRYPT },
    [AWS_GENERATE_DATA_KEY] = { "TrentService.GenerateDataKey", read_data_key,
                                DATA_KEY_FIELDS | BIT(RECIPIENT), AWS_USAGE_ENCRYPT },
    [AWS_GENERATE_DATA_KEY_WITHOUT_PLAINTEXT] = { "TrentService.GenerateDataKeyWithoutPlaintext",
                                                  read_data_key, DATA_KEY_FIELDS,
                                                  AWS_USAGE_ENCRYPT },
    [AWS_SIGN] = { "TrentService.Sign", read_sign, SIGN_FIELDS, AWS_USAGE_SIGN },
    [AWS_VERIFY] = { "TrentService.Verify", read_verify, SIGN_FIELDS | BIT(SIGNATURE),
                     AWS_USAGE_SIGN },
    [AWS_GET_PUBLIC_KEY] = { "TrentService.GetPublicKey", read_key_id, KEY_FIELDS, AWS_USAGE_SIGN },
    [AWS_DESCRIBE_KEY] = { "TrentService.DescribeKey", read_key_id, KEY_FIELDS, AWS_USAGE_ANY },
    [AWS_LIST_KEYS] = { "TrentService.ListKeys", read_list, LIST_FIELDS, AWS_USAGE_ANY },
    [AWS_LIST_ALIASES] = { "TrentService.ListAliases", read_list, LIST_FIELDS | BIT(KEY_ID),
                           AWS_USAGE_ANY },
    [AWS_GENERATE_MAC] = { "TrentService.GenerateMac", read_mac, MAC_FIELDS, AWS_USAGE_MAC },
    [AWS_VERIFY_MAC] = { "TrentService.VerifyMac", read_verify_mac, MAC_FIELDS | BIT(MAC),
                         AWS_USAGE_MAC },
    [AWS_RE_ENCRYPT] = { "TrentService.ReEncrypt", read_re_encrypt, RE_ENCRYPT_FIELDS,
                         AWS_USAGE_ENCRYPT },
    [AWS_GENERATE_RANDOM] = { "TrentService.GenerateRandom", read_random,
                              BIT(LENGTH) | BIT(RECIPIENT), AWS_USAGE_ANY },
    [AWS_CREATE_KEY] = { "TrentService.CreateKey", read_create, CREATE_FIELDS, AWS_USAGE_ANY },
};

/* ---- The request ---- */

static RC add_field(struct parser *p, struct span name, const struct secret_json_member *value) {
    size_t i = 0;
    while (i < FIELD_COUNT && !span_equal(name, span_str(field_names[i]))) {
        i++;
    }
    if (i == FIELD_COUNT || (operations[p->out->operation].fields & BIT(i)) == 0) {
        char quoted[QUOTED_BYTES];
        return AWS_FAIL(p->error, "UnsupportedOperation",
                        "Nova KMS does not support the field %s here",
                        text_escape(name, quoted, sizeof(quoted)));
    }
    /* A program may forward other enclaves' documents, and rely on AWS's key policy to check them. */
    if (i == RECIPIENT && !p->out->accepts_recipient) {
        return AWS_FAIL(p->error, "UnsupportedOperation",
                        "Nova KMS does not verify the field Recipient. If this program sends only "
                        "its own enclave's documents, start novakms-agent with "
                        "--aws-kms-any-recipient");
    }
    if (only_values[i] != NULL && !is_literal(value, only_values[i])) {
        return AWS_FAIL(p->error, "UnsupportedOperation",
                        "Nova KMS supports the field %s only as %s; leave it out", field_names[i],
                        only_values[i]);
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
    TRY(operations[p->out->operation].read(p));
    return has(p, RECIPIENT) ? read_recipient(p) : OK;
}

RC aws_request_read(struct aws_request *request, struct span target, struct span body,
                    struct aws_error *error) {
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        if (span_equal(target, span_str(operations[i].target))) {
            struct secret_json_member fields[FIELD_COUNT] = { 0 };
            struct parser p = { request, error, { KEY_ID, CONTEXT, CIPHER }, fields };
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
    if (spec == NULL || (operation->needs != AWS_USAGE_ANY && operation->needs != spec->usage)) {
        return AWS_FAIL(error, "InvalidKeyUsage", "a key of type %s does not have this operation",
                        named_key_type_name(type));
    }
    if (request->algorithm.len > 0 && !span_equal(request->algorithm, span_str(spec->algorithm))) {
        return AWS_FAIL(error, "InvalidKeyUsage", "the key's only algorithm is %s",
                        spec->algorithm);
    }
    if (spec->usage == AWS_USAGE_ENCRYPT && request->id.version != 0) {
        return AWS_FAIL(error, "Validation", "an encryption key's id cannot name a version");
    }
    /* The node would also accept the form that names its own version. */
    if (request->operation == AWS_VERIFY_MAC && request->signature.len != NAMED_KEY_TAG_BYTES) {
        return AWS_FAIL(error, "KMSInvalidMac", "Mac must have 32 bytes");
    }
    if (request->is_digest && (type == NAMED_KEY_ED25519 || request->input.len != SHA256_BYTES)) {
        return AWS_FAIL(error, "Validation", "a DIGEST must have 32 bytes, and is only for ECDSA");
    }
    if ((operation->fields & BIT(MESSAGE_TYPE)) != 0 && !request->is_digest &&
        type != NAMED_KEY_ED25519) {
        return hash_message(request);
    }
    return OK;
}

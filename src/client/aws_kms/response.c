/* SPDX-License-Identifier: Apache-2.0 */
/* The response of each operation of the AWS KMS port. See response.h. */
#include "aws_kms/response.h"

#include <inttypes.h>
#include <stdio.h>

#include "aws_kms/blob.h"
#include "base/hex.h"
#include "base/secret_json.h"
#include "formats/public_key.h"
#include "formats/signature.h"

/* Bounds for everything but names and payloads: in a response, and in an entry of a list. */
#define FIXED_BYTES 768u
#define ENTRY_BYTES 192u
/* A name or its spelling occurs at most three times, and escaping at most doubles it. */
#define NAME_FACTOR 6u
#define NUMBER_BYTES 24

/* ---- JSON ---- */

struct json {
    struct writer out;
    bool is_full; /* Something did not fit. */
};

static void put(struct json *j, const char *text) {
    if (write_span(&j->out, span_str(text)).err != E_OK) {
        j->is_full = true;
    }
}

static RC begin(struct json *j, struct arena *arena, size_t bytes) {
    *j = (struct json){ .out = { arena_take(arena, bytes), 0, bytes } };
    ENSURE(j->out.ptr != NULL, NOMEM);
    return write_u8(&j->out, '{');
}

static RC end(struct json *j, struct span *out) {
    put(j, "}");
    ENSURE(!j->is_full, NOMEM);
    *out = writer_span(&j->out);
    return OK;
}

/* Appends a member whose value is, or begins with, this JSON text. */
static void put_raw(struct json *j, const char *name, const char *value) {
    put(j, j->out.ptr[j->out.len - 1] == '{' ? "\"" : ",\"");
    put(j, name);
    put(j, "\":");
    put(j, value);
}

static void put_text(struct json *j, const char *name, const char *value) {
    put_raw(j, name, "");
    if (secret_json_write_string(&j->out, span_str(value)).err != E_OK) {
        j->is_full = true;
    }
}

static void put_bytes(struct json *j, const char *name, struct span value) {
    put_raw(j, name, "\"");
    if (BASE64_TEXT_BYTES(value.len) > j->out.bytes - j->out.len) {
        j->is_full = true;
        return;
    }
    base64_encode(value, (char *)j->out.ptr + j->out.len);
    j->out.len += BASE64_TEXT_BYTES(value.len) - 1;
    put(j, "\"");
}

/* ---- Operations ---- */

static void put_spec(struct json *j, const struct aws_spec *spec) {
    put_text(j, "KeySpec", spec->name);
    put_text(j, "CustomerMasterKeySpec", spec->name);
    put_text(j, "KeyUsage", spec->usage_name);
    put_raw(j, spec->algorithms_field, "[\"");
    put(j, spec->algorithm);
    put(j, "\"]");
}

/* Always the key's ARN, in the request's spelling: the Encryption SDKs store it in each message, and compare it later. */
static void put_arn(struct json *j, const char *name, const struct aws_key_id *id) {
    char arn[AWS_ARN_TEXT_BYTES];
    (void)aws_key_id_format(id, arn);
    put_text(j, name, arn);
}

static RC put_mac(struct json *j, struct span mac) {
    ENSURE(mac.len == NAMED_KEY_MAC_BYTES, MALFORMED);
    put_bytes(j, "Mac",
              (struct span){ mac.ptr + mac.len - NAMED_KEY_TAG_BYTES, NAMED_KEY_TAG_BYTES });
    return OK;
}

static RC put_blob(struct json *j, const struct aws_request *request,
                   const struct aws_result *result) {
    const struct aws_blob blob = { request->id.name, result->ciphertext };
    struct span bytes = SPAN_EMPTY;
    TRY(aws_blob_write(&blob, request->arena, &bytes));
    put_bytes(j, "CiphertextBlob", bytes);
    return OK;
}

static RC put_plaintext(struct json *j, const struct aws_request *request, struct span plaintext) {
    if (request->recipient == NULL) {
        put_bytes(j, "Plaintext", plaintext);
        return OK;
    }
    struct span envelope = SPAN_EMPTY;
    TRY(aws_recipient_encrypt(request->recipient, plaintext, request->arena, &envelope));
    put_bytes(j, "CiphertextForRecipient", envelope);
    return OK;
}

static RC put_signature(struct json *j, const struct aws_result *result) {
    uint8_t bytes[SIGNATURE_DER_BYTES_MAX] = { 0 };
    struct writer w = { bytes, 0, sizeof(bytes) };
    TRY(result->type == NAMED_KEY_ED25519
            ? write_span(&w, result->signature)
            : signature_write_der(result->type, result->signature, &w));
    put_bytes(j, "Signature", writer_span(&w));
    return OK;
}

static RC put_verdict(struct json *j, const struct aws_request *request,
                      const struct aws_result *result, struct aws_error *error) {
    const struct rc rc =
        signature_verify(result->type, result->public_key, request->input, request->signature);
    if (rc.err == E_BAD_AUTH) {
        return AWS_FAIL(error, "KMSInvalidSignature", "the signature is invalid");
    }
    TRY(rc);
    put_raw(j, "SignatureValid", "true");
    return OK;
}

static RC put_public_key(struct json *j, const struct aws_result *result) {
    struct public_key_spki spki;
    TRY(public_key_to_spki(result->type, result->public_key, &spki));
    put_bytes(j, "PublicKey", (struct span){ spki.bytes, spki.len });
    return OK;
}

static RC put_metadata(struct json *j, const struct aws_request *request,
                       const struct aws_result *result, struct aws_error *error) {
    const struct aws_spec *spec = aws_spec_of(result->type);
    ENSURE(spec != NULL, MALFORMED);
    const struct aws_key_id *id = &request->id;
    const bool uses_newest = spec->usage == AWS_USAGE_ENCRYPT && request->current_version == 0;
    const uint32_t version = uses_newest ? result->newest_version : aws_signing_version(request);
    if (version > result->newest_version) {
        return AWS_FAIL(error, "NotFound", "the key's newest version is %" PRIu32,
                        result->newest_version);
    }
    const bool is_enabled = version >= result->lowest_enabled_version;
    if (!is_enabled && request->operation == AWS_CREATE_KEY) {
        return AWS_FAIL(error, "Disabled",
                        "version %" PRIu32
                        " of the parent key is disabled; only the app's owner can enable it",
                        version);
    }
    char arn[AWS_ARN_TEXT_BYTES];
    char number[NUMBER_BYTES];
    put_raw(j, "KeyMetadata", "{");
    put_text(j, "KeyId", aws_key_id_format(id, arn));
    put_text(j, "Arn", arn);
    put_text(j, "AWSAccountId", aws_account_format(id->account, number));
    (void)snprintf(number, sizeof(number), "%" PRIu64, result->created_unix_ms / 1000);
    put_raw(j, "CreationDate", number);
    put_raw(j, "Enabled", is_enabled ? "true" : "false");
    put_text(j, "KeyState", is_enabled ? "Enabled" : "Disabled");
    put_text(j, "Description", "");
    put_text(j, "Origin", "AWS_KMS");
    put_text(j, "KeyManager", "CUSTOMER");
    put_raw(j, "MultiRegion", "false");
    put_spec(j, spec);
    put(j, "}");
    return OK;
}

static RC put_result(struct json *j, const struct aws_request *request,
                     const struct aws_result *result, struct aws_error *error) {
    const struct aws_spec *spec = aws_spec_of(result->type);
    ENSURE(spec != NULL, MALFORMED);
    switch (request->operation) {
    case AWS_ENCRYPT:
        put_text(j, "EncryptionAlgorithm", spec->algorithm);
        return put_blob(j, request, result);
    case AWS_DECRYPT:
        put_text(j, "EncryptionAlgorithm", spec->algorithm);
        return put_plaintext(j, request, result->plaintext);
    case AWS_GENERATE_DATA_KEY:
        TRY(put_plaintext(j, request, result->plaintext));
        return put_blob(j, request, result);
    case AWS_GENERATE_DATA_KEY_WITHOUT_PLAINTEXT:
        return put_blob(j, request, result);
    case AWS_SIGN:
        put_text(j, "SigningAlgorithm", spec->algorithm);
        return put_signature(j, result);
    case AWS_VERIFY:
        put_text(j, "SigningAlgorithm", spec->algorithm);
        return put_verdict(j, request, result, error);
    case AWS_GET_PUBLIC_KEY:
        put_spec(j, spec);
        return put_public_key(j, result);
    case AWS_GENERATE_MAC:
        put_text(j, "MacAlgorithm", spec->algorithm);
        return put_mac(j, result->signature);
    case AWS_VERIFY_MAC:
        /* An empty message parses as any response, and must not count as a verification. */
        ENSURE(result->mac_version == aws_signing_version(request), MALFORMED);
        put_text(j, "MacAlgorithm", spec->algorithm);
        put_raw(j, "MacValid", "true");
        return OK;
    case AWS_RE_ENCRYPT:
        put_arn(j, "SourceKeyId", &request->source->id);
        put_text(j, "SourceEncryptionAlgorithm", spec->algorithm);
        put_text(j, "DestinationEncryptionAlgorithm", spec->algorithm);
        return put_blob(j, request, result);
    case AWS_DESCRIBE_KEY:
    case AWS_CREATE_KEY:
        return put_metadata(j, request, result, error);
    case AWS_LIST_KEYS:
    case AWS_LIST_ALIASES:
    case AWS_GENERATE_RANDOM:
        break;
    }
    return ERR(MALFORMED);
}

RC aws_response_write(const struct aws_request *request, const struct aws_result *result,
                      struct span *out, struct aws_error *error) {
    size_t names_len = request->id.name.len + request->id.spelling.len;
    if (request->source != NULL) {
        names_len += request->source->id.name.len + request->source->id.spelling.len;
    }
    const size_t payload_len = result->plaintext.len + result->ciphertext.len +
                               (request->recipient != NULL ? AWS_RECIPIENT_OVERHEAD_BYTES_MAX : 0);
    struct json j;
    TRY(begin(&j, request->arena,
              FIXED_BYTES + NAME_FACTOR * names_len + BASE64_TEXT_BYTES(payload_len)));
    if (request->operation == AWS_GENERATE_RANDOM) {
        TRY(put_plaintext(&j, request, result->plaintext));
        return end(&j, out);
    }
    if (request->operation != AWS_DESCRIBE_KEY && request->operation != AWS_CREATE_KEY) {
        put_arn(&j, "KeyId", &request->id);
    }
    TRY(put_result(&j, request, result, error));
    return end(&j, out);
}

static void put_entry(struct json *j, const struct aws_request *request, struct span name) {
    char arn[AWS_ARN_TEXT_BYTES];
    struct aws_key_id id = request->id;
    id.name = name;
    id.spelling = SPAN_EMPTY;
    if (request->operation == AWS_LIST_KEYS) {
        put_text(j, "KeyId", aws_key_id_format(&id, arn));
        put_text(j, "KeyArn", arn);
        return;
    }
    put_text(j, "AliasName", aws_alias_format(&id, arn));
    put_text(j, "AliasArn", arn);
    put_text(j, "TargetKeyId", aws_key_id_format(&id, arn));
}

RC aws_response_list(const struct aws_request *request, const struct span *names, size_t name_count,
                     struct span *out) {
    struct json j;
    TRY(begin(&j, request->arena,
              FIXED_BYTES + name_count * (ENTRY_BYTES + NAME_FACTOR * NAMED_KEY_NAME_BYTES_MAX)));
    put_raw(&j, request->operation == AWS_LIST_KEYS ? "Keys" : "Aliases", "[");
    size_t i = request->first_idx;
    for (; i < name_count && i - request->first_idx < request->limit; i++) {
        put(&j, i == request->first_idx ? "{" : ",{");
        put_entry(&j, request, names[i]);
        put(&j, "}");
    }
    put(&j, "]");
    put_raw(&j, "Truncated", i < name_count ? "true" : "false");
    if (i < name_count) {
        char marker[NUMBER_BYTES];
        (void)snprintf(marker, sizeof(marker), "%zu", i);
        put_text(&j, "NextMarker", marker);
    }
    return end(&j, out);
}

struct span aws_response_error(const struct aws_error *error,
                               uint8_t buffer[static AWS_ERROR_BYTES]) {
    buffer[0] = '{';
    struct json j = { .out = { buffer, 1, AWS_ERROR_BYTES } };
    put_text(&j, "__type", error->type != NULL ? error->type : "KMSInternalException");
    put_text(&j, "message", error->why.text);
    put(&j, "}");
    ASSERT(!j.is_full);
    return writer_span(&j.out);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* A statement about a public key, as JSON. See public_key.h. */
#include "base/hex.h"
#include "base/json.h"
#include "base/text.h"
#include "formats/public_key.h"

/* "0x", and a key or a signature in hex. */
#define PREFIXED_HEX_BYTES (2 + HEX_TEXT_BYTES(NAMED_KEY_PUBLIC_BYTES_MAX))

_Static_assert(ETH_SIGNATURE_BYTES <= NAMED_KEY_PUBLIC_BYTES_MAX, "one buffer size for both");

/* ---- Writing ---- */

static const char *format_hex(struct span bytes, char text[static PREFIXED_HEX_BYTES]) {
    text[0] = '0';
    text[1] = 'x';
    hex_encode(bytes, text + 2);
    return text;
}

json_t *public_key_to_json(const struct public_key_statement *statement) {
    struct public_key_texts texts;
    if (public_key_format(statement->type, public_key_of(statement), &texts).err != E_OK ||
        statement->chain_id > INT64_MAX || statement->app_id > INT64_MAX) {
        return NULL;
    }
    char registry[WALLET_TEXT_BYTES];
    char key[PREFIXED_HEX_BYTES];
    char signature[PREFIXED_HEX_BYTES];
    /* clang-format off */
    return json_pack("{sI ss sI sI ss ss sI ss ss ss so ss*}",
        "chain_id", (json_int_t)statement->chain_id,
        "kms_registry", eth_format_checksummed(&statement->kms_registry, registry),
        "generation", (json_int_t)statement->generation,
        "app_id", (json_int_t)statement->app_id,
        "name", statement->name,
        "type", named_key_type_name(statement->type),
        "version", (json_int_t)statement->version,
        "public_key", format_hex(public_key_of(statement), key),
        "signature", format_hex((struct span){ statement->signature.bytes, ETH_SIGNATURE_BYTES }, signature),
        "pem", texts.pem,
        "jwk", json_loads(texts.jwk, 0, NULL),
        "address", texts.address[0] == '\0' ? NULL : texts.address);
    /* clang-format on */
}

/* ---- Reading ---- */

/* A JSON object, and the member that was read last. */
struct members {
    const json_t *object;
    const char *last;
};

/* Returns a string member, or an empty span. */
static struct span read_text(struct members *in, const char *name) {
    const json_t *value = json_object_get(in->object, name);
    in->last = name;
    return json_is_string(value) ? span_str(json_string_value(value)) : SPAN_EMPTY;
}

static RC read_number(struct members *in, const char *name, uint64_t max, uint64_t *out) {
    const json_t *value = json_object_get(in->object, name);
    in->last = name;
    ENSURE(json_is_integer(value) && json_integer_value(value) >= 0, MALFORMED);
    *out = (uint64_t)json_integer_value(value);
    ENSURE(*out <= max, MALFORMED);
    return OK;
}

static RC read_id(struct members *in, struct named_key_id *out) {
    uint64_t number = 0;
    TRY(read_number(in, "generation", UINT32_MAX, &number));
    out->generation = (uint32_t)number;
    TRY(read_number(in, "app_id", UINT64_MAX, &out->app_id));
    out->name = read_text(in, "name");
    ENSURE(child_name_is_key(out->name), MALFORMED);
    TRY(named_key_type_parse(read_text(in, "type"), &out->type));
    TRY(read_number(in, "version", UINT32_MAX, &number));
    ENSURE(number != 0, MALFORMED);
    out->version = (uint32_t)number;
    return OK;
}

static RC read_statement(struct members *in, struct public_key_statement *out) {
    struct named_key_id id = { 0 };
    uint8_t key[NAMED_KEY_PUBLIC_BYTES_MAX] = { 0 };
    TRY(read_number(in, "chain_id", UINT64_MAX, &out->chain_id));
    TRY(wallet_parse(read_text(in, "kms_registry"), &out->kms_registry));
    TRY(read_id(in, &id));
    size_t key_len = named_key_public_len(id.type);
    TRY(hex_decode(read_text(in, "public_key"), key, key_len));
    TRY(public_key_statement_set(out, &id, (struct span){ key, key_len }));
    return hex_decode(read_text(in, "signature"), out->signature.bytes, ETH_SIGNATURE_BYTES);
}

RC public_key_from_json(struct span file, struct public_key_statement *out, struct status *why) {
    *out = (struct public_key_statement){ 0 };
    struct span text = SPAN_EMPTY;
    const char *problem = "";
    if (text_read_document(file, &text, &problem).err != E_OK) {
        status_set(why, STATUS_INVALID_ARGUMENT, "The statement %s.", problem);
        return ERR(MALFORMED);
    }
    json_t *object = NULL;
    char error[JSON_ERROR_BYTES];
    struct rc rc = json_parse(text, PUBLIC_KEY_FILE_BYTES_MAX, &object, error);
    if (rc.err != E_OK) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "The statement is not a JSON object of at most %u bytes.",
                   PUBLIC_KEY_FILE_BYTES_MAX);
        return rc;
    }
    struct members in = { object, "" };
    rc = read_statement(&in, out);
    json_decref(object);
    if (rc.err != E_OK) {
        status_set(why, STATUS_INVALID_ARGUMENT, "The statement's \"%s\" is missing or invalid.",
                   in.last);
    }
    return rc;
}

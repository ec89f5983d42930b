/* SPDX-License-Identifier: Apache-2.0 */
/* Translates between HTTP and GetPublishedKey (published.h). */
#include "features/named_keys/published.h"

#include "base/hex.h"
#include "base/text.h"
#include "dispatch/checks.h"
#include "formats/public_key.h"

#define PATH "/keys/"
#define JSON_TYPE "application/json"
/* Public keys are for anybody, including the scripts of other sites. */
#define FIELDS "Access-Control-Allow-Origin: *\r\n"
#define ANSWER_BYTES_MAX 4096u

enum format { FORMAT_JSON, FORMAT_PEM, FORMAT_JWK };

/* In the exchange's arena. */
struct lookup {
    struct http_exchange *x;
    struct rpc_caller *caller;
    enum format format;
    Novakms__V1__GetPublishedKeyRequest request;
    char name[CHILD_NAME_BYTES_MAX + 1];
};

/* ---- Responses ---- */

static void answer_text(struct http_exchange *x, unsigned code, const char *type,
                        const char *text) {
    http_exchange_answer(x, &(struct http_answer){ code, type, span_str(text), FIELDS });
}

/* Takes ownership of json, which is NULL if memory was exhausted. */
static void answer_json(struct http_exchange *x, unsigned code, json_t *json) {
    char text[ANSWER_BYTES_MAX];
    size_t len = json == NULL ? 0 : json_dumpb(json, text, sizeof(text) - 2, JSON_COMPACT);
    json_decref(json);
    if (len == 0 || len > sizeof(text) - 2) {
        answer_text(x, 500, JSON_TYPE, "{\"error\":\"out of memory while building the page\"}\n");
        return;
    }
    text[len] = '\n';
    text[len + 1] = '\0';
    answer_text(x, code, JSON_TYPE, text);
}

static void answer_error(struct http_exchange *x, const struct status *why) {
    unsigned code = why->code == STATUS_INVALID_ARGUMENT      ? 400
                    : why->code == STATUS_PERMISSION_DENIED   ? 403
                    : why->code == STATUS_NOT_FOUND           ? 404
                    : why->code == STATUS_FAILED_PRECONDITION ? 409
                                                              : 503;
    answer_json(x, code, json_pack("{s:s}", "error", why->text));
}

static json_t *statement_json(const Novakms__V1__GetPublicKeyResponse *key) {
    struct public_key_statement statement = { .chain_id = key->chain_id };
    const struct named_key_id id = { key->app_id, span_str(key->name),
                                     (enum named_key_type)key->type, key->generation,
                                     key->version };
    memcpy(statement.kms_registry.bytes, key->kms_registry.data, WALLET_BYTES);
    memcpy(statement.signature.bytes, key->signature.data, ETH_SIGNATURE_BYTES);
    struct rc rc = public_key_statement_set(&statement, &id, dispatch_span(key->public_key));
    return rc.err == E_OK ? public_key_to_json(&statement) : NULL;
}

static void ended_cb(void *ctx, const ProtobufCMessage *answer, const struct status *why,
                     const struct rpc_error_details *details) {
    (void)details;
    struct lookup *lookup = ctx;
    const Novakms__V1__GetPublicKeyResponse *key = (const void *)answer;
    rpc_caller_close(&lookup->caller); /* First: the response wipes the lookup. */
    if (key == NULL) {
        answer_error(lookup->x, why);
    } else if (lookup->format == FORMAT_PEM) {
        answer_text(lookup->x, 200, "application/x-pem-file", key->pem);
    } else if (lookup->format == FORMAT_JWK) {
        answer_text(lookup->x, 200, "application/jwk+json", key->jwk);
    } else {
        answer_json(lookup->x, 200, statement_json(key));
    }
}

static void closed_cb(void *ctx) {
    rpc_caller_close(&((struct lookup *)ctx)->caller);
}

/* ---- Requests ---- */

/* Returns the text before the separator, and leaves in *text what follows it. */
static struct span take_until(struct span *text, char separator) {
    struct span part = { text->ptr, 0 };
    while (part.len < text->len && text->ptr[part.len] != (uint8_t)separator) {
        part.len++;
    }
    *text = part.len == text->len
                ? SPAN_EMPTY
                : (struct span){ text->ptr + part.len + 1, text->len - part.len - 1 };
    return part;
}

/* URL libraries encode a name's slashes as %2F. A child's # arrives as %23. */
static RC read_name(struct span text, struct lookup *lookup) {
    struct reader r = { text.ptr, text.len };
    struct writer name = { (uint8_t *)lookup->name, 0, CHILD_NAME_BYTES_MAX };
    while (r.len > 0) {
        uint8_t byte = 0;
        struct span digits = SPAN_EMPTY;
        TRY(read_u8(&r, &byte));
        if (byte == '%') {
            TRY(read_span(&r, 2, &digits));
            TRY(hex_decode(digits, &byte, 1));
        }
        TRY(write_u8(&name, byte));
    }
    ENSURE(child_name_is_key(writer_span(&name)), MALFORMED);
    lookup->request.name = lookup->name;
    return OK;
}

static RC read_parameter(struct span value, struct lookup *lookup) {
    static const char *const formats[] = { "json", "pem", "jwk" };
    const struct span name = take_until(&value, '=');
    if (span_equal(name, SPAN_LIT("version"))) {
        uint64_t version = 0;
        TRY(bytes_parse_decimal(value, UINT32_MAX, &version));
        lookup->request.version = (uint32_t)version;
        return OK;
    }
    ENSURE(span_equal(name, SPAN_LIT("format")), MALFORMED);
    for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++) {
        if (text_is(value, formats[i])) {
            lookup->format = (enum format)i;
            return OK;
        }
    }
    return ERR(MALFORMED);
}

static RC read_request(const struct http_request *request, struct lookup *lookup,
                       struct status *why) {
    size_t prefix_len = strlen(PATH);
    struct span path = { request->path.ptr + prefix_len, request->path.len - prefix_len };
    if (bytes_parse_decimal(take_until(&path, '/'), UINT64_MAX, &lookup->request.app_id).err !=
        E_OK) {
        return FAIL(why, INVALID, "the path must be " PATH "APP_ID/NAME");
    }
    if (read_name(path, lookup).err != E_OK) {
        return FAIL(why, INVALID,
                    "name: must have " NAMED_KEY_NAME_RULE "; a child key is " CHILD_NAME_RULE);
    }
    for (struct span query = request->query; query.len > 0;) {
        if (read_parameter(take_until(&query, '&'), lookup).err != E_OK) {
            return FAIL(why, INVALID,
                        "the query may have version=NUMBER, and format=json, pem or jwk");
        }
    }
    return OK;
}

static void handle(void *ctx, struct http_exchange *x) {
    const struct feature_env *env = ctx;
    struct status why = { 0 };
    struct lookup *lookup = arena_take(http_exchange_arena(x), sizeof(*lookup));
    if (lookup == NULL) {
        answer_json(x, 500, NULL);
        return;
    }
    *lookup = (struct lookup){ .x = x };
    novakms__v1__get_published_key_request__init(&lookup->request);
    if (read_request(http_exchange_request(x), lookup, &why).err != E_OK) {
        answer_error(x, &why);
        return;
    }
    if (rpc_caller_open_anonymous(&lookup->caller, env->server).err != E_OK) {
        answer_json(x, 500, NULL);
        return;
    }
    http_exchange_on_end(x, closed_cb, lookup);
    rpc_caller_call(lookup->caller, &(struct rpc_caller_call){
                                        .service = &novakms__v1__public_key_service__descriptor,
                                        .method_idx = 0, /* GetPublishedKey. */
                                        .request = &lookup->request.base,
                                        .answer_bytes_max = ANSWER_BYTES_MAX,
                                        .ended = ended_cb,
                                        .ctx = lookup });
}

void http_published_route(struct feature_env *env) {
    http_site_add(&env->site, &(struct http_route){ .path = PATH,
                                                    .verbs = HTTP_VERB_BIT(GET),
                                                    .is_plain_only = true,
                                                    .handle = handle,
                                                    .ctx = env });
}

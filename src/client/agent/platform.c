/* SPDX-License-Identifier: Apache-2.0 */
/* Translates /v1/kms/ requests to calls of the cluster, and their results back to HTTP. */
#include "agent/platform.h"

#include "agent/platform_http.h"
#include "base/hex.h"
#include "base/record.h"
#include "base/text.h"
#include "platform/request.h"

/* The largest value that a node can be configured to accept, in base64. */
#define BODY_BYTES_MAX ((size_t)6 * 1024 * 1024)

static const struct route {
    const char *path;
    const char *form; /* The error message for a malformed body. */
} routes[] = {
    [PLATFORM_DERIVE] = { "/v1/kms/derive", "the body must be a JSON object of path, and "
                                            "optionally context and length" },
    [PLATFORM_PUT] = { "/v1/kms/kv/put",
                       "the body must be a JSON object of key, value, and optionally ttl_ms" },
    [PLATFORM_GET] = { "/v1/kms/kv/get", "the body must be a JSON object with key" },
    [PLATFORM_DELETE] = { "/v1/kms/kv/delete", "the body must be a JSON object with key" },
};
#define ROUTE_COUNT (sizeof(routes) / sizeof(routes[0]))

static enum platform_call_kind kind_of(const struct http_exchange *x) {
    size_t i = 0;
    while (i + 1 < ROUTE_COUNT &&
           !span_equal(http_exchange_request(x)->path, span_str(routes[i].path))) {
        i++;
    }
    return (enum platform_call_kind)i;
}

/* ---- Responses ---- */

/* Responds with a JSON object that ends in a base64 string. It is built in the arena, which is
 * wiped. */
static void answer_bytes(struct http_exchange *x, struct span start, ProtobufCBinaryData bytes) {
    const size_t len = start.len + BASE64_TEXT_BYTES(bytes.len) + 1;
    uint8_t *body = arena_take(http_exchange_arena(x), len);
    if (body == NULL) {
        agent_platform_refuse(x, 503, "the agent has no memory for the answer");
        return;
    }
    memcpy(body, start.ptr, start.len);
    base64_encode((struct span){ bytes.data, bytes.len }, (char *)body + start.len);
    body[len - 2] = '"';
    body[len - 1] = '}';
    agent_platform_respond(x, 200, (struct span){ body, len });
}

static unsigned code_of(const struct agent_outcome *failure) {
    if (failure->maybe_executed) {
        return 500;
    }
    const enum platform_fault fault =
        platform_fault_of(&failure->why, failure->details.retry_after_ms != 0);
    /* The runtime checks these in the registry itself, and tells the application to wait. */
    if (fault == PLATFORM_FAULT_INSTANCE_UNKNOWN || fault == PLATFORM_FAULT_INSTANCE ||
        fault == PLATFORM_FAULT_ZK || fault == PLATFORM_FAULT_APP) {
        return 503;
    }
    /* Classify it as the runtime classifies the same error from a node's HTTP API. */
    const struct platform_fault_text *said = platform_fault_text(fault);
    return platform_fault_reading(said->status, span_str(said->text)) == PLATFORM_READS_TRANSIENT
               ? 503
               : 400;
}

static void on_ended(void *ctx, const struct agent_outcome *outcome) {
    struct http_exchange *x = ctx;
    const enum platform_call_kind kind = kind_of(x);
    const void *answer = outcome->answer;
    if (kind == PLATFORM_GET && outcome->why.code == STATUS_NOT_FOUND) {
        agent_platform_respond(x, 404, SPAN_LIT("{\"found\":false,\"value\":null}"));
    } else if (answer == NULL) {
        agent_platform_refuse(x, code_of(outcome), outcome->why.text);
    } else if (kind == PLATFORM_DERIVE) {
        answer_bytes(x, SPAN_LIT("{\"key\":\""),
                     ((const Novakms__V1__DeriveResponse *)answer)->key);
    } else if (kind == PLATFORM_GET) {
        answer_bytes(x, SPAN_LIT("{\"found\":true,\"value\":\""),
                     ((const Novakms__V1__GetResponse *)answer)->value);
    } else if (kind == PLATFORM_DELETE && !((const Novakms__V1__DeleteResponse *)answer)->existed) {
        agent_platform_refuse(x, 400, platform_fault_text(PLATFORM_FAULT_NOT_FOUND)->text);
    } else {
        agent_platform_respond(x, 200, SPAN_LIT("{\"success\":true}"));
    }
}

/* ---- Requests ---- */

/* Returns NULL, or an error message. */
static const char *read_fields(struct http_exchange *x, enum platform_call_kind kind,
                               struct platform_fields *out) {
    const enum platform_call_kind form =
        kind == PLATFORM_GET ? PLATFORM_DELETE : kind; /* Only a key. */
    enum platform_fault fault = platform_fields_read_as_runtime(
        form, http_exchange_request(x)->body, http_exchange_arena(x), out);
    if (fault == PLATFORM_FAULT_CONTENT) {
        return routes[kind].form;
    }
    if (fault != PLATFORM_FINE) {
        return platform_fault_text(fault)->text;
    }
    if (kind == PLATFORM_DERIVE) {
        bool is_reserved = span_has_prefix(text_trim(out->path), SPAN_LIT(RECORD_WALLET_PREFIX));
        return is_reserved ? "paths under " RECORD_WALLET_PREFIX " are reserved by the platform"
                           : NULL;
    }
    if (text_is_blank(out->key)) {
        return "key must not be blank";
    }
    return kind == PLATFORM_PUT && out->value.len == 0 ? "value must not be empty" : NULL;
}

static void handle(void *ctx, struct http_exchange *x) {
    if (!agent_platform_admit(x)) {
        return;
    }
    const enum platform_call_kind kind = kind_of(x);
    struct platform_fields fields;
    const char *wrong = read_fields(x, kind, &fields);
    if (wrong != NULL) {
        agent_platform_refuse(x, 400, wrong);
        return;
    }
    union platform_request *request = arena_take(http_exchange_arena(x), sizeof(*request));
    if (request == NULL) {
        agent_platform_refuse(x, 503, "the agent has no memory for the call");
        return;
    }
    const struct agent_ask ask = {
        .raw = { .service = &novakms__v1__kms_service__descriptor,
                 .method = platform_request_make(kind, &fields, request),
                 .request = &request->base },
        .held_bytes = http_exchange_arena(x)->held_bytes,
        .ctx = x,
        .ended_cb = on_ended,
    };
    struct agent_call *started = agent_call_start(ctx, &ask);
    if (started != NULL) {
        http_exchange_on_end(x, agent_call_abandon, started);
    }
}

void agent_platform_add_routes(struct http_site *site, struct agent_upstream *upstream) {
    for (size_t i = 0; i < ROUTE_COUNT; i++) {
        const struct http_route route = { .path = routes[i].path,
                                          .verbs = HTTP_VERB_BIT(POST),
                                          .body_bytes_max = BODY_BYTES_MAX,
                                          .is_cheap = true,
                                          .handle = handle,
                                          .ctx = upstream };
        http_site_add(site, &route);
    }
}

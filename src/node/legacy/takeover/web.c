/* SPDX-License-Identifier: Apache-2.0 */
/* Blocking HTTPS requests from this node to other members, with libcurl. */
#include "takeover/web.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/http_client.h"

#define CONNECT_TIMEOUT_MS 3000u
#define URL_BYTES 512
#define PROOF_FIELD "x-kms-peer-signature:"

_Static_assert(TAKEOVER_WEB_COUNT_MAX <= HTTP_CLIENT_REQUEST_COUNT_MAX, "one send takes them all");

struct takeover_web {
    const struct net_proxy *proxy;
    struct http_client *http;
    /* The requests in flight. They are too large for the stack. */
    struct http_client_proxy proxies[TAKEOVER_WEB_COUNT_MAX];
    char urls[TAKEOVER_WEB_COUNT_MAX][URL_BYTES];
    struct http_client_request requests[TAKEOVER_WEB_COUNT_MAX];
    struct http_client_response responses[TAKEOVER_WEB_COUNT_MAX];
};

static void take_proof(struct takeover_request *r, struct span value) {
    while (value.len > 0 && value.ptr[0] == ' ') {
        value = (struct span){ value.ptr + 1, value.len - 1 };
    }
    while (value.len > 0 && value.ptr[value.len - 1] <= ' ') {
        value.len--;
    }
    if (value.len < sizeof(r->proof)) {
        memcpy(r->proof, value.ptr, value.len);
        r->proof[value.len] = '\0';
    }
}

static bool header_cb(void *ctx, struct span line) {
    struct takeover_request *r = ctx;
    const size_t name_len = strlen(PROOF_FIELD);
    if (span_has_prefix(line, SPAN_LIT("HTTP/1.1 101"))) {
        r->code = 101;
        return false; /* What follows is not HTTP. */
    }
    if (line.len > name_len && strncasecmp((const char *)line.ptr, PROOF_FIELD, name_len) == 0) {
        take_proof(r, (struct span){ line.ptr + name_len, line.len - name_len });
    }
    return true;
}

/* Builds the HTTP request for r in slot idx. It uses the proxy for members, whatever the
 * environment tells libcurl. */
static RC prepare(struct takeover_web *web, struct takeover_request *r, size_t idx) {
    struct net_target target;
    TRY(net_target_parse(span_str(r->base), &target));
    net_proxy_for_http(web->proxy, &target, &web->proxies[idx]);
    (void)snprintf(web->urls[idx], URL_BYTES, "%s%s", r->base, r->path);
    web->requests[idx] = (struct http_client_request){
        .url = web->urls[idx],
        .headers = r->fields,
        .body = r->body,
        .proxy = web->proxies[idx].url,
        .proxy_header = web->proxies[idx].header,
        .timeout_ms = r->timeout_ms,
        .body_bytes_max = r->answer_bytes_max,
        .ctx = r,
        .header_cb = header_cb,
    };
    return OK;
}

/* Moves the response's body into r, and returns the outcome. */
static RC take_response(struct takeover_request *r, const struct http_client_response *response) {
    const enum err err = response->rc.err;
    r->answer = response->body;
    r->answer_len = response->body_len;
    if (r->code == 101) {
        return OK;
    }
    if (err == E_TOO_BIG || err == E_NOMEM || err == E_CLOSED) {
        status_complete(&r->why, response->rc);
        return response->rc;
    }
    if (err == E_TIMEOUT) {
        return FAIL(&r->why, TIMEOUT, "no complete response within %u ms", r->timeout_ms);
    }
    if (err != E_OK) {
        return FAIL(&r->why, UNAVAILABLE, "%s", response->summary);
    }
    if (response->status == 502 || response->status == 504) {
        return FAIL(&r->why, UNAVAILABLE, "its reverse proxy cannot reach it");
    }
    r->code = response->status;
    return OK;
}

void takeover_web_do(struct takeover_web *web, struct takeover_request *requests, size_t count) {
    size_t sent_count = 0;
    ASSERT(count <= TAKEOVER_WEB_COUNT_MAX);
    for (size_t i = 0; i < count; i++) {
        requests[i].code = 0;
        requests[i].rc = prepare(web, &requests[i], sent_count);
        status_complete(&requests[i].why, requests[i].rc);
        sent_count += requests[i].rc.err == E_OK ? 1 : 0;
    }
    http_client_send(web->http, web->requests, web->responses, sent_count);
    secret_wipe(web->proxies, sizeof(web->proxies));
    for (size_t i = 0; i < sent_count; i++) {
        struct takeover_request *r = web->requests[i].ctx;
        r->rc = take_response(r, &web->responses[i]);
    }
}

void takeover_request_close(struct takeover_request *request) {
    free(request->answer);
    request->answer = NULL;
    request->answer_len = 0;
}

/* ---- Lifecycle ---- */

RC takeover_web_init(struct takeover_web **out, const struct takeover_web_cfg *cfg) {
    *out = NULL;
    AUTO(takeover_web_close) struct takeover_web *web = calloc(1, sizeof(*web));
    ENSURE(web != NULL, NOMEM);
    const struct http_client_cfg http = { .protocols = "https",
                                          .connect_timeout_ms = CONNECT_TIMEOUT_MS,
                                          .accepts_any_certificate = true,
                                          .stop = cfg->stop };
    web->proxy = cfg->proxy;
    TRY(http_client_init(&web->http, &http));
    *out = web;
    web = NULL;
    return OK;
}

void takeover_web_close(struct takeover_web **web) {
    if (*web == NULL) {
        return;
    }
    http_client_close(&(*web)->http);
    free(*web);
    *web = NULL;
}

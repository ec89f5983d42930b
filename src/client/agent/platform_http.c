/* SPDX-License-Identifier: Apache-2.0 */
/* The origin check and the response format of the platform port's routes. */
#include "agent/platform_http.h"

#include "wire/grpc.h"

/* A web page can make a browser post here, also under its own host name that resolves to loopback. */
bool agent_is_local_request(const struct http_exchange *x) {
    struct span value = SPAN_EMPTY;
    return http_exchange_field(x, "origin", &value).err == E_NOT_FOUND &&
           http_exchange_field(x, "host", &value).err == E_OK && grpc_is_loopback(value);
}

bool agent_platform_admit(struct http_exchange *x) {
    if (agent_is_local_request(x)) {
        return true;
    }
    agent_platform_refuse(x, 403, AGENT_ONLY_LOCAL);
    return false;
}

void agent_platform_refuse(struct http_exchange *x, unsigned code, const char *text) {
    const struct http_answer answer = { .code = code,
                                        .content_type = "text/plain; charset=utf-8",
                                        .body = span_str(text),
                                        .fields = code == 503 ? "Retry-After: 10\r\n" : NULL };
    http_exchange_answer(x, &answer);
}

void agent_platform_respond(struct http_exchange *x, unsigned code, struct span body) {
    const struct http_answer answer = { .code = code,
                                        .content_type = "application/json",
                                        .body = body };
    http_exchange_answer(x, &answer);
}

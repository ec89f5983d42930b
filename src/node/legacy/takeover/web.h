/* SPDX-License-Identifier: Apache-2.0 */
/* HTTP requests to members, several at once, in the way that members are reached. Blocks, for each request's
 * time at most; one owner thread. Who ends TLS is not checked: it only carries what earlier nodes seal and
 * sign, as it carries our own connections. */
#pragma once

#include <stdatomic.h>

#include "base/status.h"
#include "http_api/proof.h"
#include "net/proxy.h"

#define TAKEOVER_WEB_COUNT_MAX 32 /* Requests at once. */

struct takeover_web; /* Opaque. */

struct takeover_web_cfg {
    const struct net_proxy *proxy; /* Lent until close, as the next. */
    const atomic_bool *stop;       /* Once true, requests end within a second, with CLOSED. */
};

/* Gives *out, NULL on error. Connects to nobody. NOMEM. */
RC takeover_web_init(struct takeover_web **out, const struct takeover_web_cfg *cfg);
/* Takes *web: closes its connections, frees, sets NULL. Accepts a closed one. */
void takeover_web_close(struct takeover_web **web);

/* One request, and its answer. What it points to is lent for the call. */
struct takeover_request {
    const char *base;          /* "https://host:port" */
    const char *path;          /* "/nonce" */
    const char *const *fields; /* "name: value", then NULL; or NULL. */
    struct span body;          /* JSON to POST; empty: a GET. */
    uint32_t timeout_ms;
    size_t answer_bytes_max;

    /* Whether there is an answer. TIMEOUT; UNAVAILABLE, also when a web server does not reach its node; TOO_BIG;
     * CLOSED; NOMEM. */
    struct rc rc;
    struct status why;
    unsigned code; /* 101 has no body. */
    uint8_t *answer;
    size_t answer_len;
    char proof[HTTP_API_PROOF_SIGNATURE_BYTES]; /* x-kms-peer-signature; empty: there is none. */
};
/* Frees the answer. Accepts one that was not made. */
void takeover_request_close(struct takeover_request *request);
/* Makes all of them, at most TAKEOVER_WEB_COUNT_MAX, and fills in their answers. */
void takeover_web_do(struct takeover_web *web, struct takeover_request *requests, size_t count);

/* SPDX-License-Identifier: Apache-2.0 */
/* Concurrent HTTPS requests to members, through the egress proxy if there is one. The server's
 * certificate is not verified: TLS only carries messages that the old nodes encrypt and sign
 * themselves. A call blocks until its requests finish or time out. One owner thread. */
#pragma once

#include <stdatomic.h>

#include "base/status.h"
#include "http_api/proof.h"
#include "net/proxy.h"

#define TAKEOVER_WEB_COUNT_MAX 32 /* Concurrent requests. */

struct takeover_web; /* Opaque. */

struct takeover_web_cfg {
    const struct net_proxy *proxy; /* Borrowed until takeover_web_close, like stop. */
    const atomic_bool *stop;       /* Once it is true, requests fail with CLOSED within a second. */
};

/* Creates a client that the caller owns; *out is NULL on error. Opens no connection. NOMEM. */
RC takeover_web_init(struct takeover_web **out, const struct takeover_web_cfg *cfg);
/* Closes the connections, frees *web and sets it to NULL. Accepts NULL. */
void takeover_web_close(struct takeover_web **web);

/* One request and its response. The request's pointers are borrowed during the call. */
struct takeover_request {
    const char *base;          /* "https://host:port" */
    const char *path;          /* "/nonce" */
    const char *const *fields; /* A NULL-terminated list of "name: value", or NULL. */
    struct span body;          /* JSON to POST; empty: a GET. */
    uint32_t timeout_ms;
    size_t answer_bytes_max;

    /* OK if there is a response. Otherwise TIMEOUT, TOO_BIG, CLOSED, NOMEM or UNAVAILABLE, which
     * includes a reverse proxy that cannot reach its node. */
    struct rc rc;
    struct status why;
    unsigned code; /* The HTTP status. 101 has no body. */
    uint8_t *answer;
    size_t answer_len;
    char proof[HTTP_API_PROOF_SIGNATURE_BYTES]; /* x-kms-peer-signature; may be empty. */
};
/* Frees the response. Accepts a request that was not sent. */
void takeover_request_close(struct takeover_request *request);
/* Sends up to TAKEOVER_WEB_COUNT_MAX requests concurrently, and fills in their responses. */
void takeover_web_do(struct takeover_web *web, struct takeover_request *requests, size_t count);

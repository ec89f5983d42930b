/* SPDX-License-Identifier: Apache-2.0 */
/* A blocking HTTP/1.1 client, and the only code that makes requests with libcurl. Servers are
 * untrusted: every response is bounded in size and time, and redirects are never followed.
 * Connections stay open between requests. A client has one owner thread.
 *
 * Each handshake offers one TLS version: at first 1.3, and later the last that worked. If it fails
 * before the request was sent, and not because of the certificate, the other of 1.2 and 1.3 is tried
 * within the same timeouts. */
#pragma once

#include <stdatomic.h>

#include "base/bytes.h"

#define HTTP_CLIENT_REQUEST_COUNT_MAX 32    /* Requests in one http_client_send. */
#define HTTP_CLIENT_HEADER_BYTES_MAX 16384u /* All header lines of one response. */

struct http_client; /* Opaque. */

struct http_client_cfg {
    const char *protocols; /* The allowed schemes, such as "http,https". Borrowed until close. */
    uint32_t connect_timeout_ms;
    bool accepts_any_certificate; /* Only for messages that are encrypted and signed themselves. */
    struct span ca_pem; /* If not empty, the only CA certificates to trust. Borrowed until close. */
    const atomic_bool *stop; /* Once true, requests fail within 200 ms. Borrowed; may be NULL. */
};

/* Creates a client that the caller owns; *out is NULL on error. Does not connect. NOMEM. */
RC http_client_init(struct http_client **out, const struct http_client_cfg *cfg);
/* Closes the connections, frees *client and sets it to NULL. Accepts a closed client. */
void http_client_close(struct http_client **client);

/* Storage for a request's proxy and proxy_header. A zeroed struct means a direct connection. */
struct http_client_proxy {
    char url[288];
    char header[384]; /* Has the proxy's password, if it is not empty. */
};

/* All pointers are borrowed until http_client_send returns. */
struct http_client_request {
    const char *url;
    const char *const *headers; /* "Name: value" lines, terminated by NULL. May be NULL. */
    struct span body;           /* JSON to POST. If it is empty, the request is a GET. */
    const char *proxy;          /* A URL; "" for none; NULL to let libcurl read the environment. */
    const char *proxy_header;   /* A line that only the proxy receives. May be NULL or "". */
    uint32_t timeout_ms;        /* From connecting to the last byte. */
    size_t body_bytes_max;      /* Of the response. */
    void *ctx;
    /* Receives the status line and each header line. Returning false aborts the request with IO.
     * May be NULL. */
    bool (*header_cb)(void *ctx, struct span line);
};

struct http_client_response {
    /* OK: a complete response arrived, with any status. UNAVAILABLE: cannot resolve or connect.
     * TIMEOUT. TRUNCATED: the server closed early. TOO_BIG. CLOSED: stopped. IO: any other failure
     * of the transfer. NOMEM. */
    struct rc rc;
    bool is_sent;    /* Some of the request was written to a connection. */
    unsigned status; /* The HTTP status, if rc is OK. */
    uint8_t *body;   /* Owned; NULL if empty. */
    size_t body_len;
    const char *summary; /* libcurl's static text for the failure. Never NULL. */
    char detail[96];     /* Its detailed text: escaped, and without a URL or credentials. */
};

/* Sends count requests concurrently (at most HTTP_CLIENT_REQUEST_COUNT_MAX) and returns when all
 * have finished. Fills in count responses, which the caller must close. */
void http_client_send(struct http_client *client, const struct http_client_request *requests,
                      struct http_client_response *responses, size_t count);
/* Frees the body. Accepts a zeroed or closed response. */
void http_client_response_close(struct http_client_response *response);

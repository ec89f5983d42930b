/* SPDX-License-Identifier: Apache-2.0 */
/* Settings and messages for an HTTP CONNECT proxy (RFC 9110, section 9.3.6): parses https_proxy and
 * no_proxy, writes the request and interprets the response. No I/O; thread-safe. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "base/bytes.h"
#include "base/status.h"
#include "net/dial.h"

/* Limit for the decoded "user:password". */
#define NET_PROXY_USER_BYTES_MAX 255u
/* "Basic ", the credentials in base64, and NUL. */
#define NET_PROXY_AUTHORIZATION_BYTES 352u
/* Limit for the no_proxy list. */
#define NET_PROXY_EXCEPT_BYTES_MAX 2047u
/* The request: the target twice, the authorization and fixed text. */
#define NET_PROXY_REQUEST_BYTES (2 * NET_TARGET_BYTES + NET_PROXY_AUTHORIZATION_BYTES + 96)

struct http_client_proxy; /* base/http_client.h */

/* A zeroed struct means no proxy: every target is dialled directly. */
struct net_proxy {
    struct net_target target; /* Port 0 when there is none. */
    /* The Proxy-Authorization value; empty without credentials. Secret. */
    char authorization[NET_PROXY_AUTHORIZATION_BYTES];
    char except[NET_PROXY_EXCEPT_BYTES_MAX + 1]; /* In no_proxy syntax. */
};

/* The allowed syntax of a proxy URL, for error messages. */
#define NET_PROXY_URL_ALLOWED \
    "http://[USER:PASSWORD@]HOST:PORT (%XX for other characters, at most 255 of USER:PASSWORD)"

/* Parses an https_proxy value, "http://[USER:PASSWORD@]HOST:PORT" with an optional trailing "/",
 * after trimming it with text_setting. User and password are percent-decoded (RFC 3986). Keeps
 * proxy's exceptions; on error proxy is unchanged. Errors: INVALID. */
RC net_proxy_set_url(struct net_proxy *proxy, const char *url);
/* Copies a no_proxy value, whose entries are separated by commas or blanks. An entry is a host
 * (matching its subdomains too; a leading dot is ignored), an address, a CIDR range, or "*" for
 * everything. All but "*" may have a ":PORT" to match only that port. Any other entry matches
 * nothing. Errors: TOO_BIG; INVALID for control characters. */
RC net_proxy_set_exceptions(struct net_proxy *proxy, const char *list);
/* Returns true if target is "localhost" or a loopback address. */
bool net_target_is_loopback(const struct net_target *target);
/* Returns true if target must be reached through proxy, which may be NULL. */
bool net_proxy_covers(const struct net_proxy *proxy, const struct net_target *target);
/* Fills *out with the proxy, if any, that an HTTP request to target must use. The caller wipes *out. */
void net_proxy_for_http(const struct net_proxy *proxy, const struct net_target *target,
                        struct http_client_proxy *out);
/* Wipes the credentials. Accepts a closed or zeroed proxy. */
void net_proxy_close(struct net_proxy *proxy);

/* Writes the CONNECT request for target and returns its length. The caller wipes request, which may
 * contain credentials. */
size_t net_proxy_write_request(const struct net_proxy *proxy, const struct net_target *target,
                               char request[static NET_PROXY_REQUEST_BYTES]);
/* Parses the untrusted response received so far. OK means that the tunnel is established: the first
 * *head_len bytes are the response and the rest comes from the target. Errors: AGAIN if the head is
 * incomplete; TOO_BIG, MALFORMED, or DENIED for a refusal, with a message in *why to which the
 * caller prepends the subject. */
RC net_proxy_read_answer(struct span input, size_t *head_len, struct status *why);

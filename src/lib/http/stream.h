/* SPDX-License-Identifier: Apache-2.0 */
/* A site as a protocol of net: on the plain port, and on the TLS port beside the frames. */
#pragma once

#include "http/exchange.h"
#include "rpc/server.h"

/* Between two requests. A proxy keeps its connections for 2 minutes, and what it sends over one that
 * we end at that moment is lost. */
#define HTTP_PLAIN_IDLE_TIMEOUT_MS 180000U
/* On the TLS port, where places are shared with callers. */
#define HTTP_TLS_IDLE_TIMEOUT_MS 10000U
/* In the middle of a request. */
#define HTTP_SILENCE_TIMEOUT_MS 10000U

/* Gives the factory of the site's connections. site is lent while the server runs. Any thread. */
struct rpc_stream http_stream(const struct http_site *site);
/* Responds 503 with the message why on a connection that the factory has just accepted, and closes it after
 * the peer has had time to read that. The connection's thread. */
void http_stream_decline(struct net_conn *conn, const char *why);

/* SPDX-License-Identifier: Apache-2.0 */
/* Serves an HTTP site on the connections of a port: on the plain port, and on the TLS port next
 * to the RPC protocols. */
#pragma once

#include "http/exchange.h"
#include "rpc/server.h"

/* The idle timeout between requests on the plain port. It exceeds the 2 minutes for which a
 * reverse proxy keeps its connections, because a request that the proxy sends while the node
 * closes the connection is lost. */
#define HTTP_PLAIN_IDLE_TIMEOUT_MS 180000U
/* The same on the TLS port, where HTTP shares the connection limit with RPC clients. */
#define HTTP_TLS_IDLE_TIMEOUT_MS 10000U
/* The idle timeout within a request. */
#define HTTP_SILENCE_TIMEOUT_MS 10000U

/* Returns the factory for the site's connections. site is borrowed while the server runs. Any
 * thread. */
struct rpc_stream http_stream(const struct http_site *site);
/* Responds 503 with the message why on a connection that the factory has just accepted, and closes it after
 * the peer has had time to read that. The connection's thread. */
void http_stream_decline(struct net_conn *conn, const char *why);

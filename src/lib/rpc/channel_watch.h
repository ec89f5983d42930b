/* SPDX-License-Identifier: Apache-2.0 */
/* Lets the owner of several channels (channel.h) find out whether a server has gone silent, and take calls away
 * from it. The owner decides when. Call these functions on the channel's thread; they run no closure. */
#pragma once

#include "rpc/channel.h"

/* Instants are on the loop's clock. */
struct rpc_liveness {
    uint64_t round_trip_ms; /* Of the latest ping, or of a faster call since then. */
    uint64_t heard_at_ms;   /* The last input on the current connection, or 0. */
    uint64_t awaited_at_ms; /* Since when its sent calls have waited without any input, or 0. */
    /* The rest describes the oldest connection that has had no input since a ping. */
    uint64_t pinged_at_ms; /* 0: there is none. */
    size_t sent_bytes;     /* Of its unanswered requests, which may delay the ping. */
    bool has_answered;     /* Otherwise the server may still be authorizing the caller. */
};
struct rpc_liveness rpc_channel_liveness(const struct rpc_channel *channel);

/* Pings the server, and holds new calls until any input arrives. Does nothing without a connection, while a ping
 * is unanswered, or if it could exceed a node's limit for pings. */
void rpc_channel_ping(struct rpc_channel *channel);

/* Completes a call with UNAVAILABLE in a later loop iteration if it is unsent or, with even_if_sent, if it was
 * sent on the connection that rpc_liveness.pinged_at_ms describes. Ignores other calls. */
void rpc_channel_abandon(struct rpc_channel *channel, uint64_t call_id, bool even_if_sent);

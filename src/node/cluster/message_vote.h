/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between the messages of PeerService.Vote and the structs of consensus/exchange.h. Any thread. */
#pragma once

#include "cluster/message.h"
#include "consensus/exchange.h"

/* How to check the values in an incoming message. */
struct peer_vote_check {
    size_t ciphertext_bytes_max;
    /* Returns true if the record's value decrypts. Only app_id, key and ciphertext are set. */
    bool (*is_genuine)(void *ctx, const struct store_remote *record, struct arena *arena);
    void *ctx;
};

/* These check every field, and return false with *why set. Spans in *out borrow from the message; arrays
 * are in the arena. */
bool peer_vote_request_in(const Novakms__V1__VoteRequest *in, const struct peer_vote_check *check,
                          struct arena *arena, struct consensus_request *out, struct status *why);
bool peer_vote_response_in(const Novakms__V1__VoteResponse *in, const struct peer_vote_check *check,
                           struct arena *arena, struct consensus_response *out, struct status *why);

/* These fill an initialized message, which borrows from the struct and the arena. NOMEM. */
RC peer_vote_request_out(const struct consensus_request *request, struct arena *arena,
                         Novakms__V1__VoteRequest *out);
RC peer_vote_response_out(const struct consensus_response *response, struct arena *arena,
                          Novakms__V1__VoteResponse *out);

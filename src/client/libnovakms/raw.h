/* SPDX-License-Identifier: Apache-2.0 */
/* Any method of a generated service, with a client's choice of servers and its tries: for this tree's own
 * programs. The client's thread. */
#pragma once

#include <protobuf-c/protobuf-c.h>

#include "libnovakms/novakms.h"
#include "net/tls.h"

struct client_raw {
    const ProtobufCServiceDescriptor *service;
    const char *method;
    const ProtobufCMessage *request;
    uint32_t timeout_ms; /* 0: the client's. */
};

/* As the calls that wait: gives *out whatever happens, whose bytes are the packed answer. The call may be
 * made several times: it must not matter how often. */
enum novakms_code client_raw_call(struct novakms *client, const struct client_raw *raw,
                                  struct novakms_result **out);

/* Starts such a call; novakms_poll runs it. Borrows the request and the method's name until result_cb, in
 * which client_answer returns the response. NOMEM: then result_cb never runs. */
RC client_raw_start(struct novakms *client, const struct client_raw *raw, void *data,
                    novakms_result_cb result_cb);

/* Starts one of the calls of novakms.h from its generated request, whatever fields that has. Of the request's
 * stamps and the client's the greater ones are shown; the client keeps only what nodes answer. The request
 * is lent until the result or novakms_cancel, and its stamps are overwritten. Sets *id first: when memory is
 * out, result_cb may run inside this. NOT_FOUND for another method, NOMEM: then it never runs. */
RC client_forward(struct novakms *client, const struct client_raw *raw, uint64_t *id, void *data,
                  novakms_result_cb result_cb);
/* Inside the callback of a result: lends the generated answer, NULL after a failure. */
const ProtobufCMessage *client_answer(const struct novakms_result *result);

/* What puts a client's calls after its earlier ones, for another client that takes its place. */
struct client_order {
    struct novakms_stamp seen;
    struct novakms_stamp wrote;
};
struct client_order client_order(const struct novakms *client);
void client_set_order(struct novakms *client, const struct client_order *order);

/* Returns the number of servers that calls may go to. */
uint32_t client_server_count(const struct novakms *client);
/* Makes the next call begin with the server after the one that responded last. */
void client_skip_server(struct novakms *client);

/* For a client of novakms_open_odyn: failed_cb borrows the message of each later call to Odyn that fails. */
void client_watch_odyn(struct novakms *client, void (*failed_cb)(const char *why));

/* The chain whose wallets it means. */
uint64_t client_chain_id(const struct novakms *client);

/* Gives a new TLS key and its certificate, bound to the wallet of a client that has one, which hold for
 * left_s from now. Errors as identity_credential_make. */
RC client_make_credential(const struct novakms *client, uint32_t left_s,
                          struct identity_credential **out, struct status *why);
/* Lends address and TLS session of the server that has just answered, until the next call. UNAVAILABLE when
 * it has hung up since; INVALID when a web server ends TLS in front of it. */
RC client_last_server(const struct novakms *client, const char **target, const struct tls **tls,
                      struct status *why);

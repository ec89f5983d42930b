/* SPDX-License-Identifier: Apache-2.0 */
/* Unexported client functions for novakmsctl and novakms-agent. They call any method of a generated
 * service, with the client's server selection and retries. Use them on the client's thread. */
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

/* A blocking call. Always sets *out, whose `bytes` are the packed response. Retries and
 * maybe_executed follow the method's level (idempotency.h). */
enum novakms_code client_raw_call(struct novakms *client, const struct client_raw *raw,
                                  struct novakms_result **out);

/* Starts such a call; novakms_poll runs it. Borrows the request and the method's name until result_cb, in
 * which client_answer returns the response. NOMEM: then result_cb never runs. */
RC client_raw_start(struct novakms *client, const struct client_raw *raw, void *data,
                    novakms_result_cb result_cb);

/* Starts a call of any method from its generated request, with all its fields. For `seen`
 * and `wrote` it sends the later of the request's and the client's timestamps, overwriting the
 * request's; the client remembers only timestamps from nodes. Borrows the request until the result
 * or novakms_cancel. Sets *id first, because result_cb may run before this returns if memory is
 * exhausted. NOMEM: then result_cb never runs. The result's bytes are not copied from the response,
 * and are valid only in result_cb. */
RC client_forward(struct novakms *client, const struct client_raw *raw, uint64_t *id, void *data,
                  novakms_result_cb result_cb);
/* The same, past an application file's guard, to read the cluster's own records. Never for an application's call. */
RC client_forward_unguarded(struct novakms *client, const struct client_raw *raw, uint64_t *id,
                            void *data, novakms_result_cb result_cb);
/* Inside a result callback: returns the borrowed generated response, or NULL after a failure. */
const ProtobufCMessage *client_answer(const struct novakms_result *result);
/* Returns the response's field may_miss, or false if it has none. */
bool client_answer_may_miss(const ProtobufCMessage *answer);
/* Inside a closure of novakms_channel_service: returns the reason of the call's error. */
enum status_reason client_channel_reason(const struct novakms *client);

/* A client's session timestamps, to carry over to a client that replaces it. */
struct client_order {
    struct novakms_stamp seen;
    struct novakms_stamp wrote;
};
struct client_order client_order(const struct novakms *client);
void client_set_order(struct novakms *client, const struct client_order *order);

/* Returns the client's view of the registry (members.h), borrowed until it is closed. */
const struct client_members *client_members(const struct novakms *client);
/* Returns the number of servers that calls may go to. */
uint32_t client_server_count(const struct novakms *client);
/* Sends later calls only to trusted servers that prove one of these wallets, at most REGISTRY_MEMBER_COUNT_MAX. A
 * further restriction only narrows the list. Copies the wallets. `refusal` is a static clause that says why another
 * server is refused. */
void client_restrict(struct novakms *client, const struct wallet *wallets, size_t count,
                     const char *refusal);
/* Makes the next call begin with the server after the one that responded last. */
void client_skip_server(struct novakms *client);

/* For a client with an identity whose loop always runs, and which makes a call at least every 15 s. It then keeps
 * standby connections and leaves a silent node (standby.c), and no call waits while the member list is usable.
 * standby_cb borrows the address of each server that has passed a probe as a new standby, and silent_cb that of
 * each node that was left. */
void client_set_resident(struct novakms *client, void (*standby_cb)(const char *target),
                         void (*silent_cb)(const char *target));
/* Sets whether later calls outlast an outage of all nodes. If it is safe, they are then retried until shortly before
 * their deadline, but at most for the client's timeout. */
void client_set_persistent(struct novakms *client, bool is_persistent);

/* For a client of novakms_open_odyn: failed_cb borrows the message of each later call to Odyn that fails. */
void client_watch_odyn(struct novakms *client, void (*failed_cb)(const char *why));

/* Reads the registry, and waits up to timeout_ms for that. The client must run its own loop. */
void client_await_members(struct novakms *client, uint32_t timeout_ms);

/* Returns the client's chain id. */
uint64_t client_chain_id(const struct novakms *client);

/* Creates a TLS key and a certificate bound to the client's wallet, valid for left_s from now. The
 * client must have an identity. Errors: those of identity_credential_make. */
RC client_make_credential(const struct novakms *client, uint32_t left_s,
                          struct identity_credential **out, struct status *why);
/* Returns the address and TLS session of the server that just responded, borrowed until the next
 * call. Errors: UNAVAILABLE if it has disconnected; INVALID if a reverse proxy terminates TLS in
 * front of it. */
RC client_last_server(const struct novakms *client, const char **target, const struct tls **tls,
                      struct status *why);

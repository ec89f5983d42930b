/* SPDX-License-Identifier: Apache-2.0 */
/* Calls of arbitrary methods, and accessors for novakmsctl and novakms-agent. */
#include "libnovakms/raw.h"

#include <stdlib.h>

#include "libnovakms/client.h"

/* The cast is safe: the request is only read. */
static ProtobufCMessage *build(struct arena *arena, const void *args, const char **why) {
    (void)arena;
    (void)why;
    return (ProtobufCMessage *)(uintptr_t)((const struct client_raw *)args)->request;
}

static bool read_answer(struct client_result *r, const ProtobufCMessage *answer,
                        struct novakms_stamp *highest) {
    (void)highest;
    size_t len = protobuf_c_message_get_packed_size(answer);
    uint8_t *bytes = client_result_array(r, len + 1, 1);
    if (bytes == NULL) {
        return false;
    }
    r->public.bytes = (struct novakms_span){ bytes, protobuf_c_message_pack(answer, bytes) };
    return true;
}

static struct client_op op_of(const struct client_raw *raw) {
    return (struct client_op){
        .method = raw->method,
        .service = raw->service,
        .is_read = true,
        .timeout_offset = offsetof(struct client_raw, timeout_ms),
        .build = build,
        .read = read_answer,
    };
}

enum novakms_code client_raw_call(struct novakms *client, const struct client_raw *raw,
                                  struct novakms_result **out) {
    const struct client_op op = op_of(raw);
    return client_wait(client, &op, raw, out);
}

/* A call borrows its op until it ends. */
struct started {
    struct client_op op;
    void *data;
    novakms_result_cb result_cb;
};

static void started_cb(void *data, struct novakms_result *result) {
    struct started *started = data;
    started->result_cb(started->data, result);
    free(started);
}

RC client_raw_start(struct novakms *client, const struct client_raw *raw, void *data,
                    novakms_result_cb result_cb) {
    struct started *started = malloc(sizeof(*started));
    ENSURE(started != NULL, NOMEM);
    *started = (struct started){ op_of(raw), data, result_cb };
    if (client_start(client, &started->op, raw, started, started_cb) == 0) {
        free(started);
        return ERR(NOMEM);
    }
    return OK;
}

const ProtobufCMessage *client_answer(const struct novakms_result *result) {
    return result->code == NOVAKMS_OK ? ((const struct client_result *)result)->answer : NULL;
}

struct client_order client_order(const struct novakms *client) {
    return (struct client_order){ client->seen, client->wrote };
}

void client_set_order(struct novakms *client, const struct client_order *order) {
    client->seen = order->seen;
    client->wrote = order->wrote;
}

uint32_t client_server_count(const struct novakms *client) {
    return client_servers_count(client, 0);
}

void client_skip_server(struct novakms *client) {
    client->preferred_idx = (client->preferred_idx + 1) % NOVAKMS_SERVER_COUNT_MAX;
}

void client_watch_odyn(struct novakms *client, void (*failed_cb)(const char *why)) {
    client->identity.odyn_failed_cb = failed_cb;
}

uint64_t client_chain_id(const struct novakms *client) {
    return client->chain_id;
}

RC client_last_server(const struct novakms *client, const char **target, const struct tls **tls,
                      struct status *why) {
    const struct client_server *server = &client->servers[client->preferred_idx];
    if (server->channel == NULL || !rpc_channel_is_connected(server->channel)) {
        return FAIL(why, UNAVAILABLE, "the node has closed the connection; try again");
    }
    *target = server->target;
    *tls = rpc_channel_direct_tls(server->channel);
    if (*tls == NULL) {
        return FAIL(why, INVALID,
                    "a reverse proxy terminates TLS at %s, and standard tools cannot tunnel "
                    "through it: use the node's own TLS port, or use novakms-agent",
                    server->target);
    }
    return OK;
}

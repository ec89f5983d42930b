/* SPDX-License-Identifier: Apache-2.0 */
/* A connection of a small site, without a socket: what is fed comes out answered. For the unit tests
 * and the fuzzer. */
#pragma once

#include "http/http.h"
#include "http/text.h"

#define WORLD_BODY_BYTES_MAX 64

struct http_world {
    struct http *http;
    struct http_site site;
    struct net_budget budget;
    struct http_text out;
    struct http_exchange *late; /* Asked for at /late, and not answered yet. */
    unsigned answered_count;
    unsigned ended_count;
    bool is_upgraded;
};

static void world_answer(struct http_exchange *x, struct span body) {
    http_exchange_answer(
        x, &(struct http_answer){ .code = 200, .content_type = "text/plain", .body = body });
}

static void world_handle_echo(void *ctx, struct http_exchange *x) {
    (void)ctx;
    world_answer(x, http_exchange_request(x)->body);
}

static void world_handle_path(void *ctx, struct http_exchange *x) {
    (void)ctx;
    world_answer(x, http_exchange_request(x)->path);
}

static void world_end_cb(void *ctx) {
    struct http_world *world = ctx;
    world->late = NULL;
    world->ended_count++;
}

static void world_handle_late(void *ctx, struct http_exchange *x) {
    struct http_world *world = ctx;
    world->late = x;
    http_exchange_on_end(x, world_end_cb, world);
}

static void world_write_cb(void *ctx, struct span bytes) {
    http_text_append(&((struct http_world *)ctx)->out, bytes);
}

static void world_answered_cb(void *ctx) {
    ((struct http_world *)ctx)->answered_count++;
}

/* The date of RFC 9110's example. */
static uint64_t world_unix_ms(void) {
    return 784111777999;
}

static void world_open(struct http_world *world, bool is_plain) {
    const struct http_route routes[] = {
        { .path = "/page", .verbs = HTTP_VERB_BIT(GET), .handle = world_handle_path },
        { .path = "/echo",
          .verbs = HTTP_VERB_BIT(POST) | HTTP_VERB_BIT(PUT),
          .body_bytes_max = WORLD_BODY_BYTES_MAX,
          .handle = world_handle_echo },
        { .path = "/echo", .verbs = HTTP_VERB_BIT(DELETE), .handle = world_handle_path },
        { .path = "/tree/", .verbs = HTTP_VERB_BIT(GET), .handle = world_handle_path },
        { .path = "/tree/own", .verbs = HTTP_VERB_BIT(POST), .handle = world_handle_path },
        { .path = "/plain",
          .verbs = HTTP_VERB_BIT(GET) | HTTP_VERB_BIT(POST),
          .is_plain_only = true,
          .handle = world_handle_path },
        { .path = "/late",
          .verbs = HTTP_VERB_BIT(GET) | HTTP_VERB_BIT(POST),
          .body_bytes_max = WORLD_BODY_BYTES_MAX,
          .is_cheap = true,
          .handle = world_handle_late,
          .ctx = world },
    };
    *world = (struct http_world){ .budget = { .bytes_max = SIZE_MAX / 2 },
                                  .out = { .bytes_max = SIZE_MAX / 2 } };
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        http_site_add(&world->site, &routes[i]);
    }
    const struct http_cfg cfg = { .site = &world->site,
                                  .budget = &world->budget,
                                  .is_plain = is_plain,
                                  .unix_ms = world_unix_ms,
                                  .write = world_write_cb,
                                  .answered = world_answered_cb,
                                  .ctx = world };
    struct rc rc = http_init(&world->http, &cfg);
    ASSERT(rc.err == E_OK);
}

static void world_close(struct http_world *world) {
    http_close(&world->http);
    http_close(&world->http);
    ASSERT(atomic_load(&world->budget.used_bytes) == 0);
    http_text_close(&world->out);
}

/* Whoever asks for an upgrade gets it. */
static inline void world_handle(struct http_world *world) {
    struct span address = SPAN_EMPTY;
    if (http_is_upgrade(world->http, &address)) {
        world->is_upgraded = true;
        http_upgrade(world->http, &(struct status){ .code = STATUS_OK });
    } else {
        http_handle(world->http);
    }
}

/* Feeds it, until a late answer is due. Gives how much was taken. */
static inline size_t world_take(struct http_world *world, struct span bytes) {
    struct reader in = { bytes.ptr, bytes.len };
    while (in.len > 0 && http_state(world->http) != HTTP_ANSWERING) {
        http_input(world->http, &in);
        if (http_state(world->http) == HTTP_READY) {
            world_handle(world);
        }
        if (http_state(world->http) == HTTP_FINISHED) {
            return bytes.len;
        }
    }
    return bytes.len - in.len;
}

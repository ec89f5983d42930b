/* SPDX-License-Identifier: Apache-2.0 */
/* Names with several addresses, and lookups that do not end. The resolver is the test's own. */
#include <netdb.h>
#include <netinet/in.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/dial.h"
#include "test.h"

#define TIMEOUT_MS 600u

static struct sockaddr_in found[2]; /* What the name resolves to. */
static size_t found_count;
static sem_t *gate; /* The lookup ends after this is posted; NULL: at once. */

/* libuv's thread calls these in place of libc's. */
#define SHOWN __attribute__((visibility("default")))

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's names are reserved. */
SHOWN int getaddrinfo(const char *node, const char *service, const struct addrinfo *hints,
                      struct addrinfo **out) {
    (void)node;
    (void)service;
    (void)hints;
    if (gate != NULL) {
        (void)sem_wait(gate);
    }
    *out = NULL;
    for (size_t i = found_count; i-- > 0;) {
        struct addrinfo *info = calloc(1, sizeof(*info));
        info->ai_addr = (struct sockaddr *)&found[i];
        info->ai_addrlen = sizeof(found[i]);
        info->ai_next = *out;
        *out = info;
    }
    return 0;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
SHOWN void freeaddrinfo(struct addrinfo *info) {
    while (info != NULL) {
        struct addrinfo *next = info->ai_next;
        free(info);
        info = next;
    }
}

struct world {
    uv_loop_t loop;
    struct net_dial *dial;
    int fd;
    struct status why;
    unsigned dial_count;
    unsigned closed_count;
};

static void on_dial_closed(void *ctx) {
    ((struct world *)ctx)->closed_count++;
}

static void on_dial(void *ctx, const struct net_wire *wire, const struct status *why) {
    struct world *w = ctx;
    w->dial_count++;
    w->fd = wire->fd;
    w->why = *why;
    net_dial_close(&w->dial, w, on_dial_closed);
}

static void dial(struct world *w, uint32_t timeout_ms) {
    const struct net_target target = { .host = "node.test", .port = 8443 };
    const struct net_dial_cfg cfg = { .loop = &w->loop,
                                      .target = &target,
                                      .timeout_ms = timeout_ms };
    assert_int_equal(uv_loop_init(&w->loop), 0);
    assert_ok(net_dial_start(&w->dial, &cfg, w, on_dial));
    while (w->dial_count == 0) {
        (void)uv_run(&w->loop, UV_RUN_ONCE);
    }
}

static void close_world(struct world *w) {
    (void)uv_run(&w->loop, UV_RUN_DEFAULT);
    assert_int_equal(w->closed_count, 1);
    assert_int_equal(uv_loop_close(&w->loop), 0);
}

/* A port on which connections are accepted, or with room for none more: the kernel then says
 * nothing to who comes. */
static int listen_at(struct sockaddr_in *address, bool is_full, int fillers[static 2]) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t len = sizeof(*address);
    *address =
        (struct sockaddr_in){ .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
    assert_int_equal(bind(fd, (struct sockaddr *)address, len), 0);
    assert_int_equal(listen(fd, is_full ? 0 : 4), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)address, &len), 0);
    for (size_t i = 0; i < 2; i++) {
        fillers[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
        if (is_full) {
            (void)connect(fillers[i], (struct sockaddr *)address, len);
        }
    }
    return fd;
}

static void test_a_silent_address_leaves_time_for_the_next(void **state) {
    (void)state;
    struct world w = { .fd = -1 };
    int fds[2][3];
    fds[0][2] = listen_at(&found[0], true, fds[0]);
    fds[1][2] = listen_at(&found[1], false, fds[1]);
    found_count = 2;
    dial(&w, 10 * TIMEOUT_MS); /* The second half outlasts a stall. */
    if (w.fd < 0) {
        fail_msg("%s", w.why.text);
    }
    struct sockaddr_in peer;
    socklen_t len = sizeof(peer);
    assert_int_equal(getpeername(w.fd, (struct sockaddr *)&peer, &len), 0);
    assert_int_equal(peer.sin_port, found[1].sin_port);
    (void)close(w.fd);
    close_world(&w);
    for (size_t i = 0; i < 6; i++) {
        (void)close(fds[i / 3][i % 3]);
    }
}

/* The answer does not wait for it; only the memory does. */
static void test_a_lookup_that_does_not_end(void **state) {
    (void)state;
    struct world w = { .fd = -1 };
    sem_t sem;
    assert_int_equal(sem_init(&sem, 0, 0), 0);
    gate = &sem;
    dial(&w, TIMEOUT_MS);
    assert_int_equal(w.fd, -1);
    assert_string_equal(w.why.text, "cannot connect to node.test:8443: timed out");
    assert_int_equal(w.closed_count, 0);
    assert_int_equal(sem_post(&sem), 0);
    close_world(&w);
    gate = NULL;
    (void)sem_destroy(&sem);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_silent_address_leaves_time_for_the_next),
        cmocka_unit_test(test_a_lookup_that_does_not_end),
    };
    return cmocka_run_group_tests_name("dial_names", tests, NULL, NULL);
}

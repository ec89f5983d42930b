/* SPDX-License-Identifier: Apache-2.0 */
/* novakms-grpc-echo FILE: answers every unary call with its request, on gRPC's own core and one thread.
 * It decodes no message, so no service on that library is cheaper. FILE has key and certificate as PEM.
 * Started by novakms-bench, which reads the loopback port (u16, host order) from standard output. */
#include <stdio.h>
#include <unistd.h>

#include <grpc/byte_buffer.h>
#include <grpc/grpc.h>
#include <grpc/grpc_security.h>

#include "base/err.h"

#ifdef __SANITIZE_THREAD__
/* Debian's gRPC is not instrumented, so ThreadSanitizer cannot see its locks. All other threads here are gRPC's. */
__attribute__((visibility("default"))) const char *__tsan_default_options(void);
const char *__tsan_default_options(void) {
    return "report_bugs=0";
}
#endif

#define CALL_COUNT_MAX 1024
#define PEM_BYTES_MAX 4096

struct echo {
    grpc_server *server;
    grpc_completion_queue *queue;
};

struct call {
    enum { AWAITED, READING, ANSWERING } state;
    grpc_call *call;
    grpc_call_details details;
    grpc_metadata_array metadata;
    grpc_byte_buffer *message;
    int was_cancelled;
};

static void await(const struct echo *echo, struct call *c) {
    *c = (struct call){ .state = AWAITED };
    grpc_call_details_init(&c->details);
    grpc_metadata_array_init(&c->metadata);
    ASSERT(grpc_server_request_call(echo->server, &c->call, &c->details, &c->metadata, echo->queue,
                                    echo->queue, c) == GRPC_CALL_OK);
}

static void step(const struct echo *echo, struct call *c) {
    if (c->state == AWAITED) {
        const grpc_op reading = { .op = GRPC_OP_RECV_MESSAGE,
                                  .data.recv_message = { &c->message } };
        c->state = READING;
        ASSERT(grpc_call_start_batch(c->call, &reading, 1, c, NULL) == GRPC_CALL_OK);
    } else if (c->state == READING && c->message != NULL) {
        const grpc_op ops[] = {
            { .op = GRPC_OP_SEND_INITIAL_METADATA },
            { .op = GRPC_OP_SEND_MESSAGE, .data.send_message = { c->message } },
            { .op = GRPC_OP_SEND_STATUS_FROM_SERVER },
            { .op = GRPC_OP_RECV_CLOSE_ON_SERVER,
              .data.recv_close_on_server = { &c->was_cancelled } },
        };
        c->state = ANSWERING;
        ASSERT(grpc_call_start_batch(c->call, ops, sizeof(ops) / sizeof(ops[0]), c, NULL) ==
               GRPC_CALL_OK);
    } else {
        grpc_byte_buffer_destroy(c->message);
        grpc_metadata_array_destroy(&c->metadata);
        grpc_call_details_destroy(&c->details);
        grpc_call_unref(c->call);
        await(echo, c);
    }
}

static RC start(struct echo *echo, const char *pem_path) {
    char pem[PEM_BYTES_MAX] = "";
    FILE *f = fopen(pem_path, "re");
    ENSURE(f != NULL, NOT_FOUND);
    size_t len = fread(pem, 1, sizeof(pem) - 1, f);
    (void)fclose(f);
    ENSURE(len > 0, IO);
    grpc_init();
    grpc_ssl_pem_key_cert_pair pair = { pem, pem };
    echo->server = grpc_server_create(NULL, NULL);
    echo->queue = grpc_completion_queue_create_for_next(NULL);
    grpc_server_register_completion_queue(echo->server, echo->queue, NULL);
    uint16_t port = (uint16_t)grpc_server_add_http2_port(
        echo->server, "127.0.0.1:0", grpc_ssl_server_credentials_create(NULL, &pair, 1, 0, NULL));
    ENSURE(port != 0, IO);
    grpc_server_start(echo->server);
    ENSURE(write(STDOUT_FILENO, &port, sizeof(port)) == (ssize_t)sizeof(port), IO);
    return OK;
}

int main(int argc, char **argv) {
    static struct call calls[CALL_COUNT_MAX];
    struct echo echo = { 0 };
    if (argc != 2 || start(&echo, argv[1]).err != E_OK) {
        (void)fputs("novakms-grpc-echo: needs a PEM file with key and certificate\n", stderr);
        return 1;
    }
    for (size_t i = 0; i < CALL_COUNT_MAX; i++) {
        await(&echo, &calls[i]);
    }
    for (;;) {
        grpc_event event =
            grpc_completion_queue_next(echo.queue, gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
        ASSERT(event.type == GRPC_OP_COMPLETE);
        step(&echo, event.tag);
    }
}

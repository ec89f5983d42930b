/* SPDX-License-Identifier: Apache-2.0 */
/* All that a client sends after HTTP/2's preface, to a real server over a socket. Whatever it is, the
 * connection ends, and leaves no call and no buffer behind. An input that starts with "N" continues
 * with the frames of the native protocol instead. */
#include <nghttp2/nghttp2.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fuzz.h"
#include "novakms/v1/kms.pb-c.h"
#include "rpc/server.h"

#define INPUT_BYTES_MAX ((size_t)64 * 1024) /* What a socket takes while nobody reads. */

static struct rpc_server *server;

/* Derive gives its request back, Put fails with details, and the others never answer. */
static void invoke(ProtobufCService *service, unsigned method_idx, const ProtobufCMessage *input,
                   ProtobufCClosure closure, void *closure_data) {
    static const struct status why = { .code = STATUS_ABORTED, .text = " 100% \xc3\xa4\n" };
    static const struct rpc_error_details details = { .retry_after_ms = 5, .has_stamp = true };
    (void)service;
    if (method_idx == 0) {
        closure(input, closure_data);
    } else if (method_idx == 1) {
        rpc_call_fail(rpc_call_from(closure_data), &why, &details);
    }
}

static RC init_worker(void *ctx, uint32_t worker_idx, uv_loop_t *loop, struct rpc_worker_cfg *out) {
    static ProtobufCService service = { &novakms__v1__kms_service__descriptor, invoke, NULL };
    (void)ctx, (void)worker_idx, (void)loop;
    *out = (struct rpc_worker_cfg){ .services = { { &service, true, NULL } }, .service_count = 1 };
    return OK;
}

static void stop(void) {
    rpc_server_close(&server);
}

/* With buffers so small that inputs run out of them. */
static RC start(void) {
    const struct rpc_server_cfg cfg = { .host = "127.0.0.1",
                                        .worker_count = 1,
                                        .frame_bytes_max = 40000,
                                        .buffer_bytes_max = 20000,
                                        .worker_init = init_worker };
    TRY(rpc_server_init(&server, &cfg));
    ENSURE(atexit(stop) == 0, NOMEM);
    return rpc_server_start(server);
}

static RC talk(const uint8_t *data, size_t size) {
    uint8_t answers[4096];
    int fds[2];
    ENSURE(socketpair(AF_UNIX, SOCK_STREAM, 0, fds) == 0, IO);
    const bool is_native = size > 0 && data[0] == 'N';
    if (is_native) {
        data++;
        size--;
    } else {
        (void)send(fds[0], NGHTTP2_CLIENT_MAGIC, NGHTTP2_CLIENT_MAGIC_LEN, 0);
    }
    (void)send(fds[0], data, size < INPUT_BYTES_MAX ? size : INPUT_BYTES_MAX, 0);
    (void)shutdown(fds[0], SHUT_WR);
    struct rc rc = rpc_server_adopt(server, fds[1], !is_native);
    for (ssize_t len = 1; len > 0;) {
        len = recv(fds[0], answers, sizeof(answers), 0);
    }
    (void)close(fds[0]);
    return rc;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct rpc_stats stats;
    ASSERT(server != NULL || start().err == E_OK);
    ASSERT(talk(data, size).err == E_OK);
    do { /* What is left behind shows as a hang. */
        (void)sched_yield();
        rpc_server_stats(server, &stats);
    } while (stats.conn_count + stats.calls_in_flight + stats.buffered_bytes > 0);
    return 0;
}

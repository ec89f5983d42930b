/* SPDX-License-Identifier: Apache-2.0 */
/* Functions on the RPC server's state that any of its threads may call. */
#include "rpc/shared.h"

struct tls_config *server_tls_ref(struct rpc_server *server) {
    (void)pthread_mutex_lock(&server->tls_lock);
    struct tls_config *tls = tls_config_ref(server->tls);
    (void)pthread_mutex_unlock(&server->tls_lock);
    return tls;
}

void server_thread_drained(struct rpc_server *server) {
    if (atomic_fetch_sub(&server->drain_left, 1) != 1) {
        return;
    }
    if (server->drained_cb != NULL) {
        server->drained_cb(server->drained_ctx);
    }
}

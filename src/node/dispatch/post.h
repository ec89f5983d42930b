/* SPDX-License-Identifier: Apache-2.0 */
/* Lets other threads run a function on a worker's loop. It is safe before the server exists and
 * after it closes, because the registry's thread and the store's listeners may post at any time.
 * Any thread. */
#pragma once

#include <pthread.h>

#include "rpc/server.h"

/* Embedded. */
struct node_post {
    pthread_mutex_t mutex;
    /* NULL before the server exists and once it closes. Guarded by mutex. */
    struct rpc_server *server;
};

/* Initializes post without a server. */
void node_post_init(struct node_post *post);
/* Call it when no thread posts any more. */
void node_post_close(struct node_post *post);
/* Directs posts to server, which is borrowed until the next call. NULL refuses posts. Waits for
 * a post in progress. */
void node_post_set(struct node_post *post, struct rpc_server *server);
/* Schedules fn(arg) on the worker's loop. Returns false if there is no server, the worker has
 * exited, or memory runs out. */
bool node_post_run(void *post, uint32_t worker_idx, void (*fn)(void *arg), void *arg);

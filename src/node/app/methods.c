/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the row of every method in proto/. If the linker reports an undefined method_Service_Method here,
 * add that row to the methods.c of its feature (dispatch/method.h). */
#include "app/internal.h"

#define ENTRY(id, service) { service, &method_##id },
static const struct method_entry entries[] = { NOVAKMS_METHOD_MAP(ENTRY) };
#define ENTRY_COUNT (sizeof(entries) / sizeof(entries[0]))
_Static_assert(ENTRY_COUNT <= RPC_METHOD_COUNT_MAX, "raise RPC_METHOD_COUNT_MAX");

void node_serve_methods(struct node *node, uint32_t worker_idx, struct rpc_worker_cfg *out) {
    struct dispatch_table *table = &node->workers[worker_idx].table;
    table->env = &node->env;
    table->worker_idx = worker_idx;
    dispatch_table_init(table, entries, ENTRY_COUNT, out);
}

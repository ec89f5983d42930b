/* SPDX-License-Identifier: Apache-2.0 */
/* Serves the rows of method.h on one worker of the RPC server. */
#pragma once

#include "dispatch/method.h"

struct method_entry {
    const ProtobufCServiceDescriptor *service; /* NULL: lib/rpc answers the method itself. */
    const struct method_row *row;
};

struct dispatch_service {
    ProtobufCService base; /* First: the server passes its address. */
    const struct dispatch_table *table;
    const struct rpc_rule *rules; /* The ctx of each is its row. */
};

/* Embedded; nothing to close. The caller sets the first two fields. */
struct dispatch_table {
    const struct feature_env *env;
    uint32_t worker_idx;
    struct dispatch_service services[RPC_SERVICE_COUNT_MAX];
    struct rpc_rule rules[RPC_METHOD_COUNT_MAX];
};

/* Fills out->services, which borrow the table. `entries` lists each service's methods in the order of its
 * descriptor. Call it before the worker starts. */
void dispatch_table_init(struct dispatch_table *table, const struct method_entry *entries,
                         size_t count, struct rpc_worker_cfg *out);

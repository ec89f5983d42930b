/* SPDX-License-Identifier: Apache-2.0 */
/* The two requests of etcd's gRPC API that the bench sends. */
#pragma once

#include "workload.h"

/* Encodes a Put, or with if_absent a Txn that puts the value if the key does not exist. Key and value
 * are within the workload's limits. out->message is borrowed until the next call. One thread. */
RC etcd_request(bool if_absent, struct span key, struct span value, struct workload_call *out);

/* SPDX-License-Identifier: Apache-2.0 */
/* Tells an application's owner who controls a cluster on AppRegistry. One thread. */
#pragma once

#include <jansson.h>

#include "novakmsctl/signing/account.h"

/* It needs no closing. */
struct ctl_cluster_owner {
    struct ctl_account account; /* Its wallet is zero until it has been read. */
    struct wallet registrar;    /* Zero: none. */
};

/* Reads the chain, and prints any error. The options must name a genuine cluster and an RPC server. */
enum ctl_exit ctl_cluster_owner_read(const struct ctl_options *o, struct ctl_cluster_owner *out);
/* Prints a few lines, with what the owner can do to an application. */
void ctl_cluster_owner_print(const struct ctl_cluster_owner *owner);
/* Returns {address, kind, threshold, signers, registrar}, which the caller owns; NULL if memory is exhausted. */
json_t *ctl_cluster_owner_json(const struct ctl_cluster_owner *owner);

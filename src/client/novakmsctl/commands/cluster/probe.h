/* SPDX-License-Identifier: Apache-2.0 */
/* Tries chain sources with the requests that a node will send. A build's list is measured, so a source that turns
 * out to be unusable costs an upgrade. Blocks. One thread. */
#pragma once

#include "novakmsctl/commands/cluster/sources.h"
#include "novakmsctl/trust/cluster_file.h"

/* Returns true if every source works under exactly the chosen CAs, has the cluster's chain, and agrees with the
 * others. Prints one line for each source on stderr. timeout_ms applies to each request. */
bool ctl_sources_probe(const struct ctl_sources *sources, const struct ctl_cluster_file *cluster,
                       uint32_t timeout_ms);

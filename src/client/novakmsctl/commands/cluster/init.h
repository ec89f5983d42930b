/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster init command. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* Reads the chain, and writes the cluster file and the build's files. Returns the exit code. */
enum ctl_exit ctl_cluster_init(const struct ctl_options *o);

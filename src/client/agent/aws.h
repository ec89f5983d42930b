/* SPDX-License-Identifier: Apache-2.0 */
/* The route of --aws-kms-port: the AWS KMS JSON API for the keys that --key lists, and their children. A request
 * makes at most one call to the cluster, which never writes. Runs on the worker thread. */
#pragma once

#include "agent/creation.h"
#include "http/exchange.h"

/* Borrows creation and its upstream for as long as the site is served. */
void agent_aws_add_routes(struct http_site *site, struct agent_creation *creation);

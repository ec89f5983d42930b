/* SPDX-License-Identifier: Apache-2.0 */
/* The route of --aws-kms-port: the AWS KMS JSON API for the keys of --app or --key, and their children. A request
 * makes at most one call, except for a ReEncrypt to another key or context and a VerifyMac that tries several
 * versions. It changes no key. Runs on the worker thread. */
#pragma once

#include "agent/app.h"
#include "agent/creation.h"
#include "http/exchange.h"

/* Both are borrowed, and have the same upstream. */
struct agent_aws {
    struct agent_app *app;
    struct agent_creation *creation;
};

/* Borrows *aws for as long as the site is served. */
void agent_aws_add_routes(struct http_site *site, struct agent_aws *aws);

/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by all routes of the platform port: the check that rejects requests from web pages, and
 * responses in the format of the platform's runtime. Runs on the worker thread. */
#pragma once

#include "http/exchange.h"

#define AGENT_ONLY_LOCAL \
    "only this machine's programs are served: Host must be loopback, and Origin absent"

/* Returns false if the request may come from a web page. The AWS KMS port has the same rule. */
bool agent_is_local_request(const struct http_exchange *x);
/* Returns true if the request comes from a local program. Otherwise responds 403, which ends the exchange. */
bool agent_platform_admit(struct http_exchange *x);
/* Ends the exchange with a plain-text error; a 503 also has Retry-After. Copies text. */
void agent_platform_refuse(struct http_exchange *x, unsigned code, const char *text);
/* Ends the exchange with a JSON body. Copies body. */
void agent_platform_respond(struct http_exchange *x, unsigned code, struct span body);

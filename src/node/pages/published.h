/* SPDX-License-Identifier: Apache-2.0 */
/* Serves public keys to anybody over HTTP: GET /keys/APP_ID/NAME. Each request becomes a call of
 * GetPublishedKey without a certificate. Runs on the plain port's worker. */
#pragma once

#include "pages/pages.h"

/* Adds the route to site, which borrows node. */
void http_published_route(struct http_node *node, struct http_site *site);

/* SPDX-License-Identifier: Apache-2.0 */
/* Parses a list of JSON-RPC servers: http or https URLs, separated by commas or blanks. A comma that
 * no other URL follows is part of its URL. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"
#include "base/url.h"

#define RPC_URLS_COUNT_MAX 128u

/* Removes the first URL from *list, without checking it. *url borrows from the list. Returns false
 * if the list is empty. */
bool rpc_urls_next(struct span *list, struct span *url);
/* Parses one URL of a list. Refuses a URL that contains another, because its server would receive
 * the other's API key. BAD_CONFIG with *why, which never quotes the URL; NOMEM. */
RC rpc_urls_parse(struct span url, struct url_parts *out, struct status *why);
/* Checks and counts the URLs, of which there must be 1 to RPC_URLS_COUNT_MAX. Has the same errors. */
RC rpc_urls_check(struct span list, size_t *count, struct status *why);

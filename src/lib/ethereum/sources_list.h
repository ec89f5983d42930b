/* SPDX-License-Identifier: Apache-2.0 */
/* A build's list of chain sources (docs/reference/chain-sources.md). Plain data; any thread. */
#pragma once

#include "base/status.h"
#include "base/url.h"

#define SOURCES_COUNT_MIN 3
#define SOURCES_COUNT_MAX 5
#define SOURCES_CA_BYTES_MAX ((size_t)512 * 1024)
/* What a list must be, for messages. */
#define SOURCES_LIST_ALLOWED \
    "3 to 5 https:// URLs on different hosts, separated by commas, each of at most 256 characters"

struct sources_entry {
    char url[URL_BYTES_MAX + 1]; /* May contain an API key, so messages name only the host. */
    char host[URL_HOST_BYTES];   /* Needs no escaping in a log, a page or a metric's label. */
    uint16_t port;
};

/* A zeroed list means that the build reads Helios. */
struct sources_list {
    size_t count;
    struct sources_entry at[SOURCES_COUNT_MAX];
};

/* Parses URLs that are separated by commas or white space. A URL has no user name, and no character
 * that a Dockerfile, CMake or C would interpret. BAD_CONFIG with *why; *out is then zero. */
RC sources_list_parse(const char *text, struct sources_list *out, struct status *why);

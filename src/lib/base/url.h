/* SPDX-License-Identifier: Apache-2.0 */
/* Parses, compares and redacts http and https URLs. The parser is libcurl's, so a URL that passes a
 * check here names the host that libcurl connects to. Any thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/err.h"

#define URL_BYTES_MAX 256
#define URL_HOST_BYTES (URL_BYTES_MAX + 1)

struct url_parts {
    bool is_https;             /* Otherwise the scheme is http. */
    char host[URL_HOST_BYTES]; /* In lower case. An IPv6 address keeps its brackets. */
    uint16_t port;             /* The scheme's default if the URL has none. */
    bool is_loopback;          /* The host is 127.0.0.1, [::1] or localhost. */
    bool is_origin; /* The URL has no user, query or fragment, and no path other than "/". */
};

/* Parses an http or https URL. *out is zero on error. MALFORMED, NOMEM. */
RC url_parse(const char *text, struct url_parts *out);

/* The longest URL in the registry, plus a port that normalization may add. */
#define URL_NORMAL_BYTES (URL_BYTES_MAX + 8)

/* Writes "scheme://host:port/path", with scheme and host in lower case, an explicit port and no
 * trailing slash. Drops user, query and fragment. out is "" on error. MALFORMED, also if text is
 * longer than URL_BYTES_MAX; NOMEM. */
RC url_normalize(const char *text, char out[static URL_NORMAL_BYTES]);
/* Compares the normalized forms. Two texts that cannot be normalized are compared byte by byte. */
bool url_equal(const char *a, const char *b);

#define URL_TARGET_BYTES 272

/* Checks that text is a node's URL, and writes its canonical form "https://host:port". A node's URL
 * is https://host or https://host:port, with an optional trailing slash and at most
 * URL_BYTES_MAX bytes. out is "" on error. MALFORMED, NOMEM. */
RC url_target(const char *text, char out[static URL_TARGET_BYTES]);

/* Holds "https://(hidden)@", the longest host and port, "/(hidden)" and NUL. */
#define URL_SHOWN_BYTES 300

/* Redacts a URL for messages, logs and pages: URLs of RPC servers, proxies and Odyn may contain
 * passwords and API keys. Keeps scheme, host and port, and writes "(hidden)" for the rest. Writes
 * only "(hidden)" if url is not a URL or its host is ambiguous. Returns shown. */
const char *url_show(const char *url, char shown[static URL_SHOWN_BYTES]);

/* SPDX-License-Identifier: Apache-2.0 */
/* Splits and checks a list of JSON-RPC servers (rpc_urls.h). */
#include "ethereum/rpc_urls.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"

#define URL_RULE "the URL must be http://host:port or https://host:port"

/* "https://host", or "host.example/KEY" with a forgotten scheme, which is then refused. */
static bool names_server(struct span item) {
    return text_find(item, ":/").len > 0 || text_find(text_find(item, "."), "/").len > 0;
}

/* A URL that is a parameter's value, as in ?upstream=https://host, is meant for the first server. */
static bool has_joined_url(struct span url) {
    const size_t first_colon = url.len - text_find(url, ":").len;
    size_t word_start = 0;
    for (size_t i = first_colon + 1; i < url.len; i++) {
        const uint8_t lower = url.ptr[i] | 0x20;
        if (span_has_prefix((struct span){ url.ptr + i, url.len - i }, SPAN_LIT("://")) &&
            (url.ptr[word_start] != '=' || i - word_start > strlen("=https"))) {
            return true;
        }
        word_start = lower >= 'a' && lower <= 'z' ? word_start : i;
    }
    return false;
}

bool rpc_urls_next(struct span *list, struct span *url) {
    if (!text_next(list, url)) {
        return false;
    }
    struct span rest = *list;
    struct span more = SPAN_EMPTY;
    while (text_next(&rest, &more) && !names_server(more)) {
        url->len = (size_t)(more.ptr - url->ptr) + more.len;
        *list = rest;
    }
    return true;
}

RC rpc_urls_parse(struct span url, struct url_parts *out, struct status *why) {
    if (has_joined_url(url)) {
        return FAIL(why, BAD_CONFIG,
                    "a URL contains a second \"://\": separate servers with commas, or write "
                    "%%3A// if it belongs to the URL");
    }
    char *text = calloc(1, url.len + 1);
    ENSURE(text != NULL, NOMEM);
    memcpy(text, url.ptr, url.len);
    const struct rc rc = url_parse(text, out);
    free(text);
    return rc.err == E_MALFORMED ? FAIL(why, BAD_CONFIG, URL_RULE) : rc;
}

RC rpc_urls_check(struct span list, size_t *count, struct status *why) {
    struct span url = SPAN_EMPTY;
    for (*count = 0; rpc_urls_next(&list, &url); ++*count) {
        struct url_parts parts;
        if (*count == RPC_URLS_COUNT_MAX) {
            return FAIL(why, BAD_CONFIG, "at most %u servers may be listed", RPC_URLS_COUNT_MAX);
        }
        const struct rc rc = rpc_urls_parse(url, &parts, why);
        if (rc.err == E_BAD_CONFIG && *count > 0) {
            status_lead(why, "server %zu of the list: ", *count + 1);
        }
        TRY(rc);
    }
    return *count > 0 ? OK : FAIL(why, BAD_CONFIG, URL_RULE);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn/odyn_url.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <curl/curl.h>

static void free_text(char **text) {
    curl_free(*text);
}

static void free_url(CURLU **url) {
    curl_url_cleanup(*url);
}

/* Whether url has this part, other than the "/" that every URL has as its path. */
static bool has_part(CURLU *url, CURLUPart part) {
    AUTO(free_text) char *text = NULL;
    return curl_url_get(url, part, &text, 0) == CURLUE_OK && strcmp(text, "/") != 0;
}

static bool has_more(CURLU *url) {
    return has_part(url, CURLUPART_PATH) || has_part(url, CURLUPART_QUERY) ||
           has_part(url, CURLUPART_FRAGMENT) || has_part(url, CURLUPART_USER) ||
           has_part(url, CURLUPART_PASSWORD);
}

static RC set_address(const char *host, uint16_t port, struct odyn_url *out) {
    if (strcmp(host, "[::1]") == 0) {
        const struct sockaddr_in6 v6 = { .sin6_family = AF_INET6,
                                         .sin6_addr = IN6ADDR_LOOPBACK_INIT,
                                         .sin6_port = htons(port) };
        memcpy(&out->address, &v6, sizeof(v6));
        return OK;
    }
    ENSURE(strcmp(host, "127.0.0.1") == 0 || strcmp(host, "localhost") == 0, BAD_CONFIG);
    const struct sockaddr_in v4 = { .sin_family = AF_INET,
                                    .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                    .sin_port = htons(port) };
    memcpy(&out->address, &v4, sizeof(v4));
    return OK;
}

RC odyn_url_parse(const char *text, struct odyn_url *out) {
    *out = (struct odyn_url){ .host = "" };
    AUTO(free_url) CURLU *url = curl_url();
    ENSURE(url != NULL && curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK, BAD_CONFIG);
    AUTO(free_text) char *scheme = NULL;
    AUTO(free_text) char *host = NULL;
    AUTO(free_text) char *port = NULL;
    ENSURE(curl_url_get(url, CURLUPART_SCHEME, &scheme, 0) == CURLUE_OK, BAD_CONFIG);
    ENSURE(curl_url_get(url, CURLUPART_HOST, &host, 0) == CURLUE_OK, BAD_CONFIG);
    ENSURE(curl_url_get(url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK, BAD_CONFIG);
    ENSURE(strcmp(scheme, "http") == 0 && !has_more(url), BAD_CONFIG);
    TRY(set_address(host, (uint16_t)strtoul(port, NULL, 10), out));
    (void)snprintf(out->host, sizeof(out->host), "%s:%s", host, port);
    return OK;
}

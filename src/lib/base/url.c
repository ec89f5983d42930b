/* SPDX-License-Identifier: Apache-2.0 */
#include "base/url.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define HIDDEN "(hidden)"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"
#define HOST_BYTES_MAX 253
#define SCHEME_BYTES_MAX 5

_Static_assert(sizeof("https://" HIDDEN "@[]:65535/" HIDDEN) + HOST_BYTES_MAX <= URL_SHOWN_BYTES,
               "the longest URL has room");

/* Whether the len characters at host are a name or an address, and perhaps a port. A password that is cut
 * at a "/" could pass for a host with a port that is none. */
static bool is_host(const char *host, size_t len) {
    size_t host_len = host[0] == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":/?#");
    if (host_len == 0 || host_len > len || host_len > HOST_BYTES_MAX) {
        return false;
    }
    size_t port_len = len - host_len;
    return strspn(host, LETTERS DIGITS "-._[]:") >= len &&
           (port_len == 0 || (host[host_len] == ':' && port_len <= 6 &&
                              strspn(host + host_len + 1, DIGITS) >= port_len - 1));
}

const char *url_show(const char *url, char shown[static URL_SHOWN_BYTES]) {
    (void)snprintf(shown, URL_SHOWN_BYTES, "%s", url[0] == '\0' ? "" : HIDDEN);
    size_t scheme_len = strspn(url, LETTERS);
    if (scheme_len > SCHEME_BYTES_MAX || strncmp(url + scheme_len, "://", 3) != 0) {
        return shown;
    }
    const char *authority = url + scheme_len + 3;
    const char *end = authority + strcspn(authority, "/?#");
    const char *at = strrchr(authority, '@');
    if (at != NULL && at >= end) {
        return shown; /* A "/" in a password looks like the host's end. */
    }
    const char *host = at == NULL ? authority : at + 1;
    size_t host_len = (size_t)(end - host);
    if (is_host(host, host_len)) {
        char text[HOST_BYTES_MAX + sizeof(":65535")] = "";
        memcpy(text, host, host_len);
        bool has_more = end[0] != '\0' && strcmp(end, "/") != 0;
        (void)snprintf(shown, URL_SHOWN_BYTES, "%.*s://%s%s%s", (int)scheme_len, url,
                       at == NULL ? "" : HIDDEN "@", text, has_more ? "/" HIDDEN : "");
    }
    return shown;
}

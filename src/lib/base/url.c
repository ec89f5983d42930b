/* SPDX-License-Identifier: Apache-2.0 */
/* URL parsing on top of libcurl, and redaction of URLs for messages. */
#include "base/url.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include <curl/curl.h>

#include "base/bytes.h"

#define HIDDEN "(hidden)"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"
#define HOST_BYTES_MAX 253
#define SCHEME_BYTES_MAX 5

_Static_assert(sizeof("https://" HIDDEN "@[]:65535/" HIDDEN) + HOST_BYTES_MAX <= URL_SHOWN_BYTES,
               "the longest URL fits");
_Static_assert(sizeof("https://:65535") - 1 + URL_HOST_BYTES <= URL_TARGET_BYTES,
               "the longest target fits");

/* ---- Parsing ---- */

/* libcurl's parser and the strings that it returned. */
struct parsed {
    CURLU *url;
    char *scheme;
    char *host;
    char *port;
    char *path;
};

static void parsed_close(struct parsed *parsed) {
    curl_free(parsed->scheme);
    curl_free(parsed->host);
    curl_free(parsed->port);
    curl_free(parsed->path);
    curl_url_cleanup(parsed->url);
}

static RC check(CURLUcode code) {
    ENSURE(code != CURLUE_OUT_OF_MEMORY, NOMEM);
    ENSURE(code == CURLUE_OK, MALFORMED);
    return OK;
}

static RC split(const char *text, struct parsed *out) {
    out->url = curl_url();
    ENSURE(out->url != NULL, NOMEM);
    TRY(check(curl_url_set(out->url, CURLUPART_URL, text, 0)));
    TRY(check(curl_url_get(out->url, CURLUPART_SCHEME, &out->scheme, 0)));
    TRY(check(curl_url_get(out->url, CURLUPART_HOST, &out->host, 0)));
    TRY(check(curl_url_get(out->url, CURLUPART_PORT, &out->port, CURLU_DEFAULT_PORT)));
    TRY(check(curl_url_get(out->url, CURLUPART_PATH, &out->path, 0)));
    /* libcurl returns the scheme in lower case, and the host as it was written. */
    ENSURE(strcmp(out->scheme, "https") == 0 || strcmp(out->scheme, "http") == 0, MALFORMED);
    for (char *c = out->host; *c != '\0'; c++) {
        if (*c >= 'A' && *c <= 'Z') {
            *c = (char)(*c - 'A' + 'a');
        }
    }
    return OK;
}

RC url_parse(const char *text, struct url_parts *out) {
    AUTO(parsed_close) struct parsed parsed = { 0 };
    uint64_t port = 0;
    *out = (struct url_parts){ 0 };
    TRY(split(text, &parsed));
    ENSURE(bytes_parse_decimal(span_str(parsed.port), UINT16_MAX, &port).err == E_OK, MALFORMED);
    ENSURE(span_copy(span_str(parsed.host), (uint8_t *)out->host, sizeof(out->host) - 1).err ==
               E_OK,
           MALFORMED);
    out->is_https = strcmp(parsed.scheme, "https") == 0;
    out->port = (uint16_t)port;
    out->is_loopback = strcmp(out->host, "127.0.0.1") == 0 || strcmp(out->host, "[::1]") == 0 ||
                       strcmp(out->host, "localhost") == 0;
    /* Look for the delimiters: libcurl's versions disagree about an empty user, query or fragment. */
    out->is_origin = strpbrk(text, "@?#") == NULL && strcmp(parsed.path, "/") == 0;
    return OK;
}

RC url_normalize(const char *text, char out[static URL_NORMAL_BYTES]) {
    AUTO(parsed_close) struct parsed parsed = { 0 };
    out[0] = '\0';
    ENSURE(strlen(text) <= URL_BYTES_MAX, MALFORMED);
    TRY(split(text, &parsed));
    size_t path_len = strlen(parsed.path);
    if (path_len > 0 && parsed.path[path_len - 1] == '/') {
        parsed.path[path_len - 1] = '\0';
    }
    int len = snprintf(out, URL_NORMAL_BYTES, "%s://%s:%s%s", parsed.scheme, parsed.host,
                       parsed.port, parsed.path);
    if (len < 0 || len >= URL_NORMAL_BYTES) {
        out[0] = '\0';
        return ERR(MALFORMED);
    }
    return OK;
}

bool url_equal(const char *a, const char *b) {
    char a_normal[URL_NORMAL_BYTES];
    char b_normal[URL_NORMAL_BYTES];
    bool a_is_url = url_normalize(a, a_normal).err == E_OK;
    bool b_is_url = url_normalize(b, b_normal).err == E_OK;
    if (a_is_url != b_is_url) {
        return false;
    }
    return a_is_url ? strcmp(a_normal, b_normal) == 0 : strcmp(a, b) == 0;
}

RC url_target(const char *text, char out[static URL_TARGET_BYTES]) {
    struct url_parts url;
    out[0] = '\0';
    ENSURE(strlen(text) <= URL_BYTES_MAX, MALFORMED);
    TRY(url_parse(text, &url));
    ENSURE(url.is_https && url.is_origin, MALFORMED);
    (void)snprintf(out, URL_TARGET_BYTES, "https://%s:%u", url.host, (unsigned)url.port);
    return OK;
}

/* ---- Redaction ---- */

/* url_show does not call the parser: its input may be any mistyped setting, and it has to hide
 * everything that could be a password. */

/* Returns true if the len characters at host are a name or an address, with an optional port. The
 * port is checked because a password that is cut at a "/" could otherwise pass for host and port. */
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
        return shown; /* A "/" in a password looks like the end of the host. */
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

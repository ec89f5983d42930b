/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP client: one libcurl multi handle, which keeps the connections, and one easy handle for
 * each request in flight. */
#include "base/http_client.h"

#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <curl/curl.h>

#include "base/clock.h"
#include "base/poison.h"
#include "base/text.h"

#define POLL_MS 200
#define BODY_BYTES_FIRST 4096u

/* The file with the CA certificates, or empty for libcurl's own. Written once, by start_curl. */
static char ca_file[PATH_MAX];

/* The one TLS version that is offered to each hop: 1.2 if set, and otherwise 1.3. */
struct offer {
    bool is_server_tls12;
    bool is_proxy_tls12; /* Matters only for an https:// proxy. */
};

struct http_client {
    struct http_client_cfg cfg;
    CURLM *multi;
    struct offer offer; /* The last that worked. libcurl reuses a connection only for the same. */
};

/* A request in flight. */
struct transfer {
    const struct http_client_request *request;
    struct http_client_response *response;
    CURL *easy;
    struct curl_slist *headers;
    struct curl_slist *proxy_headers;
    uint64_t started_at_ms;
    struct offer offer;
    bool uses_ca_file;
    bool has_retried_first_hop;
    bool has_retried_tunnel;
    bool has_connected; /* The request may have been sent. */
    size_t body_bytes;  /* Capacity of the response's body. */
    size_t header_len;
    struct rc abort_rc; /* Why a callback aborted the transfer. */
    char error[CURL_ERROR_SIZE];
};

/* ---- Receiving. libcurl aborts a transfer when a callback accepts fewer bytes than offered. ---- */

static RC append_body(struct transfer *t, struct span data) {
    struct http_client_response *response = t->response;
    ENSURE(data.len <= t->request->body_bytes_max - response->body_len, TOO_BIG);
    size_t bytes = t->body_bytes == 0 ? BODY_BYTES_FIRST : t->body_bytes;
    while (bytes < response->body_len + data.len) {
        bytes *= 2;
    }
    uint8_t *body = bytes == t->body_bytes ? response->body : realloc(response->body, bytes);
    ENSURE(body != NULL, NOMEM);
    response->body = body;
    t->body_bytes = bytes;
    UNPOISON(body + response->body_len, data.len);
    memcpy(body + response->body_len, data.ptr, data.len);
    response->body_len += data.len;
    POISON(body + response->body_len, bytes - response->body_len);
    return OK;
}

static size_t body_cb(char *data, size_t size, size_t count, void *ctx) {
    struct transfer *t = ctx;
    t->abort_rc = append_body(t, (struct span){ (const uint8_t *)data, size * count });
    return t->abort_rc.err == E_OK ? size * count : 0;
}

static size_t header_cb(char *data, size_t size, size_t count, void *ctx) {
    struct transfer *t = ctx;
    const struct http_client_request *request = t->request;
    const struct span line = { (const uint8_t *)data, size * count };
    if (line.len > HTTP_CLIENT_HEADER_BYTES_MAX - t->header_len) {
        t->abort_rc = ERR(TOO_BIG);
        return 0;
    }
    t->header_len += line.len;
    return request->header_cb == NULL || request->header_cb(request->ctx, line) ? line.len : 0;
}

/* Runs when a connection is ready, just before the request is sent on it. */
/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl fixes the types. */
static int connected_cb(void *ctx, char *peer_ip, char *own_ip, int peer_port, int own_port) {
    (void)peer_ip;
    (void)own_ip;
    (void)peer_port;
    (void)own_port;
    ((struct transfer *)ctx)->has_connected = true;
    return CURL_PREREQFUNC_OK;
}

/* ---- Options ---- */

static RC set_number(const struct transfer *t, CURLoption option, long value) {
    ENSURE(curl_easy_setopt(t->easy, option, value) == CURLE_OK, NOMEM);
    return OK;
}

static RC set_pointer(const struct transfer *t, CURLoption option, const void *value) {
    /* The function, not the macro: once clang inlines this, the macro rejects the void pointer. */
    ENSURE((curl_easy_setopt)(t->easy, option, value) == CURLE_OK, NOMEM);
    return OK;
}

static RC add_header(struct curl_slist **list, const char *line) {
    struct curl_slist *longer = curl_slist_append(*list, line);
    ENSURE(longer != NULL, NOMEM);
    *list = longer;
    return OK;
}

static RC set_authorities(const struct transfer *t, struct span pem) {
    if (pem.len == 0) {
        return t->uses_ca_file ? set_pointer(t, CURLOPT_CAINFO, ca_file) : OK;
    }
    struct curl_blob blob = { .len = pem.len, .flags = CURL_BLOB_NOCOPY };
    memcpy(&blob.data, &pem.ptr, sizeof(blob.data)); /* libcurl only reads it, but omits const. */
    TRY(set_pointer(t, CURLOPT_CAINFO_BLOB, &blob));
    /* libcurl would add the system's certificates. */
    TRY(set_pointer(t, CURLOPT_CAINFO, NULL));
    return set_pointer(t, CURLOPT_CAPATH, NULL);
}

static RC set_connection(const struct transfer *t, const struct http_client_cfg *cfg) {
    TRY(set_pointer(t, CURLOPT_PROTOCOLS_STR, cfg->protocols));
    TRY(set_number(t, CURLOPT_SSL_VERIFYPEER, cfg->accepts_any_certificate ? 0 : 1));
    TRY(set_number(t, CURLOPT_SSL_VERIFYHOST, cfg->accepts_any_certificate ? 0 : 2));
    TRY(set_authorities(t, cfg->ca_pem));
    TRY(set_number(t, CURLOPT_FOLLOWLOCATION, 0));
    TRY(set_number(t, CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1));
    TRY(set_number(t, CURLOPT_NOSIGNAL, 1)); /* Signals are not safe with threads. */
    return set_number(t, CURLOPT_TCP_KEEPALIVE, 1);
}

/* A server can make mbedTLS derive predictable keys if it offers two versions (CVE-2026-115490). */
static RC set_version(const struct transfer *t, CURLoption option, bool is_tls12) {
    return set_number(t, option,
                      is_tls12 ? (long)CURL_SSLVERSION_TLSv1_2 | CURL_SSLVERSION_MAX_TLSv1_2
                               : (long)CURL_SSLVERSION_TLSv1_3 | CURL_SSLVERSION_MAX_TLSv1_3);
}

/* To libcurl, 0 means no timeout. */
static RC set_timeout(const struct transfer *t, CURLoption option, uint32_t timeout_ms,
                      uint64_t spent_ms) {
    ENSURE(timeout_ms == 0 || spent_ms < timeout_ms, TIMEOUT);
    return set_number(t, option, timeout_ms == 0 ? 0 : (long)(timeout_ms - spent_ms));
}

static RC set_proxy(struct transfer *t) {
    if (t->request->proxy == NULL) {
        return OK;
    }
    TRY(set_pointer(t, CURLOPT_PROXY, t->request->proxy));
    TRY(set_pointer(t, CURLOPT_NOPROXY, "")); /* Ignore no_proxy in the environment. */
    if (t->request->proxy_header == NULL || t->request->proxy_header[0] == '\0') {
        return OK;
    }
    TRY(add_header(&t->proxy_headers, t->request->proxy_header));
    TRY(set_number(t, CURLOPT_HEADEROPT, CURLHEADER_SEPARATE));
    return set_pointer(t, CURLOPT_PROXYHEADER, t->proxy_headers);
}

static RC set_message(struct transfer *t) {
    const struct http_client_request *request = t->request;
    TRY(set_pointer(t, CURLOPT_URL, request->url));
    if (request->body.len > 0) {
        TRY(add_header(&t->headers, "Content-Type: application/json"));
        /* Otherwise libcurl waits a second for "100 Continue" before it sends a long body. */
        TRY(add_header(&t->headers, "Expect:"));
        TRY(set_pointer(t, CURLOPT_POSTFIELDS, request->body.ptr));
        TRY(set_number(t, CURLOPT_POSTFIELDSIZE, (long)request->body.len));
    }
    for (const char *const *line = request->headers; line != NULL && *line != NULL; line++) {
        TRY(add_header(&t->headers, *line));
    }
    return set_pointer(t, CURLOPT_HTTPHEADER, t->headers);
}

static RC set_callbacks(struct transfer *t) {
    TRY(set_pointer(t, CURLOPT_PRIVATE, t));
    TRY(set_pointer(t, CURLOPT_WRITEDATA, t));
    TRY(set_pointer(t, CURLOPT_HEADERDATA, t));
    TRY(set_pointer(t, CURLOPT_PREREQDATA, t));
    TRY(set_pointer(t, CURLOPT_ERRORBUFFER, t->error));
    ENSURE(curl_easy_setopt(t->easy, CURLOPT_PREREQFUNCTION, connected_cb) == CURLE_OK, NOMEM);
    ENSURE(curl_easy_setopt(t->easy, CURLOPT_WRITEFUNCTION, body_cb) == CURLE_OK, NOMEM);
    ENSURE(curl_easy_setopt(t->easy, CURLOPT_HEADERFUNCTION, header_cb) == CURLE_OK, NOMEM);
    return OK;
}

/* ---- Transfers ---- */

/* Starts an attempt with t->offer. All attempts share the timeouts. */
static RC attempt(const struct http_client *client, struct transfer *t, uint64_t spent_ms) {
    TRY(set_version(t, CURLOPT_SSLVERSION, t->offer.is_server_tls12));
    TRY(set_version(t, CURLOPT_PROXY_SSLVERSION, t->offer.is_proxy_tls12));
    TRY(set_timeout(t, CURLOPT_CONNECTTIMEOUT_MS, client->cfg.connect_timeout_ms, spent_ms));
    TRY(set_timeout(t, CURLOPT_TIMEOUT_MS, t->request->timeout_ms, spent_ms));
    t->header_len = 0;
    ENSURE(curl_multi_add_handle(client->multi, t->easy) == CURLM_OK, NOMEM);
    return OK;
}

/* Tries the other version, once for each hop, after a failed handshake. A rejected certificate has
 * another code, and is final. Returns true if an attempt has started. */
static bool retry(const struct http_client *client, struct transfer *t, CURLcode code) {
    long tunnel_status = 0;
    (void)curl_easy_getinfo(t->easy, CURLINFO_HTTP_CONNECTCODE, &tunnel_status);
    bool *has_retried = tunnel_status != 0 ? &t->has_retried_tunnel : &t->has_retried_first_hop;
    if (code != CURLE_SSL_CONNECT_ERROR || t->has_connected || *has_retried) {
        return false;
    }
    *has_retried = true;
    t->offer.is_server_tls12 = !t->offer.is_server_tls12;
    if (tunnel_status == 0) { /* libcurl does not say whether the first hop was a proxy. */
        t->offer.is_proxy_tls12 = !t->offer.is_proxy_tls12;
    }
    return curl_multi_remove_handle(client->multi, t->easy) == CURLM_OK &&
           attempt(client, t, clock_mono_ms() - t->started_at_ms).err == E_OK;
}

static RC start(const struct http_client *client, struct transfer *t) {
    t->started_at_ms = clock_mono_ms();
    t->offer = client->offer;
    t->uses_ca_file = ca_file[0] != '\0' && client->cfg.ca_pem.len == 0;
    t->easy = curl_easy_init();
    ENSURE(t->easy != NULL, NOMEM);
    TRY(set_connection(t, &client->cfg));
    TRY(set_proxy(t));
    TRY(set_message(t));
    TRY(set_callbacks(t));
    return attempt(client, t, 0);
}

static RC rc_of(CURLcode code) {
    ENSURE(code != CURLE_OPERATION_TIMEDOUT, TIMEOUT);
    ENSURE(code != CURLE_COULDNT_CONNECT && code != CURLE_COULDNT_RESOLVE_HOST &&
               code != CURLE_COULDNT_RESOLVE_PROXY,
           UNAVAILABLE);
    ENSURE(code != CURLE_PARTIAL_FILE && code != CURLE_GOT_NOTHING, TRUNCATED);
    ENSURE(code == CURLE_OK, IO);
    return OK;
}

static void finish(const struct transfer *t, CURLcode code) {
    struct http_client_response *response = t->response;
    long status = 0;
    long sent_bytes = 0;
    /* Both stay 0 on failure. */
    (void)curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &status);
    (void)curl_easy_getinfo(t->easy, CURLINFO_REQUEST_SIZE, &sent_bytes);
    if (code == CURLE_OK && status == 0) {
        code = CURLE_GOT_NOTHING; /* libcurl 8.23 reports success for half a status line. */
    }
    response->rc = t->abort_rc.err != E_OK ? t->abort_rc : rc_of(code);
    response->status = (unsigned)status;
    response->is_sent = sent_bytes > 0;
    response->summary = curl_easy_strerror(code);
    const bool lacks_ca_file = code == CURLE_SSL_CACERT_BADFILE && t->uses_ca_file;
    if (lacks_ca_file) {
        response->summary = "no CA certificates; set SSL_CERT_FILE to a PEM file";
    }
    /* libcurl quotes a proxy URL that it cannot parse, including the password. */
    bool is_safe = !lacks_ca_file && t->error[0] != '\0' && strstr(t->error, "://") == NULL &&
                   strchr(t->error, '@') == NULL;
    (void)text_escape(text_trim(span_str(is_safe ? t->error : response->summary)), response->detail,
                      sizeof(response->detail));
}

/* Returns the number of transfers that have started again. */
static int collect_finished(struct http_client *client) {
    int left = 0;
    int retry_count = 0;
    const CURLMsg *message = NULL;
    while ((message = curl_multi_info_read(client->multi, &left)) != NULL) {
        struct transfer *t = NULL;
        if (message->msg != CURLMSG_DONE ||
            curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &t) != CURLE_OK) {
            continue;
        }
        const CURLcode code = message->data.result; /* A retry frees the message. */
        if (retry(client, t, code)) {
            retry_count++;
        } else {
            client->offer = t->has_connected ? t->offer : client->offer;
            finish(t, code);
        }
    }
    return retry_count;
}

static void transfer_close(const struct http_client *client, struct transfer *t) {
    if (t->easy != NULL) {
        (void)curl_multi_remove_handle(client->multi, t->easy);
        curl_easy_cleanup(t->easy);
    }
    curl_slist_free_all(t->headers);
    curl_slist_free_all(t->proxy_headers);
}

static bool is_stopped(const struct http_client *client) {
    return client->cfg.stop != NULL && atomic_load(client->cfg.stop);
}

void http_client_send(struct http_client *client, const struct http_client_request *requests,
                      struct http_client_response *responses, size_t count) {
    struct transfer transfers[HTTP_CLIENT_REQUEST_COUNT_MAX] = { 0 };
    int running = 1;
    ASSERT(count <= HTTP_CLIENT_REQUEST_COUNT_MAX);
    for (size_t i = 0; i < count; i++) {
        transfers[i].request = &requests[i];
        transfers[i].response = &responses[i];
        struct rc rc = start(client, &transfers[i]);
        /* A transfer that starts and never finishes was stopped. */
        responses[i] =
            (struct http_client_response){ .rc = rc.err == E_OK ? ERR(CLOSED) : rc, .summary = "" };
    }
    while (running > 0 && !is_stopped(client) &&
           curl_multi_perform(client->multi, &running) == CURLM_OK) {
        running += collect_finished(client);
        if (running > 0) {
            (void)curl_multi_poll(client->multi, NULL, 0, POLL_MS, NULL); /* It only waits. */
        }
    }
    for (size_t i = 0; i < count; i++) {
        transfer_close(client, &transfers[i]);
    }
}

void http_client_response_close(struct http_client_response *response) {
    free(response->body);
    response->body = NULL;
    response->body_len = 0;
}

/* ---- Lifecycle ---- */

static bool is_curl_ready;

/* The libcurl of a static program has no built-in path for CA certificates, because the program
 * runs on any distribution. If the file cannot be read, every verification fails. */
static void find_ca_file(void) {
    static const char *const usual[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine, Arch */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL, Amazon Linux */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",
    };
    const char *found = text_variable("SSL_CERT_FILE");
    for (size_t i = 0; found == NULL && i < sizeof(usual) / sizeof(usual[0]); i++) {
        found = access(usual[i], R_OK) == 0 ? usual[i] : NULL;
    }
    struct span path = text_path(found != NULL ? found : usual[0]);
    if (path.len >= sizeof(ca_file)) {
        path = SPAN_LIT("/dev/null"); /* No file has such a name. Trust nothing. */
    }
    memcpy(ca_file, path.ptr, path.len);
}

static void start_curl(void) {
    is_curl_ready = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
    const curl_version_info_data *built = curl_version_info(CURLVERSION_NOW);
    if (built->cainfo == NULL && built->capath == NULL) {
        find_ca_file();
    }
}

RC http_client_init(struct http_client **out, const struct http_client_cfg *cfg) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    *out = NULL;
    ENSURE(pthread_once(&once, start_curl) == 0 && is_curl_ready, NOMEM);
    AUTO(http_client_close) struct http_client *client = calloc(1, sizeof(*client));
    ENSURE(client != NULL, NOMEM);
    client->cfg = *cfg;
    client->multi = curl_multi_init();
    ENSURE(client->multi != NULL, NOMEM);
    *out = client;
    client = NULL;
    return OK;
}

void http_client_close(struct http_client **client) {
    if (*client != NULL) {
        (void)curl_multi_cleanup((*client)->multi);
        free(*client);
        *client = NULL;
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "takeover/web.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include <curl/curl.h>

#define CONNECT_TIMEOUT_MS 3000L
#define POLL_MS 200
#define ANSWER_BYTES_FIRST 4096u
#define URL_BYTES 512
#define PROOF_FIELD "x-kms-peer-signature:"

struct takeover_web {
    struct takeover_web_cfg cfg;
    CURLM *multi; /* Keeps the connections. */
};

/* A request under way. */
struct exchange {
    struct takeover_request *request;
    CURL *easy;
    struct curl_slist *fields;
    struct curl_slist *proxy_fields;
    size_t answer_bytes; /* Room. */
    bool is_switched;    /* 101: what follows is no HTTP. */
};

/* ---- Receiving ---- */

static bool make_room(struct exchange *x, size_t bytes) {
    size_t want = x->answer_bytes == 0 ? ANSWER_BYTES_FIRST : x->answer_bytes;
    while (want < bytes) {
        want *= 2;
    }
    uint8_t *answer =
        want == x->answer_bytes ? x->request->answer : realloc(x->request->answer, want);
    if (answer == NULL) {
        x->request->rc = ERR(NOMEM);
        return false;
    }
    x->request->answer = answer;
    x->answer_bytes = want;
    return true;
}

/* libcurl stops when fewer bytes are taken than it has. */
static size_t body_cb(char *data, size_t size, size_t count, void *ctx) {
    struct exchange *x = ctx;
    struct takeover_request *r = x->request;
    size_t len = size * count;
    if (len > r->answer_bytes_max - r->answer_len) {
        r->rc = ERR(TOO_BIG);
        return 0;
    }
    if (!make_room(x, r->answer_len + len)) {
        return 0;
    }
    memcpy(r->answer + r->answer_len, data, len);
    r->answer_len += len;
    return len;
}

static void take_proof(struct takeover_request *r, struct span value) {
    while (value.len > 0 && value.ptr[0] == ' ') {
        value = (struct span){ value.ptr + 1, value.len - 1 };
    }
    while (value.len > 0 && value.ptr[value.len - 1] <= ' ') {
        value.len--;
    }
    if (value.len < sizeof(r->proof)) {
        memcpy(r->proof, value.ptr, value.len);
        r->proof[value.len] = '\0';
    }
}

static size_t header_cb(char *data, size_t size, size_t count, void *ctx) {
    struct exchange *x = ctx;
    const size_t len = size * count;
    const size_t name_len = strlen(PROOF_FIELD);
    const struct span line = { (const uint8_t *)data, len };
    if (span_has_prefix(line, SPAN_LIT("HTTP/1.1 101"))) {
        x->is_switched = true;
        return 0;
    }
    if (len > name_len && strncasecmp(data, PROOF_FIELD, name_len) == 0) {
        take_proof(x->request, (struct span){ line.ptr + name_len, len - name_len });
    }
    return len;
}

/* ---- Options ---- */

static RC set_number(const struct exchange *x, CURLoption option, long value) {
    ENSURE(curl_easy_setopt(x->easy, option, value) == CURLE_OK, NOMEM);
    return OK;
}

static RC set_pointer(const struct exchange *x, CURLoption option, const void *value) {
    ENSURE(curl_easy_setopt(x->easy, option, value) == CURLE_OK, NOMEM);
    return OK;
}

static RC add_field(struct curl_slist **list, const char *field) {
    struct curl_slist *more = curl_slist_append(*list, field);
    ENSURE(more != NULL, NOMEM);
    *list = more;
    return OK;
}

/* The one for members, whatever the environment says to libcurl. */
static RC set_proxy(const struct takeover_web *web, struct exchange *x) {
    const struct net_proxy *proxy = web->cfg.proxy;
    struct net_target target;
    char text[NET_TARGET_BYTES];
    char url[NET_URL_BYTES];
    char field[NET_PROXY_AUTHORIZATION_BYTES + 32];
    TRY(net_target_parse(span_str(x->request->base), &target));
    if (!net_proxy_covers(proxy, &target)) {
        return set_pointer(x, CURLOPT_PROXY, "");
    }
    (void)snprintf(url, sizeof(url), "http://%s", net_target_format(&proxy->target, text));
    TRY(set_pointer(x, CURLOPT_PROXY, url));
    TRY(set_pointer(x, CURLOPT_NOPROXY, ""));
    if (proxy->authorization[0] == '\0') {
        return OK;
    }
    (void)snprintf(field, sizeof(field), "Proxy-Authorization: %s", proxy->authorization);
    struct rc rc = add_field(&x->proxy_fields, field);
    secret_wipe(field, sizeof(field));
    TRY(rc);
    TRY(set_number(x, CURLOPT_HEADEROPT, CURLHEADER_SEPARATE));
    return set_pointer(x, CURLOPT_PROXYHEADER, x->proxy_fields);
}

static RC set_body(struct exchange *x) {
    const struct span body = x->request->body;
    if (body.len == 0) {
        return OK;
    }
    TRY(add_field(&x->fields, "Content-Type: application/json"));
    TRY(add_field(&x->fields, "Expect:"));
    TRY(set_pointer(x, CURLOPT_POSTFIELDS, body.ptr));
    return set_number(x, CURLOPT_POSTFIELDSIZE, (long)body.len);
}

static RC set_callbacks(struct exchange *x) {
    TRY(set_pointer(x, CURLOPT_PRIVATE, x));
    TRY(set_pointer(x, CURLOPT_WRITEDATA, x));
    TRY(set_pointer(x, CURLOPT_HEADERDATA, x));
    ENSURE(curl_easy_setopt(x->easy, CURLOPT_WRITEFUNCTION, body_cb) == CURLE_OK, NOMEM);
    ENSURE(curl_easy_setopt(x->easy, CURLOPT_HEADERFUNCTION, header_cb) == CURLE_OK, NOMEM);
    return OK;
}

static RC set_options(const struct takeover_web *web, struct exchange *x) {
    const struct takeover_request *r = x->request;
    char url[URL_BYTES];
    (void)snprintf(url, sizeof(url), "%s%s", r->base, r->path);
    TRY(set_pointer(x, CURLOPT_URL, url));
    TRY(set_pointer(x, CURLOPT_PROTOCOLS_STR, "https"));
    TRY(set_number(x, CURLOPT_SSL_VERIFYPEER, 0));
    TRY(set_number(x, CURLOPT_SSL_VERIFYHOST, 0));
    TRY(set_number(x, CURLOPT_FOLLOWLOCATION, 0));
    TRY(set_number(x, CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1));
    TRY(set_number(x, CURLOPT_NOSIGNAL, 1)); /* Threads. */
    TRY(set_number(x, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_TIMEOUT_MS));
    TRY(set_number(x, CURLOPT_TIMEOUT_MS, (long)r->timeout_ms));
    TRY(set_callbacks(x));
    TRY(set_proxy(web, x));
    TRY(set_body(x));
    for (const char *const *field = r->fields; field != NULL && *field != NULL; field++) {
        TRY(add_field(&x->fields, *field));
    }
    return set_pointer(x, CURLOPT_HTTPHEADER, x->fields);
}

/* ---- The end ---- */

static void judge(struct exchange *x, CURLcode code) {
    struct takeover_request *r = x->request;
    long status = 0;
    if (x->is_switched) {
        r->code = 101;
        r->rc = OK;
        return;
    }
    if (r->rc.err == E_TOO_BIG || r->rc.err == E_NOMEM) {
        status_complete(&r->why, r->rc);
    } else if (code == CURLE_OPERATION_TIMEDOUT) {
        r->rc = FAIL(&r->why, TIMEOUT, "no complete answer within %u ms", r->timeout_ms);
    } else if (code != CURLE_OK) {
        r->rc = FAIL(&r->why, UNAVAILABLE, "%s", curl_easy_strerror(code));
    } else if (curl_easy_getinfo(x->easy, CURLINFO_RESPONSE_CODE, &status) != CURLE_OK ||
               status == 502 || status == 504) {
        r->rc = FAIL(&r->why, UNAVAILABLE, "the web server before it does not reach it");
    } else {
        r->code = (unsigned)status;
        r->rc = OK;
    }
}

static void take_ended(struct takeover_web *web) {
    int left = 0;
    const CURLMsg *message = NULL;
    while ((message = curl_multi_info_read(web->multi, &left)) != NULL) {
        struct exchange *x = NULL;
        if (message->msg == CURLMSG_DONE &&
            curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &x) == CURLE_OK) {
            judge(x, message->data.result);
        }
    }
}

/* ---- All of them ---- */

static void begin(struct takeover_web *web, struct exchange *x) {
    struct takeover_request *r = x->request;
    r->rc = ERR(CLOSED); /* Unless it ends. */
    x->easy = curl_easy_init();
    struct rc rc = x->easy == NULL ? ERR(NOMEM) : set_options(web, x);
    if (rc.err == E_OK && curl_multi_add_handle(web->multi, x->easy) != CURLM_OK) {
        rc = ERR(NOMEM);
    }
    if (rc.err != E_OK) {
        r->rc = rc;
        status_complete(&r->why, rc);
    }
}

static void end(const struct takeover_web *web, struct exchange *x) {
    if (x->easy != NULL) {
        (void)curl_multi_remove_handle(web->multi, x->easy);
        curl_easy_cleanup(x->easy);
    }
    curl_slist_free_all(x->fields);
    curl_slist_free_all(x->proxy_fields);
}

void takeover_web_do(struct takeover_web *web, struct takeover_request *requests, size_t count) {
    struct exchange exchanges[TAKEOVER_WEB_COUNT_MAX] = { 0 };
    int running = 1;
    ASSERT(count <= TAKEOVER_WEB_COUNT_MAX);
    for (size_t i = 0; i < count; i++) {
        exchanges[i].request = &requests[i];
        begin(web, &exchanges[i]);
    }
    while (running > 0 && !atomic_load(web->cfg.stop) &&
           curl_multi_perform(web->multi, &running) == CURLM_OK) {
        take_ended(web);
        if (running > 0) {
            (void)curl_multi_poll(web->multi, NULL, 0, POLL_MS, NULL); /* It is only a wait. */
        }
    }
    for (size_t i = 0; i < count; i++) {
        end(web, &exchanges[i]);
    }
}

void takeover_request_close(struct takeover_request *request) {
    free(request->answer);
    request->answer = NULL;
    request->answer_len = 0;
}

/* ---- Life ---- */

RC takeover_web_init(struct takeover_web **out, const struct takeover_web_cfg *cfg) {
    *out = NULL;
    AUTO(takeover_web_close) struct takeover_web *web = calloc(1, sizeof(*web));
    ENSURE(web != NULL, NOMEM);
    web->cfg = *cfg;
    web->multi = curl_multi_init();
    ENSURE(web->multi != NULL, NOMEM);
    *out = web;
    web = NULL;
    return OK;
}

void takeover_web_close(struct takeover_web **web) {
    if (*web == NULL) {
        return;
    }
    (void)curl_multi_cleanup((*web)->multi);
    free(*web);
    *web = NULL;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP/1.x server for one connection: routes each request, writes the response, and handles
 * upgrades and timeouts. */
#include "http/http.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <jansson.h>

#include "base/clock.h"
#include "http/reading.h"
#include "http/text.h"

#define JSON_TYPE "application/json"
#define TEXT_TYPE "text/plain; charset=utf-8"
#define ANSWER_HEAD_BYTES 1024
#define ALLOW_BYTES 64
#define DATE_FIELD_BYTES 64

struct http_exchange {
    struct http *http;
    struct http_request request;
    struct arena arena;
    void (*end_cb)(void *ctx);
    void *end_ctx;
};

struct http {
    struct http_cfg cfg;
    struct http_reading reading;
    enum http_state state;
    const struct http_route *route; /* Of the current request; NULL if no route accepts it. */
    struct http_refusal refusal;
    unsigned allowed_verbs; /* With refusal 405. */
    struct http_exchange exchange;
    bool is_handling;
    bool is_last;              /* The connection closes after this response. */
    uint64_t request_began_ms; /* 0 between requests. */
};

RC http_init(struct http **out, const struct http_cfg *cfg) {
    *out = NULL;
    struct http *http = calloc(1, sizeof(*http));
    ENSURE(http != NULL, NOMEM);
    http->cfg = *cfg;
    http->exchange.http = http;
    http_reading_init(&http->reading, cfg->budget);
    *out = http;
    return OK;
}

void http_close(struct http **p) {
    struct http *http = *p;
    *p = NULL;
    if (http == NULL) {
        return;
    }
    struct http_exchange *x = &http->exchange;
    if (http->state == HTTP_ANSWERING && x->end_cb != NULL) {
        x->end_cb(x->end_ctx);
    }
    arena_close(&x->arena);
    http_reading_next(&http->reading);
    free(http);
}

enum http_state http_state(const struct http *http) {
    return http->state;
}

/* ---- Responses ---- */

static const char *status_text(unsigned code) {
    static const struct {
        unsigned code;
        const char *text;
    } rows[] = {
        { 200, "OK" },
        { 400, "Bad Request" },
        { 403, "Forbidden" },
        { 404, "Not Found" },
        { 405, "Method Not Allowed" },
        { 408, "Request Timeout" },
        { 409, "Conflict" },
        { 413, "Content Too Large" },
        { 414, "URI Too Long" },
        { 415, "Unsupported Media Type" },
        { 417, "Expectation Failed" },
        { 429, "Too Many Requests" },
        { 431, "Request Header Fields Too Large" },
        { 500, "Internal Server Error" },
        { 501, "Not Implemented" },
        { 503, "Service Unavailable" },
        { 505, "HTTP Version Not Supported" },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (rows[i].code == code) {
            return rows[i].text;
        }
    }
    return "Unknown";
}

static void write_text(struct http *http, const char *text) {
    http->cfg.write(http->cfg.ctx, span_str(text));
}

/* RFC 9110, 6.6.1. Empty if the clock has no date. The names are English, because no program here calls
 * setlocale. */
static void format_date(const struct http *http, char out[static DATE_FIELD_BYTES]) {
    const uint64_t unix_ms = http->cfg.unix_ms != NULL ? http->cfg.unix_ms() : clock_unix_ms();
    const time_t unix_s = (time_t)(unix_ms / 1000);
    struct tm utc = { 0 };
    if (gmtime_r(&unix_s, &utc) == NULL ||
        strftime(out, DATE_FIELD_BYTES, "Date: %a, %d %b %Y %H:%M:%S GMT\r\n", &utc) == 0) {
        out[0] = '\0';
    }
}

static void write_answer(struct http *http, const struct http_answer *answer) {
    char head[ANSWER_HEAD_BYTES];
    char date[DATE_FIELD_BYTES];
    format_date(http, date);
    const char *type = answer->content_type;
    int len = snprintf(head, sizeof(head),
                       "HTTP/1.1 %u %s\r\n"
                       "%s%s%s%s"
                       "Content-Length: %zu\r\n"
                       "Cache-Control: no-store\r\n"
                       "X-Content-Type-Options: nosniff\r\n"
                       "Connection: %s\r\n",
                       answer->code, status_text(answer->code), date,
                       type == NULL ? "" : "Content-Type: ", type == NULL ? "" : type,
                       type == NULL ? "" : "\r\n", answer->body.len,
                       http->is_last ? "close" : "keep-alive");
    ASSERT(len > 0 && (size_t)len < sizeof(head));
    write_text(http, head);
    if (answer->fields != NULL) {
        write_text(http, answer->fields);
    }
    write_text(http, "\r\n");
    if (http->exchange.request.verb != HTTP_VERB_HEAD) {
        http->cfg.write(http->cfg.ctx, answer->body);
    }
}

/* Releases the request's memory after its response. */
static void end_request(struct http *http) {
    struct http_exchange *x = &http->exchange;
    arena_close(&x->arena);
    *x = (struct http_exchange){ .http = http };
    http_reading_next(&http->reading);
    http->refusal = (struct http_refusal){ 0 };
    http->route = NULL;
    http->state = http->is_last ? HTTP_FINISHED : HTTP_READING;
}

static void format_allowed(unsigned verbs, char out[ALLOW_BYTES]) {
    static const struct {
        unsigned verb;
        const char *name;
    } rows[] = {
        { HTTP_VERB_BIT(GET), "GET, HEAD" },
        { HTTP_VERB_BIT(POST), "POST" },
        { HTTP_VERB_BIT(PUT), "PUT" },
        { HTTP_VERB_BIT(DELETE), "DELETE" },
    };
    size_t len = (size_t)snprintf(out, ALLOW_BYTES, "Allow:");
    const char *before = " ";
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if ((verbs & rows[i].verb) != 0) {
            len += (size_t)snprintf(out + len, ALLOW_BYTES - len, "%s%s", before, rows[i].name);
            before = ", ";
        }
    }
    (void)snprintf(out + len, ALLOW_BYTES - len, "\r\n");
}

/* Responds with the refusal's message, in JSON unless is_text is set. The message is left out if
 * memory runs out. */
static void answer_refusal(struct http *http, const struct http_refusal *refusal) {
    char allow[ALLOW_BYTES];
    json_t *body = json_pack("{s:s,s:s*}", "error", refusal->why, "message",
                             http->cfg.site->has_message_field ? refusal->why : NULL);
    char *text = body == NULL ? NULL : json_dumps(body, JSON_COMPACT);
    struct http_text line = { .bytes_max = ANSWER_HEAD_BYTES };
    if (refusal->is_text) {
        http_text_printf(&line, "%s", refusal->why);
    } else {
        http_text_printf(&line, "%s\n", text == NULL ? "{}" : text);
    }
    format_allowed(http->allowed_verbs, allow);
    write_answer(http,
                 &(struct http_answer){ .code = refusal->code,
                                        .content_type = refusal->is_text ? TEXT_TYPE : JSON_TYPE,
                                        .body = { line.ptr, line.len },
                                        .fields = refusal->code == 405 ? allow : NULL });
    http_text_close(&line);
    json_decref(body);
    free(text);
    end_request(http);
}

static void answer_last(struct http *http, unsigned code, const char *why) {
    http->is_last = true;
    answer_refusal(http, &(struct http_refusal){ .code = code, .why = why });
}

void http_decline(struct http *http, const char *why) {
    answer_last(http, 503, why);
}

/* ---- Requests ---- */

static enum http_verb verb_of(const struct http *http) {
    switch (http->reading.parser.method) {
    case HTTP_GET:
        return HTTP_VERB_GET;
    case HTTP_HEAD:
        return HTTP_VERB_HEAD;
    case HTTP_POST:
        return HTTP_VERB_POST;
    case HTTP_PUT:
        return HTTP_VERB_PUT;
    case HTTP_DELETE:
        return HTTP_VERB_DELETE;
    default: /* llhttp's method is an integer, not an enum. */
        return HTTP_VERB_OTHER;
    }
}

/* Returns 0 if the route does not match the path. A higher value is a better match. */
static size_t match(const struct http_route *route, const struct http *http) {
    struct span path = http->reading.head.path;
    struct span want = span_str(route->path);
    if (route->is_plain_only && !http->cfg.is_plain) {
        return 0;
    }
    bool has_more = want.len > 1 && want.ptr[want.len - 1] == '/';
    bool matches = has_more ? span_has_prefix(path, want) : span_equal(path, want);
    return matches ? want.len : 0;
}

static void find_route(struct http *http) {
    const struct http_site *site = http->cfg.site;
    enum http_verb verb = http->exchange.request.verb;
    unsigned bit = verb == HTTP_VERB_HEAD ? HTTP_VERB_BIT(GET) : 1U << verb;
    size_t best = 0;
    http->allowed_verbs = 0;
    for (size_t i = 0; i < site->route_count; i++) {
        const struct http_route *route = &site->routes[i];
        size_t len = match(route, http);
        if (len == 0 || len < best) {
            continue;
        }
        if (len > best) {
            best = len;
            http->allowed_verbs = 0;
            http->route = NULL;
        }
        http->allowed_verbs |= route->verbs;
        http->route = (route->verbs & bit) != 0 ? route : http->route;
    }
}

static struct http_refusal judge(const struct http *http) {
    const struct http_head *head = &http->reading.head;
    if (head->path.len == 0) {
        return (struct http_refusal){ .code = 400, .why = "the request target is not a URL path" };
    }
    if (http->route == NULL && http->allowed_verbs == 0) {
        return (struct http_refusal){ .code = 404, .why = "there is nothing at this path" };
    }
    if (http->route == NULL) {
        return (struct http_refusal){ .code = 405,
                                      .why = "the method is not allowed for this path" };
    }
    return (struct http_refusal){ 0 };
}

/* Routes the request as soon as its head is complete, which decides whether the body is kept. */
static void begin_request(struct http *http) {
    const struct http_head *head = &http->reading.head;
    http->exchange.request =
        (struct http_request){ .verb = verb_of(http),
                               .path = head->path,
                               .query = head->query,
                               .has_query = head->has_query,
                               .address = head->address.len > 0 ? head->address : http->cfg.peer,
                               .is_plain = http->cfg.is_plain };
    /* After a refused upgrade it is unknown which protocol the client speaks next. */
    http->is_last = !http->reading.keeps_alive || http->reading.is_upgrade;
    find_route(http);
    http->refusal = judge(http);
}

/* Refuses a body that exceeds the route's limit. */
static void judge_size(struct http *http) {
    if (http->refusal.code != 0 || !http_reading_is_too_big(&http->reading)) {
        return;
    }
    http->refusal =
        (struct http_refusal){ .code = 413, .why = "the body is too large for this path" };
    if (http->route->is_plain_only) {
        http->refusal.why = "Failed to buffer the request body: length limit exceeded";
        http->refusal.is_text = true;
    }
    http->is_last = true;
}

static void begin_body(struct http *http) {
    struct http_reading *reading = &http->reading;
    http_reading_want(reading, http->route == NULL ? 0 : http->route->body_bytes_max);
    judge_size(http);
    http->is_last = http->is_last || http->refusal.code != 0;
    if (!reading->head.expects_continue || reading->head.is_1_0) {
        return;
    }
    if (http->refusal.code != 0) { /* The client may or may not send its body. */
        answer_refusal(http, &http->refusal);
    } else {
        write_text(http, "HTTP/1.1 100 Continue\r\n\r\n");
    }
}

static void end_body(struct http *http) {
    http->exchange.request.body = net_buffer_span(&http->reading.body);
    judge_size(http);
}

static void answer_fault(struct http *http) {
    const struct http_refusal *refusal = &http->reading.refusal;
    const char *no_memory = http->cfg.site->no_memory;
    answer_last(http, refusal->code,
                refusal->code == 503 && no_memory != NULL ? no_memory : refusal->why);
}

void http_input(struct http *http, struct reader *in) {
    while (http->state == HTTP_READING && in->len > 0) {
        switch (http_reading_take(&http->reading, in)) {
        case HTTP_READ_MORE:
            break;
        case HTTP_READ_HEAD:
            begin_request(http);
            begin_body(http);
            break;
        case HTTP_READ_ALL:
            if (http->reading.is_in_body) {
                end_body(http);
            } else {
                begin_request(http);
            }
            http->state = HTTP_READY;
            break;
        case HTTP_READ_FAULT:
            answer_fault(http);
            break;
        }
    }
    if (http->state == HTTP_FINISHED) {
        *in = (struct reader){ in->ptr + in->len, 0 };
    }
}

static bool is_over_auth_budget(const struct http *http) {
    const struct http_site *site = http->cfg.site;
    return site->is_over_auth_budget != NULL &&
           site->is_over_auth_budget(site->auth_budget_ctx, &http->exchange.request);
}

bool http_is_cheap(const struct http *http) {
    return http->cfg.is_plain &&
           (http->route == NULL || (http->route->is_cheap && !is_over_auth_budget(http)));
}

void http_handle(struct http *http) {
    ASSERT(http->state == HTTP_READY);
    if (http->refusal.code != 0) {
        answer_refusal(http, &http->refusal);
        return;
    }
    http->state = HTTP_ANSWERING;
    http->is_handling = true;
    arena_init(&http->exchange.arena, HTTP_ARENA_BYTES_MAX);
    http->route->handle(http->route->ctx, &http->exchange);
    http->is_handling = false;
}

/* ---- Upgrades ---- */

bool http_is_upgrade(const struct http *http, struct span *address) {
    const struct http_reading *reading = &http->reading;
    struct span protocol = SPAN_EMPTY;
    *address = reading->head.address;
    return http->cfg.is_plain && !http->cfg.site->has_no_upgrade && reading->is_upgrade &&
           !reading->is_in_body && !reading->head.is_1_0 && reading->parser.method == HTTP_GET &&
           span_equal(reading->head.path, SPAN_LIT(HTTP_UPGRADE_PATH)) &&
           http_exchange_field(&http->exchange, "upgrade", &protocol).err == E_OK &&
           http_text_is(protocol, HTTP_UPGRADE_PROTOCOL);
}

void http_upgrade(struct http *http, const struct status *why) {
    if (why->code != STATUS_OK) {
        answer_last(http, why->code == STATUS_RESOURCE_EXHAUSTED ? 429 : 503, why->text);
        return;
    }
    write_text(http, "HTTP/1.1 101 Switching Protocols\r\n"
                     "Connection: Upgrade\r\n"
                     "Upgrade: " HTTP_UPGRADE_PROTOCOL "\r\n\r\n");
    http->is_last = true;
    end_request(http);
}

/* ---- Timeouts ---- */

bool http_is_mid_request(const struct http *http) {
    return http->state == HTTP_READING && http_reading_has_begun(&http->reading);
}

void http_expire(struct http *http) {
    if (http_is_mid_request(http)) {
        answer_last(http, 408, "the request took too long to arrive");
    }
    http->state = HTTP_FINISHED;
}

void http_tick(struct http *http, uint64_t now_ms) {
    if (!http_is_mid_request(http)) {
        http->request_began_ms = 0;
    } else if (http->request_began_ms == 0) {
        http->request_began_ms = now_ms;
    } else if (now_ms - http->request_began_ms > HTTP_REQUEST_TIMEOUT_MS) {
        http_expire(http);
    }
}

/* ---- Exchanges and sites ---- */

const struct http_request *http_exchange_request(const struct http_exchange *x) {
    return &x->request;
}

RC http_exchange_field(const struct http_exchange *x, const char *name, struct span *value) {
    struct span fields = x->http->reading.head.fields;
    struct reader lines = { fields.ptr, fields.len };
    struct span at_name = SPAN_EMPTY;
    struct span at_value = SPAN_EMPTY;
    unsigned count = 0;
    *value = SPAN_EMPTY;
    while (http_field_next(&lines, &at_name, &at_value)) {
        if (http_text_is(at_name, name)) {
            *value = at_value;
            count++;
        }
    }
    ENSURE(count > 0, NOT_FOUND);
    ENSURE(count == 1, MALFORMED);
    return OK;
}

struct arena *http_exchange_arena(struct http_exchange *x) {
    return &x->arena;
}

void http_exchange_answer(struct http_exchange *x, const struct http_answer *answer) {
    struct http *http = x->http;
    ASSERT(http->state == HTTP_ANSWERING);
    write_answer(http, answer);
    end_request(http);
    if (!http->is_handling) {
        http->cfg.answered(http->cfg.ctx);
    }
}

void http_exchange_on_end(struct http_exchange *x, void (*end_cb)(void *ctx), void *ctx) {
    x->end_cb = end_cb;
    x->end_ctx = ctx;
}

void http_site_add(struct http_site *site, const struct http_route *route) {
    ASSERT(site->route_count < HTTP_ROUTE_COUNT_MAX);
    site->routes[site->route_count] = *route;
    site->route_count++;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The API's connections and routes, and its queue for the security module. See api.h. */
#include "supervisor/api.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "http/stream.h"
#include "net/listen.h"
#include "relay/listener.h"
#include "supervisor/requests.h"

#define BUFFER_BYTES_MAX ((size_t)16 * 1024 * 1024)
#define RANDOM_BYTES 32
#define JSON_TYPE "application/json"

static struct {
    struct listener listener;
    struct net_budget budget;
    struct net_io *io;
    struct http_site site;
    struct net_conn_ops ops; /* Those of http/stream.h, except for closed. */
    void (*http_closed_cb)(struct net_conn *conn);
    unsigned conn_count;
    unsigned job_count;
    struct requests requests;
} self;

/* ---- Exchanges ---- */

/* Copies the body into the exchange's arena, which is wiped after the response. */
static RC begin(struct http_exchange *x, struct request *out) {
    uint8_t *bytes = arena_take(http_exchange_arena(x), (size_t)2 * REQUESTS_BODY_BYTES_MAX);
    ENSURE(bytes != NULL, NOMEM);
    out->body = (struct writer){ bytes, 0, REQUESTS_BODY_BYTES_MAX };
    out->response = (struct writer){ bytes + REQUESTS_BODY_BYTES_MAX, 0, REQUESTS_BODY_BYTES_MAX };
    return write_span(&out->body, http_exchange_request(x)->body);
}

static void respond(struct http_exchange *x, const char *type, struct span body) {
    http_exchange_answer(x, &(struct http_answer){ 200, type, body, NULL });
}

static void refuse(struct http_exchange *x, struct rc rc, struct status *why) {
    status_complete(why, rc);
    http_exchange_answer(x, &(struct http_answer){ rc.err == E_INVALID ? 400 : 503,
                                                   "text/plain; charset=utf-8", span_str(why->text),
                                                   NULL });
}

/* ---- Requests that wait for the security module ---- */

struct job {
    uv_work_t work;
    struct http_exchange *exchange; /* NULL once the client has gone. The pool does not read it. */
    bool is_attestation;
    uint8_t nonce[NSM_FIELD_BYTES_MAX];
    size_t nonce_len;
    struct rc rc;
    struct status why;
    struct nsm_response buffer;
    struct span result; /* In buffer. */
};

static RC make_random(struct job *job) {
    uint8_t random[RANDOM_BYTES];
    struct writer text = { job->buffer.bytes, 0, sizeof(job->buffer.bytes) };
    struct rc rc = keys_random(random, sizeof(random), &job->why);
    if (rc.err == E_OK) {
        rc = requests_write_random((struct span){ random, sizeof(random) }, &text);
    }
    secret_wipe(random, sizeof(random));
    job->result = writer_span(&text);
    return rc;
}

static void work_cb(uv_work_t *work) {
    struct job *job = work->data;
    const struct span nonce = { job->nonce, job->nonce_len };
    job->rc = job->is_attestation
                  ? keys_attest(self.requests.keys, nonce, &job->buffer, &job->result, &job->why)
                  : make_random(job);
}

static void done_cb(uv_work_t *work, int status) {
    struct job *job = work->data;
    (void)status; /* Only a job without an exchange is cancelled. */
    self.job_count--;
    if (job->rc.err != E_OK) {
        LOG_LIMITED(WARN, "runtime.nsm", "reason=\"%s\"", job->why.text);
    }
    if (job->exchange != NULL && job->rc.err != E_OK) {
        refuse(job->exchange, job->rc, &job->why);
    } else if (job->exchange != NULL) {
        respond(job->exchange, job->is_attestation ? "application/cbor" : JSON_TYPE, job->result);
    }
    secret_wipe(job, sizeof(*job));
    free(job);
}

static void abandoned_cb(void *ctx) {
    struct job *job = ctx;
    job->exchange = NULL;
    (void)uv_cancel((uv_req_t *)&job->work); /* Fails if it has started. */
}

static RC queue_job(struct http_exchange *x, bool is_attestation, struct request *request) {
    struct span nonce = SPAN_EMPTY;
    if (is_attestation) {
        TRY(begin(x, request));
        TRY(requests_read_nonce(request, &nonce));
    }
    if (self.job_count == API_JOB_COUNT_MAX) {
        return FAIL(&request->why, AGAIN, "%d requests are waiting for the security module",
                    API_JOB_COUNT_MAX);
    }
    struct job *job = calloc(1, sizeof(*job));
    ENSURE(job != NULL, NOMEM);
    job->work.data = job;
    job->exchange = x;
    job->is_attestation = is_attestation;
    job->nonce_len = nonce.len;
    ASSERT(span_copy(nonce, job->nonce, sizeof(job->nonce)).err == E_OK);
    ASSERT(uv_queue_work(net_io_loop(self.io), &job->work, work_cb, done_cb) == 0);
    self.job_count++;
    http_exchange_on_end(x, abandoned_cb, job);
    return OK;
}

/* ---- Routes ---- */

static struct route {
    const char *path;
    bool is_post;
    /* NULL: the security module supplies a document for POST, and random bytes for GET. */
    struct rc (*run)(struct requests *requests, struct request *request);
} routes[] = {
    { "/v1/eth/address", false, requests_address },
    { "/v1/eth/sign", true, requests_sign },
    { "/v1/eth/sign-tx", true, requests_sign_tx },
    { "/v1/encryption/public_key", false, requests_public_key },
    { "/v1/encryption/encrypt", true, requests_encrypt },
    { "/v1/encryption/decrypt", true, requests_decrypt },
    { "/v1/attestation", true, NULL },
    { "/v1/random", false, NULL },
};

static RC serve(const struct route *route, struct http_exchange *x, struct request *request) {
    if (route->run == NULL) {
        return queue_job(x, route->is_post, request);
    }
    TRY(begin(x, request));
    TRY(route->run(&self.requests, request));
    respond(x, JSON_TYPE, writer_span(&request->response));
    return OK;
}

static void handle_cb(void *ctx, struct http_exchange *x) {
    struct request request = { 0 };
    const struct rc rc = serve(ctx, x, &request);
    if (rc.err != E_OK) {
        refuse(x, rc, &request.why);
    }
}

/* ---- Connections ---- */

static void closed_cb(struct net_conn *conn) {
    self.conn_count--;
    if (net_conn_user(conn) != NULL) {
        self.http_closed_cb(conn);
    }
}

static void accepted_cb(void *ctx, int fd) {
    const struct net_conn_cfg cfg = {
        .io = self.io, .fd = fd, .ops = &self.ops, .limits = NET_CONN_LIMITS_DEFAULT
    };
    const struct rpc_stream http = http_stream(&self.site);
    struct net_conn *conn = NULL;
    (void)ctx;
    if (self.conn_count == API_CONN_COUNT_MAX) {
        LOG_LIMITED(WARN, "runtime.full", "port=api connections=%u closed=new", self.conn_count);
        (void)close(fd);
        return;
    }
    if (net_conn_init(&conn, &cfg).err != E_OK) {
        return;
    }
    self.conn_count++;
    const struct net_conn_ops *ops = http.accept(http.ctx, conn);
    if (ops == NULL) {
        net_conn_close(conn, ERR(NOMEM), NULL);
        return;
    }
    self.ops = *ops; /* The same for every connection. */
    self.ops.closed = closed_cb;
    self.http_closed_cb = ops->closed;
}

RC api_start(uv_loop_t *loop, uint16_t port, const struct keys *keys, struct status *why) {
    self.requests.keys = keys;
    self.budget.bytes_max = BUFFER_BYTES_MAX;
    self.ops.closed = closed_cb;
    self.site.has_no_upgrade = true;
    self.site.no_memory = "nova-runtime has no memory for more requests; try again";
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        const bool is_post = routes[i].is_post;
        const struct http_route route = {
            .path = routes[i].path,
            .verbs = is_post ? HTTP_VERB_BIT(POST) : HTTP_VERB_BIT(GET),
            .body_bytes_max = is_post ? REQUESTS_BODY_BYTES_MAX : 0,
            .is_cheap = true, /* The only client is the node. */
            .handle = handle_cb,
            .ctx = &routes[i],
        };
        http_site_add(&self.site, &route);
    }
    self.listener = (struct listener){ .name = "api", .accepted_cb = accepted_cb };
    TRY(listen_open("127.0.0.1", port, &self.listener.fd, &port, why));
    TRY(net_io_init(&self.io, loop, &self.budget));
    return listener_start(&self.listener, loop, why);
}

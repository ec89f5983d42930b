/* SPDX-License-Identifier: Apache-2.0 */
/* Gets, presents and renews tickets (attester.h). */
#include "libnovakms/attest/attester.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "crypto/random.h"
#include "libnovakms/attest/evidence.h"
#include "libnovakms/client.h"
#include "nitro/vsock.h"
#include "novakms/v1/node.pb-c.h"

#define TICKET_COUNT_MAX (2 * APP_NODE_COUNT_MAX)
/* A load balancer may lead to several new nodes in a row. After so many, the channel backs off. */
#define RECONNECT_COUNT_MAX 8u
/* A full proxy queues a connection without a sign, and keeps it queued after it was closed. A worker of the proxy
 * also needs two minutes to give up on a blocked node. Waiting this long keeps retries from filling four workers. */
#define HANDSHAKE_TIMEOUT_MS 35000u
/* For the security module, and for a place in the node's queue. */
#define WAIT_MS_MAX 30000u
#define DOCUMENT_POLL_MS 2u
/* The backoff when the node's queue is full. */
#define BUSY_MS 100u
#define BUSY_MS_MAX 1600u
#define RENEW_RETRY_MS 2000u
/* With two silent ports, the third is tried after three times as long. */
#define HEAD_START_MS 150u
/* Bounds the memory for unknown fields. */
#define RESPONSE_BYTES_MAX 1024u

_Static_assert(APP_NODE_COUNT_MAX <= NOVAKMS_SERVER_COUNT_MAX, "each port is a server");

static const char attest_method[] = "novakms.v1.NodeService/Attest";

/* A ticket's times, and the serial of its document. */
struct term {
    uint64_t serial; /* 0: no ticket. */
    uint64_t renew_at_ms;
    uint64_t ends_at_ms;
};

struct ticket {
    struct wallet node;
    struct identity_credential *credential;
    struct term term;
    uint64_t used_at_ms;
    size_t len;
    uint8_t bytes[IDENTITY_TICKET_BYTES_MAX];
};

/* An Attest in flight. It keeps its key, which the evidence may replace meanwhile. */
struct request {
    struct wallet node;
    struct identity_credential *credential; /* NULL: none is in flight. */
    uint64_t serial;
    uint64_t made_at_ms;
};

struct port {
    struct attester *attester;
    uint16_t number;
    /* Of the latest handshake: */
    struct wallet node;
    struct term term;
    uint64_t met_at_ms;
    bool
        is_screening; /* Its server has shown a certificate, and the screening has no result yet. */
    uint32_t busy_count;
    struct request first;

    struct request renewal;
    uint32_t reconnect_count; /* Since a screening last ended. */
    bool has_noted;
    bool is_refused;       /* The problem is the result of a screening. */
    struct status problem; /* The latest that was noted. Without a text, the port works. */
};

struct attester {
    struct novakms *client;
    struct attester_cfg cfg;
    struct evidence evidence;
    uint64_t due_at_ms; /* attester_refresh has nothing to do before. */
    struct port ports[APP_NODE_COUNT_MAX];
    struct ticket tickets[TICKET_COUNT_MAX];
};

/* Returns a number from span / 2 to span, so that replicas do not act together. */
static uint64_t jitter(uint64_t span) {
    uint16_t chance = 0;
    const bool has_chance = random_bytes((uint8_t *)&chance, sizeof(chance)).err == E_OK;
    return has_chance ? span / 2 + span / 2 * chance / UINT16_MAX : span;
}

static void note(struct port *port, const struct status *problem, bool is_refused) {
    const bool is_news = !port->has_noted || strcmp(problem->text, port->problem.text) != 0;
    port->has_noted = true;
    port->is_refused = is_refused;
    port->problem = *problem;
    if (is_news && port->attester->cfg.note_cb != NULL) {
        port->attester->cfg.note_cb(port->number, problem->text[0] == '\0' ? NULL : problem->text);
    }
}

void attester_explain(const struct attester *a, struct status *why) {
    const struct status *best = NULL;
    size_t denied_count = 0;
    for (size_t i = 0; i < a->cfg.file->nodes.count; i++) {
        const struct port *port = &a->ports[i];
        const bool is_denied = port->is_refused && port->problem.code == STATUS_PERMISSION_DENIED;
        best = is_denied || (port->is_refused && best == NULL) ? &port->problem : best;
        denied_count += is_denied ? 1 : 0;
    }
    if (best != NULL) {
        const enum status_code code = why->code;
        *why = *best;
        why->code = denied_count == a->cfg.file->nodes.count ? STATUS_PERMISSION_DENIED : code;
    }
}

/* ---- Tickets ---- */

static struct ticket *find_ticket(struct attester *a, const struct wallet *node) {
    for (size_t i = 0; i < TICKET_COUNT_MAX; i++) {
        if (a->tickets[i].credential != NULL && wallet_equal(&a->tickets[i].node, node)) {
            return &a->tickets[i];
        }
    }
    return NULL;
}

static void clear_ticket(struct ticket *ticket) {
    identity_credential_close(&ticket->credential);
    *ticket = (struct ticket){ 0 };
}

/* Returns the node's entry, or else the one that has been unused for longest, emptied. */
static struct ticket *place_ticket(struct attester *a, const struct wallet *node) {
    struct ticket *oldest = &a->tickets[0];
    for (size_t i = 1; i < TICKET_COUNT_MAX; i++) {
        oldest = a->tickets[i].used_at_ms < oldest->used_at_ms ? &a->tickets[i] : oldest;
    }
    struct ticket *own = find_ticket(a, node);
    clear_ticket(own != NULL ? own : oldest);
    return own != NULL ? own : oldest;
}

static void begin_request(const struct port *port, struct request *request) {
    const struct evidence *e = &port->attester->evidence;
    identity_credential_close(&request->credential);
    *request = (struct request){ port->node, identity_credential_ref(e->credential), e->serial,
                                 e->made_at_ms };
}

static RC keep_ticket(struct attester *a, const struct request *request,
                      const Novakms__V1__AttestResponse *response) {
    const uint64_t now_ms = clock_mono_ms();
    const uint64_t key_ends_at_ms = request->made_at_ms + (uint64_t)EVIDENCE_CREDENTIAL_S * 1000;
    ENSURE(response != NULL && response->lifetime_ms > 0 && key_ends_at_ms > now_ms, MALFORMED);
    ENSURE(response->ticket.len > 0 && response->ticket.len <= IDENTITY_TICKET_BYTES_MAX,
           MALFORMED);
    const uint64_t left_ms = response->lifetime_ms < key_ends_at_ms - now_ms
                                 ? response->lifetime_ms
                                 : key_ends_at_ms - now_ms;
    const uint64_t age_ms =
        a->cfg.renew_ms != 0 ? a->cfg.renew_ms : left_ms / 4 + jitter(left_ms / 3);
    struct ticket *ticket = place_ticket(a, &request->node);
    *ticket = (struct ticket){
        .node = request->node,
        .credential = identity_credential_ref(request->credential),
        /* Calls that were sent before the end must be complete when the node closes the connection. */
        .term = { request->serial, now_ms + age_ms, now_ms + left_ms - left_ms / 8 },
        .used_at_ms = now_ms,
        .len = response->ticket.len,
    };
    memcpy(ticket->bytes, response->ticket.data, ticket->len);
    return OK;
}

struct tls_ticket attester_choose_ticket(void *check_ctx, const struct identity_peer *server) {
    struct port *port = check_ctx;
    struct ticket *ticket = find_ticket(port->attester, &server->wallet);
    port->node = server->wallet;
    port->term = (struct term){ 0 };
    port->met_at_ms = clock_mono_ms();
    port->is_screening = true;
    port->busy_count = 0;
    if (ticket == NULL || port->met_at_ms >= ticket->term.ends_at_ms) {
        return (struct tls_ticket){ NULL, SPAN_EMPTY };
    }
    ticket->used_at_ms = port->met_at_ms;
    port->term = ticket->term;
    return (struct tls_ticket){ ticket->credential, { ticket->bytes, ticket->len } };
}

/* ---- Screening ---- */

/* Notes the result of a screening, unless rc continues it. Returns rc. */
static RC conclude(struct port *port, struct rc rc, struct status *why) {
    static const struct status works = { .code = STATUS_OK };
    if (rc.err != E_AGAIN) {
        status_complete(why, rc);
        note(port, rc.err == E_OK ? &works : why, rc.err != E_OK);
        port->is_screening = false;
        port->reconnect_count = 0;
        port->attester->due_at_ms = 0;
    }
    return rc;
}

static RC refuse(struct port *port, const struct rpc_screening *got, struct status *why) {
    struct attester *a = port->attester;
    const struct enclave_refusal refusal = { .file = a->cfg.file,
                                             .facts = &a->evidence.facts,
                                             .port = port->number,
                                             .is_of_document = port->term.serial == 0,
                                             .code = got->status.code,
                                             .reason = got->status.reason,
                                             .text = got->status.text };
    enclave_explain_refusal(&refusal, why);
    return ERR(DENIED);
}

static RC reconnect(struct port *port, struct rpc_screen_request *next, struct status *why) {
    if (port->reconnect_count++ == RECONNECT_COUNT_MAX) {
        return refuse(port, &(struct rpc_screening){ .status.code = STATUS_UNAUTHENTICATED }, why);
    }
    port->is_screening = false;
    next->step = RPC_SCREEN_RECONNECT;
    return ERR(AGAIN);
}

static RC wait_for(uint64_t wait_ms, struct rpc_screen_request *next) {
    next->step = RPC_SCREEN_WAIT;
    next->timeout_ms = (uint32_t)wait_ms;
    return ERR(AGAIN);
}

static RC ask_ticket(struct port *port, struct rpc_screen_request *next, struct status *why) {
    struct evidence *e = &port->attester->evidence;
    const uint64_t waited_ms = clock_mono_ms() - port->met_at_ms;
    const struct rc rc = evidence_want(e, 0, why);
    if (rc.err == E_AGAIN) {
        return waited_ms < WAIT_MS_MAX
                   ? wait_for(DOCUMENT_POLL_MS + waited_ms / 8, next)
                   : FAIL(why, UNAVAILABLE,
                          NSM_PATH " does not respond. If this lasts, start the "
                                   "enclave again with nitro-cli run-enclave");
    }
    TRY(rc);
    begin_request(port, &port->first);
    next->method = attest_method;
    next->long_packed = (struct span){ e->request, e->request_len };
    return ERR(AGAIN);
}

static RC read_ticket(struct port *port, struct span packed) {
    ENSURE(packed.len <= RESPONSE_BYTES_MAX, TOO_BIG);
    Novakms__V1__AttestResponse *response =
        novakms__v1__attest_response__unpack(NULL, packed.len, packed.ptr);
    const struct rc rc = keep_ticket(port->attester, &port->first, response);
    novakms__v1__attest_response__free_unpacked(response, NULL);
    return rc;
}

static RC take_ticket(struct port *port, const struct rpc_screening *got,
                      struct rpc_screen_request *next, struct status *why) {
    if (got->status.code == STATUS_OK) {
        return read_ticket(port, got->response).err == E_OK
                   ? reconnect(port, next, why)
                   : FAIL(why, UNAVAILABLE,
                          "the server behind vsock:%u returns a malformed ticket, "
                          "so it is no node. Check its relay on the parent",
                          port->number);
    }
    if (got->status.code == STATUS_RESOURCE_EXHAUSTED && !got->is_goaway &&
        clock_mono_ms() - port->met_at_ms < WAIT_MS_MAX) {
        uint64_t span_ms = (uint64_t)BUSY_MS << port->busy_count;
        port->busy_count += span_ms < BUSY_MS_MAX ? 1 : 0;
        span_ms = got->retry_after_ms > span_ms ? got->retry_after_ms : span_ms;
        return wait_for(jitter(span_ms < BUSY_MS_MAX ? span_ms : BUSY_MS_MAX), next);
    }
    if (got->status.reason == REASON_DOCUMENT_EXPIRED) {
        evidence_drop(&port->attester->evidence, port->first.serial);
    }
    return refuse(port, got, why);
}

/* The node has restarted or was rolled back, or the clock was stepped past the certificate's dates. */
static RC replace_ticket(struct port *port, const struct rpc_screening *got,
                         struct rpc_screen_request *next, struct status *why) {
    struct ticket *ticket = find_ticket(port->attester, &port->node);
    if (ticket != NULL && ticket->term.ends_at_ms == port->term.ends_at_ms) {
        clear_ticket(ticket);
    }
    if (got->status.reason != REASON_TICKET_INVALID) {
        evidence_drop(&port->attester->evidence, port->term.serial);
    }
    return reconnect(port, next, why);
}

static RC take_proof(struct port *port, const struct rpc_screening *got,
                     struct rpc_screen_request *next, struct status *why) {
    const struct status *said = &got->status;
    if (said->code == STATUS_UNAUTHENTICATED || said->reason == REASON_WALLET_NOT_REGISTERED) {
        return replace_ticket(port, got, next, why);
    }
    /* The screen asks again if a node is at its limit of documents with a nonce. */
    if (said->code != STATUS_OK && (got->is_goaway || got->method == client_pin_method)) {
        return refuse(port, got, why);
    }
    struct rpc_screening muted = *got;
    text_copy(status_name(said->code), muted.status.text, sizeof(muted.status.text));
    const struct rc rc =
        client_screen_ops.judge(&port->attester->client->screen, &muted, next, why);
    if (rc.err != E_OK && rc.err != E_AGAIN) {
        const struct status cause = *why;
        status_set(why, cause.code,
                   "the node behind vsock:%u is refused: %.130s. Check its relay on the "
                   "parent, and run: novakmsctl app check",
                   port->number, cause.text);
    }
    return rc;
}

static RC begin(void *ctx, const struct wallet *wallet, struct rpc_screen_request *next,
                struct status *why) {
    struct port *port = ctx;
    struct client_screen *screen = &port->attester->client->screen;
    ASSERT(!wallet_is_zero(&screen->pin.signer));
    return conclude(port,
                    port->term.serial == 0 ? ask_ticket(port, next, why)
                                           : client_screen_ops.begin(screen, wallet, next, why),
                    why);
}

static RC judge(void *ctx, const struct rpc_screening *got, struct rpc_screen_request *next,
                struct status *why) {
    struct port *port = ctx;
    return conclude(port,
                    port->term.serial == 0 ? take_ticket(port, got, next, why)
                                           : take_proof(port, got, next, why),
                    why);
}

/* A node closes a connection that it refuses, and a proxy then closes both directions, so the refusal can get lost.
 * That does not replace a refusal which has arrived before. */
static void explain(void *ctx, enum rpc_setback setback, struct status *why) {
    struct port *port = ctx;
    const bool is_cut = port->is_screening && setback == RPC_SETBACK_CLOSED;
    port->is_screening = false;
    if (is_cut) {
        status_set(why, STATUS_UNAVAILABLE,
                   "the node behind vsock:%u has closed the connection without a response, and is "
                   "asked again. If this lasts, the cluster's operator runs: novakmsctl doctor",
                   port->number);
    } else {
        enclave_explain_setback(port->number, setback, why);
    }
    if (!is_cut || !port->is_refused) {
        note(port, why, false);
    }
}

/* Any server may be shown a document, which is useless without the TLS key. The pin decides about calls. */
static RC accept_server(void *ctx, const struct identity_peer *peer, struct status *why) {
    (void)ctx;
    (void)peer;
    (void)why;
    return OK;
}

void attester_configure(struct attester *a, size_t idx, struct rpc_channel_cfg *cfg) {
    static const struct rpc_screen screen = { begin, judge };
    static const struct rpc_relay relay = { vsock_connect, explain };
    ASSERT(idx < a->cfg.file->nodes.count);
    cfg->proxy = NULL;
    cfg->relay = &relay;
    cfg->check = accept_server;
    cfg->check_ctx = &a->ports[idx];
    cfg->screen = &screen;
    cfg->screen_ctx = &a->ports[idx];
    cfg->handshake_timeout_ms = HANDSHAKE_TIMEOUT_MS;
}

/* ---- Renewal ---- */

static void on_renewed(const Novakms__V1__AttestResponse *response, void *data) {
    struct port *port = data;
    struct attester *a = port->attester;
    if (keep_ticket(a, &port->renewal, response).err != E_OK) {
        /* The old ticket is still valid. If no renewal succeeds, a new connection reports the cause. */
        port->term.renew_at_ms = clock_mono_ms() + jitter(2 * (uint64_t)RENEW_RETRY_MS);
    }
    identity_credential_close(&port->renewal.credential);
    a->due_at_ms = 0;
    attester_refresh(a);
}

/* On the established connection, where the node serves it before the documents of unknown clients. */
static void renew(struct port *port, struct rpc_channel *channel) {
    const struct evidence *e = &port->attester->evidence;
    ProtobufCService *service =
        rpc_channel_service(channel, &novakms__v1__node_service__descriptor);
    Novakms__V1__AttestRequest *request =
        novakms__v1__attest_request__unpack(NULL, e->request_len, e->request);
    if (service != NULL && request != NULL) {
        begin_request(port, &port->renewal);
        novakms__v1__node_service__attest(service, request, on_renewed, port);
    }
    novakms__v1__attest_request__free_unpacked(request, NULL);
}

/* Returns when the connected port next needs attention. */
static uint64_t refresh_port(struct port *port, struct rpc_channel *channel, uint64_t now_ms) {
    struct attester *a = port->attester;
    const struct ticket *ticket = find_ticket(a, &port->node);
    const bool has_newer = ticket != NULL && ticket->term.serial > port->term.serial;
    struct status why;
    if (now_ms >= port->term.ends_at_ms || (has_newer && !rpc_channel_is_draining(channel))) {
        rpc_channel_reconnect(channel);
        return UINT64_MAX;
    }
    if (now_ms < port->term.renew_at_ms && !has_newer) {
        return port->term.renew_at_ms < port->term.ends_at_ms ? port->term.renew_at_ms
                                                              : port->term.ends_at_ms;
    }
    if (!has_newer && port->renewal.credential == NULL &&
        evidence_want(&a->evidence, port->term.serial, &why).err == E_OK) {
        renew(port, channel);
    }
    return now_ms + BUSY_MS;
}

void attester_refresh(struct attester *a) {
    const uint64_t now_ms = clock_mono_ms();
    if (now_ms < a->due_at_ms || a->client->is_closing) {
        return;
    }
    a->due_at_ms = UINT64_MAX;
    for (size_t i = 0; i < a->cfg.file->nodes.count; i++) {
        struct rpc_channel *channel = a->client->servers[i].channel;
        if (channel != NULL && rpc_channel_is_connected(channel)) {
            const uint64_t at_ms = refresh_port(&a->ports[i], channel, now_ms);
            a->due_at_ms = at_ms < a->due_at_ms ? at_ms : a->due_at_ms;
        }
    }
}

static void on_fetched(void *ctx) {
    struct attester *a = ctx;
    if (a->client->is_closing) {
        a->client->release_cb(a->client);
        return;
    }
    a->due_at_ms = 0;
    attester_refresh(a);
}

/* ---- Lifecycle ---- */

const char *attester_list_servers(const struct app_file *file,
                                  char out[static ATTESTER_SERVERS_BYTES]) {
    size_t len = 0;
    out[0] = '\0';
    for (size_t i = 0; i < file->nodes.count; i++) {
        len += (size_t)snprintf(out + len, ATTESTER_SERVERS_BYTES - len, "%svsock:%u",
                                i == 0 ? "" : ",", file->nodes.ports[i]);
    }
    return out;
}

RC attester_init(struct novakms *client, const struct attester_cfg *cfg, struct status *why) {
    const struct app_file *file = cfg->file;
    if (!file->is_bound || wallet_is_zero(&file->signer) || file->nodes.count == 0) {
        return FAIL(why, INVALID,
                    "the application file needs a signer and nodes; run novakmsctl app pin");
    }
    TRY(enclave_require(why));
    struct attester *a = calloc(1, sizeof(*a));
    ENSURE(a != NULL, NOMEM);
    a->client = client;
    a->cfg = *cfg;
    a->evidence.loop = client->loop;
    a->evidence.file = file;
    a->evidence.ctx = a;
    a->evidence.done_cb = on_fetched;
    for (size_t i = 0; i < file->nodes.count; i++) {
        a->ports[i].attester = a;
        a->ports[i].number = file->nodes.ports[i];
    }
    client->attester = a;
    client->screen.pin = (struct client_pin){ file->signer, file->signer_generation, file->app_id };
    client->head_start_ms = HEAD_START_MS;
    /* Replicas spread over the nodes. */
    client->preferred_idx = (size_t)(jitter(UINT16_MAX) % file->nodes.count);
    return OK;
}

bool attester_is_busy(const struct attester *attester) {
    return attester->evidence.is_fetching;
}

void attester_close(struct attester **attester) {
    struct attester *a = *attester;
    *attester = NULL;
    if (a == NULL) {
        return;
    }
    for (size_t i = 0; i < TICKET_COUNT_MAX; i++) {
        clear_ticket(&a->tickets[i]);
    }
    for (size_t i = 0; i < APP_NODE_COUNT_MAX; i++) {
        identity_credential_close(&a->ports[i].first.credential);
    }
    evidence_close(&a->evidence);
    free(a);
}

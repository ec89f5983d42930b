/* SPDX-License-Identifier: Apache-2.0 */
/* Asks each new server for its attestation document, and remembers the verdicts (screen.h). */
#include "libnovakms/connection/screen.h"

#include <string.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "crypto/random.h"
#include "libnovakms/client.h"
#include "novakms/v1/node.pb-c.h"

/* The backoff for a refused wallet doubles from 0.5 s to 32 s. */
#define RETRY_MS 500u
#define RETRY_DOUBLING_MAX 6u
/* A packed request has a tag and a length before its nonce. */
#define NONCE_OFFSET 2u
#define SAID_BYTES 120

/* ---- Settings ---- */

bool client_measurements_read(const char *text, struct client_measurements *out) {
    struct span left = text == NULL ? SPAN_EMPTY : text_setting(text);
    struct span one = SPAN_EMPTY;
    out->count = 0;
    while (text_next(&left, &one)) {
        one =
            span_has_prefix(one, SPAN_LIT("0X")) ? (struct span){ one.ptr + 2, one.len - 2 } : one;
        if (out->count == CLIENT_MEASUREMENT_COUNT_MAX ||
            hex_decode(one, out->at[out->count], ATTESTATION_MEASUREMENT_BYTES).err != E_OK) {
            return false;
        }
        out->count++;
    }
    return out->count > 0;
}

bool client_measurements_have(const struct client_measurements *list,
                              const uint8_t measurement[static ATTESTATION_MEASUREMENT_BYTES]) {
    for (size_t i = 0; i < list->count; i++) {
        if (span_equal((struct span){ list->at[i], ATTESTATION_MEASUREMENT_BYTES },
                       (struct span){ measurement, ATTESTATION_MEASUREMENT_BYTES })) {
            return true;
        }
    }
    return false;
}

bool client_root_read(const char *text, uint8_t out[static ATTESTATION_ROOT_BYTES]) {
    const struct span hex = text_setting(text == NULL ? ATTESTATION_AWS_ROOT_HEX : text);
    if (hex_decode(hex, out, ATTESTATION_ROOT_BYTES).err != E_OK) {
        return false;
    }
#ifdef NOVA_KMS_AWS_ROOT_ONLY
    return span_equal((struct span){ out, ATTESTATION_ROOT_BYTES },
                      (struct span){ attestation_aws_root, ATTESTATION_ROOT_BYTES });
#else
    return true;
#endif
}

/* ---- Verdicts ---- */

static struct client_verdict *find(struct client_screen *screen, const struct wallet *wallet) {
    for (size_t i = 0; i < CLIENT_VERDICT_COUNT_MAX; i++) {
        struct client_verdict *verdict = &screen->verdicts[i];
        if (verdict->used_at_ms != 0 && wallet_equal(&verdict->wallet, wallet)) {
            verdict->used_at_ms = clock_mono_ms() + 1;
            return verdict;
        }
    }
    return NULL;
}

/* Replaces the entry that has been unused for longest. */
static struct client_verdict *add(struct client_screen *screen, const struct wallet *wallet) {
    struct client_verdict *oldest = &screen->verdicts[0];
    for (size_t i = 1; i < CLIENT_VERDICT_COUNT_MAX; i++) {
        if (screen->verdicts[i].used_at_ms < oldest->used_at_ms) {
            oldest = &screen->verdicts[i];
        }
    }
    *oldest = (struct client_verdict){ .wallet = *wallet, .used_at_ms = clock_mono_ms() + 1 };
    return oldest;
}

/* refusal is NULL if the wallet is accepted. */
static void remember(struct client_screen *screen, const struct wallet *wallet,
                     const struct status *refusal) {
    struct client_verdict *verdict = find(screen, wallet);
    verdict = verdict != NULL ? verdict : add(screen, wallet);
    if (refusal == NULL) {
        verdict->failure_count = 0;
        return;
    }
    const uint32_t doubling_count =
        verdict->failure_count < RETRY_DOUBLING_MAX ? verdict->failure_count : RETRY_DOUBLING_MAX;
    verdict->failure_count = doubling_count + 1;
    verdict->retry_at_ms = clock_mono_ms() + ((uint64_t)RETRY_MS << doubling_count);
    verdict->code = refusal->code;
    text_copy(refusal->text, verdict->text, sizeof(verdict->text));
}

/* ---- The exchange ---- */

static RC ask_document(struct client_screen *screen, const struct wallet *wallet,
                       struct writer *next, struct status *why) {
    const struct client_verdict *verdict = find(screen, wallet);
    if (screen->judge.judge_cb == NULL || (verdict != NULL && verdict->failure_count == 0)) {
        return OK;
    }
    if (verdict != NULL && clock_mono_ms() < verdict->retry_at_ms) {
        status_set(why, verdict->code, "%s", verdict->text);
        return ERR(DENIED);
    }
    if (screen->judge.wants_nonce) {
        uint8_t nonce[CLIENT_NONCE_BYTES] = { 0 };
        uint8_t packed[NONCE_OFFSET + CLIENT_NONCE_BYTES] = { 0 };
        Novakms__V1__GetAttestationRequest request = NOVAKMS__V1__GET_ATTESTATION_REQUEST__INIT;
        TRY(random_bytes(nonce, sizeof(nonce)));
        request.nonce = (ProtobufCBinaryData){ sizeof(nonce), nonce };
        ASSERT(protobuf_c_message_get_packed_size(&request.base) == sizeof(packed));
        TRY(write_span(next,
                       (struct span){ packed, protobuf_c_message_pack(&request.base, packed) }));
    }
    return ERR(AGAIN);
}

static void explain_absence(const struct status *said, struct status *out) {
    char text[SAID_BYTES];
    if (said->code == STATUS_UNIMPLEMENTED) {
        status_set(out, said->code, "it gives no attestation document, like an older release");
    } else {
        status_set(out, said->code, "it gives no attestation document, and says: %s",
                   text_escape(span_str(said->text), text, sizeof(text)));
    }
}

static void response_close(Novakms__V1__GetAttestationResponse **response) {
    if (*response != NULL) {
        novakms__v1__get_attestation_response__free_unpacked(*response, NULL);
    }
}

static RC ask_judge(const struct client_judge *judge, const struct rpc_screening *got,
                    struct status *why) {
    AUTO(response_close) Novakms__V1__GetAttestationResponse *response = NULL;
    struct client_evidence evidence = { .target = got->target, .wallet = got->wallet };
    if (got->request.len > 0) {
        evidence.nonce = (struct span){ got->request.ptr + NONCE_OFFSET, CLIENT_NONCE_BYTES };
    }
    /* The limit also bounds the memory for unknown fields. */
    if (got->status.code == STATUS_OK && got->response.len <= ATTESTATION_DOCUMENT_BYTES_MAX) {
        response = novakms__v1__get_attestation_response__unpack(NULL, got->response.len,
                                                                 got->response.ptr);
    }
    if (got->status.code != STATUS_OK) {
        explain_absence(&got->status, &evidence.absence);
    } else if (response == NULL || response->document.len == 0) {
        status_set(&evidence.absence, STATUS_INTERNAL,
                   "its response has no readable attestation document");
    } else {
        evidence.document = (struct span){ response->document.data, response->document.len };
    }
    return judge->judge_cb(judge->ctx, &evidence, why);
}

/* AGAIN: ask again without a nonce, which is an empty request. */
static RC take_document(struct client_screen *screen, const struct rpc_screening *got,
                        struct status *why) {
    if (screen->judge.judge_cb == NULL) {
        return OK;
    }
    if (got->status.code == STATUS_RESOURCE_EXHAUSTED && got->request.len > 0) {
        return ERR(AGAIN);
    }
    const struct rc rc = ask_judge(&screen->judge, got, why);
    if (rc.err == E_OK) {
        remember(screen, got->wallet, NULL);
        return OK;
    }
    status_complete(why, rc);
    why->code = err_class(rc.err) == ERR_RETRY || rc.err == E_NOMEM ? STATUS_UNAVAILABLE
                                                                    : STATUS_UNAUTHENTICATED;
    remember(screen, got->wallet, why);
    return ERR(DENIED);
}

/* Continues after the attestation's step has returned rc. */
static RC go_on(const struct client_screen *screen, struct rc rc, struct rpc_screen_request *next) {
    if (rc.err == E_OK) {
        return client_pin_ask(&screen->pin, next);
    }
    next->method = "novakms.v1.NodeService/GetAttestation";
    return rc;
}

/* Tells the hooks if rc admits the server, and returns rc. */
static RC announce(void *screen, struct rc rc) {
    struct novakms *client = (void *)((char *)screen - offsetof(struct novakms, screen));
    if (rc.err == E_OK && client->hooks != NULL) {
        client->hooks->connected(client);
    }
    return rc;
}

static RC begin(void *ctx, const struct wallet *wallet, struct rpc_screen_request *next,
                struct status *why) {
    return announce(ctx, go_on(ctx, ask_document(ctx, wallet, &next->packed, why), next));
}

static RC on_response(void *ctx, const struct rpc_screening *got, struct rpc_screen_request *next,
                      struct status *why) {
    struct client_screen *screen = ctx;
    return announce(ctx, got->method == client_pin_method
                             ? client_pin_judge(&screen->pin, got, why)
                             : go_on(screen, take_document(screen, got, why), next));
}

const struct rpc_screen client_screen_ops = { .begin = begin, .judge = on_response };

void client_set_judge(struct novakms *client, const struct client_judge *judge) {
    client->screen.judge = *judge;
    memset(client->screen.verdicts, 0, sizeof(client->screen.verdicts));
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        if (client->servers[i].channel != NULL) {
            rpc_channel_reconnect(client->servers[i].channel);
        }
    }
}

void client_set_pin(struct novakms *client, const struct client_pin *pin) {
    client->screen.pin = *pin;
}

void client_trust_anybody(struct novakms *client) {
    client->trust.accepts_any = true;
}

/* ---- Accepted measurements ---- */

static RC judge_by_list(void *ctx, const struct client_evidence *evidence, struct status *why) {
    const struct client_screen *screen = ctx;
    const struct attestation_policy policy = { .root = screen->root,
                                               .now_unix_ms = clock_unix_ms(),
                                               .wallet = evidence->wallet };
    struct attestation_report report = { 0 };
    if (evidence->absence.code != STATUS_OK) {
        *why = evidence->absence;
        return why->code == STATUS_UNAVAILABLE ? ERR(UNAVAILABLE) : ERR(DENIED);
    }
    const struct rc rc = attestation_verify(evidence->document, &policy, &report, why);
    if (rc.err != E_OK) {
        status_complete(why, rc);
        status_lead(why, "its attestation fails: ");
        return rc;
    }
    if (!client_measurements_have(&screen->accepted, report.measurement)) {
        char hex[HEX_TEXT_BYTES(ATTESTATION_MEASUREMENT_BYTES)];
        hex_encode((struct span){ report.measurement, ATTESTATION_MEASUREMENT_BYTES }, hex);
        return FAIL(why, DENIED, "its measurement 0x%s is not an accepted one", hex);
    }
    return OK;
}

enum novakms_code novakms_require_measurements(struct novakms *client, const char *measurements,
                                               const char *root, char error[NOVAKMS_TEXT_BYTES]) {
    struct client_measurements accepted = { 0 };
    uint8_t fingerprint[ATTESTATION_ROOT_BYTES] = { 0 };
    const char *problem = "";
    if (!client_measurements_read(measurements, &accepted)) {
        problem = "measurements must be " CLIENT_MEASUREMENTS_RULE;
    } else if (!client_root_read(root, fingerprint)) {
        problem = "root must be " CLIENT_ROOT_RULE;
    } else {
        const struct client_judge judge = { .judge_cb = judge_by_list, .ctx = &client->screen };
        client->screen.accepted = accepted;
        memcpy(client->screen.root, fingerprint, sizeof(fingerprint));
        client_set_judge(client, &judge);
    }
    if (error != NULL) {
        text_copy(problem, error, NOVAKMS_TEXT_BYTES);
    }
    return problem[0] == '\0' ? NOVAKMS_OK : NOVAKMS_INVALID_ARGUMENT;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Asks a node for the proof of its signer, and verifies it (pin.h). */
#include "libnovakms/connection/pin.h"

#include <inttypes.h>

#include "base/text.h"
#include "formats/public_key.h"
#include "novakms/v1/keys.pb-c.h"

/* Bounds the memory for unknown fields. */
#define RESPONSE_BYTES_MAX 1024u
#define SAID_BYTES 160
/* A node responds only when it has read a new caller's registration from the chain. */
#define PROOF_TIMEOUT_MS 8000u

const char client_pin_method[] = "novakms.v1.KeyService/ProveSigner";

RC client_pin_ask(const struct client_pin *pin, struct rpc_screen_request *next) {
    if (wallet_is_zero(&pin->signer)) {
        return OK;
    }
    Novakms__V1__ProveSignerRequest request = NOVAKMS__V1__PROVE_SIGNER_REQUEST__INIT;
    request.generation = pin->generation;
    request.app_id = pin->app_id;
    ASSERT(protobuf_c_message_get_packed_size(&request.base) <= next->packed.bytes);
    next->packed.len = protobuf_c_message_pack(&request.base, next->packed.ptr);
    next->method = client_pin_method;
    next->timeout_ms = PROOF_TIMEOUT_MS;
    return ERR(AGAIN);
}

static RC recover_signer(const struct rpc_screening *got, struct wallet *out) {
    ENSURE(got->response.len <= RESPONSE_BYTES_MAX, TOO_BIG);
    Novakms__V1__ProveSignerResponse *response =
        novakms__v1__prove_signer_response__unpack(NULL, got->response.len, got->response.ptr);
    ENSURE(response != NULL, MALFORMED);
    struct eth_signature signature = { 0 };
    if (response->signature.len == sizeof(signature.bytes)) {
        memcpy(signature.bytes, response->signature.data, sizeof(signature.bytes));
    }
    novakms__v1__prove_signer_response__free_unpacked(response, NULL);
    uint8_t digest[PUBLIC_KEY_DIGEST_BYTES];
    public_key_proof_digest(tls_server_key(got->tls), digest);
    return eth_recover_hash(digest, &signature, out);
}

static RC explain_refusal(const struct status *said, struct status *why) {
    char text[SAID_BYTES];
    if (said->code == STATUS_UNIMPLEMENTED) {
        return FAIL(why, BAD_AUTH,
                    "it is too old to prove the application file's signer; the cluster needs "
                    "release 0.4.0 or later");
    }
    /* A server that has proved nothing must not make the application think that a key is missing. */
    status_set(why, said->code == STATUS_PERMISSION_DENIED ? said->code : STATUS_UNAVAILABLE,
               "it %s the application file's signer, and says: %s",
               said->code == STATUS_UNAVAILABLE ? "cannot yet prove" : "has not proved",
               text_escape(span_str(said->text), text, sizeof(text)));
    if (said->reason == REASON_CERTIFICATE_REQUIRED) {
        status_set(why, STATUS_UNAVAILABLE,
                   "it is too old to prove the application file's signer to an owner; the cluster "
                   "needs release 0.5.0 or later");
    }
    why->reason = said->reason;
    return ERR(DENIED);
}

RC client_pin_judge(const struct client_pin *pin, const struct rpc_screening *got,
                    struct status *why) {
    struct wallet signer = { 0 };
    if (got->status.code != STATUS_OK) {
        return explain_refusal(&got->status, why);
    }
    if (recover_signer(got, &signer).err != E_OK || !wallet_equal(&signer, &pin->signer)) {
        return FAIL(why, BAD_AUTH,
                    "it has another master secret: its signer of generation %" PRIu32
                    " is not the application file's",
                    pin->generation);
    }
    return OK;
}

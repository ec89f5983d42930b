/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn/odyn.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "odyn/odyn_http.h"
#include "odyn/odyn_known.h"
#include "odyn/request.h"
#include "odyn/response.h"

#define PATH_ADDRESS "/v1/eth/address"
#define PATH_SIGN "/v1/eth/sign"
#define PATH_SIGN_TX "/v1/eth/sign-tx"
#define PATH_RANDOM "/v1/random"
#define PATH_KEY "/v1/encryption/public_key"
#define PATH_ENCRYPT "/v1/encryption/encrypt"
#define PATH_DECRYPT "/v1/encryption/decrypt"

/* The longest request: a text of which every byte is escaped. */
#define REQUEST_BYTES_MAX 32768

struct odyn {
    struct odyn_http *http;
    struct secret request; /* May hold a plaintext. */
    struct odyn_known known;
    struct status signer_why;
};

static struct odyn_cfg with_defaults(const struct odyn_cfg *cfg) {
    struct odyn_cfg full = *cfg;
    full.base_url = full.base_url == NULL ? ODYN_DEFAULT_URL : full.base_url;
    full.connect_timeout_ms = full.connect_timeout_ms == 0 ? 1000 : full.connect_timeout_ms;
    full.attempt_timeout_ms = full.attempt_timeout_ms == 0 ? 5000 : full.attempt_timeout_ms;
    full.attempt_count_max = full.attempt_count_max == 0 ? 3 : full.attempt_count_max;
    full.backoff_ms = full.backoff_ms == 0 ? 100 : full.backoff_ms;
    return full;
}

RC odyn_init(struct odyn **out, const struct odyn_cfg *cfg, struct status *why) {
    *out = NULL;
    status_set(why, STATUS_RESOURCE_EXHAUSTED,
               "There is no memory, or none that can be locked, for talking to Odyn.");
    const struct odyn_cfg full = with_defaults(cfg);
    if (full.attempt_count_max > ODYN_ATTEMPT_COUNT_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT, "Odyn is asked at most %d times for one thing.",
                   ODYN_ATTEMPT_COUNT_MAX);
        return ERR(BAD_CONFIG);
    }
    AUTO(odyn_close) struct odyn *odyn = calloc(1, sizeof(*odyn));
    ENSURE(odyn != NULL, NOMEM);
    TRY(odyn_http_init(&odyn->http, &full, why));
    TRY(secret_init(&odyn->request, REQUEST_BYTES_MAX));
    *why = (struct status){ .code = STATUS_OK };
    *out = odyn;
    odyn = NULL;
    return OK;
}

void odyn_close(struct odyn **odyn) {
    if (*odyn == NULL) {
        return;
    }
    odyn_http_close(&(*odyn)->http);
    secret_close(&(*odyn)->request);
    free(*odyn);
    *odyn = NULL;
}

void odyn_cancel(struct odyn *odyn) {
    odyn_http_cancel(odyn->http);
}

/* ---- Requests ---- */

static struct writer start_request(struct odyn *odyn) {
    return (struct writer){ odyn->request.ptr, 0, odyn->request.len };
}

/* Wipes the request, whatever came of it, and the answer on error. */
static RC call(struct odyn *odyn, const struct odyn_call *request, struct odyn_answer *answer,
               struct status *why) {
    answer->path = request->path;
    struct rc rc = odyn_http_call(odyn->http, request, &answer->text, why);
    secret_wipe(odyn->request.ptr, request->body.len);
    if (rc.err != E_OK) {
        odyn_http_forget(odyn->http); /* Half a plaintext is one too. */
    }
    return rc;
}

/* Wipes the answer too, once it has been read. */
static RC done(struct odyn *odyn, struct rc rc) {
    odyn_http_forget(odyn->http);
    return rc;
}

static RC get(struct odyn *odyn, const char *path, struct odyn_answer *answer, struct status *why) {
    return call(odyn, &(struct odyn_call){ .path = path, .repeatable = true }, answer, why);
}

/* ---- The calls ---- */

RC odyn_address(struct odyn *odyn, struct wallet *out, struct status *why) {
    struct odyn_answer answer = { 0 };
    TRY(get(odyn, PATH_ADDRESS, &answer, why));
    TRY(done(odyn, odyn_answer_address(&answer, out, why)));
    return odyn_known_wallet(&odyn->known, out, why);
}

static RC refuse_argument(struct status *why, const char *sentence) {
    status_set(why, STATUS_INVALID_ARGUMENT, "%s", sentence);
    return ERR(INVALID);
}

RC odyn_sign(struct odyn *odyn, struct span text, struct eth_signature *out, struct status *why) {
    if (text.len == 0 || text.len > ODYN_TEXT_BYTES_MAX || !span_is_utf8(text)) {
        return refuse_argument(why, "A text to sign must be 1 to 4096 bytes of UTF-8.");
    }
    struct writer w = start_request(odyn);
    TRY(odyn_request_sign(&w, text));
    const struct odyn_call request = { PATH_SIGN, writer_span(&w), .repeatable = true };
    struct odyn_answer answer = { 0 };
    TRY(call(odyn, &request, &answer, why));
    struct odyn_signature made;
    TRY(done(odyn, odyn_answer_sign(&answer, &made, why)));
    TRY(odyn_known_signature(&odyn->known, text, &made, why));
    *out = made.signature;
    return OK;
}

static RC refuse_tx(struct status *why, const char *what) {
    status_set(why, STATUS_INTERNAL,
               "Odyn's answer to " PATH_SIGN_TX " is not the transaction it was asked to sign: %s.",
               what);
    return ERR(BAD_AUTH);
}

static RC check_tx(const struct eip1559_tx *tx, const struct odyn_raw_tx *raw,
                   const struct wallet *wallet, struct status *why) {
    struct eip1559_signed parsed;
    struct rc rc = eip1559_parse((struct span){ raw->bytes, raw->len }, &parsed);
    if (rc.err != E_OK) {
        return refuse_tx(why, "it is not a signed transaction of type 2 without access list");
    }
    enum eip1559_field field = eip1559_compare(tx, &parsed.tx);
    if (field != EIP1559_FIELD_NONE) {
        char text[64];
        (void)snprintf(text, sizeof(text), "%s differs", eip1559_field_name(field));
        return refuse_tx(why, text);
    }
    if (!wallet_equal(&parsed.sender, wallet)) {
        return refuse_tx(why, "another wallet signed it");
    }
    if (!span_equal((struct span){ parsed.hash, sizeof(parsed.hash) },
                    (struct span){ raw->hash, sizeof(raw->hash) })) {
        return refuse_tx(why, "its hash is another");
    }
    return OK;
}

RC odyn_sign_tx(struct odyn *odyn, const struct eip1559_tx *tx, struct odyn_raw_tx *out,
                struct status *why) {
    out->len = 0;
    if (tx->data.len > ODYN_DATA_BYTES_MAX) {
        return refuse_argument(why, "A transaction's data must be at most 4096 bytes.");
    }
    struct writer w = start_request(odyn);
    TRY(odyn_request_sign_tx(&w, tx));
    const struct odyn_call request = { PATH_SIGN_TX, writer_span(&w), .repeatable = true };
    struct odyn_answer answer = { 0 };
    TRY(call(odyn, &request, &answer, why));
    struct wallet wallet;
    struct odyn_raw_tx raw;
    TRY(done(odyn, odyn_answer_sign_tx(&answer, &raw, &wallet, why)));
    TRY(odyn_known_wallet(&odyn->known, &wallet, why));
    TRY(check_tx(tx, &raw, &wallet, why));
    *out = raw;
    return OK;
}

static RC take_random(const struct odyn_answer *answer, struct secret *out, struct status *why) {
    struct span text = SPAN_EMPTY;
    TRY(odyn_answer_secret(answer, "random_bytes", &text, why));
    uint8_t any = 0;
    struct rc rc = hex_decode(text, out->ptr, out->len);
    for (size_t i = 0; i < out->len; i++) {
        any |= out->ptr[i];
    }
    if (rc.err != E_OK || any == 0) {
        status_set(why, STATUS_INTERNAL,
                   "In Odyn's answer to %s the field random_bytes is not 32 random bytes in hex.",
                   answer->path);
        return ERR(MALFORMED);
    }
    return OK;
}

static RC give_secret(struct secret *out, size_t len, struct status *why) {
    struct rc rc = secret_init(out, len);
    if (rc.err != E_OK) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED, "There is no lockable memory for a secret.");
    }
    return rc;
}

RC odyn_random(struct odyn *odyn, struct secret *out, struct status *why) {
    *out = (struct secret){ 0 };
    struct odyn_answer answer = { 0 };
    TRY(get(odyn, PATH_RANDOM, &answer, why));
    struct rc rc = give_secret(out, ODYN_RANDOM_BYTES, why);
    if (rc.err == E_OK) {
        rc = take_random(&answer, out, why);
    }
    if (rc.err != E_OK) {
        secret_close(out);
    }
    return done(odyn, rc);
}

RC odyn_encryption_key(struct odyn *odyn, struct envelope_public *out, struct status *why) {
    struct odyn_answer answer = { 0 };
    TRY(get(odyn, PATH_KEY, &answer, why));
    TRY(done(odyn, odyn_answer_encryption_key(&answer, out, why)));
    return odyn_known_key(&odyn->known, out, why);
}

RC odyn_encrypt(struct odyn *odyn, struct span plain, const struct envelope_public *receiver,
                struct odyn_encrypted *out, struct status *why) {
    out->len = 0;
    if (plain.len == 0 || plain.len > ODYN_PLAIN_BYTES_MAX || !span_is_utf8(plain)) {
        return refuse_argument(why, "A text to encrypt must be 1 to 4096 bytes of UTF-8.");
    }
    struct writer w = start_request(odyn);
    uint8_t der[ENVELOPE_DER_BYTES];
    envelope_public_write(receiver, der);
    TRY(odyn_request_encrypt(&w, plain, (struct span){ der, sizeof(der) }));
    const struct odyn_call request = { PATH_ENCRYPT, writer_span(&w), .repeatable = true };
    struct odyn_answer answer = { 0 };
    TRY(call(odyn, &request, &answer, why));
    struct envelope_public sender;
    struct odyn_encrypted sealed;
    TRY(done(odyn, odyn_answer_encrypt(&answer, &sealed, &sender, why)));
    TRY(odyn_known_key(&odyn->known, &sender, why));
    if (sealed.len != plain.len + ENVELOPE_TAG_BYTES) {
        status_set(why, STATUS_INTERNAL,
                   "In Odyn's answer to " PATH_ENCRYPT " the field encrypted_data has %zu bytes "
                   "instead of %zu.",
                   sealed.len, plain.len + ENVELOPE_TAG_BYTES);
        return ERR(MALFORMED);
    }
    *out = sealed;
    return OK;
}

static RC take_plaintext(const struct odyn_answer *answer, struct secret *out, struct status *why) {
    struct span text = SPAN_EMPTY;
    TRY(odyn_answer_secret(answer, "plaintext", &text, why));
    if (text.len == 0 || text.len > ODYN_PLAIN_BYTES_MAX) {
        status_set(why, STATUS_INTERNAL,
                   "In Odyn's answer to %s the field plaintext has %zu bytes, not 1 to %d.",
                   answer->path, text.len, ODYN_PLAIN_BYTES_MAX);
        return ERR(MALFORMED);
    }
    TRY(give_secret(out, text.len, why));
    return span_copy(text, out->ptr, out->len);
}

RC odyn_decrypt(struct odyn *odyn, const struct odyn_encrypted *sealed,
                const struct envelope_public *sender, struct secret *out, struct status *why) {
    *out = (struct secret){ 0 };
    if (sealed->len <= ENVELOPE_TAG_BYTES || sealed->len > sizeof(sealed->bytes)) {
        return refuse_argument(why, "Encrypted data must be 17 to 4112 bytes.");
    }
    struct writer w = start_request(odyn);
    char hex[HEX_TEXT_BYTES(ODYN_CIPHERTEXT_BYTES_MAX)];
    hex_encode((struct span){ sealed->bytes, sealed->len }, hex);
    uint8_t der[ENVELOPE_DER_BYTES];
    envelope_public_write(sender, der);
    TRY(odyn_request_decrypt(&w, sealed->nonce, span_str(hex), (struct span){ der, sizeof(der) }));
    const struct odyn_call request = { PATH_DECRYPT, writer_span(&w), .repeatable = false };
    struct odyn_answer answer = { 0 };
    TRY(call(odyn, &request, &answer, why));
    return done(odyn, take_plaintext(&answer, out, why));
}

/* ---- The signer ---- */

static RC sign_text(void *ctx, struct span text, struct eth_signature *out) {
    struct odyn *odyn = ctx;
    return odyn_sign(odyn, text, out, &odyn->signer_why);
}

RC odyn_signer(struct odyn *odyn, struct identity_signer *out, struct status *why) {
    if (!odyn->known.has_wallet) {
        struct wallet wallet;
        TRY(odyn_address(odyn, &wallet, why));
    }
    *out = (struct identity_signer){ odyn->known.wallet, sign_text, odyn };
    return OK;
}

const struct status *odyn_signer_why(const struct odyn *odyn) {
    return &odyn->signer_why;
}

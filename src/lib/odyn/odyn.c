/* SPDX-License-Identifier: Apache-2.0 */
/* The blocking client: drives one connection (conn.h) with poll(), and adds timeouts, retries and
 * cancellation. See odyn.h. */
#include "odyn/odyn.h"

#include <errno.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hex.h"
#include "crypto/random.h"
#include "odyn/conn.h"

#define BACKOFF_MS_MAX 2000
#define POLL_MS_MAX 60000
/* Holds the longest plaintext with every byte escaped. */
#define RESPONSE_BYTES_MAX 32768

struct odyn {
    struct odyn_cfg cfg;
    struct odyn_endpoint endpoint;
    struct odyn_identity identity;
    struct odyn_conn conn;
    atomic_bool is_cancelled;
    int wake_fd; /* An eventfd that interrupts poll() after a cancel. */
    struct status signer_why;
};

/* ---- Lifecycle ---- */

static struct odyn_cfg with_defaults(const struct odyn_cfg *cfg) {
    return (struct odyn_cfg){
        .connect_timeout_ms = cfg->connect_timeout_ms == 0 ? 1000 : cfg->connect_timeout_ms,
        .attempt_timeout_ms = cfg->attempt_timeout_ms == 0 ? 5000 : cfg->attempt_timeout_ms,
        .attempt_count_max = cfg->attempt_count_max == 0 ? 3 : cfg->attempt_count_max,
        .backoff_ms = cfg->backoff_ms == 0 ? 100 : cfg->backoff_ms,
    };
}

RC odyn_init(struct odyn **out, const struct odyn_cfg *cfg, struct status *why) {
    *out = NULL;
    if (cfg->attempt_count_max > ODYN_ATTEMPT_COUNT_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT, "A call to Odyn can have at most %d attempts.",
                   ODYN_ATTEMPT_COUNT_MAX);
        return ERR(BAD_CONFIG);
    }
    status_set(
        why, STATUS_RESOURCE_EXHAUSTED,
        "Cannot create the Odyn client: out of memory, lockable memory or file descriptors.");
    AUTO(odyn_close) struct odyn *odyn = calloc(1, sizeof(*odyn));
    ENSURE(odyn != NULL, NOMEM);
    odyn->cfg = with_defaults(cfg);
    odyn->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    const struct odyn_conn_cfg conn_cfg = { .endpoint = &odyn->endpoint,
                                            .identity = &odyn->identity,
                                            .response_bytes_max = RESPONSE_BYTES_MAX };
    TRY(odyn_conn_init(&odyn->conn, &conn_cfg));
    TRY(odyn_endpoint_parse(cfg->base_url, &odyn->endpoint, why));
    ENSURE(odyn->wake_fd >= 0, NOMEM);
    *why = (struct status){ .code = STATUS_OK };
    *out = odyn;
    odyn = NULL;
    return OK;
}

void odyn_close(struct odyn **odyn) {
    if (*odyn == NULL) {
        return;
    }
    odyn_conn_close(&(*odyn)->conn);
    if ((*odyn)->wake_fd >= 0) {
        (void)close((*odyn)->wake_fd);
    }
    free(*odyn);
    *odyn = NULL;
}

void odyn_cancel(struct odyn *odyn) {
    atomic_store(&odyn->is_cancelled, true);
    (void)eventfd_write(odyn->wake_fd, 1);
}

/* ---- One call ---- */

/* Waits until the socket, if there is one, is ready. TIMEOUT, CLOSED. */
static RC wait_until(struct odyn *odyn, uint64_t deadline_at_ms) {
    const short events = odyn_conn_wants_write(&odyn->conn) ? POLLIN | POLLOUT : POLLIN;
    struct pollfd fds[] = { { odyn->conn.fd, events, 0 }, { odyn->wake_fd, POLLIN, 0 } };
    while (fds[0].revents == 0) {
        const uint64_t now_ms = clock_mono_ms();
        ENSURE(now_ms < deadline_at_ms, TIMEOUT);
        const uint64_t left_ms = deadline_at_ms - now_ms;
        const int ready = poll(fds, 2, left_ms < POLL_MS_MAX ? (int)left_ms : POLL_MS_MAX);
        ENSURE(ready >= 0 || errno == EINTR, NOMEM);
        ENSURE(!atomic_load(&odyn->is_cancelled), CLOSED);
    }
    return OK;
}

static RC attempt(struct odyn *odyn, const struct odyn_request *request) {
    struct odyn_conn *conn = &odyn->conn;
    const struct odyn_cfg *cfg = &odyn->cfg;
    const uint64_t started_at_ms = clock_mono_ms();
    ENSURE(!atomic_load(&odyn->is_cancelled), CLOSED);
    TRY(odyn_conn_start(conn, request));
    do {
        const bool is_shorter = cfg->connect_timeout_ms < cfg->attempt_timeout_ms;
        const uint32_t limit_ms = conn->is_connecting && !conn->was_resent && is_shorter
                                      ? cfg->connect_timeout_ms
                                      : cfg->attempt_timeout_ms;
        const struct rc rc = wait_until(odyn, started_at_ms + limit_ms);
        if (rc.err == E_TIMEOUT) {
            status_set(&conn->why, STATUS_DEADLINE_EXCEEDED,
                       "Odyn at http://%s did not %s %s within %u ms.", odyn->endpoint.host,
                       conn->is_connecting ? "accept a connection for" : "respond to",
                       odyn_request_path(request->kind), limit_ms);
        }
        TRY(rc);
    } while (!odyn_conn_step(conn));
    return conn->done.rc;
}

/* Exponential backoff with jitter. */
static RC back_off(struct odyn *odyn, uint32_t attempt_idx) {
    uint64_t most_ms = (uint64_t)odyn->cfg.backoff_ms << (attempt_idx - 1);
    most_ms = most_ms < BACKOFF_MS_MAX ? most_ms : BACKOFF_MS_MAX;
    uint16_t random = 0;
    TRY(random_bytes((uint8_t *)&random, sizeof(random)));
    struct rc rc = wait_until(odyn, clock_mono_ms() + most_ms / 2 + random % (most_ms / 2 + 1));
    return rc.err == E_TIMEOUT ? OK : rc;
}

/* On success odyn->conn.done holds the result, and the caller must call odyn_conn_forget. Every attempt
 * has its own connection: calls are rare, and a reused connection could fail a decryption that cannot
 * be retried. */
static RC call(struct odyn *odyn, const struct odyn_request *request, struct status *why) {
    struct odyn_conn *conn = &odyn->conn;
    struct rc rc = OK;
    bool may_retry = true;
    for (uint32_t i = 0; i < odyn->cfg.attempt_count_max && may_retry; i++) {
        rc = i > 0 ? back_off(odyn, i) : OK;
        rc = rc.err == E_OK ? attempt(odyn, request) : rc;
        odyn_conn_disconnect(conn);
        if (rc.err == E_OK) {
            *why = (struct status){ .code = STATUS_OK };
            return OK;
        }
        odyn_conn_forget(conn);
        may_retry = err_class(rc.err) == ERR_RETRY && rc.err != E_CLOSED &&
                    (odyn_request_is_repeatable(request) || !conn->was_sent);
    }
    *why = conn->why;
    if (rc.err == E_CLOSED || rc.err == E_NOMEM) {
        odyn_request_explain(request->kind, rc.err, why);
    }
    return rc;
}

/* Makes a call whose result is a secret. */
static RC call_for_secret(struct odyn *odyn, const struct odyn_request *request, struct secret *out,
                          struct status *why) {
    TRY(call(odyn, request, why));
    const struct odyn_plain plain = odyn->conn.done.plain;
    const struct rc rc = secret_init(out, plain.len);
    if (rc.err == E_OK) {
        memcpy(out->ptr, plain.ptr, plain.len);
    } else {
        odyn_request_explain(request->kind, rc.err, why);
    }
    odyn_conn_forget(&odyn->conn);
    return rc;
}

/* ---- The calls ---- */

RC odyn_address(struct odyn *odyn, struct wallet *out, struct status *why) {
    TRY(call(odyn, &(struct odyn_request){ .kind = ODYN_ADDRESS }, why));
    *out = odyn->conn.done.wallet;
    odyn_conn_forget(&odyn->conn);
    return OK;
}

RC odyn_encryption_key(struct odyn *odyn, struct envelope_public *out, struct status *why) {
    TRY(call(odyn, &(struct odyn_request){ .kind = ODYN_KEY }, why));
    *out = odyn->conn.done.key;
    odyn_conn_forget(&odyn->conn);
    return OK;
}

RC odyn_random(struct odyn *odyn, struct secret *out, struct status *why) {
    *out = (struct secret){ 0 };
    return call_for_secret(odyn, &(struct odyn_request){ .kind = ODYN_RANDOM }, out, why);
}

static RC refuse_argument(struct status *why, const char *message) {
    status_set(why, STATUS_INVALID_ARGUMENT, "%s", message);
    return ERR(INVALID);
}

RC odyn_sign(struct odyn *odyn, struct span text, struct eth_signature *out, struct status *why) {
    if (text.len == 0 || text.len > ODYN_TEXT_BYTES_MAX || !span_is_utf8(text)) {
        return refuse_argument(why, "A text to sign must be 1 to 4096 bytes of UTF-8.");
    }
    TRY(call(odyn, &(struct odyn_request){ .kind = ODYN_SIGN, .text = text }, why));
    *out = odyn->conn.done.signature;
    odyn_conn_forget(&odyn->conn);
    return OK;
}

RC odyn_sign_tx(struct odyn *odyn, const struct eip1559_tx *tx, struct odyn_raw_tx *out,
                struct status *why) {
    const struct odyn_done *done = &odyn->conn.done;
    out->len = 0;
    if (tx->data.len > ODYN_DATA_BYTES_MAX) {
        return refuse_argument(why, "A transaction's data must be at most 4096 bytes.");
    }
    TRY(call(odyn, &(struct odyn_request){ .kind = ODYN_SIGN_TX, .tx = tx }, why));
    ASSERT(done->plain.len <= sizeof(out->bytes));
    memcpy(out->bytes, done->plain.ptr, done->plain.len);
    memcpy(out->hash, done->tx_hash, sizeof(out->hash));
    out->len = done->plain.len;
    odyn_conn_forget(&odyn->conn);
    return OK;
}

RC odyn_attest(struct odyn *odyn, struct span nonce, struct writer *out, struct status *why) {
    if (nonce.len > ODYN_NONCE_BYTES_MAX) {
        return refuse_argument(why, "A nonce must be at most 512 bytes.");
    }
    TRY(call(odyn, &(struct odyn_request){ .kind = ODYN_ATTEST, .nonce = nonce }, why));
    const struct span document = { odyn->conn.done.plain.ptr, odyn->conn.done.plain.len };
    const bool is_usable = document.len > 0 && write_span(out, document).err == E_OK;
    odyn_conn_forget(&odyn->conn);
    if (!is_usable) {
        return FAIL(why, MALFORMED,
                    "Odyn's attestation document has an impossible size: %zu bytes.", document.len);
    }
    return OK;
}

RC odyn_encrypt(struct odyn *odyn, struct span plain, const struct envelope_public *receiver,
                struct odyn_encrypted *out, struct status *why) {
    const struct odyn_ciphertext *ciphertext = &odyn->conn.done.ciphertext;
    out->len = 0;
    if (plain.len == 0 || plain.len > ODYN_PLAIN_BYTES_MAX || !span_is_utf8(plain)) {
        return refuse_argument(why, "A text to encrypt must be 1 to 4096 bytes of UTF-8.");
    }
    uint8_t der[ENVELOPE_DER_BYTES];
    envelope_public_write(receiver, der);
    const struct odyn_request request = { .kind = ODYN_ENCRYPT,
                                          .text = plain,
                                          .der = { der, sizeof(der) } };
    TRY(call(odyn, &request, why));
    memcpy(out->nonce, ciphertext->nonce, sizeof(out->nonce));
    out->len = plain.len + ENVELOPE_TAG_BYTES;
    const struct rc rc = hex_decode(ciphertext->hex, out->bytes, out->len);
    odyn_conn_forget(&odyn->conn);
    return rc;
}

RC odyn_decrypt(struct odyn *odyn, const struct odyn_encrypted *encrypted,
                const struct envelope_public *sender, struct secret *out, struct status *why) {
    *out = (struct secret){ 0 };
    if (encrypted->len <= ENVELOPE_TAG_BYTES || encrypted->len > sizeof(encrypted->bytes)) {
        return refuse_argument(why, "Encrypted data must be 17 to 4112 bytes.");
    }
    char hex[HEX_TEXT_BYTES(ODYN_CIPHERTEXT_BYTES_MAX)];
    hex_encode((struct span){ encrypted->bytes, encrypted->len }, hex);
    uint8_t der[ENVELOPE_DER_BYTES];
    envelope_public_write(sender, der);
    struct odyn_request request = { .kind = ODYN_DECRYPT,
                                    .ciphertext.hex = span_str(hex),
                                    .der = { der, sizeof(der) } };
    memcpy(request.ciphertext.nonce, encrypted->nonce, sizeof(encrypted->nonce));
    return call_for_secret(odyn, &request, out, why);
}

/* ---- The signer ---- */

static RC sign_text(void *ctx, struct span text, struct eth_signature *out) {
    struct odyn *odyn = ctx;
    return odyn_sign(odyn, text, out, &odyn->signer_why);
}

RC odyn_signer(struct odyn *odyn, struct identity_signer *out, struct status *why) {
    if (!odyn->identity.has_wallet) {
        struct wallet wallet;
        TRY(odyn_address(odyn, &wallet, why));
    }
    *out = (struct identity_signer){ odyn->identity.wallet, sign_text, odyn };
    return OK;
}

const struct status *odyn_signer_why(const struct odyn *odyn) {
    return &odyn->signer_why;
}

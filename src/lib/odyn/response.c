/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and verifies the body of each kind of response from Odyn. See response.h. */
#include "odyn/response.h"

#include <stdio.h>

#include "base/hex.h"
#include "base/secret_json.h"

#define V_BASE 27
#define SNIPPET_BYTES_MAX 80
#define MEMBER_COUNT_MAX 3
#define DOCUMENT_BYTES_MAX 32768

/* A response whose JSON has been parsed. */
struct parsed {
    const struct odyn_request *request;
    struct odyn_identity *identity;
    const char *path;
    struct secret_json_member members[MEMBER_COUNT_MAX];
    struct status *why;
};

/* The members that are read from each kind of response. The functions below refer to them by index.
 * The member "signature" of a signed transaction is ignored: the raw transaction contains it. */
static const char *const member_names[][MEMBER_COUNT_MAX] = {
    [ODYN_ADDRESS] = { "address" },
    [ODYN_KEY] = { "public_key_der" },
    [ODYN_RANDOM] = { "random_bytes" },
    [ODYN_DECRYPT] = { "plaintext" },
    [ODYN_ENCRYPT] = { "enclave_public_key", "nonce", "encrypted_data" },
    [ODYN_SIGN] = { "address", "signature" },
    [ODYN_SIGN_TX] = { "address", "transaction_hash", "raw_transaction" },
    [ODYN_ATTEST] = { NULL },
};

/* ---- Members ---- */

static RC refuse(const struct parsed *p, size_t idx, const char *what) {
    status_set(p->why, STATUS_INTERNAL, "In Odyn's response to %s the field %s %s.", p->path,
               p->members[idx].name, what);
    return ERR(MALFORMED);
}

static RC check_len(const struct parsed *p, size_t idx, size_t len, size_t wanted_len) {
    if (len == wanted_len) {
        return OK;
    }
    char text[80];
    (void)snprintf(text, sizeof(text), "has %zu bytes instead of %zu", len, wanted_len);
    return refuse(p, idx, text);
}

/* Unescapes a string in place. Call it once per member. */
static RC read_text(const struct parsed *p, size_t idx, struct odyn_plain *out) {
    const struct secret_json_member *member = &p->members[idx];
    if (member->kind != SECRET_JSON_STRING) {
        return refuse(p, idx,
                      member->kind == SECRET_JSON_ABSENT ? "is missing" : "is not a string");
    }
    uint8_t *text = (uint8_t *)(uintptr_t)member->text.ptr; /* The body is writable. */
    *out = (struct odyn_plain){ text, secret_json_text(member, text) };
    return OK;
}

/* Decodes hex of at most len_max bytes in place. */
static RC read_hex(const struct parsed *p, size_t idx, size_t len_max, struct odyn_plain *out) {
    TRY(read_text(p, idx, out));
    const struct span text = { out->ptr, out->len };
    out->len = (text.len - (span_has_prefix(text, SPAN_LIT("0x")) ? 2 : 0)) / 2;
    if (out->len > len_max) {
        return refuse(p, idx, "is too long");
    }
    return hex_decode(text, out->ptr, out->len).err == E_OK ? OK : refuse(p, idx, "is not hex");
}

/* Copies hex of exactly len bytes. */
static RC read_bytes(const struct parsed *p, size_t idx, uint8_t *out, size_t len) {
    struct odyn_plain bytes = { 0 };
    TRY(read_hex(p, idx, len, &bytes));
    if (bytes.len < len) {
        return refuse(p, idx, "is too short");
    }
    return span_copy((struct span){ bytes.ptr, bytes.len }, out, len);
}

static RC read_wallet(const struct parsed *p, struct wallet *out) {
    struct odyn_plain text = { 0 };
    TRY(read_text(p, 0, &text));
    if (wallet_parse((struct span){ text.ptr, text.len }, out).err != E_OK || wallet_is_zero(out)) {
        return refuse(p, 0, "is not a wallet");
    }
    return OK;
}

/* Skips the costly curve check for the key that is already pinned. */
static RC read_key(const struct parsed *p, struct envelope_public *out) {
    uint8_t bytes[ENVELOPE_DER_BYTES];
    uint8_t pinned[ENVELOPE_DER_BYTES];
    const struct span der = { bytes, sizeof(bytes) };
    TRY(read_bytes(p, 0, bytes, sizeof(bytes)));
    if (p->identity->has_key) {
        envelope_public_write(&p->identity->key, pinned);
        if (span_equal(der, (struct span){ pinned, sizeof(pinned) })) {
            *out = p->identity->key;
            return OK;
        }
    }
    const bool is_key = envelope_public_parse(der, out).err == E_OK;
    return is_key ? OK : refuse(p, 0, "is not a P-384 public key");
}

/* ---- Odyn's identity ---- */

static RC pin_wallet(const struct parsed *p, const struct wallet *wallet) {
    struct odyn_identity *identity = p->identity;
    if (identity->has_wallet && !wallet_equal(&identity->wallet, wallet)) {
        char before[WALLET_TEXT_BYTES];
        char after[WALLET_TEXT_BYTES];
        status_set(p->why, STATUS_FAILED_PRECONDITION,
                   "Odyn's wallet changed from %s to %s: the registration and the signatures of "
                   "the first wallet no longer apply. Restart this process.",
                   wallet_format(&identity->wallet, before), wallet_format(wallet, after));
        return ERR(BAD_AUTH);
    }
    identity->wallet = *wallet;
    identity->has_wallet = true;
    return OK;
}

static RC pin_key(const struct parsed *p, const struct envelope_public *key) {
    struct odyn_identity *identity = p->identity;
    if (identity->has_key && !envelope_public_equal(&identity->key, key)) {
        status_set(p->why, STATUS_FAILED_PRECONDITION,
                   "Odyn's encryption key changed: data encrypted to the registered key can no "
                   "longer be decrypted. Restart this process.");
        return ERR(BAD_AUTH);
    }
    identity->key = *key;
    identity->has_key = true;
    return OK;
}

/* ---- Kinds of responses ---- */

static RC read_random(const struct parsed *p, struct odyn_plain *out) {
    TRY(read_text(p, 0, out));
    const struct span text = { out->ptr, out->len };
    uint8_t any = 0;
    out->len = hex_decode(text, out->ptr, ODYN_RANDOM_BYTES).err == E_OK ? ODYN_RANDOM_BYTES : 0;
    for (size_t i = 0; i < out->len; i++) {
        any |= out->ptr[i];
    }
    return any != 0 ? OK : refuse(p, 0, "is not 32 random bytes in hex");
}

static RC read_ciphertext(const struct parsed *p, struct odyn_ciphertext *out) {
    struct envelope_public sender;
    struct odyn_plain text = { 0 };
    TRY(read_key(p, &sender));
    TRY(read_bytes(p, 1, out->nonce, sizeof(out->nonce)));
    TRY(read_text(p, 2, &text));
    out->hex = (struct span){ text.ptr, text.len };
    if (!hex_check_prefixed(&out->hex)) {
        return refuse(p, 2, "is not hex");
    }
    TRY(pin_key(p, &sender));
    return check_len(p, 2, out->hex.len / 2, p->request->text.len + ENVELOPE_TAG_BYTES);
}

static RC read_signature(const struct parsed *p, struct eth_signature *out) {
    struct wallet wallet;
    TRY(read_wallet(p, &wallet));
    TRY(read_bytes(p, 1, out->bytes, ETH_SIGNATURE_BYTES));
    uint8_t *v = &out->bytes[ETH_SIGNATURE_BYTES - 1];
    *v = (uint8_t)(*v <= 1 ? *v + V_BASE : *v);
    if (*v != V_BASE && *v != V_BASE + 1) {
        return refuse(p, 1, "has a v other than 0, 1, 27 and 28");
    }
    struct odyn_identity *identity = p->identity;
    const bool is_verified = identity->signature_count % (identity->unverified_count_max + 1) == 0;
    identity->signature_count++;
    TRY(pin_wallet(p, &wallet));
    struct wallet signer;
    if (!is_verified || (eth_recover_message(p->request->text, out, &signer).err == E_OK &&
                         wallet_equal(&signer, &wallet))) {
        return OK;
    }
    char text[WALLET_TEXT_BYTES];
    status_set(p->why, STATUS_INTERNAL,
               "Odyn's response to %s holds a signature that its wallet %s did not make.", p->path,
               wallet_format(&wallet, text));
    return ERR(BAD_AUTH);
}

static RC refuse_tx(const struct parsed *p, const char *subject, const char *what) {
    status_set(p->why, STATUS_INTERNAL,
               "Odyn's response to %s is not the transaction it was asked to sign: %s %s.", p->path,
               subject, what);
    return ERR(BAD_AUTH);
}

static RC read_tx(const struct parsed *p, struct odyn_done *out) {
    struct wallet wallet;
    TRY(read_wallet(p, &wallet));
    TRY(read_bytes(p, 1, out->tx_hash, sizeof(out->tx_hash)));
    TRY(read_hex(p, 2, ODYN_RAW_BYTES_MAX, &out->plain));
    TRY(pin_wallet(p, &wallet));
    struct eip1559_signed tx;
    if (eip1559_parse((struct span){ out->plain.ptr, out->plain.len }, &tx).err != E_OK) {
        return refuse_tx(p, "it", "is not a signed transaction of type 2 without access list");
    }
    const enum eip1559_field field = eip1559_compare(p->request->tx, &tx.tx);
    if (field != EIP1559_FIELD_NONE) {
        return refuse_tx(p, eip1559_field_name(field), "differs");
    }
    if (!wallet_equal(&tx.sender, &wallet)) {
        return refuse_tx(p, "another wallet", "signed it");
    }
    if (!span_equal((struct span){ tx.hash, sizeof(tx.hash) },
                    (struct span){ out->tx_hash, sizeof(out->tx_hash) })) {
        return refuse_tx(p, "its hash", "differs");
    }
    return OK;
}

static RC read_result(const struct parsed *p, struct odyn_done *out) {
    switch (p->request->kind) {
    case ODYN_ADDRESS:
        TRY(read_wallet(p, &out->wallet));
        return pin_wallet(p, &out->wallet);
    case ODYN_KEY:
        TRY(read_key(p, &out->key));
        return pin_key(p, &out->key);
    case ODYN_RANDOM:
        return read_random(p, &out->plain);
    case ODYN_DECRYPT:
        TRY(read_text(p, 0, &out->plain));
        return check_len(p, 0, out->plain.len,
                         p->request->ciphertext.hex.len / 2 - ENVELOPE_TAG_BYTES);
    case ODYN_ENCRYPT:
        return read_ciphertext(p, &out->ciphertext);
    case ODYN_SIGN:
        return read_signature(p, &out->signature);
    case ODYN_SIGN_TX:
        return read_tx(p, out);
    case ODYN_ATTEST:
        break; /* Not JSON. */
    }
    return ERR(INVALID);
}

/* ---- The whole response ---- */

/* Returns the start of text for an error message, with '?' for every byte that is not printable
 * ASCII and "..." if the text is longer. */
static const char *snippet(struct odyn_plain text, char buf[static SNIPPET_BYTES_MAX + 4]) {
    size_t len = 0;
    while (len < text.len && len < SNIPPET_BYTES_MAX) {
        uint8_t c = text.ptr[len];
        buf[len] = (char)(c >= ' ' && c < 0x7f ? c : '?');
        len++;
    }
    memcpy(buf + len, "...", 4);
    if (len == text.len) {
        buf[len] = '\0';
    }
    return buf;
}

static RC explain_status(const struct odyn_response *response, const char *path,
                         struct status *why) {
    char buf[SNIPPET_BYTES_MAX + 4];
    const char *body = snippet(response->body, buf);
    if (response->status == 400) {
        status_set(why, STATUS_INVALID_ARGUMENT, "Odyn refused %s (400): %s", path, body);
        return ERR(INVALID);
    }
    if (response->status == 413) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "The request to Odyn's %s is too large (413): %s", path, body);
        return ERR(TOO_BIG);
    }
    if (response->status >= 500) {
        status_set(why, STATUS_UNAVAILABLE, "Odyn cannot serve %s now (%u): %s", path,
                   response->status, body);
        return ERR(UNAVAILABLE);
    }
    status_set(why, STATUS_INTERNAL,
               "The response to %s has status %u, which Odyn never sends. Is another server "
               "listening at %s?",
               path, response->status, response->host);
    return ERR(MALFORMED);
}

RC odyn_response_read(const struct odyn_response *response, struct odyn_done *out,
                      struct status *why) {
    const enum odyn_kind kind = response->request->kind;
    struct parsed p = { .request = response->request,
                        .identity = response->identity,
                        .path = odyn_request_path(kind),
                        .why = why };
    if (response->status != 200) {
        return explain_status(response, p.path, why);
    }
    if (kind == ODYN_ATTEST) { /* Raw CBOR, which is the verifier's business. */
        out->plain = response->body;
        return OK;
    }
    size_t count = 0;
    for (; count < MEMBER_COUNT_MAX && member_names[kind][count] != NULL; count++) {
        p.members[count].name = member_names[kind][count];
    }
    const struct span body = { response->body.ptr, response->body.len };
    if (secret_json_read_object(body, p.members, count).err != E_OK) {
        status_set(why, STATUS_INTERNAL, "Odyn's response to %s is not a JSON object.", p.path);
        return ERR(MALFORMED);
    }
    return read_result(&p, out);
}

size_t odyn_response_bytes_max(const struct odyn_request *request) {
    switch (request->kind) {
    case ODYN_ADDRESS:
    case ODYN_KEY:
    case ODYN_RANDOM:
    case ODYN_SIGN:
        break;
    case ODYN_DECRYPT: /* Every byte may be escaped. */
        return request->ciphertext.hex.len / 2 * SECRET_JSON_ESCAPE_BYTES_MAX + ODYN_OVERHEAD_BYTES;
    case ODYN_ENCRYPT:
        return 2 * request->text.len + ODYN_OVERHEAD_BYTES;
    case ODYN_SIGN_TX:
        return 2 * ODYN_RAW_BYTES_MAX + ODYN_OVERHEAD_BYTES;
    case ODYN_ATTEST:
        return DOCUMENT_BYTES_MAX;
    }
    return ODYN_OVERHEAD_BYTES;
}

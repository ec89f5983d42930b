/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn/response.h"

#include "base/hex.h"
#include "base/secret_json.h"

#define V_BASE 27
#define SNIPPET_BYTES_MAX 80

static RC refuse(const struct odyn_answer *answer, const char *field, const char *what,
                 struct status *why) {
    status_set(why, STATUS_INTERNAL, "In Odyn's answer to %s the field %s %s.", answer->path, field,
               what);
    return ERR(MALFORMED);
}

/* Finds count fields; each may still be missing. */
static RC take(const struct odyn_answer *answer, struct secret_json_member *fields, size_t count,
               struct status *why) {
    if (secret_json_read_object(answer->text, fields, count).err != E_OK) {
        status_set(why, STATUS_INTERNAL, "Odyn's answer to %s is not a JSON object.", answer->path);
        return ERR(MALFORMED);
    }
    return OK;
}

/* One field of an answer, which was taken. */
struct field {
    const struct odyn_answer *answer;
    const struct secret_json_member *taken;
};

static RC read_text(const struct field *field, struct span *out, struct status *why) {
    if (field->taken->kind == SECRET_JSON_ABSENT) {
        return refuse(field->answer, field->taken->name, "is missing", why);
    }
    if (field->taken->kind != SECRET_JSON_STRING) {
        return refuse(field->answer, field->taken->name, "is not a string", why);
    }
    uint8_t *text = (uint8_t *)(uintptr_t)field->taken->text.ptr; /* The buffer is writable. */
    *out = (struct span){ text, secret_json_text(field->taken, text) };
    return OK;
}

/* Hex of at most out_bytes bytes. */
static RC read_hex(const struct field *field, struct writer *out, struct status *why) {
    struct span text = SPAN_EMPTY;
    TRY(read_text(field, &text, why));
    size_t digits = text.len - (span_has_prefix(text, SPAN_LIT("0x")) ? 2 : 0);
    if (digits / 2 > out->bytes) {
        return refuse(field->answer, field->taken->name, "is too long", why);
    }
    if (hex_decode(text, out->ptr, digits / 2).err != E_OK) {
        return refuse(field->answer, field->taken->name, "is not hex", why);
    }
    out->len = digits / 2;
    return OK;
}

/* Hex of exactly len bytes. */
static RC read_hex_exact(const struct field *field, uint8_t *out, size_t len, struct status *why) {
    struct writer w = { out, 0, len };
    TRY(read_hex(field, &w, why));
    if (w.len != len) {
        return refuse(field->answer, field->taken->name, "is too short", why);
    }
    return OK;
}

static RC read_wallet(const struct field *field, struct wallet *out, struct status *why) {
    struct span text = SPAN_EMPTY;
    TRY(read_text(field, &text, why));
    if (wallet_parse(text, out).err != E_OK || wallet_is_zero(out)) {
        return refuse(field->answer, field->taken->name, "is not a wallet", why);
    }
    return OK;
}

static RC read_key(const struct field *field, struct envelope_public *out, struct status *why) {
    const struct envelope_public *known = field->answer->known_key;
    uint8_t der[ENVELOPE_DER_BYTES];
    uint8_t known_der[ENVELOPE_DER_BYTES];
    TRY(read_hex_exact(field, der, sizeof(der), why));
    if (known != NULL) {
        envelope_public_write(known, known_der);
        if (span_equal((struct span){ der, sizeof(der) },
                       (struct span){ known_der, sizeof(known_der) })) {
            *out = *known;
            return OK;
        }
    }
    struct rc rc = envelope_public_parse((struct span){ der, sizeof(der) }, out);
    if (rc.err != E_OK) {
        return refuse(field->answer, field->taken->name, "is not a P-384 public key", why);
    }
    return OK;
}

RC odyn_answer_address(const struct odyn_answer *answer, struct wallet *out, struct status *why) {
    struct secret_json_member address = { .name = "address" };
    TRY(take(answer, &address, 1, why));
    return read_wallet(&(struct field){ answer, &address }, out, why);
}

RC odyn_answer_sign(const struct odyn_answer *answer, struct odyn_signature *out,
                    struct status *why) {
    struct secret_json_member taken[] = { { .name = "address" }, { .name = "signature" } };
    TRY(take(answer, taken, 2, why));
    TRY(read_wallet(&(struct field){ answer, &taken[0] }, &out->wallet, why));
    const struct field field = { answer, &taken[1] };
    TRY(read_hex_exact(&field, out->signature.bytes, ETH_SIGNATURE_BYTES, why));
    uint8_t *v = &out->signature.bytes[ETH_SIGNATURE_BYTES - 1];
    *v = (uint8_t)(*v <= 1 ? *v + V_BASE : *v);
    if (*v != V_BASE && *v != V_BASE + 1) {
        return refuse(answer, taken[1].name, "has a v other than 0, 1, 27 and 28", why);
    }
    return OK;
}

/* The field "signature" is not read: the transaction holds it, and there it is checked. */
RC odyn_answer_sign_tx(const struct odyn_answer *answer, struct odyn_raw_tx *out,
                       struct wallet *wallet, struct status *why) {
    struct secret_json_member taken[] = { { .name = "address" },
                                          { .name = "transaction_hash" },
                                          { .name = "raw_transaction" } };
    TRY(take(answer, taken, 3, why));
    TRY(read_wallet(&(struct field){ answer, &taken[0] }, wallet, why));
    TRY(read_hex_exact(&(struct field){ answer, &taken[1] }, out->hash, sizeof(out->hash), why));
    struct writer w = { out->bytes, 0, sizeof(out->bytes) };
    TRY(read_hex(&(struct field){ answer, &taken[2] }, &w, why));
    out->len = w.len;
    return OK;
}

RC odyn_answer_encryption_key(const struct odyn_answer *answer, struct envelope_public *out,
                              struct status *why) {
    struct secret_json_member key = { .name = "public_key_der" };
    TRY(take(answer, &key, 1, why));
    return read_key(&(struct field){ answer, &key }, out, why);
}

RC odyn_answer_sealed(const struct odyn_answer *answer, struct odyn_answer_sealed *out,
                      struct status *why) {
    struct secret_json_member taken[] = { { .name = "enclave_public_key" },
                                          { .name = "nonce" },
                                          { .name = "encrypted_data" } };
    TRY(take(answer, taken, 3, why));
    TRY(read_key(&(struct field){ answer, &taken[0] }, &out->sender, why));
    TRY(read_hex_exact(&(struct field){ answer, &taken[1] }, out->nonce, sizeof(out->nonce), why));
    TRY(read_text(&(struct field){ answer, &taken[2] }, &out->hex, why));
    if (!hex_check_prefixed(&out->hex)) {
        return refuse(answer, taken[2].name, "is not hex", why);
    }
    return OK;
}

RC odyn_answer_encrypt(const struct odyn_answer *answer, struct odyn_encrypted *out,
                       struct envelope_public *sender, struct status *why) {
    struct odyn_answer_sealed sealed;
    TRY(odyn_answer_sealed(answer, &sealed, why));
    if (sealed.hex.len / 2 > sizeof(out->bytes)) {
        return refuse(answer, "encrypted_data", "is too long", why);
    }
    *sender = sealed.sender;
    memcpy(out->nonce, sealed.nonce, sizeof(out->nonce));
    out->len = sealed.hex.len / 2;
    return hex_decode(sealed.hex, out->bytes, out->len);
}

RC odyn_answer_secret(const struct odyn_answer *answer, const char *field, struct span *out,
                      struct status *why) {
    struct secret_json_member taken = { .name = field };
    TRY(take(answer, &taken, 1, why));
    return read_text(&(struct field){ answer, &taken }, out, why);
}

/* Gives text that fits into a sentence: what is not printable ASCII as '?', cut ("..."). */
static const char *snippet(struct span text, char buf[static SNIPPET_BYTES_MAX + 4]) {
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

RC odyn_answer_refusal(const struct odyn_answer *answer, unsigned code, const char *base_url,
                       struct status *why) {
    char buf[SNIPPET_BYTES_MAX + 4];
    const char *said = snippet(answer->text, buf);
    if (code == 400) {
        status_set(why, STATUS_INVALID_ARGUMENT, "Odyn refused %s (400): %s", answer->path, said);
        return ERR(INVALID);
    }
    if (code == 413) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED, "Odyn finds the body of %s too large (413): %s",
                   answer->path, said);
        return ERR(TOO_BIG);
    }
    if (code >= 500) {
        status_set(why, STATUS_UNAVAILABLE, "Odyn cannot serve %s now (%u): %s", answer->path, code,
                   said);
        return ERR(UNAVAILABLE);
    }
    status_set(why, STATUS_INTERNAL,
               "Odyn answered %s with status %u, which it never does; does another server listen "
               "at %s?",
               answer->path, code, base_url);
    return ERR(MALFORMED);
}

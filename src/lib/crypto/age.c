/* SPDX-License-Identifier: Apache-2.0 */
/* The age file format. See age.h. */
#include "crypto/age.h"

#include <nettle/chacha-poly1305.h>

#include "base/hex.h"
#include "base/secret.h"
#include "base/text.h"
#include "crypto/bech32.h"
#include "crypto/hkdf.h"
#include "crypto/random.h"
#include "crypto/sha256.h"
#include "crypto/x25519.h"

/* A file consists of a text header, which ends with its own MAC, and the encrypted payload:
 *
 *     age-encryption.org/v1
 *     -> X25519 EPHEMERAL        one stanza per recipient; other programs also write other types
 *     WRAPPED                    the file key, encrypted to that recipient
 *     --- MAC
 *     nonce, chunks of 64 KiB */
#define VERSION "age-encryption.org/v1"
#define RECIPIENT_START "-> "
#define HEADER_END "---"
#define KIND "X25519"
#define POST_QUANTUM_KIND "mlkem768x25519"

#define FILE_KEY_BYTES 16
#define TAG_BYTES CHACHA_POLY1305_DIGEST_SIZE
#define NONCE_BYTES 16
#define CHUNK_BYTES (AGE_PLAIN_BYTES_MAX + TAG_BYTES) /* Encrypted. */
#define CHUNK_COUNT_MAX (AGE_OPEN_BYTES_MAX / AGE_PLAIN_BYTES_MAX)
#define SEALED_KEY_BYTES (FILE_KEY_BYTES + TAG_BYTES)
#define RECIPIENT_COUNT_MAX 16u

#define LINE_CHARS 64 /* Of base64. */
#define LINE_BYTES (LINE_CHARS / 4 * 3)

_Static_assert(AGE_KEY_BYTES == X25519_BYTES, "one key length");
_Static_assert(AGE_KEY_BYTES == BECH32_BYTES, "one key length");
_Static_assert(AGE_KEY_BYTES == CHACHA_POLY1305_KEY_SIZE, "one key length");
_Static_assert(AGE_RECIPIENT_TEXT_BYTES == BECH32_TEXT_BYTES(3), "age");
_Static_assert(AGE_IDENTITY_TEXT_BYTES == BECH32_TEXT_BYTES(15), "age-secret-key-");

/* ---- Keys as text ---- */

RC age_recipient_read(struct span text, struct age_recipient *out) {
    return bech32_read(text_trim(text), "age", out->key);
}

void age_recipient_write(const struct age_recipient *recipient,
                         char out[static AGE_RECIPIENT_TEXT_BYTES]) {
    bech32_write("age", recipient->key, out);
}

RC age_identity_read(struct span text, uint8_t identity[static AGE_KEY_BYTES]) {
    return bech32_read(text_trim(text), "age-secret-key-", identity);
}

bool age_has_post_quantum_key(struct span text) {
    return text_find(text, "age1pq1").len > 0 || text_find(text, TEXT_AGE_PQ_KEY_START).len > 0;
}

RC age_identity_recipient(const uint8_t identity[static AGE_KEY_BYTES], struct age_recipient *out) {
    return x25519_public(identity, out->key);
}

/* ---- Encryption with a single-use key ---- */

/* The nonce for the file key, and the nonce for a first chunk that is also the last. */
static const uint8_t key_nonce[CHACHA_POLY1305_NONCE_SIZE] = { 0 };
static const uint8_t chunk_nonce[CHACHA_POLY1305_NONCE_SIZE] = { [11] = 1 };

static void chacha_seal(const uint8_t *key, const uint8_t *nonce, struct span plain, uint8_t *out) {
    struct chacha_poly1305_ctx ctx;
    chacha_poly1305_set_key(&ctx, key);
    chacha_poly1305_set_nonce(&ctx, nonce);
    chacha_poly1305_encrypt(&ctx, plain.len, out, plain.ptr);
    chacha_poly1305_digest(&ctx, TAG_BYTES, out + plain.len);
    secret_wipe(&ctx, sizeof(ctx));
}

/* Decrypts bytes in place, which leaves ciphertext_len - TAG_BYTES bytes. BAD_AUTH. */
static RC chacha_open(const uint8_t *key, const uint8_t *nonce, uint8_t *bytes,
                      size_t ciphertext_len) {
    size_t plain_len = ciphertext_len - TAG_BYTES;
    uint8_t tag[TAG_BYTES];
    struct chacha_poly1305_ctx ctx;
    chacha_poly1305_set_key(&ctx, key);
    chacha_poly1305_set_nonce(&ctx, nonce);
    chacha_poly1305_decrypt(&ctx, plain_len, bytes, bytes);
    chacha_poly1305_digest(&ctx, sizeof(tag), tag);
    secret_wipe(&ctx, sizeof(ctx));
    ENSURE(secret_equal(tag, bytes + plain_len, sizeof(tag)), BAD_AUTH);
    return OK;
}

/* ---- Key derivation ---- */

/* The keys of one file. */
struct keys {
    uint8_t file[FILE_KEY_BYTES];
    uint8_t ephemeral[AGE_KEY_BYTES];
    uint8_t shared[AGE_KEY_BYTES];
    uint8_t derived[AGE_KEY_BYTES]; /* The most recently derived key. */
};

static void keys_close(struct keys *keys) {
    secret_wipe(keys, sizeof(*keys));
}

/* Derives the key that wraps the file key from keys->shared. */
static RC derive_wrap(struct keys *keys, const uint8_t *ephemeral_public,
                      const struct age_recipient *recipient) {
    uint8_t salt[2 * AGE_KEY_BYTES];
    memcpy(salt, ephemeral_public, AGE_KEY_BYTES);
    memcpy(salt + AGE_KEY_BYTES, recipient->key, AGE_KEY_BYTES);
    const struct hkdf in = { { salt, sizeof(salt) },
                             { keys->shared, sizeof(keys->shared) },
                             SPAN_LIT(VERSION "/" KIND) };
    return hkdf(&in, keys->derived, sizeof(keys->derived));
}

/* Derives the payload key. */
static RC derive_payload(struct keys *keys, const uint8_t *nonce) {
    const struct hkdf in = { { nonce, NONCE_BYTES },
                             { keys->file, sizeof(keys->file) },
                             SPAN_LIT("payload") };
    return hkdf(&in, keys->derived, sizeof(keys->derived));
}

/* Computes the MAC of the header, up to and including its "---". */
static RC make_mac(struct keys *keys, struct span header, uint8_t mac[static SHA256_BYTES]) {
    const struct hkdf in = { SPAN_EMPTY, { keys->file, sizeof(keys->file) }, SPAN_LIT("header") };
    TRY(hkdf(&in, keys->derived, sizeof(keys->derived)));
    hmac_once((struct span){ keys->derived, sizeof(keys->derived) }, header, mac);
    return OK;
}

/* ---- Encrypting a file ---- */

/* Writes 32 bytes as one line of unpadded base64. */
static RC write_line(struct writer *out, const uint8_t *bytes) {
    char text[BASE64_TEXT_BYTES(AGE_KEY_BYTES)];
    base64_encode((struct span){ bytes, AGE_KEY_BYTES }, text);
    text[sizeof(text) - 2] = '\n';
    return write_span(out, (struct span){ (const uint8_t *)text, sizeof(text) - 1 });
}

static RC write_recipient(const struct age_recipient *recipient, struct keys *keys,
                          struct writer *out) {
    uint8_t ephemeral_public[AGE_KEY_BYTES];
    TRY(x25519_public(keys->ephemeral, ephemeral_public));
    TRY(x25519_shared(keys->ephemeral, recipient->key, keys->shared));
    TRY(derive_wrap(keys, ephemeral_public, recipient));
    uint8_t ciphertext[SEALED_KEY_BYTES];
    chacha_seal(keys->derived, key_nonce, (struct span){ keys->file, sizeof(keys->file) },
                ciphertext);
    TRY(write_span(out, SPAN_LIT(RECIPIENT_START KIND " ")));
    TRY(write_line(out, ephemeral_public));
    return write_line(out, ciphertext);
}

static RC write_header(const struct age_recipient *recipient, struct keys *keys,
                       struct writer *out) {
    TRY(write_span(out, SPAN_LIT(VERSION "\n")));
    TRY(write_recipient(recipient, keys, out));
    TRY(write_span(out, SPAN_LIT(HEADER_END)));
    uint8_t mac[SHA256_BYTES];
    TRY(make_mac(keys, writer_span(out), mac));
    TRY(write_span(out, SPAN_LIT(" ")));
    return write_line(out, mac);
}

RC age_seal(const struct age_recipient *recipient, struct span plain, uint8_t *out, size_t *len) {
    *len = 0;
    ENSURE(plain.len <= AGE_PLAIN_BYTES_MAX, TOO_BIG);
    AUTO(keys_close) struct keys keys = { 0 };
    uint8_t nonce[NONCE_BYTES];
    ENSURE(random_bytes(keys.file, sizeof(keys.file)).err == E_OK, CRYPTO);
    ENSURE(random_bytes(keys.ephemeral, sizeof(keys.ephemeral)).err == E_OK, CRYPTO);
    ENSURE(random_bytes(nonce, sizeof(nonce)).err == E_OK, CRYPTO);
    struct writer w = { out, 0, AGE_OVERHEAD_BYTES_MAX - TAG_BYTES };
    TRY(write_header(recipient, &keys, &w));
    TRY(write_span(&w, (struct span){ nonce, sizeof(nonce) }));
    TRY(derive_payload(&keys, nonce));
    chacha_seal(keys.derived, chunk_nonce, plain, out + w.len);
    *len = w.len + plain.len + TAG_BYTES;
    return OK;
}

/* ---- Reading lines ---- */

/* Reads a line and drops its newline. */
static RC read_line(struct reader *r, struct span *line) {
    size_t len = 0;
    while (len < r->len && r->ptr[len] != '\n') {
        len++;
    }
    ENSURE(len < r->len, MALFORMED);
    *line = (struct span){ r->ptr, len };
    *r = (struct reader){ r->ptr + len + 1, r->len - len - 1 };
    return OK;
}

/* Decodes a line of canonical unpadded base64. */
static RC decode_line(struct span line, uint8_t out[static LINE_BYTES], size_t *len) {
    *len = 0;
    ENSURE(line.len <= LINE_CHARS, MALFORMED);
    ENSURE(line.len == 0 || line.ptr[line.len - 1] != '=', MALFORMED);
    uint8_t padded[LINE_CHARS];
    memset(padded, '=', sizeof(padded));
    TRY(span_copy(line, padded, sizeof(padded)));
    return base64_decode((struct span){ padded, (line.len + 3) / 4 * 4 }, out, len);
}

/* Decodes a line that holds exactly 32 bytes. */
static RC decode_key(struct span line, uint8_t out[static AGE_KEY_BYTES]) {
    uint8_t bytes[LINE_BYTES];
    size_t len = 0;
    TRY(decode_line(line, bytes, &len));
    ENSURE(len == AGE_KEY_BYTES, MALFORMED);
    memcpy(out, bytes, AGE_KEY_BYTES);
    return OK;
}

/* ---- Reading a header ---- */

/* The part of the header from which one recipient obtains the file key. */
struct stanza {
    struct span kind;
    struct span arguments;    /* Separated by spaces. */
    uint8_t body[LINE_BYTES]; /* Its first line. */
    size_t body_len;          /* Of all lines. */
};

/* Returns true if text consists of words of visible ASCII, separated by single spaces. */
static bool are_words(struct span text) {
    bool in_word = false;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.ptr[i];
        if (c < ' ' || c > '~' || (c == ' ' && !in_word)) {
            return false;
        }
        in_word = c != ' ';
    }
    return in_word;
}

static RC read_body(struct reader *r, struct stanza *out) {
    struct span line = SPAN_EMPTY;
    uint8_t bytes[LINE_BYTES];
    do {
        size_t len = 0;
        TRY(read_line(r, &line));
        TRY(decode_line(line, bytes, &len));
        if (out->body_len == 0) {
            memcpy(out->body, bytes, len);
        }
        out->body_len += len;
    } while (line.len == LINE_CHARS); /* A shorter line, possibly empty, ends the body. */
    return OK;
}

static RC read_stanza(struct span line, struct reader *r, struct stanza *out) {
    const struct span start = SPAN_LIT(RECIPIENT_START);
    ENSURE(span_has_prefix(line, start), MALFORMED);
    const struct span words = { line.ptr + start.len, line.len - start.len };
    ENSURE(are_words(words), MALFORMED);
    size_t len = 0;
    while (len < words.len && words.ptr[len] != ' ') {
        len++;
    }
    *out = (struct stanza){ .kind = { words.ptr, len } };
    if (len < words.len) {
        out->arguments = (struct span){ words.ptr + len + 1, words.len - len - 1 };
    }
    return read_body(r, out);
}

struct header {
    struct stanza recipients[RECIPIENT_COUNT_MAX];
    uint32_t recipient_count;
    struct span authentic; /* The bytes that the MAC covers. */
    uint8_t mac[SHA256_BYTES];
};

static RC read_mac(struct span line, struct header *out) {
    const struct span end = SPAN_LIT(HEADER_END " ");
    ENSURE(span_has_prefix(line, end), MALFORMED);
    return decode_key((struct span){ line.ptr + end.len, line.len - end.len }, out->mac);
}

static RC read_header(struct reader *r, struct header *out) {
    const uint8_t *start = r->ptr;
    struct span line = SPAN_EMPTY;
    TRY(read_line(r, &line));
    ENSURE(span_equal(line, SPAN_LIT(VERSION)), MALFORMED);
    TRY(read_line(r, &line));
    while (!span_has_prefix(line, SPAN_LIT(HEADER_END))) {
        ENSURE(out->recipient_count < RECIPIENT_COUNT_MAX, TOO_BIG);
        TRY(read_stanza(line, r, &out->recipients[out->recipient_count++]));
        TRY(read_line(r, &line));
    }
    out->authentic = (struct span){ start, (size_t)(line.ptr - start) + strlen(HEADER_END) };
    return read_mac(line, out);
}

/* ---- Decrypting a file ---- */

static uint32_t count_stanzas(const struct header *header, struct span kind) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < header->recipient_count; i++) {
        count += span_equal(header->recipients[i].kind, kind) ? 1u : 0u;
    }
    return count;
}

/* The age specification requires an scrypt stanza to be the only one. A reader assumes that such a
 * file comes from somebody who knows the passphrase, and any other recipient could forge it. */
static bool has_misused_scrypt(const struct header *header) {
    return count_stanzas(header, SPAN_LIT("scrypt")) > 0 && header->recipient_count > 1;
}

static bool is_post_quantum(const struct header *header) {
    return count_stanzas(header, SPAN_LIT(POST_QUANTUM_KIND)) > 0 &&
           count_stanzas(header, SPAN_LIT(KIND)) == 0;
}

/* Unwraps the file key. BAD_AUTH if the stanza is for another recipient. */
static RC open_stanza(const uint8_t *identity, const struct stanza *stanza, struct keys *keys) {
    ENSURE(span_equal(stanza->kind, SPAN_LIT(KIND)), BAD_AUTH);
    uint8_t ephemeral_public[AGE_KEY_BYTES];
    TRY(decode_key(stanza->arguments, ephemeral_public));
    ENSURE(stanza->body_len == SEALED_KEY_BYTES, MALFORMED);
    struct age_recipient own;
    TRY(age_identity_recipient(identity, &own));
    struct rc rc = x25519_shared(identity, ephemeral_public, keys->shared);
    ENSURE(rc.err != E_INVALID, MALFORMED);
    TRY(rc);
    TRY(derive_wrap(keys, ephemeral_public, &own));
    uint8_t file_key[SEALED_KEY_BYTES];
    memcpy(file_key, stanza->body, sizeof(file_key));
    rc = chacha_open(keys->derived, key_nonce, file_key, sizeof(file_key));
    memcpy(keys->file, file_key, sizeof(keys->file));
    secret_wipe(file_key, sizeof(file_key));
    return rc;
}

static RC open_header(const uint8_t *identity, const struct header *header, struct keys *keys) {
    ENSURE(!has_misused_scrypt(header), MALFORMED);
    ENSURE(!is_post_quantum(header), INVALID);
    struct rc rc = ERR(BAD_AUTH);
    for (uint32_t i = 0; i < header->recipient_count && rc.err == E_BAD_AUTH; i++) {
        rc = open_stanza(identity, &header->recipients[i], keys);
    }
    TRY(rc);
    uint8_t mac[SHA256_BYTES];
    TRY(make_mac(keys, header->authentic, mac));
    ENSURE(secret_equal(mac, header->mac, sizeof(mac)), MALFORMED);
    return OK;
}

/* Decrypts the chunks in place, and moves their plaintext to out, which is not after them. A chunk's
 * nonce is its number and a flag for the last chunk, so a truncated or reordered file fails. */
static RC open_chunks(const struct keys *keys, uint8_t *chunks, size_t chunks_len,
                      struct writer *out) {
    _Static_assert(CHUNK_COUNT_MAX <= UINT8_MAX, "the number fits in one byte of the nonce");
    for (size_t at = 0; at < chunks_len; at += CHUNK_BYTES) {
        bool is_last = chunks_len - at <= CHUNK_BYTES;
        size_t len = is_last ? chunks_len - at : CHUNK_BYTES;
        ENSURE(len > TAG_BYTES || (len == TAG_BYTES && at == 0), MALFORMED);
        const uint8_t nonce[CHACHA_POLY1305_NONCE_SIZE] = {
            [10] = (uint8_t)(at / CHUNK_BYTES), [11] = is_last ? 1 : 0
        };
        /* The identity was right, so a failure means that the file is damaged. */
        ENSURE(chacha_open(keys->derived, nonce, chunks + at, len).err == E_OK, MALFORMED);
        memmove(out->ptr + out->len, chunks + at, len - TAG_BYTES);
        out->len += len - TAG_BYTES;
    }
    return OK;
}

/* Decrypts the binary file in bytes, in place. */
static RC open_binary(const uint8_t *identity, uint8_t *bytes, size_t *len) {
    struct reader r = { bytes, *len };
    struct header header = { 0 };
    struct span nonce = SPAN_EMPTY;
    TRY(read_header(&r, &header));
    ENSURE(read_span(&r, NONCE_BYTES, &nonce).err == E_OK && r.len >= TAG_BYTES, MALFORMED);
    ENSURE(r.len <= CHUNK_COUNT_MAX * CHUNK_BYTES, TOO_BIG);
    AUTO(keys_close) struct keys keys = { 0 };
    TRY(open_header(identity, &header, &keys));
    TRY(derive_payload(&keys, nonce.ptr));
    struct writer plain = { bytes, 0, *len };
    TRY(open_chunks(&keys, bytes + (*len - r.len), r.len, &plain));
    *len = plain.len;
    return OK;
}

/* ---- Armor: the file in base64, between two lines ---- */

#define ARMOR_START "-----BEGIN AGE ENCRYPTED FILE-----"
#define ARMOR_END "-----END AGE ENCRYPTED FILE-----"

static RC read_armor_line(struct reader *r, struct span *line) {
    TRY(read_line(r, line));
    line->len -= line->len > 0 && line->ptr[line->len - 1] == '\r';
    return OK;
}

/* Decodes the armor. The caller has trimmed text. */
static RC read_armor(struct span text, uint8_t *out, size_t *len) {
    const struct span end = SPAN_LIT(ARMOR_END);
    ENSURE(text.len >= end.len, MALFORMED);
    struct reader r = { text.ptr, text.len - end.len };
    ENSURE(span_equal((struct span){ r.ptr + r.len, end.len }, end), MALFORMED);
    struct span line = SPAN_EMPTY;
    TRY(read_armor_line(&r, &line));
    ENSURE(span_equal(line, SPAN_LIT(ARMOR_START)), MALFORMED);
    while (r.len > 0) {
        size_t line_len = 0;
        TRY(read_armor_line(&r, &line));
        ENSURE(line.len > 0 && line.len <= LINE_CHARS, MALFORMED);
        TRY(base64_decode(line, out + *len, &line_len));
        ENSURE(line_len == LINE_BYTES || r.len == 0, MALFORMED); /* Only the last one is shorter. */
        *len += line_len;
    }
    return OK;
}

static RC read_file(struct span file, uint8_t *out, size_t *len) {
    const struct span text = text_trim(file);
    if (span_has_prefix(text, SPAN_LIT("-----"))) {
        return read_armor(text, out, len);
    }
    *len = file.len;
    return span_copy(file, out, file.len);
}

RC age_open(const uint8_t identity[static AGE_KEY_BYTES], struct span file, uint8_t *out,
            size_t *len) {
    *len = 0;
    struct rc rc = file.len <= AGE_FILE_BYTES_MAX ? OK : ERR(TOO_BIG);
    if (rc.err == E_OK) {
        rc = read_file(file, out, len);
    }
    if (rc.err == E_OK) {
        rc = open_binary(identity, out, len);
    }
    *len = rc.err == E_OK ? *len : 0;
    secret_wipe(out + *len, file.len - *len); /* Leftovers of the in-place steps. */
    return rc;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Reads other programs' key files (key_file.h). Each format yields candidates, and only `offer` accepts one. */
#include "novakmsctl/commands/app/key_file.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/json.h"
#include "base/text.h"
#include "libnovakms/api/address.h"

#define KEY_BYTES ((size_t)KDF_NAMED_KEY_BYTES)
/* Solana saves the private key, and then the public key. */
#define PAIR_BYTES (2 * KEY_BYTES)
/* A key that was printed as a number may lack leading zeros. */
#define DIGIT_COUNT_MIN 60u
#define PEM_BODY_BYTES_MAX 1024u
#define ANY_TYPE ((enum named_key_type)0)
#define OTHER_TYPE "has a key that is not of the named curves secp256k1, Ed25519 or P-256"

enum { DER_INTEGER = 0x02, DER_OCTETS = 0x04, DER_SEQUENCE = 0x30 };

struct scan {
    const struct ctl_key_search *search;
    struct ctl_private_key *key;
    bool is_found;
    const char *fault; /* Of the last candidate that was no valid key. */
    size_t other_count;
    char other[PUBLIC_KEY_ADDRESS_BYTES]; /* The address of the last other key, if it has one. */
    uint8_t scratch[PEM_BODY_BYTES_MAX];
    struct writer text; /* Owned. */
};

void ctl_private_key_close(struct ctl_private_key *key) {
    secret_wipe(key, sizeof(*key));
}

static void scan_close(struct scan *s) {
    if (s->text.ptr != NULL) {
        secret_wipe(s->text.ptr, s->text.bytes);
        free(s->text.ptr);
    }
    secret_wipe(s, sizeof(*s));
}

/* ---- Encodings ---- */

static struct span skip(struct span text, size_t len) {
    return len < text.len ? (struct span){ text.ptr + len, text.len - len } : SPAN_EMPTY;
}

static struct span before(struct span text, const char *word) {
    return text.len == 0 ? text : (struct span){ text.ptr, text.len - text_find(text, word).len };
}

static bool has(struct span text, const char *word) {
    return text_find(text, word).len > 0;
}

/* Removes the next run of letters and digits. Returns false if none is left. */
static bool next_word(struct span *text, struct span *word) {
    while (text->len > 0 && isalnum(text->ptr[0]) == 0) {
        *text = skip(*text, 1);
    }
    *word = (struct span){ text->ptr, 0 };
    while (word->len < text->len && isalnum(text->ptr[word->len]) != 0) {
        word->len++;
    }
    *text = skip(*text, word->len);
    return word->len > 0;
}

/* Returns true if the text encodes exactly len bytes. */
static bool read_base58(struct span text, uint8_t *out, size_t len) {
    static const char alphabet[] = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";
    const size_t base = sizeof(alphabet) - 1;
    memset(out, 0, len);
    for (size_t i = 0; i < text.len; i++) {
        const char *digit = memchr(alphabet, text.ptr[i], base);
        if (digit == NULL) {
            return false;
        }
        size_t carry = (size_t)(digit - alphabet);
        for (size_t at = len; at-- > 0; carry >>= 8) {
            carry += base * out[at];
            out[at] = (uint8_t)carry;
        }
    }
    char again[CLIENT_BASE58_TEXT_BYTES];
    client_write_base58((struct span){ out, len }, again);
    const bool is_exact = span_equal(text, span_str(again));
    secret_wipe(again, sizeof(again));
    return is_exact;
}

/* Decodes the body that follows a PEM label. Settings and JSON turn its line ends into spaces or \n. */
static RC read_pem_body(struct span text, uint8_t buffer[static PEM_BODY_BYTES_MAX],
                        struct span *der) {
    const struct span body = before(text, "-----END");
    struct writer digits = { buffer, 0, PEM_BODY_BYTES_MAX };
    for (size_t i = 0; i < body.len; i++) {
        const uint8_t c = body.ptr[i];
        const bool is_escape = i > 0 && body.ptr[i - 1] == '\\' && (c == 'n' || c == 'r');
        if (!is_escape && (isalnum(c) != 0 || c == '+' || c == '/' || c == '=')) {
            TRY(write_u8(&digits, c));
        }
    }
    der->ptr = buffer;
    return base64_decode(writer_span(&digits), buffer, &der->len);
}

/* Removes an element with this tag, and sets *out to its content. A failure leaves *r as it was. */
static RC read_der(struct reader *r, uint8_t tag, struct reader *out) {
    struct reader at = *r;
    struct span content = SPAN_EMPTY;
    uint8_t byte = 0;
    TRY(read_u8(&at, &byte));
    ENSURE(byte == tag, MALFORMED);
    TRY(read_u8(&at, &byte));
    uint16_t len = byte;
    if (byte == 0x81) {
        TRY(read_u8(&at, &byte));
        len = byte;
    } else if (byte >= 0x80) {
        TRY(byte == 0x82 ? read_u16(&at, &len) : ERR(MALFORMED));
    }
    TRY(read_span(&at, len, &content));
    *r = at;
    *out = (struct reader){ content.ptr, content.len };
    return OK;
}

/* ---- The expected key ---- */

RC ctl_expect_address(struct span text, struct ctl_expected_key *out, struct status *why) {
    *out = (struct ctl_expected_key){ .type = NAMED_KEY_SECP256K1, .len = WALLET_BYTES };
    if (hex_decode(text, out->bytes, out->len).err == E_OK) {
        return eth_has_wrong_checksum(text) ? FAIL(why, MALFORMED, ETH_WRONG_CHECKSUM) : OK;
    }
    *out = (struct ctl_expected_key){ .type = NAMED_KEY_ED25519, .len = KEY_BYTES };
    if (!read_base58(text, out->bytes, out->len)) {
        return FAIL(why, MALFORMED,
                    "must be an Ethereum or Solana address. For other keys, use --public-key FILE");
    }
    return OK;
}

RC ctl_expect_public_key(struct span file, struct ctl_expected_key *out, struct status *why) {
    static const char label[] = "-----BEGIN PUBLIC KEY-----";
    uint8_t buffer[PEM_BODY_BYTES_MAX];
    struct span text = SPAN_EMPTY;
    struct span der = SPAN_EMPTY;
    const char *fault = "";
    *out = (struct ctl_expected_key){ 0 };
    struct writer w = { out->bytes, 0, sizeof(out->bytes) };
    if (text_read_document(file, &text, &fault).err != E_OK) {
        return FAIL(why, MALFORMED, "%s", fault);
    }
    struct rc rc = has(text, label)
                       ? read_pem_body(skip(text_find(text, label), strlen(label)), buffer, &der)
                       : text_read_hex(text, &w, &fault);
    rc = rc.err == E_OK ? write_span(&w, der) : rc;
    out->len = w.len;
    if (rc.err != E_OK || w.len < KEY_BYTES) {
        return FAIL(why, MALFORMED,
                    "has no public key of secp256k1, Ed25519 or P-256, in PEM or hex");
    }
    return OK;
}

static bool is_expected(const struct ctl_expected_key *expected, const struct named_key *key) {
    const struct span wanted = { expected->bytes, expected->len };
    const struct span point = named_key_public(key);
    struct public_key_spki spki = { 0 };
    if (expected->type != ANY_TYPE && expected->type != key->type) {
        return false;
    }
    if (wanted.len == WALLET_BYTES) {
        const struct wallet wallet = eth_wallet_of_point(key->public_key);
        return span_equal(wanted, (struct span){ wallet.bytes, WALLET_BYTES });
    }
    if (span_equal(wanted, point) || (public_key_to_spki(key->type, point, &spki).err == E_OK &&
                                      span_equal(wanted, (struct span){ spki.bytes, spki.len }))) {
        return true;
    }
    if (key->type == NAMED_KEY_ED25519) {
        return false;
    }
    /* Both coordinates without a prefix; or x, alone or as a compressed point, which may end a SubjectPublicKeyInfo. */
    const size_t x_at = wanted.len - KEY_BYTES;
    return span_equal(wanted, skip(point, 1)) ||
           (span_equal(skip(wanted, x_at), (struct span){ point.ptr + 1, KEY_BYTES }) &&
            (x_at == 0 || wanted.ptr[x_at - 1] == 2 + (point.ptr[PAIR_BYTES] & 1)));
}

/* ---- Candidates ---- */

/* Tries at most KEY_BYTES as a big-endian key of a type, or of each type that the expected key may have. */
static void offer(struct scan *s, enum named_key_type type, struct span bytes) {
    static const enum named_key_type types[] = { NAMED_KEY_SECP256K1, NAMED_KEY_ED25519,
                                                 NAMED_KEY_P256 };
    struct ctl_private_key *key = s->key;
    struct public_key_texts texts = { 0 };
    bool is_valid = false;
    type = type == ANY_TYPE ? s->search->expected.type : type;
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]) && !s->is_found; i++) {
        ctl_private_key_close(key);
        memcpy(key->bytes + KEY_BYTES - bytes.len, bytes.ptr, bytes.len);
        if ((type != ANY_TYPE && type != types[i]) || span_is_zero(bytes) ||
            named_key_from_bytes(types[i], key->bytes, &key->named).err != E_OK) {
            continue;
        }
        is_valid = true;
        s->is_found = is_expected(&s->search->expected, &key->named);
        if (type != ANY_TYPE &&
            client_key_format(type, named_key_public(&key->named), &texts).err == E_OK) {
            text_copy(texts.address, s->other, sizeof(s->other));
        }
    }
    s->other_count += is_valid ? 1 : 0;
    s->fault =
        is_valid ? s->fault : "has an invalid key: it is zero, or not below its curve's order";
}

static void offer_pair(struct scan *s, const uint8_t pair[static PAIR_BYTES]) {
    AUTO(named_key_close) struct named_key key = { 0 };
    if (named_key_from_bytes(NAMED_KEY_ED25519, pair, &key).err == E_OK &&
        secret_equal(key.public_key, pair + KEY_BYTES, KEY_BYTES)) {
        offer(s, NAMED_KEY_ED25519, (struct span){ pair, KEY_BYTES });
    } else {
        s->fault =
            "has 64 bytes that are no key pair: the second half is not the first half's public key";
    }
}

/* Finds the curve's object identifier. */
static enum named_key_type find_curve(struct reader parameters) {
    const struct span oids[] = {
        [NAMED_KEY_SECP256K1] = SPAN_LIT("\x06\x05\x2b\x81\x04\x00\x0a"),
        [NAMED_KEY_ED25519] = SPAN_LIT("\x06\x03\x2b\x65\x70"),
        [NAMED_KEY_P256] = SPAN_LIT("\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07"),
    };
    for (struct span at = { parameters.ptr, parameters.len }; at.len > 0; at = skip(at, 1)) {
        for (unsigned type = NAMED_KEY_SECP256K1; type <= NAMED_KEY_P256; type++) {
            if (span_has_prefix(at, oids[type])) {
                return (enum named_key_type)type;
            }
        }
    }
    return ANY_TYPE;
}

/* Enters a sequence, and skips its version. */
static RC enter_der(struct reader *r) {
    struct reader version = { 0 };
    TRY(read_der(r, DER_SEQUENCE, r));
    return read_der(r, DER_INTEGER, &version);
}

/* Reads SEC 1 (RFC 5915), or PKCS #8 around that or around an Ed25519 key (RFC 8410). */
static RC offer_der(struct scan *s, struct span der) {
    struct reader r = { der.ptr, der.len };
    struct reader algorithm = { 0 };
    struct reader key = { 0 };
    TRY(enter_der(&r));
    const bool is_pkcs8 = read_der(&r, DER_SEQUENCE, &algorithm).err == E_OK;
    const bool has_key = read_der(&r, DER_OCTETS, &key).err == E_OK;
    const enum named_key_type type = find_curve(is_pkcs8 ? algorithm : r);
    if (type == ANY_TYPE || !has_key) {
        s->fault = OTHER_TYPE;
        return OK;
    }
    if (is_pkcs8) {
        TRY(type == NAMED_KEY_ED25519 ? OK : enter_der(&key));
        TRY(read_der(&key, DER_OCTETS, &key));
    }
    const size_t sign_len = key.len == KEY_BYTES + 1 && key.ptr[0] == 0 ? 1 : 0;
    ENSURE(key.len > 0 && key.len - sign_len <= KEY_BYTES, MALFORMED);
    offer(s, type, (struct span){ key.ptr + sign_len, key.len - sign_len });
    return OK;
}

/* Returns true if decoded bytes have the form of a key. Java writes a zero before a high bit. */
static bool offer_bytes(struct scan *s, struct span bytes) {
    if (bytes.len == KEY_BYTES || (bytes.len == KEY_BYTES + 1 && bytes.ptr[0] == 0)) {
        offer(s, ANY_TYPE, (struct span){ bytes.ptr + bytes.len - KEY_BYTES, KEY_BYTES });
        return true;
    }
    if (offer_der(s, bytes).err == E_OK && (s->is_found || bytes.len != PAIR_BYTES)) {
        return true;
    }
    if (bytes.len == PAIR_BYTES) {
        offer_pair(s, bytes.ptr);
    }
    return bytes.len == PAIR_BYTES;
}

/* ---- Formats ---- */

static void scan_pem(struct scan *s, struct span text) {
    static const char label_end[] = "PRIVATE KEY-----";
    for (text = text_find(text, "-----BEGIN"); text.len > 0;
         text = text_find(skip(text, 1), "-----BEGIN")) {
        const struct span block = before(text, "-----END");
        struct span der = SPAN_EMPTY;
        if (has(block, "ENCRYPTED PRIVATE") || has(block, "Proc-Type:")) {
            s->fault = "is an encrypted PEM file. Pipe `openssl pkey -in FILE` into this command, "
                       "with --file -";
        } else if (has(block, "OPENSSH PRIVATE")) {
            s->fault = "is in OpenSSH's format, which is not supported. Convert it to PKCS #8";
        } else if (has(block, label_end)) {
            struct rc rc = read_pem_body(skip(text_find(block, label_end), strlen(label_end)),
                                         s->scratch, &der);
            rc = rc.err == E_OK ? offer_der(s, der) : rc;
            const char *fault =
                rc.err == E_TOO_BIG ? OTHER_TYPE : "has a damaged or incomplete PEM key";
            s->fault = rc.err == E_OK ? s->fault : fault;
        }
    }
}

/* Finds lists of bytes in brackets. */
static void scan_arrays(struct scan *s, struct span text) {
    for (text = text_find(text, "["); text.len > 0; text = text_find(skip(text, 1), "[")) {
        struct span list = before(before(skip(text, 1), "["), "]");
        struct span item = SPAN_EMPTY;
        struct writer w = { s->scratch, 0, sizeof(s->scratch) };
        uint64_t byte = 0;
        bool is_valid = true;
        while (is_valid && next_word(&list, &item)) {
            is_valid = bytes_parse_decimal(item, UINT8_MAX, &byte).err == E_OK &&
                       write_u8(&w, (uint8_t)byte).err == E_OK;
        }
        if (w.len > 1 && !(is_valid && offer_bytes(s, writer_span(&w)))) {
            s->fault = "has a list that is not a Solana key: 64 numbers from 0 to 255";
        }
    }
}

static bool offer_hex(struct scan *s, struct span text) {
    struct writer w = { s->scratch, 0, sizeof(s->scratch) };
    const char *fault = "";
    return text_read_hex(text, &w, &fault).err == E_OK && offer_bytes(s, writer_span(&w));
}

/* Finds keys among other text, as in a .env file or a wallet's output. */
static void scan_words(struct scan *s, struct span text) {
    struct span word = SPAN_EMPTY;
    while (!s->is_found && next_word(&text, &word)) {
        uint8_t digits[2 * KEY_BYTES];
        word = skip(word, text_has_0x(word) ? 2 : 0);
        if (word.len < DIGIT_COUNT_MIN) {
            continue;
        }
        const bool is_short = word.len < sizeof(digits);
        if (is_short) {
            memset(digits, '0', sizeof(digits));
            memcpy(digits + sizeof(digits) - word.len, word.ptr, word.len);
            word = (struct span){ digits, sizeof(digits) };
        }
        if (offer_hex(s, word)) {
            s->fault = is_short ? "has a key of fewer than 64 hex digits, which is probably cut off"
                                : s->fault;
        } else if (read_base58(word, s->scratch, PAIR_BYTES)) {
            offer_pair(s, s->scratch);
        }
        secret_wipe(digits, sizeof(digits));
    }
}

static RC scan_keystore(struct scan *s, struct span text, struct status *why) {
    json_auto_t *root = NULL;
    struct ctl_keystore store = { 0 };
    char error[JSON_ERROR_BYTES];
    text = text_find(text, "{");
    while (text.len > 0 && text.ptr[text.len - 1] != '}') {
        text.len--;
    }
    if (text.len == 0 || json_parse(text, text.len, &root, error).err != E_OK) {
        return FAIL(why, MALFORMED, "looks like a keystore, but is not one valid JSON object");
    }
    TRY(ctl_keystore_parse(root, &store, why));
    TRY(s->search->unlock_cb(s->search->ctx, &store, s->scratch, why));
    offer(s, NAMED_KEY_SECP256K1, (struct span){ s->scratch, KEY_BYTES });
    return OK;
}

/* Every format is ASCII. Dropping zeros reads UTF-16 too, so that nobody has to save another copy of a key. */
static RC scan_text(struct scan *s, struct span file, struct status *why) {
    s->text = (struct writer){ calloc(1, file.len + 1), 0, file.len };
    if (s->text.ptr == NULL) {
        return FAIL(why, NOMEM, "cannot be read: out of memory");
    }
    for (size_t i = 0; i < file.len; i++) {
        TRY(file.ptr[i] == 0 ? OK : write_u8(&s->text, file.ptr[i] > '~' ? ' ' : file.ptr[i]));
    }
    const struct span text = text_trim(writer_span(&s->text));
    if (text.len == 0) {
        return FAIL(why, MALFORMED, "is empty");
    }
    if (has(text, "cipherparams") || has(text, "kdfparams") || has(text, "\"kdf\"")) {
        return scan_keystore(s, text, why);
    }
    if (has(text, "age-encryption.org/") || has(text, "BEGIN AGE ENCRYPTED")) {
        return FAIL(why, MALFORMED,
                    "is an age file. Pipe `age -d` into this command, with --file -");
    }
    if (has(text, "PRIVATE KEY-----")) {
        scan_pem(s, text);
    } else if (has(text, "-----BEGIN")) {
        s->fault = "is PEM without a private key; it may be a public key or a certificate";
    }
    scan_arrays(s, text);
    if (!offer_hex(s, text)) {
        scan_words(s, text);
    }
    return OK;
}

RC ctl_key_file_read(struct span file, const struct ctl_key_search *search,
                     struct ctl_private_key *out, struct status *why) {
    AUTO(scan_close) struct scan s = { .search = search, .key = out };
    if (offer_der(&s, file).err != E_OK) {
        TRY(scan_text(&s, file, why));
    }
    if (s.is_found) {
        return OK;
    }
    if (s.other_count > 1) {
        return FAIL(why, NOT_FOUND, "has %zu possible keys, but not the expected one",
                    s.other_count);
    }
    if (s.fault != NULL) {
        return FAIL(why, MALFORMED, "%s", s.fault);
    }
    if (s.other_count == 1) {
        return FAIL(why, NOT_FOUND, "has another key than the expected one%s%s",
                    s.other[0] == '\0' ? "" : ", with the address ", s.other);
    }
    return FAIL(why, MALFORMED,
                "has no private key: 64 hex digits, PEM, an Ethereum keystore or a Solana key. "
                "If it is a seed phrase, export one account's key from your wallet");
}

bool ctl_is_private_key(struct span text) {
    uint8_t bytes[PAIR_BYTES];
    const bool is_key = hex_decode(text, bytes, KEY_BYTES).err == E_OK ||
                        read_base58(text, bytes, PAIR_BYTES) || has(text, "PRIVATE KEY-----") ||
                        (text.len > PAIR_BYTES && (text.ptr[0] == '[' || text.ptr[0] == '{'));
    secret_wipe(bytes, sizeof(bytes));
    return is_key;
}

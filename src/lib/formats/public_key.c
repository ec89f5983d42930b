/* SPDX-License-Identifier: Apache-2.0 */
/* Text forms of public keys, and the signature of statements. See public_key.h. */
#include "formats/public_key.h"

#include <stdio.h>

#include "base/hex.h"
#include "base/text.h"
#include "crypto/bech32.h"
#include "crypto/generation.h"
#include "crypto/keccak.h"

#define COORDINATE_BYTES 32
#define POINT_UNCOMPRESSED 0x04
#define PEM_LINE_CHARS 64
#define WORD_BYTES 32

_Static_assert(PUBLIC_KEY_ADDRESS_BYTES >= BECH32_TEXT_BYTES(3), "the longer kind of address");

/* ---- Text forms ---- */

/* By type: the curve's name in a JWK, and in hex the DER that precedes the key in a
 * SubjectPublicKeyInfo (RFC 5480, RFC 8410). */
static const struct curve {
    const char *name;
    const char *spki_prefix;
} curves[] = {
    [NAMED_KEY_SECP256K1] = { "secp256k1", "3056301006072a8648ce3d020106052b8104000a034200" },
    [NAMED_KEY_ED25519] = { "Ed25519", "302a300506032b6570032100" },
    [NAMED_KEY_P256] = { "P-256", "3059301306072a8648ce3d020106082a8648ce3d030107034200" },
    [NAMED_KEY_AGE] = { "X25519", "302a300506032b656e032100" },
};

static bool is_key_of(enum named_key_type type, struct span key) {
    return named_key_is_type(type) && key.len > 0 && key.len == named_key_public_len(type) &&
           (key.len == COORDINATE_BYTES || key.ptr[0] == POINT_UNCOMPRESSED);
}

RC public_key_to_spki(enum named_key_type type, struct span key, struct public_key_spki *out) {
    ENSURE(is_key_of(type, key), MALFORMED);
    const struct span prefix = span_str(curves[type].spki_prefix);
    const size_t prefix_len = prefix.len / 2;
    out->len = prefix_len + key.len;
    TRY(hex_decode(prefix, out->bytes, prefix_len));
    return span_copy(key, out->bytes + prefix_len, sizeof(out->bytes) - prefix_len);
}

static RC format_pem(enum named_key_type type, struct span key, char *out) {
    struct public_key_spki spki;
    char text[BASE64_TEXT_BYTES(PUBLIC_KEY_SPKI_BYTES_MAX)];
    TRY(public_key_to_spki(type, key, &spki));
    base64_encode((struct span){ spki.bytes, spki.len }, text);
    bool has_two_lines = strlen(text) > PEM_LINE_CHARS;
    int len = snprintf(out, PUBLIC_KEY_PEM_BYTES,
                       "-----BEGIN PUBLIC KEY-----\n%.*s\n%.*s%s-----END PUBLIC KEY-----\n",
                       PEM_LINE_CHARS, text, PEM_LINE_CHARS,
                       has_two_lines ? text + PEM_LINE_CHARS : "", has_two_lines ? "\n" : "");
    ASSERT(len > 0 && len < PUBLIC_KEY_PEM_BYTES);
    return OK;
}

/* Writes a coordinate in unpadded base64url. Returns text. */
static const char *format_coordinate(const uint8_t *bytes,
                                     char text[static BASE64_TEXT_BYTES(COORDINATE_BYTES)]) {
    base64_encode((struct span){ bytes, COORDINATE_BYTES }, text);
    text[BASE64_TEXT_BYTES(COORDINATE_BYTES) - 2] = '\0';
    for (char *c = text; *c != '\0'; c++) {
        if (*c == '+' || *c == '/') {
            *c = *c == '+' ? '-' : '_';
        }
    }
    return text;
}

static void format_jwk(const struct curve *curve, struct span key, char *out) {
    char x[BASE64_TEXT_BYTES(COORDINATE_BYTES)];
    char y[BASE64_TEXT_BYTES(COORDINATE_BYTES)];
    int len =
        key.len == COORDINATE_BYTES
            ? snprintf(out, PUBLIC_KEY_JWK_BYTES, "{\"crv\":\"%s\",\"kty\":\"OKP\",\"x\":\"%s\"}",
                       curve->name, format_coordinate(key.ptr, x))
            : snprintf(out, PUBLIC_KEY_JWK_BYTES,
                       "{\"crv\":\"%s\",\"kty\":\"EC\",\"x\":\"%s\",\"y\":\"%s\"}", curve->name,
                       format_coordinate(key.ptr + 1, x),
                       format_coordinate(key.ptr + 1 + COORDINATE_BYTES, y));
    ASSERT(len > 0 && len < PUBLIC_KEY_JWK_BYTES);
}

RC public_key_format(enum named_key_type type, struct span key, struct public_key_texts *out) {
    *out = (struct public_key_texts){ 0 };
    TRY(format_pem(type, key, out->pem));
    format_jwk(&curves[type], key, out->jwk);
    if (type == NAMED_KEY_SECP256K1) {
        const struct wallet wallet = eth_wallet_of_point(key.ptr);
        (void)eth_format_checksummed(&wallet, out->address);
    } else if (type == NAMED_KEY_AGE) {
        /* Not age_recipient_write, which would link age's ciphers into libnovakms. */
        bech32_write("age", key.ptr, out->address);
    }
    return OK;
}

/* ---- Statements ---- */

RC public_key_statement_set(struct public_key_statement *statement, const struct named_key_id *id,
                            struct span key) {
    ENSURE(child_name_is_key(id->name) && id->version != 0 && is_key_of(id->type, key), MALFORMED);
    statement->generation = id->generation;
    statement->app_id = id->app_id;
    statement->type = id->type;
    statement->version = id->version;
    memcpy(statement->name, id->name.ptr, id->name.len);
    statement->name[id->name.len] = '\0';
    return span_copy(key, statement->key, sizeof(statement->key));
}

/* One value in EIP-712's encodeData. */
struct word {
    uint8_t bytes[WORD_BYTES];
};

static struct word word_of_number(uint64_t number) {
    struct word word = { 0 };
    for (size_t i = 0; i < sizeof(number); i++) {
        word.bytes[WORD_BYTES - 1 - i] = (uint8_t)(number >> (8 * i));
    }
    return word;
}

static struct word word_of_wallet(const struct wallet *wallet) {
    struct word word = { 0 };
    memcpy(word.bytes + WORD_BYTES - WALLET_BYTES, wallet->bytes, WALLET_BYTES);
    return word;
}

static struct word hash_of(struct span bytes) {
    struct word word = { 0 };
    keccak256(bytes, word.bytes);
    return word;
}

static void write_digest(struct span domain, struct span message, uint8_t *out) {
    const struct word hashes[] = { hash_of(domain), hash_of(message) };
    const struct span parts[] = { SPAN_LIT("\x19\x01"),
                                  { (const uint8_t *)hashes, sizeof(hashes) } };
    keccak256_parts(parts, 2, out);
}

#define WORDS(array) ((struct span){ (const uint8_t *)(array), sizeof(array) })

void public_key_proof_digest(struct span spki, uint8_t out[static PUBLIC_KEY_DIGEST_BYTES]) {
    const struct word domain[] = {
        hash_of(SPAN_LIT("EIP712Domain(string name,string version)")),
        hash_of(SPAN_LIT("Nova KMS")),
        hash_of(SPAN_LIT("1")),
    };
    const struct word message[] = { hash_of(SPAN_LIT("TlsKey(bytes publicKey)")), hash_of(spki) };
    write_digest(WORDS(domain), WORDS(message), out);
}

static void write_cluster_digest(uint64_t chain_id, const struct wallet *kms_registry,
                                 struct span message, uint8_t *out) {
    const struct word domain[] = {
        hash_of(SPAN_LIT("EIP712Domain(string name,string version,uint256 chainId,"
                         "address verifyingContract)")),
        hash_of(SPAN_LIT("Nova KMS")),
        hash_of(SPAN_LIT("1")),
        word_of_number(chain_id),
        word_of_wallet(kms_registry),
    };
    write_digest(WORDS(domain), message, out);
}

void public_key_recipient_digest(const struct public_key_recipient *recipient,
                                 uint8_t out[static PUBLIC_KEY_DIGEST_BYTES]) {
    const struct word message[] = {
        hash_of(SPAN_LIT("ImportRecipient(uint32 generation,uint64 appId,bytes recipient)")),
        word_of_number(recipient->generation),
        word_of_number(recipient->app_id),
        hash_of((struct span){ recipient->key.key, AGE_KEY_BYTES }),
    };
    write_cluster_digest(recipient->chain_id, &recipient->kms_registry, WORDS(message), out);
}

RC public_key_verify_recipient(const struct public_key_recipient *recipient, struct span signature,
                               const struct wallet *signer) {
    uint8_t digest[PUBLIC_KEY_DIGEST_BYTES];
    struct eth_signature copy = { 0 };
    struct wallet found = { 0 };
    ENSURE(signature.len == sizeof(copy.bytes), BAD_AUTH);
    memcpy(copy.bytes, signature.ptr, signature.len);
    public_key_recipient_digest(recipient, digest);
    ENSURE(eth_recover_hash(digest, &copy, &found).err == E_OK && wallet_equal(&found, signer),
           BAD_AUTH);
    return OK;
}

void public_key_digest(const struct public_key_statement *statement,
                       uint8_t out[static PUBLIC_KEY_DIGEST_BYTES]) {
    const struct word message[] = {
        hash_of(SPAN_LIT("PublicKey(uint32 generation,uint64 appId,string name,string keyType,"
                         "uint32 version,bytes publicKey)")),
        word_of_number(statement->generation),
        word_of_number(statement->app_id),
        hash_of(span_str(statement->name)),
        hash_of(span_str(named_key_type_name(statement->type))),
        word_of_number(statement->version),
        hash_of(public_key_of(statement)),
    };
    write_cluster_digest(statement->chain_id, &statement->kms_registry, WORDS(message), out);
}

RC public_key_verify(const struct public_key_statement *statement,
                     const struct public_key_expected *expected, struct status *why) {
    uint8_t digest[PUBLIC_KEY_DIGEST_BYTES];
    public_key_digest(statement, digest);
    struct wallet signer = { 0 };
    char text[WALLET_TEXT_BYTES];
    const struct rc rc = eth_recover_hash(digest, &statement->signature, &signer);
    if (rc.err == E_CRYPTO) {
        status_set(why, STATUS_INTERNAL, "The statement's signature could not be checked.");
        return rc;
    }
    /* eth_recover_hash also accepts a v of 0 or 1, which the format and Solidity's ecrecover do not. */
    if (rc.err != E_OK || statement->signature.bytes[ETH_SIGNATURE_BYTES - 1] < ETH_V_BASE ||
        !wallet_equal(&signer, &expected->signer)) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "The statement is not signed by %s: it was changed, or is from another cluster "
                   "or generation.",
                   eth_format_checksummed(&expected->signer, text));
        return ERR(BAD_AUTH);
    }
    if (statement->app_id != expected->app_id ||
        !span_equal(span_str(statement->name), expected->name)) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "The statement is about another key: \"%s\" of app %llu.", statement->name,
                   (unsigned long long)statement->app_id);
        return ERR(BAD_AUTH);
    }
    return OK;
}

/* Parses "GENERATION=0x...". */
static RC read_pin(struct span pin, uint64_t *generation, struct wallet *signer) {
    const struct span rest = text_find(pin, "=");
    ENSURE(rest.len > 0, MALFORMED);
    TRY(bytes_parse_decimal((struct span){ pin.ptr, pin.len - rest.len }, GENERATION_MAX,
                            generation));
    return text_read_wallet((struct span){ rest.ptr + 1, rest.len - 1 }, signer);
}

/* A pin names its generation, so that the signer of a leaked generation cannot sign for a later one. */
RC public_key_select_signer(struct span pins, uint32_t generation, struct wallet *out,
                            struct status *why) {
    bool is_pinned[GENERATION_MAX + 1] = { false };
    if (text_read_wallet(pins, out).err == E_OK) {
        return OK;
    }
    bool is_valid = pins.len > 0;
    for (struct span pin = SPAN_EMPTY; is_valid && text_next(&pins, &pin);) {
        uint64_t number = 0;
        struct wallet signer = { 0 };
        is_valid = read_pin(pin, &number, &signer).err == E_OK && !is_pinned[number];
        if (is_valid) {
            is_pinned[number] = true;
            *out = number == generation ? signer : *out;
        }
    }
    if (!is_valid) {
        return FAIL(why, INVALID,
                    "The signer must be 0x and 40 hex digits, or a list such as 0=0x...,1=0x... "
                    "with one address for each generation.");
    }
    if (generation > GENERATION_MAX || !is_pinned[generation]) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "The statement is of generation %lu, for which no signer is pinned.",
                   (unsigned long)generation);
        return ERR(BAD_AUTH);
    }
    return OK;
}

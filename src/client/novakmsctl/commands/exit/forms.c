/* SPDX-License-Identifier: Apache-2.0 */
/* The forms of private keys (forms.h). */
#include "novakmsctl/commands/exit/forms.h"

#include <ctype.h>

#include <nettle/ctr.h>
#include <nettle/nettle-meta.h>
#include <sodium.h>

#include "base/hex.h"
#include "base/text.h"
#include "crypto/random.h"
#include "crypto/sha256.h"
#include "formats/private_key.h"
#include "libnovakms/api/address.h"
#include "novakmsctl/commands/recovery/key.h"

/* The usual cost of a keystore: 256 MiB. */
#define SCRYPT_N 262144u
#define SCRYPT_R 8u
#define KEY_BYTES ((size_t)KDF_NAMED_KEY_BYTES)

void exit_key_close(struct exit_key *key) {
    secret_wipe(key, sizeof(*key));
}

/* ---- Ethereum's keystore, version 3 ---- */

enum ctl_exit exit_password_read(const char *path, struct exit_password *out) {
    AUTO(secret_close) struct secret buffer = { 0 };
    struct span text = SPAN_EMPTY;
    CTL_TRY(ctl_read_secret(path, &buffer, &text));
    while (text.len > 0 && (text.ptr[text.len - 1] == '\n' || text.ptr[text.len - 1] == '\r')) {
        text.len--;
    }
    /* Wallets differ in what they strip from such a file. */
    if (text.len == 0 || text_trim(text).len != text.len || !span_is_utf8(text) ||
        memchr(text.ptr, '\n', text.len) != NULL) {
        return EXIT_FAIL(USAGE, "--password-file must have one line of UTF-8, without a byte-order "
                                "mark or white space around it.");
    }
    CTL_TRY(exit_must(random_bytes(out->salt, sizeof(out->salt))));
    if (sodium_init() < 0 || crypto_pwhash_scryptsalsa208sha256_ll(
                                 text.ptr, text.len, out->salt, sizeof(out->salt), SCRYPT_N,
                                 SCRYPT_R, 1, out->key, sizeof(out->key)) != 0) {
        return EXIT_FAIL(OTHER, "out of memory: a keystore needs 256 MiB.");
    }
    return CTL_DONE;
}

static const char *hex(const uint8_t *bytes, size_t len, char *text) {
    hex_encode((struct span){ bytes, len }, text);
    return text;
}

static RC write_keystore(const struct exit_password *password, struct exit_key *key) {
    uint8_t counter[AES_BLOCK_SIZE];
    uint8_t uuid[16];
    uint8_t ciphertext[KEY_BYTES];
    uint8_t mac[KECCAK256_BYTES];
    char texts[6][HEX_TEXT_BYTES(KEY_BYTES)];
    TRY(random_bytes(counter, sizeof(counter)));
    TRY(random_bytes(uuid, sizeof(uuid)));
    const char *iv = hex(counter, sizeof(counter), texts[0]);
    const char *id = hex(uuid, sizeof(uuid), texts[1]);

    struct aes128_ctx aes;
    aes128_set_encrypt_key(&aes, password->key);
    ctr_crypt(&aes, nettle_aes128.encrypt, AES_BLOCK_SIZE, counter, KEY_BYTES, ciphertext,
              key->bytes);
    secret_wipe(&aes, sizeof(aes));
    const struct span parts[] = { { password->key + AES128_KEY_SIZE, AES128_KEY_SIZE },
                                  { ciphertext, KEY_BYTES } };
    keccak256_parts(parts, 2, mac);

    const struct wallet address = eth_wallet_of_point(key->named.public_key);
    const int len = snprintf(
        key->text, sizeof(key->text),
        "{\"version\":3,\"id\":\"%.8s-%.4s-4%.3s-8%.3s-%.12s\",\"address\":\"%.40s\","
        "\"crypto\":{\"cipher\":\"aes-128-ctr\",\"cipherparams\":{\"iv\":\"%.32s\"},"
        "\"ciphertext\":\"%.64s\",\"kdf\":\"scrypt\",\"kdfparams\":{\"dklen\":32,"
        "\"n\":%u,\"r\":%u,\"p\":1,\"salt\":\"%.64s\"},\"mac\":\"%.64s\"}}",
        id, id + 8, id + 13, id + 17, id + 20, hex(address.bytes, WALLET_BYTES, texts[2]), iv,
        hex(ciphertext, KEY_BYTES, texts[3]), SCRYPT_N, SCRYPT_R,
        hex(password->salt, sizeof(password->salt), texts[4]), hex(mac, sizeof(mac), texts[5]));
    ENSURE(len > 0 && len < EXIT_KEY_TEXT_BYTES, TOO_BIG);
    return OK;
}

/* ---- The other forms ---- */

struct scratch {
    uint8_t bytes[KEY_BYTES + 2 + (size_t)2 * SHA256_BYTES];
};

static void scratch_close(struct scratch *scratch) {
    secret_wipe(scratch, sizeof(*scratch));
}

/* The network, the key, a mark for a compressed public key, and four bytes of a double SHA-256. */
static RC write_wif(bool is_mainnet, struct exit_key *key) {
    AUTO(scratch_close) struct scratch s = { .bytes = { is_mainnet ? 0x80 : 0xef } };
    const size_t len = 1 + KEY_BYTES + 1;
    uint8_t *first_hash = s.bytes + len + SHA256_BYTES;
    memcpy(s.bytes + 1, key->bytes, KEY_BYTES);
    s.bytes[len - 1] = 1;
    TRY(sha256((struct span){ s.bytes, len }, first_hash));
    TRY(sha256((struct span){ first_hash, SHA256_BYTES }, s.bytes + len));
    client_write_base58((struct span){ s.bytes, len + 4 }, key->text);
    return OK;
}

static RC write_age(struct exit_key *key) {
    bech32_write("age-secret-key-", key->bytes, key->text);
    for (char *c = key->text; *c != '\0'; c++) {
        *c = (char)toupper((unsigned char)*c);
    }
    return OK;
}

/* INVALID if the type has no such form. */
static RC write_form(const struct ctl_options *o, const struct exit_password *password,
                     struct exit_key *key) {
    const enum named_key_type type = key->named.type;
    const struct span pair = { key->named.secret.ed25519, sizeof(key->named.secret.ed25519) };
    struct writer w = { (uint8_t *)key->text, 0, sizeof(key->text) - 1 };
    memset(key->text, 0, sizeof(key->text));
    switch (o->exit.form == EXIT_FORM_DEFAULT && type == NAMED_KEY_AGE ? EXIT_FORM_AGE
                                                                       : o->exit.form) {
    case EXIT_FORM_DEFAULT:
    case EXIT_FORM_HEX:
        (void)hex(key->bytes, KEY_BYTES, key->text);
        break;
    case EXIT_FORM_KEYSTORE:
        return type == NAMED_KEY_SECP256K1 ? write_keystore(password, key) : ERR(INVALID);
    case EXIT_FORM_WIF:
        ENSURE(type == NAMED_KEY_SECP256K1, INVALID);
        return write_wif(o->keys.network.id == NOVAKMS_BITCOIN_MAINNET, key);
    case EXIT_FORM_SOLANA:
        return type == NAMED_KEY_ED25519 ? private_key_write_solana(&key->named, &w) : ERR(INVALID);
    case EXIT_FORM_BASE58:
        ENSURE(type == NAMED_KEY_ED25519, INVALID);
        client_write_base58(pair, key->text);
        break;
    case EXIT_FORM_PEM:
        return private_key_write_pem(&key->named, &w);
    case EXIT_FORM_AGE:
        return type == NAMED_KEY_AGE ? write_age(key) : ERR(INVALID);
    }
    return OK;
}

enum ctl_exit exit_key_format(const struct ctl_options *o, const struct exit_password *password,
                              struct exit_key *key) {
    const struct rc rc = write_form(o, password, key);
    if (rc.err == E_INVALID) {
        return EXIT_FAIL(
            USAGE, "a key of type %s has no such --form; --help lists the forms of each type.",
            named_key_type_name(key->named.type));
    }
    return exit_must(rc);
}

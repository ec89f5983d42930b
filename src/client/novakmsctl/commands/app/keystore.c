/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and decrypts an Ethereum keystore (keystore.h). */
#include "novakmsctl/commands/app/keystore.h"

#include <nettle/aes.h>
#include <nettle/ctr.h>
#include <nettle/nettle-meta.h>
#include <nettle/pbkdf2.h>
#include <sodium.h>

#include "base/text.h"

/* scrypt needs 128 * n * r bytes, and time in proportion to n * r * p. Both products are 2^21 in geth. */
#define SCRYPT_MEMORY_MAX (1u << 23)
#define SCRYPT_WORK_MAX (1u << 24)
#define SCRYPT_FACTOR_MAX 256u
#define PBKDF2_ITERATION_COUNT_MAX 10000000u
#define STRETCHED_BYTES 32u
#define DAMAGED "is a damaged keystore: \"%s\" is missing or invalid"

/* Names ignore letter case, because ethers writes "Crypto". Accepts any value, and NULL. */
static json_t *member(json_t *object, const char *name) {
    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at)) {
        if (text_is(span_str(json_object_iter_key(at)), name)) {
            return json_object_iter_value(at);
        }
    }
    return NULL;
}

static struct span text_of(json_t *object, const char *name) {
    const char *text = json_string_value(member(object, name));
    return span_str(text == NULL ? "" : text);
}

/* Reads a positive integer, also from a string. Larger ones than UINT32_MAX become that. */
static RC read_number(json_t *object, const char *name, uint32_t *out, struct status *why) {
    double number = json_number_value(member(object, name));
    uint64_t quoted = 0;
    if (bytes_parse_decimal(text_of(object, name), UINT64_MAX, &quoted).err == E_OK) {
        number = (double)quoted;
    }
    number = number < UINT32_MAX ? number : UINT32_MAX;
    if (number < 1 || number > (uint32_t)number) {
        return FAIL(why, MALFORMED, DAMAGED, name);
    }
    *out = (uint32_t)number;
    return OK;
}

static RC read_bytes(json_t *object, const char *name, size_t len_min, struct writer *out,
                     struct status *why) {
    const char *fault = "";
    if (text_read_hex(text_of(object, name), out, &fault).err != E_OK || out->len < len_min) {
        return FAIL(why, MALFORMED, DAMAGED, name);
    }
    return OK;
}

static RC read_scrypt(json_t *params, struct ctl_keystore *out, struct status *why) {
    TRY(read_number(params, "n", &out->n, why));
    TRY(read_number(params, "r", &out->r, why));
    TRY(read_number(params, "p", &out->p, why));
    const uint64_t memory = (uint64_t)out->n * out->r;
    if (out->r > SCRYPT_FACTOR_MAX || out->p > SCRYPT_FACTOR_MAX || memory > SCRYPT_MEMORY_MAX ||
        memory * out->p > SCRYPT_WORK_MAX) {
        return FAIL(
            why, TOO_BIG,
            "has excessive scrypt parameters. The limits are 2^23 for n*r (1 GiB), 2^24 "
            "for n*r*p, and 256 for r and p. Export the key again with a wallet's defaults");
    }
    return out->n > 1 && (out->n & (out->n - 1)) == 0 ? OK : FAIL(why, MALFORMED, DAMAGED, "n");
}

static RC read_kdf(json_t *crypto, struct ctl_keystore *out, struct status *why) {
    json_t *params = member(crypto, "kdfparams");
    struct writer salt = { out->salt, 0, sizeof(out->salt) };
    TRY(read_bytes(params, "salt", 1, &salt, why));
    out->salt_len = salt.len;
    out->is_scrypt = text_is(text_of(crypto, "kdf"), "scrypt");
    if (out->is_scrypt) {
        return read_scrypt(params, out, why);
    }
    if (!text_is(text_of(crypto, "kdf"), "pbkdf2") ||
        !text_is(text_of(params, "prf"), "hmac-sha256")) {
        return FAIL(why, MALFORMED, "uses neither scrypt nor PBKDF2 with HMAC-SHA-256");
    }
    TRY(read_number(params, "c", &out->n, why));
    if (out->n > PBKDF2_ITERATION_COUNT_MAX) {
        return FAIL(why, TOO_BIG,
                    "has more than %u PBKDF2 iterations. Export the key again with a wallet's "
                    "defaults",
                    PBKDF2_ITERATION_COUNT_MAX);
    }
    return OK;
}

RC ctl_keystore_parse(json_t *root, struct ctl_keystore *out, struct status *why) {
    *out = (struct ctl_keystore){ .r = 1, .p = 1 };
    json_t *crypto = member(root, "crypto");
    uint32_t version = 0;
    TRY(read_number(root, "version", &version, why));
    if (version == 4) {
        return FAIL(why, MALFORMED, "is a validator's keystore, and BLS keys are not supported");
    }
    if (version != 3 || !text_is(text_of(crypto, "cipher"), "aes-128-ctr")) {
        return FAIL(why, MALFORMED, "is not a keystore of version 3 with aes-128-ctr");
    }
    /* Some wallets treat the IV or the key as a number, and drop its leading zeros. */
    uint8_t iv_bytes[sizeof(out->iv)];
    struct writer iv = { iv_bytes, 0, sizeof(iv_bytes) };
    struct writer ciphertext = { out->ciphertext, 0, sizeof(out->ciphertext) };
    struct writer mac = { out->mac, 0, sizeof(out->mac) };
    TRY(read_bytes(member(crypto, "cipherparams"), "iv", 1, &iv, why));
    TRY(read_bytes(crypto, "ciphertext", ETH_KEY_BYTES - 4, &ciphertext, why));
    TRY(read_bytes(crypto, "mac", mac.bytes, &mac, why));
    memcpy(out->iv + iv.bytes - iv.len, iv.ptr, iv.len);
    out->ciphertext_len = ciphertext.len;
    return read_kdf(crypto, out, why);
}

struct stretched {
    uint8_t bytes[STRETCHED_BYTES]; /* A larger "dklen" would not change them. */
    struct aes128_ctx aes;
};

static void stretched_close(struct stretched *s) {
    secret_wipe(s, sizeof(*s));
}

RC ctl_keystore_open(const struct ctl_keystore *store, struct span password,
                     uint8_t key[static ETH_KEY_BYTES], struct status *why) {
    AUTO(stretched_close) struct stretched s = { 0 };
    password = password.len == 0 ? SPAN_LIT("") : password; /* The libraries refuse NULL. */
    if (!store->is_scrypt) {
        pbkdf2_hmac_sha256(password.len, password.ptr, store->n, store->salt_len, store->salt,
                           sizeof(s.bytes), s.bytes);
    } else if (sodium_init() < 0 ||
               crypto_pwhash_scryptsalsa208sha256_ll(password.ptr, password.len, store->salt,
                                                     store->salt_len, store->n, store->r, store->p,
                                                     s.bytes, sizeof(s.bytes)) != 0) {
        return FAIL(why, NOMEM, "needs more memory for scrypt than this process can get");
    }
    const size_t len = store->ciphertext_len;
    const struct span parts[] = { { s.bytes + AES128_KEY_SIZE, AES128_KEY_SIZE },
                                  { store->ciphertext, len } };
    uint8_t mac[KECCAK256_BYTES];
    keccak256_parts(parts, 2, mac);
    if (!secret_equal(mac, store->mac, sizeof(mac))) {
        return FAIL(why, BAD_AUTH,
                    "cannot be decrypted: the password is wrong, or the file is damaged");
    }
    uint8_t counter[AES_BLOCK_SIZE];
    memcpy(counter, store->iv, sizeof(counter));
    memset(key, 0, ETH_KEY_BYTES);
    aes128_set_encrypt_key(&s.aes, s.bytes);
    ctr_crypt(&s.aes, nettle_aes128.encrypt, AES_BLOCK_SIZE, counter, len,
              key + ETH_KEY_BYTES - len, store->ciphertext);
    return OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* identity_ticket_verify, for any time and any extension of up to 96 bytes. The stubs of SHA-256 and HMAC
 * return any value and record their input. The search for the extension and base/secret are stubs too. */
#include "crypto/hkdf.h"
#include "identity/binding.h"
#include "identity/ticket.h"
#include "proof.h"

#define EXTENSION_BYTES_MAX 96
#define FIELDS_BYTES (IDENTITY_TICKET_BYTES - SHA256_BYTES)

static struct span extension;
static struct span hashed;
static uint8_t hash[SHA256_BYTES];
static struct span mac_key;
static uint8_t mac_input[FIELDS_BYTES + SHA256_BYTES];
static size_t mac_input_len;
static uint8_t mac_output[SHA256_BYTES];

static void choose_digest(uint8_t *out, uint8_t *copy) {
    for (size_t i = 0; i < SHA256_BYTES; i++) {
        out[i] = nondet_u8();
        copy[i] = out[i];
    }
}

RC identity_find_extension(const mbedtls_x509_crt *crt, struct span oid, struct span *value) {
    *value = extension;
    return nondet_bool() ? OK : ERR(NOT_FOUND);
}

EXPORTED(RC stub_sha256(struct span data, uint8_t *out)) {
    hashed = data;
    choose_digest(out, hash);
    return OK;
}

void hmac_start(struct hmac *mac, struct span key) {
    mac_key = key;
    mac_input_len = 0;
}

void hmac_add(struct hmac *mac, struct span part) {
    for (size_t i = 0; i < part.len; i++) {
        mac_input[mac_input_len++] = part.ptr[i];
    }
}

void hmac_finish(struct hmac *mac, uint8_t out[static SHA256_BYTES]) {
    choose_digest(out, mac_output);
}

void secret_wipe(void *ptr, size_t len) {
    memset(ptr, 0, len);
}

bool secret_equal(const uint8_t *a, const uint8_t *b, size_t len) {
    uint8_t difference = 0;
    for (size_t i = 0; i < len; i++) {
        difference |= a[i] ^ b[i];
    }
    return difference == 0;
}

static bool is_mac_input(const struct identity_ticket *ticket) {
    uint64_t app_id = 0;
    uint64_t expires_at_ms = 0;
    for (size_t i = GRANT_HASH_BYTES; i < GRANT_HASH_BYTES + 8; i++) {
        app_id = app_id << 8 | mac_input[i];
        expires_at_ms = expires_at_ms << 8 | mac_input[i + 8];
    }
    return secret_equal(mac_input, ticket->grant_hash, GRANT_HASH_BYTES) &&
           ticket->app_id == app_id && ticket->expires_at_ms == expires_at_ms;
}

EXPORTED(void prove_ticket(void)) {
    static uint8_t tls_key[91];
    static uint8_t node_key[IDENTITY_TICKET_KEY_BYTES];
    const mbedtls_x509_crt crt = { .pk_raw = { .p = tls_key, .len = sizeof(tls_key) } };
    const struct secret key = { .ptr = node_key, .len = sizeof(node_key) };
    const uint64_t now_ms = nondet_u64();
    struct identity_ticket ticket;
    struct status why;
    extension = proof_short_input(EXTENSION_BYTES_MAX);
    ASSUME(identity_ticket_verify(&crt, &key, now_ms, &ticket, &why).err == E_OK);
    CLAIM("the ticket has not expired", now_ms < ticket.expires_at_ms);
    CLAIM("the MAC uses the node's key", mac_key.ptr == key.ptr && mac_key.len == key.len);
    CLAIM("the MAC covers the fields", is_mac_input(&ticket));
    CLAIM("the TLS key is hashed", hashed.ptr == tls_key && hashed.len == sizeof(tls_key));
    CLAIM("the MAC covers the TLS key", secret_equal(mac_input + FIELDS_BYTES, hash, SHA256_BYTES));
    CLAIM("the whole MAC matches",
          secret_equal(extension.ptr + FIELDS_BYTES, mac_output, SHA256_BYTES));
    REACHABLE();
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Generates a credential's key and writes its X.509 certificate. See credential.h. */
#include "identity/credential.h"

#include <arpa/inet.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "base/secret.h"
#include "crypto/mbed.h"
#include "crypto/random.h"
#include "crypto/sha256.h"
#include "identity/binding.h"
#include "identity/der.h"

#define SPKI_BYTES_MAX 128
#define CRT_BYTES_MAX 2048
#define SERIAL_BYTES 16
#define HOST_SHOWN_BYTES 104
/* The name has a DER header of three bytes, and the enclosing sequence one of four. */
#define SAN_BYTES_MAX (IDENTITY_HOST_BYTES_MAX + 7)
#define EXTENSION_BYTES_MAX (SAN_BYTES_MAX + 64)
/* "20260101000000Z" and its NUL. */
#define DATE_BYTES 16

/* The parts of a certificate (RFC 5280, section 4.1) that are the same in all of ours. */
#define VERSION_3 SPAN_LIT("\xa0\x03\x02\x01\x02")
/* Without parameters (RFC 5758, section 3.2). mbedTLS before 3.5 writes a NULL there, which strict
 * parsers refuse; so certificates are written here. */
#define ECDSA_WITH_SHA256 SPAN_LIT("\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x02")
/* CN=nova-kms */
#define SUBJECT SPAN_LIT("\x30\x13\x31\x11\x30\x0f\x06\x03\x55\x04\x03\x0c\x08nova-kms")
/* CA:FALSE */
#define BASIC_CONSTRAINTS SPAN_LIT("\x30\x09\x06\x03\x55\x1d\x13\x04\x02\x30\x00")
/* Critical: digitalSignature. */
#define KEY_USAGE SPAN_LIT("\x30\x0e\x06\x03\x55\x1d\x0f\x01\x01\xff\x04\x04\x03\x02\x07\x80")
#define SUBJECT_ALT_NAME_OID SPAN_LIT("\x55\x1d\x11")

struct identity_credential {
    atomic_uint ref_count;
    mbedtls_pk_context key;
    mbedtls_x509_crt crt;
    struct envelope_key offered; /* Closed without an offer. */
    struct wallet wallet;
    uint64_t not_before_unix_s;
    uint64_t not_after_unix_s;
};

/* What differs between certificates of one key. All of it is borrowed. */
struct contents {
    const char *host;
    uint64_t not_before_unix_s;
    uint64_t not_after_unix_s;
    struct span binding;
    struct span tee_oid; /* An offer's, a proof's or a ticket's. */
    struct span tee;     /* Empty: none of them. */
};

static const uint8_t ticket_oid[] = { IDENTITY_OID_ARC_DER, 4 };
const struct span identity_ticket_oid_der = { ticket_oid, sizeof(ticket_oid) };

struct identity_credential *identity_credential_ref(struct identity_credential *credential) {
    unsigned before = atomic_fetch_add_explicit(&credential->ref_count, 1, memory_order_relaxed);
    ASSERT(before > 0);
    return credential;
}

void identity_credential_close(struct identity_credential **credential) {
    struct identity_credential *c = *credential;
    *credential = NULL;
    if (c == NULL) {
        return;
    }
    /* Each thread releases its writes, and the last one acquires them all before it frees. */
    if (atomic_fetch_sub_explicit(&c->ref_count, 1, memory_order_acq_rel) > 1) {
        return;
    }
    mbedtls_x509_crt_free(&c->crt);
    mbedtls_pk_free(&c->key); /* Wipes the private key. */
    envelope_key_close(&c->offered);
    free(c);
}

mbedtls_x509_crt *identity_credential_crt(struct identity_credential *credential) {
    return &credential->crt;
}

mbedtls_pk_context *identity_credential_key(struct identity_credential *credential) {
    return &credential->key;
}

const struct envelope_key *
identity_credential_offered(const struct identity_credential *credential) {
    return credential->offered.scalar.ptr != NULL ? &credential->offered : NULL;
}

const struct wallet *identity_credential_wallet(const struct identity_credential *credential) {
    return &credential->wallet;
}

uint64_t identity_credential_not_after_unix_s(const struct identity_credential *credential) {
    return credential->not_after_unix_s;
}

static bool is_dns_name(struct span host) {
    for (size_t i = 0; i < host.len; i++) {
        uint8_t c = host.ptr[i];
        bool allowed = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                       c == '-' || c == '.' || c == '_';
        if (!allowed) {
            return false;
        }
    }
    return host.len > 0 && host.len <= IDENTITY_HOST_BYTES_MAX;
}

/* Writes GeneralNames with a single name (RFC 5280, section 4.2.1.6). */
static RC write_san(struct writer *out, const char *host) {
    uint8_t name[SAN_BYTES_MAX];
    uint8_t address[16];
    struct writer w = { name, 0, sizeof(name) };
    if (inet_pton(AF_INET, host, address) == 1) {
        TRY(der_write(&w, DER_IP_ADDRESS, (struct span){ address, 4 }));
    } else if (inet_pton(AF_INET6, host, address) == 1) {
        TRY(der_write(&w, DER_IP_ADDRESS, (struct span){ address, 16 }));
    } else {
        ENSURE(is_dns_name(span_str(host)), BAD_CONFIG);
        TRY(der_write(&w, DER_DNS_NAME, span_str(host)));
    }
    return der_write(out, DER_SEQUENCE, writer_span(&w));
}

static RC generate_key(mbedtls_pk_context *key) {
    uint8_t scalar[MBED_P256_SCALAR_BYTES];
    const struct rc rc = mbed_key_generate(key, scalar, sizeof(scalar));
    secret_wipe(scalar, sizeof(scalar));
    return rc;
}

/* Writes the key's SubjectPublicKeyInfo into buf, and points *out at it. */
static RC spki_of(mbedtls_pk_context *key, uint8_t buf[static SPKI_BYTES_MAX], struct span *out) {
    int len = mbedtls_pk_write_pubkey_der(key, buf, SPKI_BYTES_MAX); /* At the end of buf. */
    ENSURE(len > 0, CRYPTO);
    *out = (struct span){ buf + SPKI_BYTES_MAX - (size_t)len, (size_t)len };
    return OK;
}

/* Has the signer sign the claim about the key. Writes the extension's value. */
static RC bind_key(mbedtls_pk_context *key, const struct identity_credential_cfg *cfg,
                   struct writer *out) {
    uint8_t buf[SPKI_BYTES_MAX];
    struct span spki = SPAN_EMPTY;
    TRY(spki_of(key, buf, &spki));
    const struct identity_claim claim = {
        cfg->chain_id,
        spki,
        cfg->not_before_unix_s,
        cfg->not_before_unix_s + cfg->lifetime_s,
    };
    char text_buf[IDENTITY_TEXT_BYTES];
    struct span text = SPAN_EMPTY;
    TRY(identity_claim_text(&claim, text_buf, &text));
    struct identity_binding binding = {
        cfg->signer->wallet, claim.not_before_unix_s, claim.not_after_unix_s, { { 0 } }
    };
    TRY(cfg->signer->sign_text(cfg->signer->ctx, text, &binding.signature));
    return identity_binding_encode(&binding, out);
}

/* RFC 5280, section 4.1.2.5: years have two digits until 2049, then four. */
static RC write_date(struct writer *w, uint64_t unix_s) {
    ENSURE(unix_s <= INT64_MAX, BAD_CONFIG);
    time_t t = (time_t)unix_s;
    struct tm utc = { 0 };
    ENSURE(gmtime_r(&t, &utc) != NULL, BAD_CONFIG);
    char text[DATE_BYTES];
    /* 0 for years of five digits, which certificates cannot hold. */
    ENSURE(strftime(text, sizeof(text), "%Y%m%d%H%M%SZ", &utc) == DATE_BYTES - 1, BAD_CONFIG);
    if (utc.tm_year + 1900 < 2050) {
        return der_write(w, DER_UTC_TIME, span_str(text + 2));
    }
    return der_write(w, DER_GENERALIZED_TIME, span_str(text));
}

static RC write_validity(struct writer *out, const struct contents *contents) {
    uint8_t buf[2 * (DATE_BYTES + 2)];
    struct writer w = { buf, 0, sizeof(buf) };
    TRY(write_date(&w, contents->not_before_unix_s));
    TRY(write_date(&w, contents->not_after_unix_s));
    return der_write(out, DER_SEQUENCE, writer_span(&w));
}

static RC write_serial(struct writer *out) {
    uint8_t serial[SERIAL_BYTES];
    TRY(random_bytes(serial, sizeof(serial)));
    serial[0] = (uint8_t)((serial[0] & 0x7f) | 0x40); /* Positive, and always of full length. */
    return der_write(out, DER_INTEGER, (struct span){ serial, sizeof(serial) });
}

static RC write_extension(struct writer *out, struct span oid, struct span value) {
    uint8_t buf[EXTENSION_BYTES_MAX];
    struct writer w = { buf, 0, sizeof(buf) };
    TRY(der_write(&w, DER_OID, oid));
    TRY(der_write(&w, DER_OCTET_STRING, value));
    return der_write(out, DER_SEQUENCE, writer_span(&w));
}

static RC write_extensions(struct writer *out, const struct contents *contents) {
    const char *host = contents->host;
    uint8_t buf[CRT_BYTES_MAX];
    struct writer list = { buf, 0, sizeof(buf) };
    TRY(write_span(&list, BASIC_CONSTRAINTS));
    TRY(write_span(&list, KEY_USAGE));
    if (host != NULL && host[0] != '\0') {
        uint8_t san[SAN_BYTES_MAX];
        struct writer w = { san, 0, sizeof(san) };
        TRY(write_san(&w, host));
        TRY(write_extension(&list, SUBJECT_ALT_NAME_OID, writer_span(&w)));
    }
    TRY(write_extension(&list, identity_oid_der, contents->binding));
    if (contents->tee.len > 0) {
        TRY(write_extension(&list, contents->tee_oid, contents->tee));
    }
    uint8_t sequence_buf[CRT_BYTES_MAX];
    struct writer sequence = { sequence_buf, 0, sizeof(sequence_buf) };
    TRY(der_write(&sequence, DER_SEQUENCE, writer_span(&list)));
    return der_write(out, DER_EXTENSIONS, writer_span(&sequence));
}

/* Writes the signed part of the certificate (TBSCertificate). */
static RC write_body(struct writer *out, mbedtls_pk_context *key, const struct contents *contents) {
    uint8_t spki_buf[SPKI_BYTES_MAX];
    struct span spki = SPAN_EMPTY;
    TRY(spki_of(key, spki_buf, &spki));
    uint8_t buf[CRT_BYTES_MAX];
    struct writer w = { buf, 0, sizeof(buf) };
    TRY(write_span(&w, VERSION_3));
    TRY(write_serial(&w));
    TRY(write_span(&w, ECDSA_WITH_SHA256));
    TRY(write_span(&w, SUBJECT)); /* As issuer. */
    TRY(write_validity(&w, contents));
    TRY(write_span(&w, SUBJECT));
    TRY(write_span(&w, spki));
    TRY(write_extensions(&w, contents));
    return der_write(out, DER_SEQUENCE, writer_span(&w));
}

/* This first signature also makes mbedTLS 2.28 fill the key's table of multiples, which it would
 * otherwise do in whichever threads sign first. */
static RC write_signature(struct writer *out, mbedtls_pk_context *key, struct span body) {
    uint8_t hash[SHA256_BYTES];
    TRY(sha256(body, hash));
    uint8_t bits[1 + MBEDTLS_PK_SIGNATURE_MAX_SIZE] = { 0 }; /* bits[0] = 0: no unused bits. */
    size_t len = 0;
    TRY(mbed_key_sign(key, (struct span){ hash, sizeof(hash) }, bits + 1, &len));
    return der_write(out, DER_BIT_STRING, (struct span){ bits, 1 + len });
}

static RC make_certificate(mbedtls_pk_context *key, const struct contents *contents,
                           mbedtls_x509_crt *out) {
    uint8_t buf[CRT_BYTES_MAX];
    struct writer w = { buf, 0, sizeof(buf) };
    TRY(write_body(&w, key, contents));
    const struct span body = writer_span(&w);
    TRY(write_span(&w, ECDSA_WITH_SHA256));
    TRY(write_signature(&w, key, body));
    uint8_t der_buf[CRT_BYTES_MAX];
    struct writer der = { der_buf, 0, sizeof(der_buf) };
    TRY(der_write(&der, DER_SEQUENCE, writer_span(&w)));
    ENSURE(mbedtls_x509_crt_parse_der(out, der.ptr, der.len) == 0, CRYPTO);
    return OK;
}

static RC check_cfg(const struct identity_credential_cfg *cfg, struct status *why) {
    if (cfg->lifetime_s == 0 || cfg->lifetime_s > IDENTITY_SPAN_S_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "A certificate's lifetime of %u s is not allowed: 1 to %u s.", cfg->lifetime_s,
                   IDENTITY_SPAN_S_MAX);
        return ERR(BAD_CONFIG);
    }
    uint8_t san[SAN_BYTES_MAX];
    struct writer w = { san, 0, sizeof(san) };
    bool has_host = cfg->host != NULL && cfg->host[0] != '\0';
    if (has_host && write_san(&w, cfg->host).err != E_OK) {
        char host[HOST_SHOWN_BYTES];
        text_copy(cfg->host, host, sizeof(host));
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "The host \"%s\" is not allowed: a DNS name, or an IPv4 or IPv6 address "
                   "without brackets and port.",
                   host);
        return ERR(BAD_CONFIG);
    }
    return OK;
}

/* Verifies the certificate as a peer would. This detects a signer that uses another wallet. */
static RC check_result(struct identity_credential *c, const struct identity_credential_cfg *cfg,
                       struct status *why) {
    const struct identity_verify_cfg verify = { cfg->chain_id, cfg->not_before_unix_s, 0 };
    struct identity_peer peer;
    TRY(identity_verify(&c->crt, &verify, &peer, why));
    c->wallet = peer.wallet;
    c->not_before_unix_s = peer.not_before_unix_s;
    c->not_after_unix_s = peer.not_after_unix_s;
    return OK;
}

/* Writes the extension's value, or nothing. */
static RC make_offer(struct identity_credential *c, const struct identity_credential_cfg *cfg,
                     struct writer *out) {
    if (cfg->offer == IDENTITY_OFFER_NONE) {
        return OK;
    }
    ASSERT(cfg->offer_key_init != NULL);
    TRY(cfg->offer_key_init(&c->offered));
    const struct identity_tee_offer offer = { .is_required = cfg->offer == IDENTITY_OFFER_REQUIRED,
                                              .key = c->offered.public_key };
    return identity_tee_offer_write(&offer, out);
}

static RC fill(struct identity_credential *c, const struct identity_credential_cfg *cfg,
               struct status *why) {
    uint8_t value[IDENTITY_BINDING_BYTES_MAX];
    struct writer binding = { value, 0, sizeof(value) };
    uint8_t offer_value[IDENTITY_TEE_OFFER_BYTES];
    struct writer offer = { offer_value, 0, sizeof(offer_value) };
    status_set(why, STATUS_INTERNAL, "The TLS key could not be made.");
    TRY(generate_key(&c->key));
    TRY(make_offer(c, cfg, &offer));
    status_set(why, STATUS_UNAVAILABLE, "The wallet's signer did not sign the TLS key.");
    TRY(bind_key(&c->key, cfg, &binding));
    status_set(why, STATUS_INTERNAL, "The TLS key's certificate could not be made.");
    bool is_host_too_long =
        offer.len > 0 && cfg->host != NULL && strlen(cfg->host) > IDENTITY_OFFER_HOST_BYTES_MAX;
    const struct contents contents = {
        .host = is_host_too_long ? NULL : cfg->host,
        .not_before_unix_s = cfg->not_before_unix_s,
        .not_after_unix_s = cfg->not_before_unix_s + cfg->lifetime_s,
        .binding = writer_span(&binding),
        .tee_oid = identity_tee_offer_oid_der,
        .tee = writer_span(&offer),
    };
    TRY(make_certificate(&c->key, &contents, &c->crt));
    return check_result(c, cfg, why);
}

RC identity_credential_make(struct identity_credential **out,
                            const struct identity_credential_cfg *cfg, struct status *why) {
    *out = NULL;
    TRY(check_cfg(cfg, why));
    AUTO(identity_credential_close) struct identity_credential *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        status_set(why, STATUS_INTERNAL, "Out of memory for a TLS key.");
        return ERR(NOMEM);
    }
    atomic_init(&c->ref_count, 1);
    mbedtls_pk_init(&c->key);
    mbedtls_x509_crt_init(&c->crt);
    TRY(fill(c, cfg, why));
    *out = c;
    c = NULL;
    return OK;
}

/* Makes another certificate for a client's key and binding, with one more extension. */
static RC reissue(struct identity_credential *credential, struct span oid, struct span value,
                  mbedtls_x509_crt *out) {
    struct contents contents = {
        .not_before_unix_s = credential->not_before_unix_s,
        .not_after_unix_s = credential->not_after_unix_s,
        .tee_oid = oid,
        .tee = value,
    };
    TRY(identity_find_extension(&credential->crt, identity_oid_der, &contents.binding));
    return make_certificate(&credential->key, &contents, out);
}

RC identity_credential_prove(struct identity_credential *credential,
                             const struct identity_tee_offer *offer,
                             const struct identity_tee_prover *prover, mbedtls_x509_crt *out,
                             struct status *why) {
    uint8_t value[IDENTITY_TEE_PROOF_BYTES];
    struct writer proof = { value, 0, sizeof(value) };
    TRY(identity_tee_prove(&credential->crt, offer, prover, &proof, why));
    return reissue(credential, identity_tee_proof_oid_der, writer_span(&proof), out);
}

RC identity_credential_add_ticket(struct identity_credential *credential, struct span ticket,
                                  mbedtls_x509_crt *out) {
    ENSURE(ticket.len > 0 && ticket.len <= IDENTITY_TICKET_BYTES_MAX, MALFORMED);
    return reissue(credential, identity_ticket_oid_der, ticket, out);
}

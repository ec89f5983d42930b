/* SPDX-License-Identifier: Apache-2.0 */
/* The certificate chain and the documents of the simulated security module. See nsm.h. */
#include "nsm.h"

#include <nettle/sha2.h>

#include "base/clock.h"
#include "cbor.h"
#include "crypto/random.h"

#define HOUR_S UINT64_C(3600)
#define DAY_S (24 * HOUR_S)
#define ROOT_NOT_BEFORE_UNIX_S 1577836800u /* 2020-01-01 */
#define ROOT_NOT_AFTER_UNIX_S 2524521600u  /* 2049-12-31 */
#define CA_USAGE (PKI_DIGITAL_SIGNATURE | PKI_KEY_CERT_SIGN | PKI_CRL_SIGN)
#define LEAF_IDX (NSM_CHAIN_COUNT - 1)
#define IMAGE_PCR_COUNT 5
#define DEBUG_PCR_COUNT 3
#define FIELD_COUNT 9
#define PROTECTED_HEADER "\xa1\x01\x38\x22" /* {1 (algorithm): -35 (ES384)} */

void nsm_set_image(struct nsm_cfg *cfg, const char *name) {
    for (size_t i = 0; i < IMAGE_PCR_COUNT; i++) {
        const uint8_t label[] = { 'P', 'C', 'R', (uint8_t)('0' + i), ':' };
        struct sha384_ctx sha = { 0 };
        sha384_init(&sha);
        sha384_update(&sha, sizeof(label), label);
        sha384_update(&sha, strlen(name), (const uint8_t *)name);
        sha384_digest(&sha, NSM_PCR_BYTES, cfg->pcrs[i]);
    }
}

bool nsm_set_fault(struct nsm_cfg *cfg, const char *name) {
#define NAME(id, text) text,
    static const char *const names[] = { NSM_FAULT_MAP(NAME) };
#undef NAME
    for (size_t i = 0; i < NSM_FAULT_COUNT; i++) {
        if (strcmp(names[i], name) == 0) {
            cfg->fault = (enum nsm_fault)i;
            return true;
        }
    }
    return false;
}

/* ---- The chain ---- */

/* The lifetimes of AWS's certificates below the root. */
static const struct level {
    const char *name;
    uint64_t age_s;
    uint64_t lifetime_s;
} levels[NSM_CHAIN_COUNT - 1] = {
    { "region.odyn-sim.invalid", 2 * DAY_S, 20 * DAY_S },
    { "zone.odyn-sim.invalid", DAY_S / 2, 6 * DAY_S },
    { "instance.odyn-sim.invalid", HOUR_S, DAY_S },
    { "enclave.odyn-sim.invalid", 3, 3 * HOUR_S + 3 },
};

static RC keep(struct nsm *nsm, size_t idx, const struct pki_certificate *certificate) {
    struct writer w = { nsm->chain[idx], 0, sizeof(nsm->chain[idx]) };
    TRY(pki_write_certificate(certificate, &w));
    nsm->chain_lens[idx] = w.len;
    return OK;
}

static RC issue_chain(struct nsm *nsm, uint64_t now_unix_s) {
    const enum nsm_fault fault = nsm->cfg.fault;
    const char *issuer = fault == NSM_FAULT_ROOT ? "another root" : NSM_ROOT_NAME;
    struct pki_key signer = { 0 };
    pki_key_from_seed(&signer, span_str(issuer));
    TRY(keep(nsm, 0,
             &(struct pki_certificate){ .subject = issuer,
                                        .issuer = issuer,
                                        .key = &signer,
                                        .signer = &signer,
                                        .not_before_unix_s = ROOT_NOT_BEFORE_UNIX_S,
                                        .not_after_unix_s = ROOT_NOT_AFTER_UNIX_S,
                                        .is_ca = true,
                                        .key_usage = CA_USAGE }));
    for (size_t i = 1; i < NSM_CHAIN_COUNT; i++) {
        const struct level *level = &levels[i - 1];
        const bool is_ca = i < LEAF_IDX;
        uint8_t seed[32];
        TRY(random_bytes(seed, sizeof(seed)));
        pki_key_from_seed(&nsm->leaf_key, (struct span){ seed, sizeof(seed) });
        const struct pki_certificate certificate = {
            .subject = level->name,
            .issuer = issuer,
            .key = &nsm->leaf_key,
            .signer = !is_ca && fault == NSM_FAULT_CHAIN ? &nsm->leaf_key : &signer,
            .not_before_unix_s = now_unix_s - level->age_s,
            .not_after_unix_s = now_unix_s - level->age_s + level->lifetime_s,
            .is_ca = is_ca,
            .has_path_len = is_ca,
            .path_len = (uint8_t)(is_ca ? LEAF_IDX - 1 - i : 0),
            .key_usage = is_ca ? CA_USAGE : PKI_DIGITAL_SIGNATURE | PKI_NON_REPUDIATION,
        };
        TRY(keep(nsm, i, &certificate));
        issuer = level->name;
        signer = nsm->leaf_key;
    }
    nsm->issued_unix_s = now_unix_s;
    nsm->issued_fault = fault;
    return OK;
}

/* ---- Documents ---- */

static RC write_pcrs(const struct nsm_cfg *cfg, struct writer *w) {
    static const uint8_t zeros[NSM_PCR_BYTES];
    TRY(cbor_write_text(w, "pcrs"));
    TRY(cbor_write_map(w, NSM_PCR_COUNT));
    for (size_t i = 0; i < NSM_PCR_COUNT; i++) {
        const bool is_hidden = cfg->is_debug_mode && i < DEBUG_PCR_COUNT;
        TRY(cbor_write_uint(w, i));
        TRY(cbor_write_bytes(w, (struct span){ is_hidden ? zeros : cfg->pcrs[i], NSM_PCR_BYTES }));
    }
    return OK;
}

static RC write_chain(const struct nsm *nsm, struct writer *w) {
    TRY(cbor_write_text(w, "certificate"));
    TRY(cbor_write_bytes(w, (struct span){ nsm->chain[LEAF_IDX], nsm->chain_lens[LEAF_IDX] }));
    TRY(cbor_write_text(w, "cabundle"));
    TRY(cbor_write_array(w, LEAF_IDX));
    for (size_t i = 0; i < LEAF_IDX; i++) {
        TRY(cbor_write_bytes(w, (struct span){ nsm->chain[i], nsm->chain_lens[i] }));
    }
    return OK;
}

static RC write_optional(struct writer *w, const char *name, struct span value) {
    TRY(cbor_write_text(w, name));
    return value.len == 0 ? cbor_write_null(w) : cbor_write_bytes(w, value);
}

static RC write_payload(const struct nsm *nsm, const struct nsm_request *request,
                        uint64_t now_unix_ms, struct writer *w) {
    const struct nsm_cfg *cfg = &nsm->cfg;
    TRY(cfg->is_indefinite ? write_u8(w, CBOR_INDEFINITE_MAP) : cbor_write_map(w, FIELD_COUNT));
    TRY(cbor_write_text(w, "module_id"));
    TRY(cbor_write_text(w, "odyn-sim-development-only"));
    TRY(cbor_write_text(w, "digest"));
    TRY(cbor_write_text(w, "SHA384"));
    TRY(cbor_write_text(w, "timestamp"));
    TRY(cbor_write_uint(w, now_unix_ms));
    TRY(write_pcrs(cfg, w));
    TRY(write_chain(nsm, w));
    TRY(write_optional(w, "public_key", request->public_key));
    TRY(write_optional(w, "user_data", request->user_data));
    TRY(write_optional(w, "nonce", cfg->fault == NSM_FAULT_NONCE ? SPAN_EMPTY : request->nonce));
    return cfg->is_indefinite ? write_u8(w, CBOR_BREAK) : OK;
}

/* RFC 9052, section 4.4. */
static RC sign(const struct nsm *nsm, struct span payload,
               uint8_t signature[static PKI_SIGNATURE_BYTES]) {
    uint8_t bytes[NSM_DOCUMENT_BYTES_MAX];
    struct writer w = { bytes, 0, sizeof(bytes) };
    TRY(cbor_write_array(&w, 4));
    TRY(cbor_write_text(&w, "Signature1"));
    TRY(cbor_write_bytes(&w, SPAN_LIT(PROTECTED_HEADER)));
    TRY(cbor_write_bytes(&w, SPAN_EMPTY));
    TRY(cbor_write_bytes(&w, payload));
    pki_sign(&nsm->leaf_key, writer_span(&w), signature);
    if (nsm->cfg.fault == NSM_FAULT_SIGNATURE) {
        signature[PKI_SIGNATURE_BYTES - 1] ^= 1;
    }
    return OK;
}

RC nsm_attest(struct nsm *nsm, const struct nsm_request *request, struct writer *w) {
    ENSURE(request->nonce.len <= NSM_NONCE_BYTES_MAX, TOO_BIG);
    ENSURE(request->user_data.len <= NSM_USER_DATA_BYTES_MAX, TOO_BIG);
    ENSURE(request->public_key.len <= NSM_KEY_BYTES_MAX, TOO_BIG);
    const uint64_t now_unix_ms = clock_unix_ms() -
                                 (nsm->cfg.fault == NSM_FAULT_EXPIRED ? 4 * HOUR_S * 1000 : 0) +
                                 (nsm->cfg.fault == NSM_FAULT_LATER ? 4 * HOUR_S * 1000 : 0);
    /* The difference wraps if the clock went back. */
    if (now_unix_ms / 1000 - nsm->issued_unix_s > HOUR_S || nsm->issued_fault != nsm->cfg.fault) {
        nsm->issued_unix_s = 0;
        TRY(issue_chain(nsm, now_unix_ms / 1000));
    }
    uint8_t bytes[NSM_DOCUMENT_BYTES_MAX];
    uint8_t signature[PKI_SIGNATURE_BYTES] = { 0 };
    struct writer payload = { bytes, 0, sizeof(bytes) };
    TRY(write_payload(nsm, request, now_unix_ms, &payload));
    TRY(sign(nsm, writer_span(&payload), signature));
    TRY(cbor_write_array(w, 4));
    TRY(cbor_write_bytes(w, SPAN_LIT(PROTECTED_HEADER)));
    TRY(cbor_write_map(w, 0));
    TRY(cbor_write_bytes(w, writer_span(&payload)));
    return cbor_write_bytes(w, (struct span){ signature, sizeof(signature) });
}

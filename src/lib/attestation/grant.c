/* SPDX-License-Identifier: Apache-2.0 */
/* Computes grants from PCRs, and writes and reads the binding in user_data. See grant.h. */
#include "attestation/grant.h"

#include <mbedtls/md.h>

#include "crypto/keccak.h"

#define HASH_LABEL "NovaKMS:Grant:v1"
/* No JSON and no UTF-8 contains the byte 0xff. */
#define BINDING_LABEL "\377NovaKMS:Bind:v1"
#define MEASURED_PCR_COUNT 3
#define ROLE_PCR_IDX 3
#define EXTRA_PCR_IDX_MIN 16

void grant_hash(const struct grant *grant, uint8_t out[static GRANT_HASH_BYTES]) {
    uint8_t app_id[32] = { 0 }; /* A uint256. */
    struct writer w = { app_id, sizeof(app_id) - sizeof(grant->app_id), sizeof(app_id) };
    const struct rc rc = write_u64(&w, grant->app_id);
    ASSERT(rc.err == E_OK);
    const struct span parts[] = { SPAN_LIT(HASH_LABEL),
                                  writer_span(&w),
                                  { grant->measurement, GRANT_HASH_BYTES },
                                  { grant->host, GRANT_HASH_BYTES },
                                  { grant->extra, GRANT_HASH_BYTES } };
    keccak256_parts(parts, sizeof(parts) / sizeof(parts[0]), out);
}

struct wallet grant_address(const uint8_t hash[static GRANT_HASH_BYTES]) {
    struct wallet address = { { 0 } };
    memcpy(address.bytes, hash + (GRANT_HASH_BYTES - WALLET_BYTES), WALLET_BYTES);
    return address;
}

bool grant_is_instance(const struct wallet *wallet, struct span tee_pubkey) {
    if (tee_pubkey.len != GRANT_HASH_BYTES) {
        return false;
    }
    const struct wallet address = grant_address(tee_pubkey.ptr);
    return wallet_equal(wallet, &address);
}

RC grant_host_of_role(struct span arn, uint8_t out[static GRANT_HASH_BYTES]) {
    uint8_t pcr[ATTESTATION_PCR_BYTES] = { 0 };
    AUTO(mbedtls_md_free) mbedtls_md_context_t md = { 0 };
    mbedtls_md_init(&md);
    ENSURE(mbedtls_md_setup(&md, mbedtls_md_info_from_type(MBEDTLS_MD_SHA384), 0) == 0, NOMEM);
    ENSURE(mbedtls_md_starts(&md) == 0 && mbedtls_md_update(&md, pcr, sizeof(pcr)) == 0 &&
               mbedtls_md_update(&md, arn.ptr, arn.len) == 0 && mbedtls_md_finish(&md, pcr) == 0,
           CRYPTO);
    keccak256((struct span){ pcr, sizeof(pcr) }, out);
    return OK;
}

/* Some runtimes measure their tenants in these registers, so PCR0 to PCR2 alone would admit every tenant. */
static void hash_upper_pcrs(const struct attestation_document *document,
                            uint8_t out[static GRANT_HASH_BYTES]) {
    uint8_t indexes[ATTESTATION_PCR_COUNT_MAX] = { 0 };
    struct span parts[2 * (ATTESTATION_PCR_COUNT_MAX - EXTRA_PCR_IDX_MIN)] = { { 0 } };
    size_t count = 0;
    for (size_t i = EXTRA_PCR_IDX_MIN; i < ATTESTATION_PCR_COUNT_MAX; i++) {
        if (document->pcrs[i].len > 0) {
            indexes[i] = (uint8_t)i;
            parts[count++] = (struct span){ &indexes[i], 1 };
            parts[count++] = document->pcrs[i];
        }
    }
    if (count > 0) {
        keccak256_parts(parts, count, out);
    }
}

RC grant_of_document(const struct attestation_document *document, uint64_t app_id, bool counts_host,
                     struct grant *out, struct status *why) {
    *out = (struct grant){ .app_id = app_id };
    if (counts_host) {
        if (span_is_zero(document->pcrs[ROLE_PCR_IDX])) {
            return FAIL_FOR(why, DENIED, HOST_WITHOUT_ROLE,
                            "the enclave's host has no IAM role (PCR3 is zero); attach the role to "
                            "the instance, and start the enclave again");
        }
        keccak256(document->pcrs[ROLE_PCR_IDX], out->host);
    }
    keccak256_parts(document->pcrs, MEASURED_PCR_COUNT, out->measurement);
    hash_upper_pcrs(document, out->extra);
    return OK;
}

static RC write_binding(struct writer *w, const struct grant_binding *binding) {
    TRY(write_span(w, SPAN_LIT(BINDING_LABEL)));
    TRY(write_u64(w, binding->chain_id));
    TRY(write_span(w, wallet_span(&binding->registry)));
    TRY(write_u64(w, binding->app_id));
    TRY(write_u8(w, binding->counts_host ? 1 : 0));
    return write_span(w, (struct span){ binding->key_hash, sizeof(binding->key_hash) });
}

void grant_binding_write(const struct grant_binding *binding,
                         uint8_t out[static GRANT_BINDING_BYTES]) {
    struct writer w = { .len = 0, .bytes = GRANT_BINDING_BYTES };
    w.ptr = out;
    const struct rc rc = write_binding(&w, binding);
    ASSERT(rc.err == E_OK);
}

RC grant_binding_read(struct span user_data, struct grant_binding *out) {
    const struct span label = SPAN_LIT(BINDING_LABEL);
    struct grant_binding read = { 0 };
    struct span registry = SPAN_EMPTY;
    uint8_t counts_host = 0;
    *out = read;
    ENSURE(user_data.len == GRANT_BINDING_BYTES && span_has_prefix(user_data, label), MALFORMED);
    struct reader r = { user_data.ptr + label.len, user_data.len - label.len };
    TRY(read_u64(&r, &read.chain_id));
    TRY(read_span(&r, WALLET_BYTES, &registry));
    TRY(read_u64(&r, &read.app_id));
    TRY(read_u8(&r, &counts_host));
    ENSURE(counts_host <= 1, MALFORMED);
    TRY(span_copy(registry, read.registry.bytes, sizeof(read.registry.bytes)));
    TRY(span_copy((struct span){ r.ptr, r.len }, read.key_hash, sizeof(read.key_hash)));
    read.counts_host = counts_host == 1;
    *out = read;
    return OK;
}

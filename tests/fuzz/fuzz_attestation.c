/* SPDX-License-Identifier: Apache-2.0 */
/* Attestation documents. A mutated document rarely keeps a valid root, date or signature, so the target
 * trusts whatever root and time the document names. The certificates' parser and checks then see the
 * mutations, and the corpus reaches the later steps. user_data is parsed before any signature. */
#include "attestation/attestation.h"
#include "fuzz.h"
#include "novakmsctl/trust/verify_input.h"

static void assert_inside(struct span part, struct span whole) {
    ASSERT(part.len == 0 ||
           (part.ptr >= whole.ptr && part.ptr + part.len <= whole.ptr + whole.len));
}

/* What novakmsctl verify reads: a saved document, and a time. */
static void read_as_user_input(struct span bytes) {
    static uint8_t decoded[ATTESTATION_DOCUMENT_BYTES_MAX];
    struct writer out = { decoded, 0, sizeof(decoded) };
    const char *why = NULL;
    uint64_t unix_ms = 0;
    const struct rc decoding = ctl_document_decode(bytes, &out, &why);
    ASSERT(decoding.err == E_OK ? out.len <= bytes.len : why != NULL);
    const struct rc reading = ctl_time_read(bytes, &unix_ms);
    ASSERT(reading.err != E_OK ||
           unix_ms < UINT64_C(254000000000000)); /* Early in the year 10019. */
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct span bytes = { data, size };
    struct attestation_document document = { .bundle_count = 0 };
    struct attestation_report report = { .failed = ATTESTATION_STEP_FORMAT };
    struct status why = { 0 };
    read_as_user_input(bytes);
    if (attestation_parse(bytes, &document, &why).err != E_OK) {
        ASSERT(why.text[0] != '\0');
        return 0;
    }
    assert_inside(document.payload, bytes);
    assert_inside(document.certificate, document.payload);
    assert_inside(document.user_data, document.payload);

    struct attestation_policy policy = { .now_unix_ms = document.created_unix_ms };
    struct rc rc = attestation_verify(bytes, &policy, &report, &why);
    ASSERT(rc.err == E_BAD_AUTH); /* The corpus has no document of AWS. */
    ASSERT(report.failed == ATTESTATION_STEP_ROOT);

    const struct attestation_report claimed = report;
    policy.root = claimed.root;
    policy.nonce = document.nonce;
    policy.wallet = &claimed.wallet;
    policy.public_key = document.public_key;
    policy.measurement = claimed.measurement;
    rc = attestation_verify(bytes, &policy, &report, &why);
    ASSERT(report.failed > ATTESTATION_STEP_ROOT);
    ASSERT((rc.err == E_OK) == (report.failed == ATTESTATION_STEP_COUNT));
    ASSERT((rc.err == E_OK) == (why.text[0] == '\0'));
    ASSERT(rc.err != E_OK || (report.has_wallet && !span_is_zero(document.pcrs[0])));
    return 0;
}

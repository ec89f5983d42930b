/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a read of the audit log. Without a pinned signer, any summary with a well-formed signature passes,
 * so the fuzzer reaches the segments. */
#include "formats/audit_verify.h"
#include "fuzz.h"

static RC event_cb(void *ctx, const struct audit_seen *seen) {
    (void)ctx;
    ASSERT(seen->kind.len > 0);
    return OK;
}

static void problem_cb(void *ctx, const char *text) {
    (void)ctx;
    ASSERT(text[0] != '\0');
}

static void gap_cb(void *ctx, const struct audit_gap *gap) {
    const struct audit_filter all = { 0 };
    (void)ctx;
    ASSERT(audit_filter_meets(&all, gap));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct span input = { data, size };
    struct audit_verifier verifier = {
        .cfg = { .event = event_cb, .problem = problem_cb, .gap = gap_cb }
    };
    struct audit_body body;
    struct rc rc = audit_verify(&verifier, input);
    ASSERT(rc.err == E_OK);
    ASSERT(verifier.problem_count > 0 || !wallet_is_zero(&verifier.first.signer));
    audit_verifier_close(&verifier);
    rc = audit_body_read(input, &body);
    ASSERT(rc.err != E_OK || body.name.len < size);
    return 0;
}

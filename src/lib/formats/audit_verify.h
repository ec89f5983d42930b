/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies a read of the audit log (audit_log.h): the signatures of its pages, that no page or segment is
 * missing, the hash chains and their signed heads. It reports every problem and continues, so that one fault does
 * not hide the rest of the log. It remembers the chains, so a later read reports only new events. No I/O. One
 * owner thread. */
#pragma once

#include "formats/audit_log.h"

/* An export is this line, followed by a read. A read is its pages, each after its length in 4 bytes. */
#define AUDIT_EXPORT_MAGIC "novakms-audit-v1\n"

/* An event whose chain is intact. Its spans borrow from the read. */
struct audit_seen {
    uint64_t app_id;
    struct wallet node;
    uint8_t chain[AUDIT_ID_BYTES];
    uint64_t number; /* In its chain, from 1. */
    uint64_t unix_ms;
    uint64_t count;
    struct span kind;
    bool has_body; /* Otherwise the reader may see only the count. */
    struct audit_body body;
};

struct audit_verifier_cfg {
    /* Borrowed. One of them must have signed each page. None: whoever has signed the first page of the read. */
    const struct wallet *signers;
    size_t signer_count;
    bool allows_partial; /* For a reader that follows the log, and has verified the rest before. */
    /* Receives the events that match the signed filter. An error ends the verification. */
    RC (*event)(void *ctx, const struct audit_seen *seen);
    void (*problem)(void *ctx, const char *text);
    /* Receives the gaps that the log itself admits, whatever the filter. They are not problems. Each page
     * repeats its node's gaps. */
    void (*gap)(void *ctx, const struct audit_gap *gap);
    void *ctx;
};

#define AUDIT_CHAIN_BUCKET_COUNT 256u

/* Embedded. The caller sets cfg and zeroes the rest. */
struct audit_verifier {
    struct audit_verifier_cfg cfg;
    struct audit_page first; /* Of the last read, from which it borrows. */
    uint64_t read_unix_ms;   /* Of its oldest page. The read proves nothing about later events. */
    uint64_t problem_count;
    bool has_other_signer; /* A page was not signed by any of cfg.signers. */
    uint64_t chain_count;
    struct audit_chain *chains[AUDIT_CHAIN_BUCKET_COUNT];
};

/* Verifies one read. A fault in it is a problem and no error. NOMEM, and the errors of cfg.event. */
RC audit_verify(struct audit_verifier *verifier, struct span read);
/* Forgets the chains and the counts, and keeps cfg. Accepts a zeroed verifier. */
void audit_verifier_close(struct audit_verifier *verifier);

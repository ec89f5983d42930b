/* SPDX-License-Identifier: Apache-2.0 */
/* What a takeover reports about records: counts by application and reason. The report is public, so it has
 * no key names. Pure. Any thread. */
#pragma once

#include "base/bytes.h"

/* Every reason but WALLET_CONFLICT means that the record is lost. The order is stored: only append. */
#define TAKEOVER_REASON_MAP(X)                                                             \
    X(WALLET_CONFLICT, "wallet_conflict") /* It is kept under a conflict name. */          \
    X(KEY_LENGTH, "key_length")           /* The key is empty or too long. */              \
    X(VALUE_SIZE, "value_size")           /* The value is over this cluster's limit. */    \
    X(UNDECRYPTABLE, "undecryptable")     /* The app's data key does not decrypt it. */    \
    X(MALFORMED, "malformed")             /* The record or its app id cannot be parsed. */ \
    X(WALLET_VERSIONS, "wallet_versions") /* The wallet key has too many versions already. */
#define TAKEOVER_REASON_ENUM(name, text) TAKEOVER_##name,
enum takeover_reason { TAKEOVER_REASON_MAP(TAKEOVER_REASON_ENUM) TAKEOVER_REASON_COUNT };
#undef TAKEOVER_REASON_ENUM
/* Returns, for example, "key_length". */
const char *takeover_reason_name(enum takeover_reason reason);

#define TAKEOVER_FINDING_COUNT_MAX 64
#define TAKEOVER_FINDINGS_BYTES_MAX (1 + TAKEOVER_FINDING_COUNT_MAX * (8 + 1 + 4))

struct takeover_finding {
    uint64_t app_id; /* 0: an invalid app id, or the apps that did not fit into the table. */
    enum takeover_reason reason;
    uint32_t record_count;
};

/* Embedded; zero is empty. Sorted by app id and reason. */
struct takeover_findings {
    size_t count;
    struct takeover_finding at[TAKEOVER_FINDING_COUNT_MAX];
};

/* Counts one record. */
void takeover_findings_add(struct takeover_findings *findings, uint64_t app_id,
                           enum takeover_reason reason);
/* Copies the findings that are losses to *out. Returns the number of lost records. */
uint64_t takeover_findings_losses(const struct takeover_findings *findings,
                                  struct takeover_findings *out);

/* Appends the stored form to w. TOO_BIG. */
RC takeover_findings_write(const struct takeover_findings *findings, struct writer *w);
/* Reads the stored form. MALFORMED, TRUNCATED. */
RC takeover_findings_read(struct reader *r, struct takeover_findings *out);

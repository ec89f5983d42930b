/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes of the audit log: events, the segments of a hash chain that hold them, and the signed pages in which
 * a node returns segments. docs/reference/audit-format.md specifies them.
 *
 * The chain covers only the salted hash of an event's body. A node can therefore withhold a body from a reader
 * who may not see it, or has not asked for it, and the reader still verifies the chain.
 *
 * All spans are borrowed. Writing returns TOO_BIG if the result does not fit, and may leave a part of it.
 * Reading returns TRUNCATED or MALFORMED. Pure, any thread. */
#pragma once

#include "crypto/eth.h"
#include "crypto/sha256.h"
#include "formats/audit_kind.h"

#define AUDIT_ID_BYTES 16
#define AUDIT_SALT_BYTES 16
#define AUDIT_KINDS_BYTES_MAX 512u
/* A segment without its events. */
#define AUDIT_SEGMENT_HEADER_BYTES 199u
#define AUDIT_HEAD_BYTES 73u
#define AUDIT_SIGNER_BYTES 24u
#define AUDIT_TEXT_BYTES 384

/* ---- Events ---- */

struct audit_body {
    uint8_t salt[AUDIT_SALT_BYTES];
    struct wallet wallet;
    uint64_t instance_id;
    uint64_t version_id;
    uint32_t number;
    struct span method;
    struct span name;
    struct span detail;
};
RC audit_body_write(struct writer *w, const struct audit_body *body);
RC audit_body_read(struct span bytes, struct audit_body *out);

struct audit_entry {
    uint64_t unix_ms;
    uint64_t count;
    struct span kind;
    struct span body; /* Empty if it is withheld. */
    uint8_t body_hash[SHA256_BYTES];
};
/* Writes the body, or its hash if it is withheld. */
RC audit_entry_write(struct writer *w, const struct audit_entry *entry);
/* Also sets body_hash. CRYPTO. */
RC audit_entry_read(struct reader *r, struct audit_entry *out);
/* Advances a chain's hash over an entry. TOO_BIG, CRYPTO. */
RC audit_entry_link(const struct audit_entry *entry, uint8_t hash[static SHA256_BYTES]);

/* ---- Segments ---- */

/* Identifies a segment and its content. */
struct audit_head {
    uint64_t app_id; /* 0: the cluster. */
    uint8_t lane;    /* An enum audit_lane, or a lane of a later release. */
    uint8_t chain[AUDIT_ID_BYTES];
    uint64_t first; /* The number of events of the chain before the segment. */
    uint64_t end;   /* The number of events up to its end. */
    uint8_t hash[SHA256_BYTES];
};
RC audit_head_write(struct writer *w, const struct audit_head *head);
RC audit_head_read(struct reader *r, struct audit_head *out);

struct audit_segment {
    struct audit_head head;
    uint8_t previous[SHA256_BYTES]; /* The chain's hash before the segment; zero at its start. */
    struct wallet node;
    uint32_t generation; /* Of the master secret whose statement signer has signed the head. */
    struct eth_signature signature;
    struct span entries;
};
RC audit_segment_write(struct writer *w, const struct audit_segment *segment);
RC audit_segment_read(struct reader *r, struct audit_segment *out);

/* The cluster that a signature is for. */
struct audit_domain {
    uint64_t chain_id;
    struct wallet kms_registry;
};
/* Writes the text that segment->signature signs (EIP-191), and returns it. */
struct span audit_segment_text(const struct audit_segment *segment,
                               const struct audit_domain *domain,
                               char text[static AUDIT_TEXT_BYTES]);

/* ---- Gaps ---- */

/* Why events may be missing. The numbers are stored. */
enum audit_cause {
    AUDIT_GAP_NONE, /* Shows that the node reports gaps, which 0.2.0 does not. */
    AUDIT_GAP_DATA_LOST,
    AUDIT_GAP_MAJORITY_LOST,
    AUDIT_GAP_TRIMMED,
    AUDIT_GAP_DELAYED,
    AUDIT_GAP_ISOLATED,
    AUDIT_GAP_UNKNOWN, /* Also stands for the causes of later releases. */
    /* The reader finds the rest. They are never in a page. */
    AUDIT_GAP_DROPPED,
    AUDIT_GAP_SHORTENED,
    AUDIT_GAP_FILTERED,
};
#define AUDIT_LANE_ALL 0xffu
/* For this long after an audit.dropped event, a node may drop more without a new event: two periods of counting. */
#define AUDIT_DROPPING_MS 120000u

/* A period of which events may be missing. */
struct audit_gap {
    enum audit_cause cause;
    uint8_t lane; /* AUDIT_LANE_ALL: every lane of the cluster and of all applications. */
    uint64_t app_id;
    uint64_t from_unix_ms; /* A page rounds it down to a second. 0: unknown. */
    uint64_t to_unix_ms;   /* Inclusive. */
    uint64_t count;        /* Of dropped events; otherwise 0. */
};
/* A gap is an entry in a summary's list of signers, with a generation that cannot exist. The page's signature
 * thus covers it, and readers of 0.2.0 skip it. Reading consumes one entry; NOT_FOUND if that is a signer. */
RC audit_gap_write(struct writer *w, const struct audit_gap *gap);
RC audit_gap_read(struct reader *r, struct audit_gap *out);

/* ---- Pages ---- */

struct audit_filter {
    uint64_t app_id; /* 0: all. */
    uint64_t since_unix_ms;
    uint64_t until_unix_ms; /* Exclusive. 0: no limit. */
    struct span kinds;      /* As in ReadAuditRequest. */
};
/* Returns true if `kinds` is empty, or names the kind or its first word. */
bool audit_kinds_match(struct span kinds, struct span kind);
bool audit_filter_matches(const struct audit_filter *filter, uint64_t app_id,
                          const struct audit_entry *entry);
/* Returns true if the gap may have had events that match the filter. */
bool audit_filter_meets(const struct audit_filter *filter, const struct audit_gap *gap);

/* What a node signs about a page. */
struct audit_summary {
    struct audit_domain domain;
    struct wallet node;
    uint64_t unix_ms;
    uint8_t read_id[AUDIT_ID_BYTES];
    uint64_t reader_app_id; /* 0: KMSRegistry's owner. */
    struct audit_filter filter;
    bool is_partial; /* Segments that have not changed since an earlier read are left out. */
    struct span after;
    struct span next; /* Empty on the last page. */
    struct span
        signers;       /* The number and signer of each generation that signed a head; then gaps. */
    struct span heads; /* One for each segment of the page, in order. */
};
RC audit_summary_write(struct writer *w, const struct audit_summary *summary);
/* Returns true if the page must contain the body of this entry. */
bool audit_summary_shows(const struct audit_summary *summary, uint64_t app_id,
                         const struct audit_entry *entry);
/* Returns false if the summary names no signer for the generation. */
bool audit_summary_signer(const struct audit_summary *summary, uint32_t generation,
                          struct wallet *out);
/* Writes the text that signs a summary's bytes (EIP-191), and a NUL. CRYPTO. */
RC audit_summary_text(struct span bytes, char text[static AUDIT_TEXT_BYTES]);

/* A page is a summary, its signature, and the segments. */
struct audit_page {
    struct audit_summary summary;
    struct wallet signer; /* Recovered from the signature. The reader must compare it. */
    struct span segments;
};
/* Also returns the errors of eth_recover_message. */
RC audit_page_read(struct span bytes, struct audit_page *out);

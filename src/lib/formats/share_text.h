/* SPDX-License-Identifier: Apache-2.0 */
/* The text file that accompanies a custodian's share (docs/reference/recovery-formats.md). It
 * tells a person how to recover the secret with standard Debian tools, even decades later, and
 * tells a node which cluster and list of custodians the share belongs to. It contains no secret.
 * Any thread. */
#pragma once

#include "base/status.h"
#include "base/wallet.h"
#include "crypto/generation.h"
#include "crypto/sha256.h"

#define CUSTODIAN_COUNT_MAX 16u
#define CUSTODIAN_NAME_BYTES 64
/* Enough for a lineage of GENERATION_MAX entries. Keep such a buffer off the stack. */
#define SHARE_TEXT_BYTES_MAX 32768
#define SHARE_NAME_BYTES 64

struct share_text {
    uint64_t chain_id;
    bool needs_approval;     /* The build that wrote the text requires approval of new code. */
    uint8_t measurement[32]; /* Of that build. Zero: the text names none. */
    uint8_t measurement_tag[SHA256_BYTES]; /* From share_text_tag. */
    struct wallet kms_registry;
    struct wallet app_registry; /* NovaAppRegistry. */
    uint64_t kms_app_id;        /* 0: the text names neither the app nor its registry. */
    uint8_t secret_hash[32];    /* keccak256 of generation 0, as in KMSRegistry. */
    uint32_t number;            /* From 1. */
    uint32_t needed;
    uint32_t count;
    uint8_t digests[CUSTODIAN_COUNT_MAX][SHA256_BYTES]; /* Of the shares, by number. */
    uint32_t generation; /* Of the secret that the shares yield. If 0, the next two are zero. */
    uint8_t generation_hash[GENERATION_HASH_BYTES];
    struct wallet kms_generations; /* The contract. Zero on a development node. */
};

/* Returns the hash of the secret that the shares yield, borrowed from the text. */
static inline const uint8_t *share_text_secret(const struct share_text *text) {
    return text->generation == 0 ? text->secret_hash : text->generation_hash;
}
/* Writes the name of the share's files without ".age" or ".txt", and returns it: "share-2" or
 * "share-2-generation-1-85eb0c3a". */
const char *share_text_file_name(const struct share_text *text, char name[static SHARE_NAME_BYTES]);

/* Appends the text to out; `custodian` is the custodian's name. The lineage ends with the text's
 * generation, and is not read for generation 0. TOO_BIG if out is too small; SHARE_TEXT_BYTES_MAX is
 * enough. */
RC share_text_write(const struct share_text *text, const char *custodian,
                    const struct generation_list *lineage, struct writer *out);
/* Parses the fields and ignores other lines. Tolerates the changes that editors and mail programs
 * make. MALFORMED, with a message that names the field. */
RC share_text_read(struct span in, struct share_text *out, struct status *why);
/* Like share_text_read, but also fills the lineage, unless it is NULL. The lineage may lack its oldest
 * entries, and only unwrapping proves that an entry is right. */
RC share_text_read_lineage(struct span in, struct share_text *out, struct generation_list *lineage,
                           struct status *why);
/* Returns true if both texts describe the same shares: those of one generation and one list of
 * custodians. */
bool share_text_same_list(const struct share_text *a, const struct share_text *b);
/* Returns true if the text has the digest of this share under that number (from 1). */
bool share_text_names(const struct share_text *text, uint32_t number, struct span share);
/* Writes the tag that binds the text's measurement to its share. A false node can relay an encrypted share, but
 * cannot compute the tag of another measurement. CRYPTO. */
RC share_text_tag(const struct share_text *text, struct span share,
                  uint8_t out[static SHA256_BYTES]);
/* Appends the line that authenticates everything in `out`, which holds a text of that share. TOO_BIG, CRYPTO. */
RC share_text_append_tag(struct span share, struct writer *out);

/* What a share proves about its text. A tag shows only that its writer knew the share. */
struct share_proof {
    bool is_whole;        /* Every line is authentic. Never true for texts before 0.3.0. */
    bool has_measurement; /* The text names a measurement, and that line is authentic. */
    bool is_altered;      /* A tag is wrong. */
};
/* Checks the tags of the text `in`, whose fields are *text. Line ends, empty lines and white space around
 * a line do not matter. MALFORMED, CRYPTO. */
RC share_text_prove(struct span in, const struct share_text *text, struct span share,
                    struct share_proof *out);
/* Returns true if the text names a measurement. */
static inline bool share_text_has_measurement(const struct share_text *text) {
    return !span_is_zero((struct span){ text->measurement, sizeof(text->measurement) });
}

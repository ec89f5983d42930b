/* SPDX-License-Identifier: Apache-2.0 */
/* The list of custodians: the people who each hold a share of the master secret, and the threshold
 * of shares that recovers it (docs/operators/recovery.md). Pure. */
#pragma once

#include "base/status.h"
#include "crypto/age.h"
#include "formats/share_text.h"
#include "rotation/line.h"

struct custodian {
    struct age_recipient recipient;
    char name[CUSTODIAN_NAME_BYTES]; /* Display name in UTF-8. May be empty. */
};

/* All zero: recovery is not possible. */
struct custodians {
    uint32_t needed; /* The threshold: 2 to count. */
    uint32_t count;
    struct custodian at[CUSTODIAN_COUNT_MAX];
    /* The rest has no effect on the shares. */
    bool requires_approval;        /* Of new code. */
    bool is_strict;                /* Implies requires_approval. */
    struct rotation_review review; /* Zero unless is_strict. */
};

/* The content of src/node/keys/custodians.txt at build time. */
extern const struct span custodians_build_text;

/* Parses the format of src/node/keys/custodians.txt: "needed N", a line "age1... NAME" for each custodian,
 * and optionally "approval on|off", "strict on|off", "reviewed N" and lines "detached 0xHASH". A text without
 * threshold and custodians is an empty list. A comment may repeat a listed recipient, but must not contain another.
 * MALFORMED, with an empty list and a message that names the line. */
RC custodians_read(struct span text, struct custodians *out, struct status *why);
/* Returns the custodian's number, from 1, or 0 if the recipient is not on the list. */
uint32_t custodians_find(const struct custodians *custodians,
                         const struct age_recipient *recipient);

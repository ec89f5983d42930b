/* SPDX-License-Identifier: Apache-2.0 */
/* Who holds a share of the master secret, and how many of them can bring it back (docs/operators/recovery.md).
 * Pure. */
#pragma once

#include "base/status.h"
#include "crypto/age.h"
#include "formats/share_text.h"

struct custodian {
    struct age_recipient recipient;
    char name[CUSTODIAN_NAME_BYTES]; /* UTF-8, for people. May be empty. */
};

/* Zero: there is no recovery. */
struct custodians {
    uint32_t needed; /* 2 to count. */
    uint32_t count;
    struct custodian at[CUSTODIAN_COUNT_MAX];
};

/* src/node/keys/custodians.txt, as it was built in. */
extern const struct span custodians_build_text;

/* Parses the format of src/node/keys/custodians.txt: "needed N", and a line "age1... NAME" for each custodian.
 * A text with neither is an empty list. A comment may repeat a listed recipient, but must not contain
 * another. MALFORMED, with an empty list and a message that names the line. */
RC custodians_read(struct span text, struct custodians *out, struct status *why);

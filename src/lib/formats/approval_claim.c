/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the text of a custodian's decision (approval_claim.h). */
#include "formats/approval_claim.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"

static const struct {
    const char *verb;
    const char *noun;
    const char *field;
} subjects[] = {
    [APPROVAL_OF_CODE] = { "Approve", "measurement", "measurement" },
    [APPROVAL_OF_BACKUP] = { "AcceptBackup", "backup", "backup_hash" },
    [APPROVAL_OF_FINAL_GENERATION] = { "DeclareFinal", "generation", "final_generation_hash" },
};

const char *approval_subject_field(enum approval_subject subject) {
    return subjects[subject].field;
}

struct span approval_claim_write(const struct approval_claim *claim,
                                 char out[static APPROVAL_CLAIM_TEXT_BYTES]) {
    char registry[WALLET_TEXT_BYTES];
    char hash[HEX_TEXT_BYTES(sizeof(claim->secret_hash))];
    char measurement[HEX_TEXT_BYTES(sizeof(claim->measurement))];
    char until[sizeof(":18446744073709551615")] = "";
    char voids[sizeof(":voids=4294967295")] = "";
    hex_encode((struct span){ claim->secret_hash, sizeof(claim->secret_hash) }, hash);
    hex_encode((struct span){ claim->measurement, sizeof(claim->measurement) }, measurement);
    if (claim->until_unix_s != 0) {
        (void)snprintf(until, sizeof(until), ":%" PRIu64, claim->until_unix_s);
    }
    if (claim->last_voided_entry != 0) {
        (void)snprintf(voids, sizeof(voids), ":voids=%" PRIu32, claim->last_voided_entry);
    }
    const char *verb = claim->until_unix_s != 0 ? subjects[claim->subject].verb : "Withdraw";
    int len = snprintf(out, APPROVAL_CLAIM_TEXT_BYTES,
                       "NovaKMS:%s:v1:%" PRIu64 ":%s:secret=0x%s:%s=0x%s%s%s\n", verb,
                       claim->chain_id, wallet_format(&claim->kms_registry, registry), hash,
                       subjects[claim->subject].noun, measurement, voids, until);
    ASSERT(len > 0 && len < APPROVAL_CLAIM_TEXT_BYTES);
    return span_str(out);
}

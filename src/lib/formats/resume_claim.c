/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the text that is signed to resume a recovered cluster without a backup (resume_claim.h). */
#include "formats/resume_claim.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"

const char *resume_text(const struct resume *resume, char text[static RESUME_TEXT_BYTES]) {
    char wallet[WALLET_TEXT_BYTES];
    char hold[HEX_TEXT_BYTES(BACKUP_HOLD_BYTES)];
    hex_encode((struct span){ resume->hold, sizeof(resume->hold) }, hold);
    int len = snprintf(text, RESUME_TEXT_BYTES, "NovaKMS:Resume:v1:%" PRIu64 ":%s:%s",
                       resume->chain_id, wallet_format(&resume->kms_registry, wallet), hold);
    ASSERT(len > 0 && len < RESUME_TEXT_BYTES);
    return text;
}

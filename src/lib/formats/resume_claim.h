/* SPDX-License-Identifier: Apache-2.0 */
/* The text that KMSRegistry's owner signs to resume a recovered cluster without a backup. novakmsctl
 * builds it to sign it, and the node to verify the signature. Pure, any thread. */
#pragma once

#include "base/wallet.h"
#include "formats/backup_claim.h"

/* Identifies the recovery. */
struct resume {
    uint64_t chain_id;
    struct wallet kms_registry;
    uint8_t hold[BACKUP_HOLD_BYTES];
};

#define RESUME_TEXT_BYTES 128
/* Writes "NovaKMS:Resume:v1:84532:0x...:..." and a NUL. Returns text. */
const char *resume_text(const struct resume *resume, char text[static RESUME_TEXT_BYTES]);

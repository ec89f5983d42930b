/* SPDX-License-Identifier: Apache-2.0 */
/* The text that KMSRegistry's owner signs to resume a recovered cluster without a backup. Any
 * thread. */
#pragma once

#include "base/wallet.h"
#include "replica/replica.h"

/* Identifies the recovery. */
struct resume {
    uint64_t chain_id;
    struct wallet kms_registry;
    uint8_t hold[REPLICA_HOLD_BYTES];
};

#define RESUME_TEXT_BYTES 128
/* Writes "NovaKMS:Resume:v1:84532:0x...:..." and a NUL. Returns text. */
const char *resume_text(const struct resume *resume, char text[static RESUME_TEXT_BYTES]);

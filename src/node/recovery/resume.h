/* SPDX-License-Identifier: Apache-2.0 */
/* What KMSRegistry's owner signs to say that a lost cluster's data has no backup. Any thread. */
#pragma once

#include "base/wallet.h"
#include "replica/replica.h"

/* Which recovery it is about. */
struct resume {
    uint64_t chain_id;
    struct wallet kms_registry;
    uint8_t hold[REPLICA_HOLD_BYTES];
};

#define RESUME_TEXT_BYTES 128
/* Writes "NovaKMS:Resume:v1:84532:0x...:..." and a NUL. Gives text. */
const char *resume_text(const struct resume *resume, char text[static RESUME_TEXT_BYTES]);

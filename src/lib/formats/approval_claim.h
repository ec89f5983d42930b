/* SPDX-License-Identifier: Apache-2.0 */
/* The text at the start of the challenge with which a custodian approves code, withdraws an approval, accepts
 * a backup or declares a generation final (proto/novakms/v1/approval.proto). Nobody parses it: the node and the
 * custodian's client each write it, and the client reveals the nonce only if the two texts are equal. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/wallet.h"

#define APPROVAL_CLAIM_TEXT_BYTES 320
#define APPROVAL_CLAIM_NONCE_BYTES 32
/* How far ahead an approval may expire. */
#define APPROVAL_CLAIM_LIFETIME_S_MAX (UINT64_C(30) * 24 * 3600)

/* What a decision's hash stands for. Only decisions about code are replicated, and can be withdrawn. */
enum approval_subject { APPROVAL_OF_CODE, APPROVAL_OF_BACKUP, APPROVAL_OF_FINAL_GENERATION };

struct approval_claim {
    uint64_t chain_id;
    struct wallet kms_registry;
    uint8_t secret_hash[32]; /* Of generation 0. */
    uint8_t measurement[32];
    uint64_t until_unix_s;         /* 0: a withdrawal. */
    enum approval_subject subject; /* Of `measurement`. */
    uint32_t last_voided_entry;    /* Of a final generation on a strict node; otherwise 0. */
};

/* Returns the static name of the field that holds the subject's hash, in approval.proto and in JSON. */
const char *approval_subject_field(enum approval_subject subject);
/* Writes the line, with its line feed, and returns it without the NUL. */
struct span approval_claim_write(const struct approval_claim *claim,
                                 char out[static APPROVAL_CLAIM_TEXT_BYTES]);

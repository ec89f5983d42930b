/* SPDX-License-Identifier: Apache-2.0 */
/* How a Safe, version 1.3.0 or later, signs a text (EIP-1271): its owners sign an EIP-712 hash of the text's
 * hash, and their signatures are concatenated in the order of their addresses. No I/O. */
#pragma once

#include "crypto/eth.h"
#include "registry/registry.h"

#define CTL_SAFE_OWNER_COUNT_MAX (REGISTRY_SIGNATURE_BYTES_MAX / ETH_SIGNATURE_BYTES)

struct ctl_safe {
    uint8_t domain[KECCAK256_BYTES];
    size_t threshold;
    size_t owner_count;
    struct wallet owners[CTL_SAFE_OWNER_COUNT_MAX];
};
/* The caller sets the threshold and the owners. This sorts the owners and computes the domain separator.
 * Returns false if the threshold is impossible. */
bool ctl_safe_complete(struct ctl_safe *safe, uint64_t chain_id, const struct wallet *address);
/* Computes the Safe message hash of a text. */
void ctl_safe_hash(const struct ctl_safe *safe, const char *text,
                   uint8_t out[static KECCAK256_BYTES]);

/* The signatures of one text, indexed like the owners. Zero it to start. */
struct ctl_safe_tally {
    bool has_signed[CTL_SAFE_OWNER_COUNT_MAX];
    struct eth_signature at[CTL_SAFE_OWNER_COUNT_MAX];
    size_t count;
};
/* Adds one signature or several concatenated ones. An owner may have signed the Safe message hash as typed
 * data or as a personal message. Returns true if all are owners' signatures of this text. */
bool ctl_safe_add(const struct ctl_safe *safe, const char *text, struct span signatures,
                  struct ctl_safe_tally *tally);
/* Writes the Safe's signature and returns its length, which is 0 below the threshold. */
size_t ctl_safe_join(const struct ctl_safe *safe, const struct ctl_safe_tally *tally,
                     uint8_t out[static REGISTRY_SIGNATURE_BYTES_MAX]);

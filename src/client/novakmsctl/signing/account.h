/* SPDX-License-Identifier: Apache-2.0 */
/* The account that must sign a text, and the check of its signatures. The check only catches mistakes early:
 * the node decides. The functions block on --rpc-url. One thread. */
#pragma once

#include "novakmsctl/common/options.h"
#include "novakmsctl/signing/safe.h"
#include "registry/chain.h"

enum ctl_account_kind {
    CTL_ACCOUNT_UNKNOWN,
    CTL_ACCOUNT_KEY,
    CTL_ACCOUNT_CONTRACT,
    CTL_ACCOUNT_SAFE
};

/* Embed it in its owner. */
struct ctl_account {
    enum ctl_account_kind kind;
    struct wallet wallet; /* Zero if it is not known. */
    uint64_t chain_id;
    struct ctl_safe safe; /* Of CTL_ACCOUNT_SAFE. */
    struct chain *chain;  /* Owned; NULL if the chain has not been read. */
};

/* Reads the account's kind through --rpc-url, which must be set. The caller sets chain_id, and the wallet
 * unless the account is KMSRegistry's owner. After an error, with *why, the kind is unchanged. */
RC ctl_account_read(struct ctl_account *account, const struct ctl_options *o,
                    const struct wallet *kms_registry, struct status *why);
/* Accepts a zeroed or closed account. */
void ctl_account_close(struct ctl_account *account);
/* Returns OK if the account has signed the text, DENIED if not, and UNAVAILABLE if that cannot be checked. */
RC ctl_account_check(const struct ctl_account *account, const char *text, struct span signature);
/* Finds the key that has signed a text. Returns false if this is no key's signature. */
bool ctl_recover_signer(const char *text, struct span signature, struct wallet *out);

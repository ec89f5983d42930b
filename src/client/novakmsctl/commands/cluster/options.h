/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include "base/wallet.h"

/* Zero: not given. */
struct ctl_contract_options {
    struct wallet kms_registry;
    struct wallet kms_generations;
    const char *chain_sources;
    const char *chain_ca;
};

static inline bool ctl_names_contract(const struct ctl_contract_options *o) {
    return !wallet_is_zero(&o->kms_registry) || !wallet_is_zero(&o->kms_generations);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Reads everything that NovaAppRegistry records about the KMS app, including the instances that are no members.
 * Only the operator's tools use it. Blocks, on the chain's owner thread. The errors are those of chain.h. */
#pragma once

#include "registry/chain.h"
#include "registry/contracts.h"

#define CHAIN_INVENTORY_VERSION_COUNT_MAX 1024

/* About 180 KiB, so keep it on the heap. */
struct chain_inventory {
    struct abi_app app;
    struct abi_version
        versions[CHAIN_INVENTORY_VERSION_COUNT_MAX]; /* app.latest_version_id of them. */
    /* The newest active instances with a valid entry. listed_count includes the older ones. */
    struct registry_members active;
    bool is_member[REGISTRY_MEMBER_COUNT_MAX];
};

/* Fills *out, which is undefined after an error. Also NOT_FOUND if the app does not exist. */
RC chain_read_inventory(struct chain *chain, struct chain_inventory *out, struct status *why);

/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether two nodes were built for the same cluster (docs/reference/security.md). Keys depend only on the
 * master secret and an app id, so a node that reads another registry would give them to that registry's apps.
 * Pure. Any thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/wallet.h"

/* What a build reads. A peer's field is zero if its message does not name it. */
struct adoption_cluster {
    uint64_t chain_id;
    uint64_t kms_app_id;
    struct wallet app_registry;
    struct wallet kms_registry;
    struct wallet kms_generations; /* Zero: the build has none. */
};

/* Returns a static message that says why nothing may be exchanged with the peer, or NULL. Unless needs_generations
 * is set, either build may lack KMSGenerations, so that an upgrade can enable rotation. */
const char *adoption_cluster_fault(const struct adoption_cluster *own,
                                   const struct adoption_cluster *peer, bool needs_generations);

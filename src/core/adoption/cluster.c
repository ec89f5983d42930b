/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the chains and contracts of two builds (cluster.h). */
#include "adoption/cluster.h"

#define NEEDS(what) "every member needs a build with the cluster's " what

static bool names_other(const struct wallet *own, const struct wallet *named) {
    return !wallet_is_zero(named) && !wallet_equal(own, named);
}

const char *adoption_cluster_fault(const struct adoption_cluster *own,
                                   const struct adoption_cluster *peer, bool needs_generations) {
    if (peer->chain_id != 0 && peer->chain_id != own->chain_id) {
        return NEEDS("chain id");
    }
    if (peer->kms_app_id != 0 && peer->kms_app_id != own->kms_app_id) {
        return NEEDS("app id");
    }
    if (names_other(&own->app_registry, &peer->app_registry)) {
        return NEEDS("app registry");
    }
    if (names_other(&own->kms_registry, &peer->kms_registry)) {
        return NEEDS("KMSRegistry contract");
    }
    const bool have_both =
        !wallet_is_zero(&own->kms_generations) && !wallet_is_zero(&peer->kms_generations);
    if ((needs_generations || have_both) &&
        !wallet_equal(&own->kms_generations, &peer->kms_generations)) {
        return NEEDS("KMSGenerations contract");
    }
    return NULL;
}

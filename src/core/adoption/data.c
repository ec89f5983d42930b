/* SPDX-License-Identifier: Apache-2.0 */
/* The rules for a wait for data (data.h). */
#include "adoption/data.h"

/* Without any old node, nothing shows that the data has arrived. */
static bool has_all_snapshots(const struct adoption_data *claim) {
    const bool has_loss = claim->old_nodes.lost_count > 0 || claim->old_nodes.loses_records;
    return claim->old_nodes.count > 0 && !claim->old_nodes.has_unknown &&
           claim->old_nodes.done_count + claim->old_nodes.lost_count == claim->old_nodes.count &&
           (!has_loss || claim->old_nodes.is_loss_accepted);
}

bool adoption_ends_wait(enum adoption_wait wait, const struct adoption_data *claim) {
    switch (claim->source) {
    case ADOPTION_FROM_ADMITTED_MEMBER:
        /* After a recovery or in a takeover, a member of a release without waits has the secret from a
         * waiting node, and no data. */
        return claim->member.is_copied && (claim->member.is_serving || wait == ADOPTION_WAIT_COPY);
    case ADOPTION_FROM_OWNER:
        return claim->owner.names_wait;
    case ADOPTION_FROM_OLD_NODE:
        return wait == ADOPTION_WAIT_TAKEOVER &&
               (claim->old_nodes.is_settled || has_all_snapshots(claim));
    case ADOPTION_FROM_CUSTODIANS: /* Shares carry no data. */
    case ADOPTION_FROM_MEMBER:
    case ADOPTION_FROM_ANYONE:
    case ADOPTION_FROM_SELF:
        break;
    }
    return false;
}

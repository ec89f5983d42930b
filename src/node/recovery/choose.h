/* SPDX-License-Identifier: Apache-2.0 */
/* Which node takes the custodians' shares, in a cluster where nobody has the secret. Each node decides by
 * itself, of those that it reaches: so all must come to the same. Pure. */
#pragma once

#include "base/wallet.h"

struct recovery_candidate {
    struct wallet wallet;
    uint64_t instance_id;
    uint32_t collecting; /* GetStatusResponse's. 0: it is none. */
};

/* The one that has most shares, so that nobody who comes later takes over from it; of several that have as
 * many, who was registered first. NULL: there is no candidate. */
const struct recovery_candidate *recovery_choose(const struct recovery_candidate *at, size_t count);

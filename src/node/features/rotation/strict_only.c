/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces skip.c and core/rotation/rules_branch.c in a strict production build. The program itself lists this file,
 * so the linker takes neither from its library, and any other reference to them is an error. */
#include "features/rotation/internal.h"

const struct rotation_rules *const rotation_branch_rules = NULL;

RC rotator_locked_skip(struct rotator *self, const struct rotation_claim *claim,
                       struct status *why) {
    (void)self;
    (void)claim;
    return FAIL(why, INVALID, "a strict build skips no entry");
}

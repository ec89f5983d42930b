/* SPDX-License-Identifier: Apache-2.0 */
/* The names of the sources (adoption.h). */
#include "adoption/adoption.h"

const char *adoption_source_name(enum adoption_source source) {
    static const char *const names[] = {
        [ADOPTION_FROM_ANYONE] = "anyone",
        [ADOPTION_FROM_MEMBER] = "member",
        [ADOPTION_FROM_ADMITTED_MEMBER] = "admitted-member",
        [ADOPTION_FROM_CUSTODIANS] = "custodians",
        [ADOPTION_FROM_OLD_NODE] = "old-node",
        [ADOPTION_FROM_OWNER] = "owner",
        [ADOPTION_FROM_SELF] = "self",
    };
    return names[source];
}

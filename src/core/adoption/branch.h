/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when a build without "strict on" accepts a generation of another branch
 * (docs/older/branches.md). Pure; any thread. */
#pragma once

#include "adoption/generation.h"

struct adoption_branch {
    enum adoption_source source;
    enum adoption_place place;
    bool requires_approval;   /* The build does. */
    bool is_vouched;          /* An admitted member uses the generation. */
    bool is_newest_recovered; /* Custodians have supplied this node's newest generation. */
    bool is_newest_confirmed; /* Custodians have declared that generation genuine. */
};

/* Returns the value for is_allowed in struct adoption_generation. */
bool adoption_allows_branch(const struct adoption_branch *offer);

/* SPDX-License-Identifier: Apache-2.0 */
/* The rule for adopting a generation of the master secret (docs/reference/generations.md). core/bootstrap
 * applies it to generation 0, and core/rotation to the others.
 *
 * The chain alone proves little: an owner who knows a retired generation can append a child of it. Such an
 * entry starts another *branch*, which is a line of generations that lacks the node's newest one. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "adoption/adoption.h"

/* Where a generation lies, seen from the node's newest generation in use. */
enum adoption_place {
    ADOPTION_PLACE_BRANCH,     /* It would replace the newest, and does not descend from it. */
    ADOPTION_PLACE_DESCENDANT, /* It descends from the newest. */
    ADOPTION_PLACE_OLDER,      /* Its number is lower, so it can never become the newest. */
    ADOPTION_PLACE_ROOT,       /* It is a generation 0. */
};

/* The evidence about a secret whose hash the caller has checked, and which unwraps down to generation 0. */
struct adoption_generation {
    enum adoption_source source;
    enum adoption_place place;
    bool is_confirmed; /* The confirmed chain has exactly its entry, or its hash if it is a root. */
    bool awaits_chain; /* The chain has not been read since the secret arrived. */
    bool is_ready;     /* One crash cannot lose it. */
    bool lacks_pin;    /* The build pins a generation that is not on the offered branch. */
    bool is_from_other_branch; /* The member that offers it uses another branch. */
    bool
        is_allowed; /* By the build's rule: rotation/line.h, or adoption/branch.h. A root needs none. */
};

enum adoption_verdict {
    ADOPTION_REFUSE, /* Wipe the secret. */
    ADOPTION_HOLD, /* It may be kept, but nothing is derived from it. Ask again after each change. */
    ADOPTION_USE,
};

/* Returns what the node may do with the secret. */
enum adoption_verdict adoption_judge_generation(const struct adoption_generation *offer);

/* Returns true if a node may still combine the shares that arrived while `newest_then` was its newest generation.
 * A custodian has compared the share's branch only with that generation. */
bool adoption_keeps_shares(bool requires_approval, uint32_t newest_then, uint32_t newest_now);

/* A member's request for a generation above 0. */
struct adoption_hand_over {
    bool is_used;         /* By the giver. */
    bool has_contract;    /* The requester's build has the giver's KMSGenerations. */
    bool is_same_version; /* In the registry. */
    bool names_root;      /* The requester's state names the generation 0 that it descends from. */
};

/* Returns a static message that says why the requester may not have the generation, or NULL. */
const char *adoption_hand_over_fault(const struct adoption_hand_over *request);

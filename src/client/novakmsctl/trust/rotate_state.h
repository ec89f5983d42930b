/* SPDX-License-Identifier: Apache-2.0 */
/* Combines the nodes' responses to GetRotation into the step at which a rotation stands. Nodes read the
 * chain and hear from each other at different times, so their responses may disagree. No I/O. */
#pragma once

#include "crypto/generation.h"
#include "novakms/v1/rotation.pb-c.h"
#include "novakmsctl/trust/lines.h"

enum ctl_step {
    CTL_STEP_IDLE,    /* All nodes use the newest generation, and a rotation can start. */
    CTL_STEP_BLOCKED, /* `obstacle` prevents a start, or the append of the pending generation. */
    CTL_STEP_WAITING, /* For voters or custodians, or for the nodes to name the same generation. */
    CTL_STEP_READY,   /* The owner must append `entry`. */
    CTL_STEP_SWITCHING, /* The entry is confirmed, and some nodes do not use it yet. */
    CTL_STEP_MISSING,   /* No node has the secret of `entry`, which is on chain. */
    CTL_STEP_REAPPEND,  /* A generation in use has left the chain; the owner must append `entry`. */
    CTL_STEP_DETACHED,  /* The newest shares would not recover a generation, and no append helps. */
};

/* The pointers borrow from the nodes, until these are asked again. */
struct ctl_rotation {
    enum ctl_step step;
    /* The node that knows most, and its response. */
    struct ctl_node *lead;
    const Novakms__V1__GetRotationResponse *view;
    uint32_t newest;     /* The newest generation that any node uses. */
    uint32_t generation; /* The generation that the step is about; for IDLE the next one. */
    /* The pending generation's, or as `step` says; otherwise its number is 0. For REAPPEND it is a
     * placeholder if its number is below `generation`. */
    struct generation_entry entry;
    const Novakms__V1__PendingRotation *pending; /* NULL: none. */
    uint32_t fetched_by;                         /* As in PendingRotation, from all nodes. */
    const char *obstacle;                        /* NULL unless BLOCKED. */
    /* Two nodes' newest generations are on different branches. Waiting does not help, whatever `step` says. */
    bool is_forked;
};

/* Copies an entry from a result of ctl_node_rotation. */
struct generation_entry ctl_entry_of(const Novakms__V1__GenerationEntry *entry);
/* Returns the generation with that number if a node uses it beside the branch of its newest, borrowed; or NULL. */
const Novakms__V1__HeldGeneration *ctl_rotation_detached(const struct ctl_nodes *nodes,
                                                         uint32_t number);
/* Returns a node that holds the secret of exactly this entry and has not abandoned it, or NULL. */
struct ctl_node *ctl_rotation_holder(const struct ctl_nodes *nodes,
                                     const struct generation_entry *entry);
/* Returns the number of custodians who have fetched their share of the pending generation. */
uint32_t ctl_rotation_fetched_count(const struct ctl_rotation *state);
/* Fills *out. Returns false if ctl_node_rotation is NULL for every node. */
bool ctl_rotation_judge(const struct ctl_nodes *nodes, struct ctl_rotation *out);

/* SPDX-License-Identifier: Apache-2.0 */
/* The one judgment of forks. A node's *line* is its newest generation with that generation's ancestors. Nodes cannot
 * show which line is real, so this only compares them. A view is a result of ctl_node_rotation. Pure. Any thread. */
#pragma once

#include "novakmsctl/trust/nodes.h"

typedef Novakms__V1__GetRotationResponse rotation_view;

/* In ascending order of severity: a group of nodes has the verdict of its worst pair. */
enum ctl_lines {
    CTL_LINES_SAME,
    CTL_LINES_UNEVEN,  /* One line, but a node may lack a generation that the other holds. */
    CTL_LINES_UNKNOWN, /* A node is silent, and the chain has an entry off the other's line. */
    CTL_LINES_FORKED,
};

/* Compares two nodes. NULL stands for a node that has not responded. */
enum ctl_lines ctl_lines_compare(const rotation_view *a, const rotation_view *b);
/* Compares all nodes, after ctl_nodes_ask_rotation. */
enum ctl_lines ctl_lines_judge(const struct ctl_nodes *nodes);
/* Returns true if the node's line is known. A release without rotation has no view, and only generation 0. */
bool ctl_line_is_known(const struct ctl_node *node);

/* Returns the newest generation in use, borrowed. NULL for generation 0, and for no view. */
const Novakms__V1__HeldGeneration *ctl_newest_held(const rotation_view *view);
/* Returns true if a generation of any node is on this node's line. NULL stands for generation 0. */
bool ctl_line_has(const rotation_view *view, const Novakms__V1__HeldGeneration *held);
/* Returns true if `keeper` holds each generation of `view` that is in use or on chain. Either may be NULL. */
bool ctl_holds_all(const rotation_view *keeper, const rotation_view *view);

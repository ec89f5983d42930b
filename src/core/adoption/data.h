/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when a node that has the master secret, but not the cluster's data, may stop waiting for that data. A
 * node that stops too early reports existing keys as absent, and applications then replace their wallets.
 * core/replica keeps the wait (the "hold"), and ends it only on the verdict of adoption_ends_wait.
 *
 * Pure and without state: any thread may call these functions. Arguments are borrowed for the call. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "adoption/adoption.h"

/* What a node waits for. */
enum adoption_wait {
    ADOPTION_WAIT_COPY,     /* It has never received a member's complete data. */
    ADOPTION_WAIT_RESTORE,  /* Custodians have recovered the secret without the data. */
    ADOPTION_WAIT_TAKEOVER, /* Python or Rust nodes have the data. */
};

/* A claim that the store now holds the cluster's data. Only the evidence of its source counts. */
struct adoption_data {
    enum adoption_source source;
    struct {
        bool is_copied;  /* This node has all records of a member that reported no wait. */
        bool is_serving; /* That member's release reports waits, so it really served data. */
    } member;
    struct {
        bool names_wait; /* The verified text of the restore or resume has this wait's id. */
    } owner;
    struct {
        size_t count;      /* Instances that are old nodes, or may be. */
        size_t done_count; /* Those that have proved the secret and delivered a final snapshot. */
        size_t lost_count; /* Those that are stopped and silent. */
        bool has_unknown;  /* A further instance may be an old node. */
        bool loses_records;
        bool is_loss_accepted; /* The owner has signed for the lost nodes and records. */
        bool is_settled; /* This node or an admitted member has already merged the snapshots. */
    } old_nodes;
};

/* Returns true if the claim ends the wait. */
bool adoption_ends_wait(enum adoption_wait wait, const struct adoption_data *claim);

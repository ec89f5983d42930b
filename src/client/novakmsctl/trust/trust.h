/* SPDX-License-Identifier: Apache-2.0 */
/* The trust policy of one command: which code a node must prove. It comes from the user's options and files,
 * and never from a node. Every connection needs a policy (connect.h). One thread. */
#pragma once

#include "novakmsctl/trust/anchor.h"

#define CTL_OWN_CLUSTER_ADVICE                                                                   \
    "Name the cluster from your own records: --registry 0x... --kms-app-id N, and --chain-id N " \
    "unless it is on Base Sepolia."

struct ctl_trust {
    enum {
        CTL_TRUST_UNDECIDED, /* No connection can be opened. */
        CTL_TRUST_REGISTRY,  /* Any code, if the registry or --server-wallet names the node. */
        CTL_TRUST_TEXT,      /* The measurement in a share's authenticated text (custody.h). */
        CTL_TRUST_ANCHOR,
        CTL_TRUST_OPTION, /* --measurement. */
    } source;
    struct client_measurements accepted; /* Empty for an empty anchor. */
    const char *root;                    /* As --attestation-root. Borrowed. */
    bool
        needs_approval; /* For recovery give: the share is of a cluster that has required approval. */
    struct ctl_cluster cluster;
    struct ctl_anchor anchor; /* The cluster's file, whatever the source. */
};

/* Fills *o->trust from --measurement, or else from the anchor of the cluster that the options name. If they
 * name none, a custodian's command uses the user's only anchor. Prints any error, and returns the exit code. */
enum ctl_exit ctl_trust_decide(const struct ctl_options *o);
/* Refuses a cluster that only the cluster file names, if the file could thereby evade an anchor. `anchor` is that
 * cluster's. If is_strict, the file may not choose among several anchors either. Returns the exit code. */
enum ctl_exit ctl_trust_check_file(const struct ctl_options *o, const struct ctl_anchor *anchor,
                                   bool is_strict);
/* Returns the measurements of which a node must prove one, borrowed; NULL if any code is accepted. */
const struct client_measurements *ctl_trust_measurements(const struct ctl_trust *trust);
/* Returns true if the options decide the policy whatever the anchor is, so that a missing anchor does no harm. */
bool ctl_trust_replaces_anchor(const struct ctl_options *o);
/* Returns true if the user has chosen the measurements, in the anchor or with --measurement. */
bool ctl_trust_is_chosen(const struct ctl_trust *trust);
/* Returns true if the anchor has a measurement only because of an approval that is not confirmed yet. */
bool ctl_trust_lapses(const struct ctl_trust *trust, const uint8_t *measurement);
/* Returns the static rule of this code, from --strict-rule or else from the anchor; NULL if it has none. */
const struct custody_rule *ctl_trust_rule(const struct ctl_options *o, const uint8_t *measurement);
/* Returns a static phrase that completes "the measurement is not ...". */
const char *ctl_trust_origin(const struct ctl_trust *trust);
/* Warns a custodian if the policy accepts any code. */
void ctl_trust_warn(const struct ctl_options *o);

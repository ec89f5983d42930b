/* SPDX-License-Identifier: Apache-2.0 */
/* Learns a cluster's statement signers from its nodes, and compares the nodes with each other and with the chain.
 * Functions that return an exit code have printed any error. One thread. */
#pragma once

#include "formats/origin_claim.h"
#include "libnovakms/app/app_file.h"
#include "novakmsctl/common/as_app.h"

struct ctl_signers {
    struct wallet at[GENERATION_MAX + 1]; /* By generation. Zero: not known, or not in use. */
    uint32_t newest;
    size_t node_count; /* The nodes that report them. */
    size_t old_count;  /* Those of them that cannot prove a signer to an application. */
    /* The chain has a descendant of the master secret that the nodes' generation does not descend from. Whoever knows
     * a retired generation can make a genuine node use one of their own, so the nodes cannot say which is real. */
    bool is_forked;
    bool
        has_later_entry; /* On chain, whatever its parent, and even if the nodes say that it is void. */
    struct generation_entry entry; /* Of the newest. Number 0: it has none, or no chain was read. */
    struct wallet generations;     /* The contract with that entry. */
    bool is_strict;                /* By their own, unverified claim. It changes only the advice. */
    bool is_detached; /* By the chain, their generation does not descend from the master secret. */
    bool is_for_app_registry; /* By the nodes' own build. */
    bool is_on_chain;         /* False for development nodes, which have no chain. */
};

/* Decides the trust policy, and warns of a test root. */
enum ctl_exit ctl_signers_decide(const struct ctl_options *o);
/* Decides the trust policy, and asks the nodes that satisfy it. *o must have passed ctl_app_aim. Fails unless
 * the nodes agree, and have the chain's master secret and its newest generation. With an origin, the policy must
 * be decided already, and nodes with other custodians cause a warning. */
enum ctl_exit ctl_signers_ask(const struct ctl_options *o, const struct origin_claim *origin,
                              struct ctl_signers *out);
/* Returns OK if the newest generation has no entry, or a final one. Otherwise *why says what to do, in a sentence and
 * a clause. *o is that of ctl_signers_ask. Prints nothing. Has the errors of chain_check_final. */
RC ctl_signers_check_final(const struct ctl_options *o, const struct ctl_signers *signers,
                           struct status *why);
/* Fails unless the file's signer is among the signers. Otherwise the file's keys would be other keys. */
enum ctl_exit ctl_signers_match(const struct ctl_signers *signers, const struct app_file *file);
/* Returns true if a descendant of the master secret with the hash `root` is neither generation `used`, which the list
 * must have, nor one of its ancestors. Pure. */
bool ctl_signers_is_forked(const struct generation_list *list, const uint8_t *root, uint32_t used);

/* SPDX-License-Identifier: Apache-2.0 */
/* The recovery commands, with which custodians fetch their shares of the master secret and submit
 * them after a disaster (docs/operators/recovery.md). Each prints any error and returns its exit
 * code. One thread. */
#pragma once

#include <stdio.h>

#include <jansson.h>

#include "base/hex.h"
#include "crypto/age.h"
#include "crypto/sha256.h"
#include "formats/share_text.h"
#include "novakmsctl/trust/nodes.h"

enum ctl_exit ctl_recovery_status(const struct ctl_options *o, struct ctl_nodes *nodes);
enum ctl_exit ctl_recovery_fetch(const struct ctl_options *o, struct ctl_nodes *nodes);
enum ctl_exit ctl_recovery_check(const struct ctl_options *o, struct ctl_nodes *nodes);
enum ctl_exit ctl_recovery_give(const struct ctl_options *o, struct ctl_nodes *nodes);
enum ctl_exit ctl_recovery_resume(const struct ctl_options *o, struct ctl_nodes *nodes);

/* Completes every advice to destroy shares, which would otherwise empty an outdated second copy. */
#define CTL_COPY_FIRST_TEXT                                                    \
    "but only after your second copy passes `NOVAKMS_ANCHOR_DIR=COPY/anchors " \
    "novakmsctl recovery check --identity COPY/KEY COPY/shares`"

/* A share that is now in the folder. */
struct ctl_saved_share {
    char id[HEX_TEXT_BYTES(SHA256_BYTES)]; /* Its public digest. Empty: there is no share. */
    uint8_t hash[GENERATION_HASH_BYTES];   /* Of its secret. */
    uint32_t generation;
    bool is_new; /* The folder lacked its file. */
};

/* What a fetch has saved. */
struct ctl_receipt {
    struct ctl_node *node; /* It has supplied the share. Borrowed until the nodes are closed. */
    uint64_t version_id;   /* That node's. */
    char recipient[AGE_RECIPIENT_TEXT_BYTES];
    uint8_t proof[SHA256_BYTES]; /* As in ConfirmShareRequest, like the hash. */
    uint8_t hash[GENERATION_HASH_BYTES];
    struct ctl_saved_share current;
    struct ctl_saved_share pending;
    bool has_forked;    /* The node is on another branch, or the folder has two. */
    json_t *obsolete;   /* The paths of the shares to destroy. The caller owns the array. */
    struct status keep; /* Unless it is OK, it completes "Keep your older shares ...". */
};
/* Like ctl_recovery_fetch, but fills a zeroed receipt instead of printing the result, and leaves the anchor alone.
 * After an error, only node, current, pending and has_forked are set. */
enum ctl_exit ctl_recovery_fetch_quietly(const struct ctl_options *o, struct ctl_nodes *nodes,
                                         struct ctl_receipt *receipt);
/* Like ctl_recovery_check, but prints only the first problem, as an error. Other custodians' shares do not count.
 * Sets *has_forked if the folder has two branches. */
enum ctl_exit ctl_recovery_check_quietly(const struct ctl_options *o, struct ctl_nodes *nodes,
                                         const char *dir, bool *has_forked);
/* Tells the receipt's node that the custodian is ready for its version. Its challenge lasts five minutes. */
enum ctl_exit ctl_recovery_report_ready(struct ctl_nodes *nodes, struct ctl_receipt *receipt);

/* Opens the nodes that the options name, unless they are open, and queries them. Fails if none
 * responds. */
enum ctl_exit ctl_recovery_ask(const struct ctl_options *o, struct ctl_nodes *nodes);
/* Prints a warning for each ignored node. Returns CTL_DONE if another node has responded to ctl_nodes_ask, and
 * otherwise prints an error. */
enum ctl_exit ctl_recovery_check_responses(const struct ctl_options *o,
                                           const struct ctl_nodes *nodes);
struct ctl_key;
/* The texts of the shares that recovery fetch would save. Only the node vouches for them. */
struct ctl_offer {
    const struct ctl_node *node; /* Borrowed. NULL: no node has returned a share. */
    struct share_text current;
    struct share_text pending; /* Zero unless a rotation is in progress. */
};
/* Fills a zeroed offer after ctl_recovery_ask. The cluster does not record that as a fetch. */
enum ctl_exit ctl_recovery_read_offer(const struct ctl_options *o, struct ctl_nodes *nodes,
                                      const struct ctl_key *key, struct ctl_offer *out);
/* Returns the custodian on the node's list who has this key, borrowed from the node; NULL if there is none. */
const Novakms__V1__Custodian *ctl_recovery_find(const struct ctl_node *node,
                                                const struct ctl_key *key);
/* Prints why ctl_recovery_find found nobody, and returns the exit code. */
enum ctl_exit ctl_recovery_refuse_key(const struct ctl_node *node, const struct ctl_key *key);
/* Returns true if both nodes have the same threshold and the same recipients in the same order, and so hand
 * out the same shares. Both must have responded. */
bool ctl_recovery_same_list(const struct ctl_node *a, const struct ctl_node *b);
/* Returns true if a node that requires approval has the master secret. */
bool ctl_recovery_has_approval(const struct ctl_nodes *nodes);
/* Returns true if the node has responded, and its list of custodians counts. In a cluster with approval, that of
 * a node without the secret does not: its code may never be approved. */
bool ctl_recovery_counts(const struct ctl_nodes *nodes, const struct ctl_node *node);
/* Returns a node of the newest version among those that count; NULL if there is none. */
struct ctl_node *ctl_recovery_newest(const struct ctl_nodes *nodes);

/* Returns the node's generations, borrowed from it. They are empty if it did not report any. */
const Novakms__V1__RecoveryGenerations *ctl_recovery_generations(const struct ctl_node *node);
/* Returns true if the node has generation 0. The waiting nodes will then get it from there. */
bool ctl_recovery_has_root(const struct ctl_node *node);
/* Returns true if the node has skipped that generation. */
bool ctl_recovery_is_skipped(const struct ctl_node *node, uint32_t generation);
/* Returns true if that generation is above the node's newest, or skipped. */
bool ctl_recovery_lacks(const struct ctl_node *node, uint32_t generation);
/* Returns true if nodes with KMSGenerations have generation 0, and each of them lacks an entry of that
 * contract, or has skipped this generation. */
bool ctl_recovery_is_incomplete(const struct ctl_nodes *nodes, uint32_t generation);
/* Returns the node that collects the shares of an incomplete cluster, or NULL. It prefers a node that lacks
 * `generation`, which is 0 if unknown. All custodians who reach the same nodes choose the same. */
struct ctl_node *ctl_recovery_completer(const struct ctl_nodes *nodes, uint32_t generation);
/* Prints what to do about a generation that this node lacks. */
void ctl_recovery_print_missing(const struct ctl_node *node, uint32_t generation, bool lacks_pin);

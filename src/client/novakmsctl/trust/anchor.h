/* SPDX-License-Identifier: Apache-2.0 */
/* The file in which one user keeps what they have decided about one cluster: the anchor, which lists the
 * code measurements that they accept, and whether the cluster has required approval
 * (docs/operators/custodian.md#your-anchor). Functions that return false have printed an error. One thread; several
 * processes may use a file at once. */
#pragma once

#include <limits.h>

#include "novakmsctl/common/options.h"

/* The app whose instances are a cluster's nodes. */
struct ctl_cluster {
    uint64_t chain_id;
    struct wallet app_registry;
    uint64_t kms_app_id; /* 0: the cluster is not known. */
};
/* Returns the cluster that the options name, if they name one on chain. */
struct ctl_cluster ctl_cluster_of_options(const struct ctl_options *o);
/* Returns true if both are known, and differ. */
bool ctl_clusters_differ(const struct ctl_cluster *a, const struct ctl_cluster *b);

/* A zeroed struct stands for a missing file. */
struct ctl_anchor {
    bool is_set; /* Stays true when the last entry is removed, and no node is accepted then. */
    bool has_seen_approval;
    bool
        has_seen_strict; /* It outlasts the strict entries, until `anchor add --strict-rule off`. */
    struct client_measurements accepted;
    /* For each entry: when the approval that added it expires. 0: the entry does not lapse. */
    uint64_t until_unix_s[CLIENT_MEASUREMENT_COUNT_MAX];
    const struct custody_rule
        *rules[CLIENT_MEASUREMENT_COUNT_MAX]; /* Static. NULL: the build is not strict. */
};

/* Returns true if this code may be accepted only with --strict-rule: it is new to an anchor that has been strict. */
bool ctl_anchor_needs_rule(const struct ctl_anchor *anchor, const uint8_t *measurement);
/* Returns the rule of the last entry if all entries have a rule, and otherwise NULL. */
const struct custody_rule *ctl_anchor_rule(const struct ctl_anchor *anchor);
/* Returns the index of a measurement's entry, or anchor->accepted.count if there is none. */
size_t ctl_anchor_find(const struct ctl_anchor *anchor, const uint8_t *measurement);
/* Writes the path of a cluster's file, or "" if the user has no home directory. */
bool ctl_anchor_path(const struct ctl_options *o, const struct ctl_cluster *cluster,
                     char path[static PATH_MAX]);
/* Reads a cluster's file, without its expired entries. These are errors: a file that cannot be read, a file under
 * a similar name, and a directory that the user has named or linked and that is not there, if the command
 * needs anchors (command.h). */
bool ctl_anchor_read(const struct ctl_options *o, const struct ctl_cluster *cluster,
                     struct ctl_anchor *out);

/* For a cluster without an anchor: warns if the user may believe that they have one. */
void ctl_anchor_warn_if_missed(const struct ctl_options *o, const struct ctl_cluster *cluster);

/* The user's files, of all clusters. */
struct ctl_anchor_survey {
    size_t file_count;
    size_t set_count;            /* The files that have an anchor. */
    struct ctl_cluster last_set; /* The cluster of one of those. */
};
/* Reads all of the user's files. */
bool ctl_anchor_survey(const struct ctl_options *o, struct ctl_anchor_survey *out);

struct ctl_anchor_change {
    enum {
        CTL_ANCHOR_ADD,      /* The only change that creates an anchor. */
        CTL_ANCHOR_REMOVE,   /* Fails if the anchor lacks a measurement. */
        CTL_ANCHOR_APPROVE,  /* Adds or prolongs entries that lapse at until_unix_s. */
        CTL_ANCHOR_WITHDRAW, /* Removes such entries. */
        CTL_ANCHOR_CONFIRM,  /* Makes such entries permanent. */
        CTL_ANCHOR_SEE_APPROVAL,
        CTL_ANCHOR_SEE_STRICT,
    } kind;
    struct client_measurements measurements;
    uint64_t until_unix_s;
    struct ctl_strict
        strict; /* For ADD and APPROVE. Unless it is given, an entry keeps its rule. */
};
/* Applies a change to a cluster's file, as a whole or not at all. On success *out is the new content. */
bool ctl_anchor_change(const struct ctl_options *o, const struct ctl_cluster *cluster,
                       const struct ctl_anchor_change *change, struct ctl_anchor *out);

/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster file, which names a cluster's chain, contracts and RPC servers (docs/operators/cluster-file.md).
 * Anybody may have written it. So it has no entry that decides which code is accepted, and the options
 * record which of their values only the file vouches for. One thread. */
#pragma once

#include "base/status.h"
#include "base/wallet.h"

#define CTL_CLUSTER_FILE_BYTES_MAX 8192
#define CTL_CLUSTER_URL_BYTES 1024

struct ctl_cluster_file {
    uint64_t chain_id;
    uint64_t kms_app_id;
    struct wallet app_registry;
    struct wallet kms_registry;
    struct wallet kms_generations;       /* Zero: the file names none. */
    char rpc_url[CTL_CLUSTER_URL_BYTES]; /* A list, in order of preference. */
};

/* Parses a text of at most CTL_CLUSTER_FILE_BYTES_MAX. MALFORMED, with a message that quotes nothing. */
RC ctl_cluster_file_parse(struct span text, struct ctl_cluster_file *out, struct status *why);
/* Reads and parses a file. Also has the errors of file_read_text. */
RC ctl_cluster_file_read(const char *path, struct ctl_cluster_file *out, struct status *why);
/* Writes a file's text, and returns it as a span of `text`. */
struct span ctl_cluster_file_format(const struct ctl_cluster_file *file,
                                    char text[static CTL_CLUSTER_FILE_BYTES_MAX]);

struct cli_where;
/* DENIED if the options name another chain, registry or app than the file; *why names the option. */
RC ctl_cluster_file_compare(const struct ctl_cluster_file *file, const struct cli_where *where,
                            struct status *why);

/* Returns the name of the entry that these addresses contradict, or NULL. An empty address and a missing entry
 * contradict nothing. Accepts NULL for the file. */
const char *ctl_cluster_file_mismatch(const struct ctl_cluster_file *file, struct span kms_registry,
                                      struct span kms_generations);
/* Likewise, but returns false after printing an error if there is a mismatch. */
bool ctl_cluster_file_check(const struct ctl_cluster_file *file, struct span kms_registry,
                            struct span kms_generations);

/* --cluster. */
struct ctl_cluster_source {
    const char *path;
    const struct ctl_cluster_file *file; /* Static memory. NULL: no file is in use. */
    bool names_cluster;                  /* The user's own options do not name this cluster. */
    bool names_rpc_url;                  /* where.rpc_url is the file's list. */
};

struct ctl_options;
/* Completes o->where and o->cluster from the file at o->cluster.path. Call it once. Returns false after printing
 * an error. */
bool ctl_cluster_file_apply(struct ctl_options *o);

/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and updates a cluster's configuration folder (docs/reference/configuration-folder.md). Only
 * tools/release/configuration.py validates a folder. A function that writes reports that on stderr, and returns
 * false after printing an error; repeating the call is safe. One thread. */
#pragma once

#include <limits.h>

#include "novakmsctl/commands/cluster/document.h"
#include "novakmsctl/commands/cluster/protections.h"
#include "novakmsctl/commands/cluster/sources.h"
#include "novakmsctl/trust/cluster_file.h"

#define CTL_FOLDER_PIN "PINNED_GENERATION_HASH"

/* The paths of a folder and its files. */
struct ctl_folder {
    char path[PATH_MAX];
    char settings[PATH_MAX];
    char custodians[PATH_MAX];
    char authorities[PATH_MAX];
    bool exists;
};

/* Returns the folder that belongs to a cluster file: kms.config for kms.cluster, a pipe or NULL. The result is
 * static, and valid until the next call. */
const struct ctl_folder *ctl_folder_find(const char *cluster_path);
/* Creates the folder, or the files that it lacks, and sets the sources. Refuses another cluster's folder. */
bool ctl_folder_write(const struct ctl_folder *folder, const struct ctl_cluster_file *cluster,
                      const struct ctl_sources *sources, const char *snapshot);
/* Loads settings.env. Returns false after printing an error, unless the folder is this cluster's, and has no links. */
bool ctl_folder_load(const struct ctl_folder *folder, const struct ctl_cluster_file *cluster,
                     struct ctl_document *settings);
/* Returns the protections of a build from the folder. */
struct ctl_protections ctl_folder_protections(const struct ctl_folder *folder);
/* Warns if the folder exists, and is for another cluster or does not pin `hash`. NULL accepts any pin. */
void ctl_folder_compare(const struct ctl_folder *folder, const struct ctl_cluster_file *cluster,
                        const char *hash);

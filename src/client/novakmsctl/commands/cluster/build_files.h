/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a cluster's trust roots into the fork of Nova KMS in the working directory, and the pin into a fork or a
 * configuration folder. One thread. */
#pragma once

#include <stdbool.h>

#include "base/wallet.h"
#include "novakmsctl/commands/cluster/folder.h"
#include "novakmsctl/commands/cluster/protections.h"
#include "novakmsctl/commands/cluster/sources.h"
#include "rotation/line.h"

/* The Dockerfile's further lines for a new cluster. */
#define CTL_NEW_ARGUMENTS "ARG NOVA_KMS_LEGACY=OFF\nARG NOVA_KMS_TAKEOVER=OFF\n"
#define CTL_NEW_SETTINGS "ENV NODE_REQUIRE_TEE_KEY=true\nENV NODE_HTTP_API=false\n"

enum ctl_build {
    CTL_BUILD_CONFIGURED, /* The Dockerfile has the lines, now or from before. */
    CTL_BUILD_UNTOUCHED, /* There is no checkout, or it has other values, which a warning has named. */
    CTL_BUILD_FAILED,    /* An error was printed. Repeating the call is safe. */
};

/* An ARG of the Dockerfile. */
struct ctl_build_root {
    const char *name;
    const char *value;
    const char *released; /* The released Dockerfile's value, which nobody has chosen. */
};

/* Puts the roots into ./Dockerfile. Replaces only values that are empty or as released. For a new cluster, it also
 * sets each protection that has no value. Each file is replaced atomically. Reports what it wrote on stderr. */
enum ctl_build ctl_build_configure(const struct ctl_build_root *roots, size_t count, bool is_new);
/* Reads the protections from the checkout. All are unknown if a file cannot be read. */
struct ctl_protections ctl_build_protections(void);

/* Replaces the chain sources and their CAs, if ./Dockerfile builds nodes of this KMSRegistry. Reports on stderr what
 * it wrote. Returns false after printing an error; repeating the call is safe. */
bool ctl_build_set_sources(const struct wallet *kms_registry, const struct ctl_sources *sources);
/* Sets an empty SNAPSHOT of a configured Dockerfile to the day of unix_s, so that custodians can repeat the build.
 * Returns false after printing an error. */
bool ctl_build_date(uint64_t unix_s);
/* Returns the day of unix_s as a value of SNAPSHOT. Static, and valid until the next call. */
const char *ctl_build_snapshot(uint64_t unix_s);
/* Returns true if ./Dockerfile builds nodes of this KMSRegistry. */
bool ctl_build_is_fork(const struct wallet *kms_registry);
/* Returns true if ./Dockerfile names chain sources. */
bool ctl_build_has_sources(void);

/* Everything is borrowed. */
struct ctl_build_pin {
    const struct ctl_folder *folder;
    const struct ctl_cluster_file *cluster;
    const char *hash;
    const struct rotation_review *review; /* For a strict build. NULL: it is not known. */
    uint64_t now_unix_s;
};

/* Writes the pin and today's SNAPSHOT into the folder if it exists, or else into ./Dockerfile. With "strict on",
 * it also replaces the review in custodians.txt. Otherwise like ctl_build_set_sources. */
bool ctl_build_pin(const struct ctl_build_pin *pin);
/* For a cluster with strict nodes: warns if its folder, or else its fork in the working directory, is not strict. */
void ctl_build_expect_strict(const struct ctl_folder *folder, const struct wallet *kms_registry);

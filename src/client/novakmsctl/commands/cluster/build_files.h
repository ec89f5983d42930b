/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a cluster's trust roots into the checkout of Nova KMS in the working directory. One thread. */
#pragma once

#include <stdbool.h>

#include "base/wallet.h"
#include "novakmsctl/commands/cluster/sources.h"

/* The Dockerfile's further lines for a new cluster. */
#define CTL_NEW_ARGUMENTS "ARG NOVA_KMS_TAKEOVER=OFF\n"
#define CTL_NEW_SETTINGS "ENV NODE_REQUIRE_TEE_KEY=true\nENV NODE_HTTP_API=false\n"

enum ctl_build {
    CTL_BUILD_CONFIGURED, /* The Dockerfile has the lines, now or from before. */
    CTL_BUILD_UNTOUCHED, /* There is no checkout, or it has other values, which a warning has named. */
    CTL_BUILD_FAILED,    /* An error was printed. Repeating the call is safe. */
};

/* Puts `arguments`, lines of the form "ARG NAME=VALUE", into ./Dockerfile. Replaces only values that are empty or as
 * released. If that moves the build to a new cluster, it also adds the lines above, and "approval on" to the list of
 * custodians, unless the user has chosen those settings. Each file is replaced atomically. Reports what it wrote on
 * stderr. */
enum ctl_build ctl_build_configure(const char *arguments, bool is_new);

/* Replaces the chain sources and their CAs, if ./Dockerfile builds nodes of this KMSRegistry. Reports on stderr what
 * it wrote. Returns false after printing an error; repeating the call is safe. */
bool ctl_build_set_sources(const struct wallet *kms_registry, const struct ctl_sources *sources);
/* Returns true if ./Dockerfile names chain sources. */
bool ctl_build_has_sources(void);

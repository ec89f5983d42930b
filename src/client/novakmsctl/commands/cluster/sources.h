/* SPDX-License-Identifier: Apache-2.0 */
/* Turns --chain-sources and --chain-ca into the list and the CA certificates that a build gets. Uses files, but
 * contacts no server. One thread. */
#pragma once

#include "ethereum/sources_list.h"

/* Relative to the top of the checkout. */
#define CTL_SOURCES_CA_PATH "src/node/config/chain-sources.pem"

/* The content of src/lib/ethereum/default-roots.pem. A NUL follows it. */
extern const struct span ctl_default_roots;

struct ctl_sources {
    struct sources_list list;
    char urls[SOURCES_COUNT_MAX * (URL_BYTES_MAX + 1)]; /* Separated by commas. */
    struct span ca_pem; /* Only certificates and comments. Static memory. */
    size_t ca_count;
    const char *ca_origin; /* Completes "the CA certificates ...". Static. */
    bool has_default_cas;
};

/* Parses and judges the URLs, and warns of risks. BAD_CONFIG, INVALID. */
RC ctl_sources_choose(const char *urls, struct ctl_sources *out, struct status *why);
/* Adds the CAs of ca_path. If that is NULL, takes those that the build already has in earlier_path, or else the
 * release's. The errors of file_read_text; CRYPTO. */
RC ctl_sources_choose_cas(const char *ca_path, const char *earlier_path, struct ctl_sources *out,
                          struct status *why);
/* Replaces a file by the CAs, and reports that on stderr. Returns false after printing an error. */
bool ctl_sources_save_cas(const struct ctl_sources *sources, const char *path);

/* SPDX-License-Identifier: Apache-2.0 */
/* Turns --chain-sources and --chain-ca into the list and the CA certificates that a build gets. Reads files, but
 * contacts no server. One thread. */
#pragma once

#include "ethereum/sources_list.h"

/* Relative to the top of the checkout. */
#define CTL_SOURCES_CA_PATH "src/node/config/chain-sources.pem"

struct ctl_sources {
    struct sources_list list;
    struct span ca_pem; /* Only certificates and comments. Static memory. */
    size_t ca_count;
    const char *ca_origin; /* Completes "the CA certificates ...". Static. */
};

/* Parses and judges the URLs, and warns of risks. Takes the CAs from ca_path. If that is NULL, takes those that the
 * checkout already has, or else the roots of the large public CAs. BAD_CONFIG or INVALID for the URLs;
 * the errors of file_read_text for the CAs; CRYPTO. */
RC ctl_sources_choose(const char *urls, const char *ca_path, struct ctl_sources *out,
                      struct status *why);

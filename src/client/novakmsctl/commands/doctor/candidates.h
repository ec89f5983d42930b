/* SPDX-License-Identifier: Apache-2.0 */
/* Examines enclaves that AppRegistry may not list yet: those of --add, and any that has taken the URL of a silent
 * instance. The contract verifies no attestation, so this is the only check before a registration. One thread. */
#pragma once

#include "novakmsctl/commands/doctor/survey.h"
#include "novakmsctl/trust/nodes.h"

/* Distinct URLs, in the form of ctl_url_read. */
struct ctl_urls {
    size_t count;
    char at[CTL_ADD_COUNT_MAX][URL_TARGET_BYTES];
};

/* Reads the lists of --add. Returns false if one of them is invalid, or if they have too many URLs. */
bool ctl_urls_of_options(const struct ctl_options *o, struct ctl_urls *out);

/* Asks whichever enclaves respond at `count` distinct URLs, which commas separate. *nodes must be closed, and the
 * caller closes it even on error. Blocks. NOMEM. */
RC ctl_ask_urls(const struct ctl_options *o, const char *list, size_t count,
                struct ctl_nodes *nodes);

/* Completes a survey of AppRegistry with the registrar and the candidates. `listed` are the nodes that ctl_observe
 * has asked. A URL leaves *named once its node is listed and needs no funds, so that a long run later treats it like
 * any other instance. Blocks. Fails only if the chain cannot be read, or without memory. */
RC ctl_observe_candidates(const struct ctl_options *o, const struct ctl_nodes *listed,
                          struct ctl_urls *named, struct ctl_survey *s, struct status *why);

/* SPDX-License-Identifier: Apache-2.0 */
/* The registry through two servers of the chain. Somebody who gives a share away depends on what they say of
 * the node that gets it: so only what both say counts. One thread. */
#pragma once

#include "formats/share_text.h"
#include "libnovakms/members.h"
#include "novakmsctl/options.h"
#include "registry/chain.h"

/* Zero is closed. Does not move. */
struct ctl_witnesses {
    struct client_members at[CTL_CHAIN_RPC_COUNT];
    struct registry_members *members; /* Those that all list. */
};

/* Returns true if --chain-rpc names two different hosts; otherwise prints why not. */
bool ctl_witnesses_are_distinct(const struct ctl_options *o);
/* Checks with both servers that the KMSRegistry in a share's text has the app id, the NovaAppRegistry and
 * the hash of the secret that are in *text, all of which must be set. Returns the exit code. */
enum ctl_exit ctl_witnesses_check_cluster(const struct ctl_options *o,
                                          const struct share_text *text);

/* Reads the members, several times while one server is ahead of the other. Each function gives its exit code
 * after a complaint. */
enum ctl_exit ctl_witnesses_init(struct ctl_witnesses *w, const struct ctl_options *o);
void ctl_witnesses_close(struct ctl_witnesses *w);

/* What there is to know of a node before it gets a share. */
struct ctl_testimony {
    uint64_t version_id;
    uint8_t measurement[CHAIN_MEASUREMENT_BYTES];
};
/* Whether a wallet is now that of an active, verified instance with an enrolled version. */
enum ctl_exit ctl_witnesses_ask(const struct ctl_witnesses *w, const struct wallet *wallet,
                                struct ctl_testimony *out);

/* SPDX-License-Identifier: Apache-2.0 */
/* Reads what AppRegistry records about an application. The options must name the cluster and an RPC server. The
 * functions block, print any error, and return the exit code. One thread. */
#pragma once

#include "attestation/grant.h"
#include "base/url.h"
#include "novakmsctl/signing/transaction.h"

/* The contract's limits. */
#define CTL_GRANT_COUNT_MAX 8u
#define CTL_DELAY_S_MAX (30u * 24 * 3600)

enum ctl_grant_state {
    CTL_GRANT_ACTIVE,
    CTL_GRANT_PENDING,
    CTL_GRANT_REMOVED,   /* After it had taken effect. */
    CTL_GRANT_CANCELLED, /* Removed while it was pending, so the code never had access. */
};

struct ctl_grant {
    uint64_t number; /* Its version id, which counts from 1 within the application. */
    enum ctl_grant_state state;
    struct grant terms;
    uint8_t hash[GRANT_HASH_BYTES]; /* A grant that is added again has the same hash. */
    struct wallet added_by;
    uint64_t added_unix_s;
    uint64_t active_unix_s;
    uint64_t removed_unix_s; /* 0: not removed. */
};

/* The state at one block. A zeroed record is closed. */
struct ctl_record {
    uint64_t block;
    uint64_t block_unix_s;
    bool is_old;                  /* The chain may have changed since that block. */
    char server[URL_SHOWN_BYTES]; /* The RPC server's host and port. */
    uint64_t app_count;
    struct wallet operator_wallet; /* The cluster's owner. */
    struct wallet registrar;       /* Read only for the app id 0. Zero: none. */

    bool exists; /* Otherwise the remaining fields are zero. */
    bool is_served;
    struct wallet owner;
    struct wallet pending_owner; /* Zero: none. */
    uint64_t delay_s;
    uint64_t next_delay_s;
    uint64_t next_delay_unix_s; /* When next_delay_s replaces delay_s. 0: never. */
    struct ctl_grant *grants;   /* Owned. All that the application ever had, oldest first. */
    size_t grant_count;
};

/* Reads the record of o->app_id, which may be 0, at the newest block. *out must be valid or zeroed, and the caller
 * closes it, also on error. */
enum ctl_exit ctl_record_read(const struct ctl_options *o, struct ctl_record *out);
void ctl_record_close(struct ctl_record *record);

/* Returns true if the grant is pending or in effect. */
static inline bool ctl_grant_is_current(const struct ctl_grant *grant) {
    return grant->removed_unix_s == 0;
}
/* Returns the latest grant with this hash, borrowed, or NULL. */
const struct ctl_grant *ctl_record_find(const struct ctl_record *record,
                                        const uint8_t hash[static GRANT_HASH_BYTES]);

/* A search for an owner's application. Each step looks at a bounded number of ids. */
struct ctl_search {
    struct wallet owner;
    uint64_t next_id;
    uint64_t found_id; /* 0: none so far. */
};
enum ctl_exit ctl_record_search(const struct ctl_options *o, struct ctl_search *search);

/* Fails unless the transaction would succeed now, from its sender. */
enum ctl_exit ctl_record_simulate(const struct ctl_options *o, const struct ctl_transaction *tx);

/* The first active nodes whose URLs have a host name or an IPv4 address, which needs no quoting. Not verified. */
struct ctl_node_urls {
    struct url_parts at[16];
    size_t count;
};
enum ctl_exit ctl_record_nodes(const struct ctl_options *o, struct ctl_node_urls *out);

/* ---- The decoders of the server's results. They neither block nor print. ---- */

/* Reads getAppPolicy's result into the record. MALFORMED. */
RC ctl_record_decode_policy(struct span result, struct ctl_record *out, struct status *why);
/* Appends the next `count` grants, from 1 to 64, from getGrantHistory's result. Their states are those at the record's
 * block. After an error, only close the record. Errors of abi_decode_list; MALFORMED, NOMEM. */
RC ctl_record_decode_grants(struct span result, uint64_t app_id, size_t count,
                            struct ctl_record *out, struct status *why);
/* Returns true if getInstanceByWallet's result has a URL that fits struct ctl_node_urls. */
bool ctl_record_decode_node(struct span result, struct url_parts *out);

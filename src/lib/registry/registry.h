/* SPDX-License-Identifier: Apache-2.0 */
/* The interface to the registry of apps and instances. It has two sources: the chain (chain.h)
 * and a development file (file.h). A source blocks, has one owner thread, and dates every result
 * with the time at which it was true. A node uses a source through the registry service
 * (service.h); client programs call it directly. */
#pragma once

#include "auth_base/facts.h"
#include "auth_base/rules.h"
#include "base/status.h"
#include "ethereum/budget.h"

/* The most members that a node tracks. The registry may list more: every start of a node
 * registers an instance, which stays active until somebody stops it. */
#define REGISTRY_MEMBER_COUNT_MAX 256

/* ---- Requests to a source ---- */

/* A lookup of one wallet. */
struct registry_question {
    struct wallet wallet;
    /* The result. On input it holds the previous result or zeros, so that immutable fields need
     * not be read again. Unchanged on error. */
    struct auth_facts facts;
    bool is_whole; /* Read the immutable fields again too. */
    struct rc rc;  /* A PEER error if this wallet's record is invalid. */
    struct status why;
};

/* The instances that satisfy the peer rule, sorted by id. If several share a URL, only the most
 * recently registered is included. Borrowed until the next read. */
struct registry_listing {
    struct rc rc; /* The listing can fail while the lookups succeed. */
    struct status why;
    uint64_t as_of_mono_ms; /* As in struct auth_facts. */
    uint64_t as_of_unix_ms; /* The block's timestamp, or later in a halt; 0 for a file. */
    uint64_t head_block;    /* The block's number; 0 for a file. */
    const struct auth_instance *const *at;
    size_t count;
    /* Active instances that are left out because they are unverified or have unsupported values. */
    size_t unusable_count;
    size_t revoked_count; /* Active instances that are left out because their version is revoked. */
    size_t unread_count;  /* Listed instances that later reads will fetch. */
};

/* Everything that one read requests. */
struct registry_reading {
    struct registry_question *const *questions;
    size_t question_count;
    struct registry_listing *listing; /* NULL if no listing is wanted. */
    struct registry_app_lookup *apps; /* Only the chain reads these. */
    size_t app_count;
};

/* Every read rereads this many known wallets in full, in rotation. They fit into the call at no
 * extra cost, and nothing then relies for long on entries being immutable. */
#define REGISTRY_WHOLE_COUNT 16

/* A signature for a contract to verify (EIP-1271). A multisig's signature has 65 bytes for each
 * signer. */
#define REGISTRY_SIGNATURE_BYTES_MAX 4096
struct registry_signed {
    struct wallet contract;
    uint8_t hash[32];
    uint8_t signature[REGISTRY_SIGNATURE_BYTES_MAX];
    size_t signature_len;
    uint64_t gas_max; /* 0: the server's limit. */
};

/* An account whose signatures are checked. */
struct registry_signer {
    struct wallet wallet;
    bool may_be_contract; /* False: it is known to have no code. */
    bool owns_app;        /* Anybody can create an app, so these checks have a separate budget. */
};

/* What the registry records about an app's owner. */
struct registry_app {
    bool is_found;
    bool is_revoked;
    struct registry_signer owner; /* The wallet is zero if a registry file names no owner. */
};

/* An app that is looked up together with wallets. Its owner is not checked for code. */
struct registry_app_lookup {
    uint64_t app_id;
    bool is_read;
    struct registry_app app;
};

struct registry;
struct sources; /* ethereum/sources.h */

/* The functions that a source implements. A returned error concerns the whole request, and *why
 * says what was wrong and where. */
struct registry_ops {
    RC(*read)
    (struct registry *registry, const struct registry_reading *reading, struct status *why);
    void (*close)(struct registry *registry); /* Frees registry. */
    /* Returns OK if the contract accepts the signature, and DENIED if not. NULL: the source has no
     * contracts. */
    RC(*check_signature)
    (struct registry *registry, const struct registry_signed *what, struct status *why);
    /* Looks up an app. An unknown app is OK, with is_found false. */
    RC(*read_app)
    (struct registry *registry, uint64_t app_id, struct registry_app *out, struct status *why);
};

/* The first member of a source's own struct. */
struct registry {
    const struct registry_ops *ops;
    uint64_t kms_app_id; /* The app whose instances are peers; fixed for the source's life. */
    uint32_t refresh_ms; /* How often results in use should be read again. */
    /* Set by each read: the time that its calls took together. Callers that can wait pause for at
     * least that long, to spare the upstream server. */
    uint32_t rest_ms;
    struct sources *sources;     /* Whose budget its reads use. Borrowed; NULL if there is none. */
    enum budget_account account; /* Pays for the next read. The caller sets it. */
};

/* ---- Queries ---- */

/* These functions block, and fail with UNAVAILABLE, TIMEOUT, IO, MALFORMED, TOO_BIG or NOMEM. An
 * error always means that the source could not be read. An unregistered wallet is OK with found
 * false. Class RETRY concerns the source; class PEER (MALFORMED, TOO_BIG) may concern a single
 * wallet's record. */

/* Looks up one wallet. *out is zero on error. */
RC registry_lookup(struct registry *registry, const struct wallet *wallet, struct auth_facts *out,
                   struct status *why);

/* The members that a node tracks, sorted by instance id. About 130 KiB, so keep it on the heap. */
struct registry_members {
    uint64_t as_of_mono_ms;
    uint64_t as_of_unix_ms; /* As in struct registry_listing. */
    uint64_t head_block;
    uint32_t listed_count;   /* Includes untracked and unread instances. */
    uint32_t unusable_count; /* This and the next two are as in struct registry_listing. */
    uint32_t revoked_count;
    uint32_t unread_count;
    size_t count;
    struct auth_instance at[REGISTRY_MEMBER_COUNT_MAX];
};
RC registry_members(struct registry *registry, struct registry_members *out, struct status *why);
/* Chooses the members to track. If the listing is too long, prefers instances that were heard
 * from, and then the most recently registered, which are the most likely to be alive. is_heard
 * has one flag for each listed instance, or is NULL. NOMEM. */
RC registry_choose(const struct registry_listing *listing, const bool *is_heard,
                   struct registry_members *out);
/* registry_choose_others picks at most this many listed instances that are not in members, and
 * different ones on each turn. The node probes them: a live instance starts tracking any node
 * that calls it. */
#define REGISTRY_PROBE_COUNT 32
void registry_choose_others(const struct registry_listing *listing,
                            const struct registry_members *members, size_t turn,
                            struct registry_members *out);

/* Lets a client check that a server's wallet is a member. Returns OK, DENIED with the verdict in
 * *why, or an error of registry_lookup. */
RC registry_check_member(struct registry *registry, const struct wallet *wallet,
                         struct status *why);
/* Frees *registry and sets it to NULL. Accepts a closed registry. */
void registry_close(struct registry **registry);

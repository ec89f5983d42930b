/* SPDX-License-Identifier: Apache-2.0 */
/* A survey is one observation of a cluster: what the chain lists, what each instance says, and what the operator
 * has declared. observe.h fills it, and the checks read nothing else. Pure. Any thread. */
#pragma once

#include <limits.h>

#include "auth_base/facts.h"
#include "base/status.h"
#include "base/url.h"
#include "ethereum/abi.h"
#include "ethereum/sources_list.h"
#include "novakmsctl/commands/doctor/topics.h"
#include "novakmsctl/trust/lines.h"
#include "novakmsctl/trust/origin.h"
#include "novakmsctl/trust/recognize.h"

#define CTL_INSTANCE_COUNT_MAX 256
#define CTL_VERSION_COUNT_MAX 1024
#define CTL_HASH_TEXT_BYTES 67 /* 0x, 64 digits and NUL. */
#define CTL_NODE_COUNT_DEFAULT 3u
#define CTL_URL_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.-_:/[]"
#define CTL_ADD_COUNT_MAX 9 /* The URLs of --add. */
#define CTL_CANDIDATE_COUNT_MAX 12
#define CTL_VOTER_COUNT_MAX 32

/* What is known of an instance. A missing trait does not imply its opposite. */
enum {
    IS_MEMBER = 1 << 0,  /* It is verified, and its version is not revoked. */
    IS_REVOKED = 1 << 1, /* Its version is. */
    IS_RUNNING = 1 << 2, /* It has proved its wallet to this command. */
    IS_HEARD = 1 << 3,   /* Another node has had contact with it recently. */
    IS_OPAQUE =
        1
        << 4, /* It runs, but its state is unknown: a call failed, or the trust policy ignores it. */
    IS_TRUSTED =
        1 << 5, /* It has proved its version's code, or the operator ignores that it has not. */
    HAS_SECRET = 1 << 6,
    IS_WORKING = 1 << 7, /* It is a member, and serves keys and data. */
    IS_STRANDED = 1 << 8,
    AWAITS_SHARES = 1 << 9,
    AWAITS_RESTORE = 1 << 10,
    AWAITS_APPROVAL = 1 << 11,
    LACKS_MAJORITY = 1 << 12,
    REQUIRES_APPROVAL = 1 << 13,
    HAS_PAGES = 1 << 14,       /* Its /status and /metrics were read. */
    REPORTS_BACKUPS = 1 << 15, /* Its release has the backup metrics. */
    IS_GONE = 1 << 16,         /* --gone */
    IS_GIVEN_UP = 1 << 17,     /* --give-up */
    IS_SAVED = 1 << 18,        /* node-ID.unproven has its data (saved.h). */
    IS_LEAVING = 1 << 19,      /* The operator has been told to shut it down. */
    HAS_RECOVERED = 1 << 20,   /* It awaits shares no longer, and is about to use their secret. */
    IS_EXTRA = 1 << 21, /* It was started only to prove that an upgrade's nodes admit another. */
    IS_STRICT = 1 << 22,
    IS_VOTING = 1 << 23, /* This and the next are from its VoterReport. */
    REACHES_ALL = 1 << 24,
    IS_SEEN_ALIVE = 1 << 25, /* Like IS_HEARD, but not from a page, which a host can alter. */
};

/* Some of a survey's instances, by index. */
struct ctl_set {
    bool has[CTL_INSTANCE_COUNT_MAX];
    unsigned count;
};

enum ctl_verdict { CTL_NOT_ASKED, CTL_NOT_REPORTED, CTL_PASSES, CTL_FAILS };

/* A node's report on one of its chain sources. The texts are untrusted. */
struct ctl_source {
    char host[URL_HOST_BYTES];
    char state[16];
    char detail[256];
    uint64_t head_block;
};

struct ctl_instance {
    uint64_t id;
    uint64_t version_id;
    struct wallet wallet;
    char url
        [URL_TARGET_BYTES]; /* Safe inside a shell's single quotes. Empty if the registered URL is invalid. */
    unsigned traits;
    enum ctl_verdict verdicts[TOPIC_COUNT]; /* Of the checks that need no other instance. */

    /* Untrusted texts, which never go into a command. */
    char release[32];
    bool refuses_export;            /* A current node that does not know itself to be stranded. */
    char reason[STATUS_TEXT_BYTES]; /* Why it does not respond, does not serve, or is degraded. */
    char awaited
        [STATUS_TEXT_BYTES]; /* The custodians who have not fetched or, in a recovery, submitted. */

    char secret_hash[CTL_HASH_TEXT_BYTES];
    char secret_origin[16];     /* Untrusted, like the giver. Empty if it is not reported. */
    struct wallet secret_giver; /* Zero: none. */
    uint32_t generation;
    /* The hash of that generation. Empty unless the node has confirmed it in KMSGenerations, or it is generation 0. */
    char generation_hash[CTL_HASH_TEXT_BYTES];
    struct ctl_set lacking; /* The instances that are not known to hold each of its generations. */
    uint8_t lines[CTL_INSTANCE_COUNT_MAX]; /* An enum ctl_lines for each other instance. */
    bool has_side_generation; /* It holds one that the shares of `generation` do not yield. */
    /* The rule of a strict build that would keep its generations. Its pin is zero if there is none. */
    struct custody_rule next_rule;
    /* Of a strict node that does not serve yet: completes "The build ...", if it must not be approved. */
    struct status rule_fault;
    uint32_t missing_generation; /* 0: none. */
    uint32_t threshold;          /* 0: no custodians. */
    uint32_t custodian_count;
    uint32_t fetched_count;
    uint32_t given_count;
    uint32_t pending_count; /* The custodians who have fetched the share of a prepared rotation. */
    uint32_t ready_count;   /* Those who have synced with this version in the last day. */
    /* The others who have their share. Untrusted. */
    char outdated[STATUS_TEXT_BYTES]; /* They have synced with another version. */
    char unsynced[STATUS_TEXT_BYTES]; /* They never have. */

    size_t source_count; /* 0: it reads Helios, or has not responded. */
    struct ctl_source sources[SOURCES_COUNT_MAX];

    size_t voter_wallet_count; /* From its VoterReport; 0 without one. */
    struct wallet voter_wallets[CTL_VOTER_COUNT_MAX];

    /* From its pages. */
    uint64_t voter_count;     /* 0: it has no voter set. */
    uint64_t reachable_count; /* Of the other voters. */
    struct ctl_set reaches;   /* The members from which it replicates. */
    uint64_t store_bytes_max;
    uint64_t backup_unix_s;     /* 0: none. */
    uint64_t permission_unix_s; /* The expiry; 0 if the owner took the backup. */
};

/* An enclave that AppRegistry may not list yet (candidates.h). */
struct ctl_candidate {
    char url[URL_TARGET_BYTES]; /* As an instance's, and never empty. */
    bool is_named;              /* By --add. Otherwise it was found at an instance's URL. */
    enum {
        CTL_CANDIDATE_SILENT,
        CTL_CANDIDATE_REFUSED,
        CTL_CANDIDATE_VERIFIED, /* It has passed every check, and is not registered. */
        CTL_CANDIDATE_LISTED,   /* Likewise, but it is an active instance. */
    } state;
    char reason[STATUS_TEXT_BYTES]; /* Why it is silent or refused. Untrusted. */
    struct wallet wallet;           /* As proven in the TLS handshake. */

    /* Only of a verified or listed candidate. */
    struct abi_word measurement;
    uint64_t version_id; /* One above the newest if its code is not enrolled. */
    uint8_t tee_pubkey[AUTH_TEE_PUBKEY_BYTES_MAX];
    size_t tee_pubkey_len;
    uint64_t funds_wei; /* What it lacks to set a new cluster's hash. */
};

struct ctl_version {
    enum auth_version_status status;
    char measurement[CTL_HASH_TEXT_BYTES];
    bool is_unwanted; /* --revoke-newer */
};

/* What doctor --new-cluster has done with an origin file (origin.h). */
struct ctl_origin_finding {
    enum {
        CTL_ORIGIN_NONE,
        CTL_ORIGIN_INVALID,  /* It does not prove the origin of the secret on chain. */
        CTL_ORIGIN_UNSAVED,  /* It does, but the file was not written. */
        CTL_ORIGIN_VERIFIED, /* It does, and is in the file. */
    } state;
    bool is_given; /* --origin */
    char path[PATH_MAX];
    struct ctl_provenance proved;
    struct status why; /* For INVALID and UNSAVED. */
};

/* About 2 MiB, so keep it on the heap. */
struct ctl_survey {
    uint64_t now_unix_s;
    bool is_head_old; /* No RPC server has a fresh block, so the registry may have changed since. */
    bool is_app_active;
    struct wallet app_owner;
    bool is_app_owner_key; /* It is known not to be a contract. */
    size_t version_count;
    struct ctl_version versions[CTL_VERSION_COUNT_MAX + 1]; /* By id, from 1. */
    size_t unexamined_count; /* Active instances beyond the newest `count`. */
    size_t count;
    struct ctl_instance
        at[CTL_INSTANCE_COUNT_MAX]; /* By ascending id. Each has a version of `versions`. */

    /* Only on AppRegistry. */
    struct wallet registrar; /* Zero: none. */
    size_t candidate_count;
    struct ctl_candidate candidates[CTL_CANDIDATE_COUNT_MAX];

    /* KMSRegistry. The other fields are zero unless it was read. */
    bool has_contract;
    bool is_contract_foreign; /* It names another app or registry. */
    bool is_owner_key;
    bool is_hash_unset;
    char secret_hash[CTL_HASH_TEXT_BYTES]; /* Empty while it is unset. */

    /* The contracts by the cluster file, or without one by the chain. rpc_url is not used. */
    struct ctl_cluster_file contracts;
    struct ctl_recognition registry;
    struct ctl_origin_finding origin;

    /* From the operator. */
    bool is_code_pinned;
    bool is_vulnerable;      /* --vulnerable */
    const char *wrong_entry; /* Of the cluster file: the chain or a node contradicts it. Or NULL. */
    bool wants_revocation;   /* --revoke or --revoke-newer */
    uint64_t unknown_version_id; /* --revoke-newer names it, and it is not enrolled. Or 0. */
    bool is_giving_up;           /* --give-up */
    bool has_stop_program;       /* --stop-with */
    bool has_saved_files;        /* Some file node-*.unproven exists. */
    bool ignores[TOPIC_COUNT];
    unsigned node_count; /* --nodes; 0 if it is not given. */
};

/* Returns true if the instance has all traits of `all`, and none of `none`. */
bool ctl_instance_is(const struct ctl_instance *instance, unsigned all, unsigned none);
/* Returns true if the instance runs code that the operator rejects, and they go on without it (--ignore). */
bool ctl_instance_is_disowned(const struct ctl_instance *instance);
/* Returns true if a file of this date can count for an instance that has been watched from since_unix_s. */
bool ctl_save_is_recent(const struct ctl_survey *s, const struct ctl_instance *instance,
                        uint64_t saved_unix_s, uint64_t since_unix_s);
/* Returns the instances for which ctl_instance_is holds. */
struct ctl_set ctl_select(const struct ctl_survey *s, unsigned all, unsigned none);
/* Returns the silent instances that the operator has declared gone, or has been told to shut down. */
struct ctl_set ctl_exited(const struct ctl_survey *s);
/* Returns the instances that have failed a check. */
struct ctl_set ctl_failing(const struct ctl_survey *s, enum ctl_topic topic);
/* Returns the instances of a version that have all these traits. */
struct ctl_set ctl_of_version(const struct ctl_survey *s, uint64_t version_id, unsigned all);
/* Returns the version that most instances with these traits have, the newest of equals; 0 without any. */
uint64_t ctl_main_version(const struct ctl_survey *s, unsigned all, unsigned none);
/* Returns the working nodes that exchange data with instance idx, directly or not, and that instance. */
struct ctl_set ctl_side_of(const struct ctl_survey *s, size_t idx);
/* Returns the worst verdict on a node of the set and another node, if both have the secret. */
enum ctl_lines ctl_lines_across(const struct ctl_survey *s, const struct ctl_set *set);
/* Returns true if the operator must find the real side before they stop the set. A node that is merely ahead may be
 * the deceived one, unless all are strict. */
bool ctl_may_have_forked(const struct ctl_survey *s, const struct ctl_set *set);
/* Returns how many nodes the cluster should have. */
unsigned ctl_wanted_count(const struct ctl_survey *s);
/* Returns the index of the instance with this wallet, or s->count. */
size_t ctl_find_wallet(const struct ctl_survey *s, struct span wallet);

bool ctl_candidate_is_verified(const struct ctl_candidate *c);
/* Copies the reason, a lowercase clause. */
void ctl_candidate_refuse(struct ctl_candidate *c, const char *reason);
/* Writes a node's URL as "https://host:port"; the text may omit the scheme. Returns false, and writes "", unless the
 * result fits the registry and is safe inside a shell's single quotes. */
bool ctl_url_read(struct span text, char out[static URL_TARGET_BYTES]);

void ctl_set_add(struct ctl_set *set, size_t idx);
struct ctl_set ctl_set_without(struct ctl_set set, struct ctl_set other);
/* Returns the lowest index of a set that is not empty. */
size_t ctl_set_first(const struct ctl_set *set);

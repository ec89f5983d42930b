/* SPDX-License-Identifier: Apache-2.0 */
/* Custodians at one node (docs/operators/recovery.md). While it serves, it gives each his share of the master secret.
 * When nobody has the secret any more, one node, the collector, joins what they give back. Any thread. */
#pragma once

#include "keys/shares.h"
#include "registry/service.h"
#include "service/kms_methods.h"
#include "service/status.h"

struct cluster_survey;
struct recovery; /* Opaque. */

struct recovery_loss {
    uint8_t id[REPLICA_HOLD_BYTES];
    char text[128];
};

struct recovery_cfg {
    struct custodians custodians;        /* Zero: there is no recovery. */
    const struct service_shared *shared; /* Lent until close, as the next. */
    struct service_status *status;
    /* What the replica says has changed. NULL: nobody wants to know. */
    void (*changed)(void *ctx);
    /* Returns true if a takeover waits for the owner to accept a loss. NULL, as the next: there is none. */
    bool (*takeover_loss)(void *ctx, struct recovery_loss *out);
    /* The owner has signed for that id. Returns false if it is not the id of that loss. */
    bool (*accept_loss)(void *ctx, struct span id);
    void *ctx;
};

/* Gives *out, NULL on error. Copies cfg. NOMEM. */
RC recovery_init(struct recovery **out, const struct recovery_cfg *cfg);
/* Takes *recovery: wipes, frees, sets NULL. Accepts a closed one. */
void recovery_close(struct recovery **recovery);

/* ---- For the thread that fetches the master secret ---- */

/* What the other members have said. */
struct recovery_round {
    const struct registry_members *members;
    const struct cluster_survey *survey; /* Of the secret with the confirmed hash. */
    struct wallet self;
    uint64_t self_id; /* Its instance. */
    uint64_t self_version_id;
};

/* Whether the build names custodians. */
bool recovery_has_custodians(const struct recovery *recovery);
/* Whether it waits for them to bring back the secret with that hash. */
bool recovery_is_waiting(struct recovery *recovery, const uint8_t hash[static KEYS_HASH_BYTES]);
/* No member gave the secret. If none that answers has it, this chooses the collector, takes shares if it is
 * this node, and gives true: *why is the whole reason, "waiting for 3 of 5 custodians, 1 has given". */
bool recovery_wait(struct recovery *recovery, const struct recovery_round *round,
                   struct status *why);
/* If the secret with that hash was joined here, the node's ring gets it (keys_ring_add), with a hold on
 * data; as often as it is asked for, until recovery_end_wait. */
bool recovery_take(struct recovery *recovery, const uint8_t hash[static KEYS_HASH_BYTES]);
/* The node uses a secret now: what was given is wiped. */
void recovery_end_wait(struct recovery *recovery);

/* Returns true if KMSRegistry's owner should be read from the chain: the last read is some minutes old, or
 * a signature is expected soon. */
bool recovery_wants_owner(struct recovery *recovery);

/* A read of the owner is trusted for this long. */
#define RECOVERY_OWNER_TRUST_MS 900000u
struct recovery_owner {
    struct registry_signer signer;
    struct registry_service *registry; /* Calls a contract. Borrowed while calls run. */
    uint64_t until_ms;                 /* Monotonic: when the read is no longer trusted. */
};
/* Copies *owner. */
void recovery_set_owner(struct recovery *recovery, const struct recovery_owner *owner);

/* ---- What people and custodians ask ---- */

/* The members that responded in the latest round of a node that waits for custodians. Replication does not
 * know them, because it starts only with the secret. */
struct recovery_peers {
    struct wallet at[REGISTRY_MEMBER_COUNT_MAX];
    size_t count;
};
/* Copies them; none unless the node waits. */
void recovery_peers(struct recovery *recovery, struct recovery_peers *out);

struct recovery_view {
    const struct custodians *custodians; /* Lent until close. */
    uint32_t fetched; /* A bit for each, from 0: he has proved that he has his share; */
    uint32_t given;   /* this node has it from him; */
    uint32_t wrong;   /* and it does not fit. */
    bool is_waiting;
    struct wallet collector; /* While it waits. */
    uint32_t collected;      /* Shares that the collector has. */
    /* A bit for each custodian who is known to be among those, at the collector and at other nodes. */
    uint32_t collected_from;
    uint32_t unlisted_count; /* Shares here from people who are not on the list; unauthenticated. */
    bool is_taking_over;     /* Data is not served until a takeover ends. */
    bool is_data_held;       /* Data is not served until it is restored. */
    uint8_t hold[REPLICA_HOLD_BYTES];
    uint8_t hash[KEYS_HASH_BYTES]; /* Of the secret in use, or waited for. All zero: of none. */
    struct wallet kms_registry;    /* Zero: there is none. */
};
void recovery_view(struct recovery *recovery, uint64_t now_ms, struct recovery_view *out);

/* Each of these gives false with *why, for who asked. They are called on a worker, as they rely on its calls
 * ending before another secret is used. now_ms is monotonic. */

/* What a stranger costs most of is bounded: RESOURCE_EXHAUSTED when too many have asked. */
bool recovery_admit(struct recovery *recovery, uint64_t now_ms, struct status *why);
/* Finds the custodian's number. */
bool recovery_find(const struct recovery *recovery, const char *recipient, uint32_t *number,
                   struct status *why);

struct recovery_proof {
    uint32_t number;
    struct span nonce; /* What was in the challenge; recovery_confirm wants another answer. */
    uint64_t now_ms;
};
#define RECOVERY_CHALLENGE_BYTES_MAX 512
#define RECOVERY_SHARE_BYTES_MAX 512
/* Seals a challenge for the custodian: out has room for RECOVERY_CHALLENGE_BYTES_MAX. */
bool recovery_challenge(const struct recovery *recovery, const struct recovery_proof *proof,
                        uint8_t *out, size_t *len, struct status *why);
/* Whether he has opened it; also for a number that no custodian has. */
bool recovery_check(const struct recovery *recovery, const struct recovery_proof *proof,
                    struct status *why);

/* What a custodian fetches. */
struct recovery_share {
    uint8_t sealed[RECOVERY_SHARE_BYTES_MAX];
    size_t sealed_len;
    char *text; /* Room for SHARE_TEXT_BYTES_MAX + 1, from the caller. */
};
bool recovery_fetch(struct recovery *recovery, uint32_t number, struct recovery_share *out,
                    struct status *why);
/* Notes that he has it, if he proves it: nonce is SHA-256 of what was in the challenge and the share. */
bool recovery_confirm(struct recovery *recovery, const struct recovery_proof *proof,
                      struct status *why);

/* What a custodian gives back: a share of this build's list, or of any previous list. */
struct recovery_gift {
    uint32_t number; /* The custodian's, after recovery_check; 0: not on this build's list. */
    struct span share;
    struct span text;      /* Empty: it is lost. Then the share must be of this build's list. */
    uint32_t share_number; /* Its number in its own list; 0: the same as number. */
};
/* The progress of one list. */
struct recovery_given {
    uint32_t count;
    uint32_t needed;
    uint32_t custodian_count;
    bool is_recovered;
};
bool recovery_give(struct recovery *recovery, const struct recovery_gift *gift,
                   struct recovery_given *out, struct status *why);

/* Checks a signature by KMSRegistry's owner, as registry_service_verify. Also UNAVAILABLE, with *why, if the
 * owner has not been read lately. */
RC recovery_check_owner(struct recovery *recovery, struct span text, struct span signature,
                        struct status *why);
/* Counts the applications and records that this node would serve after recovery_resume. */
void recovery_count_data(struct recovery *recovery, uint64_t *app_count, uint64_t *record_count);
/* Calls cfg.takeover_loss. */
bool recovery_takeover_loss(const struct recovery *recovery, struct recovery_loss *out);
/* A backup was restored: data is served again. */
bool recovery_restored(struct recovery *recovery, struct status *why);
/* There is no backup, KMSRegistry's owner says: data is served again. */
bool recovery_resume(struct recovery *recovery, struct span hold, struct span signature,
                     struct status *why);

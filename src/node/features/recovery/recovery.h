/* SPDX-License-Identifier: Apache-2.0 */
/* Recovery of the master secret from custodians' shares (docs/operators/recovery.md). A serving
 * node issues each custodian a share. When no node has the secret any more, one node, the
 * collector, combines the shares that the custodians submit. The cluster then refuses data calls
 * until a backup is restored; the code calls this state a "hold".
 *
 * Shares belong to one generation of the secret. A node that has generation 0 but lacks a later one
 * accepts shares too, in service or not. It starts no hold, and clients choose the collector. Any thread. */
#pragma once

#include "dispatch/call.h"
#include "features/recovery/marks.h"
#include "keys/shares.h"
#include "registry/service.h"
#include "state/status.h"

struct admission;
struct cluster_survey;
struct recovery; /* Opaque. */

struct recovery_loss {
    uint8_t id[REPLICA_HOLD_BYTES];
    char text[128];
};

struct recovery_cfg {
    struct custodians custodians;      /* All zero: recovery is not possible. */
    const struct state_shared *shared; /* This and `status` are borrowed until close. */
    struct state_status *status;
    struct admission *admission; /* Likewise. NULL: approval is off. */
    /* Signals that the replica's state has changed. May be NULL. */
    void (*changed)(void *ctx);
    void *ctx;
};

/* Creates an object that the caller owns; *out is NULL on error. Copies cfg. NOMEM. */
RC recovery_init(struct recovery **out, const struct recovery_cfg *cfg);
/* Wipes and frees *recovery, and sets it to NULL. Accepts NULL in *recovery. */
void recovery_close(struct recovery **recovery);

/* ---- For the thread that fetches the master secret ---- */

/* The result of one round of asking the other members. */
struct recovery_round {
    const struct registry_members *members;
    const struct cluster_survey *survey; /* About the secret whose hash is confirmed on chain. */
    struct wallet self;
    uint64_t self_id; /* This node's instance id. */
    uint64_t self_version_id;
};

/* Returns true if the build lists custodians. */
bool recovery_has_custodians(const struct recovery *recovery);
/* Returns true if the node waits for shares of the secret with that hash. */
bool recovery_is_waiting(struct recovery *recovery, const uint8_t hash[static KEYS_HASH_BYTES]);
/* Call it when no member supplied the secret. If no responding member has it, this chooses the
 * collector, starts accepting shares if that is this node, and returns true. *why is then the
 * complete reason: "waiting for 3 of 5 custodians, 1 has given". */
bool recovery_wait(struct recovery *recovery, const struct recovery_round *round,
                   struct status *why);
/* If the secret with that hash was recovered here, adds it to the node's key ring (keys_ring_add),
 * starts the wait for a restore, and returns true. It does so on every call until
 * recovery_end_wait. */
bool recovery_take(struct recovery *recovery, const uint8_t hash[static KEYS_HASH_BYTES]);
/* Call it once the node uses a secret. Wipes the submitted shares, except those of generations that the
 * node still lacks. */
void recovery_end_wait(struct recovery *recovery);
/* Call it after each read of the node's own registration. Custodians give no share to a DEPRECATED version,
 * so such a node does not offer to collect. Also wipes the shares that are no longer needed. */
void recovery_note_version(struct recovery *recovery, bool is_deprecated);

/* Returns a mask in which bit i is set if custodian i + 1 has confirmed their share of the secret with that
 * hash, which is generation 0 or another that the node holds. The caller holds neither the store's lock nor
 * keys_rotation_lock. */
uint32_t recovery_fetched(struct recovery *recovery, const uint8_t hash[static KEYS_HASH_BYTES]);

/* Returns true if KMSRegistry's owner is likely to sign soon, and should therefore be read often. */
bool recovery_expects_signature(struct recovery *recovery);

/* ---- For operators and custodians ---- */

/* The members that responded in the latest round of a node that waits for custodians. Replication does not
 * know them, because it starts only with the secret. */
struct recovery_peers {
    struct wallet at[REGISTRY_MEMBER_COUNT_MAX];
    size_t count;
};
/* Copies them; none unless the node waits. */
void recovery_peers(struct recovery *recovery, struct recovery_peers *out);

/* The node's generations of the secret in use or awaited. */
struct recovery_generations {
    bool has_chain;   /* KMSGenerations has been read. */
    uint32_t newest;  /* In use. */
    uint32_t pending; /* 0: none. */
    uint8_t newest_hash[KEYS_HASH_BYTES];
    uint8_t pending_hash[KEYS_HASH_BYTES];
    uint32_t missing; /* The newest entry for which rotation_is_missing holds, or 0. */
    bool is_skipped[GENERATION_MAX + 1]; /* By number: skipped, and not in use. */
    bool lacks_pin;                      /* The build's pinned generation is not in use. */
    bool keeps_branch;                   /* See rotation_keeps_branch. */
    bool is_strict;                      /* The build is. */
    bool lacks_any;                      /* An entry is missing or skipped. */
};

struct recovery_view {
    const struct custodians *custodians; /* Borrowed until close. */
    uint32_t fetched; /* Bit i: custodian i + 1 has proved possession of their newest share. */
    uint32_t fetched_pending; /* The same for the pending generation. */
    uint32_t given;           /* Bit i: custodian i + 1 has submitted a share to this node. */
    uint32_t wrong;           /* Bit i: that share does not fit, or was refused. */
    struct marks_ready ready[CUSTODIAN_COUNT_MAX]; /* These three as in recovery.proto. */
    bool has_former_custodian;
    bool is_recovered;
    bool is_waiting;
    struct wallet collector; /* Valid if is_waiting. */
    uint32_t collected;      /* Shares that the collector has. */
    /* A bit for each custodian who is known to have submitted one of those shares. Set on all
     * nodes. */
    uint32_t collected_from;
    uint32_t unlisted_count; /* Shares here from people who are not on the list; unauthenticated. */
    bool is_taking_over;     /* Data is not served until a takeover ends. */
    bool can_hand_over;      /* As in GetRecoveryResponse. */
    bool is_data_held;       /* Data is not served until it is restored. */
    uint8_t hold[REPLICA_HOLD_BYTES];
    uint8_t hash[KEYS_HASH_BYTES]; /* Of the secret in use or awaited; all zero if none. */
    struct wallet kms_registry;    /* Zero: there is none. */
    struct wallet kms_generations; /* Zero: there is none. */
    struct recovery_generations generations;
    uint32_t collecting; /* As in RecoveryGenerations. */
};
void recovery_view(struct recovery *recovery, uint64_t now_ms, struct recovery_view *out);

/* The following functions return false with *why, a message for the caller. They run on a worker,
 * because they rely on its calls ending before the master secret changes. now_ms is monotonic. */

/* Rate-limits the expensive unauthenticated calls. RESOURCE_EXHAUSTED over the limit. */
bool recovery_admit(struct recovery *recovery, uint64_t now_ms, struct status *why);
/* Finds the custodian's number. */
bool recovery_find(const struct recovery *recovery, const char *recipient, uint32_t *number,
                   struct status *why);

struct recovery_proof {
    uint32_t number;
    struct span nonce; /* The decrypted challenge; see recovery_check_share for its variant. */
    uint64_t now_ms;
    struct span secret_hash; /* For recovery_check_share. Empty: the newest generation in use. */
};
#define RECOVERY_CHALLENGE_BYTES_MAX 512
#define RECOVERY_SHARE_BYTES_MAX 512
/* Encrypts a challenge for the custodian. out has RECOVERY_CHALLENGE_BYTES_MAX bytes. */
bool recovery_challenge(const struct recovery *recovery, const struct recovery_proof *proof,
                        uint8_t *out, size_t *len, struct status *why);
/* Verifies that the custodian has decrypted the challenge. Also validates the number. */
bool recovery_check(const struct recovery *recovery, const struct recovery_proof *proof,
                    struct status *why);

/* What a custodian fetches. */
struct recovery_share {
    uint8_t sealed[RECOVERY_SHARE_BYTES_MAX];
    size_t sealed_len;
    char *text;      /* The caller provides SHARE_TEXT_BYTES_MAX + 1 bytes. */
    bool is_pending; /* Set by the caller: fetch the pending generation, not the newest in use. */
    bool accepts_stranded;       /* Set by the caller, as in FetchShareRequest. */
    uint32_t pending_generation; /* 0: none. */
};
bool recovery_fetch(struct recovery *recovery, uint32_t number, struct recovery_share *out,
                    struct status *why);

/* A share that a custodian has proved to have. */
struct recovery_proven {
    uint32_t number;
    uint32_t generation;
    uint8_t root[KEYS_HASH_BYTES];
    uint8_t hash[KEYS_HASH_BYTES]; /* Of that generation. */
    uint64_t ready_version;        /* As in ConfirmShareRequest; the caller sets it. */
    uint64_t now_ms;
};
/* Verifies that proof->nonce is the SHA-256 of the challenge's nonce followed by the share. */
bool recovery_check_share(const struct recovery *recovery, const struct recovery_proof *proof,
                          struct recovery_proven *out, struct status *why);
/* Records that the custodian has their share. */
bool recovery_confirm(struct recovery *recovery, const struct recovery_proven *proof,
                      struct status *why);

/* A submitted share, of this build's list or of any previous list. */
struct recovery_submission {
    uint32_t number; /* The custodian's, after recovery_check; 0: not on this build's list. */
    struct span share;
    struct span text;      /* Empty if it is lost. The share must then be of this build's list. */
    uint32_t share_number; /* Its number in its own list; 0: the same as number. */
    /* The custodian declares the node's generation with that number genuine; 0: none. */
    uint32_t confirmed_generation;
};
/* The progress of one list. */
struct recovery_given {
    uint32_t count;
    uint32_t needed;
    uint32_t custodian_count;
    bool is_recovered;
    /* Only from recovery_give: as `newest` and `missing` in struct recovery_generations. */
    uint32_t generation;
    uint32_t missing_generation;
};
bool recovery_give(struct recovery *recovery, const struct recovery_submission *submission,
                   struct recovery_given *out, struct status *why);

/* Counts the applications and records that this node would serve after recovery_resume. */
void recovery_count_data(struct recovery *recovery, uint64_t *app_count, uint64_t *record_count);

/* How KMSRegistry's owner accepts a takeover's data loss. */
struct recovery_takeover {
    /* Returns true if the takeover waits for the owner to accept a loss. */
    bool (*loss)(void *ctx, struct recovery_loss *out);
    /* The owner has signed for that id. Returns false if it is not the id of that loss. */
    bool (*accept_loss)(void *ctx, struct span id);
    void *ctx;
};
/* Copies *takeover. Call it before the workers start. */
void recovery_set_takeover(struct recovery *recovery, const struct recovery_takeover *takeover);
/* Calls its `loss`. Returns false without a takeover. */
bool recovery_takeover_loss(const struct recovery *recovery, struct recovery_loss *out);
/* Serves data again after a backup was restored. */
bool recovery_restored(struct recovery *recovery, struct status *why);
/* Serves data again without a backup. KMSRegistry's owner must have signed for that hold. */
bool recovery_resume(struct recovery *recovery, struct span hold, struct status *why);

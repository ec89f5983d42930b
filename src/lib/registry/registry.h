/* SPDX-License-Identifier: Apache-2.0 */
/* Who is registered: the interface of a source (a file, the chain). A source blocks, has one owner
 * thread, and gives each answer with the instant for which it vouches. A node puts a
 * registry_service before it; a client program calls it directly. */
#pragma once

#include "base/auth_facts.h"
#include "base/auth_rules.h"
#include "base/status.h"

/* Members that a node follows. The registry may list more: each start of a node is an instance, and
 * stays one until somebody stops it there. */
#define REGISTRY_MEMBER_COUNT_MAX 256

/* ---- What a source is asked ---- */

/* One wallet. */
struct registry_question {
    struct wallet wallet;
    /* The answer; before, the last one or zero: what cannot have changed since is not read again.
     * After an error as it was. */
    struct auth_facts facts;
    bool is_whole; /* All of it is read again, even so. */
    struct rc rc;  /* Why there is none, of class PEER: what the registry has of it is refused. */
    struct status why;
};

/* The instances that satisfy the peer rule, by id; of those that share a URL the latest registered.
 * Lent until the next read. */
struct registry_listing {
    struct rc rc; /* Why it could not be read, though wallets could. */
    struct status why;
    uint64_t as_of_mono_ms; /* As in struct auth_facts. */
    uint64_t as_of_unix_ms; /* The same instant by the chain's date; 0 for a file. */
    uint64_t head_block;    /* The chain's head they were read at; 0 for a file. */
    const struct auth_instance *const *at;
    size_t count;
    size_t unusable_count; /* Active ones that are left out: not verified, or with values that no
                            * instance of this program has. */
    size_t unread_count;   /* Those of which nothing is known yet: later reads bring them. */
};

/* What is asked at once. */
struct registry_reading {
    struct registry_question *const *questions;
    size_t question_count;
    struct registry_listing *listing; /* NULL: not asked for. */
};

/* Of known wallets, this many are read whole each time, in turn: their room in a call costs nothing, and
 * so nothing depends for long on entries that do not change. */
#define REGISTRY_WHOLE_COUNT 16

/* A signature that a contract is asked about (EIP-1271). A multisig's has 65 bytes for each signer. */
#define REGISTRY_SIGNATURE_BYTES_MAX 4096
struct registry_signed {
    struct wallet contract;
    uint8_t hash[32];
    uint8_t signature[REGISTRY_SIGNATURE_BYTES_MAX];
    size_t signature_len;
};

/* An account whose signatures are checked. */
struct registry_signer {
    struct wallet wallet;
    bool may_be_contract; /* False: it is known to have no code. */
};

struct registry;

/* What a source implements. On error, which is about all questions, *why says in one sentence
 * what was wrong and where. */
struct registry_ops {
    RC(*read)
    (struct registry *registry, const struct registry_reading *reading, struct status *why);
    void (*close)(struct registry *registry); /* Frees registry. */
    /* Returns OK if the contract accepts the signature, and DENIED if not. NULL: the source has no
     * contracts. */
    RC(*check_signature)
    (struct registry *registry, const struct registry_signed *what, struct status *why);
};

/* The head of a source's own struct. */
struct registry {
    const struct registry_ops *ops;
    uint64_t kms_app_id; /* The app whose instances are peers; fixed for the source's life. */
    uint32_t refresh_ms; /* How often an answer in use is worth reading again. */
    uint32_t rest_ms;    /* After a read: how long who stands behind the source should be left
                          * alone, by those that can wait. */
};

/* ---- Asking ---- */

/* Errors of all of them: UNAVAILABLE, TIMEOUT, IO, MALFORMED, TOO_BIG, NOMEM. They always mean that
 * the source cannot be read, never that a wallet is not there: that is OK with found false. Class
 * RETRY is about the source; PEER (MALFORMED, TOO_BIG) may be about one wallet's record alone. Each
 * blocks. */

/* Asks for one wallet. *out is cleared on error. */
RC registry_lookup(struct registry *registry, const struct wallet *wallet, struct auth_facts *out,
                   struct status *why);

/* The members that are followed, by instance id. About 130 KiB: keep it on the heap. */
struct registry_members {
    uint64_t as_of_mono_ms;
    uint64_t as_of_unix_ms; /* As in struct registry_listing. */
    uint64_t head_block;
    uint32_t listed_count; /* All that the registry lists, not followed and unread ones included; */
    uint32_t unusable_count; /* as in struct registry_listing, and so the next. */
    uint32_t unread_count;
    size_t count;
    struct auth_instance at[REGISTRY_MEMBER_COUNT_MAX];
};
RC registry_members(struct registry *registry, struct registry_members *out, struct status *why);
/* Whom to follow of those listed, when they are too many: first whoever was heard (a flag for each
 * of the listing; NULL: nobody), then the latest registered, who is the likeliest to be alive.
 * NOMEM. */
RC registry_choose(const struct registry_listing *listing, const bool *is_heard,
                   struct registry_members *out);
/* Some of those listed that members does not have, others with each turn; at most
 * REGISTRY_PROBE_COUNT. One that lives among them follows whoever calls it. */
#define REGISTRY_PROBE_COUNT 32
void registry_choose_others(const struct registry_listing *listing,
                            const struct registry_members *members, size_t turn,
                            struct registry_members *out);

/* Whether wallet is a member, for a client that judges a server: OK, DENIED with the verdict's
 * text as the why, or as registry_lookup. */
RC registry_check_member(struct registry *registry, const struct wallet *wallet,
                         struct status *why);
/* Takes *registry: frees, sets NULL. Accepts a closed one. */
void registry_close(struct registry **registry);

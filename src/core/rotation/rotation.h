/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which generations of one master secret a node holds and uses
 * (docs/reference/generations.md). Pure: the driver reads the chain, polls the other members and
 * fetches secrets, in any order and with any delays, and passes the results to this module.
 *
 * The *root* is generation 0, on which core/bootstrap has agreed. These rules apply to the others:
 *  - A node holds a generation only if its secret unwraps down to the root, and core/adoption accepts it.
 *  - A prepared generation becomes *ready* when all voters hold it and a threshold of custodians has
 *    fetched its shares. Members learn this from each other, and it is never withdrawn.
 *  - A node *uses* a generation once it is ready and the confirmed chain has exactly its entry. An entry
 *    that the owner appends too early therefore waits, and nothing is derived from a secret that one
 *    crash could lose.
 *  - A generation in use is never dropped, whatever the chain says later.
 *  - Abandoning only marks a prepared generation. Its secret stays until another entry takes its number.
 *  - An entry is *missing* if it descends from the root, is newer than the newest generation in use, and
 *    the node does not hold it. A node cannot tell a wrong entry from a lost secret, so it reports it.
 *  - A node may serve only when it is *complete*: at some time nothing was missing, or it held everything
 *    that a complete member used. Old shares alone therefore never start a cluster that has rotated. Only
 *    the owner can declare an entry skipped. A node is never complete without its pinned generation.
 *  - No rotation can follow a wrong entry in a full contract. A threshold of custodians may then declare the
 *    node's newest generation *final*, which voids all later entries. Members do not pass that on.
 *
 * A *strict* node accepts and misses only the entries of its line (line.h), and skips none. Custodians can declare
 * a generation final after any wrong entry. If the chain has an entry that the node does not hold, the node becomes
 * complete only through a complete member, a census, shares or that declaration.
 *
 * The caller serializes all calls. The state uses no heap and contains no secret. It has about 30 KiB,
 * and a report 15 KiB, so keep both off the stack. */
#pragma once

#include "adoption/adoption.h"
#include "adoption/authority.h"
#include "base/status.h"
#include "crypto/generation.h"
#include "rotation/line.h"

/* The most generations that can be prepared but not on chain, including abandoned ones. */
#define ROTATION_PREPARED_COUNT_MAX 8u
#define ROTATION_HELD_COUNT_MAX (GENERATION_MAX + ROTATION_PREPARED_COUNT_MAX)

/* Where the secrets are kept, by hash. It must have the root whenever a rotation is prepared. */
struct rotation_vault {
    /* Stores a copy. Returns false if there is no space. */
    bool (*add)(void *ctx, const uint8_t secret[static GENERATION_SECRET_BYTES]);
    /* Undoes one add. */
    void (*drop)(void *ctx, const uint8_t hash[static GENERATION_HASH_BYTES]);
    /* Returns false if the secret is absent. */
    bool (*copy)(void *ctx, const uint8_t hash[static GENERATION_HASH_BYTES],
                 uint8_t out[static GENERATION_SECRET_BYTES]);
    void *ctx;
};

/* A generation whose secret a node holds. */
struct rotation_held {
    struct generation_entry entry;
    bool is_used; /* Implies is_ready. */
    bool is_ready;
    bool is_abandoned;
    /* It came from custodians' shares, and the chain has not been read since. Reports omit it. */
    bool is_provisional;
    /* The rest is only in the node's own table. */
    enum adoption_source source;
    bool is_vouched; /* As in struct adoption_branch. */
};

/* What a node tells the other members. It contains no secret. */
struct rotation_report {
    uint8_t root[GENERATION_HASH_BYTES];
    enum adoption_source source; /* Set by the receiver. */
    bool is_complete;
    bool is_skipped[GENERATION_MAX + 1]; /* By number. */
    size_t held_count;
    struct rotation_held held[ROTATION_HELD_COUNT_MAX]; /* Ascending by number, then by hash. */
};

/* Compares the generations that the listed members use with those of a strict node. */
struct rotation_census {
    bool
        may_lack; /* A member has not reported, or uses a generation that the node does not hold. */
    uint32_t refused; /* A generation off the line that an admitted member uses, or 0. */
};

/* The state that only a strict node reads. */
struct rotation_strict {
    struct rotation_review review;
    struct rotation_line line;
    struct rotation_census census;
    bool has_shares;                              /* rotation_take_shares has succeeded. */
    uint32_t last_voided;                         /* Read it with rotation_last_voided. */
    uint8_t voided_digest[GENERATION_HASH_BYTES]; /* Of the entries up to last_voided. */
};

struct rotation_rules; /* Opaque. */
/* The rules unless rotation_set_strict is called. NULL in a strict production build, which must call it. */
extern const struct rotation_rules *const rotation_branch_rules;

/* Others may read the fields, but only this module writes them. */
struct rotation {
    struct rotation_vault vault;
    const struct rotation_rules *rules;
    struct rotation_strict strict;
    struct rotation_report own;
    uint8_t pin[GENERATION_HASH_BYTES]; /* The root, unless rotation_pin was called. */
    bool has_chain;
    struct generation_list chain; /* The confirmed entries; at[i] has the number i + 1. */
    uint32_t heard_newest; /* The highest generation that a member of this branch has used. */
    bool was_used_elsewhere[GENERATION_MAX + 1]; /* By number: by such a member. */
    /* By number: a member has reported a ready generation that this node lacked. */
    bool was_ready_elsewhere[GENERATION_MAX + 1];
    uint8_t final[GENERATION_HASH_BYTES]; /* From rotation_declare_final; zero: none. */
    /* The driver sets the rest. */
    bool requires_approval;   /* The build does. Set it before any event. */
    size_t served_count;      /* chain.count when the node last served with a majority. */
    uint64_t fresh_until_ms;  /* Monotonic: `chain` counts as a recent read until then. */
    uint64_t halted_until_ms; /* The same for a read during a halt, which gives no authority. */
    /* A generation in use that a threshold of custodians has declared genuine, or 0. */
    uint32_t confirmed_generation;
};

/* Starts with the root alone, and not complete. Copies both arguments. */
void rotation_init(struct rotation *r, const struct rotation_vault *vault,
                   const uint8_t root[static GENERATION_HASH_BYTES]);
/* Accepts only the generation with that hash and its descendants as the newest. Call it before any event. */
void rotation_pin(struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES]);
/* Applies "strict on", which implies approval. Copies the review. Call it after rotation_pin, before any event. */
void rotation_set_strict(struct rotation *r, const struct rotation_review *review);
/* Drops all secrets from the vault. */
void rotation_close(struct rotation *r);

/* ---- Events ---- */

/* Copies the contract's confirmed entries, numbered from 1 without gaps. The read must have begun after
 * rotation_init. A cluster without the contract passes an empty list. */
void rotation_note_chain(struct rotation *r, const struct generation_list *confirmed);

/* Call it when the node begins to use the root. A node that was complete while it waited for the root may
 * have missed a rotation since, so this decides again from the latest read of the chain. */
void rotation_note_adopted(struct rotation *r);

/* Adds another listed member's latest report, or NULL if it has sent none, to a census that starts as zero. */
void rotation_count_member(const struct rotation *r, const struct rotation_report *member,
                           struct rotation_census *census);
/* Replaces the last census. Call it before rotation_hear gets the same reports. Only a strict node needs it. */
void rotation_note_census(struct rotation *r, const struct rotation_census *census);

/* Merges a member's report. Ignores a member that is not admitted, and a report about another root or
 * branch. Call it again after each rotation_take. */
void rotation_hear(struct rotation *r, const struct rotation_report *member);
/* Writes the part of the member's report that the member would hand over to this node. */
void rotation_offer(const struct rotation_report *member, bool is_same_version,
                    struct rotation_report *out);
/* Returns the newest generation in the member's report that this node should fetch, or NULL. Borrowed
 * from the report. */
const struct rotation_held *rotation_wanted(const struct rotation *r,
                                            const struct rotation_report *member);
/* Adds a secret that the member has sent, and its ancestors. The caller wipes the secret. BAD_AUTH: it does
 * not unwrap down to the root through the report's entries. DENIED: core/adoption refuses it. QUOTA,
 * CRYPTO. On error nothing is added. */
RC rotation_take(struct rotation *r, const struct rotation_report *member,
                 const uint8_t secret[static GENERATION_SECRET_BYTES]);
/* Like rotation_take, for a secret that custodians have recovered, with the entries from the chain or from
 * a share's text. Whoever knows an old secret can invent a successor, so the next rotation_note_chain uses
 * the generations that are on chain and drops the others. `source` says who submitted the shares. */
RC rotation_recover(struct rotation *r, enum adoption_source source,
                    const struct generation_list *entries,
                    const uint8_t secret[static GENERATION_SECRET_BYTES]);

/* What is known about the shares that have yielded a secret. Its pointers are borrowed for the call. */
struct rotation_shares {
    uint32_t custodian_count; /* Of the build's list, like the threshold. */
    uint32_t threshold;
    uint32_t submitted; /* A bit for each custodian who has proved their key, and submitted one. */
    const uint32_t *confirmed; /* By custodian: the generation that they declare genuine, or 0. */
    /* From a share's text, or NULL. It leads from a secret that is not on chain to one that is. */
    const struct generation_list *lineage;
};
/* Returns on whose authority the shares' secret is offered. */
enum adoption_source rotation_shares_source(const struct rotation_shares *shares);
/* Adds and uses the secret and its ancestors, as far as they are on chain, and replaces *secret with the newest of
 * those. Fails like rotation_take. */
RC rotation_take_shares(struct rotation *r, const struct rotation_shares *shares,
                        uint8_t secret[static GENERATION_SECRET_BYTES]);

/* How far the pending generation has spread. Both counts of voters include this node if it is one. */
struct rotation_progress {
    uint32_t voter_count;  /* 0: the voter set is not known. */
    uint32_t holder_count; /* Voters whose latest report passes rotation_is_holder. */
    uint32_t threshold;    /* 0: the build has no custodians. */
    uint32_t fetched_count;
};
/* Returns true if the member's report counts towards making the generation with that hash ready. */
bool rotation_is_holder(const struct rotation_report *member,
                        const uint8_t hash[static GENERATION_HASH_BYTES]);
/* Marks the generation with that hash ready, if it has spread far enough. */
void rotation_note_progress(struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES],
                            const struct rotation_progress *progress);

/* ---- The owner's requests. The caller has checked the signature. Errors set *why. ---- */

/* INVALID if the entries on chain allow no rotation, for example because one is missing. */
RC rotation_check_entries(const struct rotation *r, struct status *why);
/* Prepares generation `number` from fresh random bytes, which the caller wipes. Succeeds without a change
 * if that generation is already pending. INVALID: number is not the contract's next, or an entry is missing
 * or awaits readiness. UNAVAILABLE: the node is not complete. QUOTA: the contract or the vault is full.
 * CRYPTO. */
RC rotation_prepare(struct rotation *r, uint32_t number,
                    const uint8_t secret[static GENERATION_SECRET_BYTES], struct status *why);
/* Abandons a prepared generation. NOT_FOUND. INVALID: it is on chain or in use. */
RC rotation_abandon(struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES],
                    struct status *why);
/* Stops waiting for the entry with that number and hash. A node that gets its secret later still uses it.
 * NOT_FOUND: the confirmed chain has no such entry. INVALID: the node is strict. */
RC rotation_skip(struct rotation *r, uint32_t number,
                 const uint8_t hash[static GENERATION_HASH_BYTES], struct status *why);

/* ---- The custodians' declaration. Errors set *why. ---- */

/* Checks that the generation with that hash can be declared final. A strict node needs rotation_line_is_final; any
 * other needs a full contract, and a last_voided of 0. INVALID otherwise, or if the hash is not that of the newest
 * generation in use, or the node knows a later generation to be real. */
RC rotation_check_final(const struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES],
                        uint32_t last_voided, struct status *why);
/* Voids the later entries, for as long as that generation is the newest in use. On a strict node, a descendant after
 * last_voided or a change of the entries up to it also ends the declaration. Call it only when a threshold of
 * custodians has named both values to this node. Fails like rotation_check_final. */
RC rotation_declare_final(struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES],
                          uint32_t last_voided, struct status *why);

/* ---- Queries. Results are borrowed until the next change. ---- */

/* Returns true after rotation_set_strict. */
bool rotation_is_strict(const struct rotation *r);
/* Returns the first entry on a strict node's line that it does not hold, even if that entry is voided; or 0. */
uint32_t rotation_blocking_entry(const struct rotation *r);
/* Returns last_voided of the declaration that is in force on a strict node, or 0. */
uint32_t rotation_last_voided(const struct rotation *r);
/* Returns the newest generation in use; 0 is the root. */
uint32_t rotation_newest(const struct rotation *r);
/* Returns the hash of a generation in use, or NULL. */
const uint8_t *rotation_hash(const struct rotation *r, uint32_t number);
/* Returns the generation that would become the newest, or NULL. Of several, it prefers one that is on
 * chain, then one that is ready, then the lowest hash, so that all nodes name the same. */
const struct rotation_held *rotation_pending(const struct rotation *r);
/* Returns true if the confirmed chain has exactly this entry. */
bool rotation_is_on_chain(const struct rotation *r, const struct generation_entry *entry);
/* Returns true if the entry with that number is missing and not skipped. */
bool rotation_is_missing(const struct rotation *r, uint32_t number);
/* Returns true if the node serves without that entry: the owner has skipped it, or it is on another branch
 * with a lower number than the newest. On a strict node, it is voided or listed as detached. The node still
 * accepts its shares. */
bool rotation_is_skipped(const struct rotation *r, uint32_t number);
/* Returns true if an entry is missing or skipped. A node that uses the root accepts shares only then. */
bool rotation_lacks_any(const struct rotation *r);
/* Returns the lowest number for which rotation_is_missing holds, or 0. */
uint32_t rotation_first_missing(const struct rotation *r);
/* Returns a generation in use that the newest secret and the chain would not bring back, or 0. That happens
 * after a reorganization of confirmed blocks, or if the owner skipped a generation that a node still had. */
uint32_t rotation_first_detached(const struct rotation *r);
/* Returns the lowest generation in use whose entry the chain lacks, or 0. It is also detached. */
uint32_t rotation_first_off_chain(const struct rotation *r);
/* Writes the entries from the root's child up to the held generation with that hash; none for the root.
 * Returns false if the node does not hold it. */
bool rotation_lineage(const struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES],
                      struct generation_list *out);
/* Returns true if the hash is that of the newest generation in use, or of an ancestor. A held descendant
 * counts too; with approval, only while a read that is recent at that monotonic time shows no child on chain. */
bool rotation_is_on_branch(const struct rotation *r, uint64_t now_ms,
                           const uint8_t hash[static GENERATION_HASH_BYTES]);
/* Returns true if the newest generation in use is the pinned one, or descends from it. */
bool rotation_has_pin(const struct rotation *r);
/* Returns true if not even a threshold of custodians can move the node to another branch. */
bool rotation_keeps_branch(const struct rotation *r);
/* Describes the newest generation in use, and whether it has authority at that monotonic time. */
void rotation_standing(const struct rotation *r, uint64_t now_ms, struct adoption_standing *out);
/* Describes the generations that a lost version of a named key may have had, at that monotonic time. Copies
 * has_loss. */
void rotation_history(const struct rotation *r, uint64_t now_ms, bool has_loss,
                      struct adoption_history *out);
/* Returns the hash of the report's newest generation in use, which may be the root. */
const uint8_t *rotation_report_newest(const struct rotation_report *report);
/* Writes the node's report, as a member that has admitted the node receives it. */
void rotation_report(const struct rotation *r, struct rotation_report *out);
/* Returns the report's generation with that hash, or NULL. */
const struct rotation_held *rotation_report_holds(const struct rotation_report *report,
                                                  const uint8_t hash[static GENERATION_HASH_BYTES]);
/* Returns true if the chain or a member has shown a newer generation than this node uses, and the owner has
 * not skipped it. The node then exports nothing. An entry among the first served_count is taken for a mistake,
 * because a majority has served without it, unless a member had a generation with that number ready. A strict
 * node makes no such exception, because the owner can give any node a majority. */
bool rotation_is_behind(const struct rotation *r);

/* SPDX-License-Identifier: Apache-2.0 */
/* Counts how often each kind of fault and each notable event has occurred. A run in which one of
 * them never occurred has not tested what it claims. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* Name, text, and the expected number of seeds with the event, per 1,000. A run fails below a third
 * of that number. 0: the event need not occur. */
#define TALLY_MAP(X)                                                               \
    X(FAULT_LOSS, "fault: messages lost", 100)                                     \
    X(FAULT_DUPLICATE, "fault: messages duplicated", 100)                          \
    X(FAULT_REORDER, "fault: messages reordered", 100)                             \
    X(FAULT_DELAY, "fault: messages delayed", 100)                                 \
    X(FAULT_LATE_ANSWER, "fault: answers after the deadline", 100)                 \
    X(FAULT_CUT_ONE_WAY, "fault: one-way partition", 100)                          \
    X(FAULT_CUT_PAIR, "fault: two nodes cut off from each other", 100)             \
    X(FAULT_CUT_SPLIT, "fault: partition into two sides", 100)                     \
    X(FAULT_HUNG, "fault: hung peer", 100)                                         \
    X(FAULT_CRASH, "fault: crash, restart with the same wallet", 100)              \
    X(FAULT_STUMBLE, "fault: crash while starting", 50)                            \
    X(FAULT_NEW_WALLET, "fault: restart with a new wallet", 100)                   \
    X(FAULT_NEW_INSTANCE, "fault: restart as another member", 100)                 \
    X(FAULT_CLOCK_BACK, "fault: restart with the clock set back", 100)             \
    X(FAULT_MASSACRE, "fault: most nodes crash at once", 20)                       \
    X(FAULT_SMALL, "fault: restart with little memory", 50)                        \
    X(FAULT_CLOCK_DRIFT, "fault: clock moved within the skew", 100)                \
    X(FAULT_CLOCK_JUMP, "fault: clock jumped beyond the skew", 100)                \
    X(FAULT_MEMBER_ADDED, "fault: member added", 100)                              \
    X(FAULT_MEMBER_REMOVED, "fault: member removed, running", 100)                 \
    X(FAULT_MEMBER_BACK, "fault: removed member came back", 50)                    \
    X(FAULT_MEMBER_DEAD, "fault: member that never runs", 50)                      \
    X(FAULT_HASH_ZERO, "fault: hash on chain reset to zero", 100)                  \
    X(FAULT_REORG, "fault: chain reorganised", 100)                                \
    X(FAULT_CHAIN_FREEZE, "fault: chain frozen for a node", 100)                   \
    X(FAULT_CHAIN_OLD, "fault: chain answers with old state", 100)                 \
    X(FAULT_CHAIN_UNREADABLE, "fault: chain unreadable", 100)                      \
    X(FAULT_CHAIN_STALL, "fault: no blocks", 50)                                   \
    X(FAULT_TX_LOST, "fault: transaction lost", 5)                                 \
    X(FAULT_TASK_SLOW, "fault: answer of the chain or Odyn late", 100)             \
    X(FAULT_DRAIN, "fault: node drained and restarted", 100)                       \
    X(FAULT_HOSTILE, "fault: member turned hostile", 100)                          \
    X(FAULT_ALL_STOPPED, "fault: all nodes stopped at once", 30)                   \
    X(FAULT_ALL_STOPPED_AGAIN, "fault: the same after a recovery", 5)              \
    X(FAULT_DIED_IN_TRANSFER, "fault: last holder died during a transfer", 5)      \
    X(FAULT_RETURN_AFTER_RESTORE, "fault: old node returned after a restore", 5)   \
    X(LIE_MALFORMED, "lie: malformed record", 50)                                  \
    X(LIE_OVERSIZED, "lie: oversized record", 50)                                  \
    X(LIE_FUTURE, "lie: record from the future", 50)                               \
    X(LIE_MOVED, "lie: record moved to another key", 50)                           \
    X(LIE_OLD, "lie: old record sent again", 50)                                   \
    X(LIE_KNOWN, "lie: a vector that claims the future", 50)                       \
    X(LIE_ACK, "lie: an acknowledgement of the future", 50)                        \
    X(LIE_PAGE, "lie: page with wrong numbers", 50)                                \
    X(LIE_DIGEST, "lie: wrong digest", 20)                                         \
    X(LIE_SECRET, "lie: wrong secret given", 5)                                    \
    X(CLIENT_PUT, "client: put", 700)                                              \
    X(CLIENT_DELETE, "client: delete", 500)                                        \
    X(CLIENT_GET, "client: get", 700)                                              \
    X(CLIENT_HIT, "client: get found a value", 500)                                \
    X(CLIENT_FAILOVER, "client: went to another node", 500)                        \
    X(CLIENT_MAY_MISS, "client: told that it may miss", 100)                       \
    X(CLIENT_QUOTA, "client: refused for quota", 100)                              \
    X(ABSENCE_PROVEN, "client: told that nothing is missing", 500)                 \
    X(ABSENCE_UNPROVEN, "client: not told whether something is missing", 100)      \
    X(CLIENT_SEEN_FUTURE, "client: shown stamp refused", 0)                        \
    X(ACK_QUORUM, "durability: QUORUM acknowledged", 500)                          \
    X(ACK_ONE_PEER, "durability: ONE_PEER acknowledged", 500)                      \
    X(ACK_TIMEOUT, "durability: deadline passed", 100)                             \
    X(ACK_OF_THE_DEAD, "durability: a counted acknowledgement has died", 0)        \
    X(QUORUM_TRACKED, "durability: acknowledged write under the promise", 300)     \
    X(QUORUM_SPLIT, "durability: acknowledged in a split cluster", 0)              \
    X(SPLIT_MISSED, "durability: such a write is missed", 0)                       \
    X(QUORUM_KEPT, "durability: found again at the end", 300)                      \
    X(QUORUM_LOST, "durability: lost beside a durability_reset", 0)                \
    X(CONDITIONAL_READ, "conditional: read, or condition false", 300)              \
    X(CONDITIONAL_WRITTEN, "conditional: written", 300)                            \
    X(CONDITIONAL_RESOLVED, "conditional: written by another node's ballot", 100)  \
    X(CONDITIONAL_UNAVAILABLE, "conditional: unavailable", 200)                    \
    X(CONDITIONAL_UNKNOWN, "conditional: outcome unknown", 100)                    \
    X(PROPOSAL_FINISHED, "conditional: proposal completed by a later ballot", 200) \
    X(PROPOSAL_HANDED, "conditional: proposal handed over", 20)                    \
    X(LINEAR_CHECKED, "conditional: response checked", 300)                        \
    X(LINEAR_EXCUSED, "conditional: response after the guarantee ended", 0)        \
    X(VOTER_SET_CHANGED, "replica: another voter set", 900)                        \
    X(VOTER_SET_FOUNDED, "replica: voter set founded again", 20)                   \
    X(DURABILITY_RESET, "replica: durability_reset", 20)                           \
    X(NEWCOMER, "replica: member let in as a newcomer", 20)                        \
    X(STARTED, "replica: came into service", 900)                                  \
    X(RESET_GIVEN, "replica: RESET given", 5)                                      \
    X(RESET_TAKEN, "replica: RESET taken, state dropped", 5)                       \
    X(PAGE_DROPPED, "replica: page dropped", 100)                                  \
    X(PAGE_STOPPED, "replica: merge stopped in the middle", 0)                     \
    X(PAGE_SECTION, "replica: page read on in another section", 800)               \
    X(PAGE_CHANGED, "replica: store changed between two sections", 400)            \
    X(PAGE_FLOOR_ROSE, "replica: floor rose between two sections", 20)             \
    X(PAGE_HELD_BACK, "replica: not the last page, for its floor", 15)             \
    X(PAGE_VOID, "replica: store emptied between two sections", 0)                 \
    X(PAGE_CUT_OFF, "replica: crash between two sections", 50)                     \
    X(PAGE_AHEAD, "replica: next page asked for ahead", 100)                       \
    X(PAGE_FOLLOWS, "replica: page given that follows another", 100)               \
    X(PAGE_FOLLOWS_OTHER, "replica: page dropped that followed another one", 10)   \
    X(PULL_REFUSED, "replica: pull refused", 100)                                  \
    X(PULL_PARKED, "replica: pull waited", 900)                                    \
    X(RECORD_REFUSED, "replica: record refused", 100)                              \
    X(RECORD_FORGED, "replica: forged record refused", 20)                         \
    X(DIGEST_EQUAL, "replica: digests compared and equal", 500)                    \
    X(DIGEST_DIFFERENT, "replica: digests differed", 10)                           \
    X(REPAIR, "replica: repair", 10)                                               \
    X(DIGEST_ALARM, "replica: differed after the repair", 1)                       \
    X(NOT_LEVEL, "replica: node behind its peers", 20)                             \
    X(DRAINED, "replica: drained", 50)                                             \
    X(REFUSED_SKEW, "refused: skew", 50)                                           \
    X(REFUSED_MALFORMED, "refused: malformed", 20)                                 \
    X(REFUSED_KEY, "refused: key", 5)                                              \
    X(REFUSED_SEALED, "refused: sealed", 5)                                        \
    X(REFUSED_HARD_BYTES, "refused: past the hard limit", 10)                      \
    X(REFUSED_WRITERS, "refused: too many writers", 10)                            \
    X(COLLECTED, "store: dead record collected", 60)                               \
    X(EMPTIED, "store: expired value emptied", 200)                                \
    X(COMPACTED, "store: vector compacted", 100)                                   \
    X(CONFLICT, "store: concurrent writes met", 100)                               \
    X(CALLER_DENIED, "auth: caller refused, no member", 100)                       \
    X(CALLER_UNREADABLE, "auth: caller refused, chain unreadable", 50)             \
    X(SECRET_GENERATED, "bootstrap: secret generated", 900)                        \
    X(SECRET_FETCHED, "bootstrap: secret fetched", 900)                            \
    X(SECRET_REPLACED, "bootstrap: secret and data replaced", 5)                   \
    X(SECRET_DISCARDED, "bootstrap: pending secret discarded", 0)                  \
    X(TX_REVERTED, "bootstrap: transaction reverted", 20)                          \
    X(TX_MINED, "bootstrap: transaction mined", 900)                               \
    X(HASH_SET_AGAIN, "bootstrap: hash set again after a reset to zero", 50)       \
    X(SHARE_GIVEN, "recovery: share given to the collector", 30)                   \
    X(SECRET_JOINED, "recovery: secret joined", 30)                                \
    X(DATA_HELD, "recovery: client told that data is missing", 30)                 \
    X(HOLD_BEGUN, "recovery: node in service without complete data", 10)           \
    X(RESET_KEPT, "recovery: records kept by a reset", 3)                          \
    X(HOLD_ENDED, "recovery: data served again", 30)                               \
    X(RESTORED, "recovery: backup restored", 10)                                   \
    X(RESTORE_REFUSED, "recovery: restore refused", 0)                             \
    X(RESTORED_ANEW, "recovery: node dropped what was restored", 0)                \
    X(RESUMED, "recovery: data begun anew", 10)                                    \
    X(NODE_SERVED, "node: came to serve", 900)                                     \
    X(NODE_LEFT, "node: left service", 500)                                        \
    X(CLOCK_STEPPED, "node: out of service for its clock", 50)                     \
    X(CONVERGED, "seed: converged", 1000)                                          \
    X(COLLECTED_ALL, "seed: nothing dead left in the end", 10)

/* The events of the rotation scenario. The three crashes are consecutive, and so are the partitions. */
#define TALLY_ROTATION_MAP(X)                                       \
    X(ROTATE_PREPARED, "prepared", 900)                             \
    X(ROTATE_TWO_AT_ONCE, "two rotations at once", 300)             \
    X(ROTATE_FETCHED, "secret fetched", 900)                        \
    X(ROTATE_READY, "ready", 900)                                   \
    X(ROTATE_ABANDONED, "abandoned", 300)                           \
    X(ROTATE_APPENDED, "appended", 900)                             \
    X(ROTATE_APPENDED_EARLY, "appended before it was ready", 300)   \
    X(ROTATE_APPENDED_ABANDONED, "appended although abandoned", 50) \
    X(ROTATE_UNKNOWN_HASH, "entry with an unknown hash", 200)       \
    X(ROTATE_WRONG_CIPHERTEXT, "right hash, wrong ciphertext", 200) \
    X(ROTATE_SKIPPED, "entry skipped", 300)                         \
    X(ROTATE_REORG, "unconfirmed entry undone", 200)                \
    X(ROTATE_DEEP_REORG, "confirmed entry undone", 200)             \
    X(ROTATE_FIRST_USE, "first use", 900)                           \
    X(ROTATE_SWITCHED, "another node switched", 900)                \
    X(ROTATE_CRASH_PREPARED, "crash while prepared", 300)           \
    X(ROTATE_CRASH_READY, "crash while ready", 200)                 \
    X(ROTATE_CRASH_APPENDED, "crash after the append", 200)         \
    X(ROTATE_CUT_PREPARED, "partition while prepared", 300)         \
    X(ROTATE_CUT_READY, "partition while ready", 100)               \
    X(ROTATE_CUT_APPENDED, "partition after the append", 100)       \
    X(ROTATE_ALL_STOPPED, "all nodes stopped", 500)                 \
    X(ROTATE_SHARES_GIVEN, "shares submitted", 500)                 \
    X(ROTATE_OLD_SHARES, "recovery with outdated shares", 100)      \
    X(ROTATE_FORGED, "forged generation submitted", 300)            \
    X(ROTATE_DECEIVED, "joiner took the attacker's branch", 200)    \
    X(ROTATE_WRONG_SECRET, "member sent a wrong secret", 200)       \
    X(ROTATE_VAULT_FULL, "no space for a secret", 200)

/* The events of the authority scenario. */
#define TALLY_AUTHORITY_MAP(X)                                                           \
    X(AUTHORITY_WITHOUT_APPROVAL, "seed: without approval", 200)                         \
    X(AUTHORITY_START_DECEIVED, "start: a deceived node", 100)                           \
    X(AUTHORITY_SKIPPED, "honest: entry skipped", 400)                                   \
    X(AUTHORITY_SAVED_FOREIGN, "honest: the attacker's share saved", 50)                 \
    X(AUTHORITY_FORK_NOTICED, "honest: sync stopped at a fork", 20)                      \
    X(AUTHORITY_ROUND_TRIP, "node: a former secret and its data returned", 40)           \
    X(AUTHORITY_START_COLLECTOR, "start: a collector without the chain", 150)            \
    X(AUTHORITY_START_SPLIT, "start: split voters", 40)                                  \
    X(AUTHORITY_GENERATED, "node: generated a secret", 1000)                             \
    X(AUTHORITY_ADOPTED, "node: adopted a secret", 1000)                                 \
    X(AUTHORITY_GENERATION_FETCHED, "node: fetched a generation", 800)                   \
    X(AUTHORITY_GIFT_APPLIED, "node: applied a gift", 700)                               \
    X(AUTHORITY_SERVED, "node: served data", 1000)                                       \
    X(AUTHORITY_PINNED_SERVED, "node: served data with a pin", 1000)                     \
    X(AUTHORITY_APPROVAL_USED, "node: admitted other code by an approval", 700)          \
    X(AUTHORITY_CONFIRMATION_ASKED, "node: asked to confirm a version", 300)             \
    X(AUTHORITY_FILE_REFUSED, "node: refused a file", 200)                               \
    X(AUTHORITY_REQUEST_REFUSED, "node: refused the attacker a secret", 300)             \
    X(AUTHORITY_PUSH_REFUSED, "node: refused the attacker's records", 100)               \
    X(AUTHORITY_SHARES_REFUSED, "node: refused the shares' generation", 100)             \
    X(AUTHORITY_DECEIVED, "node: joiner deceived", 100)                                  \
    X(AUTHORITY_JOINED, "honest: node started", 700)                                     \
    X(AUTHORITY_CRASH, "honest: node crashed", 400)                                      \
    X(AUTHORITY_TIDIED, "honest: dead instance stopped on chain", 200)                   \
    X(AUTHORITY_PREPARED, "honest: generation prepared", 800)                            \
    X(AUTHORITY_APPENDED, "honest: generation appended", 700)                            \
    X(AUTHORITY_APPROVED, "honest: code approved", 700)                                  \
    X(AUTHORITY_WITHDRAWN, "honest: approval withdrawn", 400)                            \
    X(AUTHORITY_KEY_ROTATED, "honest: key created or rotated", 1000)                     \
    X(AUTHORITY_KEY_DISABLED, "honest: key disabled", 400)                               \
    X(AUTHORITY_DECRYPTED, "honest: encrypted and decrypted", 300)                       \
    X(AUTHORITY_BACKUP, "honest: backup", 300)                                           \
    X(AUTHORITY_FILE_ACCEPTED, "honest: file's hash accepted", 60)                       \
    X(AUTHORITY_RESTORED, "honest: full restore by the file's generation", 40)           \
    X(AUTHORITY_RESTORED_ACCEPTED, "honest: full restore of an accepted file", 30)       \
    X(AUTHORITY_RESUMED, "honest: resumed without data", 200)                            \
    X(AUTHORITY_ABANDONED, "honest: rotation abandoned", 300)                            \
    X(AUTHORITY_DECLARED_FINAL, "honest: generation declared final", 20)                 \
    X(AUTHORITY_SAVED, "honest: share saved", 800)                                       \
    X(AUTHORITY_SHARE_DESTROYED, "honest: obsolete share destroyed", 400)                \
    X(AUTHORITY_SHARE_GIVEN, "honest: share submitted", 400)                             \
    X(AUTHORITY_RECOVERED, "honest: shares taken", 300)                                  \
    X(AUTHORITY_PARTITION, "attack: node moved across the partition", 700)               \
    X(AUTHORITY_RECONNECTED, "attack: network healed", 600)                              \
    X(AUTHORITY_BLINDED, "attack: reads of the chain blocked", 600)                      \
    X(AUTHORITY_READ_BLOCKED, "attack: one read blocked", 200)                           \
    X(AUTHORITY_LIED, "attack: entries left out or replaced", 200)                       \
    X(AUTHORITY_ABANDONED_ANY, "attack: generation abandoned", 60)                       \
    X(AUTHORITY_APPENDED_LATE, "attack: prepared entry appended early or late", 100)     \
    X(AUTHORITY_OTHER_CONTRACTS, "attack: build for other contracts started", 100)       \
    X(AUTHORITY_STOPPED, "attack: node stopped", 300)                                    \
    X(AUTHORITY_STARTED, "attack: genuine node started", 500)                            \
    X(AUTHORITY_UNLISTED, "attack: instance unlisted", 600)                              \
    X(AUTHORITY_RELISTED, "attack: instance listed again", 200)                          \
    X(AUTHORITY_CLAIMED, "attack: instance claims a secret", 700)                        \
    X(AUTHORITY_GAVE_FOREIGN, "attack: foreign secret handed out", 200)                  \
    X(AUTHORITY_GAVE_RETIRED, "attack: retired generation handed out", 200)              \
    X(AUTHORITY_PUSHED, "attack: records and voters pushed", 20)                         \
    X(AUTHORITY_HASH_CHANGED, "attack: hash reset or replaced", 500)                     \
    X(AUTHORITY_HASH_RETURNED, "attack: hash set back", 200)                             \
    X(AUTHORITY_APPENDED_OWN, "attack: own entry appended", 400)                         \
    X(AUTHORITY_FILLED, "attack: contract filled", 40)                                   \
    X(AUTHORITY_SKIPPED_ANY, "attack: entry skipped", 400)                               \
    X(AUTHORITY_FILE_FORGED, "attack: file forged", 200)                                 \
    X(AUTHORITY_ANONYMOUS_SHARES, "attack: anonymous shares taken", 50)                  \
    X(AUTHORITY_CIPHERTEXT_FORGED, "attack: ciphertext forged", 200)                     \
    X(AUTHORITY_LIMIT_WITHDRAWAL, "limit: withdrawal only in another lineage", 0)        \
    X(AUTHORITY_LIMIT_KEY, "limit: key changed only in another lineage", 0)              \
    X(AUTHORITY_LIMIT_MEMBER, "limit: member without the newest generation deceived", 0) \
    X(AUTHORITY_HEALING, "end: the attacker stopped", 1000)                              \
    X(AUTHORITY_HEALED, "end: service restored", 1000)

enum scenario { SCENARIO_CLUSTER, SCENARIO_ROTATION, SCENARIO_AUTHORITY, SCENARIO_STRICT };

#define TALLY_ENUM(name, text, floor) TALLY_##name,
enum tally {
    TALLY_MAP(TALLY_ENUM) TALLY_ROTATION_MAP(TALLY_ENUM) TALLY_AUTHORITY_MAP(TALLY_ENUM) TALLY_COUNT
};
#undef TALLY_ENUM

struct tallies {
    uint64_t times[TALLY_COUNT];
    uint64_t seeds[TALLY_COUNT]; /* Seeds in which it happened. */
    uint64_t seed_count;
    uint64_t event_count;
    uint64_t converge_ms_sum;
    uint64_t converge_ms_max;
    uint64_t trace_hash; /* Sum over the seeds: equal wherever the same seeds run. */
};

const char *tally_text(enum tally what);
/* Adds another process's counts. */
void tally_add(struct tallies *sum, const struct tallies *part);
/* Completes the counts of one seed, and adds them. */
void tally_add_seed(struct tallies *sum, struct tallies *seed, uint64_t trace_hash);
/* This and the next function cover only the events of one scenario. */
void tally_print(const struct tallies *t, enum scenario scenario, FILE *to);
/* Names what has happened too seldom. Returns how many there are; 0 for less than a thousand
 * seeds. */
unsigned tally_missing(const struct tallies *t, enum scenario scenario, FILE *to);

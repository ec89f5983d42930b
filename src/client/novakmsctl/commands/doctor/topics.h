/* SPDX-License-Identifier: Apache-2.0 */
/* Everything that doctor, upgrade and recover can report. The ids are part of the interface: scripts match them,
 * and manual.in lists them. Any thread. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

/* Only the first two are problems, which change doctor's exit status. */
enum ctl_level { CTL_CRITICAL, CTL_WARNING, CTL_ADVICE, CTL_UNCHECKED, CTL_PROCEDURE };

/* Columns: enum suffix, id, level, page in docs/operators, consequence. */
/* clang-format off */
#define CTL_TOPIC_MAP(X) \
    X(APP_INACTIVE, "app-inactive", CRITICAL, "runbooks/nodes-stranded", "No instance counts as a node.") \
    X(TOO_MANY, "too-many-instances", CRITICAL, "cluster", "Older instances are not examined, and may still run.") \
    X(TAKEOVER, "takeover", CRITICAL, "takeover", "The old nodes may hold the only copy of some data.") \
    X(TWO_CLUSTERS, "two-clusters", CRITICAL, "recovery", \
      "Each side accepts its own writes, so locks and wallets can exist twice.") \
    X(PARTITION, "partition", CRITICAL, "runbooks/replication-failing", \
      "Clients read different data, depending on the node that they reach.") \
    X(VERSION_REVOKED, "version-revoked", CRITICAL, "runbooks/nodes-stranded", \
      "No data is served. These nodes hold the only copy of the writes since the last backup.") \
    X(STRANDED, "nodes-stranded", CRITICAL, "runbooks/nodes-stranded", \
      "No data is served. These nodes hold the only copy of the writes since the last backup.") \
    X(NOT_STARTED, "not-started", CRITICAL, "deployment", "No call works until a first node has made the master secret.") \
    X(NO_NODE, "no-node-responds", CRITICAL, "recovery", "Unless only this machine is cut off, every call fails.") \
    X(SECRET_LOST, "awaiting-shares", CRITICAL, "recovery", "Every call fails until the master secret is back.") \
    X(GENERATION_MISSING, "generation-missing", CRITICAL, "runbooks/generations", \
      "Its keys and backups are unavailable, and new nodes may not serve.") \
    X(DATA_LOST, "awaiting-restore", CRITICAL, "recovery", "Calls for data, named keys and secrets fail.") \
    X(NO_SERVICE, "no-node-serves", CRITICAL, "runbooks/node-out-of-service", "Calls for data fail.") \
    X(CHAIN_HALTED, "chain-halted", CRITICAL, "runbooks/chain-halted", \
      "No node can be replaced, nobody can be revoked, and nodes serve only for a limited time.") \
    X(CHAIN_STALE, "chain-stale", CRITICAL, "runbooks/slow-light-client", \
      "A node leaves service when its view of the chain expires.") \
    X(MAJORITY_LOST, "majority-lost", CRITICAL, "runbooks/quorum-lost", \
      "QUORUM and conditional writes fail. Signing and decryption may fail too.") \
    X(SECRET_ORIGIN, "secret-origin", CRITICAL, "deployment", \
      "Somebody may have chosen the master secret, and would know every key.") \
    X(ORIGIN_UNSAVED, "origin-unsaved", CRITICAL, "deployment", \
      "Once the first node stops, nobody can verify the master secret's origin.") \
    X(REGISTRY, "registry-not-genuine", CRITICAL, "deployment", \
      "Whoever controls these contracts may be able to take every application's keys.") \
    X(UNREGISTERED, "unregistered", WARNING, "cluster", "An enclave becomes a node only when it is registered.") \
    X(UNREACHABLE, "instance-unreachable", WARNING, "runbooks/node-down", \
      "Clients and members keep trying to reach them, and the cluster may tolerate fewer failures.") \
    X(EXCLUDED, "instance-excluded", WARNING, "cluster", \
      "They serve no calls. If a revocation is undone, they can return as a second cluster.") \
    X(OUT_OF_SERVICE, "node-out-of-service", WARNING, "runbooks/node-out-of-service", \
      "The cluster tolerates fewer failures.") \
    X(FEW_NODES, "too-few-nodes", WARNING, "cluster", \
      "The cluster tolerates fewer failures, and none with fewer than three nodes.") \
    X(UNSETTLED, "voters-unsettled", WARNING, "runbooks/replication-failing", "The cluster tolerates fewer failures.") \
    X(RULE, "wrong-rule", CRITICAL, "rotation", "The new build may not keep every generation.") \
    X(UNAPPROVED, "awaiting-approval", WARNING, "approval", "These instances do not get the master secret.") \
    X(ATTESTATION_FAILED, "attestation-failed", CRITICAL, "runbooks/attestation-failed", \
      "Unknown code may have the master secret.") \
    X(ATTESTATION_MISSING, "attestation-missing", WARNING, "runbooks/attestation-failed", \
      "Only the registry vouches for their code.") \
    X(CONTRACT, "contract-mismatch", CRITICAL, "deployment", "A recovery or the owner's signatures may be refused.") \
    X(SECRET_CHANGED, "secret-changed", CRITICAL, "runbooks/master-secret-changed", "Every derived key can change.") \
    X(FORMER_SECRET, "former-secret", CRITICAL, "runbooks/master-secret-changed", \
      "Replacing these nodes destroys that secret.") \
    X(NO_SPARE_SOURCE, "no-spare-source", CRITICAL, "runbooks/chain-source-failed", \
      "Without a majority of the sources every call fails, and only a recovery can change the list.") \
    X(SOURCE_FAILED, "source-failed", WARNING, "runbooks/chain-source-failed", "The nodes tolerate fewer failures.") \
    X(VERSIONS_DIFFER, "versions-differ", WARNING, "upgrade", "The nodes may differ in features and custodians.") \
    X(DEPRECATED, "version-deprecated", WARNING, "upgrade", "A node that exits cannot be replaced.") \
    X(NO_CUSTODIANS, "no-custodians", CRITICAL, "runbooks/custodian-unavailable", \
      "If all nodes stop, every key is lost, and no backup can be restored.") \
    X(FEW_SHARES, "too-few-shares", CRITICAL, "runbooks/custodian-unavailable", \
      "If all nodes stop, the master secret may be lost.") \
    X(SHARE_MISSING, "share-not-fetched", WARNING, "runbooks/custodian-unavailable", \
      "A recovery depends on fewer people than planned.") \
    X(NOT_READY, "custodian-not-ready", WARNING, "custodian", "They may be unable to give their shares to this version.") \
    X(ROTATION_DUE, "rotation-due", WARNING, "runbooks/custodian-leaves", "That share still counts towards every key.") \
    X(BACKUP_DUE, "backup-due", CRITICAL, "backup", "If all nodes stop, the writes since the restore are lost.") \
    X(BACKUP_RETIRED, "backup-retired", WARNING, "backup", \
      "A retired secret opens it. With approval on, restoring it needs the custodians' acceptance.") \
    X(NO_BACKUP, "no-backup", CRITICAL, "runbooks/backups-failing", "If all nodes stop, the data may be lost.") \
    X(BACKUP_OLD, "backup-old", CRITICAL, "runbooks/backups-failing", "If all nodes stop, later writes are lost.") \
    X(PERMISSION, "backup-permission", WARNING, "backup", "Scheduled backups fail once it has expired.") \
    X(ROTATION, "rotation-pending", WARNING, "rotation", "The new generation is not in use, and upgrades must wait.") \
    X(OFF_CHAIN, "generation-off-chain", CRITICAL, "runbooks/generations", \
      "A recovery would not bring it back, even with its shares.") \
    X(DETACHED, "generation-detached", CRITICAL, "runbooks/generations", \
      "A recovery with only the newest shares would lose its keys and backups.") \
    X(DETACHED_MISSING, "detached-missing", CRITICAL, "runbooks/generations", "Calls for its keys fail.") \
    X(VOIDED, "entry-voided", WARNING, "runbooks/wrong-entry", \
      "The cluster cannot rotate, and each new node needs the custodians' declaration.") \
    X(GENERATIONS_UNREADABLE, "generations-unreadable", WARNING, "runbooks/generations", \
      "The nodes miss a rotation, and new nodes do not serve.") \
    X(STORE_FILLING, "store-filling", WARNING, "runbooks/storage-full", "At the limit, writes fail.") \
    X(APP_FILLING, "app-storage-filling", WARNING, "runbooks/storage-full", "At the limit, its writes fail.") \
    X(WRITERS_FILLING, "incarnations-filling", WARNING, "runbooks/storage-full", \
      "At the limit, the writes of new nodes are refused.") \
    X(MEMORY_LOW, "memory-low", CRITICAL, "runbooks/storage-full", "The kernel may kill the node.") \
    X(MEMORY_DIFFERS, "memory-differs", WARNING, "runbooks/storage-full", "The smallest node may not hold all data.") \
    X(LAG, "replication-lag", WARNING, "runbooks/replication-failing", "Plain reads return old values.") \
    X(DATA_DIFFERS, "data-differs", CRITICAL, "runbooks/data-differs", "Reads depend on the node that responds.") \
    X(ODYN_UNREACHABLE, "odyn-unreachable", CRITICAL, "runbooks/odyn-unreachable", \
      "They cannot give the master secret to a new node, and leave service within a day.") \
    X(RUNTIME_SCHEME, "runtime-scheme", WARNING, "runbooks/runtime-scheme", "Rebuilt applications may be refused.") \
    X(NO_PAGES, "pages-unreadable", WARNING, "monitoring", "Their voters, backups and capacity are not checked.") \
    X(CLIENT_PORT, "client-port", WARNING, "hosts", "Applications that use that port cannot reach these nodes.") \
    X(UNSAVED, "unsaved-data", CRITICAL, "runbooks/nodes-stranded", "The writes since the last backup are lost.") \
    X(SPARE_VERSION, "version-unused", ADVICE, "upgrade", \
      "No rotation can start. Without approval, a new instance of an ENROLLED version gets the secret.") \
    X(NOT_SYNCED, "custodian-not-synced", ADVICE, "custodian", "Their folders and anchors may be outdated.") \
    X(APPROVAL_OFF, "approval-off", ADVICE, "approval", "Whoever can enroll a version can take the master secret.") \
    X(SOURCES_OFF, "sources-off", ADVICE, "chain-sources", \
      "Its execution RPC server can forge the registry, and three minutes without blocks stop every call.") \
    X(ROTATION_OFF, "rotation-off", ADVICE, "rotation", "After a leak, a rotation needs an upgrade first.") \
    X(PIN, "pin-outdated", ADVICE, "rotation", "KMSRegistry's owner may be able to deceive a node that joins.") \
    X(TEE_KEY, "tee-key-optional", ADVICE, "upgrade", "An application with an open signing route exposes its keys.") \
    X(HTTP_API, "http-api-on", ADVICE, "deployment", "Unauthenticated clients reach more of the node's code.") \
    X(OWNER_KEY, "owner-is-key", ADVICE, "deployment", "One stolen key is enough to act as that owner.") \
    X(UNCHECKED_RELEASE, "not-reported", UNCHECKED, "upgrade", "") \
    X(UNCHECKED_CUSTODY, "shares-and-backup", UNCHECKED, "backup", "") \
    X(UNCHECKED_CONTRACT, "contract", UNCHECKED, "deployment", "") \
    X(UNCHECKED_CODE, "code", UNCHECKED, "custodian", "") \
    X(UNCHECKED_PEOPLE, "checklist", UNCHECKED, "deployment", "") \
    X(ENROLL, "enroll", PROCEDURE, "upgrade", "") \
    X(DEPLOY, "deploy", PROCEDURE, "upgrade", "") \
    X(JOIN, "join", PROCEDURE, "upgrade", "") \
    X(DEPRECATE, "deprecate", PROCEDURE, "runbooks/vulnerable-version", "No version becomes ENROLLED again.") \
    X(SAVE, "save", PROCEDURE, "runbooks/nodes-stranded", "") \
    X(STOP, "stop", PROCEDURE, "cluster", "A stop on chain cannot be undone.") \
    X(RESTART, "restart", PROCEDURE, "runbooks/quorum-lost", "Shutting the nodes down cannot be undone.") \
    X(REVOKE, "revoke", PROCEDURE, "upgrade", "After the revocation, a rollback needs a rebuild.") \
    X(WAIT, "wait", PROCEDURE, "cluster", "") \
    X(REFUSED, "refused", PROCEDURE, "cluster", "") \
    X(DONE, "done", PROCEDURE, "monitoring", "")
/* clang-format on */

#define CTL_TOPIC_ENUM(name, id, level, page, consequence) TOPIC_##name,
enum ctl_topic { CTL_TOPIC_MAP(CTL_TOPIC_ENUM) TOPIC_COUNT };
#undef CTL_TOPIC_ENUM
/* The topics before this one are about the service itself, so --ignore refuses them. The exception is
 * CHAIN_STALE, whose remedy may be an upgrade. */
#define CTL_TOPIC_IGNORABLE_FIRST TOPIC_UNAPPROVED

struct ctl_topic_row {
    const char *id;
    enum ctl_level level;
    const char *page;
    const char *consequence; /* May be empty. */
};
extern const struct ctl_topic_row ctl_topics[TOPIC_COUNT];

/* Returns TOPIC_COUNT for an unknown id. */
enum ctl_topic ctl_topic_named(struct span id);

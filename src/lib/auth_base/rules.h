/* SPDX-License-Identifier: Apache-2.0 */
/* The authorization rules: which registered instances may call a node, and which are its peers
 * (docs/reference/protocol.md, sections 4 and 8). Pure. Any thread. */
#pragma once

#include "auth_base/facts.h"
#include "base/record.h"

/* The cluster's own records are replicated under this app id, which no caller can have. It is
 * not 0, because nodes of early 0.1.0 reject records of app 0. */
#define AUTH_APP_ID_CLUSTER (UINT64_MAX - 1)
/* During a takeover, records copied from the Python and Rust nodes are stored under the app's id
 * with this bit set. */
#define AUTH_APP_ID_TAKEN (UINT64_C(1) << 63)
static inline bool auth_app_is_taken(uint64_t app_id) {
    return app_id >> 62 == 2; /* Only app ids below 2^62 have such a counterpart. */
}
static inline bool auth_app_is_reserved(uint64_t app_id) {
    return app_id == 0 || app_id == AUTH_APP_ID_CLUSTER || auth_app_is_taken(app_id) ||
           record_is_internal(app_id);
}

/* A caller uses KmsService. A peer is a caller that is an instance of the KMS app itself. */
enum auth_role { AUTH_CALLER, AUTH_PEER };
#define AUTH_ROLE_COUNT 2

/* In the order in which the rules are checked. The first rule that fails is the verdict. */
#define AUTH_VERDICT_MAP(X)                                                  \
    X(PERMITTED, "permitted")                                                \
    X(NOT_REGISTERED, "wallet is not registered")                            \
    X(INSTANCE_STOPPED, "instance is STOPPED")                               \
    X(INSTANCE_FAILED, "instance is FAILED")                                 \
    X(INSTANCE_STATUS_UNKNOWN, "instance has a status unknown to this node") \
    X(NOT_ZK_VERIFIED, "instance is not zk-verified")                        \
    X(APP_ID_RESERVED, "the app's id is reserved")                           \
    X(APP_INACTIVE, "app is INACTIVE")                                       \
    X(APP_REVOKED, "app is REVOKED")                                         \
    X(APP_STATUS_UNKNOWN, "app has a status unknown to this node")           \
    X(VERSION_REVOKED, "version is REVOKED")                                 \
    X(VERSION_STATUS_UNKNOWN, "version has a status unknown to this node")   \
    X(OTHER_APP, "instance belongs to another app than the KMS")             \
    X(VERSION_DEPRECATED, "version is DEPRECATED and gets no master secret")

#define AUTH_VERDICT_ENUM(name, text) AUTH_VERDICT_##name,
enum auth_verdict { AUTH_VERDICT_MAP(AUTH_VERDICT_ENUM) AUTH_VERDICT_COUNT };
#undef AUTH_VERDICT_ENUM

/* Decides whether an instance may act in a role. Denies by default, including unknown statuses.
 * kms_app_id is used only for AUTH_PEER. */
enum auth_verdict auth_judge(const struct auth_facts *facts, enum auth_role role,
                             uint64_t kms_app_id);
/* Decides whether an instance may receive the master secret, or a share of it: it must be a peer of an
 * ENROLLED version. A node of a DEPRECATED version stays a peer, and keeps the secret that it has. */
enum auth_verdict auth_judge_secret(const struct auth_facts *facts, uint64_t kms_app_id);
/* Returns a static message for the caller, such as "instance is STOPPED". */
const char *auth_verdict_text(enum auth_verdict verdict);

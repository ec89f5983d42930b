/* SPDX-License-Identifier: Apache-2.0 */
/* What the registry records about one wallet: the fields of NovaAppRegistry's structs
 * (contracts/src/INovaAppRegistry.sol) that authorization and membership need. Plain data,
 * usable from any thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/url.h"
#include "base/wallet.h"

/* The contract's enums, in the contract's order, so the numbers match the ABI. Decoders reject
 * larger numbers. */
#define AUTH_APP_STATUS_MAP(X) X(ACTIVE) X(INACTIVE) X(REVOKED)
#define AUTH_VERSION_STATUS_MAP(X) X(ENROLLED) X(DEPRECATED) X(REVOKED)
#define AUTH_INSTANCE_STATUS_MAP(X) X(ACTIVE) X(STOPPED) X(FAILED)

#define AUTH_APP_ENUM(name) AUTH_APP_##name,
#define AUTH_VERSION_ENUM(name) AUTH_VERSION_##name,
#define AUTH_INSTANCE_ENUM(name) AUTH_INSTANCE_##name,
enum auth_app_status { AUTH_APP_STATUS_MAP(AUTH_APP_ENUM) AUTH_APP_STATUS_COUNT };
enum auth_version_status { AUTH_VERSION_STATUS_MAP(AUTH_VERSION_ENUM) AUTH_VERSION_STATUS_COUNT };
enum auth_instance_status {
    AUTH_INSTANCE_STATUS_MAP(AUTH_INSTANCE_ENUM) AUTH_INSTANCE_STATUS_COUNT
};
#undef AUTH_APP_ENUM
#undef AUTH_VERSION_ENUM
#undef AUTH_INSTANCE_ENUM

#define AUTH_URL_BYTES_MAX URL_BYTES_MAX
/* A DER SubjectPublicKeyInfo of a P-384 key has 120 bytes. */
#define AUTH_TEE_PUBKEY_BYTES_MAX 160

struct auth_instance {
    uint64_t id; /* The contract returns 0 for an unknown wallet. */
    uint64_t app_id;
    uint64_t version_id;
    struct wallet wallet; /* teeWalletAddress. */
    struct wallet operator_wallet;
    char url[AUTH_URL_BYTES_MAX + 1]; /* instanceUrl, NUL-terminated. May be empty. */
    uint8_t tee_pubkey[AUTH_TEE_PUBKEY_BYTES_MAX];
    size_t tee_pubkey_len;
    bool zk_verified;
    enum auth_instance_status status;
    uint64_t registered_unix_s;
};

/* The result of looking up one wallet. If found is false, only as_of_mono_ms is meaningful. */
struct auth_facts {
    bool found;
    struct auth_instance instance;
    enum auth_app_status app_status;
    enum auth_version_status version_status;
    /* The time at which these facts were true, on this process's monotonic clock: when the
     * registry file was checked, or the block's timestamp converted by ethereum/head.h. It is
     * never the time at which the response arrived. */
    uint64_t as_of_mono_ms;
};

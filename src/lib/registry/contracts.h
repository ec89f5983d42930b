/* SPDX-License-Identifier: Apache-2.0 */
/* The interface of the contracts NovaAppRegistry, KMSRegistry and KMSGenerations (contracts/src/):
 * the functions that are called, the structs that they return, and their custom errors. Any thread. */
#pragma once

#include "auth_base/facts.h"
#include "ethereum/abi.h"

/* Columns: enum suffix, function name, argument types, argument count. */
#define ABI_FUNCTION_MAP(X)                                          \
    X(GET_APP, "getApp", "(uint256)", 1)                             \
    X(GET_VERSION, "getVersion", "(uint256,uint256)", 2)             \
    X(GET_INSTANCE_BY_WALLET, "getInstanceByWallet", "(address)", 1) \
    X(GET_ACTIVE_INSTANCES, "getActiveInstances", "(uint256)", 1)    \
    X(MASTER_SECRET_HASH, "masterSecretHash", "()", 0)               \
    X(SET_MASTER_SECRET_HASH, "setMasterSecretHash", "(bytes32)", 1) \
    X(IS_OPERATOR, "isOperator", "(address)", 1)                     \
    X(KMS_APP_ID, "kmsAppId", "()", 0)                               \
    X(NOVA_APP_REGISTRY, "novaAppRegistry", "()", 0)                 \
    X(OWNER, "OWNER", "()", 0)                                       \
    X(KMS_REGISTRY, "kmsRegistry", "()", 0)                          \
    X(COUNT, "count", "()", 0)                                       \
    X(ENTRIES, "entries", "(uint256)", 1)

#define ABI_FUNCTION_ENUM(id, name, args, arg_count) ABI_##id,
enum abi_function { ABI_FUNCTION_MAP(ABI_FUNCTION_ENUM) ABI_FUNCTION_COUNT };
#undef ABI_FUNCTION_ENUM

/* Returns a static string such as "getApp(uint256)". */
const char *abi_function_signature(enum abi_function function);
/* Returns a static string such as "getApp". */
const char *abi_function_name(enum abi_function function);
/* Writes the function's calldata. args holds as many words as the function has arguments. */
void abi_encode_call(enum abi_function function, const struct abi_word *args, struct abi_call *out);

/* The custom errors of KMSRegistry, NovaAppRegistry's views and OpenZeppelin's Ownable, for
 * abi_revert_text. */
extern const char *const abi_contract_errors[];

/* The fields of NovaAppRegistry's App and AppVersion that are used. */
struct abi_app {
    uint64_t id;
    struct wallet owner;
    struct wallet dapp_contract;
    uint64_t latest_version_id;
    enum auth_app_status status; /* AUTH_APP_STATUS_COUNT for an unknown status. */
};
struct abi_version {
    uint64_t id;
    struct abi_word code_measurement;
    enum auth_version_status status; /* AUTH_VERSION_STATUS_COUNT for an unknown status. */
};

/* Decode what getApp, getVersion and getInstanceByWallet return. MALFORMED, TRUNCATED or TOO_BIG, with
 * a message such as "appId: must be at most 2^64-1". After an invalid encoding *out is zero.
 *
 * If why->code is OUT_OF_RANGE, the encoding is valid but one value is not supported: it exceeds a
 * limit (TOO_BIG), or it is an unknown status or a URL that is not text (MALFORMED). Such an error
 * concerns only this record, and all other fields of *out are set. */
RC abi_decode_app(struct span data, struct abi_app *out, struct status *why);
RC abi_decode_version(struct span data, struct abi_version *out, struct status *why);
RC abi_decode_instance(struct span data, struct auth_instance *out, struct status *why);

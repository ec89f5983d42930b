/* SPDX-License-Identifier: Apache-2.0 */
/* The functions, structs and custom errors of NovaAppRegistry and KMSRegistry, as tables for the ABI
 * codec in lib/ethereum. */
#include "registry/contracts.h"

/* ---- Calls ---- */

struct function {
    const char *name;
    const char *signature;
    size_t arg_count;
};

#define FUNCTION_ROW(id, name, args, arg_count) [ABI_##id] = { name, name args, arg_count },
static const struct function functions[ABI_FUNCTION_COUNT] = { ABI_FUNCTION_MAP(FUNCTION_ROW) };

const char *abi_function_signature(enum abi_function function) {
    ASSERT(function < ABI_FUNCTION_COUNT);
    return functions[function].signature;
}

const char *abi_function_name(enum abi_function function) {
    ASSERT(function < ABI_FUNCTION_COUNT);
    return functions[function].name;
}

void abi_encode_call(enum abi_function function, const struct abi_word *args,
                     struct abi_call *out) {
    ASSERT(function < ABI_FUNCTION_COUNT);
    abi_encode(functions[function].signature, args, functions[function].arg_count, out);
}

const char *const abi_contract_errors[] = {
    "ZeroAddress()",
    "ZeroAppId()",
    "KmsAppIdAlreadySet(uint256)",
    "KmsAppIdNotSet()",
    "NotNovaAppRegistry(address)",
    "OtherApp(uint256,uint256)",
    "ZeroHash()",
    "MasterSecretHashAlreadySet(bytes32)",
    "InstanceNotActive(address)",
    "VersionNotEnrolled(address,uint256)",
    "OwnerRequired()",
    "UnknownApp(uint256)",
    "UnknownVersion(uint256,uint256)",
    "OwnableUnauthorizedAccount(address)",
    NULL,
};

/* ---- Structs ---- */

static void take_wallet(struct span bytes, struct wallet *out) {
    ASSERT(bytes.len == WALLET_BYTES);
    memcpy(out->bytes, bytes.ptr, WALLET_BYTES);
}

RC abi_decode_app(struct span data, struct abi_app *out, struct status *why) {
    enum { ID, OWNER, TEE_ARCH, DAPP, METADATA, LATEST, CREATED, STATUS, APP_WALLET, COUNT };
    static const struct abi_field fields[COUNT] = {
        [ID] = { "id", ABI_NUMBER, 0 },
        [OWNER] = { "owner", ABI_WALLET, 0 },
        [TEE_ARCH] = { "teeArch", ABI_WORD, 0 },
        [DAPP] = { "dappContract", ABI_WALLET, 0 },
        [METADATA] = { "metadataUri", ABI_STRING, 0 },
        [LATEST] = { "latestVersionId", ABI_NUMBER, 0 },
        [CREATED] = { "createdAt", ABI_NUMBER, 0 },
        [STATUS] = { "status", ABI_ENUM, AUTH_APP_STATUS_COUNT },
        [APP_WALLET] = { "appWallet", ABI_WALLET, 0 },
    };
    struct abi_struct s;
    const struct abi_value *v = s.at;
    *out = (struct abi_app){ 0 };
    TRY(abi_decode_struct(data, fields, COUNT, &s, why));
    *out = (struct abi_app){ .id = v[ID].number,
                             .latest_version_id = v[LATEST].number,
                             .status = (enum auth_app_status)v[STATUS].number };
    take_wallet(v[OWNER].bytes, &out->owner);
    take_wallet(v[DAPP].bytes, &out->dapp_contract);
    return s.value_rc;
}

RC abi_decode_version(struct span data, struct abi_version *out, struct status *why) {
    enum { ID, NAME, MEASUREMENT, IMAGE, AUDIT, AUDIT_HASH, RUN, STATUS, AT, BY, COUNT };
    static const struct abi_field fields[COUNT] = {
        [ID] = { "id", ABI_NUMBER, 0 },
        [NAME] = { "versionName", ABI_STRING, 0 },
        [MEASUREMENT] = { "codeMeasurement", ABI_WORD, 0 },
        [IMAGE] = { "imageUri", ABI_STRING, 0 },
        [AUDIT] = { "auditUrl", ABI_STRING, 0 },
        [AUDIT_HASH] = { "auditHash", ABI_STRING, 0 },
        [RUN] = { "githubRunId", ABI_STRING, 0 },
        [STATUS] = { "status", ABI_ENUM, AUTH_VERSION_STATUS_COUNT },
        [AT] = { "enrolledAt", ABI_NUMBER, 0 },
        [BY] = { "enrolledBy", ABI_WALLET, 0 },
    };
    struct abi_struct s;
    const struct abi_value *v = s.at;
    *out = (struct abi_version){ 0 };
    TRY(abi_decode_struct(data, fields, COUNT, &s, why));
    *out = (struct abi_version){ .id = v[ID].number,
                                 .status = (enum auth_version_status)v[STATUS].number };
    memcpy(out->code_measurement.bytes, v[MEASUREMENT].bytes.ptr, ABI_WORD_BYTES);
    return s.value_rc;
}

static bool take_url(struct span url, struct auth_instance *out) {
    if (!span_is_utf8(url) || (url.len > 0 && memchr(url.ptr, '\0', url.len) != NULL)) {
        return false;
    }
    ASSERT(url.len <= AUTH_URL_BYTES_MAX);
    if (url.len > 0) {
        memcpy(out->url, url.ptr, url.len);
    }
    out->url[url.len] = '\0';
    return true;
}

RC abi_decode_instance(struct span data, struct auth_instance *out, struct status *why) {
    enum { ID, APP, VERSION, OPERATOR, URL, PUBKEY, TEE_WALLET, ZK, STATUS, AT, COUNT };
    static const struct abi_field fields[COUNT] = {
        [ID] = { "id", ABI_NUMBER, 0 },
        [APP] = { "appId", ABI_NUMBER, 0 },
        [VERSION] = { "versionId", ABI_NUMBER, 0 },
        [OPERATOR] = { "operator", ABI_WALLET, 0 },
        [URL] = { "instanceUrl", ABI_STRING, AUTH_URL_BYTES_MAX },
        [PUBKEY] = { "teePubkey", ABI_BYTES, AUTH_TEE_PUBKEY_BYTES_MAX },
        [TEE_WALLET] = { "teeWalletAddress", ABI_WALLET, 0 },
        [ZK] = { "zkVerified", ABI_BOOL, 0 },
        [STATUS] = { "status", ABI_ENUM, AUTH_INSTANCE_STATUS_COUNT },
        [AT] = { "registeredAt", ABI_NUMBER, 0 },
    };
    struct abi_struct s;
    const struct abi_value *v = s.at;
    *out = (struct auth_instance){ 0 };
    TRY(abi_decode_struct(data, fields, COUNT, &s, why));
    *out = (struct auth_instance){ .id = v[ID].number,
                                   .app_id = v[APP].number,
                                   .version_id = v[VERSION].number,
                                   .tee_pubkey_len = v[PUBKEY].bytes.len,
                                   .zk_verified = v[ZK].number == 1,
                                   .status = (enum auth_instance_status)v[STATUS].number,
                                   .registered_unix_s = v[AT].number };
    take_wallet(v[TEE_WALLET].bytes, &out->wallet);
    take_wallet(v[OPERATOR].bytes, &out->operator_wallet);
    bool is_text = take_url(v[URL].bytes, out);
    TRY(span_copy(v[PUBKEY].bytes, out->tee_pubkey, sizeof(out->tee_pubkey)));
    if (!is_text && s.value_rc.err == E_OK) {
        status_set(why, STATUS_OUT_OF_RANGE, "instanceUrl: must be UTF-8 without NUL");
        return ERR(MALFORMED);
    }
    return s.value_rc;
}

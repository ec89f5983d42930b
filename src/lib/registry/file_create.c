/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the initial registry file of a development node. */
#include <stdio.h>
#include <stdlib.h>

#include <jansson.h>

#include "base/file.h"
#include "base/hex.h"
#include "registry/file.h"
#include "registry/file_parse.h"

#define KMS_VERSION_ID 1
#define APP_VERSION_ID 2

static void free_text(char **text) {
    free(*text);
}

/* Returns an id as a JSON number, or as a string if jansson cannot represent it. */
static json_t *id_json(uint64_t id) {
    char text[24];
    (void)snprintf(text, sizeof(text), "%llu", (unsigned long long)id);
    return id <= INT64_MAX ? json_integer((json_int_t)id) : json_string(text);
}

static json_t *app_json(uint64_t app_id, int version_id) {
    return json_pack("{s:o, s:s, s:i}", "id", id_json(app_id), "status", "ACTIVE",
                     "latestVersionId", version_id);
}

static json_t *version_json(uint64_t app_id, int version_id) {
    return json_pack("{s:i, s:o, s:s, s:s}", "id", version_id, "appId", id_json(app_id),
                     "versionName", "dev", "status", "ENROLLED");
}

/* Only the sample app registers a teePubkey. The node reports its own key. */
static json_t *instance_json(uint64_t app_id, int version_id, const struct wallet *wallet,
                             const char *url, const char *tee_pubkey) {
    char text[WALLET_TEXT_BYTES];
    return json_pack("{s:i, s:o, s:i, s:s, s:s, s:s*, s:b, s:s}", "id", version_id, "appId",
                     id_json(app_id), "versionId", version_id, "instanceUrl", url,
                     "teeWalletAddress", wallet_format(wallet, text), "teePubkey", tee_pubkey,
                     "zkVerified", 1, "status", "ACTIVE");
}

/* Serializes root with a final newline. Returns NULL if root is NULL or memory runs out. */
static char *text_of(const json_t *root) {
    size_t len = json_dumpb(root, NULL, 0, JSON_INDENT(2));
    char *text = len > 0 ? calloc(1, len + 2) : NULL;
    if (text != NULL) {
        (void)json_dumpb(root, text, len, JSON_INDENT(2));
        text[len] = '\n';
    }
    return text;
}

/* Returns the file's text, which the caller frees. NULL if the seed is invalid or memory runs
 * out. */
static char *seed_text(const struct registry_file_seed *seed) {
    char app_key[2 + HEX_TEXT_BYTES(AUTH_TEE_PUBKEY_BYTES_MAX)] = "0x";
    if (seed->app_tee_pubkey.len > AUTH_TEE_PUBKEY_BYTES_MAX) {
        return NULL;
    }
    hex_encode(seed->app_tee_pubkey, app_key + 2);
    AUTO(json_decrefp)
    json_t *root = json_pack(
        "{s:o, s:[o, o], s:[o, o], s:[o, o]}", "kms_app_id", id_json(seed->kms_app_id), "apps",
        app_json(seed->kms_app_id, KMS_VERSION_ID), app_json(seed->app_id, APP_VERSION_ID),
        "versions", version_json(seed->kms_app_id, KMS_VERSION_ID),
        version_json(seed->app_id, APP_VERSION_ID), "instances",
        instance_json(seed->kms_app_id, KMS_VERSION_ID, &seed->node_wallet, seed->node_url, NULL),
        instance_json(seed->app_id, APP_VERSION_ID, &seed->app_wallet, "",
                      app_key[2] == '\0' ? NULL : app_key));
    return text_of(root);
}

RC registry_file_create(const char *path, const struct registry_file_seed *seed,
                        struct status *why) {
    *why = (struct status){ 0 };
    AUTO(free_text) char *text = seed_text(seed);
    struct registry_file_data data = { 0 };
    if (text == NULL || registry_file_parse(span_str(text), &data, why).err != E_OK) {
        return ERR(INVALID);
    }
    registry_file_data_close(&data);
    struct rc rc = file_create(path, span_str(text));
    if (rc.err != E_OK) {
        char shown[FILE_SHOWN_BYTES];
        status_set(why, status_of_err(rc.err), "registry file %s: %s", file_shown(path, shown),
                   rc.err == E_EXISTS ? "already exists" : "cannot be written");
    }
    return rc;
}

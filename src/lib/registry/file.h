/* SPDX-License-Identifier: Apache-2.0 */
/* A registry in a JSON file, for development. It uses the contract's field and enum names
 * (docs/reference/protocol.md, section 13):
 *
 *   { "kms_app_id": 49,
 *     "apps":      [ { "id": 49, "status": "ACTIVE" } ],
 *     "versions":  [ { "id": 1, "appId": 49, "status": "ENROLLED" } ],
 *     "instances": [ { "id": 1, "appId": 49, "versionId": 1, "teeWalletAddress": "0x..40",
 *                      "zkVerified": true, "status": "ACTIVE", "instanceUrl": "https://host:1" } ]}
 *
 * All of these fields except instanceUrl are required. Optional fields are validated if present:
 *   apps       owner, teeArch, dappContract, metadataUri, latestVersionId, createdAt, appWallet
 *   versions   versionName, codeMeasurement, imageUri, auditUrl, auditHash, githubRunId,
 *              enrolledAt, enrolledBy
 *   instances  operator, instanceUrl (256 bytes), teePubkey (0x and hex, 160 bytes), registeredAt
 * Ids and Unix seconds are JSON integers or decimal strings. Ids range from 1 to 2^64-1, and
 * must be strings above 2^63-1. Addresses are 0x and 40 hex digits. Letter case and surrounding
 * whitespace are ignored, except in free text. An unknown field, a duplicate id or wallet, or a
 * reference to a missing app or version makes the file invalid.
 *
 * The file is read again when it changes. While it is unreadable or invalid, every lookup fails
 * with a message that names the file, the position, the field and the allowed values. A
 * partially valid file is never used. */
#pragma once

#include "registry/registry.h"

#define REGISTRY_FILE_BYTES_MAX (16u * 1024 * 1024)
/* A revocation in the file reaches open connections within about twice this time. */
#define REGISTRY_FILE_REFRESH_MS 1000
#define REGISTRY_FILE_RECHECK_MS_DEFAULT 100

struct registry_file_cfg {
    const char *path;    /* Copied. */
    uint32_t recheck_ms; /* The minimum interval between stat calls. 0: on every read. */
};

/* Reads the file and creates a registry that the caller closes with registry_close. *out is NULL
 * on error, which includes an invalid file. A later change of kms_app_id makes the file invalid. */
RC registry_file_init(struct registry **out, const struct registry_file_cfg *cfg,
                      struct status *why);

struct registry_file_seed {
    uint64_t kms_app_id; /* Not 0. */
    struct wallet node_wallet;
    const char *node_url; /* At most AUTH_URL_BYTES_MAX. */
    uint64_t app_id;      /* A sample app; not 0, not kms_app_id. */
    struct wallet app_wallet;
    struct span app_tee_pubkey; /* May be empty. */
};
/* Atomically creates an initial file with mode 0600: the KMS app and a sample app, each with one
 * active instance. EXISTS if the file exists, INVALID if the seed would make it invalid, IO. */
RC registry_file_create(const char *path, const struct registry_file_seed *seed,
                        struct status *why);

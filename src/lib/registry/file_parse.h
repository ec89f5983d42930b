/* SPDX-License-Identifier: Apache-2.0 */
/* The validated and indexed content of a registry file, whose format file.h describes. Any
 * thread, but the data has one owner. */
#pragma once

#include "base/bytes.h"
#include "registry/registry.h"

struct registry_file_key;

/* Sorted keys that map to array indexes. */
struct registry_file_index {
    struct registry_file_key *keys;
    size_t count;
};

/* One app, version or instance. An app keeps its own id in instance.app_id, and a version in
 * instance.version_id. */
struct registry_file_record {
    struct auth_instance instance;
    struct wallet owner; /* Of an app. */
    uint64_t latest_version_id;
    uint32_t status; /* A value of the app, version or instance status enum. */
};

struct registry_file_records {
    struct registry_file_record *at;
    size_t count;
};

/* Embed it in its owner. Zeroed means closed. */
struct registry_file_data {
    uint64_t kms_app_id;
    struct registry_file_records apps;
    struct registry_file_records versions;
    struct registry_file_records instances;
    struct registry_file_index app_by_id;
    struct registry_file_index version_by_id;
    struct registry_file_index instance_by_id;
    struct registry_file_index instance_by_wallet;
};

/* Parses and validates text; *out is empty on error. TOO_BIG; MALFORMED, with the position, the
 * field and the allowed values in *why; NOMEM. */
RC registry_file_parse(struct span text, struct registry_file_data *out, struct status *why);
/* Frees the records and indexes. Accepts zeroed and closed data. */
void registry_file_data_close(struct registry_file_data *data);

/* Looks up a wallet. out->found is false if it has no instance. Does not set as_of_mono_ms. */
void registry_file_find(const struct registry_file_data *data, const struct wallet *wallet,
                        struct auth_facts *out);
/* Looks up an app. out->is_found is false if there is none. */
void registry_file_find_app(const struct registry_file_data *data, uint64_t app_id,
                            struct registry_app *out);
/* Writes the facts of instance idx, in order of id, except as_of_mono_ms. Returns the instance,
 * borrowed from data; its status is valid only in *out. */
const struct auth_instance *registry_file_instance_at(const struct registry_file_data *data,
                                                      size_t idx, struct auth_facts *out);

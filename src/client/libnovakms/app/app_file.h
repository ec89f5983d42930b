/* SPDX-License-Identifier: Apache-2.0 */
/* The application file, which names an application's cluster and keys (docs/reference/application-file.md). It holds
 * no secret. Any thread; only app_file_read does I/O. */
#pragma once

#include "base/wallet.h"
#include "libnovakms/app/app_key.h"

/* A file has format 2 exactly if it has `nodes` and `hosts`, so that release 0.4.0 reads every other file. */
#define APP_FILE_FORMAT 1
#define APP_FILE_FORMAT_ATTESTED 2
#define APP_FILE_BYTES_MAX ((size_t)1024 * 1024)
#define APP_KEY_COUNT_MAX 1024u
#define APP_NODE_COUNT_MAX 16u
#define APP_ROLE_COUNT_MAX 8u
#define APP_ROLE_BYTES 256u /* With its NUL. */
/* These complete "must be ...". */
#define APP_NODES_RULE "1 to 16 different ports of the parent, each as vsock:PORT, from 1 to 65535"
#define APP_HOSTS_RULE \
    "the word any, or 1 to 8 different roles such as arn:aws:iam::123456789012:role/NAME"
/* Holds the value of either entry, with its quotes and NUL. */
#define APP_LIST_TEXT_BYTES (APP_ROLE_COUNT_MAX * APP_ROLE_BYTES + 2)

/* The parent's vsock ports, behind each of which the host puts a node. */
struct app_nodes {
    size_t count; /* 0: the application does not attest itself. */
    uint16_t ports[APP_NODE_COUNT_MAX];
};

/* The parent instances that may run the application. */
struct app_hosts {
    bool is_any;
    size_t count;                                   /* 0 if is_any. */
    char roles[APP_ROLE_COUNT_MAX][APP_ROLE_BYTES]; /* ARNs of IAM roles. */
};

/* The file's settings, as X(NAME, name), in the order in which they are written. Those from APP_ID to
 * DERIVE_GENERATION bind the file to a cluster; a file has all of them or none. */
#define APP_SETTING_MAP(X)                  \
    X(FORMAT, format)                       \
    X(APP_ID, app_id)                       \
    X(CHAIN_ID, chain_id)                   \
    X(APP_REGISTRY, app_registry)           \
    X(KMS_APP_ID, kms_app_id)               \
    X(KMS_REGISTRY, kms_registry)           \
    X(KMS_GENERATIONS, kms_generations)     \
    X(SIGNER, signer)                       \
    X(SIGNER_GENERATION, signer_generation) \
    X(DERIVE_GENERATION, derive_generation) \
    X(DERIVE_KDF, derive_kdf)               \
    X(NODES, nodes)                         \
    X(HOSTS, hosts)
#define APP_SETTING_ENUM(upper, lower) APP_SETTING_##upper,
enum app_setting { APP_SETTING_MAP(APP_SETTING_ENUM) APP_SETTING_COUNT };
#undef APP_SETTING_ENUM

/* A zeroed file is closed. */
struct app_file {
    uint64_t format;
    bool is_bound; /* Otherwise the fields up to derive_generation are zero. */
    uint64_t app_id;
    uint64_t chain_id;
    struct wallet app_registry;
    uint64_t kms_app_id;
    struct wallet kms_registry;
    struct wallet kms_generations; /* Zero: the cluster has none. */
    struct wallet signer;
    uint32_t signer_generation; /* No version, and no derived key, has a later one. */
    uint32_t derive_generation;
    Novakms__V1__Kdf derive_kdf;
    struct app_nodes nodes;
    struct app_hosts hosts;
    uint32_t noted_pin; /* To which novakmsctl has last moved the pin (app_notes.h), or 0. */
    size_t lines[APP_SETTING_COUNT]; /* Where each setting stands; 0: nowhere. */
    struct app_key *keys;            /* Owned. Sorted by name. */
    size_t key_count;
};

/* Parses a file's text, without its byte-order mark. The caller closes *out, also on error. MALFORMED, with a message
 * that names the line and quotes nothing but a key's name. NOMEM. */
RC app_file_parse(struct span text, struct app_file *out, struct status *why);
/* Reads and parses a file. Also has the errors of file_read_text. The message names the file. */
RC app_file_read(const char *path, struct app_file *out, struct status *why);
void app_file_close(struct app_file *file);

/* Returns the key of that name, borrowed, or NULL. O(log n). */
const struct app_key *app_file_find(const struct app_file *file, struct span name);
/* Makes the file one for a development node: it loses its cluster and nodes, and every generation becomes 0. */
void app_file_unbind(struct app_file *file);

/* Parse the value of `nodes` or `hosts`, whose items are separated by spaces or commas. Return false unless it follows
 * APP_NODES_RULE or APP_HOSTS_RULE. */
bool app_nodes_parse(struct span value, struct app_nodes *out);
bool app_hosts_parse(struct span value, struct app_hosts *out);
/* Write such a value in single quotes, and return text. Return NULL if the entry is absent. */
const char *app_nodes_format(const struct app_nodes *nodes, char text[static APP_LIST_TEXT_BYTES]);
const char *app_hosts_format(const struct app_hosts *hosts, char text[static APP_LIST_TEXT_BYTES]);

#define APP_FILE_OPTIONS_BYTES 128
/* Writes the options of novakmsctl that keep an advised command from acting on another deployment, and returns text.
 * Ids repeat across clusters, and a registry's address across chains. */
const char *app_file_options(const struct app_file *file, char text[static APP_FILE_OPTIONS_BYTES]);

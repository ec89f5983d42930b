/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the configuration folder's files, and replaces single lines of them (folder.h). */
#include "novakmsctl/commands/cluster/folder.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/text.h"
#include "formats/env_settings.h"
#include "novakmsctl/common/output.h"

#define CLUSTER_SUFFIX ".cluster"
#define NEW_CUSTODIANS                                                                          \
    "# Add the threshold as \"needed N\", and a line \"age1... NAME\" for each custodian\n"     \
    "# (docs/reference/configuration-folder.md). A change of their order changes all shares.\n" \
    "approval on\n"                                                                             \
    "strict on\n"

/* A path that is too long becomes empty, so that every use of it fails. */
static void join(char out[static PATH_MAX], struct span stem, const char *name) {
    struct writer path = { (uint8_t *)out, 0, PATH_MAX - 1 };
    const bool fits = write_span(&path, stem).err == E_OK &&
                      write_span(&path, SPAN_LIT(".config")).err == E_OK &&
                      write_span(&path, span_str(name)).err == E_OK;
    out[fits ? path.len : 0] = '\0';
}

const struct ctl_folder *ctl_folder_find(const char *cluster_path) {
    static struct ctl_folder folder;
    const size_t suffix_len = strlen(CLUSTER_SUFFIX);
    struct stat info;
    if (cluster_path == NULL || (stat(cluster_path, &info) == 0 && !S_ISREG(info.st_mode))) {
        cluster_path = "kms";
    }
    struct span stem = span_str(cluster_path);
    if (stem.len >= suffix_len &&
        strcmp(cluster_path + stem.len - suffix_len, CLUSTER_SUFFIX) == 0) {
        stem.len -= suffix_len;
    }
    join(folder.path, stem, "");
    join(folder.settings, stem, "/settings.env");
    join(folder.custodians, stem, "/custodians.txt");
    join(folder.authorities, stem, "/chain-sources.pem");
    folder.exists = stat(folder.path, &info) == 0 && S_ISDIR(info.st_mode);
    return &folder;
}

static bool has_number(const struct ctl_document *d, const char *name, uint64_t expected) {
    uint64_t number = 0;
    return env_read_number(ctl_document_value(d, name), &number) && number == expected;
}

static bool has_address(const struct ctl_document *d, const char *name,
                        const struct wallet *expected) {
    char address[WALLET_TEXT_BYTES];
    return text_is(ctl_document_value(d, name), wallet_format(expected, address));
}

/* Returns the first difference, or NULL. */
static const char *compare_contracts(const struct ctl_document *d,
                                     const struct ctl_cluster_file *cluster) {
    if (!has_number(d, "CHAIN_ID", cluster->chain_id)) {
        return "has another CHAIN_ID than this cluster";
    }
    if (!has_number(d, "KMS_APP_ID", cluster->kms_app_id)) {
        return "has another KMS_APP_ID than this cluster";
    }
    if (!has_address(d, "NOVA_APP_REGISTRY_ADDRESS", &cluster->app_registry)) {
        return "has another NOVA_APP_REGISTRY_ADDRESS than this cluster";
    }
    if (!has_address(d, "KMS_REGISTRY_ADDRESS", &cluster->kms_registry)) {
        return "has another KMS_REGISTRY_ADDRESS than this cluster";
    }
    if (!has_address(d, "KMS_GENERATIONS_ADDRESS", &cluster->kms_generations)) {
        return "has another KMS_GENERATIONS_ADDRESS than this cluster";
    }
    return NULL;
}

/* Returns why the folder cannot be used, or NULL. The folder may come from a former operator, so a write must not
 * follow a link. */
static const char *load(const struct ctl_folder *folder, const struct ctl_cluster_file *cluster,
                        struct ctl_document *d) {
    const char *const paths[] = { folder->settings, folder->custodians, folder->authorities };
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        struct stat info;
        if (lstat(paths[i], &info) == 0 && !S_ISREG(info.st_mode)) {
            return "may contain only regular files";
        }
    }
    if (!ctl_document_load(folder->settings, d)) {
        return "has no readable settings.env in UTF-8";
    }
    return compare_contracts(d, cluster);
}

bool ctl_folder_load(const struct ctl_folder *folder, const struct ctl_cluster_file *cluster,
                     struct ctl_document *settings) {
    const char *fault = load(folder, cluster, settings);
    if (fault != NULL) {
        ctl_complain("%s %s, so it was not changed. Correct it, or move it away.", folder->path,
                     fault);
    }
    return fault == NULL;
}

void ctl_folder_compare(const struct ctl_folder *folder, const struct ctl_cluster_file *cluster,
                        const char *hash) {
    static struct ctl_document d;
    if (!folder->exists) {
        return;
    }
    const char *fault = load(folder, cluster, &d);
    if (fault != NULL) {
        ctl_warn("warning: %s %s.", folder->path, fault);
    } else if (hash != NULL &&
               text_find(ctl_document_value(&d, CTL_FOLDER_PIN), hash + strlen("0x")).len == 0) {
        ctl_warn("%s does not pin the newest generation. Before the next build, run `novakmsctl "
                 "upgrade VERSION --pin`.",
                 folder->path);
    }
}

static bool fail_to_write(const char *path) {
    ctl_complain("%s could not be written: %s. Correct that, and repeat this command.", path,
                 strerror(errno));
    return false;
}

/* Keeps an existing file. */
static bool create(const char *path, const char *text) {
    const struct rc rc = file_create(path, span_str(text));
    return rc.err == E_OK || rc.err == E_EXISTS || fail_to_write(path);
}

static bool create_settings(const char *path, const struct ctl_cluster_file *cluster,
                            const char *snapshot) {
    char addresses[3][WALLET_TEXT_BYTES];
    char text[1024];
    const int len = snprintf(
        text, sizeof(text),
        "# What this cluster's image is built with (docs/reference/configuration-folder.md).\n"
        "CHAIN_ID=%" PRIu64 "\nKMS_APP_ID=%" PRIu64 "\nNOVA_APP_REGISTRY_ADDRESS=%s\n"
        "KMS_REGISTRY_ADDRESS=%s\nKMS_GENERATIONS_ADDRESS=%s\nCHAIN_SOURCES=\n\n"
        "# `novakmsctl upgrade VERSION --pin` maintains these two.\n" CTL_FOLDER_PIN
        "=\nSNAPSHOT=%s\n\n"
        "# Add other settings of the node here (docs/reference/generated/settings.md).\n",
        cluster->chain_id, cluster->kms_app_id, wallet_format(&cluster->app_registry, addresses[0]),
        wallet_format(&cluster->kms_registry, addresses[1]),
        wallet_format(&cluster->kms_generations, addresses[2]), snapshot);
    ASSERT(len < (int)sizeof(text));
    return create(path, text);
}

bool ctl_folder_write(const struct ctl_folder *folder, const struct ctl_cluster_file *cluster,
                      const struct ctl_sources *sources, const char *snapshot) {
    static struct ctl_document d;
    if (!folder->exists && mkdir(folder->path, 0777) != 0) {
        return fail_to_write(folder->path);
    }
    if (!create_settings(folder->settings, cluster, snapshot) ||
        !ctl_folder_load(folder, cluster, &d) || !create(folder->custodians, NEW_CUSTODIANS)) {
        return false;
    }
    if (ctl_document_set(&d, "CHAIN_SOURCES", sources->urls).err != E_OK) {
        ctl_complain("%s is too large.", folder->settings);
        return false;
    }
    /* Without the file, each release brings its own list. */
    return (sources->has_default_cas || ctl_sources_save_cas(sources, folder->authorities)) &&
           ctl_document_store(folder->settings, &d, "the chain sources");
}

struct ctl_protections ctl_folder_protections(const struct ctl_folder *folder) {
    static struct ctl_document list;
    return ctl_protections_of_folder(ctl_document_load(folder->custodians, &list) ? list.text
                                                                                  : SPAN_EMPTY);
}

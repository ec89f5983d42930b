/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the cluster file (cluster_file.h), which has the syntax of a .env file. */
#include "novakmsctl/trust/cluster_file.h"

#include <inttypes.h>
#include <string.h>

#include "base/file.h"
#include "base/text.h"
#include "ethereum/rpc_urls.h"
#include "formats/env_settings.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/anchor.h"

/* ---- The file ---- */

static bool read_urls(struct span value, void *field) {
    struct status why = { 0 };
    size_t count = 0;
    if (value.len == 0 || value.len >= CTL_CLUSTER_URL_BYTES) {
        return false;
    }
    memcpy(field, value.ptr, value.len);
    ((char *)field)[value.len] = '\0';
    return rpc_urls_check(value, &count, &why).err == E_OK;
}

#define FIELD(name) offsetof(struct ctl_cluster_file, name)

/* A registry is never a path, which would switch attestation off. */
static const struct env_setting rows[] = {
    { "chain_id", FIELD(chain_id), env_read_number, "a positive number", false },
    { "app_registry", FIELD(app_registry), env_read_address, "a contract's address", false },
    { "kms_app_id", FIELD(kms_app_id), env_read_number, "a positive number", false },
    { "kms_registry", FIELD(kms_registry), env_read_address, "a contract's address", false },
    { "kms_generations", FIELD(kms_generations), env_read_address, "a contract's address", true },
    { "rpc_url", FIELD(rpc_url), read_urls,
      "one or more http or https URLs, separated by commas, each with one \"://\", in at most 1023 "
      "bytes",
      false },
};
#define ROW_COUNT (sizeof(rows) / sizeof(rows[0]))

RC ctl_cluster_file_parse(struct span text, struct ctl_cluster_file *out, struct status *why) {
    static uint8_t values[CTL_CLUSTER_FILE_BYTES_MAX];
    struct env_file file = { .rest = text, .line = 1, .values = { values, 0, sizeof(values) } };
    size_t lines[ROW_COUNT] = { 0 };
    const struct env_settings settings = { rows, ROW_COUNT, lines, out };
    *out = (struct ctl_cluster_file){ 0 };
    ASSERT(text.len <= sizeof(values));
    for (;;) {
        struct env_entry entry;
        struct rc rc = env_settings_next(&file, &entry, why);
        if (rc.err != E_OK) {
            return rc.err == E_NOT_FOUND ? env_settings_require(&settings, ROW_COUNT, why) : rc;
        }
        rc = env_settings_set(&settings, &entry, why);
        if (rc.err == E_NOT_FOUND) {
            return FAIL(why, MALFORMED,
                        "line %zu has an unknown name. A cluster file sets only chain_id, "
                        "app_registry, kms_app_id, kms_registry, kms_generations and rpc_url",
                        entry.line);
        }
        TRY(rc);
    }
}

RC ctl_cluster_file_read(const char *path, struct ctl_cluster_file *out, struct status *why) {
    uint8_t bytes[CTL_CLUSTER_FILE_BYTES_MAX];
    struct writer buffer = { bytes, 0, sizeof(bytes) };
    struct span text = SPAN_EMPTY;
    TRY(file_read_text(path, &buffer, &text, why));
    const struct rc rc = ctl_cluster_file_parse(text, out, why);
    if (rc.err != E_OK) {
        status_lead(why, "is invalid: ");
    }
    return rc;
}

struct span ctl_cluster_file_format(const struct ctl_cluster_file *file,
                                    char text[static CTL_CLUSTER_FILE_BYTES_MAX]) {
    char addresses[3][WALLET_TEXT_BYTES] = { "" };
    if (!wallet_is_zero(&file->kms_generations)) {
        (void)wallet_format(&file->kms_generations, addresses[2]);
    }
    (void)snprintf(text, CTL_CLUSTER_FILE_BYTES_MAX,
                   "# A Nova KMS cluster, for novakmsctl --cluster FILE or NOVAKMS_CLUSTER=FILE.\n"
                   "chain_id=%" PRIu64 "\napp_registry=%s\nkms_app_id=%" PRIu64
                   "\nkms_registry=%s\nkms_generations=%s\nrpc_url='%s'\n",
                   file->chain_id, wallet_format(&file->app_registry, addresses[0]),
                   file->kms_app_id, wallet_format(&file->kms_registry, addresses[1]), addresses[2],
                   file->rpc_url);
    return span_str(text);
}

RC ctl_cluster_file_compare(const struct ctl_cluster_file *file, const struct cli_where *where,
                            struct status *why) {
    struct wallet registry = { 0 };
    char address[WALLET_TEXT_BYTES];
    if (where->chain_id != 0 && where->chain_id != file->chain_id) {
        return FAIL(why, DENIED, "chain %" PRIu64 ", unlike --chain-id or NOVAKMS_CHAIN_ID",
                    file->chain_id);
    }
    if (where->kms_app_id != 0 && where->kms_app_id != file->kms_app_id) {
        return FAIL(why, DENIED, "app %" PRIu64 ", unlike --kms-app-id or NOVAKMS_KMS_APP_ID",
                    file->kms_app_id);
    }
    if (where->registry != NULL && (!env_read_address(text_setting(where->registry), &registry) ||
                                    !wallet_equal(&registry, &file->app_registry))) {
        return FAIL(why, DENIED, "NovaAppRegistry %s, unlike --registry or NOVAKMS_REGISTRY",
                    wallet_format(&file->app_registry, address));
    }
    return OK;
}

static bool contradicts(const struct wallet *entry, struct span address) {
    return address.len > 0 && !wallet_is_zero(entry) && !span_equal(wallet_span(entry), address);
}

const char *ctl_cluster_file_mismatch(const struct ctl_cluster_file *file, struct span kms_registry,
                                      struct span kms_generations) {
    if (file == NULL) {
        return NULL;
    }
    if (contradicts(&file->kms_registry, kms_registry)) {
        return "kms_registry";
    }
    return contradicts(&file->kms_generations, kms_generations) ? "kms_generations" : NULL;
}

bool ctl_cluster_file_check(const struct ctl_cluster_file *file, struct span kms_registry,
                            struct span kms_generations) {
    const char *entry = ctl_cluster_file_mismatch(file, kms_registry, kms_generations);
    if (entry != NULL) {
        ctl_complain("a node names another contract than %s in the cluster file, so this command "
                     "could act on another cluster. Check the file against your own records, and "
                     "run `novakmsctl doctor`.",
                     entry);
    }
    return entry == NULL;
}

bool ctl_cluster_file_apply(struct ctl_options *o) {
    /* Commands copy the options, which borrow their strings for the life of the process. */
    static struct ctl_cluster_file file;
    static char registry[WALLET_TEXT_BYTES];
    struct cli_where *where = &o->where;
    struct status why = { 0 };
    char buffer[FILE_SHOWN_BYTES];
    const char *shown = file_shown(o->cluster.path, buffer);
    if (where->dev_dir != NULL || where->server_wallet != NULL) {
        ctl_complain("--cluster and --%s, or their variables, exclude each other.",
                     where->dev_dir != NULL ? "dev-dir" : "server-wallet");
        return false;
    }
    if (ctl_cluster_file_read(o->cluster.path, &file, &why).err != E_OK) {
        ctl_complain("the cluster file %s %s.", shown, why.text);
        return false;
    }
    if (ctl_cluster_file_compare(&file, where, &why).err != E_OK) {
        ctl_complain("the cluster file %s names %s. Check both against your own records.", shown,
                     why.text);
        return false;
    }
    const struct ctl_cluster own = ctl_cluster_of_options(o);
    o->cluster.file = &file;
    o->cluster.names_cluster = own.kms_app_id == 0 || own.chain_id != file.chain_id;
    o->cluster.names_rpc_url = where->rpc_url == NULL;
    where->chain_id = file.chain_id;
    where->kms_app_id = file.kms_app_id;
    where->registry = wallet_format(&file.app_registry, registry);
    if (where->rpc_url == NULL) {
        where->rpc_url = file.rpc_url;
    }
    return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster init command: follows the contracts from one address, and writes the cluster file and the configuration
 * folder or a fork's files. The discovery cannot use registry/chain.h, which needs its results. */
#include "novakmsctl/commands/cluster/init.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/text.h"
#include "base/url.h"
#include "ethereum/jsonrpc.h"
#include "formats/env_settings.h"
#include "libnovakms/connection/members.h"
#include "novakmsctl/commands/cluster/build_files.h"
#include "novakmsctl/commands/cluster/probe.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/recognize.h"
#include "registry/chain.h"
#include "registry/chain_inventory.h"
#include "registry/contracts.h"
#include "registry/deployment.h"

#define ARGUMENTS_BYTES 512

struct discovery {
    struct ctl_cluster_file file;
    struct ctl_contract_options given;
    struct ctl_recognition registry;
    struct wallet owner;
    bool keeps_file;
    bool is_new;                     /* KMSRegistry has no hash of a master secret. */
    struct ctl_sources sources;      /* Zero without --chain-sources. */
    const struct ctl_folder *folder; /* NULL: the configuration is in a fork. */
};

/* ---- Chain sources ---- */

static void recommend_sources(const struct discovery *d) {
    if (d->sources.list.count == 0 && !ctl_build_has_sources()) {
        ctl_warn("warning: without chain sources, nodes read Helios, whose execution RPC server "
                 "can forge the registry, and whose URLs the platform locks when the app is "
                 "created. Add --chain-sources A,B,C (docs/operators/chain-sources.md).");
    }
}

static RC probe_sources(const struct ctl_options *o, const struct discovery *d,
                        struct status *why) {
    const uint32_t ms = o->where.timeout_ms != 0 ? o->where.timeout_ms : NOVAKMS_TIMEOUT_DEFAULT_MS;
    if (ctl_sources_probe(&d->sources, &d->file, ms)) {
        return OK;
    }
    return FAIL(why, UNAVAILABLE,
                "every chain source must work. Retry, or replace the unusable ones");
}

/* Returns NULL if memory is exhausted. */
static json_t *hosts_json(const struct sources_list *list) {
    json_t *hosts = json_array();
    for (size_t i = 0; i < list->count; i++) {
        if (json_array_append_new(hosts, json_string(list->at[i].host)) != 0) {
            json_decref(hosts);
            return NULL;
        }
    }
    return hosts;
}

static bool write_sources(const struct discovery *d) {
    if (d->folder == NULL) {
        return ctl_build_set_sources(&d->file.kms_registry, &d->sources);
    }
    return ctl_folder_write(d->folder, &d->file, &d->sources,
                            ctl_build_snapshot(clock_unix_ms() / 1000));
}

static struct ctl_protections read_protections(const struct discovery *d) {
    return d->folder != NULL ? ctl_folder_protections(d->folder) : ctl_build_protections();
}

static enum ctl_exit change_sources(const struct ctl_options *o, const struct discovery *d) {
    const struct sources_list *list = &d->sources.list;
    if (!write_sources(d)) {
        return CTL_OTHER;
    }
    const struct ctl_protections protections = read_protections(d);
    ctl_protections_warn(&protections);
    if (o->json) {
        return ctl_json_print(json_pack("{s:b,s:o,s:o}", "is_build_configured", 1, "chain_sources",
                                        hosts_json(list), "protections",
                                        ctl_protections_json(&protections)));
    }
    printf("The build has %zu chain sources. %s.\n", list->count,
           d->folder != NULL
               ? "Upgrade to apply them (docs/operators/upgrade.md)"
               : "Review it with `git diff`, commit it, and upgrade (docs/operators/upgrade.md)");
    ctl_protections_print(&protections);
    return CTL_DONE;
}

/* ---- The chain ---- */

static RC read_word(struct jsonrpc *rpc, const struct wallet *contract, enum abi_function function,
                    struct abi_word *out, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    const json_t *result = NULL;
    struct abi_call call;
    char to[WALLET_TEXT_BYTES];
    abi_encode_call(function, NULL, &call);
    json_t *data = jsonrpc_data_json((struct span){ call.bytes, call.len });
    TRY(jsonrpc_batch_add(
        &batch, "eth_call",
        json_pack("[{s:s,s:o},s]", "to", wallet_format(contract, to), "data", data, "latest")));
    TRY(jsonrpc_send(rpc, &batch, why));
    const struct rc rc = jsonrpc_batch_result(&batch, 0, &result, why);
    if (rc.err == E_DENIED ||
        (rc.err == E_OK && jsonrpc_data_fixed(result, out->bytes, ABI_WORD_BYTES).err != E_OK)) {
        return FAIL(why, INVALID, "%s is not a %s contract on this chain: it has no %s", to,
                    function == ABI_KMS_REGISTRY ? "KMSGenerations" : "KMSRegistry",
                    abi_function_signature(function));
    }
    return rc;
}

static RC read_address(struct jsonrpc *rpc, const struct wallet *contract,
                       enum abi_function function, struct wallet *out, struct status *why) {
    struct abi_word word = { 0 };
    TRY(read_word(rpc, contract, function, &word, why));
    ENSURE(span_is_zero((struct span){ word.bytes, ABI_WORD_BYTES - WALLET_BYTES }), MALFORMED);
    memcpy(out->bytes, word.bytes + ABI_WORD_BYTES - WALLET_BYTES, WALLET_BYTES);
    return OK;
}

static RC find_registry(struct jsonrpc *rpc, const struct ctl_contract_options *given,
                        struct wallet *out, struct status *why) {
    char address[WALLET_TEXT_BYTES];
    *out = given->kms_registry;
    if (!wallet_is_zero(&given->kms_generations)) {
        TRY(read_address(rpc, &given->kms_generations, ABI_KMS_REGISTRY, out, why));
    }
    if (!wallet_is_zero(&given->kms_registry) && !wallet_equal(out, &given->kms_registry)) {
        return FAIL(why, INVALID, "KMSGenerations belongs to %s, not to --kms-registry",
                    wallet_format(out, address));
    }
    return OK;
}

static RC read_registry(struct jsonrpc *rpc, struct discovery *d, struct status *why) {
    const struct wallet *registry = &d->file.kms_registry;
    struct abi_word word = { 0 };
    const struct span bytes = { word.bytes, ABI_WORD_BYTES };
    TRY(read_word(rpc, registry, ABI_KMS_APP_ID, &word, why));
    TRY(abi_decode_number(bytes, &d->file.kms_app_id, why));
    if (d->file.kms_app_id == 0) {
        recommend_sources(d);
        return FAIL(why, INVALID, "KMSRegistry has no app id yet: run `make set-app-id` first");
    }
    TRY(read_word(rpc, registry, ABI_MASTER_SECRET_HASH, &word, why));
    d->is_new = span_is_zero(bytes);
    TRY(read_address(rpc, registry, ABI_OWNER, &d->owner, why));
    return read_address(rpc, registry, ABI_NOVA_APP_REGISTRY, &d->file.app_registry, why);
}

static RC read_contracts(void *ctx, struct jsonrpc *rpc, struct status *why) {
    struct discovery *d = ctx;
    TRY(find_registry(rpc, &d->given, &d->file.kms_registry, why));
    return read_registry(rpc, d, why);
}

static RC read_nothing(void *ctx, struct jsonrpc *rpc, struct status *why) {
    (void)ctx;
    (void)rpc;
    (void)why;
    return OK;
}

/* The user names the registry, so its KMSRegistry has no say in which registry is checked. */
static RC derive_contracts(const struct ctl_options *o, struct discovery *d, struct status *why) {
    struct ctl_cluster_file *file = &d->file;
    if (!env_read_address(text_setting(o->where.registry), &file->app_registry)) {
        return FAIL(why, INVALID, "--registry must be a contract's address: 0x and 40 hex digits");
    }
    file->kms_app_id = DEPLOYMENT_KMS_APP_ID;
    file->kms_registry = deployment_kms_registry(&file->app_registry);
    file->kms_generations = deployment_kms_generations(&file->app_registry);
    d->given.kms_generations = file->kms_generations;
    TRY(ctl_rpc_run(&o->where, &(struct ctl_rpc_task){ &file->chain_id, read_nothing, NULL }, why));
    ctl_recognize(o, file, &d->registry);
    ENSURE(!d->registry.is_refused, DENIED);
    return OK;
}

static RC recognize(const struct ctl_options *o, struct discovery *d, struct status *why) {
    struct ctl_cluster_file *file = &d->file;
    if (wallet_is_zero(&file->kms_generations) &&
        deployment_is_paired(&file->app_registry, &file->kms_registry)) {
        file->kms_generations = deployment_kms_generations(&file->app_registry);
    }
    ctl_recognize(o, file, &d->registry);
    ENSURE(!d->registry.is_refused, DENIED);
    if (d->registry.kind == CTL_REGISTRY_GENUINE && d->sources.list.count == 0) {
        return FAIL(why, INVALID,
                    "a cluster on AppRegistry has no Helios, so it needs --chain-sources A,B,C "
                    "(docs/operators/chain-sources.md)");
    }
    return OK;
}

static RC discover(const struct ctl_options *o, struct discovery *d, struct status *why) {
    const struct span url = text_setting(o->where.rpc_url);
    struct writer copy = { (uint8_t *)d->file.rpc_url, 0, CTL_CLUSTER_URL_BYTES - 1 };
    if (write_span(&copy, url).err != E_OK || strchr(d->file.rpc_url, '\'') != NULL) {
        return FAIL(why, INVALID, "--rpc-url must have at most 1023 bytes, and %%27 for a quote");
    }
    d->file.kms_generations = o->contracts.kms_generations;
    d->file.chain_id = o->where.chain_id;
    d->given = o->contracts;
    TRY(ctl_names_contract(&o->contracts) ? OK : derive_contracts(o, d, why));
    TRY(ctl_rpc_run(&o->where, &(struct ctl_rpc_task){ &d->file.chain_id, read_contracts, d },
                    why));
    if (ctl_cluster_file_compare(&d->file, &o->where, why).err != E_OK) {
        status_lead(why, "the server reports ");
        return ERR(INVALID);
    }
    return recognize(o, d, why);
}

/* Only warns, because the app's form may still change. KMSRegistry's app id cannot. */
static void check_app(const struct ctl_options *o, const struct discovery *d) {
    const struct ctl_cluster_file *file = &d->file;
    const struct registry_chain_cfg cfg = { .rpc_url = file->rpc_url,
                                            .chain_id = file->chain_id,
                                            .nova_app_registry = file->app_registry,
                                            .members_only = true,
                                            .kms_app_id = file->kms_app_id,
                                            .timeout_ms = o->where.timeout_ms };
    static struct chain_inventory inventory;
    AUTO(chain_close) struct chain *chain = NULL;
    struct status why = { 0 };
    struct rc rc = ctl_chain_open(&chain, &cfg, &why);
    rc = rc.err == E_OK ? chain_read_inventory(chain, &inventory, &why) : rc;
    if (rc.err == E_OK && !wallet_equal(&inventory.app.dapp_contract, &file->kms_registry)) {
        rc = FAIL(&why, INVALID, "its dappContract is not this KMSRegistry");
    }
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_warn("warning: check app %" PRIu64
                 " before you build: %s. A wrong app id needs a new KMSRegistry.",
                 file->kms_app_id, why.text);
    }
}

/* ---- The file ---- */

static RC load(const struct ctl_options *o, const char *path, struct discovery *d,
               struct status *why) {
    struct ctl_cluster_file *out = &d->file;
    char shown[FILE_SHOWN_BYTES];
    if (ctl_cluster_file_read(path, out, why).err != E_OK) {
        status_lead(why,
                    "without --kms-generations or --kms-registry the cluster file is read, but %s ",
                    file_shown(path, shown));
        return ERR(INVALID);
    }
    if (ctl_cluster_file_compare(out, &o->where, why).err != E_OK) {
        status_lead(why, "the cluster file names ");
        return ERR(INVALID);
    }
    struct ctl_options reading = *o;
    reading.where.rpc_url = o->where.rpc_url != NULL ? o->where.rpc_url : out->rpc_url;
    ctl_recognize_if_required(&reading, out, &d->registry);
    ENSURE(!d->registry.is_refused, DENIED);
    return OK;
}

static bool save(const char *path, const struct ctl_cluster_file *file) {
    static char buffers[2][CTL_CLUSTER_FILE_BYTES_MAX];
    const struct span text = ctl_cluster_file_format(file, buffers[0]);
    struct ctl_cluster_file parsed;
    struct status why = { 0 };
    if (ctl_cluster_file_parse(text, &parsed, &why).err != E_OK) {
        ctl_complain("%s was not written, because it would be invalid: %s.", path, why.text);
        return false;
    }
    const struct rc rc = file_create(path, text);
    if (rc.err != E_OK && rc.err != E_EXISTS) {
        ctl_complain("%s could not be written: %s.", path, strerror(errno));
        return false;
    }
    /* Reading a pipe or a terminal would block. */
    struct stat info;
    if (rc.err == E_EXISTS && (stat(path, &info) != 0 || !S_ISREG(info.st_mode) ||
                               ctl_cluster_file_read(path, &parsed, &why).err != E_OK ||
                               !span_equal(ctl_cluster_file_format(&parsed, buffers[1]), text))) {
        ctl_complain("%s exists with other content: move it away, or name another file.", path);
        return false;
    }
    return true;
}

/* ---- The report ---- */

/* The settings for a new cluster could lock out the applications of a running one, or prevent its takeover. */
static void print_lines(const struct discovery *d, const char *arguments) {
    printf("\nNo build file was changed. To have that done, repeat this command at the top of your "
           "clone of Nova KMS.\nOr replace the lines of the same names in its Dockerfile:\n\n%s",
           arguments);
    if (!d->is_new) {
        printf("\nThis cluster already has a master secret, so keep its other lines.\n");
        return;
    }
    printf(CTL_NEW_ARGUMENTS
           "\nAdd these before ENTRYPOINT. If an application needs the HTTP API, make the second "
           "true, and keep NOVA_KMS_LEGACY=ON:\n\n" CTL_NEW_SETTINGS
           "\nList the custodians in src/node/keys/custodians.txt, with this line "
           "(docs/operators/approval.md):\n\napproval on\n");
}

static void print_folder(const struct discovery *d) {
    printf("build    ");
    ctl_print_text(stdout, d->folder->path);
    printf(", for tools/release/enclave --config\n");
    if (d->folder->exists) {
        return;
    }
    printf("\nNext, add the threshold and the custodians to its custodians.txt.\n");
    if (!d->is_new) {
        printf(
            "This cluster has run before, and the new folder has none of its settings. If it has a "
            "fork, delete the folder,\nand run tools/release/convert-fork. Otherwise run "
            "`novakmsctl upgrade VERSION --pin` before you build.\n");
    }
}

static RC write_root(struct writer *lines, const struct ctl_build_root *root) {
    TRY(write_span(lines, SPAN_LIT("ARG ")));
    TRY(write_span(lines, span_str(root->name)));
    TRY(write_u8(lines, '='));
    TRY(write_span(lines, span_str(root->value)));
    return write_u8(lines, '\n');
}

/* Also returns the trust roots as lines of a Dockerfile. */
static enum ctl_build configure(const struct discovery *d, char arguments[static ARGUMENTS_BYTES]) {
    const struct ctl_cluster_file *file = &d->file;
    char texts[5][WALLET_TEXT_BYTES];
    (void)snprintf(texts[0], sizeof(texts[0]), "%" PRIu64, file->chain_id);
    (void)snprintf(texts[1], sizeof(texts[1]), "%" PRIu64, file->kms_app_id);
    const struct ctl_build_root roots[] = {
        { "NOVA_KMS_CHAIN_ID", texts[0], "84532" },
        { "NOVA_KMS_APP_ID", texts[1], "49" },
        { "NOVA_KMS_APP_REGISTRY", wallet_format(&file->app_registry, texts[2]),
          "0x0f68E6e699f2E972998a1EcC000c7ce103E64cc8" },
        { "NOVA_KMS_REGISTRY", wallet_format(&file->kms_registry, texts[3]),
          "0x6a28D24c9AEcdceC9B021ee6960FdDE592796af7" },
        { "NOVA_KMS_GENERATIONS", wallet_format(&file->kms_generations, texts[4]), "" },
    };
    size_t count = sizeof(roots) / sizeof(roots[0]);
    if (wallet_is_zero(&file->kms_generations)) {
        count--; /* An empty line could replace the address that a running cluster needs. */
        ctl_warn("warning: no --kms-generations was given. A build without that contract cannot "
                 "rotate the master secret.");
    }
    struct writer lines = { (uint8_t *)arguments, 0, ARGUMENTS_BYTES - 1 };
    for (size_t i = 0; i < count; i++) {
        const struct rc rc = write_root(&lines, &roots[i]);
        ASSERT(rc.err == E_OK);
    }
    arguments[lines.len] = '\0';
    if (d->folder != NULL) {
        return write_sources(d) ? CTL_BUILD_CONFIGURED : CTL_BUILD_FAILED;
    }
    const enum ctl_build build =
        ctl_build_configure(roots, count, d->is_new || d->registry.is_app_registry);
    if (build == CTL_BUILD_CONFIGURED && d->registry.is_app_registry &&
        !ctl_build_date(clock_unix_ms() / 1000)) {
        return CTL_BUILD_FAILED;
    }
    if (build == CTL_BUILD_FAILED || d->sources.list.count == 0) {
        return build;
    }
    if (build == CTL_BUILD_UNTOUCHED) {
        ctl_complain("the chain sources were not written: repeat this command at the top of your "
                     "clone of Nova KMS, with a Dockerfile that is not another cluster's.");
        return CTL_BUILD_FAILED;
    }
    return write_sources(d) ? build : CTL_BUILD_FAILED;
}

static struct ctl_protections check_protections(const struct discovery *d, enum ctl_build build) {
    struct ctl_protections protections = { 0 };
    if (!d->is_new) {
        ctl_warn("KMSRegistry has the hash of a master secret%s. If no node of yours has run, "
                 "somebody else chose that secret: deploy new contracts.",
                 d->registry.is_app_registry ? ""
                                             : ", so the settings for a new cluster do not apply");
    }
    if (build == CTL_BUILD_CONFIGURED) {
        protections = read_protections(d);
        ctl_protections_warn(&protections);
    } else {
        ctl_warn(
            "warning: approval and the build's other protections were neither set nor checked.");
    }
    return protections;
}

static enum ctl_exit tell(const struct ctl_options *o, const char *path,
                          const struct discovery *d) {
    const struct ctl_cluster_file *file = &d->file;
    char apps[WALLET_TEXT_BYTES];
    char registry[WALLET_TEXT_BYTES];
    char owner[WALLET_TEXT_BYTES];
    char generations[WALLET_TEXT_BYTES];
    char arguments[ARGUMENTS_BYTES];
    const bool can_rotate = !wallet_is_zero(&file->kms_generations);
    (void)wallet_format(&file->app_registry, apps);
    (void)wallet_format(&file->kms_registry, registry);
    (void)wallet_format(&d->owner, owner);
    (void)wallet_format(&file->kms_generations, generations);
    const enum ctl_build build = configure(d, arguments);
    if (build == CTL_BUILD_FAILED) {
        return CTL_OTHER;
    }
    const struct ctl_protections protections = check_protections(d, build);
    if (d->registry.is_app_registry && !ctl_protections_are_complete(&protections)) {
        ctl_complain("a node for AppRegistry refuses to start without these protections. Remove "
                     "the values that the warnings name, and repeat this command.");
        return CTL_OTHER;
    }
    if (o->json) {
        return ctl_json_print(json_pack(
            "{s:o,s:o,s:s,s:o,s:s,s:s?,s:s,s:b,s:s+,s:b,s:o,s:o,s:s,s:o}", "file",
            ctl_json_text(path), "chain_id", ctl_json_u64(file->chain_id), "app_registry", apps,
            "kms_app_id", ctl_json_u64(file->kms_app_id), "kms_registry", registry,
            "kms_generations", can_rotate ? generations : NULL, "owner", owner, "is_new", d->is_new,
            "dockerfile", arguments, d->is_new ? CTL_NEW_ARGUMENTS CTL_NEW_SETTINGS : "",
            "is_build_configured", build == CTL_BUILD_CONFIGURED, "chain_sources",
            hosts_json(&d->sources.list), "protections", ctl_protections_json(&protections),
            "registry", ctl_registry_kind_name(d->registry.kind), "config",
            d->folder != NULL ? ctl_json_text(d->folder->path) : json_null()));
    }
    printf("cluster  chain %" PRIu64 ", app %" PRIu64 " of %s %s\n"
           "owner    %s, of KMSRegistry %s\nfile     ",
           file->chain_id, file->kms_app_id,
           d->registry.is_app_registry ? "AppRegistry" : "NovaAppRegistry", apps, owner, registry);
    ctl_print_text(stdout, path);
    printf(", for --cluster or NOVAKMS_CLUSTER\n");
    if (d->folder != NULL) {
        print_folder(d);
    } else if (build == CTL_BUILD_CONFIGURED) {
        printf("build    the Dockerfile has these trust roots; review it with `git diff`\n");
        ctl_protections_print(&protections);
    } else {
        print_lines(d, arguments);
    }
    return CTL_DONE;
}

/* Returns true if the command only changes the sources of the cluster in an existing file. --registry is then a check. */
static bool keeps_file(const struct ctl_options *o, const char *path) {
    struct ctl_cluster_file file;
    struct status why = { 0 };
    struct stat info;
    if (ctl_names_contract(&o->contracts)) {
        return false;
    }
    return o->where.registry == NULL || o->where.rpc_url == NULL ||
           (stat(path, &info) == 0 && S_ISREG(info.st_mode) &&
            o->administrator != CTL_ADMINISTRATOR_REFUSE &&
            ctl_cluster_file_read(path, &file, &why).err == E_OK &&
            !deployment_is_paired(&file.app_registry, &file.kms_registry));
}

/* A cluster on AppRegistry gets a folder, unless this is its fork. A change of the sources creates none. */
static const struct ctl_folder *choose_folder(const char *path, const struct discovery *d) {
    const struct ctl_folder *folder = ctl_folder_find(path);
    const bool creates = !d->keeps_file && !ctl_build_is_fork(&d->file.kms_registry);
    return deployment_is_paired(&d->file.app_registry, &d->file.kms_registry) &&
                   (folder->exists || creates)
               ? folder
               : NULL;
}

/* Does everything that comes before the first write. */
static RC examine(const struct ctl_options *o, const char *path, struct discovery *d,
                  struct status *why) {
    const struct ctl_contract_options *given = &o->contracts;
    if (given->chain_sources != NULL) {
        ENSURE(ctl_sources_choose(given->chain_sources, &d->sources, why).err == E_OK, INVALID);
    }
    *why = (struct status){ 0 };
    TRY(d->keeps_file ? load(o, path, d, why) : discover(o, d, why));
    if (given->chain_sources == NULL) {
        return OK;
    }
    d->folder = choose_folder(path, d);
    const char *earlier = d->folder != NULL ? d->folder->authorities : CTL_SOURCES_CA_PATH;
    ENSURE(ctl_sources_choose_cas(given->chain_ca, earlier, &d->sources, why).err == E_OK, INVALID);
    return probe_sources(o, d, why);
}

enum ctl_exit ctl_cluster_init(const struct ctl_options *o) {
    static char buffer[PATH_MAX];
    const char *path = ctl_path(o->operands[0], buffer);
    struct discovery d = { .keeps_file = keeps_file(o, path) };
    struct status why = { 0 };
    const struct rc rc = examine(o, path, &d, &why);
    if (d.registry.is_refused) {
        return ctl_recognition_report(&d.registry);
    }
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain("no file was written: %s.", why.text);
        return rc.err == E_INVALID || rc.err == E_BAD_CONFIG ? CTL_USAGE : CTL_UNAVAILABLE;
    }
    (void)ctl_recognition_report(&d.registry);
    if (d.keeps_file) {
        return change_sources(o, &d);
    }
    if (!save(path, &d.file)) {
        return CTL_OTHER;
    }
    if (ctl_rpc_may_have_api_key(d.file.rpc_url)) {
        ctl_warn("warning: the file has the whole RPC URL. If that contains an API key, replace it "
                 "before you share the file.");
    }
    check_app(o, &d);
    recommend_sources(&d);
    return tell(o, path, &d);
}

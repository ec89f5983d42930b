/* SPDX-License-Identifier: Apache-2.0 */
/* Applies an application file to a command (as_app.h). */
#include "novakmsctl/common/as_app.h"

#include <inttypes.h>
#include <sys/stat.h>

#include "base/text.h"
#include "libnovakms/app/connect.h"
#include "libnovakms/connection/pin.h"
#include "novakmsctl/common/app_pin.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/run.h"
#include "novakmsctl/trust/trust.h"

/* ---- The cluster ---- */

bool ctl_is_development(const struct cli_where *where) {
    struct wallet address;
    return where->rpc_url == NULL &&
           (where->dev_dir != NULL ||
            (where->registry != NULL &&
             text_read_wallet(text_setting(where->registry), &address).err != E_OK));
}

enum ctl_exit ctl_app_aim(const struct app_file *file, struct ctl_options *o) {
    /* The options borrow these. */
    static struct ctl_cluster_file cluster;
    static char registry[WALLET_TEXT_BYTES];
    struct cli_where *where = &o->where;
    struct status why = { 0 };
    if (o->app_id != 0 && o->app_id != file->app_id) {
        ctl_complain(
            "the file is of application %" PRIu64
            ", unlike --app-id. Another application has other keys, and needs its own file.",
            file->app_id);
        return CTL_USAGE;
    }
    o->app_id = file->app_id;
    if (ctl_pin_is_required(file)) {
        ctl_pin_set(file);
    }
    if (ctl_is_development(where)) {
        where->chain_id =
            where->chain_id != 0 || where->dev_dir != NULL ? where->chain_id : file->chain_id;
        return CTL_DONE;
    }
    cluster = (struct ctl_cluster_file){ .chain_id = file->chain_id,
                                         .kms_app_id = file->kms_app_id,
                                         .app_registry = file->app_registry,
                                         .kms_registry = file->kms_registry,
                                         .kms_generations = file->kms_generations };
    const struct ctl_cluster_file *given = o->cluster.file;
    const bool can_rotate = !wallet_is_zero(&file->kms_generations);
    const char *entry =
        ctl_cluster_file_mismatch(given, wallet_span(&file->kms_registry),
                                  can_rotate ? wallet_span(&file->kms_generations) : SPAN_EMPTY);
    const bool is_same = ctl_cluster_file_compare(&cluster, where, &why).err == E_OK;
    if (given != NULL && (entry != NULL || !is_same)) {
        ctl_complain("the application file and the cluster file name different clusters. Another "
                     "cluster has other keys, and needs its own application file.");
        return CTL_USAGE;
    }
    if (!is_same) {
        ctl_complain("the application file names %s.", why.text);
        return CTL_USAGE;
    }
    if (given == NULL) {
        const struct ctl_cluster own = ctl_cluster_of_options(o);
        o->cluster.names_cluster = own.kms_app_id == 0 || own.chain_id != file->chain_id;
    } else if (!can_rotate) { /* A cluster can get the contract later. */
        cluster.kms_generations = given->kms_generations;
    }
    o->cluster.file = &cluster;
    where->chain_id = file->chain_id;
    where->kms_app_id = file->kms_app_id;
    where->registry = wallet_format(&file->app_registry, registry);
    return CTL_DONE;
}

/* ---- Calls ---- */

/* A ctl_call_fn has no argument for these. */
static struct {
    struct app_file file;
    struct guard_seen seen[APP_KEY_COUNT_MAX];
    ctl_call_fn call;
} running;

const struct app_file *ctl_running_app(void) {
    return running.file.format == 0 ? NULL : &running.file;
}

static void note_cb(void *ctx, const struct keeper_note *note) {
    (void)ctx;
    if (note->event == KEEPER_BYPASSED) {
        ctl_warn("warning: the record of %s has another type or generation than the "
                 "application file, as after a loss of data. This command uses the file's key; "
                 "clients without the file use another.",
                 note->key->name);
    }
}

static enum ctl_exit call_guarded(const struct ctl_options *o, struct novakms *client) {
    const struct keeper_cfg keeper = { .guard = { &running.file, running.seen },
                                       .note_cb = note_cb };
    if (client_app_attach(client, &keeper).err != E_OK) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    return running.call(o, client);
}

static enum ctl_exit read_and_aim(struct ctl_options *o) {
    const struct novakms_cfg cfg = cli_where_cfg(&o->where);
    const struct ctl_options given = *o;
    struct status why = { 0 };
    if (client_app_read(o->app.path, &cfg, &running.file, &why).err != E_OK) {
        ctl_complain("%s.", why.text);
        return CTL_USAGE;
    }
    const enum ctl_exit code = running.file.is_bound ? ctl_app_aim(&running.file, o) : CTL_DONE;
    if (given.where.server_wallet != NULL && given.where.rpc_url == NULL) { /* No chain is read. */
        o->where.registry = given.where.registry;
        o->where.kms_app_id = given.where.kms_app_id;
        o->cluster = given.cluster;
    }
    return code;
}

static enum ctl_exit run_with_file(const struct ctl_options *o, ctl_call_fn call,
                                   enum ctl_identity_use identity, bool is_strict) {
    struct ctl_options aimed = *o;
    CTL_TRY(read_and_aim(&aimed));
    if (running.file.is_bound && o->command->changes_app) {
        ctl_app_announce(o->app.path, running.file.app_id);
    }
    if (is_strict || identity == CTL_IDENTITY_CALLS) {
        ctl_pin_set(&running.file);
    }
    running.call = call;
    if (identity == CTL_IDENTITY_CALLS) {
        aimed.app_id = 0;
        call = call_guarded;
    }
    return ctl_run_call(&aimed, call, identity);
}

enum ctl_exit ctl_run_as_app(const struct ctl_options *o, ctl_call_fn call,
                             enum ctl_identity_use identity) {
    if (o->app.path == NULL) {
        return ctl_run_call(o, call, identity);
    }
    const enum ctl_exit code = run_with_file(o, call, identity, false);
    app_file_close(&running.file);
    return code;
}

static bool requires_pin(const char *path) {
    AUTO(app_file_close) struct app_file file = { 0 };
    struct status why = { 0 };
    struct stat info; /* A pipe can be read only once. */
    return path != NULL && stat(path, &info) == 0 && S_ISREG(info.st_mode) &&
           app_file_read(path, &file, &why).err == E_OK && ctl_pin_is_required(&file);
}

enum ctl_exit ctl_app_complete(struct ctl_options *o, bool *is_owned) {
    AUTO(app_file_close) struct app_file nearest = { 0 };
    const char *path = o->app.path;
    *is_owned = false;
    if (ctl_is_development(&o->where)) {
        return CTL_DONE;
    }
    if (path == NULL && ctl_nearby_read(&nearest) != NULL && ctl_pin_is_required(&nearest)) {
        CTL_TRY(ctl_app_choose(o, o->command->changes_app ? CTL_APP_WRITES : CTL_APP_READS, &path));
    }
    *is_owned = requires_pin(path);
    o->app.path = *is_owned ? path : o->app.path;
    return CTL_DONE;
}

enum ctl_exit ctl_run_as_owner(const struct ctl_options *o, ctl_call_fn call, bool is_strict) {
    struct ctl_options filled = *o;
    bool is_owned = false;
    CTL_TRY(ctl_app_complete(&filled, &is_owned));
    if (filled.app.path == NULL) {
        return ctl_run_call(o, call, CTL_IDENTITY_SIGNS);
    }
    const enum ctl_exit code = run_with_file(&filled, call, CTL_IDENTITY_SIGNS, is_strict);
    app_file_close(&running.file);
    return code;
}

enum ctl_exit ctl_run_for_app_or_cluster(const struct ctl_options *o) {
    return o->app_id != 0 || o->app.path != NULL
               ? ctl_run_as_owner(o, o->command->call, true)
               : ctl_run_call(o, o->command->call, CTL_IDENTITY_SIGNS);
}

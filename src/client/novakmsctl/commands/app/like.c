/* SPDX-License-Identifier: Apache-2.0 */
/* The option --like, and the app key sync command (like.h). */
#include "novakmsctl/commands/app/like.h"

#include <inttypes.h>

#include "libnovakms/app/app_notes.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/show.h"
#include "novakmsctl/common/output.h"

#define IMPORT_ADVICE "give this deployment its own key with `novakmsctl app key import`"

enum ctl_exit ctl_like_read(const struct ctl_options *o, struct app_file *out) {
    struct status why = { 0 };
    if (app_file_read(o->app.like, out, &why).err != E_OK) {
        ctl_complain("--like: %s.", why.text);
        return CTL_USAGE;
    }
    return CTL_DONE;
}

static bool is_same_kind(const struct app_key *key, const struct app_key *model) {
    return key->type == model->type && key->is_public == model->is_public &&
           key->is_per_user == model->is_per_user;
}

const char *ctl_like_difference(const struct app_file *file, const struct app_key *model) {
    const struct app_key *key = app_file_find(file, span_str(model->name));
    if (key == NULL && file->is_bound && named_key_is_imported(span_str(model->name))) {
        return model->current_version != 0 ? "is missing; " IMPORT_ADVICE : NULL;
    }
    if (key != NULL && !is_same_kind(key, model)) {
        return "differs in its type, or in being per-user or public, and a key never changes";
    }
    return key == NULL || key->newest_version < model->newest_version
               ? "is missing, or lacks a version; run `novakmsctl app key sync` with the same "
                 "--like and --app"
               : NULL;
}

static enum ctl_exit copy_key(struct ctl_document *doc, const struct app_key *model) {
    struct app_file *file = &doc->file;
    const struct app_key *found = app_file_find(file, span_str(model->name));
    if (found == NULL && file->is_bound && named_key_is_imported(span_str(model->name))) {
        if (model->current_version != 0) {
            ctl_warn("warning: %s is not copied; " IMPORT_ADVICE ".", model->name);
        }
        return CTL_DONE;
    }
    if (found == NULL) {
        struct app_key added = *model;
        added.has_generations = file->is_bound;
        added.run_count = 1;
        added.wrapped.len = 0; /* An import becomes a stand-in. */
        added.runs[0].generation = file->signer_generation;
        added.note = (struct app_note){ 0 };
        ctl_document_date(file, &added);
        return ctl_document_add(doc, &added);
    }
    struct app_key *key = &file->keys[found - file->keys];
    if (!is_same_kind(key, model)) {
        ctl_complain("%s %s.", key->name, ctl_like_difference(file, model));
        return CTL_OTHER;
    }
    while (key->newest_version < model->newest_version) {
        ASSERT(app_key_add_version(key, file->signer_generation).err == E_OK);
        key->current_version =
            key->current_version == 0 ? key->newest_version : key->current_version;
        app_notes_renew(file, key);
    }
    return CTL_DONE;
}

/* Two files of one deployment could give one version two generations, and so two addresses. */
static enum ctl_exit copy_keys(struct ctl_document *doc, const struct app_file *model,
                               uint64_t app_id, const struct wallet *kms_registry) {
    if (model->is_bound && model->app_id == app_id &&
        wallet_equal(&model->kms_registry, kms_registry)) {
        ctl_complain("the file of --like has the same application and cluster, whose keys a second "
                     "file could change. Use that file itself.");
        return CTL_USAGE;
    }
    enum ctl_exit code = CTL_DONE;
    for (size_t i = 0; i < model->key_count && code == CTL_DONE; i++) {
        code = copy_key(doc, &model->keys[i]);
    }
    return code;
}

enum ctl_exit ctl_like_copy(const struct ctl_options *o, struct ctl_document *doc) {
    AUTO(app_file_close) struct app_file model = { 0 };
    CTL_TRY(ctl_like_read(o, &model));
    doc->file.derive_kdf = model.derive_kdf;
    return copy_keys(doc, &model, o->app_id,
                     o->cluster.file != NULL ? &o->cluster.file->kms_registry
                                             : &doc->file.kms_registry);
}

/* These steps change addresses, or strand funds, so each deployment takes them in its own time. */
static void tell_steps(const struct ctl_document *doc, const struct app_key *model) {
    const struct app_key *key = app_file_find(&doc->file, span_str(model->name));
    if (key == NULL) {
        return;
    }
    if (key->current_version != 0 && key->current_version < model->current_version) {
        printf("To follow the other file, once every running image has the version:\n  ");
        ctl_app_put_command(stdout, doc, "key activate %s --version %" PRIu32, key->name,
                            model->current_version);
        printf("\n");
    } else if (key->retired_version < model->retired_version &&
               model->retired_version < key->current_version) {
        printf("To follow the other file, once no funds or data depend on the version:\n  ");
        ctl_app_put_command(stdout, doc, "key retire %s --version %" PRIu32, key->name,
                            model->retired_version);
        printf("\n");
    }
}

enum ctl_exit ctl_app_key_sync(const struct ctl_options *o) {
    AUTO(ctl_document_close) struct ctl_document doc = { 0 };
    AUTO(app_file_close) struct app_file model = { 0 };
    CTL_TRY(ctl_like_read(o, &model));
    CTL_TRY(ctl_document_edit(o, &doc));
    CTL_TRY(copy_keys(&doc, &model, doc.file.app_id, &doc.file.kms_registry));
    CTL_TRY(ctl_document_save(&doc));
    if (o->json) {
        return ctl_app_print_json(&doc);
    }
    printf("%s\n", doc.is_changed
                       ? "Added the other file's keys and versions. No current version changes.\n"
                         "Next: commit the file, and deploy it."
                       : "The file already has the other file's keys and versions.");
    for (size_t i = 0; i < model.key_count; i++) {
        tell_steps(&doc, &model.keys[i]);
    }
    return CTL_DONE;
}

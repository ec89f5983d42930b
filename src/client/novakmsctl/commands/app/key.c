/* SPDX-License-Identifier: Apache-2.0 */
/* The app key commands, which add, rotate, activate and retire the keys of an application file. */
#include <inttypes.h>

#include "formats/created_id.h"
#include "libnovakms/app/app_notes.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/show.h"
#include "novakmsctl/common/output.h"

#define DEPLOY "Next: commit the file, and deploy it.\n"

/* A command changes `key`, and then tells what that means. */
struct edit {
    const struct ctl_options *o;
    struct ctl_document doc;
    struct app_key *key;
    struct app_key old;
};

/* What the retirement of a version means for a type of key. */
struct retirement {
    const char *ends;        /* "cannot ... with version 1" */
    const char *condition;   /* "Later, when ..." */
    const char *preparation; /* "First ..." */
};

const char *ctl_app_id_steps(const struct app_key *key) {
    if (!key->is_per_user || key->type == NAMED_KEY_XAES_256_GCM ||
        !created_id_is_parent(span_str(key->name), key->type)) {
        return NULL;
    }
    return key->type == NAMED_KEY_HMAC_SHA256
               ? "call CreateKey for each user, replace the MACs, and replace the stored id"
               : "call CreateKey for each user, move the funds, and replace the stored id";
}

static struct retirement retirement_of(const struct app_key *key) {
    static const char encrypted[] = "all data is encrypted with the new version";
    if (key->type == NAMED_KEY_XAES_256_GCM) {
        return (struct retirement){ "decrypt", encrypted,
                                    "rewrap all data, including its backups" };
    }
    if (key->type == NAMED_KEY_AGE) {
        return (struct retirement){ "decrypt", encrypted,
                                    "encrypt all data again, to the current recipient" };
    }
    if (key->type == NAMED_KEY_HMAC_SHA256) {
        return (
            struct retirement){ "compute or verify MACs", "no former MAC must be verified any more",
                                "replace the MACs that are stored or issued, or let them expire" };
    }
    return (struct retirement){ "sign", "nothing depends on the former addresses",
                                "move all funds and rights away from the former addresses" };
}

static void edit_close(struct edit *e) {
    ctl_document_close(&e->doc);
}

static enum ctl_exit run(const struct ctl_options *o, enum ctl_exit (*change)(struct edit *e),
                         void (*tell)(const struct edit *e)) {
    AUTO(edit_close) struct edit e = { .o = o };
    CTL_TRY(ctl_document_edit(o, &e.doc));
    const struct app_key *found = app_file_find(&e.doc.file, span_str(o->operands[0]));
    if (found != NULL) {
        e.key = &e.doc.file.keys[found - e.doc.file.keys];
        e.old = *found;
    }
    CTL_TRY(change(&e));
    CTL_TRY(ctl_document_save(&e.doc));
    if (o->json) {
        return ctl_app_print_json(&e.doc);
    }
    tell(&e);
    return CTL_DONE;
}

static const char *version_advice(const struct app_key *key) {
    return named_key_is_imported(span_str(key->name))
               ? "an imported key gets no other"
               : "`novakmsctl app key rotate` adds a version";
}

/* Returns false after an error message, unless the file has the key, and the version of --version. */
static bool is_declared(const struct edit *e) {
    char range[CTL_RANGE_TEXT_BYTES];
    if (e->key == NULL) {
        ctl_complain("%s has no key %s; `novakmsctl app show` lists its keys.", e->doc.path,
                     e->o->operands[0]);
        return false;
    }
    if (e->o->keys.key_version > e->key->newest_version) {
        ctl_complain("%s has only %s; %s.", e->key->name,
                     ctl_range_text(1, e->key->newest_version, range), version_advice(e->key));
        return false;
    }
    return true;
}

/* ---- add ---- */

static enum ctl_exit add(struct edit *e) {
    const struct app_file *file = &e->doc.file;
    struct app_key key = { .type = (enum named_key_type)e->o->keys.key_type,
                           .is_public = e->o->keys.is_public,
                           .is_per_user = e->o->app.is_per_user,
                           .has_generations = file->is_bound,
                           .current_version = 1 };
    if (key.is_public && created_id_is_parent(span_str(e->o->operands[0]), key.type)) {
        ctl_complain("%s is for the AWS port's CreateKey, and cannot be --public: nodes would "
                     "publish an address for a mistyped id.",
                     e->o->operands[0]);
        return CTL_USAGE;
    }
    if (file->is_bound && named_key_is_imported(span_str(e->o->operands[0]))) {
        ctl_complain("in a file with a cluster, a name that starts with .import/ is for "
                     "`novakmsctl app key import`.");
        return CTL_USAGE;
    }
    if (e->key == NULL) {
        text_copy(e->o->operands[0], key.name, sizeof(key.name));
        ASSERT(app_key_add_version(&key, file->signer_generation).err == E_OK);
        if (app_key_problem(&key) != NULL) {
            ctl_complain("%s.", app_key_problem(&key));
            return CTL_USAGE;
        }
        ctl_document_date(file, &key);
        return ctl_document_add(&e->doc, &key);
    }
    if (e->key->type != key.type || e->key->is_public != key.is_public ||
        e->key->is_per_user != key.is_per_user) {
        ctl_complain(
            "%s already has a key %s (%s%s%s), and a key never changes; choose another name.",
            e->doc.path, e->key->name, named_key_type_name(e->key->type),
            e->key->is_per_user ? ", per user" : "", e->key->is_public ? ", public" : "");
        return CTL_OTHER;
    }
    return CTL_DONE;
}

static void tell_added(const struct edit *e) {
    if (!e->doc.is_changed) {
        printf("The file already has the key %s.\n", e->o->operands[0]);
        return;
    }
    printf("Added the key %s (%s%s%s).\n", e->o->operands[0],
           named_key_type_name((enum named_key_type)e->o->keys.key_type),
           e->o->app.is_per_user ? ", one for each user" : "",
           e->o->keys.is_public ? ", public" : "");
    if (named_key_is_imported(span_str(e->o->operands[0]))) {
        printf(
            "It is a stand-in for development. Import the real key after `novakmsctl app pin`.\n");
    }
    if (named_key_is_exportable(span_str(e->o->operands[0]))) {
        printf("It is exportable: whoever once controls the application can copy it, for all\n"
               "present and future users and versions of this generation.\n");
    }
    printf("Next: commit the file. The agent creates the key when it starts with this file.\n");
}

enum ctl_exit ctl_app_key_add(const struct ctl_options *o) {
    return run(o, add, tell_added);
}

/* ---- rotate ---- */

static enum ctl_exit rotate(struct edit *e) {
    if (!is_declared(e)) {
        return CTL_NOT_FOUND;
    }
    if (named_key_is_imported(span_str(e->key->name))) {
        ctl_complain(
            "an imported key has only one version. Add a new key, move the funds and rights "
            "to it, and then retire version 1 of %s.",
            e->key->name);
        return CTL_OTHER;
    }
    if (app_key_add_version(e->key, e->doc.file.signer_generation).err != E_OK) {
        ctl_complain("a key has at most %u versions; add a key with another name.",
                     NAMED_KEY_VERSION_MAX);
        return CTL_OTHER;
    }
    app_notes_renew(&e->doc.file, e->key);
    if (e->key->current_version == 0) {
        e->key->current_version = e->key->newest_version;
    }
    return CTL_DONE;
}

static void tell_rotated(const struct edit *e) {
    const struct app_key *key = e->key;
    printf("Added version %" PRIu32 " of %s. ", key->newest_version, key->name);
    if (e->old.current_version == 0) {
        printf("It is current, because all other versions are retired.\n" DEPLOY);
        return;
    }
    printf("Nothing changes for users: version %" PRIu32 " is still current.\n",
           key->current_version);
    if (key->has_generations && key->run_count == e->old.run_count) {
        printf("It has the pinned generation, %" PRIu32
               ". After a leak of the master secret, undo this\n"
               "and follow `novakmsctl app check`, which moves the pin first.\n",
               app_key_generation(key, key->newest_version));
    }
    if (key->type == NAMED_KEY_HMAC_SHA256) {
        printf(
            "Once the new version is current, the same message gets another MAC. Code that stores\n"
            "bare MACs, or looks data up by its MAC, must name version %" PRIu32 " first.\n",
            key->current_version);
    }
    if (key->is_public) {
        printf("Whoever fetches the public key from a node without naming a version gets the "
               "new one\n"
               "once it is deployed. Have them name version %" PRIu32 " first.\n",
               key->current_version);
    }
    printf("Next: commit the file, and deploy it. Once every running image has it:\n  ");
    ctl_app_put_command(stdout, &e->doc, "key activate %s", key->name);
    printf("\n");
}

enum ctl_exit ctl_app_key_rotate(const struct ctl_options *o) {
    return run(o, rotate, tell_rotated);
}

/* ---- activate ---- */

static enum ctl_exit activate(struct edit *e) {
    if (!is_declared(e)) {
        return CTL_NOT_FOUND;
    }
    const uint32_t given = e->o->keys.key_version;
    const uint32_t version = given != 0 ? given : e->key->newest_version;
    if (version <= e->key->retired_version) {
        ctl_complain("version %" PRIu32 " of %s is retired; %s.", version, e->key->name,
                     version_advice(e->key));
        return CTL_OTHER;
    }
    if (app_key_generation(e->key, version) < e->doc.file.signer_generation) {
        ctl_warn("warning: version %" PRIu32 " of %s comes from a retired generation of the master "
                 "secret; see `novakmsctl app check`.",
                 version, e->key->name);
    }
    e->key->current_version = version;
    return CTL_DONE;
}

static void tell_activated(const struct edit *e) {
    const struct app_key *key = e->key;
    const uint32_t former = e->old.current_version;
    printf("Version %" PRIu32 " of %s is %s current.\n", key->current_version, key->name,
           e->doc.is_changed ? "now" : "already");
    if (!e->doc.is_changed) {
        return;
    }
    if (ctl_app_id_steps(key) != NULL) {
        printf("Only new ids of CreateKey use it. Existing ids do not move:\n%s.\n",
               ctl_app_id_steps(key));
    } else if (key->type == NAMED_KEY_XAES_256_GCM) {
        printf("New ciphertexts use it, and existing ones still decrypt.\n");
    } else if (key->type == NAMED_KEY_HMAC_SHA256) {
        printf("The same message gets another MAC. Existing MACs still verify; a bare one needs "
               "version=%" PRIu32 ".\n",
               former);
    } else {
        printf("%s public key and address change. Calls with version=%" PRIu32
               " reach the former ones.\n",
               key->is_per_user ? "Every user's" : "The key's", former);
    }
    printf("Next: commit the file. Deploy it only once every running image has version %" PRIu32
           ".\n",
           key->current_version);
    if (former < key->current_version) {
        printf("Later, when %s:\n  ", retirement_of(key).condition);
        ctl_app_put_command(stdout, &e->doc, "key retire %s --version %" PRIu32, key->name,
                            key->current_version - 1);
        printf("\n");
    }
}

enum ctl_exit ctl_app_key_activate(const struct ctl_options *o) {
    return run(o, activate, tell_activated);
}

/* ---- retire ---- */

static enum ctl_exit retire(struct edit *e) {
    if (!is_declared(e)) {
        return CTL_NOT_FOUND;
    }
    const uint32_t version = e->o->keys.key_version;
    if (version <= e->key->retired_version) {
        return CTL_DONE;
    }
    if (named_key_is_imported(span_str(e->key->name))) {
        e->key->current_version = 0; /* The encrypted key stays, because it may be the only copy. */
    } else if (version >= e->key->current_version) {
        ctl_complain("that would retire version %" PRIu32 " of %s, which is current. First make a "
                     "later version current, with `novakmsctl app key rotate` and `activate`.",
                     e->key->current_version, e->key->name);
        return CTL_OTHER;
    }
    e->key->retired_version = version;
    return CTL_DONE;
}

static void tell_retired(const struct edit *e) {
    const struct app_key *key = e->key;
    char range[CTL_RANGE_TEXT_BYTES];
    if (!e->doc.is_changed) {
        printf("Version %" PRIu32 " of %s is already retired.\n", e->o->keys.key_version,
               key->name);
        return;
    }
    (void)ctl_range_text(e->old.retired_version + 1, key->retired_version, range);
    printf("Retired %s of %s. An image with this file cannot %s with %s.\n", range, key->name,
           retirement_of(key).ends, range);
    if (ctl_app_id_steps(key) != NULL) {
        printf("Existing ids do not move, so those of %s stop working:\n%s.\n", range,
               ctl_app_id_steps(key));
    }
    printf("First %s. Then commit the file, and deploy it.\n"
           "Images with an older file are not affected.\n",
           retirement_of(key).preparation);
    if (key->is_public) {
        printf("Nodes publish the retired public keys until the owner runs `novakmsctl key "
               "disable`.\n");
    }
}

enum ctl_exit ctl_app_key_retire(const struct ctl_options *o) {
    return run(o, retire, tell_retired);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which key a name means (open.h). Every type, version and generation yields a valid key, so a guess would
 * show an address that the application never had. */
#include <inttypes.h>

#include "aws_kms/key.h"
#include "base/text.h"
#include "formats/created_id.h"
#include "formats/key_record.h"
#include "formats/user_id.h"
#include "formats/wrapped_key.h"
#include "novakmsctl/commands/exit/open.h"

#define NEEDS_FILE "it needs the application file that holds the import"

struct exit_sources exit_look_up(const struct exit_opened *x, struct span name, uint32_t version) {
    const struct span parent = child_name_parent(name);
    const struct app_key *key = x->app.key_count > 0 ? app_file_find(&x->app, parent) : NULL;
    const struct kit_record *stored = kit_find(&x->kit, KIT_KEY, parent);
    struct key_record record = { 0 };
    struct exit_sources s = { 0 };
    const bool is_in_file =
        key != NULL && named_key_is_imported(name); /* A record cannot mean another key. */
    if (stored != NULL && !is_in_file && key_record_read(stored->value, &record).err == E_OK) {
        s.backup = (struct exit_source){ record.type, record.newest_version,
                                         version <= record.newest_version,
                                         key_record_generation(&record, version) };
        s.default_version = record.newest_version == 1 ? 1 : 0;
    }
    if (key != NULL) {
        s.file =
            (struct exit_source){ key->type, key->newest_version, version <= key->newest_version,
                                  app_key_generation(key, version) };
        s.default_version = is_in_file ? 1 : key->current_version;
        s.is_per_user = key->is_per_user;
    }
    s.newest_version = s.file.newest_version > s.backup.newest_version ? s.file.newest_version
                                                                       : s.backup.newest_version;
    s.differ = s.file.has_version && s.backup.has_version &&
               (s.file.type != s.backup.type || s.file.generation != s.backup.generation);
    return s;
}

enum ctl_exit exit_set_version(struct named_key_id *id, uint32_t version) {
    if (version > NAMED_KEY_VERSION_MAX) {
        return EXIT_FAIL(USAGE, "a key's version is at most %u.", NAMED_KEY_VERSION_MAX);
    }
    if (version != 0 && id->version != 0 && version != id->version) {
        return EXIT_FAIL(USAGE, "the input is of version %" PRIu32 ", not of version %" PRIu32 ".",
                         version, id->version);
    }
    id->version = version != 0 ? version : id->version;
    return CTL_DONE;
}

/* Returns true if the source has the version, and no option contradicts it. */
static bool fits(const struct ctl_options *o, const struct exit_source *source) {
    return source->has_version &&
           (o->keys.key_type == 0 || (int)o->keys.key_type == (int)source->type) &&
           (!o->generation.is_given || o->generation.number == source->generation);
}

static enum ctl_exit resolve_by_hand(struct exit_opened *x, struct named_key_id *id) {
    const struct ctl_options *o = x->o;
    if (o->keys.key_type == 0 || !o->generation.is_given || id->version == 0) {
        return EXIT_FAIL(
            NOT_FOUND,
            "neither an application file nor a backup has this key or version of %.*s. If your own "
            "records have it, give --type, --version and --generation.",
            (int)id->name.len, (const char *)id->name.ptr);
    }
    if (named_key_is_exportable(id->name) &&
        !named_key_can_sign((enum named_key_type)o->keys.key_type)) {
        return EXIT_FAIL(USAGE, "an exportable key is of type secp256k1, ed25519 or p256.");
    }
    if (!x->has_warned) {
        ctl_warn("warning: nothing confirms that the application had this key. Compare the result "
                 "with your records.");
    }
    x->has_warned = true;
    id->type = (enum named_key_type)o->keys.key_type;
    id->generation = o->generation.number;
    return CTL_DONE;
}

enum ctl_exit exit_resolve(struct exit_opened *x, struct named_key_id *id) {
    if (named_key_is_imported(id->name) && exit_look_up(x, id->name, 0).file.newest_version == 0) {
        return EXIT_FAIL(NOT_FOUND,
                         "the kit alone has no imported key: " NEEDS_FILE ", as --app FILE.");
    }
    if (id->version == 0) {
        id->version = exit_look_up(x, id->name, 0).default_version;
    }
    const struct exit_sources s = exit_look_up(x, id->name, id->version);
    if (s.is_per_user && !child_name_has_context(id->name)) {
        return EXIT_FAIL(USAGE, "the key is per-user, so it needs --user ID or --users FILE.");
    }
    if (id->version == 0 && s.newest_version > 0) {
        return EXIT_FAIL(USAGE,
                         "no application file names the key's current version. Give --version, "
                         "from 1 to %" PRIu32 ".",
                         s.newest_version);
    }
    if (s.differ && fits(x->o, &s.file) && fits(x->o, &s.backup)) {
        return EXIT_FAIL(
            USAGE,
            "version %" PRIu32 " is of type %s and generation %" PRIu32
            " in the application file, but of type %s and generation %" PRIu32
            " in the backup. Both keys may have been used; choose with --type and --generation.",
            id->version, named_key_type_name(s.file.type), s.file.generation,
            named_key_type_name(s.backup.type), s.backup.generation);
    }
    const struct exit_source *source = fits(x->o, &s.file) ? &s.file : &s.backup;
    if (!fits(x->o, source)) {
        return resolve_by_hand(x, id);
    }
    id->type = source->type;
    id->generation = source->generation;
    return CTL_DONE;
}

/* The id's check covers the generation, so a mistyped id and another key both fail. */
static enum ctl_exit select_created(struct exit_opened *x, const struct created_id *uuid,
                                    struct exit_selection *out) {
    struct writer name = { (uint8_t *)out->name, 0, CHILD_NAME_BYTES_MAX };
    struct created_id_scope scope = {
        .chain_id = x->app.is_bound ? x->app.chain_id : x->kit.chain_id,
        .kms_registry = x->app.is_bound ? x->app.kms_registry : x->kit.kms_registry,
        .app_id = x->kit.app_id,
    };
    bool is_valid =
        named_key_is_type(created_id_type(uuid)) && created_id_write_name(uuid, &name).err == E_OK;
    out->id.name = writer_span(&name);
    if (is_valid && created_id_version(uuid) != 0) {
        CTL_TRY(exit_set_version(&out->id, created_id_version(uuid)));
        CTL_TRY(exit_resolve(x, &out->id));
        scope.generation = out->id.generation;
        is_valid = out->id.type == created_id_type(uuid);
    }
    if (!is_valid || !created_id_is_valid(uuid, &scope)) {
        return EXIT_FAIL(NOT_FOUND, "CreateKey has not made this id for this application. For a "
                                    "key with such a name, use alias/NAME.");
    }
    return CTL_DONE;
}

static enum ctl_exit select_aws(struct exit_opened *x, struct span text,
                                struct exit_selection *out) {
    struct aws_key_id id = { .account = x->kit.app_id };
    struct created_id uuid = { 0 };
    if (aws_key_id_read(text, (uint8_t *)out->name, &id).err != E_OK) {
        return EXIT_FAIL(USAGE, "this is not a KeyId of app %" PRIu64 ".", x->kit.app_id);
    }
    if (!id.is_alias && created_id_parse(id.spelling, &uuid).err == E_OK) {
        return select_created(x, &uuid, out);
    }
    out->id.name = id.name;
    return exit_set_version(&out->id, id.version);
}

static RC write_name(struct span name, struct span user, struct writer *out) {
    ENSURE(user.len > 0 ? named_key_is_name(name) : child_name_is_key(name), INVALID);
    TRY(write_span(out, name));
    if (user.len == 0) {
        return OK;
    }
    TRY(write_u8(out, '#'));
    return user_id_write_context(user, out);
}

/* Returns true for aws/TYPE#%id-UUID, whose version is the id's and not the current one. */
static bool is_created(struct span name, struct created_id *uuid) {
    const struct span parent = child_name_parent(name);
    const struct span prefix = SPAN_LIT(CREATED_ID_CONTEXT_PREFIX);
    const struct span context = { name.ptr + parent.len, name.len - parent.len };
    return span_has_prefix(context, prefix) &&
           created_id_parse((struct span){ context.ptr + prefix.len, context.len - prefix.len },
                            uuid)
                   .err == E_OK &&
           created_id_is_parent(parent, created_id_type(uuid));
}

enum ctl_exit exit_select(struct exit_opened *x, struct span name, struct span user,
                          struct exit_selection *out) {
    struct writer w = { (uint8_t *)out->name, 0, CHILD_NAME_BYTES_MAX };
    struct created_id uuid = { 0 };
    *out = (struct exit_selection){ .id.app_id = x->kit.app_id };
    CTL_TRY(exit_set_version(&out->id, x->o->keys.key_version));
    if (user.len > 0 && named_key_is_imported(name)) {
        return EXIT_FAIL(USAGE, "an imported key has no users.");
    }
    if (x->o->exit.is_aws) {
        CTL_TRY(select_aws(x, name, out));
    } else if (write_name(name, user, &w).err == E_OK) {
        out->id.name = writer_span(&w);
    } else {
        return EXIT_FAIL(USAGE, "a key's name must have " NAMED_KEY_NAME_RULE
                                ". Use --generation instead of a selector, and --aws for a KeyId.");
    }
    if (is_created(out->id.name, &uuid)) {
        return select_created(x, &uuid, out);
    }
    const struct exit_sources s = exit_look_up(x, out->id.name, 0);
    if (s.is_per_user && created_id_is_parent(child_name_parent(out->id.name), s.file.type)) {
        return EXIT_FAIL(USAGE, "this key has no users. Pass --aws and the ids that CreateKey has "
                                "returned, without the key's name.");
    }
    return CTL_DONE;
}

enum ctl_exit exit_select_named(struct exit_opened *x, struct exit_selection *out) {
    const char *user = x->o->keys.user == NULL ? "" : x->o->keys.user;
    if (x->name == NULL) {
        return EXIT_FAIL(USAGE, "the key's NAME is missing.");
    }
    if (text_setting(user).len != strlen(user)) {
        ctl_warn("warning: the white space or quotes around --user are part of the id.");
    }
    return exit_select(x, span_str(x->name), span_str(user), out);
}

enum ctl_exit exit_kdf(const struct exit_opened *x, uint32_t generation, struct kdf_app *out) {
    if (generation > GENERATION_MAX || x->kit.roots[generation] == NULL) {
        return EXIT_FAIL(NOT_FOUND,
                         "generation %" PRIu32
                         " is missing from the kit. Ask the custodians for a kit with its shares.",
                         generation);
    }
    kdf_app_init_roots(out, x->kit.roots[generation]);
    return CTL_DONE;
}

const char *exit_unwrap(const struct exit_opened *x, const struct named_key_id *id,
                        struct exit_key *out) {
    const struct app_key *key = x->app.key_count > 0 ? app_file_find(&x->app, id->name) : NULL;
    if (key == NULL || key->wrapped.len == 0) {
        return NEEDS_FILE;
    }
    AUTO(kdf_app_close) struct kdf_app app = { 0 };
    kdf_app_init_roots(&app, x->kit.roots[id->generation]);
    const struct span wrapped = { key->wrapped.bytes, key->wrapped.len };
    if (wrapped_key_open(&app, id, wrapped, &out->named).err != E_OK ||
        !span_equal(named_key_public(&out->named), app_key_public(key))) {
        return "its line in the application file is damaged, or is of another key";
    }
    memcpy(out->bytes, out->named.secret.bytes, sizeof(out->bytes));
    return NULL;
}

enum ctl_exit exit_derive(const struct exit_opened *x, const struct named_key_id *id,
                          struct exit_key *out) {
    AUTO(kdf_app_close) struct kdf_app app = { 0 };
    CTL_TRY(exit_kdf(x, id->generation, &app));
    if (named_key_is_imported(id->name)) {
        const char *fault = exit_unwrap(x, id, out);
        return fault == NULL ? CTL_DONE
                             : EXIT_FAIL(OTHER, "the imported key cannot be opened: %s.", fault);
    }
    return exit_must(named_key_derive_bytes(&app, id, &out->named, out->bytes));
}

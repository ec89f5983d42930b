/* SPDX-License-Identifier: Apache-2.0 */
/* Selects the key of a command by its name, --user and --app, and warns if the application may use another. */
#include "base/text.h"
#include "crypto/child_name.h"
#include "formats/created_id.h"
#include "formats/user_id.h"
#include "novakmsctl/commands/keys/named_key.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/authorize.h"

/* Holds a child's name with any selector. */
#define NAME_BYTES 512
#define HASH_DIGIT_COUNT 64u

/* A selector does not count towards the length at which an id is hashed. */
static RC write_user_key(const char *name, const char *user, struct writer *out) {
    const struct span parent = { (const uint8_t *)name, strcspn(name, "@") };
    uint8_t bytes[CHILD_NAME_BYTES_MAX];
    struct writer child = { bytes, 0, sizeof(bytes) };
    ENSURE(named_key_is_name(parent) && strchr(name, '#') == NULL, INVALID);
    TRY(write_span(&child, parent));
    TRY(write_u8(&child, '#'));
    TRY(user_id_write_context(span_str(user), &child));
    TRY(write_span(out, span_str(name)));
    TRY(write_span(out, (struct span){ child.ptr + parent.len, child.len - parent.len }));
    return write_u8(out, 0);
}

static void warn_of_user(const char *user) {
    const struct span id = span_str(user);
    if (text_setting(user).len != id.len || !span_is_utf8(id)) {
        ctl_warn("warning: --user has white space or quotes around it, or is not UTF-8. Every byte "
                 "is part of the id, so this may be another user's key.");
    }
}

static void warn_of_context(const char *name) {
    const char *context = strchr(name, '#');
    if (context == NULL || user_id_is_encoded(span_str(context + 1))) {
        return;
    }
    const size_t start = strlen("#%%");
    const bool is_hash = strncmp(context, "#%%", start) == 0 &&
                         strlen(context) == start + HASH_DIGIT_COUNT &&
                         strspn(context + start, "0123456789abcdef") == HASH_DIGIT_COUNT;
    const bool is_created =
        span_has_prefix(span_str(context), SPAN_LIT(CREATED_ID_CONTEXT_PREFIX)) &&
        span_has_prefix(span_str(name), SPAN_LIT("aws/"));
    if (!is_hash && !is_created) {
        ctl_warn("warning: no user id yields the text after the #, so wallet() never reaches this "
                 "key. Pass the id itself, unescaped, as --user ID.");
    }
}

static void warn_of_file(const struct ctl_options *o, const char *name) {
    const unsigned id = o->command->id;
    /* These act on the cluster's record, with or without a file. */
    const bool is_unaffected = id == CTL_KEY_DISABLE || id == CTL_KEY_ENABLE || id == CTL_KEY_SHOW;
    const char *path = o->app.path != NULL || is_unaffected ? NULL : ctl_nearby_declaring(name);
    if (path == NULL) {
        return;
    }
    const char *advice =
        "The application may use another version or address; to use the same, add --app ";
    if (id == CTL_KEY_ROTATE) {
        advice =
            "The application keeps its version until you use novakmsctl app key rotate with --app ";
    } else if (id == CTL_KEY_CREATE) {
        advice = "The agent creates the key itself when it starts with --app ";
    }
    ctl_warn("warning: this command ignores the application file that declares the key. %s%s",
             advice, path);
}

static bool declares(const char *path, const char *name) {
    AUTO(app_file_close) struct app_file file = { 0 };
    struct status why = { 0 };
    return app_file_read(path, &file, &why).err == E_OK &&
           app_file_find(&file, span_str(name)) != NULL;
}

/* is_owned: as ctl_app_complete has set it. */
static enum ctl_exit run_selected(const struct ctl_options *o, bool is_owned) {
    const unsigned id = o->command->id;
    const bool is_outsider = is_owned || o->app_id != 0 || ctl_has_signing_option(o);
    if (id == CTL_VERIFY_STATEMENT) {
        return ctl_verify_statement(o);
    }
    if (id == CTL_PUBLIC_KEY) {
        /* A published key is read anonymously, because a node refuses the connection of an unregistered wallet. */
        const bool has_only_file = o->app.path != NULL && o->where.identity == NULL &&
                                   o->where.dev_dir == NULL && !o->keys.is_schnorr &&
                                   !o->keys.is_taproot;
        return ctl_run_as_app(o, ctl_public_key,
                              is_outsider || has_only_file ? CTL_IDENTITY_SIGNS
                                                           : CTL_IDENTITY_CALLS);
    }
    if (id != CTL_KEY_ENABLE && !is_outsider) {
        return ctl_run_as_app(o, o->command->call, CTL_IDENTITY_CALLS);
    }
    return ctl_run_as_owner(o, ctl_owner_key, false);
}

/* Only a given file refuses a creation. A nearby one causes a warning. */
static enum ctl_exit check_creation(const struct ctl_options *o, bool is_owned) {
    const bool is_by_owner = o->app_id != 0 || ctl_has_signing_option(o);
    if (o->command->id == CTL_KEY_CREATE && o->app.path != NULL &&
        (is_owned ? declares(o->app.path, o->operands[0]) : is_by_owner)) {
        ctl_complain("the agent creates the keys of an application file%s.",
                     is_owned ? ", and `novakmsctl public-key` shows them before that"
                              : "; leave out --app to create another");
        return CTL_USAGE;
    }
    return CTL_DONE;
}

enum ctl_exit ctl_run_with_key(const struct ctl_options *o) {
    struct ctl_options selected = *o;
    const char **name =
        o->command->id == CTL_VERIFY_STATEMENT ? &selected.keys.name : &selected.operands[0];
    uint8_t bytes[NAME_BYTES] = { 0 };
    if (o->keys.user != NULL) {
        if (write_user_key(*name, o->keys.user, &(struct writer){ bytes, 0, sizeof(bytes) }).err !=
            E_OK) {
            ctl_complain("with --user, the key's name has no #, and must have " NAMED_KEY_NAME_RULE
                         ".");
            return CTL_USAGE;
        }
        *name = (const char *)bytes;
        warn_of_user(o->keys.user);
    }
    bool is_owned = false;
    if (ctl_command_use(o->command, "permission") != NULL) { /* An owner can run it. */
        CTL_TRY(ctl_app_complete(&selected, &is_owned));
    }
    CTL_TRY(check_creation(o, is_owned));
    if (*name != NULL) {
        warn_of_context(*name);
        warn_of_file(o->command->id == CTL_KEY_CREATE ? o : &selected, *name);
    }
    return run_selected(&selected, is_owned);
}

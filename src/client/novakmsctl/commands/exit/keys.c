/* SPDX-License-Identifier: Apache-2.0 */
/* The items of `exit open` that show or export keys: address, key, wallet and the listing (open.h). */
#include <inttypes.h>

#include "base/hex.h"
#include "base/text.h"
#include "libnovakms/api/address.h"
#include "novakmsctl/commands/exit/open.h"
#include "novakmsctl/common/input.h"

#define USERS_BYTES_MAX ((size_t)256 * 1024 * 1024)
#define USER_COUNT_MAX 1000000u
#define WALLET_SUFFIX "/private_key"
#define APP_WALLET RECORD_WALLET_PREFIX "main" WALLET_SUFFIX
/* Also covers the wallets that a restore has kept under a conflict name. */
#define WALLETS_PREFIX "wallet/eth/"

/* ---- One key ---- */

/* Each is empty if the key has none. */
struct public_texts {
    char address[SCHNORR_ADDRESS_BYTES];
    char key[HEX_TEXT_BYTES(NAMED_KEY_PUBLIC_BYTES_MAX)];
};

static enum ctl_exit describe(const struct ctl_options *o, const struct named_key *key,
                              struct public_texts *out) {
    const struct span point = named_key_public(key);
    struct public_key_texts texts = { 0 };
    hex_encode(point, out->key);
    if (!o->keys.is_taproot) {
        CTL_TRY(exit_must(point.len == 0 ? OK : client_key_format(key->type, point, &texts)));
        text_copy(texts.address, out->address, sizeof(out->address));
        return CTL_DONE;
    }
    if (key->type != NAMED_KEY_SECP256K1) {
        return EXIT_FAIL(USAGE, "--taproot needs a key of type secp256k1.");
    }
    const struct schnorr_tweak tweak = { true,
                                         { o->keys.script_root.bytes, o->keys.script_root.len } };
    struct schnorr_public output = { 0 };
    CTL_TRY(exit_must(schnorr_public_of_point(point, &tweak, &output)));
    return exit_must(schnorr_address(o->keys.network.id, output.x, out->address));
}

static const char *or_null(const char *text) {
    return text[0] == '\0' ? NULL : text;
}

static const char *shown(const struct public_texts *texts) {
    return texts->address[0] != '\0' ? texts->address : texts->key;
}

static json_t *key_json(const struct named_key_id *id, const struct public_texts *texts) {
    return json_pack("{s:s%,s:s,s:i,s:i,s:s*,s:s*}", "name", (const char *)id->name.ptr,
                     id->name.len, "type", named_key_type_name(id->type), "version",
                     (int)id->version, "generation", (int)id->generation, "address",
                     or_null(texts->address), "public_key", or_null(texts->key));
}

/* Adds a member, and takes ownership of both. Returns the object, or NULL without memory. */
static json_t *with(json_t *object, const char *name, json_t *value) {
    if (json_object_set_new(object, name, value) != 0) {
        json_decref(object);
        return NULL;
    }
    return object;
}

static void print_key(FILE *file, const struct named_key_id *id, const char *detail) {
    (void)fprintf(file, "key %.*s %s version %" PRIu32 " generation %" PRIu32 "%s%s",
                  (int)id->name.len, (const char *)id->name.ptr, named_key_type_name(id->type),
                  id->version, id->generation, detail[0] == '\0' ? "" : " ", detail);
}

static enum ctl_exit compute(struct exit_opened *x, struct named_key_id *id, bool is_private,
                             struct exit_key *key, struct public_texts *texts) {
    CTL_TRY(exit_resolve(x, id));
    CTL_TRY(exit_derive(x, id, key));
    CTL_TRY(describe(x->o, &key->named, texts));
    if (is_private) {
        return exit_key_format(x->o, &x->password, key);
    }
    return texts->key[0] != '\0' ? CTL_DONE
                                 : EXIT_FAIL(USAGE, "a key of type %s has no address.",
                                             named_key_type_name(id->type));
}

/* Says on standard error which key is exported, so that the owner can compare it. */
static void tell_key(const struct exit_opened *x, const struct named_key_id *id,
                     const struct public_texts *texts) {
    const uint32_t newest = exit_look_up(x, id->name, 0).newest_version;
    if (x->o->json) {
        return;
    }
    print_key(stderr, id, shown(texts));
    (void)fputc('\n', stderr);
    if (newest > 1 && !x->o->exit.is_aws) {
        (void)fprintf(stderr,
                      "The key has versions 1 to %" PRIu32 "; repeat this with each --version.\n",
                      newest);
    }
}

static enum ctl_exit put_one(struct exit_opened *x, bool is_private) {
    AUTO(exit_key_close) struct exit_key key = { 0 };
    struct exit_selection selected = { 0 };
    struct public_texts texts = { 0 };
    CTL_TRY(exit_select_named(x, &selected));
    CTL_TRY(compute(x, &selected.id, is_private, &key, &texts));
    if (is_private) {
        tell_key(x, &selected.id, &texts);
    }
    CTL_TRY(exit_report(x, key_json(&selected.id, &texts)));
    return exit_put_line(x, is_private ? key.text : shown(&texts));
}

/* ---- A list of users ---- */

/* Returns true for a number as a spreadsheet rewrites it: 42.0 or 1.2E+11. */
static bool is_float(struct span line) {
    json_auto_t *number = json_loadb((const char *)line.ptr, line.len, JSON_DECODE_ANY, NULL);
    return json_is_real(number) && (text_find(line, ".").len > 0 || text_find(line, "+").len > 0);
}

/* Returns why an unquoted line is probably not just an id, or NULL. */
static const char *find_doubt(struct span line) {
    static const char *const invisible[] = { "\u00a0",       "\u00ad", "\u200b",
                                             "\u200c",       "\u200d", "\xe2\x80\x8e",
                                             "\xe2\x80\x8f", "\u2060", "\ufeff" };
    for (size_t i = 0; i < sizeof(invisible) / sizeof(invisible[0]); i++) {
        if (text_find(line, invisible[i]).len > 0) {
            return "an invisible character";
        }
    }
    for (size_t i = 0; i < line.len; i++) {
        if (line.ptr[i] < ' ' || line.ptr[i] == 0x7f) {
            return "a tab, a lone CR or another control character";
        }
        if (strchr(",;|", line.ptr[i]) != NULL) {
            return "a separator of columns (, ; or |)";
        }
    }
    if (text_trim(line).len != line.len) {
        return "white space at an end";
    }
    if (strchr("'[{(", line.ptr[0]) != NULL) {
        return "a leading quote or bracket";
    }
    return is_float(line) ? "a number with a fraction or an exponent" : NULL;
}

/* Sets *out to a line's id, as a JSON string that the caller owns. Each byte selects the key. */
static enum ctl_exit read_id(struct span line, json_t **out) {
    const char *text = (const char *)line.ptr;
    const bool is_quoted = text[0] == '"';
    const char *doubt = is_quoted ? NULL : find_doubt(line);
    if (doubt != NULL) {
        return EXIT_FAIL(USAGE,
                         "the line has %s. Remove that, so that each line is one id. Only if the "
                         "application's ids contain it, write them as JSON strings: jq -R . FILE",
                         doubt);
    }
    *out = is_quoted ? json_loadb(text, line.len, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL)
                     : json_stringn(text, line.len);
    if (json_string_length(*out) == 0) {
        return EXIT_FAIL(USAGE, "the line is not %s.",
                         is_quoted ? "one nonempty JSON string" : "UTF-8");
    }
    return CTL_DONE;
}

static enum ctl_exit put_user(struct exit_opened *x, struct span line, bool is_private) {
    AUTO(exit_key_close) struct exit_key key = { 0 };
    struct exit_selection selected = { 0 };
    struct public_texts texts = { 0 };
    json_auto_t *user = NULL;
    CTL_TRY(read_id(line, &user));
    const struct span id = { (const uint8_t *)json_string_value(user), json_string_length(user) };
    CTL_TRY(x->name == NULL ? exit_select(x, id, SPAN_EMPTY, &selected)
                            : exit_select(x, span_str(x->name), id, &selected));
    CTL_TRY(compute(x, &selected.id, is_private, &key, &texts));
    if (x->output.len == 0) {
        tell_key(x, &selected.id, &texts);
    }
    json_t *row = with(key_json(&selected.id, &texts), "id", json_incref(user));
    return exit_put_json(x, is_private ? with(row, "private_key", json_string(key.text)) : row);
}

/* Unlike text_next_line, this keeps white space, unless the line has nothing else. */
static struct span take_line(struct span *text) {
    const uint8_t *end = memchr(text->ptr, '\n', text->len);
    struct span line = { text->ptr, end == NULL ? text->len : (size_t)(end - text->ptr) };
    *text = end == NULL ? SPAN_EMPTY : (struct span){ end + 1, text->len - line.len - 1 };
    line.len -= line.len > 0 && line.ptr[line.len - 1] == '\r' ? 1 : 0;
    return text_trim(line).len == 0 ? SPAN_EMPTY : line;
}

static enum ctl_exit put_users(struct exit_opened *x, bool is_private) {
    AUTO(ctl_input_close) struct ctl_input input = { 0 };
    struct span text = SPAN_EMPTY;
    const char *why = "";
    size_t count = 0;
    if ((x->name == NULL) != x->o->exit.is_aws) {
        return EXIT_FAIL(USAGE,
                         "--users needs either the key's NAME, or --aws for a list of key ids.");
    }
    if (!ctl_input_init(&input, x->o->exit.users, "a list of users", USERS_BYTES_MAX)) {
        return CTL_OTHER;
    }
    if (text_read_document((struct span){ input.bytes, input.len }, &text, &why).err != E_OK) {
        return EXIT_FAIL(USAGE, "%s %s.", input.name, why);
    }
    for (size_t number = 1; text.len > 0 && count <= USER_COUNT_MAX; number++) {
        const struct span line = take_line(&text);
        const enum ctl_exit code = line.len == 0 ? CTL_DONE : put_user(x, line, is_private);
        if (code != CTL_DONE) {
            ctl_warn("stopped at line %zu of %s; nothing was written.", number, input.name);
            return code;
        }
        count += line.len > 0 ? 1 : 0;
    }
    if (count == 0 || count > USER_COUNT_MAX) {
        return EXIT_FAIL(USAGE, "%s must have 1 to %u ids.", input.name, USER_COUNT_MAX);
    }
    if (!x->o->json) {
        (void)fprintf(stderr, "Ids: %zu. Compare the first key, shown above, with your records.\n",
                      count);
    }
    return exit_report(x, json_pack("{s:o}", "count", ctl_json_u64(count)));
}

enum ctl_exit exit_item_address(struct exit_opened *x) {
    return x->o->exit.users != NULL ? put_users(x, false) : put_one(x, false);
}

enum ctl_exit exit_item_key(struct exit_opened *x) {
    return x->o->exit.users != NULL ? put_users(x, true) : put_one(x, true);
}

/* ---- Stored wallets ---- */

/* As on a node, the private key decides the address, and the stored address is ignored. The agent also
 * signs with a key in hex. */
static bool read_wallet(struct span value, struct exit_key *key) {
    const struct rc rc = value.len == sizeof(key->bytes)
                             ? span_copy(value, key->bytes, sizeof(key->bytes))
                             : hex_decode(text_trim(value), key->bytes, sizeof(key->bytes));
    return rc.err == E_OK &&
           named_key_from_bytes(NAMED_KEY_SECP256K1, key->bytes, &key->named).err == E_OK;
}

enum ctl_exit exit_item_wallet(struct exit_opened *x) {
    AUTO(exit_key_close) struct exit_key key = { 0 };
    struct public_texts texts = { 0 };
    struct span value = SPAN_EMPTY;
    const struct span name = span_str(x->name == NULL ? APP_WALLET : x->name);
    if (x->kit.backup_unix_ms != 0 && kit_find(&x->kit, KIT_VALUE, name) == NULL) {
        return EXIT_FAIL(
            NOT_FOUND,
            "the kit's backup has no such app wallet. For a named key, use the item key NAME.");
    }
    CTL_TRY(exit_find(x, KIT_VALUE, name, &value));
    if (!read_wallet(value, &key)) {
        return EXIT_FAIL(
            OTHER,
            "the value is not a private key of 32 bytes. The item value exports it as it is.");
    }
    CTL_TRY(describe(x->o, &key.named, &texts));
    CTL_TRY(exit_key_format(x->o, &x->password, &key));
    if (!x->o->json) {
        (void)fprintf(stderr, "wallet %s\n", texts.address);
    }
    CTL_TRY(exit_report(x, json_pack("{s:s}", "address", texts.address)));
    return exit_put_line(x, key.text);
}

/* ---- The listing ---- */

static enum ctl_exit append(struct exit_opened *x, const char *list, json_t *row) {
    return exit_must(
        json_array_append_new(json_object_get(x->report, list), row) == 0 ? OK : ERR(NOMEM));
}

static enum ctl_exit list_version(struct exit_opened *x, struct named_key_id id,
                                  const struct exit_sources *s, const struct exit_source *source) {
    AUTO(exit_key_close) struct exit_key key = { 0 };
    struct public_texts texts = { 0 };
    const bool is_missing = x->kit.roots[source->generation] == NULL;
    const char *origin = source == &s->file ? "file" : "backup";
    if (s->file.has_version && s->backup.has_version && !s->differ) {
        origin = "file and backup";
    }
    id.type = source->type;
    id.generation = source->generation;
    const char *fault =
        !is_missing && named_key_is_imported(id.name) ? exit_unwrap(x, &id, &key) : NULL;
    if (fault != NULL) {
        ctl_warn("warning: %.*s cannot be opened: %s.", (int)id.name.len, (const char *)id.name.ptr,
                 fault);
    } else if (!is_missing && !s->is_per_user) {
        CTL_TRY(exit_derive(x, &id, &key));
        CTL_TRY(describe(x->o, &key.named, &texts));
    }
    if (!x->o->json) {
        print_key(stdout, &id, s->is_per_user ? "per-user" : shown(&texts));
        printf(" (%s%s%s)\n", origin, s->differ ? "; the sources disagree" : "",
               is_missing ? "; the generation is missing" : "");
        return CTL_DONE;
    }
    json_t *row = with(key_json(&id, &texts), "source", json_string(origin));
    row = with(row, "is_per_user", json_boolean(s->is_per_user));
    return append(x, "keys", with(row, "is_missing", json_boolean(is_missing || fault != NULL)));
}

static enum ctl_exit list_key(struct exit_opened *x, struct span name) {
    const uint32_t newest = exit_look_up(x, name, 0).newest_version;
    for (uint32_t version = 1; version <= newest; version++) {
        const struct named_key_id id = { .app_id = x->kit.app_id,
                                         .name = name,
                                         .version = version };
        const struct exit_sources s = exit_look_up(x, name, version);
        CTL_TRY(list_version(x, id, &s, s.file.has_version ? &s.file : &s.backup));
        CTL_TRY(s.differ ? list_version(x, id, &s, &s.backup) : CTL_DONE);
    }
    return CTL_DONE;
}

static enum ctl_exit list_wallet(struct exit_opened *x, const struct kit_record *record) {
    AUTO(exit_key_close) struct exit_key key = { 0 };
    struct public_texts texts = { 0 };
    char name[4 * STORE_KEY_BYTES_MAX + 1];
    if (!span_has_prefix(record->name, SPAN_LIT(WALLETS_PREFIX)) ||
        !span_equal(text_find(record->name, WALLET_SUFFIX), SPAN_LIT(WALLET_SUFFIX))) {
        return CTL_DONE;
    }
    const bool is_key = read_wallet(record->value, &key);
    CTL_TRY(is_key ? describe(x->o, &key.named, &texts) : CTL_DONE);
    (void)text_escape(record->name, name, sizeof(name));
    if (!x->o->json) {
        printf("wallet %s %s\n", name, is_key ? texts.address : "(not a private key)");
    }
    return append(x, "wallets",
                  json_pack("{s:s,s:s?}", "key", name, "address", or_null(texts.address)));
}

static enum ctl_exit list_record(struct exit_opened *x, const struct kit_record *record) {
    const struct span name = record->name;
    if (record->kind == KIT_KEY) {
        return exit_look_up(x, name, 0).file.newest_version > 0 ? CTL_DONE : list_key(x, name);
    }
    if (record->kind == KIT_VALUE) {
        return list_wallet(x, record);
    }
    if (!x->o->json) {
        printf("secret %.*s\n", (int)name.len, (const char *)name.ptr);
    }
    return append(x, "secrets", json_stringn((const char *)name.ptr, name.len));
}

enum ctl_exit exit_item_list(struct exit_opened *x) {
    if (!x->o->json) {
        exit_print_summary(&x->kit);
    }
    CTL_TRY(exit_report(x, json_pack("{s:o,s:[],s:[],s:[]}", "kit", exit_summary_json(&x->kit),
                                     "keys", "secrets", "wallets")));
    for (size_t i = 0; i < x->app.key_count; i++) {
        CTL_TRY(list_key(x, span_str(x->app.keys[i].name)));
    }
    for (size_t i = 0; i < x->kit.record_count; i++) {
        CTL_TRY(list_record(x, &x->kit.records[i]));
    }
    return CTL_DONE;
}

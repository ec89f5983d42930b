/* SPDX-License-Identifier: Apache-2.0 */
/* The command `exit open`. It checks the command line, authenticates the kit, runs one item and writes its result. */
#include "novakmsctl/commands/exit/open.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/text.h"
#include "formats/public_key.h"
#include "novakmsctl/commands/recovery/key.h"
#include "novakmsctl/common/input.h"

/* ---- The command line ---- */

/* Groups of options. An item refuses the others, because an ignored --user would yield another key. */
enum {
    SELECTS = 1 << 0,
    GENERATION = 1 << 1,
    WALLETS = 1 << 2,
    FORM = 1 << 3,
    DERIVES = 1 << 4,
    INPUT = 1 << 5,
    BINDING = 1 << 6,
    BARE = 1 << 7,
    FORMAT = 1 << 8,
    KEY_FORMAT = 1 << 9,
    MAY_WRITE = 1 << 10,
    MUST_WRITE = 1 << 11,
    NAMED = SELECTS | GENERATION,
    SECRET = MAY_WRITE | MUST_WRITE,
};

static const struct item {
    const char *name;
    const char *operands;
    unsigned operand_min;
    unsigned operand_max;
    unsigned options;
    enum ctl_exit (*run)(struct exit_opened *x);
} items[] = {
    { "list", "no operand", 0, 0, 0, exit_item_list },
    { "address", "NAME", 0, 1, NAMED | WALLETS | MAY_WRITE, exit_item_address },
    { "key", "NAME", 0, 1, NAMED | WALLETS | FORM | SECRET, exit_item_key },
    { "wallet", "at most a KEY", 0, 1, FORM | SECRET, exit_item_wallet },
    { "derive", "PATH", 1, 1, DERIVES | GENERATION | KEY_FORMAT | FORMAT | SECRET,
      exit_item_derive },
    { "decrypt", "NAME", 0, 1, NAMED | INPUT | BINDING | FORMAT | SECRET, exit_item_decrypt },
    { "mac", "NAME", 1, 1, NAMED | INPUT | BARE | FORMAT | SECRET, exit_item_mac },
    { "verify-mac", "NAME MAC", 2, 2, NAMED | INPUT, exit_item_verify_mac },
    { "secret", "NAME", 1, 1, FORMAT | SECRET, exit_item_secret },
    { "value", "KEY", 1, 1, KEY_FORMAT | FORMAT | SECRET, exit_item_value },
    { "data", "no operand", 0, 0, SECRET, exit_item_data },
};

static enum ctl_exit check_options(const struct ctl_options *o, const struct item *item) {
    const struct {
        const char *name;
        unsigned group;
        bool is_given;
    } options[] = {
        { "user", SELECTS, o->keys.user != NULL },
        { "type", SELECTS, o->keys.key_type != 0 },
        { "version", SELECTS, o->keys.key_version != 0 },
        { "aws", SELECTS, o->exit.is_aws },
        { "generation", GENERATION, o->generation.is_given },
        { "users", WALLETS, o->exit.users != NULL },
        { "taproot", WALLETS, o->keys.is_taproot },
        { "form", FORM, o->exit.form != EXIT_FORM_DEFAULT },
        { "context", DERIVES, o->kv.context != NULL },
        { "length", DERIVES, o->kv.length != 0 },
        { "file", INPUT, o->file != NULL },
        { "input-format", INPUT, o->keys.input_format != CTL_FORMAT_DEFAULT },
        { "associated-data", BINDING, o->keys.associated_data != NULL },
        { "associated-data-file", BINDING, o->keys.associated_data_file != NULL },
        { "encryption-context", BINDING, o->exit.encryption_context != NULL },
        { "bare", BARE, o->keys.is_bare },
        { "format", FORMAT, o->format != CTL_FORMAT_DEFAULT },
        { "key-format", KEY_FORMAT, o->key_format != CTL_FORMAT_DEFAULT },
        { "out", MAY_WRITE, o->out != NULL },
    };
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        if (options[i].is_given && (item->options & options[i].group) == 0) {
            return EXIT_FAIL(USAGE, "--%s does not apply to the item %s.", options[i].name,
                             item->name);
        }
    }
    if ((item->options & MUST_WRITE) != 0 && o->out == NULL) {
        return EXIT_FAIL(
            USAGE,
            "the result is secret, so it needs --out FILE. To print it, use --out /dev/stdout.");
    }
    return CTL_DONE;
}

static enum ctl_exit find_item(const struct ctl_options *o, const struct item **out) {
    const char *name = o->operand_count > 1 ? o->operands[1] : "list";
    const unsigned count = o->operand_count > 2 ? o->operand_count - 2 : 0;
    for (size_t i = 0; i < sizeof(items) / sizeof(items[0]); i++) {
        if (strcmp(name, items[i].name) != 0) {
            continue;
        }
        *out = &items[i];
        if (count < items[i].operand_min || count > items[i].operand_max) {
            return EXIT_FAIL(USAGE, "the item %s takes %s.", name, items[i].operands);
        }
        return check_options(o, *out);
    }
    return EXIT_FAIL(USAGE, "ITEM must be list, address, key, wallet, derive, decrypt, mac, "
                            "verify-mac, secret, value or data.");
}

/* ---- The kit ---- */

static enum ctl_exit explain(const char *path, struct rc rc) {
    if (rc.err == E_FUTURE) {
        return EXIT_FAIL(OTHER, "%s is a kit of a later release; use that release's novakmsctl.",
                         path);
    }
    if (rc.err != E_OK && rc.err != E_NOMEM) {
        return EXIT_FAIL(OTHER, "%s is damaged, or is not a kit. Try another copy.", path);
    }
    return exit_must(rc);
}

static enum ctl_exit decrypt_key(const struct ctl_options *o, const struct kit_file *file,
                                 struct secret *out) {
    AUTO(ctl_key_close) struct ctl_key identity = { 0 };
    char recipient[AGE_RECIPIENT_TEXT_BYTES];
    struct ctl_options owner = *o;
    age_recipient_write(&file->recipient, recipient);
    owner.recipient = recipient; /* An identity with a passphrase does not name it. */
    enum ctl_exit code = ctl_key_init(&identity, &owner);
    if (code == CTL_DONE &&
        !(ctl_lock(out, XAES_KEY_BYTES) &&
          ctl_key_open(&identity, file->encrypted_key, o->operands[0], out->ptr))) {
        code = CTL_OTHER;
    }
    if (code != CTL_DONE) {
        ctl_warn("the kit needs the age identity of %s.", recipient);
    }
    return code;
}

static enum ctl_exit read_kit(const struct ctl_options *o, struct kit *kit) {
    AUTO(ctl_input_close) struct ctl_input input = { 0 };
    AUTO(secret_close) struct secret key = { 0 };
    struct kit_file file = { 0 };
    if (!ctl_input_init(&input, o->operands[0], "a kit", KIT_BYTES_MAX)) {
        return CTL_OTHER;
    }
    CTL_TRY(explain(input.name, kit_file_read((struct span){ input.bytes, input.len }, &file)));
    CTL_TRY(decrypt_key(o, &file, &key));
    kit_init(kit);
    return explain(input.name, kit_decrypt(kit, &file, key.ptr));
}

/* Anybody can encrypt a kit with keys of their own to the owner, and every app's kit has the same signers. */
static enum ctl_exit authenticate(const struct exit_opened *x) {
    const struct ctl_options *o = x->o;
    const uint64_t app_id = x->app.is_bound ? x->app.app_id : o->app_id;
    const uint32_t pin = x->app.signer_generation;
    struct wallet signer = { 0 };
    if (x->kit.app_id != app_id) {
        return EXIT_FAIL(PERMISSION, "the kit is of app %" PRIu64 ", not of app %" PRIu64 ".",
                         x->kit.app_id, app_id);
    }
    if (x->app.is_bound && x->kit.roots[pin] != NULL &&
        !wallet_equal(&x->kit.signers[pin], &x->app.signer)) {
        return EXIT_FAIL(PERMISSION,
                         "the signer of %s has not signed the kit. It is forged, or of another "
                         "cluster or branch.",
                         o->app.path);
    }
    if (o->signer == NULL) {
        return x->kit.roots[pin] != NULL
                   ? CTL_DONE
                   : EXIT_FAIL(PERMISSION,
                               "generation %" PRIu32
                               " is missing from the kit, so the file's signer cannot vouch for "
                               "it. Ask for a complete kit, or add --signer with an earlier pin "
                               "from your own records.",
                               pin);
    }
    const bool is_list = strchr(o->signer, '=') != NULL;
    bool is_signed = false;
    for (uint32_t i = 0; i < KIT_GENERATION_COUNT; i++) {
        struct status why = { 0 };
        const struct rc rc = public_key_select_signer(text_setting(o->signer), i, &signer, &why);
        if (rc.err == E_INVALID) {
            return EXIT_FAIL(USAGE,
                             "--signer must be an address, or a list such as 0=0x...,1=0x...");
        }
        /* In a list the newest generation decides, because an older one may have leaked. */
        if (rc.err == E_OK && (is_list || !is_signed)) {
            is_signed = x->kit.roots[i] != NULL && wallet_equal(&x->kit.signers[i], &signer);
        }
    }
    if (is_signed) {
        return CTL_DONE;
    }
    return EXIT_FAIL(PERMISSION, "--signer has not signed the kit. It is forged, is of another "
                                 "cluster, or lacks that generation.");
}

/* ---- The result ---- */

/* realloc would leave a copy of the keys behind. */
static enum ctl_exit reserve(struct writer *w, size_t len) {
    if (w->ptr != NULL && w->bytes - w->len >= len) {
        return CTL_DONE;
    }
    const size_t bytes = 2 * w->len + len;
    uint8_t *grown = malloc(bytes);
    if (grown == NULL) {
        return EXIT_FAIL(OTHER, "out of memory.");
    }
    if (w->ptr != NULL) {
        memcpy(grown, w->ptr, w->len);
    }
    ctl_free(w->ptr);
    w->ptr = grown;
    w->bytes = bytes;
    return CTL_DONE;
}

enum ctl_exit exit_put(struct exit_opened *x, struct span bytes, enum ctl_format format) {
    CTL_TRY(reserve(&x->output, HEX_TEXT_BYTES(bytes.len) + BASE64_TEXT_BYTES(1)));
    if (format == CTL_FORMAT_RAW) {
        return exit_must(write_span(&x->output, bytes));
    }
    char *text = (char *)x->output.ptr + x->output.len;
    (format == CTL_FORMAT_HEX ? hex_encode : base64_encode)(bytes, text);
    x->output.len += strlen(text);
    return exit_must(write_u8(&x->output, '\n'));
}

enum ctl_exit exit_put_line(struct exit_opened *x, const char *text) {
    CTL_TRY(exit_put(x, span_str(text), CTL_FORMAT_RAW));
    return exit_put(x, SPAN_LIT("\n"), CTL_FORMAT_RAW);
}

enum ctl_exit exit_put_json(struct exit_opened *x, json_t *value) {
    char *text = value == NULL ? NULL : json_dumps(value, JSON_COMPACT | JSON_PRESERVE_ORDER);
    const enum ctl_exit code = text == NULL ? exit_must(ERR(NOMEM)) : exit_put_line(x, text);
    ctl_free(text);
    json_decref(value);
    return code;
}

enum ctl_exit exit_report(struct exit_opened *x, json_t *members) {
    const int failed = json_object_update(x->report, members);
    json_decref(members);
    return exit_must(failed == 0 ? OK : ERR(NOMEM));
}

static void opened_close(struct exit_opened *x) {
    kit_close(&x->kit);
    app_file_close(&x->app);
    secret_wipe(&x->password, sizeof(x->password));
    ctl_free(x->output.ptr);
    json_decref(x->report);
}

static enum ctl_exit finish(struct exit_opened *x) {
    const struct ctl_options *o = x->o;
    if (o->out != NULL) {
        CTL_TRY(exit_report(x, json_pack("{s:o}", "file", ctl_json_text(o->out))));
        CTL_TRY(exit_write(o, writer_span(&x->output)));
    } else if (!o->json && x->output.len > 0) {
        (void)fwrite(x->output.ptr, 1, x->output.len, stdout); /* ctl_finish reports an error. */
    }
    return o->json ? ctl_json_print(json_incref(x->report)) : CTL_DONE;
}

static enum ctl_exit run(struct exit_opened *x) {
    const struct ctl_options *o = x->o;
    const struct item *item = items;
    CTL_TRY(find_item(o, &item));
    CTL_TRY(exit_check_out(o));
    CTL_TRY(exit_read_app(o, &x->app));
    CTL_TRY(read_kit(o, &x->kit));
    CTL_TRY(authenticate(x));
    if (o->exit.password_file != NULL) {
        CTL_TRY(exit_password_read(o->exit.password_file, &x->password));
    }
    CTL_TRY(item->run(x));
    return finish(x);
}

enum ctl_exit exit_open(const struct ctl_options *o) {
    struct exit_opened *x = calloc(1, sizeof(*x));
    if (x == NULL) {
        return EXIT_FAIL(OTHER, "out of memory.");
    }
    x->o = o;
    x->name = o->operands[2];
    x->report = json_object();
    const enum ctl_exit code = run(x);
    opened_close(x);
    free(x);
    return code;
}

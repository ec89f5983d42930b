/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and checks the options of the commands for named keys. */
#include "novakmsctl/commands/keys/named_key_options.h"

#include "base/text.h"
#include "crypto/named_key_id.h"
#include "novakmsctl/commands/keys/named_key.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/signing/authorize.h"

bool ctl_parse_key_type(const char *text, void *field) {
    for (unsigned type = NAMED_KEY_XAES_256_GCM; named_key_is_type(type); type++) {
        if (text_is(text_setting(text), named_key_type_name((enum named_key_type)type))) {
            *(enum novakms_key_type *)field = (enum novakms_key_type)type;
            return true;
        }
    }
    return false;
}

bool ctl_parse_key_version(const char *text, void *field) {
    uint64_t value = 0;
    bool ok = cli_parse_count(text, UINT32_MAX, &value);
    *(uint32_t *)field = (uint32_t)value;
    return ok;
}

bool ctl_parse_public_key(const char *text, void *field) {
    struct ctl_raw_public_key *key = field;
    struct writer w = { key->bytes, 0, sizeof(key->bytes) };
    const char *why = NULL;
    bool ok = text_read_hex(text_setting(text), &w, &why).err == E_OK;
    key->len = w.len;
    return ok && key->len > 0; /* An empty variable must not turn the check off. */
}

bool ctl_parse_script_root(const char *text, void *field) {
    struct ctl_script_root *root = field;
    struct writer w = { root->bytes, 0, sizeof(root->bytes) };
    const char *why = NULL;
    bool ok = text_read_hex(text_setting(text), &w, &why).err == E_OK;
    root->len = w.len;
    return ok && root->len ==
                     sizeof(root->bytes); /* An empty variable must not select another address. */
}

bool ctl_parse_network(const char *text, void *field) {
    static const struct ctl_network networks[] = {
        { "mainnet", NOVAKMS_BITCOIN_MAINNET },
        { "testnet", NOVAKMS_BITCOIN_TESTNET },
        { "signet", NOVAKMS_BITCOIN_SIGNET },
        { "regtest", NOVAKMS_BITCOIN_REGTEST },
    };
    for (size_t i = 0; i < sizeof(networks) / sizeof(networks[0]); i++) {
        if (text_is(text_setting(text), networks[i].name)) {
            *(struct ctl_network *)field = networks[i];
            return true;
        }
    }
    return false;
}

static const char *check_schnorr_and_mac(const struct ctl_options *o) {
    const struct ctl_keys_options *keys = &o->keys;
    if (keys->is_bare && keys->key_version == 0) {
        return "--bare needs --version N, because a bare MAC does not name its version.";
    }
    if (!keys->is_taproot && (keys->script_root.len > 0 || keys->network.name != NULL)) {
        return "--script-root and --network need --taproot.";
    }
    if (!keys->is_schnorr && !keys->is_taproot) {
        return NULL;
    }
    if (keys->der) {
        return "a Schnorr signature has no DER form; leave out --der.";
    }
    if (o->app_id != 0 && !o->names_identity && !ctl_has_signing_option(o)) {
        return "only the application and its owner can read its Schnorr keys; leave out --app-id, "
               "or add --identity.";
    }
    if (o->format == CTL_FORMAT_ADDRESS && !keys->is_taproot) {
        return "only a Taproot output has an address; use --taproot in place of --schnorr.";
    }
    if (o->format == CTL_FORMAT_PEM || o->format == CTL_FORMAT_JWK) {
        return "an x-only key has no PEM or JWK form; use --format hex, base64 or raw.";
    }
    return NULL;
}

static const char *check_selection(const struct ctl_options *o) {
    const bool has_trust = o->app.path != NULL || (o->signer != NULL && o->app_id != 0);
    if (o->command->id == CTL_VERIFY_STATEMENT && (!has_trust || o->keys.name == NULL)) {
        return "verify-statement needs --signer 0x..., --app-id N and --name NAME, or --app FILE "
               "and --name NAME. Never take them from the statement.";
    }
    if (o->keys.user != NULL && o->keys.user[0] == '\0') {
        return "--user is empty.";
    }
    return check_schnorr_and_mac(o);
}

const char *ctl_check_key_options(const struct ctl_options *o) {
    const bool uses_key = o->command->id == CTL_SIGN || o->command->id == CTL_ENCRYPT ||
                          o->command->id == CTL_DECRYPT || o->command->id == CTL_REWRAP ||
                          o->command->id == CTL_MAC;
    if (o->command->id == CTL_KEY_CREATE && o->keys.key_type == NOVAKMS_KEY_TYPE_UNSPECIFIED) {
        return "key create needs --type " NAMED_KEY_TYPE_NAMES ".";
    }
    if (o->command->id == CTL_KEY_DISABLE && o->keys.key_version == 0) {
        return "key disable needs --version N, the newest version to disable.";
    }
    if (o->command->id == CTL_KEY_ENABLE && o->keys.key_version == 0) {
        return "key enable needs --version N, the oldest version to enable.";
    }
    if (o->json && o->keys.is_listing) {
        return "--json and --listing exclude each other.";
    }
    if (o->json && o->command->shows_public_key && o->format != CTL_FORMAT_DEFAULT) {
        return "--json writes every form of the key; leave out --format.";
    }
    if (o->json && uses_key && o->format == CTL_FORMAT_RAW && o->out == NULL) {
        return "--json writes hex or base64, not --format raw.";
    }
    if (o->keys.associated_data_file != NULL && strcmp(o->keys.associated_data_file, "-") == 0 &&
        (o->file == NULL || strcmp(o->file, "-") == 0)) {
        return "the input and the associated data cannot both come from standard input; use --file "
               "FILE.";
    }
    if (o->keys.associated_data != NULL && o->keys.associated_data_file != NULL) {
        return "--associated-data and --associated-data-file exclude each other.";
    }
    return check_selection(o);
}

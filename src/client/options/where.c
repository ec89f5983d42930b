/* SPDX-License-Identifier: Apache-2.0 */
/* Validates the options that select nodes, and turns them into a client configuration. */
#include "options/where.h"

#include "base/text.h"
#include "ethereum/rpc_urls.h"

/* Returns true if the command line overrides this field's environment variable. --dev-dir overrides
 * everything that its directory supplies, and --server-wallet and a registry override each other.
 * Otherwise a test with --dev-dir would write to the node that the environment names. Nothing
 * but --measurement overrides the accepted measurements. */
static bool is_decided(const struct cli_where *line, size_t field) {
    if (line->dev_dir != NULL) {
        return field < CLI_WHERE(timeout_ms);
    }
    if (field == CLI_WHERE(registry) || field == CLI_WHERE(rpc_url)) {
        bool has_server = line->server != NULL || text_variable("NOVAKMS_SERVER") != NULL;
        return line->server_wallet != NULL && has_server;
    }
    return field == CLI_WHERE(server_wallet) && (line->registry != NULL || line->rpc_url != NULL);
}

/* A second --measurement is refused, because it would silently replace the first. */
bool cli_parse_measurements(const char *text, void *field) {
    struct client_measurements list;
    return *(const char **)field == NULL && client_measurements_read(text, &list) &&
           cli_parse_text(text, field);
}

bool cli_parse_root(const char *text, void *field) {
    uint8_t root[ATTESTATION_ROOT_BYTES];
    return client_root_read(text, root) && cli_parse_text(text, field);
}

RC cli_read_environment(const struct cli_line *line, bool takes_identity, struct status *why) {
    const struct cli_where given = *(const struct cli_where *)line->out;
    for (size_t i = 0; i < line->option_count; i++) {
        size_t field = line->options[i].field;
        if (!is_decided(&given, field) && (takes_identity || field != CLI_WHERE(identity))) {
            TRY(cli_read_variable(line, i, why));
        }
    }
    return OK;
}

static bool is_address(const char *text) {
    struct wallet address;
    return text_read_wallet(text_setting(text), &address).err == E_OK;
}

/* --registry means a file, or with --rpc-url an address: both or neither. */
static RC check_registry(const struct cli_where *o, struct status *why) {
    if (o->rpc_url == NULL) {
        if (o->registry != NULL && is_address(o->registry)) {
            return FAIL(why, INVALID,
                        "--registry is an address on chain: it needs --rpc-url URL to read it "
                        "(a file of that name is ./%.42s).",
                        o->registry);
        }
        return OK;
    }
    if (o->registry == NULL || !is_address(o->registry)) {
        return FAIL(why, INVALID,
                    "--rpc-url needs --registry 0x..., the address of NovaAppRegistry: 0x and 40 "
                    "hex digits.");
    }
    if (o->kms_app_id == 0) {
        return FAIL(why, INVALID,
                    "--rpc-url needs --kms-app-id N, the app whose instances are the nodes.");
    }
    size_t count = 0;
    struct status cause = { 0 };
    if (rpc_urls_check(text_setting(o->rpc_url), &count, &cause).err == E_BAD_CONFIG) {
        return FAIL(why, INVALID, "--rpc-url: %s.", cause.text);
    }
    return OK;
}

RC cli_where_check(const struct cli_where *o, struct status *why) {
    if (o->dev_dir == NULL && o->server == NULL && o->registry == NULL && o->rpc_url == NULL) {
        return FAIL(why, INVALID,
                    "no node given: --server URL, or --rpc-url URL to find one on chain, or "
                    "--dev-dir DIR.");
    }
    TRY(check_registry(o, why));
    if (o->dev_dir == NULL && o->server_wallet == NULL && o->registry == NULL) {
        return FAIL(why, INVALID,
                    "no way to verify the node: use --server-wallet 0x... or --registry.");
    }
    return OK;
}

struct novakms_cfg cli_where_cfg(const struct cli_where *o) {
    return (struct novakms_cfg){
        .servers = o->server,
        .server_wallets = o->server_wallet,
        .registry_path = o->rpc_url == NULL ? o->registry : NULL,
        .rpc_url = o->rpc_url,
        .registry_address = o->rpc_url == NULL ? NULL : o->registry,
        .kms_app_id = o->kms_app_id,
        .identity_path = o->identity,
        .dev_dir = o->dev_dir,
        .chain_id = o->chain_id,
        .timeout_ms = o->timeout_ms,
    };
}

void cli_where_apply(const struct cli_where *o, struct novakms *client) {
    if (o->measurements != NULL) {
        const enum novakms_code code =
            novakms_require_measurements(client, o->measurements, o->attestation_root, NULL);
        ASSERT(code == NOVAKMS_OK); /* The options' parsers have checked both. */
    }
}

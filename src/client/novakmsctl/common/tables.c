/* SPDX-License-Identifier: Apache-2.0 */
/* novakmsctl's commands and options, and the parsers of the options' values (tables.h). */
#include "novakmsctl/common/tables.h"

#include <stddef.h>
#include <string.h>

#include "base/text.h"
#include "crypto/named_key_id.h"
#include "formats/permission.h"
#include "novakmsctl/commands/audit/audit.h"
#include "novakmsctl/commands/keys/named_key_options.h"
#include "novakmsctl/common/verify_input.h"

const struct ctl_group ctl_groups[] = {
    { "key ", "create, rotate, disable, enable, show or list",
      "Commands for named keys, which are used inside the node and never leave it." },
    { "secret ", "set, list or delete",
      "Commands for an application's owner, who can store secrets but not read them." },
    { "recovery ", "status, fetch, give or resume",
      "Commands for custodians, whose shares together recover a lost master secret." },
};
const size_t ctl_group_count = sizeof(ctl_groups) / sizeof(ctl_groups[0]);

const struct ctl_command_row ctl_commands[CTL_COMMAND_COUNT] = {
    [CTL_DERIVE] = { "derive", "PATH", 1, 1, "Derive a key of the application." },
    [CTL_PUT] = { "put", "KEY (VALUE | --file FILE | -)", 1, 2,
                  "Store a value: VALUE itself, a file's bytes, or standard input (-)." },
    [CTL_GET] = { "get", "KEY", 1, 1, "Read a value." },
    [CTL_DELETE] = { "delete", "KEY", 1, 1, "Delete a value; a missing key is not an error." },
    [CTL_LIST] = { "list", "", 0, 0, "List keys in byte order, one per line." },
    [CTL_BATCH] = { "batch", "(derive|get|put) (FILE | -)", 2, 2,
                    "Run up to 256 operations from a JSON array in one call. Writes JSON." },
    [CTL_KEY_CREATE] = { "key create", "NAME --type TYPE", 1, 1,
                         "Create a named key, which never leaves the node. Succeeds if it "
                         "exists." },
    [CTL_KEY_ROTATE] = { "key rotate", "NAME", 1, 1, "Add a version to a named key." },
    [CTL_KEY_DISABLE] = { "key disable", "NAME --version N", 1, 1,
                          "Disable version N and all older ones. Only the owner can undo this." },
    [CTL_KEY_ENABLE] = { "key enable", "NAME --version N", 1, 1,
                         "As the owner, enable version N and all newer ones again." },
    [CTL_KEY_SHOW] = { "key show", "NAME", 1, 1, "Show a named key's type and versions." },
    [CTL_KEY_LIST] = { "key list", "", 0, 0, "List the named keys, one per line." },
    [CTL_PUBLIC_KEY] = { "public-key", "NAME", 1, 1,
                         "Show a public key; with --json, the cluster's signed statement." },
    [CTL_VERIFY_STATEMENT] = { "verify-statement", "(FILE | -)", 1, 1,
                               "Verify a statement offline, and show its public key." },
    [CTL_SIGN] = { "sign", "NAME", 1, 1,
                   "Sign standard input; for secp256k1 it is a digest of 32 bytes." },
    [CTL_ENCRYPT] = { "encrypt", "NAME", 1, 1, "Encrypt standard input with a named key." },
    [CTL_DECRYPT] = { "decrypt", "NAME", 1, 1,
                      "Decrypt a ciphertext or an age file from standard input." },
    [CTL_REWRAP] = { "rewrap", "NAME", 1, 1,
                     "Re-encrypt a ciphertext from standard input with the newest version." },
    [CTL_SECRET_SET] = { "secret set", "[NAME [VALUE | -]]", 0, 2,
                         "As the owner, store VALUE, standard input (-), --file or --env-file." },
    [CTL_SECRET_LIST] = { "secret list", "", 0, 0, "List the secrets, without their values." },
    [CTL_SECRET_DELETE] = { "secret delete", "NAME...", 1, CTL_OPERAND_COUNT_MAX,
                            "Delete secrets; a missing secret is not an error." },
    [CTL_WHOAMI] = { "whoami", "", 0, 0, "Show the caller's identity as the node sees it." },
    [CTL_APP_USAGE] = { "usage", "", 0, 0,
                        "Show what the application stores, its quota and its limits." },
    [CTL_STATUS] = { "status", "", 0, 0, "Show the node's state. Needs no identity." },
    [CTL_NODES] = { "nodes", "", 0, 0, "List the cluster's members. Needs no identity." },
    [CTL_VERIFY] = { "verify", "[URL]", 0, 1,
                     "Verify the enclave and the code of one node, of all, or of a stored "
                     "document." },
    [CTL_IDENTITY] = { "identity", "(new | show) FILE", 2, 2,
                       "Create a key file (never overwriting one), or show a key file's "
                       "wallet." },
    [CTL_CERTIFICATE] = { "certificate", "--out DIR", 0, 0,
                          "Write client.key, client.crt and server.crt for standard gRPC tools." },
    [CTL_BACKUP] = { "backup", "FILE", 1, 1,
                     "Write an encrypted backup of the cluster's data to FILE (- is standard "
                     "output)." },
    [CTL_RESTORE] = { "restore", "FILE [KEY]...", 1, CTL_OPERAND_COUNT_MAX,
                      "Restore one or more FILEs after a recovery, or some or all KEYs of one "
                      "application." },
    [CTL_PERMIT] = { "permit", "WALLET", 1, 1,
                     "Let a wallet take backups, or act for an owner, for 90 days at most." },
    [CTL_ROTATE] = { "rotate", "", 0, 0,
                     "Rotate the master secret, or continue a rotation, as KMSRegistry's owner." },
    [CTL_ANCHOR] = { "anchor", "[(add | remove) MEASUREMENT]", 0, 2,
                     "Show or change the code that you accept for a cluster. Commands then ignore "
                     "all other nodes." },
    [CTL_APPROVE] = { "approve", "[MEASUREMENT]", 0, 1,
                      "As a custodian, let new code have the master secret; or list the "
                      "approvals." },
    [CTL_AUDIT] = { "audit", "", 0, 0, "Show and verify the audit log, or an exported file." },
    [CTL_RECOVERY_STATUS] = { "recovery status", "", 0, 0,
                              "Show the custodians and the progress of a recovery." },
    [CTL_RECOVERY_FETCH] = { "recovery fetch", "", 0, 0,
                             "Fetch a custodian's share of the master secret, encrypted to their "
                             "key." },
    [CTL_RECOVERY_GIVE] = { "recovery give", "SHARE", 1, 1,
                            "Submit a share to a cluster that has lost the master secret." },
    [CTL_RECOVERY_RESUME] = { "recovery resume", "", 0, 0,
                              "After a recovery without a backup: serve data again, accepting the "
                              "loss." },
};

/* Stores a repeatable option's value in the first free one of `count` places. */
static bool append_text(const char *text, const char **values, size_t count) {
    size_t i = 0;
    while (i < count && values[i] != NULL) {
        i++;
    }
    return i < count && cli_parse_text(text, &values[i]);
}

static bool parse_chain_rpc(const char *text, void *field) {
    return append_text(text, field, CTL_CHAIN_RPC_COUNT);
}

static bool parse_env_file(const char *text, void *field) {
    return append_text(text, field, CTL_ENV_FILE_COUNT_MAX);
}

/* A prefix or a context may be empty. */
static bool parse_any_text(const char *text, void *field) {
    memcpy(field, &text, sizeof(text));
    return true;
}

static bool parse_flag(const char *text, void *field) {
    (void)text;
    *(bool *)field = true;
    return true;
}

static bool parse_length(const char *text, void *field) {
    uint64_t value = 0;
    bool ok = cli_parse_count(text, CTL_LENGTH_MAX, &value);
    *(uint32_t *)field = (uint32_t)value;
    return ok;
}

static bool parse_generation(const char *text, void *field) {
    uint64_t number = 0;
    bool ok = bytes_parse_decimal(text_setting(text), NOVAKMS_GENERATION_MAX, &number).err == E_OK;
    *(struct ctl_generation *)field = (struct ctl_generation){ true, (uint32_t)number };
    return ok;
}

static bool parse_ttl(const char *text, void *field) {
    uint64_t *ttl_ms = field;
    return cli_parse_duration(text, CTL_TTL_MS_MAX, ttl_ms) && *ttl_ms > 0;
}

static bool parse_lifetime(const char *text, void *field) {
    uint64_t *lifetime_ms = field;
    return cli_parse_duration(text, CTL_LIFETIME_MS_MAX, lifetime_ms) && *lifetime_ms >= 1000;
}

/* The index of text among count names; count when it is none of them. */
static size_t name_index(const char *text, const char *const names[], size_t count) {
    size_t i = 0;
    while (i < count && !text_is(text_setting(text), names[i])) {
        i++;
    }
    return i;
}

static bool parse_format(const char *text, void *field) {
    static const char *const names[] = { "hex", "base64", "raw" };
    static const enum ctl_format values[] = { CTL_FORMAT_HEX, CTL_FORMAT_BASE64, CTL_FORMAT_RAW };
    size_t i = name_index(text, names, 3);
    *(enum ctl_format *)field = i < 3 ? values[i] : CTL_FORMAT_DEFAULT;
    return i < 3;
}

/* Also accepts the forms of a public key. */
static bool parse_output_format(const char *text, void *field) {
    static const char *const names[] = { "pem", "jwk", "address" };
    static const enum ctl_format values[] = { CTL_FORMAT_PEM, CTL_FORMAT_JWK, CTL_FORMAT_ADDRESS };
    size_t i = name_index(text, names, 3);
    if (i == 3) {
        return parse_format(text, field);
    }
    *(enum ctl_format *)field = values[i];
    return true;
}

/* "-" means standard output, the default. */
static bool parse_out(const char *text, void *field) {
    *(const char **)field = strcmp(text, "-") == 0 ? NULL : text;
    return text[0] != '\0';
}

static bool parse_kdf(const char *text, void *field) {
    static const char *const names[] = { "nova-v1", "nova-v2" };
    size_t i = name_index(text, names, 2);
    *(enum novakms_kdf *)field = i == 1 ? NOVAKMS_KDF_NOVA_V2 : NOVAKMS_KDF_NOVA_V1;
    return i < 2;
}

static bool parse_durability(const char *text, void *field) {
    static const char *const names[] = { "local", "one-peer", "quorum" };
    static const enum novakms_durability values[] = { NOVAKMS_DURABILITY_LOCAL,
                                                      NOVAKMS_DURABILITY_ONE_PEER,
                                                      NOVAKMS_DURABILITY_QUORUM };
    size_t i = name_index(text, names, 3);
    *(enum novakms_durability *)field = i < 3 ? values[i] : NOVAKMS_DURABILITY_LOCAL;
    return i < 3;
}

static bool parse_scope(const char *text, void *field) {
    return permission_scope_read(text_setting(text), field).err == E_OK;
}

#define FIELD(name) offsetof(struct ctl_options, name)

const struct cli_option ctl_option_rows[] = {
    CLI_WHERE_OPTIONS(ASKING | BIT(ANCHOR), GIVING | BIT(ANCHOR)),
    CLI_ATTESTATION_OPTIONS(GIVING, "NOVAKMS_ATTESTATION_ROOT"),
    { "anchor-dir", "DIR", "NOVAKMS_ANCHOR_DIR", GIVING | BIT(ANCHOR), cli_parse_text,
      FIELD(anchor_dir), "a directory", "Where your anchors are. Default ~/.novakms/anchors." },
    CLI_IDENTITY_OPTION(REMOTE | BIT(ROTATE) | OWNED,
                        "The caller's key file; for a custodian, the age identity."),
    { "format", "hex|base64|raw", NULL,
      BIT(DERIVE) | BIT(PUT) | BIT(GET) | BIT(BATCH) | KEY_USE | BIT(PUBLIC_KEY) | BIT(SECRET_SET) |
          BIT(VERIFY_STATEMENT),
      parse_output_format, FIELD(format),
      "hex, base64 or raw; for a public key also pem, jwk or address",
      "How results are written, and VALUE is read. Default hex for derive and sign, base64 for "
      "encrypt, the input's for rewrap, else raw. "
      "A public key: pem (the default), jwk, address, or its bytes." },
    { "input-format", "hex|base64|raw", NULL, KEY_USE, parse_format, FIELD(input_format),
      "hex, base64 or raw",
      "How the input is read. Default raw; the format of a ciphertext is detected." },
    { "key-format", "hex|base64|raw", NULL, KEYED | BIT(RESTORE), parse_format, FIELD(key_format),
      "hex, base64 or raw", "How KEY and --prefix are read, and list writes keys. Default raw." },
    { "json", NULL, NULL, EVERY, parse_flag, FIELD(json), "",
      "Write one JSON object; audit writes one for each event." },
    { "context", "TEXT", NULL, BIT(DERIVE), parse_any_text, FIELD(context), "a text",
      "Additional input to the derivation." },
    { "length", "N", NULL, BIT(DERIVE), parse_length, FIELD(length), "a number from 1 to 1024",
      "Key length in bytes. Default 32." },
    { "kdf", "nova-v1|nova-v2", "NOVAKMS_KDF", BIT(DERIVE) | BIT(BATCH), parse_kdf, FIELD(kdf),
      "nova-v1 or nova-v2",
      "The key derivation function. Default nova-v1; use nova-v2 for new keys." },
    { "generation", "N", NULL,
      BIT(ROTATE) | BIT(DERIVE) | BIT(BATCH) | BIT(KEY_CREATE) | BIT(KEY_ROTATE), parse_generation,
      FIELD(generation), "a number from 0 to 128",
      "The generation of the master secret. Default 0 for derive, and the newest for a named "
      "key. rotate: the generation to reach." },
    { "file", "FILE", NULL, BIT(AUDIT) | BIT(PUT) | KEY_USE | BIT(SECRET_SET), cli_parse_text,
      FIELD(file), "a file",
      "Take the value, the input, or an exported audit log from FILE (- is standard input)." },
    { "env-file", "FILE", NULL, BIT(SECRET_SET), parse_env_file, FIELD(env_files),
      "a file, and be given at most 16 times",
      "Store every entry of a .env file (- is standard input), with one signature. Repeatable: a "
      "later file overrides an earlier one." },
    { "ttl", "TIME", NULL, BIT(PUT) | BIT(PERMIT) | BIT(APPROVE), parse_ttl, FIELD(ttl_ms),
      "a time with a unit of ms, s, m, h or d, at most 3650d",
      "When the value, the permission or the approval expires. An approval: 1d by default, at most "
      "30d." },
    { "durability", "local|one-peer|quorum", "NOVAKMS_DURABILITY",
      BIT(PUT) | BIT(DELETE) | BIT(BATCH), parse_durability, FIELD(durability),
      "local, one-peer or quorum",
      "Which nodes must have the write before it succeeds. Default local; quorum survives a node's "
      "loss." },
    { "only-new", NULL, NULL, BIT(PUT), parse_flag, FIELD(only_new), "",
      "Fail if the key already has a value." },
    { "proven-absence", NULL, NULL, BIT(GET), parse_flag, FIELD(proven_absence), "",
      "Report a missing key only if no quorum write can have been missed." },
    { "if-version", "VERSION|absent|any", NULL, BIT(PUT) | BIT(DELETE), ctl_condition_parse,
      FIELD(if_version), "a version as get --consistent shows it, absent or any",
      "Write only if the key has VERSION, or no value (absent). Atomic across the cluster." },
    { "or-same", NULL, NULL, BIT(PUT) | BIT(BATCH), parse_flag, FIELD(or_same), "",
      "With a condition: also succeed if the key holds this value. For retries." },
    { "consistent", NULL, NULL, BIT(GET) | BIT(BATCH), parse_flag, FIELD(consistent), "",
      "Read the latest value from a majority of the cluster, and show its version." },
    { "out", "FILE|DIR", NULL,
      BIT(AUDIT) | BIT(GET) | KEY_USE | BIT(CERTIFICATE) | BIT(PERMIT) | BIT(RECOVERY_FETCH),
      parse_out, FIELD(out), "a file",
      "Write the result to FILE (mode 0600 when new; - is standard output), or a share or "
      "certificates into DIR." },
    { "type", "TYPE", NULL, BIT(KEY_CREATE), ctl_parse_key_type, FIELD(key_type),
      NAMED_KEY_TYPE_NAMES, "The key's type: " NAMED_KEY_TYPE_NAMES "." },
    { "public", NULL, NULL, BIT(KEY_CREATE), parse_flag, FIELD(is_public), "",
      "Let anybody read the key's public keys. This cannot be changed later." },
    { "expected-public-key", "HEX", NULL, BIT(KEY_CREATE), ctl_parse_public_key,
      FIELD(expected_public_key), "a public key as public-key --format hex shows it",
      "Fail unless version 1 has this public key. For creating a key again after data loss." },
    { "version", "N", NULL, VERSIONED, ctl_parse_key_version, FIELD(key_version),
      "a key's version, 1 or more",
      "The key's version. sign and public-key default to the newest." },
    { "from-version", "N", NULL, BIT(KEY_ROTATE), ctl_parse_key_version, FIELD(from_version),
      "a key's version, 1 or more", "Rotate only if N is the newest version. Makes retries safe." },
    { "confirm-reuse", NULL, NULL, BIT(KEY_ROTATE), parse_flag, FIELD(confirm_reuse), "",
      "Rotate although the version may have been another key before a loss of data." },
    { "associated-data", "TEXT", NULL, CIPHERS, parse_any_text, FIELD(associated_data), "a text",
      "Bind the ciphertext to TEXT. Decryption needs the same bytes." },
    { "associated-data-file", "FILE", NULL, CIPHERS, cli_parse_text, FIELD(associated_data_file),
      "a file", "Take the associated data from FILE." },
    { "digest", NULL, NULL, BIT(SIGN), parse_flag, FIELD(is_digest), "",
      "For p256: the input is a SHA-256 digest, not the message." },
    { "der", NULL, NULL, BIT(SIGN), parse_flag, FIELD(der), "",
      "For p256 and secp256k1: encode the signature in DER, as OpenSSL and X.509 expect." },
    { "signer", "0x...", NULL, BIT(AUDIT) | BIT(VERIFY_STATEMENT), cli_parse_text, FIELD(signer),
      "0x and 40 hex digits",
      "The cluster's statement signer, from a source that you trust. For several generations: "
      "0=0x...,1=0x..." },
    { "name", "NAME", NULL, BIT(VERIFY_STATEMENT), cli_parse_text, FIELD(name), "a key's name",
      "The key that the statement must be about." },
    { "lifetime", "TIME", NULL, BIT(CERTIFICATE), parse_lifetime, FIELD(lifetime_ms),
      "a time from 1s to 23h", "How long client.key and client.crt are valid. Default 1h." },
    { "prefix", "TEXT", NULL, BIT(LIST) | BIT(RESTORE), parse_any_text, FIELD(prefix), "a text",
      "Only keys that start with TEXT." },
    { "limit", "N", NULL, BIT(LIST), cli_parse_u64, FIELD(limit), "a number, 1 or more",
      "At most N keys. Default all." },
    { "permission", "FILE", NULL, BIT(AUDIT) | BIT(ROTATE) | BIT(BACKUP) | AS_OWNER, cli_parse_text,
      FIELD(permission), "a file", "The file that permit wrote for --identity's wallet." },
    { "check", NULL, NULL, BIT(BACKUP), parse_flag, FIELD(check), "",
      "Take no backup; have a node verify FILE." },
    { "unproven", NULL, NULL, BIT(BACKUP), parse_flag, FIELD(unproven), "",
      "For a last or stranded node: write FILE.unproven, which may lack acknowledged writes." },
    { "app-id", "N", NULL,
      BIT(AUDIT) | BIT(RESTORE) | BIT(PUBLIC_KEY) | BIT(VERIFY_STATEMENT) | BIT(PERMIT) | AS_OWNER,
      cli_parse_u64, FIELD(app_id), "a number from 1 to 18446744073709551615",
      "The application. restore: only its keys, in a cluster that serves data. public-key: its "
      "published key, without an identity. key, secret, permit, audit: act as its owner or a "
      "delegate." },
    { "as", "cluster|owner|app", NULL, BIT(AUDIT), ctl_parse_reader, FIELD(reader),
      "cluster, owner or app",
      "Read as KMSRegistry's owner, as the owner of --app-id, or as the application of --identity. "
      "Default: whichever the identity is." },
    { "since", "TIME", NULL, BIT(AUDIT), ctl_parse_audit_time, FIELD(since_unix_ms),
      CTL_AUDIT_TIME_RULE,
      "Only events from TIME on: a date, an RFC 3339 time, or an age such as 2h." },
    { "before", "TIME", NULL, BIT(AUDIT), ctl_parse_audit_time, FIELD(before_unix_ms),
      CTL_AUDIT_TIME_RULE, "Only events before TIME." },
    { "kind", "KIND,...", NULL, BIT(AUDIT), ctl_parse_audit_kinds, FIELD(kinds),
      "kinds of events such as key.used, or their first words such as key, separated by commas",
      "Only events of these kinds. A first word, such as key, stands for all its kinds. "
      "Repeatable." },
    { "follow", NULL, NULL, BIT(AUDIT), parse_flag, FIELD(follow), "", "Keep showing new events." },
    { "scope", "SCOPE,...", NULL, BIT(PERMIT), parse_scope, FIELD(scope),
      "some of secrets, keys and audit, or some of audit and rotation",
      "What the wallet may do: secrets, keys or audit for --app-id; audit or rotation for the "
      "cluster. Without it, the wallet may take backups." },
    { "show-text", NULL, NULL, BIT(AUDIT) | BIT(ROTATE) | AS_OWNER, parse_flag, FIELD(show_text),
      "", "Only show the text to sign with another program." },
    { "issued", "N", NULL, BIT(AUDIT) | AS_OWNER, cli_parse_u64, FIELD(issued_unix_ms),
      "a time in Unix milliseconds", "With --signature: the time that --show-text printed." },
    { "salt", "HEX", NULL, BIT(SECRET_SET), cli_parse_text, FIELD(salt), "32 hex digits",
      "With --signature: the salt that --show-text printed." },
    { "recipient", "age1...", NULL, OWNED, cli_parse_text, FIELD(recipient), "an age recipient",
      "The custodian's public key, if the --identity file does not name it." },
    { "document", "FILE", NULL, BIT(VERIFY), cli_parse_text, FIELD(document), "a file",
      "Check this stored document offline: CBOR, hex or base64; - is standard input." },
    { "at", "TIME", NULL, BIT(VERIFY), ctl_time_parse, FIELD(at_unix_ms),
      "a time of RFC 3339, such as 2026-01-15T10:30:00Z or 2026-01-15T11:30:00+01:00",
      "With --document: the time at which its certificates must be valid. Default now." },
    { "save", "FILE", NULL, BIT(VERIFY), cli_parse_text, FIELD(save), "a file",
      "Write the node's attestation document to FILE, even if it is not verified." },
    { "skip-attestation", NULL, NULL, BIT(RECOVERY_GIVE) | BIT(SECRET_SET), parse_flag,
      FIELD(skips_attestation), "",
      "Accept a node whose attestation document is missing or fails. --yes does not imply this." },
    { "chain-rpc", "URL", NULL, BIT(RECOVERY_GIVE), parse_chain_rpc, FIELD(chain_rpc),
      "a URL, and be given twice",
      "A JSON-RPC server of the chain. Give two independent hosts; both must agree." },
    { "text", "FILE", NULL, BIT(RECOVERY_GIVE) | BIT(APPROVE), cli_parse_text, FIELD(text),
      "a file",
      "The share's text, which names its cluster. Default for give: share-N.txt beside SHARE." },
    { "without-text", NULL, NULL, BIT(RECOVERY_GIVE), parse_flag, FIELD(without_text), "",
      "The text is lost: trust --registry and --kms-app-id, which cannot be checked then." },
    { "switch-branch", NULL, NULL, BIT(RECOVERY_GIVE), parse_flag, FIELD(switches_branch), "",
      "Move a node to the share's generation, although that does not descend from the node's." },
    { "yes", NULL, NULL, BIT(APPROVE) | BIT(ROTATE) | BIT(RESTORE) | BIT(RECOVERY_GIVE), parse_flag,
      FIELD(yes), "", "Do not ask for confirmation." },
    { "status", NULL, NULL, BIT(ROTATE), parse_flag, FIELD(status_only), "",
      "Only show each node's generation, and the progress of a rotation." },
    { "abandon", NULL, NULL, BIT(ROTATE), parse_flag, FIELD(abandon), "",
      "Give up the prepared generation, which must not have been appended." },
    { "skip", "N[,N]...", NULL, BIT(ROTATE), cli_parse_text, FIELD(skip), "numbers of entries",
      "Serve without these entries on chain. If one was a real generation, its keys are lost." },
    { "withdraw", NULL, NULL, BIT(APPROVE), parse_flag, FIELD(withdraw), "",
      "Withdraw your approval of MEASUREMENT." },
    { "salvage", NULL, NULL, BIT(RESTORE), parse_flag, FIELD(salvage), "",
      "Restore the intact chunks of a damaged backup." },
    { "nonce", "N", NULL, BIT(RESTORE), cli_parse_u64, FIELD(nonce),
      "a number from 1 to 18446744073709551615", "Make a new text to sign for the same restore." },
    { "until", "N", NULL, BIT(ROTATE) | BIT(PERMIT), cli_parse_u64, FIELD(until_unix_s),
      "a time in Unix seconds", "The expiry in the text that --signature signs." },
    { "signature", "0x...", NULL,
      BIT(AUDIT) | BIT(ROTATE) | BIT(RESTORE) | BIT(PERMIT) | BIT(RECOVERY_RESUME) | AS_OWNER,
      cli_parse_text, FIELD(signature), "0x and hex digits",
      "The owner's signature of the text that the command has shown." },
};
const size_t ctl_option_count = sizeof(ctl_option_rows) / sizeof(ctl_option_rows[0]);

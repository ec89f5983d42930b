# SPDX-License-Identifier: Apache-2.0
"""libnovakms as a program outside this tree sees it: installed, found through pkg-config, with the
example of docs/developers/libnovakms.md as the program."""
import json
import os
import re
import shlex
import subprocess

import pytest

import harness
from harness import BUILD, ROOT
from sdk_drivers import first_key
from test_agent_app import signer_of

HEADERS = "".join(path.read_text() for path in ROOT.glob("src/client/libnovakms/novakms*.h"))


def run(*command, check=True, **env):
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False,
                          timeout=harness.DEADLINE_S, env=dict(os.environ, **env))
    assert not check or done.returncode == 0, done.stdout + done.stderr
    return done


def cache(name):
    found = re.search("^%s:[^=]*=(.*)$" % name, (BUILD / "CMakeCache.txt").read_text(), re.M)
    return found.group(1) if found else ""


def sanitizer_flags():
    """A program that loads an instrumented library must be linked with the same sanitizer."""
    kind = cache("NOVA_SANITIZE")
    return ["-fsanitize=" + {"address": "address,undefined"}.get(kind, kind)] if kind else []


@pytest.fixture(scope="module")
def sdk(tmp_path_factory):
    prefix = tmp_path_factory.mktemp("prefix")
    run("cmake", "--install", BUILD, "--prefix", prefix, "--component", "sdk")
    return prefix


@pytest.fixture(scope="module")
def pkg_config(sdk):
    pc, = sdk.rglob("novakms.pc")

    def ask(*arguments):
        return shlex.split(run("pkg-config", *arguments, "novakms",
                               PKG_CONFIG_PATH=str(pc.parent)).stdout)

    return ask


def page():
    return (ROOT / "docs/developers/libnovakms.md").read_text()


def examples():
    """The program, how an application in an enclave opens its client, and a named key."""
    found = re.findall(r"^```c\n(.*?)^```", page(), re.M | re.S)
    assert len(found) == 3 and found[0].count("\n") <= 40
    return found


def example():
    return examples()[0]


def app_file(directory):
    """The example's application file."""
    path = directory / "example.app"
    path.write_text("format=1\nderive_kdf=nova-v2\nkey='users secp256k1 per-user versions=1 current=1'\n"
                    "key='cards xaes-256-gcm per-user versions=1 current=1'\n")
    return path


def compile_with(directory, source, flags):
    program = directory / "app"
    (directory / "app.c").write_text(source)
    run(cache("CMAKE_C_COMPILER") or "cc", "-Wall", "-Wextra", "-Werror", "-std=c11", "-o", program,
        directory / "app.c", *sanitizer_flags(), *flags)
    return program


def shared(pkg_config):
    return pkg_config("--cflags", "--libs")


def static(pkg_config):
    return ["-l:libnovakms.a" if f == "-lnovakms" else f
            for f in pkg_config("--cflags", "--libs", "--static")]


@pytest.mark.parametrize("how", [shared, static], ids=["shared", "static"])
def test_the_example_runs(node, sdk, pkg_config, tmp_path, how):
    program = compile_with(tmp_path, example(), how(pkg_config))
    libdir, = {str(p.parent) for p in sdk.rglob("libnovakms.so")}
    linked = run("ldd", program, LD_LIBRARY_PATH=libdir).stdout
    assert ("libnovakms.so" in linked) == (how is shared)
    done = run(program, app_file(tmp_path), node.dir, LD_LIBRARY_PATH=libdir)
    wallet = run(harness.program("novakmsctl"), "--dev-dir", node.dir, "--json", "public-key",
                 "users#did%3Aprivy%3Aabc", "--version", 1)
    assert done.stdout == json.loads(wallet.stdout)["address"] + " has a card of 68 bytes\n"
    assert done.stderr == ""


def test_the_pages_build_command_is_one(sdk):
    target, = re.findall(r"ninja -C build (\w+)$", page(), re.M)
    built = run("ninja", "-C", BUILD, "-t", "query", "src/client/libnovakms/" + target).stdout
    assert "libnovakms.so" in built and "novakms_static" in built


def test_the_page_says_how_programs_find_the_library():
    """Only ldconfig tells the system's loader about a library that is new."""
    order = [page().find(line) for line in ("    cmake --install", "    ldconfig", "    cc -o app")]
    assert -1 < order[0] < order[1] < order[2]


def test_an_application_signs_through_odyn(node, sdk, pkg_config, tmp_path):
    """With the page's function, and no key in the program."""
    keys = tmp_path / "app.odyn"
    secret = (node.dir / "app.key").read_text().strip()
    keys.write_text(json.dumps({"wallet": "0x" + secret, "encryption": "0x" + 48 * "11"}))
    keys.chmod(0o600)
    with subprocess.Popen([harness.program("odyn-sim"), "--port", "0", "--key-file", keys],
                          stdout=subprocess.PIPE, text=True) as sim:
        try:
            url = re.search(r" url=(\S+)", sim.stdout.readline()).group(1)
            source = "#include <novakms.h>\n#include <stdio.h>\n"
            source += examples()[1].replace("http://127.0.0.1:18000", url) + """
                int main(int argc, char **argv) {
                    struct novakms_cfg cfg = { .dev_dir = argv[argc - 1] };
                    struct novakms *kms = open_in_enclave(&cfg);
                    struct novakms_result *me = NULL;
                    cfg.identity_path = "app.key";
                    if (kms == NULL || open_in_enclave(&cfg) != NULL) { return 1; }
                    novakms_whoami(kms, NULL, &me);
                    printf("app %d %s\\n", (int)me->caller.app_id, me->text);
                    novakms_free(&me);
                    novakms_close(&kms);
                    return 0;
                }
                """
            program = compile_with(tmp_path, source, static(pkg_config))
            done = run(program, node.dir)
            assert done.stdout == "app 1001 \n" and "Odyn has the identity" in done.stderr
        finally:
            sim.terminate()


NAMED_KEYS = r"""
#include <stdlib.h>
#include <string.h>

#define CHECK(condition) check((condition), #condition)
#define RESULT __attribute__((cleanup(novakms_free))) struct novakms_result *

static void check(bool holds, const char *condition) {
    if (!holds) {
        (void)fprintf(stderr, "failed: %s\n", condition);
        _Exit(1);
    }
}

static bool is_equal(struct novakms_span a, struct novakms_span b) {
    return a.len == b.len && memcmp(a.ptr, b.ptr, a.len) == 0;
}

static void use_data_keys_and_batches(struct novakms *kms) {
    const struct novakms_span row = novakms_text("row 1");
    RESULT key = NULL;
    const struct novakms_data_key_args generate = { .name = "cards",
                                                    .length = 16,
                                                    .associated_data = row };
    CHECK(novakms_generate_data_key(kms, &generate, &key) == NOVAKMS_OK);
    CHECK(key->bytes.len == 16 && key->ciphertext.len == 16 + NOVAKMS_CIPHERTEXT_OVERHEAD_BYTES);

    struct novakms_cipher_entry entries[3] = { { novakms_text("value"), row } };
    struct novakms_batch_cipher_args batch = { .name = "cards",
                                               .entries = entries,
                                               .entry_count = 1 };
    RESULT encrypted = NULL;
    RESULT rotated = NULL;
    RESULT rewrapped = NULL;
    CHECK(novakms_batch_encrypt(kms, &batch, &encrypted) == NOVAKMS_OK);
    CHECK(novakms_rotate_key(kms, &(struct novakms_rotate_key_args){ .name = "cards" }, &rotated) ==
          NOVAKMS_OK);
    entries[0].input = encrypted->items[0].bytes;
    CHECK(novakms_batch_rewrap(kms, &batch, &rewrapped) == NOVAKMS_OK);

    entries[0].input = rewrapped->items[0].bytes;
    entries[1] = (struct novakms_cipher_entry){ key->ciphertext, novakms_text("row 2") };
    entries[2] = (struct novakms_cipher_entry){ key->ciphertext, row };
    batch.entry_count = 3;
    RESULT plain = NULL;
    CHECK(novakms_batch_decrypt(kms, &batch, &plain) == NOVAKMS_OK && plain->item_count == 3);
    CHECK(is_equal(plain->items[0].bytes, novakms_text("value")) &&
          plain->item_key_versions[0] == 2);
    CHECK(plain->items[1].code == NOVAKMS_INVALID_ARGUMENT && plain->items[1].text[0] != '\0');
    CHECK(is_equal(plain->items[2].bytes, key->bytes) && plain->item_key_versions[2] == 1);
}

static void verify_a_statement(struct novakms *kms) {
    RESULT created = NULL;
    RESULT status = NULL;
    RESULT key = NULL;
    const struct novakms_create_key_args create = { .name = "wallet",
                                                    .type = NOVAKMS_KEY_TYPE_SECP256K1 };
    CHECK(novakms_create_key(kms, &create, &created) == NOVAKMS_OK);
    CHECK(novakms_get_public_key(kms, &(struct novakms_key_version_args){ .name = "wallet" },
                                 &key) == NOVAKMS_OK);
    CHECK(novakms_status(kms, NULL, &status) == NOVAKMS_OK &&
          status->statement_signer.len == NOVAKMS_WALLET_BYTES);
    char signer[NOVAKMS_WALLET_TEXT_BYTES] = "0x";
    for (size_t i = 0; i < NOVAKMS_WALLET_BYTES; i++) {
        (void)snprintf(signer + 2 + 2 * i, 3, "%02x",
                       (unsigned)((const uint8_t *)status->statement_signer.ptr)[i]);
    }

    const struct novakms_verify_args expected = { .signer = signer,
                                                  .app_id = 1001,
                                                  .name = "wallet" };
    struct novakms_statement statement = *key->statement;
    CHECK(novakms_statement_verify(&statement, &expected, NULL) == NOVAKMS_OK);
    const struct novakms_verify_args incomplete = { .signer = signer };
    CHECK(novakms_statement_verify(&statement, &incomplete, NULL) == NOVAKMS_INVALID_ARGUMENT);
    statement.version++;
    CHECK(novakms_statement_verify(&statement, &expected, NULL) == NOVAKMS_INVALID_ARGUMENT);
    statement.public_key_len = SIZE_MAX;
    CHECK(novakms_statement_verify(&statement, &expected, NULL) == NOVAKMS_INVALID_ARGUMENT);

    char name[256], text[NOVAKMS_STATEMENT_TEXT_BYTES];
    (void)snprintf(name, sizeof(name), "wallet#%0248d", 0);
    const struct novakms_key_version_args ask = { .name = name, .version = 1 };
    const struct novakms_verify_args child = { .signer = signer, .app_id = 1001, .name = name };
    novakms_free(&key);
    CHECK(novakms_get_public_key(kms, &ask, &key) == NOVAKMS_OK);
    CHECK(novakms_statement_verify(key->statement, &child, NULL) == NOVAKMS_OK);
    name[254] = '1';
    CHECK(novakms_statement_verify(key->statement, &child, NULL) == NOVAKMS_INVALID_ARGUMENT);
    CHECK(novakms_statement_format(key->statement, NOVAKMS_KEY_FORM_STATEMENT, text, NULL) ==
          NOVAKMS_INVALID_ARGUMENT);
}

int main(int argc, char **argv) {
    struct novakms *kms = NULL;
    CHECK(novakms_open(&(struct novakms_cfg){ .dev_dir = argv[argc - 1] }, &kms, NULL) ==
          NOVAKMS_OK);
    CHECK(encrypt_a_card(kms) != 0);
    use_data_keys_and_batches(kms);
    verify_a_statement(kms);
    novakms_close(&kms);
    return 0;
}
"""


def test_named_keys(node, pkg_config, tmp_path):
    """The page's function, and the calls that novakmsctl does not make."""
    program = compile_with(tmp_path, examples()[2] + NAMED_KEYS, static(pkg_config))
    assert run(program, node.dir).stdout == "4111 1111 1111 1111\n"


TAPROOT_AND_MACS = r"""
#include <novakms_app.h>
#include <stdio.h>
#include <string.h>

#define CHECK(condition) if (!(condition)) { (void)fputs(#condition "\n", stderr); return 1; }
#define RESULT __attribute__((cleanup(novakms_free))) struct novakms_result *

int main(int argc, char **argv) {
    struct novakms *kms = NULL;
    struct novakms_wallet wallet;
    char address[NOVAKMS_TAPROOT_ADDRESS_BYTES];
    RESULT signature = NULL;
    RESULT mac = NULL;
    RESULT valid = NULL;
    RESULT invalid = NULL;
    const struct novakms_app app = { .path = argv[1], .cfg.dev_dir = argv[argc - 1] };
    CHECK(novakms_connect(&app, &kms, NULL) == NOVAKMS_OK);
    CHECK(novakms_get_wallet(kms, "coins", novakms_text("ada"), &wallet, NULL) == NOVAKMS_OK);
    CHECK(novakms_get_taproot_address(kms, &wallet, NOVAKMS_BITCOIN_REGTEST, address, NULL) ==
          NOVAKMS_OK);
    const struct novakms_sign_schnorr_args sign = {
        .name = wallet.name, .version = wallet.version, .digest = { address, 32 }, .is_taproot = true };
    CHECK(novakms_sign_schnorr(kms, &sign, &signature) == NOVAKMS_OK);
    CHECK(memcmp(signature->public_key.ptr, wallet.public_key, wallet.public_key_len) == 0);

    const struct novakms_compute_mac_args compute = { .name = "hooks", .message = novakms_text("a") };
    CHECK(novakms_compute_mac(kms, &compute, &mac) == NOVAKMS_OK);
    struct novakms_verify_mac_args verify = {
        .name = "hooks", .message = compute.message, .mac = mac->bytes };
    CHECK(novakms_verify_mac(kms, &verify, &valid) == NOVAKMS_OK && valid->key_version == 1);
    verify.message = novakms_text("b");
    CHECK(novakms_verify_mac(kms, &verify, &invalid) == NOVAKMS_INVALID_ARGUMENT);

    RESULT key = NULL;
    struct novakms_statement statement;
    char json[NOVAKMS_STATEMENT_TEXT_BYTES];
    char error[NOVAKMS_TEXT_BYTES];
    const struct novakms_key_version_args own = { .name = wallet.name };
    struct novakms_verify_app_args expected = {
        .path = app.path, .name = "coins", .user_id = novakms_text("ada"), .signer = argv[2],
        .app_id = 1001 };
    CHECK(novakms_get_public_key(kms, &own, &key) == NOVAKMS_OK);
    CHECK(novakms_statement_write(key->statement, wallet.name, json, NULL) == NOVAKMS_OK);
    CHECK(novakms_statement_read_app(novakms_text(json), &expected, &statement, NULL) == NOVAKMS_OK);
    expected.user_id = novakms_text("bob");
    CHECK(novakms_statement_read_app(novakms_text(json), &expected, &statement, error) != NOVAKMS_OK);
    CHECK(strstr(error, "another key") != NULL && statement.public_key_len == 0);
    puts(address);
    novakms_close(&kms);
    return 0;
}
"""


def test_taproot_and_macs(node, sdk, pkg_config, tmp_path):
    path = tmp_path / "coins.app"
    path.write_text("format=1\nderive_kdf=nova-v2\nkey='coins secp256k1 per-user versions=1 current=1'\n"
                    "key='hooks hmac-sha256 versions=1 current=1'\n")
    program = compile_with(tmp_path, TAPROOT_AND_MACS, shared(pkg_config))
    libdir, = {str(p.parent) for p in sdk.rglob("libnovakms.so")}
    signer = signer_of(0, "--dev-dir", node.dir)
    assert run(program, path, signer, node.dir, LD_LIBRARY_PATH=libdir).stdout == run(
        harness.program("novakmsctl"), "--dev-dir", node.dir, "public-key", "coins#ada",
        "--version", "1", "--taproot", "--network", "regtest", "--format", "address").stdout


def test_the_example_says_what_is_wrong(sdk, pkg_config, tmp_path):
    program = compile_with(tmp_path, example(), static(pkg_config))
    for arguments, text in [([app_file(tmp_path), tmp_path], "node.json"), ([], "path must name"),
                            ([app_file(tmp_path)], "names no cluster"), ([tmp_path / "app.c"], "line ")]:
        done = run(program, *arguments, check=False)
        assert done.returncode == 1
        assert text in done.stderr and done.stderr.count("\n") == 1


@pytest.mark.parametrize("header", ["novakms.h", "novakms_generations.h", "novakms_keys.h",
                                    "novakms_usage.h", "novakms_children.h", "novakms_app.h"])
def test_the_header_alone_compiles_as_c_and_cpp(pkg_config, tmp_path, header):
    source = "#include <%s>\nint main(void) { return novakms_version() == 0; }\n" % header
    compile_with(tmp_path, source, static(pkg_config))
    (tmp_path / "app.cpp").write_text("#include <%s>\n" % header)
    run("g++", "-Wall", "-Wextra", "-Wpedantic", "-Werror", "-fsyntax-only",
        tmp_path / "app.cpp", *pkg_config("--cflags"))


def test_the_generated_stubs_compile(node, sdk, pkg_config, tmp_path):
    source = """
        #include <novakms.h>
        #include <novakms/v1/kms.pb-c.h>
        #include <stdio.h>
        static void answered(const Novakms__V1__WhoAmIResponse *answer, void *data) {
            *(unsigned long *)data = answer == NULL ? 0 : (unsigned long)answer->app_id;
        }
        int main(int argc, char **argv) {
            struct novakms_cfg cfg = { .dev_dir = argv[argc - 1] };
            struct novakms *kms = NULL;
            if (novakms_open(&cfg, &kms, NULL) != NOVAKMS_OK) { return 1; }
            Novakms__V1__WhoAmIRequest request = NOVAKMS__V1__WHO_AM_IREQUEST__INIT;
            unsigned long app_id = 0;
            novakms__v1__kms_service__who_am_i(
                novakms_channel_service(kms, &novakms__v1__kms_service__descriptor), &request,
                answered, &app_id);
            while (novakms_poll(kms, 1000) > 0) { }
            printf("%lu\\n", app_id);
            novakms_close(&kms);
            return 0;
        }
        """
    for how in (shared, static):
        program = compile_with(tmp_path, source, how(pkg_config) + ["-lprotobuf-c"])
        libdir, = {str(p.parent) for p in sdk.rglob("libnovakms.so")}
        assert int(run(program, node.dir, LD_LIBRARY_PATH=libdir).stdout) > 0


# A request with the layout and the symbols of release 0.1.0, followed by what reads as generation 1.
STUBS_OF_0_1 = r"""
#include <novakms.h>
#include <novakms/v1/kms.pb-c.h>
#include <stdio.h>
__asm__(".symver old_descriptor, novakms__v1__derive_request__descriptor@NOVAKMS_0");
__asm__(".symver old_init, novakms__v1__derive_request__init@NOVAKMS_0");
extern const ProtobufCMessageDescriptor old_descriptor;
void old_init(void *request);
static struct {
    ProtobufCMessage base;
    ProtobufCBinaryData path, context;
    uint32_t length, kdf, beyond;
} old = { .base = { &old_descriptor, 0, NULL }, .beyond = 1 };
static void print(ProtobufCBinaryData key) {
    for (size_t i = 0; i < key.len; i++) { printf("%02x", key.data[i]); }
    puts("");
}
static void one(const Novakms__V1__DeriveResponse *out, void *data) {
    if (out && !data) { print(out->key); }
}
static void all(const Novakms__V1__BatchDeriveResponse *out, void *data) {
    if (out && !data) { print(out->items[0]->key); }
}
int main(int argc, char **argv) {
    struct novakms_cfg cfg = { .dev_dir = argv[argc - 1] };
    struct novakms *kms = NULL;
    if (novakms_open(&cfg, &kms, NULL) != NOVAKMS_OK) { return 1; }
    ProtobufCService *service = novakms_channel_service(kms, &novakms__v1__kms_service__descriptor);
    Novakms__V1__DeriveRequest *request = (void *)&old;
    Novakms__V1__BatchDeriveRequest batch = NOVAKMS__V1__BATCH_DERIVE_REQUEST__INIT;
    batch.n_items = 1;
    batch.items = &request;
    for (int i = 0; i < 2; i++) {
        old.path = (ProtobufCBinaryData){ 11, (uint8_t *)"signing-key" };
        old.context = (ProtobufCBinaryData){ 8, (uint8_t *)"payments" };
        old.kdf = NOVAKMS__V1__KDF__KDF_NOVA_V2;
        novakms__v1__kms_service__derive(service, request, one, NULL);
        novakms__v1__kms_service__batch_derive(service, &batch, all, NULL);
        while (novakms_poll(kms, 1000) > 0) { }
        old_init(&old);
    }
    novakms_close(&kms);
    return old.beyond != 1;
}
"""


def test_a_program_linked_with_the_stubs_of_0_1_gets_the_same_key(node, sdk, pkg_config, tmp_path):
    program = compile_with(tmp_path, STUBS_OF_0_1, shared(pkg_config) + ["-lprotobuf-c"])
    libdir, = {str(p.parent) for p in sdk.rglob("libnovakms.so")}
    assert run(program, node.dir, LD_LIBRARY_PATH=libdir).stdout.split() == 4 * [first_key(node)]


# Prints the encoding of a request with the layout and the symbols of release 0.2.0.
STUBS_OF_0_2 = r"""
#include <protobuf-c/protobuf-c.h>
#include <stdio.h>
__asm__(".symver old_init, novakms__v1__rotate_key_request__init@NOVAKMS_0");
__asm__(".symver old_pack, novakms__v1__rotate_key_request__pack@NOVAKMS_0");
void old_init(void *request);
size_t old_pack(const void *request, uint8_t *out);
int main(void) {
    struct { ProtobufCMessage base; const char *name; uint32_t from_version, which, generation; } old;
    uint8_t bytes[32];
    old_init(&old);
    old.name = "k";
    old.from_version = 7;
    old.which = 3;
    for (size_t i = 0, len = old_pack(&old, bytes); i < len; i++) { printf("%02x", bytes[i]); }
    return 0;
}
"""


def test_a_program_linked_with_the_stubs_of_0_2_confirms_no_rotation(sdk, pkg_config, tmp_path):
    program = compile_with(tmp_path, STUBS_OF_0_2, shared(pkg_config))
    libdir, = {str(p.parent) for p in sdk.rglob("libnovakms.so")}
    assert run(program, LD_LIBRARY_PATH=libdir).stdout == "0a016b" "1007" "1800"


# The same for a request of release 0.3.0 or 0.5.0, followed by bytes that would read as a new field.
STUBS_OF_0_3 = r"""
#include <novakms/v1/keys.pb-c.h>
#include <stdio.h>
#include <string.h>
__asm__(".symver old_init, novakms__v1__REQUEST_request__init@NOVAKMS_0");
__asm__(".symver old_pack, novakms__v1__REQUEST_request__pack@NOVAKMS_0");
void old_init(void *request);
size_t old_pack(const void *request, uint8_t *out);
int main(void) {
    struct { ProtobufCMessage base; const char *name; FIELDS; uint32_t beyond; } old;
    uint8_t bytes[32];
    memset(&old, 1, sizeof(old));
    old_init(&old);
    old.name = "k";
    VALUES;
    for (size_t i = 0, len = old_pack(&old, bytes); i < len; i++) { printf("%02x", bytes[i]); }
    return old.beyond != 0x01010101;
}
"""
TWO_STRINGS = ("ProtobufCBinaryData a, b", 'old.a = (ProtobufCBinaryData){ 1, (uint8_t *)"a" }; '
               'old.b = (ProtobufCBinaryData){ 1, (uint8_t *)"b" }', "120161" "1a0162")


@pytest.mark.parametrize("name, fields, values, encoded", [
    ("encrypt", *TWO_STRINGS), ("rewrap", *TWO_STRINGS),
    ("generate_data_key", "uint32_t length; ProtobufCBinaryData b",
     'old.length = 7; old.b = (ProtobufCBinaryData){ 1, (uint8_t *)"b" }', "1007" "1a0162"),
    ("list_keys", "uint32_t limit, padding", "old.limit = 7; old.padding = 1", "1007"),
    ("get_public_key", "uint32_t version, padding", "old.version = 7", "1007"),
    ("sign", "uint32_t v; ProtobufCBinaryData a; int flag, padding", "old.flag = 1", "2001"),
    ("sign_schnorr", "uint32_t v; ProtobufCBinaryData a; int flag; ProtobufCBinaryData b",
     'old.b = (ProtobufCBinaryData){ 1, (uint8_t *)"b" }', "2a0162"),
    ("get_schnorr_key", "uint32_t v, flag; ProtobufCBinaryData a; int n, padding", "old.n = 3", "2803"),
    ("batch_cipher", "size_t count; void *entries", "Novakms__V1__BatchCipherEntry e = "
     "NOVAKMS__V1__BATCH_CIPHER_ENTRY__INIT, *all = &e; old.count = 1; old.entries = &all", "1200")])
def test_a_program_linked_with_released_stubs_sends_no_new_field(sdk, pkg_config, tmp_path, name, fields,
                                                                 values, encoded):
    source = STUBS_OF_0_3.replace("REQUEST", name).replace("FIELDS", fields).replace("VALUES", values)
    program = compile_with(tmp_path, source, shared(pkg_config) + ["-lprotobuf-c"])
    libdir, = {str(p.parent) for p in sdk.rglob("libnovakms.so")}
    assert run(program, LD_LIBRARY_PATH=libdir).stdout == "0a016b" + encoded


def exported(nm_options, path):
    lines = run("nm", *nm_options, "--defined-only", path).stdout.splitlines()
    names = {line.split()[2].split("@")[0] for line in lines if len(line.split()) == 3}
    assert "novakms__v1__kms_service__derive" in names
    return {n for n in names if not n.startswith(("novakms__v1__", "NOVAKMS_"))}


def test_the_command_line_installs_with_its_pages(tmp_path):
    run("cmake", "--install", BUILD, "--prefix", tmp_path, "--component", "ctl")
    assert run(tmp_path / "bin/novakmsctl", "--version").stdout.startswith("novakmsctl ")
    assert (tmp_path / "share/man/man1/novakmsctl.1").exists()
    assert (tmp_path / "share/bash-completion/completions/novakmsctl").exists()


def test_only_the_public_functions_can_be_seen(sdk):
    declared = set(re.findall(r"\b(novakms_[a-z_]+)\((?!\*)", HEADERS))
    declared |= set(re.findall(r"^#define novakms_\w+ (novakms_\w+)$", HEADERS, re.M))
    so, = [p for p in sdk.rglob("libnovakms.so.*") if not p.is_symlink()]
    archive, = sdk.rglob("libnovakms.a")
    instrumented = {n for n in exported(["-D"], so) if n.startswith("__")}  # A sanitizer's own.
    assert exported(["-D"], so) - instrumented == declared
    assert {n for n in exported(["-g"], archive) if not n.startswith("__")} == declared

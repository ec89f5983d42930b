# SPDX-License-Identifier: Apache-2.0
"""novakmsctl against a real node: what it prints, byte for byte, and its exit codes."""
import base64
import json
import os
import re
import resource
import socket
import ssl
import subprocess
import time

import pytest

import harness
from harness import ROOT, program
from scenario import run_bytes

DONE, OTHER, USAGE, NOT_FOUND, PERMISSION, UNAVAILABLE = range(6)
COMMANDS = ["derive", "put", "get", "delete", "list", "batch", "whoami", "status", "nodes", "identity",
            "request", "custodian",
            "certificate", "backup", "restore", "permit", "recovery", "key", "public-key", "verify",
            "verify-statement", "sign", "encrypt", "decrypt", "rewrap", "mac", "verify-mac",
            "secret", "rotate", "anchor", "exit",
            "approve", "audit", "usage", "doctor", "upgrade", "recover", "cluster", "app"]
GROUPS = {"cluster": ["init"],
          "custodian": ["sync"],
          "exit": ["kit", "open"],
          "app": ["init", "pin", "show", "check", "create", "allow", "grants", "revoke", "delay",
                  "transfer", "serve", "suspend", "registrar", "key"],
          "app key": ["add", "import", "rotate", "activate", "retire", "sync"],
          "recovery": ["status", "fetch", "check", "give", "resume"],
          "key": ["create", "rotate", "disable", "enable", "show", "list"],
          "request": ["show", "sign"],
          "secret": ["set", "list", "delete"]}
BINARY = bytes(range(256)) + b"\n\0\n"


def run(*arguments, stdin=b"", **env):
    return run_bytes(program("novakmsctl"), *arguments, stdin=stdin, code=None,
                     env=harness.plain_environment(env))


@pytest.fixture
def ctl(node):
    def call(*arguments, code=DONE, **options):
        done = run("--dev-dir", node.dir, *arguments, **options)
        assert done.returncode == code, (done.returncode, done.stderr)
        assert_one_sentence(done, code)
        return done.stdout

    return call


@pytest.fixture
def held():
    with harness.held_address() as address:
        yield address


def assert_one_sentence(done, code):
    if code == DONE:
        assert done.stderr == b""
    else:
        assert re.fullmatch(rb"novakmsctl: [^\n]+\n", done.stderr), done.stderr


def fails(code, *arguments, **options):
    done = run(*arguments, **options)
    assert done.returncode == code, (done.returncode, done.stderr)
    assert_one_sentence(done, code)
    return done.stderr.decode()


def as_json(output):
    assert output.count(b"\n") == 1 and output.endswith(b"\n")
    return json.loads(output)


def test_a_silent_name_server_does_not_outlast_the_timeout(node):
    text = fails(UNAVAILABLE, "--server", "kms.test:1", "--server-wallet", node.wallet, "--timeout",
                 "200ms", "status", **harness.preload("mutenames.so"))
    assert re.search(r"within \d+ ms", text), text


@pytest.mark.parametrize("closed", ["<&-", ">&-", "2>&-", "<&- >&- 2>&-"])
def test_closed_standard_descriptors(node, closed):
    command = '"$0" --dev-dir "$1" put closed v ' + closed
    assert subprocess.run(["bash", "-c", command, program("novakmsctl"), node.dir],
                          timeout=harness.DEADLINE_S, check=False).returncode == DONE


@pytest.mark.parametrize("words, closed", [(["put", "closed", "-"], "<&-"), (["get", "closed"], ">&-"),
                                           (["get", "closed", "--json"], ">&-"), (["status"], ">&-")],
                         ids=" ".join)
def test_a_closed_descriptor_that_is_needed(node, ctl, words, closed):
    ctl("put", "closed", "value")
    done = subprocess.run(["bash", "-c", '"$@" ' + closed, "bash", program("novakmsctl"), "--dev-dir",
                           node.dir, *words], capture_output=True, check=False,
                          timeout=harness.DEADLINE_S, env=harness.plain_environment())
    assert done.returncode != DONE and done.stdout == b""
    assert_one_sentence(done, done.returncode)
    assert b"closed" in done.stderr
    assert ctl("get", "closed") == b"value"


# --- keys --------------------------------------------------------------------------------------------

def test_derive_formats(ctl):
    hexed = ctl("derive", "p", "--format", "hex")
    assert re.fullmatch(rb"[0-9a-f]{64}\n", hexed)
    key = bytes.fromhex(hexed.decode())
    assert ctl("derive", "p") == hexed
    assert ctl("derive", "p", "--format", "raw") == key
    assert ctl("derive", "p", "--format=base64") == base64.b64encode(key) + b"\n"
    assert as_json(ctl("derive", "p", "--json")) == {"key": key.hex(), "format": "hex"}
    assert as_json(ctl("derive", "p", "--json", "--format", "base64")) == {
        "key": base64.b64encode(key).decode(), "format": "base64"}


@pytest.mark.parametrize("length", [1, 32, 33, 1024])
def test_derive_length(ctl, length):
    assert len(ctl("derive", "p", "--length", length, "--format", "raw")) == length


def test_derive_context_and_kdf(ctl):
    assert ctl("derive", "a", "--context", "b") == ctl("derive", "a:b")
    assert ctl("derive", "a", "--context", "b", "--kdf", "nova-v1") == ctl("derive", "a:b")
    assert ctl("derive", "a", "--context", "b", "--kdf", "nova-v2") != ctl(
        "derive", "a:b", "--kdf", "nova-v2")
    assert ctl("derive", "a", "--context", "") == ctl("derive", "a")


def test_a_default_kdf_in_the_environment(ctl):
    v1, v2 = (ctl("derive", "p", "--kdf", kdf) for kdf in ("nova-v1", "nova-v2"))
    assert ctl("derive", "p") == v1 != v2 == ctl("derive", "p", NOVAKMS_KDF="nova-v2")
    assert ctl("derive", "p", "--kdf", "nova-v1", NOVAKMS_KDF="nova-v2") == v1
    items = ctl("batch", "derive", "-", stdin=b'[{"path": "p"}, {"path": "p", "kdf": "nova-v1"}]',
                NOVAKMS_KDF="nova-v2")
    assert [item["key"].encode() + b"\n" for item in as_json(items)["items"]] == [v2, v1]
    ctl("derive", "p", NOVAKMS_KDF="nova-2", code=USAGE)


def test_derive_refused_by_the_node(ctl):
    ctl("derive", " ", code=USAGE)
    ctl("derive", "data_key", code=USAGE)


# --- values ------------------------------------------------------------------------------------------

def test_values_are_bytes(ctl, tmp_path):
    file = tmp_path / "in"
    file.write_bytes(BINARY)
    assert ctl("put", "from-file", "--file", file) == b""
    assert ctl("get", "from-file") == BINARY
    assert ctl("put", "from-stdin", "-", stdin=BINARY) == b""
    assert ctl("get", "from-stdin") == BINARY
    assert ctl("put", "argument", "text without newline") == b""
    assert ctl("get", "argument") == b"text without newline"
    ctl("put", "hexed", BINARY.hex(), "--format", "hex")
    assert ctl("get", "hexed", "--format", "hex") == BINARY.hex().encode() + b"\n"
    ctl("put", "based", base64.b64encode(BINARY).decode(), "--format", "base64")
    assert ctl("get", "based") == BINARY
    ctl("put", "hexed", "-", "--format", "hex", stdin=BINARY.hex().encode() + b"\n")
    assert ctl("get", "hexed") == BINARY
    file.write_bytes(base64.b64encode(BINARY))
    ctl("put", "based", "--file", file, "--format", "base64")
    assert ctl("get", "based") == BINARY
    for text in (b"xyz", b"00\x00", b"000"):
        ctl("put", "hexed", "-", "--format", "hex", stdin=text, code=USAGE)
    ctl("put", "empty", "-")
    assert ctl("get", "empty") == b""
    ctl("put", "dashes", "--", "--value")
    assert ctl("get", "dashes") == b"--value"


@pytest.mark.parametrize("name, text", [
    ("hex", b"\xef\xbb\xbf000aff"), ("hex", b"000a\r\nff\r\n"), ("hex", b"00 0a ff"),
    ("hex", b"0x000AFF"), ("HEX", b"000aff"), ("hex\r", b"000aff"), ("base64", b"AA\nr/\n"),
    ("base64", b"AAr/\r\n"), ("Base64", b"AAr_")])
def test_hex_and_base64_as_editors_and_windows_write_them(ctl, name, text):
    ctl("put", "edited", "-", "--format", name, stdin=text)
    assert ctl("get", "edited") == b"\0\n\xff"


def test_utf16_is_named(node):
    assert "save it as UTF-8" in fails(USAGE, "--dev-dir", node.dir, "put", "k", "-", "--format", "hex",
                                       stdin="00ff".encode("utf-16"))


def test_get_to_a_file(ctl, tmp_path):
    out = tmp_path / "out"
    ctl("put", "k", "-", stdin=BINARY)
    assert ctl("get", "k", "--out", out) == b""
    assert out.read_bytes() == BINARY
    assert out.stat().st_mode & 0o777 == 0o600
    told = as_json(ctl("get", "k", "--out", out, "--json"))
    assert "value" not in told, "it is in the file, and need not be in a log"
    assert (told["file"], told["format"]) == (str(out), "raw")
    assert out.read_bytes() == BINARY
    ctl("get", "k", "--out", out, "--format", "hex")
    assert out.read_bytes() == BINARY.hex().encode() + b"\n"
    ctl("get", "k", "--out", out)
    ctl("get", "absent", "--out", out, code=NOT_FOUND)
    assert out.read_bytes() == BINARY, "nothing was read, so nothing may be written"
    ctl("get", "k", "--out", tmp_path / "no" / "such" / "dir", code=OTHER)


def test_out_to_standard_output(ctl, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ctl("put", "k", "-", stdin=BINARY)
    assert ctl("get", "k", "--out", "-") == ctl("get", "k", "--out", "/dev/stdout") == BINARY
    assert not list(tmp_path.iterdir()), "no file has that name"


def test_a_full_disk_leaves_the_old_secret(node, ctl, tmp_path):
    """Files may not grow over 8 bytes here, which is to a writer what a full disk is."""
    out = tmp_path / "secret"
    out.write_bytes(b"old")
    ctl("put", "k", "a longer new value")
    done = subprocess.run([program("novakmsctl"), "--dev-dir", node.dir, "get", "k", "--out", out],
                          preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (8, 8)),
                          restore_signals=False, capture_output=True, check=False,
                          timeout=harness.DEADLINE_S, env=harness.plain_environment())
    assert done.returncode == OTHER and out.read_bytes() == b"old"
    assert b"Nothing there was changed" in done.stderr
    assert list(tmp_path.iterdir()) == [out], "nothing is left beside it"


def test_get_json(ctl):
    ctl("put", "k", "-", "--ttl", "1h", stdin=BINARY)
    value = as_json(ctl("get", "k", "--json"))
    assert base64.b64decode(value["value"]) == BINARY and value["format"] == "base64"
    assert re.fullmatch("[0-9]+", value["stamp"]["hlc"])
    assert re.fullmatch("[0-9a-f]{32}", value["stamp"]["writer"])
    written_ms = int(value["stamp"]["hlc"]) >> 16
    assert value["expires_unix_ms"] == written_ms + 3600 * 1000
    stamp = as_json(ctl("put", "k", "v", "--json"))["stamp"]
    assert int(stamp["hlc"]) > int(value["stamp"]["hlc"])
    assert as_json(ctl("get", "k", "--json"))["expires_unix_ms"] == 0


def test_data_is_never_changed(ctl):
    """Blanks, quotes, line ends and byte-order marks of a value or a key are somebody's data."""
    data = " '\ufeffvalue' \r\n"
    ctl("put", data, data)
    assert ctl("get", data) == data.encode()
    ctl("put", data, "-", stdin=data.encode())
    assert ctl("get", data) == data.encode()
    ctl("delete", data)


@pytest.mark.parametrize("text, ms", [("600500ms", 600500), ("90s", 90000), ("10m", 600000),
                                      ("2h", 7200000), ("3650d", 3650 * 86400000)])
def test_ttl_units(ctl, text, ms):
    ctl("put", "ttl", "v", "--ttl", text)
    value = as_json(ctl("get", "ttl", "--json"))
    assert value["expires_unix_ms"] - (int(value["stamp"]["hlc"]) >> 16) == ms


@pytest.mark.parametrize("text", ["0s", "10", "m", "1.5h", "-1s", "3651d", "99999999999999999999s",
                                  "1 s", "10M", "", "1w", "0x1s"])
def test_an_invalid_ttl(ctl, text):
    ctl("put", "ttl", "v", "--ttl=" + text, code=USAGE)


def test_value_expires(ctl):
    ctl("put", "short", "v", "--ttl", "1ms")
    ctl("get", "short", code=NOT_FOUND)


def test_delete(ctl):
    ctl("put", "gone", "v")
    assert as_json(ctl("delete", "gone", "--json"))["existed"] is True
    assert as_json(ctl("delete", "gone", "--json"))["existed"] is False
    assert ctl("delete", "gone") == b""
    ctl("get", "gone", code=NOT_FOUND)


def test_value_over_the_limit(ctl, tmp_path):
    file = tmp_path / "big"
    file.write_bytes(bytes(1 << 20))
    ctl("put", "big", "--file", file)
    assert ctl("get", "big") == bytes(1 << 20)
    file.write_bytes(bytes((1 << 20) + 1))
    ctl("put", "big", "--file", file, code=OTHER)
    file.write_bytes(bytes(6 << 20))
    ctl("put", "big", "--file", file, code=OTHER)
    ctl("put", "big", "--file", tmp_path / "absent", code=OTHER)
    ctl("delete", "big")


# --- lists -------------------------------------------------------------------------------------------

def test_list(ctl):
    keys = ["list/%04d" % i for i in range(30)]
    for key in keys:
        ctl("put", key, "v")
    assert ctl("list", "--prefix", "list/") == "".join(k + "\n" for k in keys).encode()
    assert ctl("list", "--prefix", "list/", "--limit", 2) == b"list/0000\nlist/0001\n"
    assert ctl("list", "--prefix", "no such") == b""
    entries = as_json(ctl("list", "--prefix", "list/", "--limit", 1, "--json"))["entries"]
    assert [(e["key"], e["format"], e["value_bytes"]) for e in entries] == [("list/0000", "raw", 1)]
    assert as_json(ctl("list", "--prefix", "no such", "--json")) == {"entries": []}


def test_a_nodes_key_in_place_of_an_applications(node):
    """It works, and finds nothing: that must not look like lost data."""
    where = ["--dev-dir", node.dir, "--identity", node.dir / "node.key"]
    done = run(*where, "list")
    assert (done.returncode, done.stdout) == (DONE, b"") and b"KMS node's key" in done.stderr
    assert "KMS node's key" in fails(NOT_FOUND, *where, "get", "k")


def test_a_key_that_holds_nothing_is_named(node):
    assert '"no/such"' in fails(NOT_FOUND, "--dev-dir", node.dir, "get", "no/such")


def test_list_of_several_pages(node, ctl, app, kms):
    """More keys than one answer holds (1000)."""
    # The sample application's own wallet is the one of --dev-dir; fill through the protocol.
    keys = ["page/%05d" % i for i in range(1100)]
    secret = (node.dir / "app.key").read_text().strip()
    wallet = harness.Wallet(bytes.fromhex(secret.removeprefix("0x")))
    with node.connect(wallet) as conn:
        for start in range(0, len(keys), 256):
            conn.call("BatchPut", entries=[{"key": k.encode(), "value": b"v"}
                                           for k in keys[start:start + 256]])
        assert ctl("list", "--prefix", "page/").decode().splitlines() == keys
        assert len(ctl("list", "--prefix", "page/", "--limit", 1001).splitlines()) == 1001
        for key in keys:
            conn.call("Delete", key=key.encode())


def test_binary_keys(ctl):
    key = b"bin/\n\0\xff\\"
    ctl("put", key.hex(), "v", "--key-format", "hex")
    assert ctl("get", base64.b64encode(key).decode(), "--key-format", "base64") == b"v"
    assert ctl("list", "--prefix", "bin/") == b"bin/\\x0a\\x00\\xff\\x5c\n"
    prefix = b"bin/".hex()
    assert ctl("list", "--prefix", prefix, "--key-format", "hex") == key.hex().encode() + b"\n"
    entry, = as_json(ctl("list", "--prefix", "bin/", "--json"))["entries"]
    assert entry["format"] == "base64" and base64.b64decode(entry["key"]) == key
    ctl("put", "bin/zé", "v")
    assert ctl("list", "--prefix", "bin/z") == "bin/zé\n".encode()
    assert as_json(ctl("list", "--prefix", "bin/z", "--json"))["entries"][0]["key"] == "bin/zé"
    ctl("delete", key.hex(), "--key-format", "hex")
    ctl("delete", "bin/zé")


@pytest.mark.parametrize("name, text", [("hex", "0"), ("hex", "0g"), ("base64", "AAA"),
                                        ("base64", "AB=="), ("base64", "A==="), ("base64", "A A=")])
def test_keys_that_do_not_decode(ctl, name, text):
    ctl("get", text, "--key-format", name, code=USAGE)
    ctl("put", "k", text, "--format", name, code=USAGE)


# --- who and where -----------------------------------------------------------------------------------

def test_whoami(node, ctl):
    me = as_json(ctl("whoami", "--json"))
    wallet = run("identity", "show", node.dir / "app.key").stdout.decode().strip()
    assert me["wallet"] == wallet
    assert me["app_id"] > 0 and me["is_kms_member"] is False
    assert wallet.encode() in ctl("whoami")


def test_ids_above_2_to_the_53_keep_their_digits(node, tmp_path):
    """As strings: most readers of JSON have no such numbers."""
    wallet = harness.Wallet()
    key = tmp_path / "key"
    key.write_text(wallet.key.hex())
    key.chmod(0o600)
    node.enrol(wallet, app_id=2 ** 53 + 1)
    node.connect_until_known(wallet).close()
    me = as_json(run("--dev-dir", node.dir, "--identity", key, "whoami", "--json").stdout)
    assert me["app_id"] == str(2 ** 53 + 1)


def test_status_and_nodes_without_an_identity(node):
    where = ["--server", node.info["rpc"], "--server-wallet", node.wallet]
    status = run(*where, "status", "--json")
    assert status.returncode == DONE, status.stderr
    status = as_json(status.stdout)
    assert status["serving"] is True and status["wallet"] == node.wallet
    assert status["chain_id"] == harness.CHAIN_ID
    nodes = as_json(run(*where, "nodes", "--json").stdout)["nodes"]
    assert [n["wallet"] for n in nodes if n["is_self"]] == [node.wallet]
    assert node.wallet.encode() in run(*where, "nodes").stdout
    assert b"serving      yes\n" in run(*where, "status").stdout
    assert "--identity" in fails(USAGE, *where, "whoami")


def test_environment(node):
    env = {"NOVAKMS_SERVER": node.info["rpc"], "NOVAKMS_SERVER_WALLET": node.wallet,
           "NOVAKMS_IDENTITY": str(node.dir / "app.key"), "NOVAKMS_TIMEOUT": "1m",
           "NOVAKMS_CHAIN_ID": str(harness.CHAIN_ID)}
    assert run("whoami", **env).returncode == DONE
    env["NOVAKMS_SERVER_WALLET"] = "0x" + "11" * 20
    assert run("whoami", **env).returncode == PERMISSION
    assert run("whoami", "--server-wallet", node.wallet, **env).returncode == DONE
    del env["NOVAKMS_SERVER_WALLET"]
    env["NOVAKMS_REGISTRY"] = str(node.registry_path) + "\r"  # Of a file saved on Windows.
    assert run("whoami", **env).returncode == DONE
    assert run("whoami", NOVAKMS_DEV_DIR=str(node.dir)).returncode == DONE
    assert "NOVAKMS_TIMEOUT" in fails(USAGE, "whoami", NOVAKMS_TIMEOUT="soon")
    assert run("--help", NOVAKMS_TIMEOUT="soon").returncode == DONE
    env["NOVAKMS_TIMEOUT"] = "soon"
    assert run("whoami", "--timeout", "10s", **env).returncode == DONE


def test_dev_dir_overrides_the_environment(node, tmp_path):
    """A test must not write to the node, or as the wallet, that the shell is set up for."""
    key = tmp_path / "key"
    run("identity", "new", key)
    with socket.create_server(("127.0.0.1", 0)) as production:
        address = "127.0.0.1:%d" % production.getsockname()[1]
        env = {"NOVAKMS_SERVER": address, "NOVAKMS_SERVER_WALLET": "0x" + "11" * 20,
               "NOVAKMS_IDENTITY": str(key), "NOVAKMS_CHAIN_ID": "1", "NOVAKMS_KMS_APP_ID": "7",
               "NOVAKMS_REGISTRY": "0x" + "22" * 20, "NOVAKMS_RPC_URL": "http://" + address}
        assert run("--dev-dir", node.dir, "put", "scratch", "v", **env).returncode == DONE
        production.setblocking(False)
        with pytest.raises(BlockingIOError):
            production.accept()
    assert run("--dev-dir", node.dir, "get", "scratch").stdout == b"v"
    assert run("--dev-dir", node.dir, "whoami", NOVAKMS_TIMEOUT="soon").returncode == USAGE


def test_a_server_wallet_is_the_only_one(node):
    """The registry of the environment would let in every other member."""
    where = {"NOVAKMS_SERVER": node.info["rpc"], "NOVAKMS_REGISTRY": str(node.registry_path),
             "NOVAKMS_CHAIN_ID": str(harness.CHAIN_ID)}
    assert run("status", **where).returncode == DONE
    assert run("status", "--server-wallet", "0x" + "11" * 20, **where).returncode == PERMISSION


def test_a_wallet_that_is_not_registered(node, tmp_path):
    key = tmp_path / "key"
    assert run("identity", "new", key).returncode == DONE
    text = fails(PERMISSION, "--dev-dir", node.dir, "--identity", key, "derive", "p")
    assert "not registered" in text and "another --identity" in text


def test_another_chain(node):
    fails(PERMISSION, "--dev-dir", node.dir, "--chain-id", "1", "whoami")


def test_nobody_listens(node, held):
    where = ["--server", held, "--server-wallet", node.wallet]
    assert "start the node" in fails(UNAVAILABLE, *where, "status")
    done = run(*where, "status", "--json")
    assert as_json(done.stdout)["error"]["code"] == "UNAVAILABLE"
    assert_one_sentence(done, UNAVAILABLE)
    both = "%s,%s" % (held, node.info["rpc"])
    assert run("--server", both, "--server-wallet", node.wallet, "status").returncode == DONE


def test_a_server_that_says_nothing(node):
    with socket.create_server(("127.0.0.1", 0)) as server:
        fails(UNAVAILABLE, "--server", "127.0.0.1:%d" % server.getsockname()[1], "--server-wallet",
              node.wallet, "--timeout", "100ms", "status")


def test_durability_without_peers(ctl):
    ctl("put", "k", "v", "--durability", "quorum")
    ctl("put", "k", "v", "--durability", "one-peer", code=OTHER)
    ctl("put", "k", "v", "--durability", "local")


def test_a_default_durability_in_the_environment(ctl):
    """A single node refuses one-peer, which shows that it was asked for."""
    for words in ["put", "k", "v"], ["delete", "k"], ["batch", "put", "-"]:
        more = {"NOVAKMS_DURABILITY": "one-peer", "stdin": b'[{"key": "k", "value": "v"}]'}
        ctl(*words, code=OTHER, **more)
        ctl(*words, "--durability", "local", **more)


def test_a_rate_limit_is_reported(make_node):
    node = make_node(RATE_LIMIT_PER_MINUTE=1)
    codes = []
    for _ in range(3):
        done = run("--dev-dir", node.dir, "derive", "p", "--json")
        codes.append(done.returncode)
    assert codes[0] == DONE and codes[-1] == OTHER
    error = as_json(done.stdout)["error"]
    assert error["code"] == "RESOURCE_EXHAUSTED" and error["retry_after_ms"] > 0
    assert len(re.findall(rb"try again in \d+ s\b", done.stderr)) == 1


def test_an_invalid_dev_dir(tmp_path):
    assert "node.json" in fails(UNAVAILABLE, "--dev-dir", tmp_path, "whoami")
    (tmp_path / "node.json").write_text('{"rpc":')
    assert "node.json" in fails(USAGE, "--dev-dir", tmp_path, "whoami")


# --- identities --------------------------------------------------------------------------------------

def test_identity(tmp_path):
    key = tmp_path / "key"
    made = run("identity", "new", key)
    assert re.fullmatch(rb"0x[0-9a-f]{40}\n", made.stdout)
    assert key.stat().st_mode & 0o777 == 0o600
    assert run("identity", "show", key).stdout == made.stdout
    assert as_json(run("identity", "show", key, "--json").stdout) == {
        "wallet": made.stdout.decode().strip(), "file": str(key)}
    secret = key.read_text().strip()
    before = key.read_bytes()
    fails(OTHER, "identity", "new", key)
    assert key.read_bytes() == before, "a key file is never overwritten"
    fails(NOT_FOUND, "identity", "show", tmp_path / "absent")
    key.chmod(0o644)
    assert secret not in fails(PERMISSION, "identity", "show", key)
    key.chmod(0o440)  # As an orchestrator mounts it.
    assert b"warning: " in run("identity", "show", key).stderr
    key.chmod(0o600)
    key.write_text(secret[:-2] + "zz")
    assert secret[:20] not in fails(USAGE, "identity", "show", key)


# --- usage -------------------------------------------------------------------------------------------

@pytest.mark.parametrize("arguments", [
    [], ["nonsense"], ["derive"], ["derive", "a", "b"], ["put", "k"], ["put"],
    ["put", "k", "v", "--file", "f"], ["put", "k", "v", "w"], ["get"], ["list", "x"], ["whoami", "x"],
    ["recovery"], ["recovery", "make"], ["recovery", "give", "--server", "HELD", "share-1.age"],
    ["recovery", "give", "share-1.age", "--chain-rpc", "http://HELD", "--chain-rpc", "http://HELD"],
    ["recovery", "fetch", "--out", "d"], ["recovery", "fetch", "--identity", "f"],
    ["recovery", "status", "x"],
    ["identity"], ["identity", "new"], ["identity", "make", "f"], ["derive", "p", "--ttl", "1s"],
    ["get", "k", "--context", "c"], ["derive", "p", "--length", "0"],
    ["derive", "p", "--length", "1025"], ["derive", "p", "--length", "x"],
    ["derive", "p", "--kdf", "nova-v3"], ["derive", "p", "--format", "text"],
    ["derive", "p", "--json", "--format", "raw"], ["get", "k", "--json", "--format", "raw"],
    ["put", "k", "v", "--durability", "all"], ["list", "--limit", "0"], ["--unknown", "whoami"],
    ["-x"], ["derive", "p", "--json=yes"], ["whoami", "--server"], ["whoami", "--chain-id", "0"],
    ["whoami", "--timeout", "0s"], ["whoami", "--timeout", "6m"], ["whoami", "--timeout", "10"],
    ["identity", "show", "f", "--server", "HELD"],
], ids=" ".join)
def test_usage(held, arguments, tmp_path):
    fails(USAGE, *(a.replace("HELD", held) for a in arguments), NOVAKMS_DEV_DIR=str(tmp_path))


@pytest.mark.parametrize("value", ["--hunter2", "-hunter2", "--hunter2=x"])
def test_a_value_that_looks_like_an_option_is_not_repeated(value):
    assert "hunter2" not in fails(USAGE, "put", "password", value)
    assert "--lenght" in fails(USAGE, "derive", "p", "--lenght", "5")


@pytest.mark.parametrize("arguments, missing", [
    (["whoami"], "--server"), (["whoami", "--server", "HELD"], "--server-wallet"),
    (["whoami", "--server", "HELD", "--registry", "f"], "--identity"),
    (["whoami", "--registry", "f"], "--identity"),
    (["whoami", "--rpc-url", "http://HELD"], "--registry"),
    (["whoami", "--rpc-url", "http://HELD", "--registry", "f"], "--registry"),
    (["whoami", "--rpc-url", "http://HELD", "--registry", "0x" + "11" * 20], "--kms-app-id"),
    (["whoami", "--registry", "0x" + "11" * 20], "--rpc-url"),
])
def test_missing_input_is_reported(held, arguments, missing):
    assert missing in fails(USAGE, *(a.replace("HELD", held) for a in arguments))


@pytest.mark.parametrize("server", ["HOST", "HOST:", ":PORT", "HOST:0", "HOST:65536", "HOST:b",
                                    "[::1:PORT"])
def test_invalid_servers(held, server):
    host, port = held.split(":")
    fails(USAGE, "--server", server.replace("HOST", host).replace("PORT", port), "--server-wallet",
          "0x" + "11" * 20, "status")


@pytest.mark.parametrize("code, arguments", [
    (USAGE, ["nonsense"]), (USAGE, []), (USAGE, ["derive", "p", "--length", "0"]),
    (USAGE, ["whoami"]), (OTHER, ["put", "k", "--file", "/no/such/file"]),
    (UNAVAILABLE, ["whoami", "--dev-dir", "/no/such"]),
    (UNAVAILABLE, ["whoami", "--dev-dir", "/no/x" + 200 * "é"]),
    (UNAVAILABLE, ["whoami", "--dev-dir", "/no/xx" + 200 * "é"]),
    (NOT_FOUND, ["identity", "show", b"/no/such\xff.key"]),
], ids=lambda v: " ".join(map(str, v))[:30] if isinstance(v, list) else str(v))
def test_errors_are_json_too(node, code, arguments):
    where = ["--dev-dir", node.dir] if "put" in arguments else []
    done = run(*where, *arguments, "--json")
    assert done.returncode == code, done.stderr
    assert_one_sentence(done, code)
    error = as_json(done.stdout)["error"]
    assert error["message"]
    assert error["code"] == {USAGE: "INVALID_ARGUMENT", OTHER: "UNKNOWN", NOT_FOUND: "NOT_FOUND",
                             UNAVAILABLE: "UNAVAILABLE"}[code]


def test_a_path_that_is_not_utf8(tmp_path):
    path = os.fsencode(tmp_path) + b"/a\xff.key"
    made = as_json(run("identity", "new", path, "--json").stdout)
    assert made["file"].endswith("/a?.key")
    assert as_json(run("identity", "show", path, "--json").stdout) == made


def test_certificates_serve_a_stock_tls_stack(ctl, node, tmp_path):
    out = tmp_path / "new"
    assert b"server name    127.0.0.1\n" in ctl("certificate", "--out", out)
    (out / "client.key").chmod(0o644)
    began = int(time.time())
    told = as_json(ctl("certificate", "--out", out, "--lifetime", "23h", "--json"))
    assert began <= told["expires_unix_ms"] / 1000 - 23 * 3600 <= time.time()
    assert told["server_wallet"] == node.wallet
    assert [path.stat().st_mode & 0o777 for path in (out, out / "client.key")] == [0o700, 0o600]
    context = harness.tls_context()
    context.load_cert_chain(out / "client.crt", out / "client.key")
    context.load_verify_locations(out / "server.crt")
    context.verify_mode = ssl.CERT_REQUIRED
    with harness.Conn(harness.parse_address(told["server"]), context=context) as conn:
        assert conn.call("WhoAmI").app_id == 1001
        assert conn.tls.getpeercert()["subjectAltName"] == (("IP Address", told["server_name"]),)


def test_no_certificates_where_something_is_wrong(ctl, tmp_path):
    ctl("certificate", code=USAGE)
    for lifetime in "999ms", "1381m":
        ctl("certificate", "--out", tmp_path, "--lifetime", lifetime, code=USAGE)
    ctl("certificate", "--out", tmp_path, "--server-wallet", "0x" + "11" * 20, code=PERMISSION)
    ctl("certificate", "--out", tmp_path / "no" / "where", code=OTHER)
    assert not list(tmp_path.iterdir())


def test_help_and_version():
    text = run("help", "all")
    assert text.returncode == DONE and text.stderr == b""
    for command in COMMANDS:
        assert re.search(r"^  %s\b" % command, text.stdout.decode(), re.M), command
        own = run(command, "--help")
        assert own.returncode == DONE and own.stdout.startswith(b"usage: novakmsctl " +
                                                               command.encode())
    assert re.fullmatch(rb"novakmsctl \d+\.\d+\.\d+\n([\w-]+ \d[\d.]+\n)+", run("--version").stdout)


def options_of(command):
    text = run(*command, "--help").stdout.decode()
    return set(re.findall(r"^  (--[a-z-]+)", text, re.M))


def test_the_man_page_names_everything():
    page = (ROOT / "src/client/novakmsctl/novakmsctl.1").read_text().replace("\\-", "-")
    text = run("help", "all").stdout.decode()
    for word in COMMANDS + re.findall(r"NOVAKMS_[A-Z_]+", text):
        assert word in page, word
    for command in [[c] for c in COMMANDS] + [[*g.split(), verb] for g in GROUPS for verb in GROUPS[g]]:
        for option in options_of(command):
            assert option in page, option


def test_the_examples_use_nova_v2_and_quorum():
    """Conditional writes have quorum durability by themselves."""
    pages = [page for name in ("README.md", "docs/**/*.md", "src/*/*/*.1")
             for page in ROOT.glob(name)]
    text = "".join(page.read_text() for page in pages).replace("\\-", "-")
    lines = re.findall(r"^(?: {4}.*)?novakmsctl .*", re.sub(r"\\e?\n", "", text), re.M)
    derives = [line for line in lines if " derive " in line]
    writes = [line for line in lines if re.search("(?<!secret) (put|delete) ", line)
              and "--if-version" not in line]
    assert derives and [line for line in derives if "--kdf nova-v2" not in line] == []
    assert writes and [line for line in writes if "--durability quorum" not in line] == []


def complete(*words):
    """What bash offers for the last word."""
    script = """
        source "$1"; shift
        COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1))
        _novakmsctl "$1" "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD - 1]}"
        printf '%s\\n' "${COMPREPLY[@]}"
        """
    done = subprocess.run(["bash", "-c", script, "bash",
                           str(ROOT / "src/client/novakmsctl/novakmsctl.bash"), program("novakmsctl"),
                           *words], capture_output=True, text=True, check=True,
                          timeout=harness.DEADLINE_S)
    return done.stdout.split()


def test_completion(tmp_path):
    assert sorted(complete("")) == sorted([*COMMANDS, "help"])
    assert complete("de") == ["derive", "delete", "decrypt"]
    assert set(complete("put", "--")) == options_of(["put"])
    assert set(complete("--")) == options_of(["help", "options"]) > {"--cluster", "--json", "--version"}
    assert complete("--server", "a:1", "who") == ["whoami"]
    assert complete("derive", "p", "--kdf", "") == ["nova-v1", "nova-v2"]
    assert complete("put", "k", "--durability", "q") == ["quorum"]
    assert complete("get", "--format", "") == ["hex", "base64", "raw"]
    assert complete("identity", "") == ["new", "show"]
    assert {group: complete(*group.split(), "") for group in GROUPS} == GROUPS
    assert complete("key", "create", "k", "--type", "p") == ["p256"]
    assert complete("public-key", "k", "--format", "j") == ["jwk"]
    assert set(complete("recovery", "give", "--")) == options_of(["recovery", "give"])
    assert complete("identity", "new", str(tmp_path)) == [str(tmp_path)]


# --- outputs that cannot be written ------------------------------------------------------------------

def test_a_full_disk_is_an_error(node):
    for command in (["derive", "p"], ["status"], ["whoami", "--json"]):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([program("novakmsctl"), "--dev-dir", str(node.dir)] + command,
                                  stdout=full, stderr=subprocess.PIPE, check=False,
                                  timeout=harness.DEADLINE_S, env=harness.plain_environment())
        assert done.returncode == OTHER
        assert b"could not be written" in done.stderr

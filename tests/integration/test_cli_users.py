# SPDX-License-Identifier: Apache-2.0
"""With --user and --app, novakmsctl reaches the application's keys. Without them, it warns."""
import itertools
import json
import os
import pathlib
import shlex

import pytest

from agent_process import Agent
from harness import ROOT, Node
from test_agent_app import ADDRESS, app_file, binding, signer_of
from test_app_file import Keys
from test_cli import DONE, NOT_FOUND, OTHER, USAGE, run
from test_cli_keys import base58

KEYS = ("users secp256k1 per-user public versions=1-3 current=2 retired=1",
        "notes xaes-256-gcm per-user versions=1-2 current=1", "tags hmac-sha256 versions=1-2 current=1",
        "solana ed25519 per-user versions=1 current=1")
APP, CHILD = "--app novakms.app", "#did%3Aprivy%3Aabc"
USER = f"{APP} --user did:privy:abc"


@pytest.fixture(autouse=True)
def directory(node: Node, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    app_file(tmp_path, *KEYS)
    ctl(node, f"public-key users {USER}")


def ctl(node: Node | None, line: str, stdin: bytes = b"", code: int = DONE, says: str = "") -> str:
    """Standard error must have `says`, or else be empty."""
    done = run(*shlex.split(line), *(["--dev-dir", node.dir] if node else []), stdin=stdin)
    assert done.returncode == code and says in done.stderr.decode() and (says or not done.stderr), done
    return str(done.stdout.decode().strip())


def test_commands_agree_with_the_agent(node: Node) -> None:
    with Agent("--app", os.path.abspath("novakms.app"), "--dev-dir", node.dir) as agent:
        keys = Keys(agent)
        wallet = keys.GetPublicKey("users" + CHILD)
        for reader in "", "--app-id 1001":
            assert ctl(node, f"public-key users {USER} --format address {reader}") == wallet.address
            ctl(node, f"public-key users {APP} {reader}", code=USAGE, says="names no user")
            ctl(node, f"public-key users {USER} --version 1 {reader}", code=OTHER, says="is retired")
            ctl(node, f"public-key other {APP} {reader}", code=NOT_FOUND, says="has no key")
        signed = json.loads(ctl(node, f"sign users {USER} --json", bytes(32)))
        assert signed["public_key"] == wallet.public_key.hex()
        note = ctl(node, f"encrypt notes {USER} --format hex", b"milk")
        note = ctl(node, f"rewrap notes {USER}", note.encode())
        opened = keys.Decrypt("notes" + CHILD, ciphertext=bytes.fromhex(note))
        assert (opened.plaintext, opened.version) == (b"milk", 1)
        assert ctl(node, f"decrypt notes {USER}", note.encode()) == "milk"
        mac = keys.ComputeMac("tags" + CHILD, message=b"m").mac.hex()
        assert ctl(node, f"mac tags {USER}", b"m") == mac
        ctl(node, f"verify-mac tags {mac} {USER}", b"m")
        zero = next(user for user in itertools.count()
                    if keys.GetPublicKey(f"solana#{user}").public_key[0] == 0)
        assert ctl(node, f"public-key solana {APP} --user {zero} --format address") == base58(
            keys.GetPublicKey(f"solana#{zero}").public_key)
    assert ctl(node, f"derive disk {APP}") == ctl(node, "derive disk --kdf nova-v2")
    assert "enabled versions  2 to 3" in ctl(node, f"key show users {APP}")
    ctl(node, f"key rotate users {APP}", code=USAGE, says="app key rotate users")


def test_derived_keys_follow_the_file_unless_a_kdf_is_named(node: Node) -> None:
    def batch(options: str, says: str = "") -> list[str]:
        items = b'[{"path": "disk"}, {"path": "disk", "kdf": "nova-v1"}]'
        output = ctl(node, f"batch derive - {options}", items, says=says)
        return [item["key"] for item in json.loads(output)["items"]]

    first, second = (ctl(node, f"derive disk --kdf nova-v{number}") for number in (1, 2))
    assert ctl(node, f"derive disk {APP} --kdf nova-v1") == first
    assert batch(APP) == [second, first]
    assert batch("", says=APP) == batch(f"{APP} --kdf nova-v1") == [first, first]
    ctl(node, "batch put -", b'[{"key": "a", "value": "b"}]')
    ctl(node, f"batch get - {APP}", b'[{"key": "a"}]', USAGE, "only for batch derive")


def test_ids_follow_the_vectors(node: Node) -> None:
    os.unlink("novakms.app")
    for case in json.loads((ROOT / "tests/vectors/user-ids.json").read_text())["cases"]:
        if case["name"] == "users" and "\0" not in str(case["id"]):
            done = run("--dev-dir", node.dir, "public-key", "users@0", "--version", 1, "--json",
                       "--user", case["id"])
            assert json.loads(done.stdout)["name"] == case["key"] and b"no user id" not in done.stderr
    for context in "ada%40example.com", "a%3ab", "100%", "%%12":
        ctl(node, f"public-key users#{context} --version 1", says="no user id yields")
    ctl(node, "public-key users --version 1 --user 'ada\r'", says="white space")
    for words in "users --user ''", "users#a --user b", "users --user a --user b":
        ctl(node, f"public-key {words} --version 1", code=USAGE, says="--user")


def test_a_file_nearby_causes_only_a_warning(node: Node, tmp_path: pathlib.Path) -> None:
    app_file(tmp_path, "near p256 versions=1 current=1")
    ctl(node, "key create far --type p256")
    ctl(node, "key create near --type p256", says="The agent creates")
    ctl(node, "key rotate near", says="app key rotate")
    assert ctl(node, "derive disk", says=APP) == ctl(node, "derive disk --kdf nova-v1")
    assert len(ctl(node, "key disable near --version 1", says="app key retire").splitlines()) == 8
    os.mkdir("src")
    os.chdir("src")
    warned = ctl(node, "public-key near", says="--app ../novakms.app")
    os.mkdir(".git")
    assert warned == ctl(node, "public-key near --version 2")


def test_a_verifier_accepts_only_the_files_key(node: Node, tmp_path: pathlib.Path) -> None:
    current, later = (ctl(node, f"public-key users {USER} --json --version {version}").encode()
                      for version in (2, 3))
    verify = f"verify-statement - --name users --format address {USER}"
    signer, key = signer_of(0, "--dev-dir", node.dir), KEYS[0].replace("1-3", "1-3@0")
    ctl(None, verify, current, USAGE, "names no cluster")
    ctl(None, f"{verify} --signer {signer} --app-id 1001", current)
    app_file(tmp_path, key, settings=binding(signer, 0))
    assert ctl(None, verify, current) == json.loads(current)["address"]
    ctl(None, verify, later, USAGE, "selects version 2")
    ctl(None, f"{verify} --version 3", later)
    ctl(None, verify + "d", current, USAGE, "another key")
    ctl(None, f"{verify} --app-id 7", current, USAGE, "another app id")
    for line, pin, says in ((key.replace("secp256k1", "p256"), binding(signer, 0), "(p256"),
                            (key.replace("@0", "@1"), binding(signer, 1), "generation 1"),
                            (key, binding(ADDRESS, 0), "not signed by"),
                            (key, binding(ADDRESS, 1), "--signer 0=0x")):
        app_file(tmp_path, line, settings=pin)
        ctl(None, verify, current, USAGE, says)
    ctl(None, f"{verify} --signer 0={signer}", current, USAGE, "another cluster")
    registry = json.loads(current)["kms_registry"]
    pin = binding(ADDRESS, 1).replace(f"kms_registry={ADDRESS}", f"kms_registry={registry}")
    app_file(tmp_path, key, settings=pin)
    ctl(None, f"{verify} --signer 0={signer}", current)
    app_file(tmp_path, key, settings=pin.replace("chain_id=", "chain_id=1"))
    ctl(None, f"{verify} --signer 0={signer}", current, USAGE, "another cluster")

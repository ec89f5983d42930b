# SPDX-License-Identifier: Apache-2.0
"""Child keys on one node, and the room that key records leave for other data."""
import json
import os
import pathlib
import shutil
import urllib.parse
from collections.abc import Iterator
from typing import Any

import pytest

import aws_port
import child_keys
from agent_process import Agent
from harness import (FAILED_PRECONDITION, INVALID_ARGUMENT, NOT_FOUND, RESOURCE_EXHAUSTED, ROOT, Node,
                     Wallet, fails)
from test_cli import run
from test_keys import (AGE, DIGEST, ED25519, PUBLISHED, SECP256K1, TYPES, XAES, Keys, age_encrypt,
                       new_keys)
from test_owner import App

VECTORS = json.loads((ROOT / "tests/vectors/child-keys.json").read_text())
# tools/stress/rolling-upgrade --from 0ad05b44 builds it.
OLDER_NODE = os.environ.get("NOVA_OLDER_NODE") or next(
    (str(path) for path in ROOT.glob(".cache/releases/0ad05b44*/build/*/nova-kms")), "")


@pytest.fixture
def keys(node: Node) -> Iterator[Keys]:
    made = new_keys(node)
    with made.conn:
        made.CreateKey("w", type=SECP256K1)
        made.CreateKey("c", type=XAES)
        yield made


def test_the_formulas_and_the_node_reproduce_the_vectors(make_node: Any) -> None:
    node = make_node(MASTER_SECRET_HEX=VECTORS["master_secret"],
                     KMS_REGISTRY_ADDRESS=VECTORS["kms_registry"])
    wallet = Wallet()
    node.enrol(wallet, app_id=7)
    keys = Keys(node.connect_until_known(wallet))
    assert {v["type"] for v in VECTORS["keys"]} == set(TYPES)
    for v in VECTORS["keys"]:
        name, parent = v["name"], v["name"].partition("#")[0]
        secret = child_keys.private_key(VECTORS["master_secret"], v)
        assert secret.hex() == v["private_key"]
        keys.CreateKey(parent, type=TYPES[v["type"]], is_public="statement" in v)
        keys.RotateKey(parent)
        if "ciphertext" in v:
            ciphertext = bytes.fromhex(v["ciphertext"])
            assert child_keys.encrypt(v, ciphertext[9:33]) == ciphertext
            opened = keys.Decrypt(name, ciphertext=ciphertext,
                                  associated_data=bytes.fromhex(v["associated_data"]))
            assert opened.plaintext.hex() == v["plaintext"]
            continue
        assert child_keys.public_key(v["type"], secret).hex() == v["public_key"]
        assert keys.GetPublicKey(name, version=v["version"]).public_key.hex() == v["public_key"]
        page = node.get(f"/keys/7/{urllib.parse.quote(name)}?version={v['version']}")[2]
        assert json.loads(page).items() >= v["statement"].items()


@pytest.mark.optimized
def test_many_children_need_no_memory_or_storage(make_node: Any) -> None:
    child_keys.sign_with_many(make_node(), 5000)


def test_a_context_selects_nothing_and_equals_no_other_key(node: Node, keys: Keys) -> None:
    def public(name: str) -> bytes:
        return bytes(keys.Sign(name, version=1, input=DIGEST).public_key)

    for name in "wa", "w/a":
        keys.CreateKey(name, type=SECP256K1)
    child = public("w#a")
    names = ["w", "wa", "w/a", "w#a", "w#A", "w#ab", "wa#b", "w#a@0", "w#@0", "w#a@0/ed25519",
             "w#a@0x" + child.hex(), "w#a@example.com"]
    found = {public(name) for name in names}
    assert len(found) == len(names) and {len(key) for key in found} == {65}
    other = new_keys(node)
    other.CreateKey("w", type=SECP256K1)
    assert other.GetPublicKey("w#a", version=1).public_key not in found
    for context in "a@0/b", "x" * 253:
        plain = keys.GetPublicKey("w#" + context, version=1)
        for selector in "0", "0/secp256k1", "0x" + plain.public_key.hex():
            assert keys.GetPublicKey(f"w@{selector}#{context}", version=1) == plain
            assert public(f"w@{selector}#{context}") == plain.public_key
    with fails(NOT_FOUND):
        public(f"w@0x{child.hex()}#b")


def test_children_follow_their_parent(node: Node, keys: Keys) -> None:
    first = keys.GetPublicKey("w#a", version=1)
    with fails(NOT_FOUND):
        keys.GetPublicKey("w#a", version=2)
    keys.RotateKey("w")
    assert keys.GetPublicKey("w#a", version=1) == first
    assert keys.GetPublicKey("w#a", version=2).public_key != first.public_key
    assert keys.DescribeKey("w#a").key.newest_version == 2
    assert [key.name for key in keys.ListKeys().keys] == ["c", "w"]
    keys.DisableKey("w", version=1)
    with fails(FAILED_PRECONDITION, "disabled"):
        keys.Sign("w#a", version=1, input=DIGEST)
    keys.CreateKey("open", type=ED25519, is_public=True)
    with node.connect() as anybody:
        for name, version in ("w#a", 0), ("w#a", 2), ("missing#a", 0):
            with fails(NOT_FOUND, "no public key of that name"):
                anybody.call(PUBLISHED, app_id=keys.app_id, name=name, version=version)
        with fails(INVALID_ARGUMENT, "version: is required"):
            anybody.call(PUBLISHED, app_id=keys.app_id, name="open#a")


def test_only_the_same_child_decrypts(keys: Keys) -> None:
    old = keys.GenerateDataKey("c#a")
    keys.RotateKey("c")
    new = keys.BatchRewrap("c@0#a", entries=[{"input": old.ciphertext}]).items[0]
    assert new.version == 2 and keys.Decrypt("c#a", ciphertext=new.output).plaintext == old.plaintext
    keys.CreateKey("mail", type=AGE)
    file = age_encrypt(keys.GetPublicKey("mail#a", version=1).address, b"hello")
    assert keys.Decrypt("mail#a", ciphertext=file).plaintext == b"hello"
    for name, ciphertext in ("c", new.output), ("c#b", new.output), ("mail", file), ("mail#b", file):
        with fails(INVALID_ARGUMENT, "ciphertext: "):
            keys.Decrypt(name, ciphertext=ciphertext)


def test_wrong_input_gets_a_clear_error(keys: Keys) -> None:
    for name in ("w#", "#a", "w#a#b", "w#a:1", "w#a b", "w#a\n", "w#\x7f", "w#é", "w#" + "x" * 254,
                 "w@0#", "w@0#" + "x" * 254, "w" * 129 + "#a"):
        with fails(INVALID_ARGUMENT, "a child key is NAME#CONTEXT"):
            keys.Sign(name, version=1, input=DIGEST)
    with fails(INVALID_ARGUMENT):
        keys.Sign("w#a\0b", version=1, input=DIGEST)
    with fails(INVALID_ARGUMENT, "a child key is NAME#CONTEXT"):
        keys.Encrypt("c@0#a")
    with fails(INVALID_ARGUMENT, "version: is required for a child"):
        keys.Sign("w#a", input=DIGEST)
    with fails(INVALID_ARGUMENT, "version: is required for a child"):
        keys.GetPublicKey("w#a")
    for method, fields in ((keys.CreateKey, {"type": SECP256K1}), (keys.RotateKey, {"from_version": 1}),
                           (keys.DisableKey, {"version": 1})):
        with fails(INVALID_ARGUMENT, "a child key has no record"):
            method("w#a", **fields)


@pytest.mark.parametrize("length", [128, 129, 255])
def test_novakmsctl_writes_and_verifies_statements(node: Node, length: int) -> None:
    name = 'ctl#"\\@0/'.ljust(length, '"')
    run("--dev-dir", node.dir, "key", "create", "ctl", "--type", "secp256k1")
    ask = "--dev-dir", node.dir, "public-key", name.replace("#", "@0#"), "--version", "1"
    statement = run(*ask, "--json").stdout
    assert json.loads(statement)["name"] == name
    assert run(*ask).stdout.decode() == json.loads(statement)["pem"]
    signer = json.loads(node.get("/status")[2])["node"]["statement_signer"]
    verify = "verify-statement", "-", "--signer", signer, "--app-id", "1001", "--name"
    assert run(*verify, name, "--json", stdin=statement).stdout == statement
    for other in "ctl", name[:-1]:
        assert b"another key" in run(*verify, other, stdin=statement).stderr


def test_key_records_leave_room_for_other_data(make_node: Any, tmp_path: pathlib.Path) -> None:
    node = make_node(MAX_APP_STORAGE=65536, MAX_VALUE_SIZE=16384,
                     MASTER_SECRET_HEX=VECTORS["master_secret"])
    app = App(node, tmp_path)
    keys = Keys(app.conn, app.id)
    with fails(RESOURCE_EXHAUSTED, "Use child keys"):
        for n in range(200):
            keys.CreateKey(str(n), type=ED25519, generation=0)
    assert 49152 <= keys.conn.call("GetUsage").used_bytes < 49152 + 400
    keys.conn.call("Put", key=b"value", value=bytes(12000))
    app.ctl("secret", "set", "TOKEN", "t" * 1000)
    keys.conn.call("PutIf", key=b"lock", value=b"me", condition="CONDITION_ABSENT")
    assert not keys.CreateKey("0", type=ED25519).created
    keys.RotateKey("0")
    keys.DisableKey("0", version=1)
    keys.Sign("0#a", version=2)
    lost = child_keys.public_key("ed25519", child_keys.private_key(VECTORS["master_secret"], {
        "app_id": keys.app_id, "name": "lost", "type": "ed25519", "generation": 0, "version": 1}))
    with fails(FAILED_PRECONDITION):
        keys.CreateKey("new", type=ED25519, expected_public_key=lost)
    assert keys.CreateKey("lost", type=ED25519, expected_public_key=lost).created
    app.ctl("key", "create", "owners", "--type", "xaes-256-gcm")


@pytest.mark.skipif(not OLDER_NODE, reason="release 0.2.0 is not built")
def test_release_0_2_refuses_a_child_and_the_client_moves_on(tmp_path: pathlib.Path) -> None:
    old = Node(tmp_path / "old", start=False)
    new = Node(shutil.copytree(old.dir, tmp_path / "new"))
    try:
        old.start(OLDER_NODE)
        for node in old, new:
            run("--dev-dir", node.dir, "key", "create", "w", "--type", "ed25519")
        with fails(INVALID_ARGUMENT, "name: must have"):
            new_keys(old).Sign("w#a", version=1)
        with Agent("--dev-dir", old.dir, *aws_port.OPTIONS) as agent:
            port = aws_port.Port(agent)
            port.call("Sign", KeyId="wallet", Message=b"m", SigningAlgorithm="ECDSA_SHA_256")
            assert port.error("GetPublicKey", {"KeyId": "wallet#a"}) == "UnsupportedOperation"

        def sign(name: str, *nodes: Node) -> Any:
            servers = "--server", ",".join(f"127.0.0.1:{node.rpc[1]}" for node in nodes)
            return run("--dev-dir", new.dir, *servers, "sign", name, "--version", "1", stdin=b"m")

        assert b"upgrade every node: it has no child keys" in sign("w#a", old).stderr
        parent, child = sign("w", old).stdout, sign("w#a", new).stdout
        assert child and parent and child != parent == sign("w", new).stdout
        for nodes in [(old, new), (new, old)] * 3:
            assert sign("w#a", *nodes).stdout == child
    finally:
        new.stop()
        old.stop()

# SPDX-License-Identifier: Apache-2.0
"""BIP 340 signatures and MACs on one node, checked by bip340.py and Python's hmac. NOVA_OLDER_NODE may
name the nova-kms of 0.2.0 or 0.3.0, with its novakmsctl beside it. tools/stress/rolling-upgrade has the
cases with a mixed cluster."""
import hmac
import json
import os
import pathlib
import shutil
import struct
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

import bip340
import child_keys
import harness
from harness import (ALREADY_EXISTS, FAILED_PRECONDITION, INVALID_ARGUMENT, NOT_FOUND, ROOT, UNAVAILABLE,
                     UNIMPLEMENTED, Node, Wallet, fails)
from test_audit import as_owner, await_total, events, total
from test_keys import DIGEST, ED25519, MIB, PUBLISHED, SECP256K1, XAES, Keys, new_keys
from test_owner import App, run

VECTORS = json.loads((ROOT / "tests/vectors/schnorr-and-macs.json").read_text())
OLDER_NODE = os.environ.get("NOVA_OLDER_NODE", "")
HMAC = 6
SCHNORR_CALLS: dict[str, dict[str, Any]] = {"SignSchnorr": {"digest": DIGEST}, "GetSchnorrKey": {}}
PREFIXES = {"mainnet": "bc", "testnet": "tb", "signet": "tb", "regtest": "bcrt"}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    made = Node(tmp_path_factory.mktemp("node"),
                env={"MASTER_SECRET_HEX": VECTORS["master_secret"], "AUDIT_PERIOD_SECONDS": "1"})
    yield made
    made.stop()


@pytest.fixture
def keys(node: Node) -> Iterator[Keys]:
    made = new_keys(node)
    with made.conn:
        made.CreateKey("w", type=SECP256K1)
        made.CreateKey("m", type=HMAC, generation=0)
        yield made


def with_version(mac: bytes, version: int) -> bytes:
    return struct.pack(">BI", 1, version) + mac[-32:]


def test_the_reference_passes_the_published_vectors() -> None:
    published = json.loads((ROOT / "tests/vectors/bitcoin.json").read_text())
    for v in published["bip340"]:
        if v["public_key"][:6] not in ("eefdea", "ffffff"):  # These are not on the curve.
            assert v["is_valid"] == bip340.verifies(
                *(bytes.fromhex(v[field]) for field in ("public_key", "message", "signature")))
    for v in published["bip341"] + published["bip86"]:
        key, _ = bip340.output_key(bytes.fromhex(v["internal_key"]), bytes.fromhex(v["script_root"]))
        assert bip340.address("bc", key) == v["address"]


def test_the_formulas_and_the_node_reproduce_the_vectors(node: Node) -> None:
    wallet = Wallet()
    node.enrol(wallet, app_id=7)
    keys = Keys(node.connect_until_known(wallet))
    for name, kind in ("wallet", SECP256K1), ("hooks", HMAC):
        keys.CreateKey(name, type=kind)
        keys.RotateKey(name)
    for v in VECTORS["taproot"] + VECTORS["macs"]:
        assert child_keys.private_key(VECTORS["master_secret"], v).hex() == v["private_key"]
    for v in VECTORS["taproot"]:
        point = child_keys.public_key("secp256k1", bytes.fromhex(v["private_key"]))
        root = bytes.fromhex(v["script_root"])
        output, has_odd_y = bip340.output_key(point[1:33], root)
        assert (point.hex(), output.hex()) == (v["public_key"], v["output_key"])
        assert has_odd_y == v["has_odd_y"]
        plain = {"name": v["name"], "version": v["version"]}
        taproot = {**plain, "is_taproot": True, "script_root": root}
        for network, prefix in PREFIXES.items():
            got = keys.GetSchnorrKey(**taproot, network="BITCOIN_NETWORK_" + network.upper())
            assert got.address == v["addresses"][network] == bip340.address(prefix, output)
            assert (got.public_key, got.x_only_key, got.has_odd_y) == (point, output, has_odd_y)
        got = keys.GetSchnorrKey(**plain)
        assert (got.x_only_key, got.has_odd_y, got.address) == (point[1:33], point[-1] % 2 == 1, "")
        for request, key in (taproot, output), (plain, point[1:33]):
            signed = keys.SignSchnorr(**request, digest=DIGEST)
            assert (signed.public_key, signed.x_only_key, signed.version) == (point, key, v["version"])
            assert bip340.verifies(key, DIGEST, signed.signature)
    for v in VECTORS["macs"]:
        message, mac = bytes.fromhex(v["message"]), bytes.fromhex(v["mac"])
        tag = hmac.digest(bytes.fromhex(v["private_key"]), message, "sha256")
        assert mac == with_version(tag, v["version"])
        assert keys.ComputeMac(v["name"], version=v["version"], message=message).mac == mac
        assert keys.VerifyMac(v["name"], message=message, mac=mac).version == v["version"]
    keys.conn.close()


def test_no_nonce_is_used_twice(keys: Keys) -> None:
    """Both schemes start a signature with the nonce's x."""
    made = [keys.SignSchnorr("w", digest=DIGEST, is_taproot=n % 2 == 1) for n in range(6)]
    made.append(keys.Sign("w", input=DIGEST))
    assert len({each.signature[:32] for each in made}) == len(made)


def test_schnorr_follows_versions_and_selectors(keys: Keys) -> None:
    point = keys.GetPublicKey("w#a", version=1).public_key
    keys.RotateKey("w")
    for call, fields in SCHNORR_CALLS.items():
        method = getattr(keys, call)
        assert method("w", **fields).version == 2
        for selector in "", "@0", "@0/secp256k1", "@0x" + point.hex():
            assert method(f"w{selector}#a", version=1, **fields).public_key == point
        for name, version, code, text in (("w#a", 0, INVALID_ARGUMENT, "is required for a child"),
                                          ("w@0", 0, INVALID_ARGUMENT, "is required for a name with @"),
                                          ("w", 3, NOT_FOUND, "newest is 2"),
                                          ("w@0", 3, NOT_FOUND, "newest is 2"),
                                          ("w@1", 1, UNAVAILABLE, "generation 1"),
                                          (f"w@0x{point.hex()}#b", 1, NOT_FOUND, "in no generation")):
            with fails(code, text):
                method(name, version=version, **fields)
    keys.DisableKey("w", version=1)
    for name in "w", "w#a", "w@0":
        with fails(FAILED_PRECONDITION, "disabled"):
            keys.SignSchnorr(name, version=1, digest=DIGEST)
        with fails(FAILED_PRECONDITION, "disabled"):
            keys.GetSchnorrKey(name, version=1)


def test_a_mac_outlives_a_rotation_until_it_is_disabled(keys: Keys) -> None:
    old = keys.ComputeMac("m#a", message=b"text").mac
    keys.RotateKey("m")
    new = keys.ComputeMac("m#a", message=b"text")
    assert new.version == 2 and new.mac[5:] != old[5:]
    for name in "m#a", "m@0#a", "m@0/hmac-sha256#a":
        assert keys.ComputeMac(name, version=1, message=b"text").mac == old
        for mac, version in (old, 0), (old, 1), (old[5:], 1):
            assert keys.VerifyMac(name, message=b"text", mac=mac, version=version).version == 1
    with fails(INVALID_ARGUMENT, "accepts only version 2"):
        keys.VerifyMac("m#a", message=b"text", mac=old, version=2)
    keys.DisableKey("m", version=1)
    for name in "m#a", "m@0#a":
        with fails(FAILED_PRECONDITION, "disabled"):
            keys.VerifyMac(name, message=b"text", mac=old)
        with fails(FAILED_PRECONDITION, "disabled"):
            keys.ComputeMac(name, version=1)
    assert keys.VerifyMac("m#a", message=b"text", mac=new.mac).version == 2
    keys.DisableKey("m", version=2)
    with fails(FAILED_PRECONDITION, "all versions"):
        keys.ComputeMac("m#a")


def test_only_the_same_mac_verifies(node: Node, keys: Keys) -> None:
    message = bytes(MIB)
    mac = keys.ComputeMac("m", message=message).mac
    assert keys.VerifyMac("m", message=message, mac=mac).version == 1
    mac = keys.ComputeMac("m", message=b"text").mac
    keys.RotateKey("m")
    changed = [mac[:at] + bytes([mac[at] ^ 2]) + mac[at + 1:] for at in range(len(mac))]
    changed += [with_version(mac, 2), with_version(mac, 0), b"", mac[:-1], mac + b"\0", mac[6:]]
    for wrong in changed:
        for name in "m", "m@0":
            with fails(INVALID_ARGUMENT, "mac: "):
                keys.VerifyMac(name, message=b"text", mac=wrong)
    other = new_keys(node)
    other.CreateKey("m", type=HMAC)
    keys.CreateKey("n", type=HMAC)
    for app, name, text in (keys, "m", b"texT"), (keys, "m#a", b"text"), (keys, "n", b"text"), (
            other, "m", b"text"):
        with fails(INVALID_ARGUMENT, "mac: is damaged"):
            app.VerifyMac(name, message=text, mac=mac)


def test_wrong_input_gets_a_clear_error(node: Node, keys: Keys) -> None:
    keys.CreateKey("e", type=ED25519)
    keys.CreateKey("x", type=XAES)
    digest, mac = {"digest": DIGEST}, with_version(DIGEST, 1)
    tweaks: list[dict[str, Any]] = [
        {"script_root": bytes(n), "is_taproot": n != 32} for n in (31, 32, 33)]
    rows: list[Any] = [
        ("CreateKey", "n", {"type": HMAC, "is_public": True}, INVALID_ARGUMENT, "has no public key"),
        ("CreateKey", "n", {"type": HMAC, "expected_public_key": DIGEST}, INVALID_ARGUMENT, "no public"),
        ("CreateKey", "m", {"type": XAES}, ALREADY_EXISTS, "has the type hmac-sha256"),
        *[(method, "m", {}, FAILED_PRECONDITION, "type hmac-sha256 cannot") for method in (
            "Encrypt", "Decrypt", "Rewrap", "GenerateDataKey", "Sign", "GetPublicKey", "GetSchnorrKey")],
        *[(method, "m", {"entries": [{}]}, FAILED_PRECONDITION, "type hmac-sha256 cannot")
          for method in ("BatchEncrypt", "BatchDecrypt", "BatchRewrap")],
        *[("SignSchnorr", name, digest, FAILED_PRECONDITION, "needs secp256k1") for name in "mex"],
        *[(method, name, {}, FAILED_PRECONDITION, "a MAC")
          for method in ("ComputeMac", "VerifyMac") for name in "wex"],
        ("SignSchnorr", "n", digest, NOT_FOUND, "no such key"),
        *[(method, "n", {}, NOT_FOUND, "no such key")
          for method in ("GetSchnorrKey", "ComputeMac", "VerifyMac")],
        *[("SignSchnorr", "w", {"digest": bytes(n)}, INVALID_ARGUMENT, "digest: has")
          for n in (0, 31, 33)],
        ("SignSchnorr", "w", {"digest": DIGEST.hex().encode()}, INVALID_ARGUMENT, "like one in hex"),
        *[(method, "w", {**fields, **tweak}, INVALID_ARGUMENT, "script_root: ")
          for method, fields in SCHNORR_CALLS.items()
          for tweak in tweaks],
        *[("GetSchnorrKey", "w", {"network": network, "is_taproot": is_taproot}, INVALID_ARGUMENT,
           "network: is") for network in (4, -1) for is_taproot in (False, True)],
        *[(method, "m", {"message": bytes(MIB + 1)}, INVALID_ARGUMENT, "at most 1048576")
          for method in ("ComputeMac", "VerifyMac")],
        ("ComputeMac", "m@0", {}, INVALID_ARGUMENT, "version: is required"),
        ("ComputeMac", "m@0x04", {"version": 1}, FAILED_PRECONDITION, "cannot have a public key"),
        *[("ComputeMac", name, {"version": 2}, NOT_FOUND, "newest is 1") for name in ("m", "m@0")],
        ("VerifyMac", "m", {"mac": DIGEST}, INVALID_ARGUMENT, "version: is required for a bare MAC"),
        ("VerifyMac", "m", {"mac": DIGEST, "version": 2}, NOT_FOUND, "newest is 1"),
        ("VerifyMac", "m", {"mac": mac.hex().encode()}, INVALID_ARGUMENT, "not hex or base64"),
    ]
    for method, name, fields, code, text in rows:
        with fails(code, text):
            getattr(keys, method)(name, **fields)
    with node.connect() as anybody, fails(NOT_FOUND):
        anybody.call(PUBLISHED, app_id=keys.app_id, name="m")


def test_the_record_or_the_name_selects_a_macs_generation(make_node: Any) -> None:
    node = make_node()
    keys = new_keys(node)
    keys.CreateKey("m", type=HMAC)
    first = keys.ComputeMac("m").mac
    run("--dev-dir", node.dir, "rotate", "--yes")
    assert keys.RotateKey("m").key.generation == 1
    second = keys.ComputeMac("m").mac
    assert [keys.VerifyMac("m", mac=mac).version for mac in (first, second)] == [1, 2]
    retired = child_keys.private_key(harness.MASTER_SECRET, {
        "app_id": keys.app_id, "name": "m", "type": "hmac-sha256", "generation": 0, "version": 2})
    with fails(INVALID_ARGUMENT, "mac: is damaged"):
        keys.VerifyMac("m", mac=with_version(hmac.digest(retired, b"", "sha256"), 2))
    with fails(INVALID_ARGUMENT, "mac: is damaged"):
        keys.VerifyMac("m@1", mac=first)


def use_each_method(app: App) -> Keys:
    keys = Keys(app.conn, app.id)
    app.ctl("key", "create", "m", "--type", "hmac-sha256")
    keys.CreateKey("w", type=SECP256K1)
    keys.SignSchnorr("w#alice", version=1, digest=DIGEST)
    keys.GetSchnorrKey("w")
    keys.VerifyMac("m#alice", mac=keys.ComputeMac("m#alice").mac)
    with fails(INVALID_ARGUMENT):
        keys.VerifyMac("m", mac=DIGEST, version=1)
    await_total(as_owner(app), 1, "call.failed", method="verify_mac")
    await_total(as_owner(app), 5, "key.used")
    return keys


def test_uses_and_failures_are_audited(node: Node, tmp_path: pathlib.Path) -> None:
    app = App(node, tmp_path)
    with app.conn:
        use_each_method(app)
    found = events(*as_owner(app))
    for method in "sign_schnorr", "compute_mac", "verify_mac":
        assert total(found, "key.used", method=method, detail="child=yes") == 1
    assert total(found, "key.used", method="get_schnorr_key") == 1
    assert "alice" not in str(found)


def start_from(node: Node, program: str, backup: pathlib.Path, instance: Wallet) -> Keys:
    """A development node restores its data from a backup file when it starts."""
    node.stop()
    shutil.copyfile(backup, node.dir / "data.backup")
    return Keys(node.start(program).connect_until_known(instance))


def older_ctl(*words: object) -> str:
    command = [str(pathlib.Path(OLDER_NODE).with_name("novakmsctl")), *map(str, words)]
    return subprocess.run(command, check=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          text=True, timeout=harness.DEADLINE_S, env=harness.plain_environment()).stdout


def test_a_backup_holds_a_mac_key(node: Node, tmp_path: pathlib.Path) -> None:
    instance, conn = node.new_app()
    keys = Keys(conn)
    keys.CreateKey("m", type=HMAC)
    keys.RotateKey("m")
    mac = keys.ComputeMac("m").mac
    run("--dev-dir", node.dir, "backup", tmp_path / "backup")
    keys.DisableKey("m", version=2)
    keys = start_from(node, "nova-kms", tmp_path / "backup", instance)
    assert keys.VerifyMac("m", mac=mac).version == 2


@pytest.mark.skipif(not OLDER_NODE, reason="NOVA_OLDER_NODE is not set")
def test_an_older_release_keeps_a_mac_key_and_reads_its_events(make_node: Any,
                                                               tmp_path: pathlib.Path) -> None:
    node = make_node(AUDIT_PERIOD_SECONDS=1)
    app = App(node, tmp_path)
    keys = use_each_method(app)
    keys.RotateKey("m")
    mac, record = keys.ComputeMac("m").mac, keys.DescribeKey("m").key
    export = events(*as_owner(app), "--out", tmp_path / "export")[0]
    assert "sign_schnorr" in older_ctl("audit", "--file", export["file"], "--signer", export["signer"],
                                       "--json")
    dev = "--dev-dir", node.dir
    run(*dev, "backup", tmp_path / "first")

    keys = start_from(node, OLDER_NODE, tmp_path / "first", app.instance)
    for method in "SignSchnorr", "GetSchnorrKey", "ComputeMac", "VerifyMac":
        with fails(UNIMPLEMENTED):
            getattr(keys, method)("w")
    calls: dict[str, dict[str, Any]] = {"CreateKey": {"type": XAES}, "DescribeKey": {}, "RotateKey": {},
                                        "DisableKey": {"version": 1}, "Encrypt": {}, "Sign": {}}
    for method, fields in calls.items():
        with fails(UNAVAILABLE, "of a later release"):
            getattr(keys, method)("m", **fields)
    with fails(UNAVAILABLE, "of a later release"):
        keys.ListKeys()
    assert [key.name for key in keys.ListKeys(after="m").keys] == ["w"]
    with fails(INVALID_ARGUMENT, "type: is 6"):
        keys.CreateKey("m", type=HMAC)
    older_ctl(*dev, "backup", tmp_path / "second")

    keys = start_from(node, "nova-kms", tmp_path / "second", app.instance)
    assert keys.DescribeKey("m").key == record and keys.VerifyMac("m", mac=mac).version == 2

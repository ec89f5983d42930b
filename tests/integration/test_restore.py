# SPDX-License-Identifier: Apache-2.0
"""Selective restores on development nodes: damaged files, selections, wallets, and what a signature
covers. test_backup.py has the cases that need a cluster."""
import hashlib
import importlib
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import harness
from harness import FAILED_PRECONDITION, NOT_FOUND, Conn, Node, Wallet, fails, program

backup_pb: Any = importlib.import_module("novakms.v1.backup_pb2")

DONE, OTHER, USAGE, MISSING, PERMISSION = range(5)
FRAME_BYTES = 133
VALUES = {b"key-%03d" % i: b"%03d " % i * 500 for i in range(120)}
KEY, ADDRESS = b"wallet/eth/app/main/private_key", b"wallet/eth/app/main/address"
Done = subprocess.CompletedProcess[str]


def split(data: bytes) -> list[bytes]:
    """Returns the header and the chunks of a file."""
    at = 80 if data[15] == 1 else 97
    parts = [data[:at]]
    while at < len(data):
        end = at + FRAME_BYTES + int.from_bytes(data[at:at + 4], "big")
        parts.append(data[at:end])
        at = end
    return parts


def flip(data: bytes, at: int, bits: int = 1) -> bytes:
    return data[:at] + bytes([data[at] ^ bits]) + data[at + 1:]


def send_restore(node: Any, parts: list[bytes], text: str, signature: bytes, **fields: Any) -> Any:
    """Restores a file without novakmsctl, in at most 100 calls."""
    request = backup_pb.RestoreBackupRequest(header=parts[0], end=parts[-1][4:], **fields,
                                             restore_id=os.urandom(16))
    signed = getattr(request, "pass")
    signed.until, signed.signature = int(text.split(":")[-1]), signature
    with node.connect() as conn:
        for _ in range(100):
            response = backup_pb.RestoreBackupResponse.FromString(
                conn.call_raw("BackupService/RestoreBackup", request.SerializeToString()))
            if response.is_done:
                return response
            part = parts[min(response.left, len(parts) - 2)] if response.left else b""
            request.head, request.body = part[4:FRAME_BYTES], part[FRAME_BYTES:]
    raise AssertionError("the restore does not end")


class App:
    """An application of a development node, with its own backup file."""

    def __init__(self, node: Node, wallet: Wallet, directory: pathlib.Path) -> None:
        self.node, self.wallet, self.file = node, wallet, directory / "backup"
        self.kms: Conn = node.connect(wallet)
        self.id = self.kms.call("WhoAmI").app_id
        self.owner = Wallet((node.dir / "node.key").read_text())

    def run(self, *words: object, data: bytes = b"", has_key: bool = True) -> Done:
        where = ["--dev-dir", self.node.dir] if has_key else [
            "--server", "%s:%d" % self.node.rpc, "--server-wallet", self.node.wallet]
        done = subprocess.run([program("novakmsctl"), *map(str, [*where, *words])], input=data,
                              capture_output=True, timeout=harness.DEADLINE_S, check=False,
                              env=harness.plain_environment())
        return Done(done.args, done.returncode, done.stdout.decode(), done.stderr.decode())

    def put(self, values: dict[bytes, bytes]) -> None:
        for key, value in values.items():
            self.kms.call("Put", key=key, value=value)

    def get(self, key: bytes) -> bytes:
        return bytes(self.kms.call("Get", key=key).value)

    def keys(self) -> list[bytes]:
        return [entry.key for entry in self.kms.call("List", limit=1000).entries]

    def clear(self) -> None:
        for key in self.keys():
            self.kms.call("Delete", key=key)

    def back_up(self) -> bytes:
        assert self.run("backup", self.file).returncode == DONE
        return self.file.read_bytes()

    def restore(self, *words: object, has_key: bool = True) -> Done:
        return self.run("restore", self.file, "--app-id", self.id, "--yes", *words, has_key=has_key)

    def summary(self, *words: object) -> dict[str, Any]:
        done = self.restore("--json", *words)
        assert done.returncode == DONE, done.stderr
        return dict(json.loads(done.stdout))

    def text(self, *words: object) -> str:
        shown = self.restore(*words, has_key=False)
        return str(re.findall(r"^ {4}(NovaKMS:\S+)$", shown.stdout, re.M)[0])

    def restore_signed(self, text: str, *words: object) -> Done:
        return self.restore(*words, "--signature", "0x" + self.owner.sign(text.encode()).hex(),
                            has_key=False)

    def released_text(self) -> str:
        """Returns the text that novakmsctl of late 0.1.0 has the owner sign."""
        _, _, _, chain, registry, *_, until = self.text().split(":")
        return "NovaKMS:Restore:v1:%s:%s:%s:%d:%s" % (
            chain, registry, self.file.read_bytes()[16:48].hex(), self.id, until)

    def restore_as_released(self, text: str, parts: list[bytes]) -> Any:
        """Calls as novakmsctl of late 0.1.0 does."""
        return send_restore(self.node, parts, text, self.owner.sign(text.encode()), app_id=self.id)


@pytest.fixture
def own(make_node: Callable[..., Node], tmp_path: pathlib.Path) -> Iterator[App]:
    """App 1001 on a node of its own, so that the backup holds nothing else."""
    node = make_node()
    app = App(node, Wallet((node.dir / "app.key").read_text()), tmp_path)
    yield app
    app.kms.close()


@pytest.fixture
def shared(node: Node, tmp_path: pathlib.Path) -> Iterator[App]:
    app = App(node, node.apps.pop(), tmp_path)
    yield app
    app.kms.close()


def test_a_damaged_file_changes_nothing_and_can_be_salvaged(own: App) -> None:
    own.put(VALUES)
    whole = own.back_up()
    parts = split(whole)
    second = len(parts[0]) + len(parts[1])
    assert len(parts) >= 8
    for name, data, is_truncated in (
            ("body", flip(whole, second + 1000), False),
            ("head", flip(whole, second + 10), False),
            ("short length", flip(whole, second + 3), False),
            ("long length", flip(whole, second + 1), False),
            ("huge length", flip(whole, second, 0x80), False),
            ("zeros", whole[:second] + bytes(4096) + whole[second + 4096:], False),
            ("missing chunk", b"".join(parts[:2] + parts[3:]), False),
            ("lost end", whole[:-1000], True)):
        own.clear()
        own.file.write_bytes(data)
        done = own.restore()
        assert done.returncode in (OTHER, USAGE) and "--salvage" in done.stderr, (name, done.stderr)
        assert own.keys() == [], name
        summary, keys = own.summary("--salvage"), own.keys()
        assert (summary["missing_chunks"], summary["truncated"]) == (
            0 if is_truncated else 1, is_truncated), name
        assert summary["records"] == len(keys) and 0 < len(VALUES) - len(keys) <= 16, name
        assert all(own.get(key) == VALUES[key] for key in keys), name
    own.file.write_bytes(flip(whole, len(whole) - 1))
    assert "0 chunks damaged or missing, and the end of the file is lost" in own.restore(
        "--salvage").stdout
    assert len(own.keys()) == len(VALUES)


def test_released_clients_are_protected_too(own: App) -> None:
    own.put(VALUES)
    parts = split(own.back_up())
    own.clear()
    text = own.released_text()
    for damaged in ([parts[0], flip(parts[1], 1000), *parts[2:]], parts[:2] + parts[3:]):
        with pytest.raises(harness.CallError, match="the backup is damaged") as raised:
            own.restore_as_released(text, damaged)
        assert harness.reason_name(raised.value.details.reason) == "BACKUP_DAMAGED"
        assert own.keys() == []
    assert own.restore_as_released(text, parts).records == len(VALUES)
    with fails(FAILED_PRECONDITION, "has been used already"):
        own.restore_as_released(text, parts)
    harness.eventually("the node warns", lambda: "deprecated version 1" in own.node.output())


def test_a_selection_must_match(shared: App) -> None:
    long_keys = [b"%d" % i + b"k" * 1000 for i in range(30)]  # More than a new connection may send.
    shared.put(dict.fromkeys([b"a", b"b", b"users/1", b"users/2", *long_keys], b"old"))
    data = shared.back_up()
    shared.clear()
    for words, reason in ((["a", "typo"], 'under the key "typo"'),
                          (["a", "--prefix", "user/"], 'under the prefix "user/"')):
        done = shared.restore(*words)
        assert done.returncode == MISSING and reason in done.stderr, done.stderr
    done = shared.run("restore", shared.file, "--app-id", 77, "--yes")
    assert done.returncode == MISSING and "no value of app 77" in done.stderr
    assert shared.keys() == []
    assert shared.restore("a", "--prefix", "users/").stdout == "3 records restored\n"
    assert shared.keys() == [b"a", b"users/1", b"users/2"]
    for options in ((), ("--salvage",)):
        done = shared.run("restore", "-", "b", "--app-id", shared.id, "--yes", *options, data=data)
        assert done.stdout == "1 record restored\n", done.stderr
    assert shared.summary(*(key.decode() for key in long_keys))["records"] == 30


def test_key_records_are_never_touched(own: App) -> None:
    own.kms.call("KeyService/CreateKey", name="k", type="KEY_TYPE_P256")
    own.put({b"kk": b"v"})
    own.back_up()
    disabled = own.kms.call("KeyService/DisableKey", name="k", version=1).key
    done = own.restore("--json")
    assert json.loads(done.stdout)["records"] == 1 and "1 app, 2 records" in done.stderr, done
    own.id |= 6 << 61  # The namespace of the app's key records.
    done = own.restore()
    assert done.returncode != DONE and "reserved" in done.stderr, done
    assert own.kms.call("KeyService/DescribeKey", name="k").key == disabled


def test_a_live_wallet_is_never_replaced(shared: App) -> None:
    old, new = Wallet(), Wallet()
    pair = {KEY: old.key, ADDRESS: old.text.encode()}
    shared.put(pair)
    shared.back_up()
    assert shared.restore().stdout == "2 records restored\n" and len(shared.keys()) == 2
    shared.clear()
    assert shared.restore().stdout == "2 records restored\n"
    assert {key: shared.get(key) for key in shared.keys()} == pair
    shared.clear()
    shared.put({KEY: new.key})  # Its address is not stored yet, and must not become the old one.
    stem = b"wallet/eth/conflict/%s/main/" % hashlib.sha256(old.key).hexdigest()[:16].encode()
    assert shared.summary(ADDRESS.decode())["renamed"] == 1
    done = shared.restore()
    assert done.stdout.startswith("0 records restored\n2 kept under another name"), done.stderr
    assert "app %d: %sprivate_key\n" % (shared.id, stem.decode()) in done.stdout
    assert {key: shared.get(key) for key in shared.keys()} == {
        KEY: new.key, stem + b"private_key": old.key, stem + b"address": old.text.encode()}


def test_a_wallet_with_the_longest_name_is_kept_too(shared: App) -> None:
    key = b"wallet/eth/app/" + b"n" * 997 + b"/private_key"
    shared.put({key: b"old"})
    shared.back_up()
    shared.clear()
    shared.put({key: b"new"})
    assert shared.summary()["renamed"] == 1
    assert [shared.get(name) for name in shared.keys()] == [b"new", b"old"]


def test_a_signature_covers_what_was_shown_and_works_once(own: App) -> None:
    own.put({b"settings": b"old", b"other": b"old"})
    own.back_up()
    own.put({b"settings": b"new", b"other": b"new"})
    shown = own.restore("settings", has_key=False)
    date, clock = shown.stderr.split()[:2]
    assert "1 app, 2 records" in shown.stderr
    text = own.text("settings")
    assert ":taken=%sT%s:apps=1:records=2:app=1001:keys=1:" % (date, clock) in text
    assert json.loads(own.restore("settings", "--json", has_key=False).stdout)["text"] == text
    for words in ("", "other", "settings other", "settings --salvage"):
        assert own.restore_signed(text, *words.split()).returncode == PERMISSION
    assert own.restore_signed(text, "settings").returncode == DONE
    assert (own.get(b"settings"), own.get(b"other")) == (b"old", b"new")
    own.put({b"settings": b"newer"})
    own.kms.close()
    own.node.stop()
    own.kms = own.node.start().connect(own.wallet)
    done = own.restore_signed(text, "settings")
    assert done.returncode == OTHER and "has been used already" in done.stderr
    assert own.get(b"settings") == b"newer"
    again = "settings", "--nonce", 1
    assert own.restore_signed(own.text(*again), *again).returncode == DONE
    released = own.released_text()
    done = own.restore_signed(released)
    assert done.returncode == DONE and "deprecated version 1" in done.stderr, done.stderr
    assert "has been used already" in own.restore_signed(released, "other").stderr


def test_a_backup_of_release_03c4a16(own: App) -> None:
    own.file = harness.ROOT / "tests/vectors/03c4a16/kms.backup"
    done = own.restore()
    assert "1 app, 4 records" in done.stderr and done.stdout == "3 records restored\n1 expired\n"
    wallet = Wallet(b"\x11" * 32)
    assert {key: own.get(key) for key in own.keys()} == {
        b"greeting": b"hello", KEY: wallet.key, ADDRESS: wallet.text.encode()}
    with fails(NOT_FOUND):
        own.get(b"gone")


def test_a_permission_that_is_signed_elsewhere(shared: App, tmp_path: pathlib.Path) -> None:
    taker, key, file = Wallet(), tmp_path / "key", tmp_path / "permission"
    key.write_text(taker.key.hex())
    key.chmod(0o600)
    shown = json.loads(shared.run("permit", taker.text, "--json", has_key=False).stdout)
    until, signature = shown["until"], "0x" + shared.owner.sign(shown["text"].encode()).hex()
    words = "permit", taker.text, "--signature", signature, "--out", file
    assert shared.run(*words, has_key=False).returncode == USAGE and not file.exists()
    assert shared.run(*words, "--until", until, has_key=False).returncode == DONE
    assert file.read_text() == "%s %s\n" % (until, signature)
    for form, code in (("%s %s\n", DONE), ("\ufeff%s %s\r\n", DONE), ('"%s %s"', DONE),
                       ("%s\r\n'%s'\r\n\r\n", DONE), ("%s%s", USAGE), ("%s %s and more", USAGE)):
        file.write_bytes((form % (until, signature)).encode())
        done = shared.run("backup", shared.file, "--identity", key, "--permission", file, has_key=False)
        assert done.returncode == code, (form, done.stderr)

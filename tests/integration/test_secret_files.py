# SPDX-License-Identifier: Apache-2.0
"""Runs the module and the script of docs/developers/secrets.md."""
import contextlib
import json
import os
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

import harness
import sdk_keys
from agent_process import Agent
from chain import ANVIL
from harness import ROOT, Node, Wallet
from sdk_drivers import DRIVERS, PYTHON, SDK, Driver, agent, blocks, ctl, running, shell
from test_agent import Tap

PAGE = "docs/developers/secrets.md#secrets-without-the-owners-key"
(MODULE,), (SCRIPT,) = blocks(PAGE, "python"), blocks(PAGE, "sh")
NOT_SIGNED = "Refused: the developer has not signed this file for this app and cluster"


def values(serial: object) -> dict[str, str]:
    return {"TOKEN": f"token-{serial}", f"ONLY_IN_{serial}": "two\nlinés"}


class Developer:
    """Each developer has a record of their own, so the tests can share a node."""

    def __init__(self, folder: Path) -> None:
        self.dir, self.wallet = folder, Wallet()

    def pack(self, serial: object, text: str | None = None, key: str = "", **env: str) -> bytes:
        (self.dir / "secrets.json").write_text(json.dumps(values(serial)) if text is None else text)
        env = {"PATH": f"{harness.BUILD}/bin:{ANVIL.parent}:{os.environ['PATH']}", "APP_ID": "1001",
               "SIGNER": sdk_keys.statement_signer(), **env}
        subprocess.run(["sh", "-c", SCRIPT, "pack-secrets", str(serial), "--private-key",
                        key or self.wallet.key.hex()], cwd=self.dir, env=harness.plain_environment(env),
                       timeout=harness.DEADLINE_S, check=True)
        return (self.dir / "secrets.signed").read_bytes()


class Instance(Driver):
    def ask(self, **order: object) -> Any:
        self.say(**order)
        return self.hear()

    def start(self, developer: Developer, socket: Path, serial_min: int = 1) -> None:
        source = MODULE.replace("0xYOUR_ADDRESS", developer.wallet.text)
        source = source.replace("SERIAL_MIN = 1", f"SERIAL_MIN = {serial_min}")
        (developer.dir / "inbox.json").write_text(self.ask(source=source, socket=str(socket)))

    def receive(self, file: bytes, pauses: bool = False) -> Any:
        return self.ask(file=file, pauses=pauses)

    def load(self) -> Any:
        return self.ask()


@contextlib.contextmanager
def new_instance() -> Iterator[Instance]:
    env = harness.plain_environment({"PYTHONPATH": f"{SDK}/python:{ROOT}/.cache/sdk/ecosystems"})
    with running(PYTHON, "-B", DRIVERS / "python/secret_files_driver.py", env=env) as process:
        yield Instance(process)


@pytest.fixture(scope="module")
def socket(node: Node) -> Iterator[Path]:
    with agent(node, node.dir / "agent/socket") as path:
        yield path


@pytest.fixture(scope="module")
def instance() -> Iterator[Instance]:
    shell('"$SDK/setup" python ecosystems', ROOT)
    with new_instance() as made:
        yield made


@pytest.fixture
def developer(tmp_path: Path, instance: Instance, socket: Path) -> Developer:
    made = Developer(tmp_path)
    instance.start(made, socket)
    return made


def test_only_a_newer_file_replaces_the_values(instance: Instance, developer: Developer,
                                               socket: Path) -> None:
    old, new, same_serial = developer.pack(9), developer.pack(10), developer.pack(10, "{}")
    assert b"token-" not in new and instance.load() is None
    assert instance.receive(old) == 9 and instance.load() == values(9)
    assert instance.receive(new) == 10
    for _ in "before a restart", "after it":
        for file in old, same_serial:
            assert instance.receive(file) == "Refused: serial 10 is already stored"
        assert instance.load() == values(10)
        assert instance.receive(new) == 10  # The retry after a lost response.
        instance.start(developer, socket)


def test_bad_files_change_nothing(instance: Instance, developer: Developer) -> None:
    old, new = developer.pack(1), developer.pack(2)
    assert instance.receive(old) == 1
    signature, _, ciphertext = new.split(b"\n", 2)
    for file in (developer.pack(2, key=Wallet().key.hex()), old.replace(b"\n1\n", b"\n3\n", 1), new[:-1],
                 signature + b"\n2\n" + old.split(b"\n", 2)[2], new.ljust(65536)):
        assert instance.receive(file) == NOT_SIGNED
    for file in b"", ciphertext, new[10:], b"\xff" + new, b"0x" + b"0" * 130 + new[132:]:
        assert instance.receive(file) == "Refused: the file is malformed"
    assert instance.receive(new.ljust(65537)) == "Refused: the file is too large"
    for text in "", "TOKEN=secret", '["a"]', '{"TOKEN": "a", "PIN": 1}':
        assert instance.receive(developer.pack(2, text)).endswith("must be a JSON object of strings")
    assert instance.receive(developer.pack(2, '{"A": "new", "\\u0041": ""}')).endswith("occurs twice")
    assert instance.load() == values(1) and instance.receive(new) == 2


def test_a_file_for_another_app_or_cluster(instance: Instance, developer: Developer,
                                           make_node: Callable[..., Node]) -> None:
    file, other_app = developer.pack(1), make_node()
    (other_app.dir / "app.key").write_text(other_app.apps[0].key.hex())
    for node in other_app, make_node(MASTER_SECRET_HEX=os.urandom(32).hex()):
        with agent(node, node.dir / "agent/socket") as socket:
            instance.start(developer, socket)
            assert instance.receive(file) == NOT_SIGNED and instance.load() is None
        with pytest.raises(subprocess.CalledProcessError):  # inbox.json is now the other's statement.
            developer.pack(2)


def test_a_failed_script_keeps_the_last_file(developer: Developer) -> None:
    file = developer.pack(1)
    for serial, key in ("02", ""), ("2a", ""), ("2", "not a key"):
        with pytest.raises(subprocess.CalledProcessError):
            developer.pack(serial, key=key)
    assert (developer.dir / "secrets.signed").read_bytes() == file
    assert not list(developer.dir.glob("pack*"))


def test_two_instances_race_and_one_crashes(instance: Instance, developer: Developer,
                                            node: Node) -> None:
    with agent(node, node.dir / "second/socket") as socket, new_instance() as slow:
        slow.start(developer, socket)
        for paused, overtaking, outcome in [(1, 2, "Refused: serial 2 is already stored"),
                                            (3, 4, "Refused: serial 4 is already stored"), (6, 5, 6)]:
            assert slow.receive(developer.pack(paused), pauses=True) == "paused"
            assert instance.receive(developer.pack(overtaking)) == overtaking
            assert slow.ask() == outcome
            assert slow.load() == instance.load() == values(max(paused, overtaking))
        file = developer.pack(7)
        assert slow.receive(file, pauses=True) == "paused"
        slow.process.kill()
    assert instance.load() == values(6)
    assert instance.receive(file) == 7 and instance.load() == values(7)


def test_a_failed_write_does_not_use_up_the_serial(instance: Instance, developer: Developer,
                                                   make_node: Callable[..., Node]) -> None:
    node = make_node(MAX_VALUE_SIZE=1024)
    with agent(node, node.dir / "agent/socket") as socket:
        instance.start(developer, socket)
        assert instance.receive(developer.pack(1)) == 1
        large = developer.pack(2, json.dumps({**values(2), "LARGE": "x" * 1024}))
        assert instance.receive(large).startswith("ResourceExhausted")
        assert instance.load() == values(1) and instance.receive(developer.pack(2)) == 2


def test_only_the_images_minimum_survives_a_restore_or_loss(
        instance: Instance, developer: Developer, socket: Path, node: Node,
        make_node: Callable[..., Node]) -> None:
    first, second, third = map(developer.pack, (1, 2, 3))
    assert instance.receive(first) == 1
    ctl(node, "backup", developer.dir / "backup")
    assert instance.receive(third) == 3
    ctl(node, "restore", developer.dir / "backup", "--app-id", "1001", "--yes")
    empty = make_node()  # The same master secret, without the data.
    with agent(empty, empty.dir / "agent/socket") as recovered:
        for path, left in (socket, values(1)), (recovered, None):
            instance.start(developer, path)
            assert instance.load() == left and instance.receive(second) == 2
            instance.start(developer, path, serial_min=3)
            assert instance.load() is None
            assert instance.receive(second) == "Refused: this image needs serial 3 or higher"
            assert instance.receive(third) == 3 and instance.load() == values(3)


def test_a_running_instance_accepts_a_file_after_a_loss(instance: Instance, developer: Developer,
                                                        make_node: Callable[..., Node]) -> None:
    node, file = make_node(), developer.pack(1)
    with Tap(node, holds=False) as tap, Agent("--dev-dir", node.dir, "--server", tap.address) as tapped:
        instance.start(developer, tapped.socket)
        assert instance.receive(file) == 1
        node.stop()
        (node.dir / "data.backup").unlink()
        node.start()
        assert instance.load() is None
        assert instance.receive(file) == 1 and instance.load() == values(1)


def test_a_new_wallet_ignores_what_a_leaked_wallet_stored(instance: Instance, developer: Developer,
                                                          socket: Path) -> None:
    blocking = developer.pack(10**30)
    assert instance.receive(blocking) == 10**30
    developer.wallet = Wallet()
    instance.start(developer, socket)
    assert instance.load() is None and instance.receive(blocking) == NOT_SIGNED
    assert instance.receive(developer.pack(1)) == 1

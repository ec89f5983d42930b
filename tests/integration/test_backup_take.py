# SPDX-License-Identifier: Apache-2.0
"""Taking and checking backups of development nodes: what is never replaced, which paths work, resumed
files, the number of round trips, and the metrics. test_cluster_faults.py has the cases that need a
cluster."""
import concurrent.futures
import contextlib
import fcntl
import json
import os
import pathlib
import re
import select
import socket
import stat
import subprocess
import threading
import time
from collections.abc import Iterator
from typing import Any

import pytest

import harness
from harness import Node, Wallet, program

DONE, OTHER, USAGE, _, PERMISSION = range(5)
HEADER_BYTES, FRAME_BYTES = 97, 133
REGISTRY = "0x" + "1" * 40
VALUES = {b"%d" % i: b"%d " % i * 100 for i in range(600)}
Done = subprocess.CompletedProcess[str]


def dev(node: Node, *words: object, **options: Any) -> Done:
    """Latin-1 carries a backup through standard input and output unchanged."""
    options = {"input": b"", "stdout": subprocess.PIPE, **options}
    done = subprocess.run([program("novakmsctl"), "--dev-dir", node.dir, *map(str, words)],
                          stderr=subprocess.PIPE, timeout=harness.DEADLINE_S, check=False,
                          env=harness.plain_environment(), **options)
    return Done(done.args, done.returncode, (done.stdout or b"").decode("latin-1"),
                done.stderr.decode())


def take(node: Node, *words: object) -> dict[str, Any]:
    done = dev(node, "backup", "--json", *words)
    assert done.returncode == DONE, done.stderr
    return {**json.loads(done.stdout), "stderr": done.stderr}


def check(node: Node, data: bytes) -> Done:
    return dev(node, "backup", "--check", "-", input=data)


def split(data: bytes) -> list[bytes]:
    """Returns the header and the chunks of a file of version 2."""
    parts, at = [data[:HEADER_BYTES]], HEADER_BYTES
    while at < len(data):
        end = at + FRAME_BYTES + int.from_bytes(data[at:at + 4], "big")
        parts.append(data[at:end])
        at = end
    return parts


def flip(data: bytes, at: int) -> bytes:
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]


def names(directory: pathlib.Path) -> list[str]:
    return sorted(path.name for path in directory.iterdir())


def metric(node: Node, name: str) -> int:
    text = node.get("/metrics")[2].decode()
    return sum(map(int, re.findall(r"^nova_kms_%s (\d+)$" % name, text, re.M)))


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    node = Node(tmp_path_factory.mktemp("source") / "dev", env={"KMS_REGISTRY_ADDRESS": REGISTRY})
    _, conn = node.new_app()
    with conn:
        for key, value in VALUES.items():
            conn.call("Put", key=key, value=value)
    yield node
    node.stop()


@pytest.fixture
def fresh(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """A node with the same master secret as source, and no data."""
    node = Node(tmp_path_factory.mktemp("fresh") / "dev")
    yield node
    node.stop()


def test_a_backup_replaces_one_of_the_same_history(source: Node, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "backup"
    file.touch()  # An empty file holds nothing to lose.
    first = take(source, file)
    assert (first["version"], first["proven"], first["records"]) == (2, True, len(VALUES))
    file.chmod(0o640)
    source.stop()
    source.start()  # With its data.
    second = take(source, file)
    assert (second["history"], second["kept"], second["stderr"]) == (first["history"], None, "")
    assert names(tmp_path) == ["backup"] and stat.S_IMODE(file.stat().st_mode) == 0o640


def test_a_backup_of_another_history_is_kept(source: Node, fresh: Node, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "backup"
    first = take(source, file)
    good = file.read_bytes()
    (tmp_path / "backup.kept-1").write_text("taken")
    (tmp_path / "backup.part").write_bytes(good[:100000])
    second = take(fresh, file)
    assert second["history"] != first["history"] and second["records"] == 0
    assert second["kept"] == str(tmp_path / "backup.kept-2") and "another history" in second["stderr"]
    assert take(fresh, file)["kept"] is None
    assert {name: (tmp_path / name).read_bytes() for name in names(tmp_path)[1:]} == {
        "backup.kept-1": b"taken", "backup.kept-2": good, "backup.part.kept-1": good[:100000]}


def test_a_backup_of_version_1_is_kept(request: Any, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "backup"
    released = harness.ROOT / "tests/vectors/03c4a16/dev.tar.gz"
    subprocess.run(["tar", "-xpzf", released, "--no-same-owner", "-C", tmp_path], check=True)
    file.write_bytes(data := (tmp_path / "dev/data.backup").read_bytes())
    source = Node(tmp_path / "dev", env={"MASTER_SECRET_HEX": ""})
    request.addfinalizer(source.stop)
    assert data[14:16] == b"\0\1" and "intact, but not proven" in check(source, data).stdout
    assert pathlib.Path(take(source, file)["kept"]).read_bytes() == data


def test_other_files_are_not_replaced(source: Node, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "backup"
    take(source, file)
    good = file.read_bytes()
    for data, reason in ((b"notes", "is not a backup of Nova KMS, so it is not replaced"),
                         (flip(good, 48), "is a backup of another master secret"),
                         (good[:15] + b"\x09" + good[16:], "has version 9")):
        file.write_bytes(data)
        done = dev(source, "backup", file)
        assert done.returncode == OTHER and reason in done.stderr, done.stderr
        assert file.read_bytes() == data and names(tmp_path) == ["backup"]
    assert "is not a regular file" in dev(source, "backup", tmp_path).stderr
    file.unlink()
    (tmp_path / "backup.part").write_text("notes")
    take(source, file)
    assert (tmp_path / "backup.part.kept-1").read_text() == "notes"


def test_a_second_run_is_refused(source: Node, tmp_path: pathlib.Path) -> None:
    with open(tmp_path / "backup.part", "wb") as part:
        fcntl.flock(part, fcntl.LOCK_EX)
        done = dev(source, "backup", tmp_path / "backup")
    assert done.returncode == OTHER and "another process is writing" in done.stderr
    assert names(tmp_path) == ["backup.part"]


def test_links_are_followed(source: Node, tmp_path: pathlib.Path) -> None:
    (tmp_path / "disk").mkdir()
    link, loop = tmp_path / "link", tmp_path / "loop"
    link.symlink_to("disk/backup")
    for _ in range(2):  # The target is missing at first.
        take(source, link)
        assert link.is_symlink() and names(tmp_path / "disk") == ["backup"]
    assert dev(source, "backup", "--check", link).returncode == DONE
    loop.symlink_to("loop")
    assert dev(source, "backup", loop).returncode == OTHER and loop.is_symlink()


def test_standard_output_and_pipes(source: Node, tmp_path: pathlib.Path) -> None:
    (tmp_path / "stdout").symlink_to("/proc/self/fd/1")
    for name in ("-", "stdout"):
        done = dev(source, "backup", name, cwd=tmp_path)
        assert (done.returncode, done.stderr, names(tmp_path)) == (DONE, "", ["stdout"])
        assert "600 records" in check(source, done.stdout.encode("latin-1")).stdout
    assert dev(source, "backup", "-", "--json").returncode == USAGE
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reader = pool.submit(dev, source, "backup", "--check", pipe)
        take(source, pipe)
        assert reader.result().stdout.endswith(": intact\n"), reader.result().stderr
    assert pipe.is_fifo() and names(tmp_path) == ["pipe", "stdout"]


def test_check_finds_all_damage(source: Node, tmp_path: pathlib.Path) -> None:
    take(source, tmp_path / "a")
    take(source, tmp_path / "b")
    good = (tmp_path / "a").read_bytes()
    parts, other = split(good), split((tmp_path / "b").read_bytes())
    assert check(source, good).returncode == DONE
    for data, reason in (
            (flip(good, 80), "damaged at chunk 0"),  # The history.
            (flip(good, 96), "damaged at chunk 0"),  # The mark of an unproven backup.
            (flip(good, HEADER_BYTES + len(parts[1]) + 1000), "damaged at chunk 1"),
            (flip(good, len(good) - 1), "damaged at chunk %d" % (len(parts) - 2)),
            (b"".join(parts[:3] + parts[4:]), "damaged at chunk 2"),
            (b"".join(parts[:1] + parts[2:]), "damaged at chunk 0"),
            (b"".join(parts[:3] + parts[2:]), "damaged at chunk 2"),
            (b"".join(parts[:3] + [parts[4], parts[3]] + parts[5:]), "damaged at chunk 2"),
            (b"".join(parts[:3] + [other[3]] + parts[4:]), "damaged at chunk 2"),
            (b"".join(parts[:-1]), "it has no end"), (good + b"x", "1 bytes follow its end"),
            (flip(good, 48), "different master secret"), (b"", "is not a backup")):
        done = check(source, data)
        assert done.returncode == OTHER and reason in done.stderr, (reason, done.stderr)
    key = tmp_path / "unknown.key"
    key.touch(0o600)
    key.write_text(Wallet().key.hex())
    assert dev(source, "backup", "--check", tmp_path / "a", "--identity", key).returncode == PERMISSION


def test_a_damaged_part_is_not_published(source: Node, tmp_path: pathlib.Path) -> None:
    file, part = tmp_path / "backup", tmp_path / "backup.part"
    take(source, file)
    good = file.read_bytes()
    start = b"".join(split(good)[:5])
    part.write_bytes(start + b"half a chunk")
    assert take(source, file)["stderr"] == "" and file.read_bytes().startswith(start)
    last_head_at = len(b"".join(split(good)[:4])) + 10
    for damaged in (start[:8192] + bytes(4096) + start[12288:], flip(start, last_head_at)):
        part.write_bytes(damaged)
        assert "restarting the backup: the backup is damaged" in take(source, file)["stderr"]
        assert check(source, file.read_bytes()).returncode == DONE and names(tmp_path) == ["backup"]


def test_an_unproven_backup_is_a_separate_file(fresh: Node, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "backup"
    file.write_text("untouched")
    result = take(fresh, file, "--unproven")
    assert result["file"] == "%s.unproven" % file and not result["proven"]
    assert "is not proven" in result["stderr"]
    assert "intact, but not proven" in dev(fresh, "backup", "--check", result["file"]).stdout
    take(fresh, file, "--unproven")
    assert names(tmp_path) == ["backup", "backup.unproven", "backup.unproven.kept-1"]
    assert file.read_text() == "untouched" and metric(fresh, "backup_timestamp_seconds") == 0


class StalledWire(threading.Thread):
    """Leads to a node, one connection at a time. After hold_at bytes of responses it passes none on, and
    cuts the connection once the node has sent held_bytes more. The node sends these only if the client
    asks for them without waiting for a response."""

    def __init__(self, target: tuple[str, int], hold_at: int, held_bytes: int) -> None:
        super().__init__(daemon=True)
        self.target, self.hold_at, self.held_bytes, self.has_cut = target, hold_at, held_bytes, False
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = "127.0.0.1:%d" % self.listener.getsockname()[1]
        self.start()

    def run(self) -> None:
        while True:
            client, _ = self.listener.accept()
            with contextlib.suppress(OSError), client, socket.create_connection(self.target) as server:
                self.carry(client, server)

    def carry(self, client: socket.socket, server: socket.socket) -> None:
        received = 0
        while self.has_cut or received < self.hold_at + self.held_bytes:
            for source in select.select([client, server], [], [])[0]:
                data = source.recv(65536)
                if not data:
                    return
                if source is client:
                    server.sendall(data)
                    continue
                if self.has_cut or received < self.hold_at:
                    client.sendall(data)
                received += len(data)
        self.has_cut = True


def test_calls_are_pipelined(fresh: Node, tmp_path: pathlib.Path) -> None:
    """10 MB/s from 50 ms away needs 500 kB for each round trip. Lost responses leave no gap."""
    _, conn = fresh.new_app()
    with conn:
        for i in range(600):
            conn.call("Put", key=b"%d" % i, value=bytes(10000))
        conn.call("Put", key=b"large", value=bytes(1 << 20))
    wire = StalledWire(fresh.rpc, 3000000, 700000)
    result = take(fresh, tmp_path / "backup", "--server", wire.address)
    assert wire.has_cut and result["stderr"] == "" and result["bytes"] > 7000000
    assert dev(fresh, "backup", "--check", tmp_path / "backup").returncode == DONE


def test_following_needs_the_permission(source: Node) -> None:
    """The node remembers the position of a file, and the signatures that it verified for it."""
    owner, until = Wallet((source.dir / "node.key").read_text()), int(time.time()) + 3600
    text = b"NovaKMS:Backup:v1:%d:%s:%d" % (harness.CHAIN_ID, REGISTRY.encode(), until)
    good: dict[str, Any] = {"until": until, "signature": owner.sign(text)}
    with source.connect() as conn:
        def read(signed: dict[str, Any], **fields: Any) -> Any:
            return conn.call("BackupService/ReadBackup", **{"pass": signed}, **fields)
        assert len(read(good).header) == 80  # An older novakmsctl reads only version 1.
        first = read(good, version_max=2)
        for bad in (dict(good, until=until + 1), dict(good, signature=Wallet().sign(text))):
            with harness.fails(harness.PERMISSION_DENIED):
                read(bad, header=first.header, follow=True)
        with harness.fails(harness.NOT_FOUND):
            read(good, header=flip(first.header, 96), follow=True)
        assert read(good, header=first.header, follow=True).previous == first.chunks[117:133]


def test_only_a_published_backup_counts(fresh: Node, tmp_path: pathlib.Path) -> None:
    key, permission, file = tmp_path / "taker.key", tmp_path / "permission", tmp_path / "backup"
    wallet = Wallet()
    key.touch(0o600)
    key.write_text(wallet.key.hex())
    assert dev(fresh, "permit", wallet.text, "--ttl", "30d", "--out", permission).returncode == DONE
    reader, writer = os.pipe()
    os.close(reader)
    assert dev(fresh, "backup", "-", stdout=writer, cwd=tmp_path).returncode == OTHER
    os.close(writer)
    assert dev(fresh, "backup", "-", stdout=subprocess.DEVNULL, cwd=tmp_path).returncode == DONE
    assert metric(fresh, "backup_timestamp_seconds") == 0
    assert metric(fresh, "backup_age_seconds") > 10 ** 9
    page = {"Accept": "text/html"}
    assert b"<dt>Last backup</dt><dd>None" in fresh.get("/", headers=page)[2]
    began = time.time()
    result = take(fresh, file, "--identity", key, "--permission", permission)
    assert metric(fresh, "backup_timestamp_seconds") == result["unix_ms"] // 1000
    assert metric(fresh, "backup_age_seconds") <= time.time() - began + 1
    assert metric(fresh, "backup_permission_expiry_timestamp_seconds") == int(
        permission.read_text().split()[0])
    assert b" ago; its permission expires on " in fresh.get("/", headers=page)[2]

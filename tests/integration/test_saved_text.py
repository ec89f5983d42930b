# SPDX-License-Identifier: Apache-2.0
"""Every text file that novakmsctl reads follows the same rules, however an editor has saved it."""
import pathlib
import shutil
import subprocess
from collections.abc import Iterator

import pytest

import harness
from test_cli import DONE, run
from test_odyn_sim import Sim

# A file, and a command that reads it. Both are relative to a copy of a development node's directory.
READERS = {
    "node.json": ["status"],
    "registry.json": ["status"],
    "app.key": ["whoami"],
    "batch.json": ["batch", "derive", "batch.json"],
    "permission": ["backup", "backup", "--identity", "taker.key", "--permission", "permission"],
}


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Iterator[pathlib.Path]:
    node = harness.Node(tmp_path_factory.mktemp("node"))
    wallet = run("identity", "new", node.dir / "taker.key").stdout.decode().strip()
    permitted = run("--dev-dir", node.dir, "permit", wallet, "--out", node.dir / "permission")
    assert permitted.returncode == DONE
    (node.dir / "batch.json").write_text('[{"path": "db"}]\n')
    yield node.dir
    node.stop()


@pytest.mark.parametrize("name", READERS)
def test_a_file_saved_on_windows(files: pathlib.Path, tmp_path: pathlib.Path,
                                 monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    for other in *READERS, "taker.key":
        shutil.copy(files / other, tmp_path)
    monkeypatch.chdir(tmp_path)
    file = tmp_path / name
    text = file.read_text().replace("\n", "\r\n") + "\r\n"

    def read() -> "subprocess.CompletedProcess[bytes]":
        done: "subprocess.CompletedProcess[bytes]" = run("--dev-dir", ".", *READERS[name])
        assert done.returncode == DONE or name.encode() in done.stderr
        return done

    file.write_bytes(text.encode("utf-8-sig"))
    assert read().returncode == DONE
    file.write_bytes(text.encode("utf-16"))
    assert b"is UTF-16; save it as UTF-8" in read().stderr
    file.unlink()
    file.mkdir(mode=0o700)
    said = read().stderr
    assert b"Is a directory" in said or b"not a regular file" in said


def test_the_key_file_of_odyn_sim(tmp_path: pathlib.Path) -> None:
    file = tmp_path / "app.odyn"
    with Sim("--key-file", str(file)) as sim:
        wallet = sim.wallet
    file.write_bytes(file.read_text().encode("utf-8-sig"))
    with Sim("--key-file", str(file)) as sim:
        assert sim.wallet == wallet

# SPDX-License-Identifier: Apache-2.0
"""The script paths that released manuals give to operators, and the schedule and skips of tools/test."""
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from harness import DEADLINE_S, ROOT
from scenario import run

MOVED = ["enclave", "faults", "fresh-check", "image", "production"]
OTHERS = ["check", "devnet", "gen", "package", "run", "setup", "test", "bench/agent",
          "bench/audit", "bench/backup", "bench/cluster", "bench/hostile-h2", "bench/http-api",
          "bench/registry", "bench/replicated-writes"]


def test_released_paths_are_executable() -> None:
    assert [name for name in MOVED + OTHERS if not os.access(ROOT / "tools" / name, os.X_OK)] == []


@pytest.mark.parametrize("name", MOVED)
def test_a_moved_script_starts_from_its_old_path(name: str, tmp_path: Path) -> None:
    """A script loads its libraries before it prints its usage."""
    path = ROOT / "tools" / name
    done = subprocess.run([str(path), "--help"], cwd=tmp_path, capture_output=True, text=True,
                          timeout=DEADLINE_S, check=False)
    assert f" {path.resolve().relative_to(ROOT)} " in done.stdout + done.stderr


def test_the_schedule_has_valid_rows_of_existing_files() -> None:
    folder = ROOT / "tests/integration"
    for line in (folder / "schedule.txt").read_text().splitlines():
        if not line.startswith("#"):
            row = re.fullmatch(r"(test_\w+) +[1-9]\d* +\d+ +(both|address|thread|none)( +[1-9]\d*)?",
                               line)
            assert row and (folder / f"{row[1]}.py").exists(), line


SKIPPING = """if True:
    import unittest, pytest
    def test_listed(): pytest.skip("this machine does not allow it: details")
    def test_unlisted(): pytest.skip("tired")
    @pytest.mark.skipif(True, reason="NOVA_NITRO_DOCUMENTS is not set")
    def test_documents(): pass
    @pytest.fixture
    def library():
        raise unittest.SkipTest("static programs ignore LD_PRELOAD; tools/test runs this test")
    def test_static(library): pass
    @pytest.mark.xfail
    def test_excused(): assert False
"""


@pytest.mark.parametrize("documents, is_static, failed", [
    ("", True, {"unlisted", "excused", "module"}),
    ("/documents", False, {"unlisted", "excused", "module", "documents", "static"})])
def test_an_unexpected_skip_fails(documents: str, is_static: bool, failed: set[str],
                                  tmp_path: Path) -> None:
    (tmp_path / "CMakeCache.txt").write_text("NOVA_STATIC:BOOL=%s\n" % ("ON" if is_static else "OFF"))
    (tmp_path / "test_cases.py").write_text(SKIPPING)
    (tmp_path / "test_module.py").write_text("import pytest\npytest.importorskip('no_such_module')\n")
    env = {"PYTHONPATH": str(ROOT / "tests/integration"), "NOVA_BUILD_DIR": str(tmp_path),
           "NOVA_NITRO_DOCUMENTS": documents}
    shown = run(sys.executable, "-B", "-m", "pytest", "-p", "skips", "-rfE", "--color=no",
                "--continue-on-collection-errors", env=env, cwd=tmp_path, code=1).stdout
    assert set(re.findall(r"^(?:FAILED|ERROR) (?:\S+::)?test_(\w+)", shown, re.M)) == failed
    assert "unexpected skip, 'tired'" in shown and " %d skipped" % (6 - len(failed)) in shown


def test_an_unexpected_skip_of_cmocka_fails(tmp_path: Path) -> None:
    (tmp_path / "log").write_text("\n".join([
        "1: [ RUN      ] listed", "2: [ RUN      ] bare",
        "1: [  REASON  ] NOVA_NITRO_DOCUMENTS is not set", "2: [  SKIPPED ] bare",
        "1: [  SKIPPED ] listed", "1: [ RUN      ] plain_build",
        "1: [  REASON  ] a sanitizer keeps copies", "1: [  SKIPPED ] plain_build",
        "1: [==========] 2 test(s) run.", "1: [  SKIPPED ] listed"]))
    shown = run(sys.executable, "-B", ROOT / "tests/integration/skips.py", tmp_path / "log",
                env={"NOVA_BUILD_DIR": str(tmp_path)}, code=1).stdout
    assert re.findall(r"^FAILED (\w+)", shown, re.M) == ["bare", "plain_build"]

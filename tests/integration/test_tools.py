# SPDX-License-Identifier: Apache-2.0
"""The script paths that released manuals give to operators, and the tiers and skips of tools/test."""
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


def tier_rows() -> list[list[str]]:
    lines = (ROOT / "tests/tiers.txt").read_text().splitlines()
    return [line.split() for line in lines if not line.startswith("#")]


def test_each_file_has_one_valid_row() -> None:
    files = {path.stem: path for path in (ROOT / "tests/integration").glob("test_*.py")}
    assert [name for name, *_ in tier_rows() if name.startswith("test_")] == sorted(files)
    for name, tiers, *figures in tier_rows():
        assert re.fullmatch("(quick|medium|cluster|long|operations)(,thread)?(,optimized)?", tiers), name
        if name in files:
            assert re.fullmatch(r"[1-9]\d* \d+( [1-9]\d*)?", " ".join(figures)), name
            is_marked = re.search(r"mark\.optimized", files[name].read_text())
            assert bool(is_marked) == ("optimized" in tiers), name
        elif name.startswith("unit/"):
            assert any((ROOT / "tests/unit").rglob(f"test_{name[5:]}.c")), name


@pytest.mark.parametrize("tier, cpu_s_max", [("quick", 300), ("medium", 250), ("cluster", 900),
                                             ("long", 1200), ("operations", 600)])
def test_a_tier_fits_its_time(tier: str, cpu_s_max: int) -> None:
    """If this fails, make tests cheaper, or move files to a later tier."""
    assert sum(int(row[3]) for row in tier_rows() if row[3:] and row[1].startswith(tier)) <= cpu_s_max


@pytest.mark.parametrize("options", ["--devnet --nitro --release --package", "--quick-tests"])
def test_only_contributors_get_a_browser_or_linter(options: str) -> None:
    def unwanted(*words: str) -> list[str]:
        listed = run(ROOT / "tools/setup", "--list", *words).stdout
        return re.findall(r"chromium|clang|cppcheck|shellcheck|flake8|mypy", listed)

    assert unwanted(*options.split()) == [] and len(set(unwanted("--test"))) == 6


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

# SPDX-License-Identifier: Apache-2.0
"""The script paths that released manuals give to operators, and the schedule of tools/test."""
import os
import re
import subprocess
from pathlib import Path

import pytest

from harness import DEADLINE_S, ROOT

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
            row = re.fullmatch(r"(test_\w+) +[1-9]\d* +\d+ +(both|address|none)", line)
            assert row and (folder / f"{row[1]}.py").exists(), line

# SPDX-License-Identifier: Apache-2.0
"""A short run of tools/stress/linearizability on real nodes."""
import pathlib
import subprocess

from harness import ROOT


def test_conditional_writes_are_linearizable_under_faults(tmp_path: pathlib.Path) -> None:
    done = subprocess.run((ROOT / "tools/stress/linearizability", "--short"), cwd=tmp_path, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert done.returncode == 0, done.stdout
    assert "\nlinearizable: " in done.stdout

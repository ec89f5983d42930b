# SPDX-License-Identifier: Apache-2.0
"""tools/devnet disaster --sources, in its short form: the smallest cluster, with short timers.
test_histories.py runs the steps that --rotate adds."""
import os
import re
import subprocess
from pathlib import Path

from harness import BUILD, DEADLINE_S, ROOT

SETTINGS = ("REGISTRY_REFRESH_SECONDS=1", "HASH_CONFIRMATIONS=1", "CONFIRMATION_SECONDS=0",
            "START_WAIT_SECONDS=3",
            "DATA_SYNC_INTERVAL_SECONDS=1")


def test_the_drill_shows_each_step_and_passes(tmp_path: Path) -> None:
    quick = ["--nodes", "2", "--register-after", "0", "--pause", "1", "--sources", "10"]
    for setting in SETTINGS:
        quick += ["--set", setting]
    done = subprocess.run(
        [str(ROOT / "tools/devnet"), "disaster", "--build", str(BUILD), *quick],
        cwd=ROOT, env={**os.environ, "TMPDIR": str(tmp_path)}, capture_output=True, text=True,
        timeout=8 * DEADLINE_S, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    at = 0
    for step in ("everything is killed at once", "submits a share: the master secret is back",
                 "data is not served: ", "Versions that were disabled later are enabled again",
                 "all 2 nodes derive the same ", "all 2 nodes hold every one of the backup's ",
                 "the wallet has the same address, and old ciphertexts decrypt", "the disaster passed"):
        assert step in done.stdout[at:], "%r is missing:\n%s" % (step, done.stdout)
        at += done.stdout[at:].index(step)
    assert len(re.findall(r"^ +\d+\.\d s  \S", done.stdout, re.M)) == 4
    assert not list(tmp_path.iterdir())
    before, after = done.stdout.split("everything is killed at once")
    assert all("the application signs and stores through its agent" in text for text in (before, after))

# SPDX-License-Identifier: Apache-2.0
"""tools/setup beside another package manager. The real apt-get runs in an empty root of its own."""
import fcntl
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from harness import DEADLINE_S, ROOT

LOCKS = ["var/lib/apt/lists/lock", "var/lib/dpkg/lock-frontend", "var/cache/apt/archives/lock"]
pytestmark = pytest.mark.skipif(not shutil.which("apt-get"), reason="this system has no apt")


def prepare(root: Path, arguments: str = '"$1"') -> dict[str, str]:
    """Returns an environment in which all packages are missing, and apt-get gets only `arguments`."""
    for folder in "bin", "etc/apt/apt.conf.d", *(os.path.dirname(name) for name in LOCKS):
        (root / folder).mkdir(parents=True)
    (root / "var/lib/dpkg/status").touch()
    (root / "apt.conf").write_text(f'Dir "{root}/"; Dir::State::status "{root}/var/lib/dpkg/status";\n')
    for name, text in {"dpkg-query": "", "sudo": 'exec "$@"',
                       "apt-get": f"exec {shutil.which('apt-get')} {arguments}"}.items():
        (root / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
        (root / "bin" / name).chmod(0o755)
    return {"PATH": f"{root}/bin:{os.environ['PATH']}", "APT_CONFIG": str(root / "apt.conf"),
            "NOVA_APT_WAIT_SECONDS": str(int(DEADLINE_S))}


def failure(env: dict[str, str]) -> str:
    done = subprocess.run([ROOT / "tools/setup"], env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "waiting" not in done.stdout
    return done.stderr


@pytest.mark.parametrize("name", LOCKS)
def test_setup_waits_for_a_lock(tmp_path: Path, name: str) -> None:
    env = prepare(tmp_path)
    with open(tmp_path / name, "wb") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        assert "still locked after 0 s" in failure({**env, "NOVA_APT_WAIT_SECONDS": "0"})
        with subprocess.Popen([ROOT / "tools/setup"], env=env, stdout=subprocess.PIPE, text=True) as run:
            assert run.stdout and any("waiting" in line and name in line for line in run.stdout)
            lock.close()
            assert "==> installed" in run.stdout.read()
    assert run.returncode == 0


def test_another_error_is_final(tmp_path: Path) -> None:
    assert "Unable to locate package" in failure(prepare(tmp_path, '"$@"'))

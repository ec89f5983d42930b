# SPDX-License-Identifier: Apache-2.0
"""A development node opens the folder that late 0.1.0 wrote."""
import pathlib
import subprocess

import harness

ARCHIVE = harness.ROOT / "tests/vectors/03c4a16/dev.tar.gz"
DISK_KEY = "ec1d3e0dc53d0eb22f167fcaa05574bb7c4ab473e60f6ff950a92f59f10dbb41"  # As that release derived.


def test_keys_and_data_are_still_there(tmp_path: pathlib.Path) -> None:
    subprocess.run(["tar", "-xpzf", ARCHIVE, "--no-same-owner", "-C", tmp_path], check=True)

    def ctl(*words: str) -> str:
        return subprocess.run([harness.program("novakmsctl"), "--dev-dir", tmp_path / "dev", *words],
                              env=harness.plain_environment(), check=True, capture_output=True,
                              text=True, timeout=harness.DEADLINE_S).stdout.strip()

    for greeting in ("hello", "hello again"):  # The second start reads what this build wrote.
        node = harness.Node(tmp_path / "dev", env={"MASTER_SECRET_HEX": ""})
        try:
            assert ctl("derive", "disk") == DISK_KEY
            assert ctl("list").split() == ["greeting", "wallet/eth/app/main"]
            assert (ctl("get", "greeting"), ctl("get", "wallet/eth/app/main")) == (greeting, "k")
            ctl("put", "greeting", "hello again")
        finally:
            node.stop()

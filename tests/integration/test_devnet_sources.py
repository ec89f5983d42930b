# SPDX-License-Identifier: Apache-2.0
"""tools/devnet --sources: a devnet without Helios."""
import re
import subprocess
from pathlib import Path

from harness import BUILD, DEADLINE_S, ROOT, eventually


def test_commands_break_a_source_and_halt_the_chain(tmp_path: Path) -> None:
    def devnet(*words: str, status: int = 0) -> str:
        done = subprocess.run([str(ROOT / "tools/devnet"), "--dir", str(tmp_path), *words], text=True,
                              capture_output=True, timeout=2 * DEADLINE_S, check=False)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    def head() -> int:
        return int(re.findall(r"block (\d+),", devnet("status"))[0])

    try:
        shown = devnet("up", "--build", str(BUILD), "--sources", "--no-start", "--no-custodians")
        assert "CHAIN_SOURCES=https://rpc.source-1.test/," in shown and "helios" not in shown.lower()
        assert re.search(r"^rpc_url=http\S+,http\S+,http", (tmp_path / "kms.cluster").read_text(), re.M)
        for number, fault in ("1", "hang"), ("2", "lie"), ("3", "dead"), ("3", "ok"):
            devnet("source", number, fault)
        assert re.search(r"source-1 .*hangs=True\n +source-2 .*forged=.*\n +source-3 .*delay_ms=50\n",
                         devnet("status"))
        assert "not halted" in devnet("resume-chain", status=1)
        devnet("halt-chain")
        assert "must be above 1" in devnet("resume-chain", "--speed", "1", status=2)
        halted = head()
        devnet("resume-chain")
        eventually("blocks resume", lambda: head() > halted + 1)
    finally:
        devnet("down")

# SPDX-License-Identifier: Apache-2.0
"""The load table that every SDK must pass through the agent. tools/stress/sdk-load runs all of it."""
import re
import resource
import select
import time
from pathlib import Path
from typing import Any, NamedTuple

import harness
import sdk_frames
from agent_process import Agent
from pause import paused
from sdk_drivers import DRIVERS, PYTHON, Driver, running

MIB = 1 << 20
AGENT_MIB_MAX = 192  # Peak resident memory.
CLIENT_MIB_MAX = 384  # Peak resident memory while the agent restarts.
ROW_S_MAX = 310  # Longer than the drivers' timeout.


class Row(NamedTuple):
    # get has large responses; encrypt has large requests too. round_trip encrypts a plaintext that no
    # other call has, decrypts the result, and compares.
    method: str
    calls: int  # All start at once.
    size: int
    cancels: bool = False  # Every second call is cancelled within 50 ms.
    is_slow: bool = False  # The client's process is stopped half of the time.
    kills_after: int = 0  # When so many calls have completed, the driver sends SIGKILL to "agent_pid".


SHORT = [Row("encrypt", 5, MIB), Row("encrypt", 200, 10000), Row("get", 12, MIB, is_slow=True),
         Row("encrypt", 32, 65536, cancels=True), Row("get", 1, 0)]
TABLE = [Row("encrypt", 2000, 0), Row("encrypt", 2000, 10000), Row("get", 2000, 65536),
         Row("encrypt", 200, MIB), Row("get", 300, MIB, is_slow=True),
         Row("encrypt", 500, 65536, is_slow=True), Row("encrypt", 2000, 2000, cancels=True),
         Row("encrypt", 100, MIB, cancels=True), Row("get", 100, MIB, cancels=True), *SHORT]


def restart_rows(client: str) -> list[Row]:
    """Python's driver retries retryable errors. The other SDKs must repeat the calls themselves."""
    is_tested = client in ["asyncio", "threads", *sdk_frames.MULTIPLEXING]
    return [Row("round_trip", 2000, 10000, kills_after=100)] if is_tested else []


def peak_mib_of(pid: int) -> int:
    return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) // 1024


def commands() -> dict[str, list[Any]]:
    """The drivers, in a folder like a Workshop's."""
    kinds = "asyncio", "threads", "grpcio"
    return {**{kind: [PYTHON, DRIVERS / "python/load.py", kind] for kind in kinds},
            "typescript": ["node", "load.mjs"], "go": ["./load"]}


def run_row(driver: Driver, row: Row, agent_pid: int) -> Any:
    driver.say(**row._asdict(), agent_pid=agent_pid)
    deadline = time.monotonic() + ROW_S_MAX
    while not select.select([driver.process.stdout], [], [], 0.05)[0]:
        assert time.monotonic() < deadline, f"{row} hangs"
        if row.is_slow:
            with paused(driver.process):
                time.sleep(0.05)
    return driver.hear()


def run(node: harness.Node, command: list[Any], folder: Path, rows: list[Row],
        refusal: str | None = None) -> int:
    """Runs the rows on one client and a new agent, and returns its peak memory in MiB. Every call
    must succeed, except with a message that matches `refusal` beyond the agent's 1,024 connections."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 4096)), hard))
    with Agent("--dev-dir", node.dir) as agent:
        agent.call("KeyService/CreateKey", name="load", type="KEY_TYPE_XAES_256_GCM")
        for size in {row.size for row in rows}:
            agent.call("Put", key=b"%d" % size, value=bytes(size))
        env = harness.plain_environment({"PYTHONPATH": "site", "NOVAKMS_SOCKET": str(agent.socket)})
        peak_mib = 0
        with running(*command, cwd=folder, env=env) as process:
            for row in rows:
                counts = run_row(Driver(process), row, agent.pid())
                agent.kill_count += row.kills_after > 0
                allowed = f"^ok$|{refusal}" if refusal and row.calls > 1024 else "^ok$"
                assert "ok" in counts and all(re.search(allowed, text) for text in counts), (row, counts)
                assert not row.kills_after or peak_mib_of(process.pid) <= CLIENT_MIB_MAX
                peak_mib = max(peak_mib, peak_mib_of(agent.pid()))
    assert peak_mib <= AGENT_MIB_MAX or harness.sanitized(), f"the agent took {peak_mib} MiB"
    return peak_mib

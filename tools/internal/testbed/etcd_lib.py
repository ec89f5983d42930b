# SPDX-License-Identifier: Apache-2.0
"""The etcd cluster that benchmarks compare with: on loopback, on tmpfs, and without TLS."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

from devnet_base import DIRECT, ROOT, free_ports

START_S = 60


def find_etcd() -> str:
    etcd = shutil.which("etcd", path=f"{ROOT}/.cache/bin:{os.environ.get('PATH', '')}")
    if etcd is None:
        sys.exit("etcd is missing: run tools/setup --etcd")
    return etcd


def url(port: int) -> str:
    return f"http://127.0.0.1:{port}"


def etcd_call(port: int, path: str, request: dict[str, Any]) -> Any:
    with DIRECT.open(url(port) + path, json.dumps(request).encode(), timeout=10) as response:
        return json.load(response)


def leader_first(ports: list[int], log: pathlib.Path) -> list[int]:
    """Waits until etcd has a leader, which is its cheapest node to write to."""
    deadline = time.monotonic() + START_S
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            states = {port: etcd_call(port, "/v3/maintenance/status", {}) for port in ports}
            for port, state in states.items():
                if state.get("leader") == state["header"]["member_id"]:
                    return [port] + [other for other in ports if other != port]
        time.sleep(0.1)
    sys.exit(f"etcd has no leader after {START_S} s:\n{log.read_text()[-2000:]}")


@contextlib.contextmanager
def start_etcd(program: str, count: int, *options: str) -> Iterator[dict[int, subprocess.Popen[bytes]]]:
    """Yields each member's process by its client port, beginning with the leader."""
    ports = free_ports(2 * count)
    clients, peers = ports[:count], ports[count:]
    members = ",".join(f"e{i}={url(port)}" for i, port in enumerate(peers))
    with contextlib.ExitStack() as stack:
        data = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")))
        log = stack.enter_context((data / "log").open("w"))
        processes = {}
        for i in range(count):
            process = stack.enter_context(subprocess.Popen(
                [program, "--name", f"e{i}", "--data-dir", str(data / str(i)),
                 "--listen-client-urls", url(clients[i]), "--advertise-client-urls", url(clients[i]),
                 "--listen-peer-urls", url(peers[i]), "--initial-advertise-peer-urls", url(peers[i]),
                 "--initial-cluster", members, *options, "--logger", "zap", "--log-level", "error"],
                stdout=log, stderr=log, env={"LC_ALL": "C"}))  # No inherited ETCD_* or proxy settings.
            stack.callback(process.kill)
            processes[clients[i]] = process
        yield {port: processes[port] for port in leader_first(clients, data / "log")}

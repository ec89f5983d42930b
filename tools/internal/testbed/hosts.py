# SPDX-License-Identifier: Apache-2.0
"""Simulated Nitro hosts for tools/host, each a folder with the stand-ins of host_sim.py."""
import json
import os
import shutil
import struct
import subprocess
import sys
import tempfile
import zlib
from pathlib import Path
from typing import Any

import host_sim

TOOLS = Path(__file__).resolve().parents[2] / "host"
sys.path.append(str(TOOLS.parent / "release"))
import eif  # noqa: E402

FOLDERS = ("bin", "dev", "enclaves", "fault", "journal", "loaded", "run/nitro_enclaves", "tcp", "tmp",
           "units", "vsock")
SERVING: dict[str, Any] = {
    "status": "healthy", "cluster": {"registry_address": "0x11", "no_quorum": ""},
    "node": {"master_secret_initialized": True, "master_secret_hash": "0x22",
             "former_master_secret_hashes": []}}


class Hosts:
    """Close it, to end the hosts' processes."""

    def __init__(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="nova-hosts."))  # Short, for the paths of sockets.
        (self.folder / ".bin").mkdir()
        (self.folder / ".bin/ssh").symlink_to(host_sim.SELF)
        self.env = {**os.environ, "NOVA_HOSTS": str(self.folder),
                    "PATH": f"{self.folder}/.bin:{os.environ['PATH']}"}

    def add(self, name: str, guest: list[str], vcpus: int = 8) -> Path:
        """Returns the root of a fresh host. Its enclaves run the command `guest`, in which {folder} is
        the folder of their sockets and {image} their file."""
        root = self.folder / name
        for folder in FOLDERS:
            (root / folder).mkdir(parents=True)
        for path, text in {"dev/nitro_enclaves": "", "guest.json": json.dumps(guest), "sessions": "",
                           "vcpus": str(vcpus), "proc/sys/kernel/random/boot_id": os.urandom(16).hex(),
                           "etc/nitro_enclaves/allocator.yaml": "---\nmemory_mib: 512\ncpu_count: 2\n",
                           "sys/module/nitro_enclaves/parameters/ne_cpus": "\n",
                           "sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages": "0\n"}.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text)
        for program in "sudo", "dnf", "systemctl", "systemd-cat", "journalctl", "fake-node":
            (root / "bin" / program).symlink_to(host_sim.SELF)
        for program in "sh", "mktemp", "rm", "tar", "python3":
            (root / "bin" / program).symlink_to(shutil.which(program, path=os.defpath) or program)
        return root

    def host(self, name: str, vcpus: int = 8) -> Path:
        """Adds a host whose enclaves pose as serving nodes."""
        root = self.add(name, [f"{self.folder}/{name}/bin/fake-node", "{folder}"], vcpus)
        (root / "status.json").write_text(json.dumps(SERVING))
        return root

    def image(self, name: str) -> Path:
        """Writes an image that is well formed, but cannot boot."""
        sections = (1, b"the kernel"), (2, b"quiet"), (3, b"init"), (3, name.encode())
        body, offsets = b"", []
        for kind, data in sections:
            offsets.append(eif.HEADER.size + len(body))
            body += eif.SECTION_HEADER.pack(kind, 0, len(data)) + data
        head = eif.HEADER.pack(b".eif", 4, 0, 4, *offsets, *[0] * 28,
                               *(len(data) for _, data in sections), *[0] * 28, 0)[:-4]
        path = self.folder / f"{name}.eif"
        path.write_bytes(head + struct.pack(">I", zlib.crc32(head + body)) + body)
        pcrs = eif.pcrs(eif.parse(path.read_bytes()))
        Path(f"{path}.json").write_text(json.dumps({
            "pcrs": [pcr.hex() for pcr in pcrs], "measurement": eif.measurement(pcrs),
            "blobs": {"init": "ab"}}))
        return path

    def run(self, tool: str, *args: str | Path, timeout_s: float) -> subprocess.CompletedProcess[str]:
        return subprocess.run([TOOLS / tool, *args], env=self.env, stdin=subprocess.DEVNULL, text=True,
                              capture_output=True, timeout=timeout_s)

    def close(self) -> None:
        for path in self.folder.glob("*/sessions"):
            host_sim.end_processes(path.parent)
        shutil.rmtree(self.folder)

# SPDX-License-Identifier: Apache-2.0
"""One enclave under QEMU, in software emulation. It has a serial console and vsock, and no network
device. Neither QEMU nor this code uses the host's KVM or AF_VSOCK."""
from __future__ import annotations

import dataclasses
import pathlib
import re
import socket
import struct
import subprocess
import threading
import time

from devnet_base import Failure
from enclave_image import Boot
from enclave_vsock import Device

# tools/simulators/enclave-guest/init.c has the same numbers.
PORT_REPORT, PORT_HTTP, PORT_CLOCK, PORT_EGRESS, PORT_HELIOS = 5000, 8000, 9000, 10000, 18545
MEMORY, CPUS = "1G", "2"
FIRMWARE = "/usr/share/qemu"
REPORT_S = 120

Address = tuple[str, int]


@dataclasses.dataclass
class Parent:
    """What an enclave reaches on its parent."""

    helios: Address
    egress: Address


def qemu_command(qemu: str, machine: str, boot: Boot, directory: pathlib.Path) -> list[str]:
    """Writes the files to boot into the directory. The command lacks the character device "vsock"."""
    if machine == "nitro-enclave":
        (directory / "node.eif").write_bytes(boot.eif())
        options = ["-M", "nitro-enclave,acpi=on,vsock=vsock,id=i-0-enc0",
                   "-kernel", f"{directory}/node.eif"]
    else:
        (directory / "initrd").write_bytes(b"".join(boot.ramdisks))
        options = ["-M", "microvm,acpi=on,memory-backend=ram",
                   "-object", "memory-backend-memfd,id=ram,size=" + MEMORY,
                   "-device", "vhost-user-vsock-device,chardev=vsock",
                   "-kernel", str(boot.kernel), "-initrd", f"{directory}/initrd",
                   "-append", boot.cmdline]
    # Debian's kernel finds virtio-mmio devices only through ACPI. Five-level paging is slow to emulate.
    return [qemu, *options, "-accel", "tcg", "-cpu", "max,la57=off", "-smp", CPUS, "-m", MEMORY,
            "-L", FIRMWARE, "-bios", "qboot.rom", "-nodefaults", "-no-user-config", "-no-reboot",
            "-display", "none", "-serial", "stdio"]


class Enclave:
    """A running guest. The console, which has the node's log, goes to a file."""

    def __init__(self, command: list[str], parent: Parent, odyn_port: int,
                 console: pathlib.Path) -> None:
        self.console = console
        self.has_booted = threading.Event()
        device = Device()
        device.provide(PORT_CLOCK, self._tell_time)
        device.provide(PORT_HELIOS, lambda: socket.create_connection(parent.helios))
        device.provide(PORT_EGRESS, lambda: socket.create_connection(parent.egress))
        self.http_port, self.odyn_port = device.expose(PORT_HTTP), device.expose(odyn_port)
        self.report_port = device.expose(PORT_REPORT)
        ours, theirs = socket.socketpair()
        with theirs, console.open("wb") as log:
            # The kernel kills QEMU if this program is killed before it can clean up.
            self.qemu = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *command,
                 "-chardev", f"socket,id=vsock,fd={theirs.fileno()}"],
                pass_fds=[theirs.fileno()], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.backend = device.start(ours)

    def _tell_time(self) -> socket.socket:
        near, far = socket.socketpair()
        with far:
            far.sendall(struct.pack("<qq", *divmod(time.time_ns(), 10**9)))
        self.has_booted.set()
        return near

    def check_running(self) -> None:
        if self.qemu.poll() is not None or not self.backend.is_alive():
            raise Failure(f"the enclave has stopped; its console is in {self.console}")

    def report(self) -> dict[str, str]:
        """Returns /proc/net/dev and the status file of each of the node's threads, by path."""
        with socket.create_connection(("127.0.0.1", self.report_port), REPORT_S) as sock:
            with sock.makefile() as text:
                parts = re.split(r"^==> (\S+)\n", text.read(), flags=re.M)
        return dict(zip(parts[1::2], parts[2::2]))

    def terminate(self) -> None:
        """Stops the machine without a signal to the node, as the platform does. May be called twice."""
        self.qemu.kill()
        self.qemu.wait()
        self.backend.join(REPORT_S)

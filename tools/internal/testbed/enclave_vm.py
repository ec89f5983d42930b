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
from collections.abc import Callable

from devnet_base import Failure
from enclave_image import Boot
from enclave_vsock import Device

# tools/simulators/enclave-guest has the same numbers.
PORT_REPORT, PORT_HTTP, PORT_CLOCK, PORT_EGRESS, PORT_HELIOS = 5000, 8000, 9000, 10000, 18545
MEMORY, CPUS = "1G", "2"
# With a thread for each CPU, QEMU 7.2 can run stale code while the kernel patches itself ("Oops: int3").
ACCEL = "tcg,thread=single"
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
    return [qemu, *options, "-accel", ACCEL, "-cpu", "max,la57=off", "-smp", CPUS, "-m", MEMORY,
            "-L", FIRMWARE, "-bios", "qboot.rom", "-nodefaults", "-no-user-config", "-no-reboot",
            "-display", "none", "-serial", "stdio"]


class Machine:
    """A running guest. Its console goes to a file."""

    def __init__(self, command: list[str], console: pathlib.Path, vsock: Device,
                 **others: Callable[[socket.socket], threading.Thread]) -> None:
        """`others` starts the backend of each further character device that the command names."""
        self.console = console
        self.report_port = vsock.expose(PORT_REPORT)
        starts = {"vsock": vsock.start, **others}
        pairs = {name: socket.socketpair() for name in starts}
        for name, (_, theirs) in pairs.items():
            command = [*command, "-chardev", f"socket,id={name},fd={theirs.fileno()}"]
        with console.open("wb") as log:
            # The kernel kills QEMU if this program is killed before it can clean up.
            self.qemu = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *command], stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, pass_fds=[theirs.fileno() for _, theirs in pairs.values()])
        for _, theirs in pairs.values():
            theirs.close()
        self.backends = [starts[name](ours) for name, (ours, _) in pairs.items()]

    def check_running(self) -> None:
        if self.qemu.poll() is not None or not all(backend.is_alive() for backend in self.backends):
            raise Failure(f"the enclave has stopped; its console is in {self.console}")

    def report(self) -> dict[str, str]:
        """Returns the files that tools/simulators/enclave-guest/guest.c reports, by path."""
        with socket.create_connection(("127.0.0.1", self.report_port), REPORT_S) as sock:
            with sock.makefile() as text:
                parts = re.split(r"^==> (\S+)\n", text.read(), flags=re.M)
        return dict(zip(parts[1::2], parts[2::2]))

    def threads(self, program: str) -> list[dict[str, list[str]]]:
        """Returns the fields of /proc/PID/task/TID/status for each thread of a program."""
        found = [{name: rest.split() for name, rest in re.findall(r"^(\w+):(.*)$", text, re.M)}
                 for path, text in self.report().items() if path.endswith("/status") and text]
        pids = [thread["Pid"] for thread in found if thread["Name"] == [program]]
        threads = [thread for thread in found if thread["Tgid"] in pids]
        assert threads, f"the guest reported no thread of {program}"
        return threads

    def terminate(self) -> None:
        """Stops the machine without a signal to the node, as Nitro does. May be called twice."""
        self.qemu.kill()
        self.qemu.wait()
        for backend in self.backends:
            backend.join(REPORT_S)


class Enclave(Machine):
    """A guest as on the platform. The console has the node's log."""

    def __init__(self, command: list[str], parent: Parent, odyn_port: int,
                 console: pathlib.Path) -> None:
        self.has_booted = threading.Event()
        device = Device()
        device.provide(PORT_CLOCK, self._tell_time)
        device.provide(PORT_HELIOS, lambda: socket.create_connection(parent.helios))
        device.provide(PORT_EGRESS, lambda: socket.create_connection(parent.egress))
        self.http_port, self.odyn_port = device.expose(PORT_HTTP), device.expose(odyn_port)
        super().__init__(command, console, device)

    def _tell_time(self) -> socket.socket:
        near, far = socket.socketpair()
        with far:
            far.sendall(struct.pack("<qq", *divmod(time.time_ns(), 10**9)))
        self.has_booted.set()
        return near

# SPDX-License-Identifier: Apache-2.0
"""Boots an enclave image file (EIF) under QEMU, as a plain Nitro host would. The guest reaches the
stand-in for the security module through Linux's NSM driver, and its documents have the file's PCRs.
The image must be built from the blobs of enclave_blobs.py.

As a program, `enclave_plain.py DIR FILE` takes the place of `nova-runtime --simulate DIR`: it has the
same Unix sockets in DIR, and runs until the enclave stops or it is killed.
NOVA_ROLE is its host's role."""
from __future__ import annotations

import asyncio
import functools
import hashlib
import os
import pathlib
import socket
import sys
import threading

from devnet_base import ROOT, Failure
from enclave_image import CMDLINE, Boot, clock_option
from enclave_vhost import Backend
from enclave_vm import Machine, qemu_command
from enclave_vsock import Device, served_by
from nsm_sim import Nsm

sys.path.append(str(ROOT / "tools/release"))
import eif  # noqa: E402

PROGRAMS = pathlib.Path(os.environ.get("NOVA_BUILD_DIR", ROOT / "build")) / "bin"
QEMU = os.environ.get("NOVA_QEMU", "qemu-system-x86_64")
PORT_TLS, PORT_HTTP = 8443, 8000  # Of the enclave.
PORT_HEARTBEAT, PORT_EGRESS, PORT_LOG = 9000, 10000, 10001  # Of the parent.
HEARTBEAT = b"\xb7"
# The guest's clock starts in 2020, so that nothing works unless the image corrects it.
WRONG_TIME = "2020-01-01T00:00:00"
# The backend has neither ring feature, and QEMU 7.2 offers them to the guest without asking it.
NSM_DEVICE = "vhost-user-i2c-device,chardev=nsm,event_idx=off,indirect_desc=off"


class NsmDevice:
    """The virtio device in front of a module. It has one queue, on which the driver offers a request and
    then a separate buffer for the response. The driver expects both back at the first interrupt."""

    def __init__(self, nsm: Nsm) -> None:
        self.nsm = nsm
        self.backend = Backend(b"", 1, self._on_buffers)

    def start(self, qemu: socket.socket) -> threading.Thread:
        """Takes ownership of the socket. The thread exits when QEMU does."""
        def serve() -> None:
            with qemu:
                asyncio.run(self.backend.serve(qemu))
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        return thread

    def _on_buffers(self) -> None:
        queue, = self.backend.queues
        while queue.count() >= 2:
            response = self.nsm.respond(b"".join(queue.peek()))
            queue.finish(0)
            buffer, = queue.peek()
            buffer[:len(response)] = response
            queue.finish(len(response))
            queue.interrupt()


def read_image(path: pathlib.Path) -> list[eif.Section]:
    try:
        return eif.parse(path.read_bytes())
    except (OSError, eif.Malformed) as error:
        raise Failure(f"cannot boot {path}: {error}") from None


@functools.cache
def measurement_of(path: pathlib.Path) -> str:
    return eif.measurement(eif.pcrs(read_image(path)))


class PlainEnclave(Machine):
    """A running guest. `nsm` is its module, and `has_booted` is set by init's heartbeat."""

    def __init__(self, image: pathlib.Path, work: pathlib.Path, console: pathlib.Path, vsock: Device,
                 qemu: str = QEMU) -> None:
        """Leaves the files for QEMU in `work`. `vsock` has the caller's ports, and is not started."""
        sections = read_image(image)
        kernel, cmdline, *ramdisks = (bytes(section.data) for section in eif.measured(sections))
        if cmdline != CMDLINE.encode():
            raise Failure(f"{image} cannot boot under QEMU. Build it from the blobs that "
                          "tools/simulators/enclave --write-blobs DIR writes")
        (work / "bzImage").write_bytes(kernel)
        boot = Boot(work / "bzImage", f"{CMDLINE} {clock_option(PROGRAMS)}", ramdisks)
        command = [*qemu_command(qemu, "microvm", boot, work), "-device", NSM_DEVICE,
                   "-rtc", "base=" + WRONG_TIME]
        self.nsm, self.has_booted = Nsm(eif.pcrs(sections)), threading.Event()
        vsock.provide(PORT_HEARTBEAT, served_by(self._echo_heartbeat))
        super().__init__(command, console, vsock, nsm=NsmDevice(self.nsm).start)

    def _echo_heartbeat(self, sock: socket.socket) -> None:
        if sock.recv(1) == HEARTBEAT:
            sock.sendall(HEARTBEAT)
            self.has_booted.set()


def connect(path: pathlib.Path) -> socket.socket:
    with socket.socket(socket.AF_UNIX) as sock:
        sock.connect(str(path))
        return sock.dup()


def main(directory: pathlib.Path, image: pathlib.Path) -> str:
    vsock = Device()
    for port in PORT_TLS, PORT_HTTP:
        vsock.expose_at(port, directory / f"enclave-{port}")
    provided = {int(path.name.removeprefix("parent-")) for path in directory.glob("parent-*")}
    for port in {PORT_EGRESS, PORT_LOG, *provided}:
        vsock.provide(port, functools.partial(connect, directory / f"parent-{port}"))
    enclave = PlainEnclave(image, directory, directory / "console.log", vsock)
    if role := os.environ.get("NOVA_ROLE"):
        enclave.nsm.pcrs[3] = hashlib.sha384(bytes(48) + role.encode()).digest()
    enclave.qemu.wait()
    return f"the enclave has stopped; its console is in {enclave.console}"


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: enclave_plain.py DIR FILE")
    try:
        sys.exit(main(*map(pathlib.Path, sys.argv[1:])))
    except Failure as failure:
        sys.exit(str(failure))

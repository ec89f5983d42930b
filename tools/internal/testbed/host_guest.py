# SPDX-License-Identifier: Apache-2.0
"""A Nitro host under QEMU, with the real systemd, socat, Squid and HAProxy, and no network device.

Its root is a folder, shared through virtiofs, in which this machine's /usr is mounted read-only. AWS's
programs are the stand-ins of host_sim.py. An enclave is a process outside the guest, which the guest
reaches through its vsock device, as a real host does."""
from __future__ import annotations

import asyncio
import contextlib
import functools
import json
import os
import pathlib
import select
import shutil
import socket
import struct
import subprocess

import host_sim
from devnet_base import ROOT, Failure, until
from enclave_image import drivers, kernel_file
from enclave_plain import QEMU, connect
from enclave_vm import MEMORY, Machine
from enclave_vsock import PARENT_CID, REQUEST, U32, Device, Header, Stream, served_by
from hosts import SERVING, Hosts

WAIT_S = 900  # Emulation on a busy machine is slow.
ADDRESS = "192.0.2.1"  # On the guest's loopback device, in place of a public address.
OPERATOR_CID, ENCLAVE_CIDS = 2, (16, 17, 18, 19)
PORT_LOGIN = 22
PORT_LIFE = 1  # An enclave runs while nitro-cli's daemon is connected to this port.
MASKED = ("getty.target systemd-logind.service systemd-udevd.service systemd-udev-trigger.service "
          "systemd-random-seed.service systemd-sysusers.service systemd-tmpfiles-setup.service "
          "systemd-tmpfiles-setup-dev.service systemd-update-utmp.service").split()
SIM = "#!/usr/bin/python3 -IS\nimport os, sys\nos.environ['NOVA_HOST_ROOT'] = '/'\n" \
      "sys.path.append('/opt')\nimport host_sim\nhost_sim."
# "added" is laid over /usr, and "local" becomes /usr/local.
FILES = {
    "init": f"""#!/bin/sh -e
export PATH=/usr/sbin:/usr/bin
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev || test -e /dev/null
for folder in /sys/module /sys/kernel/mm/hugepages /enclaves /tmp; do mount -t tmpfs tmpfs $folder; done
mkdir -p /sys/module/nitro_enclaves/parameters /sys/kernel/mm/hugepages/hugepages-2048kB
echo 0 >/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages
touch /sys/module/nitro_enclaves/parameters/ne_cpus /dev/nitro_enclaves
python3 -IS -c 'import ctypes, sys
for module in (open(name, "rb").read() for name in sys.argv[1:]):
    assert ctypes.CDLL(None).init_module(module, len(module), b"") == 0' /opt/*.ko
ip address add {ADDRESS} dev lo
exec /lib/systemd/systemd
""",
    "added/bin/nitro-cli": SIM + "nitro_cli(sys.argv[1:])\n",
    "local/bin/allocate": SIM + "allocate()\n",
    "local/bin/sudo": '#!/bin/sh\n[ "$1" != -n ] || shift\nexec "$@"\n',
    "local/bin/session": '#!/bin/sh\nread -r command\nsh -c "$command" 2>&1\nexec cat >/dev/null\n',
    "etc/systemd/system/session.service":
        "[Service]\nExecStart=/usr/bin/socat "
        f"VSOCK-LISTEN:{PORT_LOGIN},fork EXEC:/usr/local/bin/session,nofork\n",
    "etc/systemd/system/" + host_sim.ALLOCATOR:
        "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/local/bin/allocate\n"
        "[Install]\nWantedBy=multi-user.target\n",
    "etc/systemd/system/multi-user.target.d/session.conf": "[Unit]\nWants=session.service\n",
    "etc/nitro_enclaves/allocator.yaml": "---\nmemory_mib: 512\ncpu_count: 2\n",
    "etc/passwd": "root:x:0:0::/root:/bin/sh\nmessagebus:x:100:100::/:/bin/false\n",
    "etc/group": "root:x:0:\nmessagebus:x:100:\n",
    "etc/hosts": "127.0.0.1 localhost\n",
    "etc/machine-id": "1" * 32 + "\n",
    "vcpus": "8",
    "guest.json": json.dumps(
        ["sh", "-c", f"exec socat -u VSOCK-CONNECT:$(basename {{folder}}):{PORT_LIFE} STDOUT"]),
}
# Runs in a mount namespace of its own. An overlay without an upper folder is read-only.
SHARE = ("mount -t overlay overlay -o ro,lowerdir=root/added:/usr root/usr && "
         "mount --bind root/local root/usr/local && "
         'exec "$0" --socket-path=fs -o source="$PWD/root" -o cache=always -o log_level=err')
# Without norandmaps, QEMU would translate the libraries again for every process.
CMDLINE = ("console=ttyS0 quiet panic=-1 mitigations=off rootfstype=virtiofs root=root rw init=/init "
           "cryptomgr.notests norandmaps init_on_alloc=0 audit=0 systemd.unit=multi-user.target "
           "systemd.journald.forward_to_console=1 systemd.show_status=0")


def program(name: str) -> str:
    found = shutil.which(name, path=f"{ROOT}/.cache/bin:/usr/sbin:/usr/libexec:/usr/lib/qemu")
    if found is None:
        raise Failure(f"{name} is missing: run tools/setup --host-guest")
    return found


class HostDevice(Device):
    """The vsock of a parent, which has several peers. Each port that Device sees carries the peer's CID
    above its 32 bits."""

    def __init__(self) -> None:
        super().__init__()
        self.backend.config = struct.pack("<Q", PARENT_CID)
        self.largest_packet_bytes = 0  # Of those sent to enclaves.

    def addresses(self, stream: Stream) -> tuple[int, int, int, int]:
        return stream.ports[0] >> 32, PARENT_CID, stream.ports[0] & U32, stream.ports[1]

    def _connect(self, guest_port: int, reader: asyncio.StreamReader,
                 writer: asyncio.StreamWriter) -> None:
        stream = Stream(self, (guest_port & ~U32 | next(self.own_ports), guest_port & U32))
        stream.send(REQUEST)
        self._track(stream, asyncio.create_task(stream.join(reader, writer)))

    def _dispatch(self, header: Header, data: bytes) -> None:
        if header.dst_cid in ENCLAVE_CIDS:
            self.largest_packet_bytes = max(self.largest_packet_bytes, header.size)
        port = header.dst_cid << 32 | header.dst_port
        super()._dispatch(header._replace(dst_cid=PARENT_CID, dst_port=port), data)


class Guest(Hosts):
    """Every host name leads to the guest. Close it, to end its processes."""

    def __init__(self, logs: pathlib.Path) -> None:
        super().__init__()
        self.root, self.logs = self.folder / "root", logs
        self.consoles: list[pathlib.Path] = []
        self.power = contextlib.ExitStack()
        self.enclaves: dict[int, subprocess.Popen[bytes]] = {}
        self.commands = {cid: [f"{self.folder}/fake-node", str(self.sockets(cid))]
                         for cid in ENCLAVE_CIDS}
        (self.folder / "fake-node").symlink_to(host_sim.SELF)
        (self.folder / "status.json").write_text(json.dumps(SERVING))
        ssh = self.folder / ".bin/ssh"
        ssh.unlink()
        ssh.write_text('#!/bin/bash\n{ echo "${!#}"; cat; } | '
                       f"socat -t {WAIT_S} - UNIX-CONNECT:{self.folder}/login\n")
        ssh.chmod(0o755)
        self.write_root()

    def write(self, name: str, text: str) -> None:
        """Adds a file to the guest, which must be off."""
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)
        (self.root / name).chmod(0o755 if text.startswith("#!") else 0o644)

    def write_root(self) -> None:
        for name in "added/sbin dev enclaves opt proc root run sys tmp usr var/tmp vsock".split():
            (self.root / name).mkdir(parents=True)
        for name in "bin", "sbin", "lib", "lib64":
            (self.root / name).symlink_to("usr/" + name)
        for name, text in FILES.items():
            self.write(name, text)
        for name in MASKED:
            (self.root / "etc/systemd/system" / name).symlink_to("/dev/null")
        for generator in pathlib.Path("/lib/systemd/system-generators").iterdir():
            self.write("etc/systemd/system-generators/" + generator.name, "")  # Masks it.
        for name in "squid", "haproxy":
            shutil.copy(program(name), self.root / "added/sbin")
        shutil.copy(host_sim.SELF, self.root / "opt")
        for name, module in drivers().items():
            (self.root / "opt" / name).write_bytes(module)

    def sockets(self, cid: int) -> pathlib.Path:
        """Returns the folder of an enclave's vsock, as `nova-runtime --simulate` uses it."""
        (self.folder / str(cid)).mkdir(exist_ok=True)
        return self.folder / str(cid)

    def run_enclave(self, cid: int, daemon: socket.socket) -> None:
        for stale in self.sockets(cid).glob("enclave-*"):
            stale.unlink()
        with subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *self.commands[cid]],
                              env={**os.environ, "NOVA_HOST_ROOT": str(self.folder)},
                              stdout=daemon.fileno()) as process:
            self.enclaves[cid] = process
            while process.poll() is None and not select.select([daemon], [], [], 0.2)[0]:
                pass
            process.kill()

    def running(self) -> dict[int, int]:
        """Returns the process ids of the enclaves, by CID."""
        return {cid: found.pid for cid, found in list(self.enclaves.items()) if found.poll() is None}

    def boot(self) -> None:
        """Cuts the power first, if the guest is on."""
        self.power.close()
        until("the enclaves outlived their host", lambda: not self.running(), WAIT_S)
        self.vsock = HostDevice()
        self.vsock.expose_at(OPERATOR_CID << 32 | PORT_LOGIN, self.folder / "login")
        for cid in ENCLAVE_CIDS:
            peer, folder = cid << 32, self.sockets(cid)
            self.vsock.provide(peer | PORT_LIFE, served_by(functools.partial(self.run_enclave, cid)))
            for port in 8000, 8443:
                self.vsock.provide(peer | port, functools.partial(connect, folder / f"enclave-{port}"))
            for port in 8001, 10000, 10001, 10002:
                self.vsock.expose_at(peer | port, folder / f"parent-{port}")
        (self.folder / "fs").unlink(missing_ok=True)
        share = self.power.enter_context(subprocess.Popen(
            ["unshare", "--mount", "sh", "-c", SHARE, program("virtiofsd")], cwd=self.folder))
        self.power.callback(share.kill)
        until("virtiofsd did not listen",
              lambda: share.poll() is not None or (self.folder / "fs").exists(), WAIT_S)
        self.consoles.append(self.logs / f"host-{len(self.consoles) + 1}.log")
        # With -icount, a busy guest's clock counts instructions, so a slow machine trips no timeout.
        self.machine = Machine([
            QEMU, "-M", "q35,sata=off,memory-backend=ram", "-accel", "tcg", "-icount", "shift=0",
            "-cpu", "qemu64,+rdrand", "-m", MEMORY, "-nodefaults", "-no-user-config", "-no-reboot",
            "-object", f"memory-backend-memfd,id=ram,size={MEMORY}", "-display", "none",
            "-serial", "stdio", "-chardev", f"socket,id=fs,path={self.folder}/fs",
            "-device", "vhost-user-fs-pci,chardev=fs,tag=root",
            "-device", "vhost-user-vsock-pci,chardev=vsock,event_idx=off,indirect_desc=off",
            "-kernel", str(kernel_file("vmlinuz-*")), "-append", CMDLINE], self.consoles[-1], self.vsock)
        self.power.callback(self.machine.terminate)

        def has_booted() -> bool:
            self.machine.check_running()
            return b"Startup finished" in self.consoles[-1].read_bytes() and self.succeeds("true")
        until("the guest did not boot", has_booted, WAIT_S, pause_s=0.5)

    def session(self, command: str) -> socket.socket:
        """Runs one line of shell as root. The caller owns the socket, its input and output."""
        sock = connect(self.folder / "login")
        sock.settimeout(WAIT_S)
        sock.sendall(command.encode() + b"\n")
        return sock

    def output(self, command: str) -> str:
        with self.session(command) as sock, sock.makefile(errors="replace") as text:
            sock.shutdown(socket.SHUT_WR)
            return text.read()

    def succeeds(self, command: str) -> bool:
        with contextlib.suppress(ConnectionError):
            return self.output(f"{{ {command}; }} >/dev/console 2>&1 && echo yes") == "yes\n"
        return False

    def close(self) -> None:
        self.power.close()
        super().close()

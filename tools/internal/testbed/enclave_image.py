# SPDX-License-Identifier: Apache-2.0
"""Packs an image's root into what an enclave boots: a kernel, a command line and two ramdisks. As in
AWS's enclave image files (EIF), the first ramdisk has init and the second has the application."""
from __future__ import annotations

import dataclasses
import json
import lzma
import os
import pathlib
import re
import shlex
import stat
import struct
import subprocess
import sys
import zlib
from collections.abc import Iterator

from devnet_base import ROOT, Failure

sys.path.append(str(ROOT / "tools/release"))
from eif_pack import Entry as Entry, cpio as cpio  # noqa: E402

KERNEL = ROOT / ".cache/enclave"  # tools/setup --enclave fills it.
# In the order of their dependencies.
MODULES = "virtio_mmio", "vsock", "vmw_vsock_virtio_transport_common", "vmw_vsock_virtio_transport"
# A triple fault is the only reset that microvm always has. The timer checks fail on a busy host.
CMDLINE = "console=ttyS0 quiet reboot=t panic=-1 pci=off mitigations=off tsc=reliable no_timer_check"
PROXY = "http://127.0.0.1:10000/"
# What the platform's runtime adds to the image's environment.
RUNTIME_ENV = {"http_proxy": PROXY, "https_proxy": PROXY, "HTTP_PROXY": PROXY, "HTTPS_PROXY": PROXY,
               "no_proxy": "localhost,127.0.0.1", "NO_PROXY": "localhost,127.0.0.1"}


@dataclasses.dataclass
class Image:
    """A root, and what the platform keeps of the Dockerfile's last stage."""

    root: pathlib.Path
    env: dict[str, str] = dataclasses.field(default_factory=dict)
    workdir: str = "/"
    user: tuple[int, int] = 0, 0  # The ids of the user and the group.
    entrypoint: list[str] = dataclasses.field(default_factory=list)

    @classmethod
    def read(cls, root: pathlib.Path) -> Image:
        image = cls(root)
        text = (ROOT / "Dockerfile").read_text().replace("\\\n", " ")
        stage = re.split(r"^\s*FROM\s", text, flags=re.M | re.I)[-1]
        for word, rest in re.findall(r"^\s*(ENV|USER|WORKDIR|ENTRYPOINT)\s+(.*\S)", stage, re.M | re.I):
            try:
                image._apply(word.upper(), rest)
            except ValueError as error:
                raise Failure(f"Dockerfile: {word} {rest}: write literal values, in the forms "
                              'ENV NAME=VALUE, USER UID:GID and ENTRYPOINT ["PROGRAM"]') from error
        if not image.entrypoint:
            raise Failure("Dockerfile: the last stage has no ENTRYPOINT")
        return image

    def _apply(self, word: str, rest: str) -> None:
        if "$" in rest:
            raise ValueError("variables are not expanded")
        if word == "ENV":
            for item in shlex.split(rest):
                name, value = item.split("=", 1)
                self.env[name] = value
        elif word == "USER":
            uid, gid = rest.split(":")
            self.user = int(uid), int(gid)
        elif word == "WORKDIR":
            self.workdir = os.path.join(self.workdir, rest)
        else:
            self.entrypoint = json.loads(rest)

    def settings(self) -> dict[str, str]:
        """Returns what the node's --check-config prints, which includes the trust roots."""
        node = self.root / self.entrypoint[0].lstrip("/")
        if not node.is_file():
            raise Failure(f"{self.root} is not the root of an image: it has no {self.entrypoint[0]}")
        done = subprocess.run([node, "--check-config"], env=self.env, capture_output=True, text=True)
        if done.returncode != 0:
            raise Failure(f"{node} --check-config failed: {done.stderr.strip()}")
        return dict(line.partition("=")[::2] for line in done.stdout.splitlines())


@dataclasses.dataclass
class Boot:
    """What all enclaves of a run boot."""

    kernel: pathlib.Path
    cmdline: str
    ramdisks: list[bytes]

    def eif(self, docker_info: object = None) -> bytes:
        """Returns an unsigned enclave image file of version 4."""
        kernel, cmdline, ramdisk, metadata = 1, 2, 3, 5
        build = ("BuildTime", "BuildTool", "BuildToolVersion", "OperatingSystem", "KernelVersion")
        about = {"ImageName": "nova-kms", "ImageVersion": "0", "DockerInfo": docker_info or {},
                 "BuildMetadata": dict.fromkeys(build, "")}
        sections = [(kernel, self.kernel.read_bytes()), (cmdline, self.cmdline.encode()),
                    (metadata, json.dumps(about).encode()), *((ramdisk, data) for data in self.ramdisks)]
        # Magic, version, flags, default memory and CPUs, reserved, the sections' table, reserved.
        layout = struct.Struct(">4sHHQQHH32Q32QI")
        offsets, sizes, body = [0] * 32, [0] * 32, b""
        for index, (kind, data) in enumerate(sections):
            offsets[index], sizes[index] = layout.size + 4 + len(body), len(data)
            body += struct.pack(">HHQ", kind, 0, len(data)) + data
        header = layout.pack(b".eif", 4, 0, 1 << 30, 2, 0, len(sections), *offsets, *sizes, 0)
        return header + struct.pack(">I", zlib.crc32(body, zlib.crc32(header))) + body


def tree(path: pathlib.Path, name: str) -> Iterator[Entry]:
    """Keeps every mode, as the platform does, and unlike eif_pack.tree()."""
    mode = path.lstat().st_mode
    if stat.S_ISDIR(mode):
        yield name, mode, b""
        for child in sorted(path.iterdir()):
            yield from tree(child, f"{name}/{child.name}")
    elif stat.S_ISLNK(mode):
        yield name, mode, os.fsencode(os.readlink(path))
    elif stat.S_ISREG(mode):
        yield name, mode, path.read_bytes()
    else:
        raise Failure(f"{path} is not a file, a directory or a symbolic link")


def kernel_file(pattern: str) -> pathlib.Path:
    found = sorted(KERNEL.glob(pattern))
    if not found:
        raise Failure(f"there is no {pattern} in {KERNEL}: run tools/setup --enclave")
    return found[-1]


def read_module(path: pathlib.Path) -> bytes:
    return lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes()


def drivers() -> dict[str, bytes]:
    """Returns the modules that AWS's kernel has built in. Init loads them in the order of the names."""
    return {f"driver-{index}-{name}.ko": read_module(kernel_file(name + ".ko*"))
            for index, name in enumerate(MODULES)}


def clock_option(programs: pathlib.Path) -> str:
    """Returns the kernel option that depends on this machine."""
    khz = int(subprocess.run([programs / "enclave-tsc"], check=True, stdout=subprocess.PIPE).stdout)
    return f"tsc_early_khz={khz}"


def runtime(programs: pathlib.Path) -> Iterator[Entry]:
    """The kernel's built-in ramdisk already has /dev and /dev/console."""
    yield "init", stat.S_IFREG | 0o755, (programs / "enclave-init").read_bytes()
    yield "odyn-sim", stat.S_IFREG | 0o755, (programs / "enclave-odyn-sim").read_bytes()
    for name, data in drivers().items():
        yield name, stat.S_IFREG | 0o644, data


def config(image: Image, odyn_port: int) -> Iterator[Entry]:
    """The lists that tools/simulators/enclave-guest/init.c reads."""
    env = [f"{name}={value}" for name, value in {**image.env, **RUNTIME_ENV}.items()]
    lists = {"odyn_port": [str(odyn_port)], "workdir": [image.workdir], "env": env,
             "user": [str(number) for number in image.user], "cmd": image.entrypoint}
    yield "config", stat.S_IFDIR | 0o755, b""
    for name, items in lists.items():
        yield "config/" + name, stat.S_IFREG | 0o644, b"".join(item.encode() + b"\0" for item in items)


def pack(image: Image, odyn_port: int, programs: pathlib.Path) -> Boot:
    return Boot(kernel_file("vmlinuz-*"), f"{CMDLINE} {clock_option(programs)}",
                [cpio(runtime(programs)),
                 cpio([*config(image, odyn_port), *tree(image.root, "rootfs")])])

# SPDX-License-Identifier: Apache-2.0
"""Packs a root folder and AWS's blobs into an enclave image file (EIF), reproducibly.

The layout is that of nitro-cli. The first ramdisk has /init and the kernel modules. The second has /cmd
and /env, with one item on each line, and /rootfs, which init makes the root. AWS's library writes the
file (eif-reference).

The ramdisks are not compressed, because the output of a compressor depends on its version. They contain
no times or owners, and are sorted by name."""
import functools
import hashlib
import json
import os
import re
import stat
import subprocess
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import eif
from image_store import ROOT, Failure

KERNEL, CMDLINE, INIT, DRIVER = "bzImage", "cmdline", "init", "nsm.ko"
AWS_TAG = "v6.6.79"
WHERE = (f"For --blobs, run `nix-build -A all` at the tag {AWS_TAG} of "
         "github.com/aws/aws-nitro-enclaves-sdk-bootstrap, and copy result/x86_64.")
BLOB_BYTES_MAX = 256 * 1024 * 1024
MOUNT_POINTS = "dev", "proc", "run", "sys", "tmp"  # Init exits if it cannot mount on one of them.
DIRECTORY, PROGRAM, FILE = stat.S_IFDIR | 0o755, stat.S_IFREG | 0o755, stat.S_IFREG | 0o644
ELF_X86_64 = b"\x7fELF", b"\x3e\0"  # At the offsets 0 and 18.

Entry = tuple[str, int, bytes]  # A file's name, mode and content, or a link's target.
Blobs = dict[str, bytes]  # By file name.


class Packed(NamedTuple):
    """The fields that the record beside an image begins with."""

    measurement: str
    pcrs: list[str]
    blobs: dict[str, str]  # SHA-256 by file name.


def cpio(entries: Iterable[Entry]) -> bytes:
    """Returns an archive in the kernel's "newc" format, owned by root."""
    out = bytearray()
    for inode, (name, mode, data) in enumerate([*entries, ("TRAILER!!!", 0, b"")], 1):
        path = os.fsencode(name) + b"\0"
        fields = inode, mode, 0, 0, 1, 0, len(data), 0, 0, 0, 0, len(path), 0
        for part in b"070701" + b"%08x" * len(fields) % fields + path, data:
            out += part
            out += bytes(-len(out) % 4)
    return bytes(out)


def tree(path: Path, name: str) -> Iterator[Entry]:
    """Of a file's mode, only the owner's permission to execute counts, so that no umask does."""
    mode = path.lstat().st_mode
    if stat.S_ISDIR(mode):
        yield name, DIRECTORY, b""
        for child in sorted(path.iterdir(), key=bytes):
            yield from tree(child, f"{name}/{child.name}")
    elif stat.S_ISLNK(mode):
        yield name, stat.S_IFLNK | 0o777, os.readlink(bytes(path))
    elif stat.S_ISREG(mode):
        yield name, PROGRAM if mode & stat.S_IXUSR else FILE, path.read_bytes()
    else:
        raise Failure(f"{path} is not a file, a directory or a symbolic link")


def read_blob(path: Path) -> bytes:
    if not path.is_file():
        raise Failure(f"{path} is missing. {WHERE}")
    if path.stat().st_size > BLOB_BYTES_MAX:
        raise Failure(f"{path} is larger than {BLOB_BYTES_MAX} bytes")
    return path.read_bytes()


def read_blobs(folder: Path) -> Blobs:
    """Returns the kernel, its command line, init and every module (*.ko). Raises Failure."""
    names = {KERNEL, CMDLINE, INIT, *(path.name for path in folder.glob("*.ko"))}
    config = folder / (KERNEL + ".config")
    if not config.is_file() or b"CONFIG_NSM=y" not in read_blob(config).split():
        names.add(DRIVER)  # Init would start without it, but nothing could attest.
    blobs = {name: read_blob(folder / name) for name in sorted(names)}
    if blobs[KERNEL][0x202:0x206] != b"HdrS":
        raise Failure(f"{folder / KERNEL} is not a Linux kernel for x86-64")
    for name in sorted(names - {KERNEL, CMDLINE}):
        if (blobs[name][:4], blobs[name][18:20]) != ELF_X86_64:
            raise Failure(f"{folder / name} is not an ELF file for x86-64")
    line = blobs[CMDLINE].strip()
    if not 0 < len(line) <= eif.CMDLINE_BYTES_MAX or not all(0x20 <= byte < 0x7F for byte in line):
        raise Failure(f"{folder / CMDLINE} must be one line of 1 to {eif.CMDLINE_BYTES_MAX} printable "
                      "ASCII characters")
    return blobs


def hashes(blobs: Blobs) -> dict[str, str]:
    return {name: hashlib.sha256(data).hexdigest() for name, data in blobs.items()}


def cmdline(blobs: Blobs) -> str:
    return blobs[CMDLINE].strip().decode()


def kernel_version(blobs: Blobs) -> tuple[int, ...]:
    """Returns the three numbers that the x86 boot protocol's header points to, or none."""
    offset = int.from_bytes(blobs[KERNEL][0x20E:0x210], "little")
    found = re.match(rb"(\d{1,4})\.(\d{1,4})\.(\d{1,4})", blobs[KERNEL][0x200 + offset:0x220 + offset])
    return tuple(map(int, found.groups())) if offset and found else ()


def lines(items: Sequence[str]) -> bytes:
    for item in items:
        if "\n" in item or "\0" in item:
            raise Failure(f"{item!r} has a line break or a zero byte, which init cannot pass on")
    return b"".join(os.fsencode(item) + b"\n" for item in items)


def ramdisks(blobs: Blobs, root: Path, command: Sequence[str], env: Mapping[str, str]) -> list[bytes]:
    """Returns the two archives. Adds the mount points that the root lacks. Raises Failure."""
    files = {name: (mode, data) for name, mode, data in tree(root, "rootfs")}
    for name in MOUNT_POINTS:
        if files.setdefault(f"rootfs/{name}", (DIRECTORY, b""))[0] != DIRECTORY:
            raise Failure(f"{root / name} must be a directory, because init mounts a file system there")
    if not command or files.get("rootfs" + command[0], (0, b""))[0] != PROGRAM:
        raise Failure(f"the command {list(command)} does not begin with the path of a program in {root}")
    # A kernel that runs out of memory while unpacking still boots, and the host chooses the memory. The
    # settings come first, so that the programs cannot be there without them.
    application = [("cmd", FILE, lines(command)),
                   ("env", FILE, lines([f"{name}={value}" for name, value in sorted(env.items())])),
                   *((name, *files[name]) for name in sorted(files, key=os.fsencode))]
    programs = [(name, PROGRAM, blobs[name]) for name in sorted(blobs.keys() - {KERNEL, CMDLINE})]
    return [cpio([("dev", DIRECTORY, b""), *programs]), cpio(application)]


@functools.cache
def builder() -> str:
    """Returns the path of eif-reference, which is compiled first if it is not cached."""
    return subprocess.check_output([ROOT / "tools/release/eif-reference/build"], text=True)[:-1]


def reference(*words: str | Path) -> list[str]:
    """Runs eif-reference, and returns the PCRs. Raises Failure."""
    try:
        return list(json.loads(subprocess.check_output([builder(), *words])))
    except subprocess.CalledProcessError as error:
        raise Failure(f"AWS's builder of enclave images failed with status {error.returncode}") from None


def pack(blobs: Blobs, root: Path, command: Sequence[str], env: Mapping[str, str], out: Path) -> Packed:
    """Writes or replaces the file out. Raises Failure, also if eif.py finds other contents or PCRs in it
    than AWS's library was given or has computed."""
    parts = [blobs[KERNEL], cmdline(blobs).encode(), *ramdisks(blobs, root, command, env)]
    with tempfile.TemporaryDirectory(prefix="nova-eif.") as work:
        kernel, first, second = (Path(work, name) for name in ("kernel", "first", "second"))
        for path, data in (kernel, parts[0]), (first, parts[2]), (second, parts[3]):
            path.write_bytes(data)
        theirs = reference(out, "", kernel, cmdline(blobs), first, second)
    try:
        sections = eif.parse(out.read_bytes())
    except eif.Malformed as error:
        raise Failure(f"AWS's builder wrote an invalid image: {error}") from error
    pcrs = eif.pcrs(sections)
    if [bytes(section.data) for section in eif.measured(sections)] != parts:
        raise Failure("AWS's builder wrote other contents than it was given")
    if [pcr.hex() for pcr in pcrs] != theirs:
        raise Failure("AWS's builder and eif.py compute different PCRs")
    return Packed(eif.measurement(pcrs), theirs, hashes(blobs))

# SPDX-License-Identifier: Apache-2.0
"""Packs a build as the platform does, with placeholders for its kernel, init and runtime."""
import gzip
import re
import stat
import subprocess
from pathlib import Path

from harness import DEADLINE_S, ROOT
from enclave_image import Boot, Entry, cpio, tree

FILE, PROGRAM = stat.S_IFREG | 0o644, stat.S_IFREG | 0o755
DIRECTORY, LINK = stat.S_IFDIR | 0o755, stat.S_IFLNK | 0o777
NODE, MANIFEST = "rootfs/usr/local/bin/nova-kms", "rootfs/etc/capsule/capsule.yaml"
RESOLV_CONF = "rootfs/etc/resolv.conf"
COMMAND = (b"/sbin/capsule-runtime\n--config-dir\n/etc/capsule\n--work-dir\n/\n--\n"
           b"/usr/local/bin/nova-kms\n")
PATH = b"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\n"


def compress(archive: bytes) -> bytes:
    packed = gzip.compress(archive, 1, mtime=0)
    return packed + bytes(-len(packed) % 4)


def verify(*words: object, status: int) -> str:
    done = subprocess.run([ROOT / "tools/release/verify-image", *map(str, words)], capture_output=True,
                          text=True, timeout=DEADLINE_S, check=False)
    assert done.returncode == status and "Traceback" not in done.stderr, done.stdout + done.stderr
    assert ("\nVerified: " in done.stdout) == (status == 0)
    return done.stdout + done.stderr


def acceptance(report: str) -> list[str]:
    """Returns the options that accept the image of a report."""
    return ["--measurement", report.split()[1], *re.findall(r"(--accept-platform) (0x\w+)", report)[0]]


def pack(path: Path, build: Path, env: bytes, *changes: Entry, more: tuple[bytes, ...] = (),
         kernel: bytes = b"kernel", cmdline: str = "console=ttyS0", padding: bytes = b"") -> Path:
    """A change adds or replaces an entry, or removes it if its mode is 0. `more` adds ramdisks."""
    entries = [*tree(build, "rootfs"), ("rootfs/sbin/", DIRECTORY, b""),
               ("rootfs/sbin/capsule-runtime", PROGRAM, b"\0runtime"),
               ("rootfs/etc/capsule/", DIRECTORY, b""), (MANIFEST, FILE, b"name: kms\nrpc: good\n"),
               ("rootfs/etc/mtab", LINK, b"/proc/mounts"), ("rootfs/tmp/", DIRECTORY, b""),
               (RESOLV_CONF, LINK, b"/run/resolvconf/resolv.conf"),
               ("cmd", FILE, COMMAND), ("env", FILE, PATH + env), *changes]
    first = cpio([("dev", DIRECTORY, b""), ("init", PROGRAM, b"\0init")])
    second = cpio(entry for entry in {entry[0]: entry for entry in entries}.values() if entry[1])
    path.with_suffix(".kernel").write_bytes(kernel)
    ramdisks = [compress(first + padding), compress(second), *more]
    path.write_bytes(Boot(path.with_suffix(".kernel"), cmdline, ramdisks).eif())
    return path

# SPDX-License-Identifier: Apache-2.0
"""Unpacks untrusted ramdisks in memory, by the rules of Linux's init/initramfs.c.

The input is a sequence of "newc" cpio entries, gzip streams of such entries, and zero bytes. A trailer
does not end it. The kernel silently skips an entry that it cannot create, and still boots after a parse
error. This module refuses all such input, and all input that kernels treat differently, because the
enclave would then have other files than the archive shows. Names are Latin-1, one character per byte."""
import dataclasses
import hashlib
import re
import stat
import zlib

from eif import Malformed, ensure

UNPACKED_BYTES_MAX = 1 << 30
ENTRY_COUNT_MAX = 20_000
PATH_BYTES_MAX = 1024
NAME_BYTES_MAX = 255
LOOKUP_STEP_COUNT_MAX = 40  # A path's components and links. The kernel follows at least as many.
CHUNK_BYTES = 16 * 1024
HEADER = re.compile(b"070701" + b"([0-9a-fA-F]{8})" * 13)
ZEROS = re.compile(b"\0*")
BOOTCONFIG = b"#BOOTCONFIG\n"
SPECIAL = stat.S_IFCHR, stat.S_IFBLK, stat.S_IFIFO, stat.S_IFSOCK


@dataclasses.dataclass
class Inode:
    """Hard links share one object. Times are left out, because every build has its own."""

    mode: int
    owner: str = "0:0"
    identity: str = ""  # A file's SHA-256, a link's target, or a device's numbers.
    data: memoryview = dataclasses.field(default=memoryview(b""), compare=False)

    @classmethod
    def file(cls, mode: int, data: bytes | memoryview, owner: str = "0:0") -> "Inode":
        return cls(mode, owner, hashlib.sha256(data).hexdigest(), memoryview(data))


def skip_zeros(data: memoryview, at: int) -> int:
    match = ZEROS.match(data, at)
    return match.end() if match else at


def path_text(data: memoryview) -> str:
    ensure(len(data) <= PATH_BYTES_MAX, "a path is too long")
    text = bytes(data).rstrip(b"\0").decode("latin-1")
    ensure(text and "\0" not in text, "a path is empty or contains a zero byte")
    return text


class Tree:
    """The result of unpacking the concatenated ramdisks. The constructor raises Malformed."""

    def __init__(self, ramdisks: bytes) -> None:
        self.files: dict[str, Inode] = {}  # By absolute path. No parent is a symbolic link.
        self.replaced: list[tuple[str, Inode]] = []  # What later entries have overwritten.
        self._first_names: dict[tuple[int, int, int], str] = {}  # Of hard links, by device and inode.
        self._parents = {"/"}  # The directories that cannot be removed.
        self._entry_count = self._unpacked_bytes = 0
        # Before it unpacks, Linux cuts off as many bytes as a footer with this marker names, even
        # without bootconfig support (get_boot_config_from_initrd in init/main.c). Up to 3 bytes of
        # any value may follow the marker. Only some kernels test the footer's checksum, and the
        # hypervisor's handling of padding is not public, so neither excuses a marker.
        ensure(BOOTCONFIG not in ramdisks.rstrip(b"\0")[-len(BOOTCONFIG) - 3:],
               "the ramdisks end with a bootconfig footer, so Linux would drop files")
        data = memoryview(ramdisks)
        at = skip_zeros(data, 0)
        while at < len(data):
            is_gzip = bytes(data[at:at + 2]) == b"\x1f\x8b"
            at = self._read_gzip(data, at) if is_gzip else self._read_entry(data, at)

    def _read_gzip(self, data: memoryview, at: int) -> int:
        """Returns the offset of the next archive."""
        # The kernel skips only a file name. It would decompress the other optional fields as data.
        ensure(bytes(data[at + 3:at + 4]) in (b"\0", b"\x08"), "a gzip header has optional fields")
        stream, out = zlib.decompressobj(16 + zlib.MAX_WBITS), bytearray()
        while not stream.eof:
            chunk = data[at:at + CHUNK_BYTES]
            ensure(chunk, "a gzip stream is truncated")
            try:
                out += stream.decompress(chunk)
            except zlib.error as error:
                raise Malformed(f"a gzip stream is invalid: {error}") from error
            ensure(self._unpacked_bytes + len(out) <= UNPACKED_BYTES_MAX,
                   f"the ramdisks unpack to more than {UNPACKED_BYTES_MAX} bytes")
            at += len(chunk) - len(stream.unused_data)
        self._unpacked_bytes += len(out)
        inner = self._read_entry(memoryview(out), 0)
        while inner < len(out):
            inner = self._read_entry(memoryview(out), inner)
        return skip_zeros(data, at)

    def _read_entry(self, data: memoryview, at: int) -> int:
        """Returns the offset of the next entry or archive."""
        header = HEADER.match(data, at)
        if not header:
            raise Malformed(f"a ramdisk has bytes that are not a newc archive, plain or in one layer of "
                            f"gzip: {data[at:at + 8].hex()}...")
        self._entry_count += 1
        ensure(self._entry_count <= ENTRY_COUNT_MAX, f"there are more than {ENTRY_COUNT_MAX} entries")
        number, mode, uid, gid, link_count, _, size, major, minor, *device, name_size, _ = (
            int(field, 16) for field in header.groups())
        name_end = header.end() + name_size
        start = name_end + -name_end % 4
        end = start + size + -size % 4
        following = skip_zeros(data, end)
        ensure(at % 4 == 0 and (following % 4 == 0 or following == len(data)),
               "an archive is misaligned")
        ensure(end <= len(data), "an archive is truncated")
        ensure(not any(data[name_end - 1:start]) and not any(data[start + size:end]),
               "an entry has an unterminated name, or data in its padding")
        name, body = path_text(data[header.end():name_end]), data[start:start + size]
        ensure(mode <= 0xFFFF and 0xFFFFFFFF not in (uid, gid), f"{name} has an invalid mode or owner")
        kind, owner = stat.S_IFMT(mode), f"{uid}:{gid}"
        if kind == stat.S_IFLNK:
            self._create(name, Inode(kind | 0o777, owner, path_text(body)))
        elif name == "TRAILER!!!":
            ensure(size == 0, "a trailer has contents")
            self._first_names.clear()
        elif kind == stat.S_IFREG and link_count > 1:
            self._link(name, Inode.file(mode, body, owner), (major, minor, number))
        elif kind == stat.S_IFREG:
            self._create(name, Inode.file(mode, body, owner))
        else:
            ensure(size == 0 and (kind == stat.S_IFDIR or (kind in SPECIAL and link_count < 2)),
                   f"{name} has an invalid type, size or link count")
            self._create(name, Inode(mode, owner, f"{device[0]},{device[1]}" if kind in SPECIAL else ""))
        return following

    def _resolve(self, name: str) -> str:
        """Follows the symbolic links in all components but the last."""
        path, rest = "", name.split("/")
        for _ in range(LOOKUP_STEP_COUNT_MAX):
            part = rest.pop(0)
            child = f"{path}/{part}"
            ensure(len(part) <= NAME_BYTES_MAX and len(child) <= PATH_BYTES_MAX, "a path is too long")
            inode = self.files.get(child, Inode(0))
            if part == "..":
                path = path.rpartition("/")[0]
            elif rest and stat.S_ISLNK(inode.mode):
                path = "" if inode.identity.startswith("/") else path
                rest[:0] = inode.identity.split("/")
            elif part not in ("", "."):
                ensure(not rest or stat.S_ISDIR(inode.mode), f"{name}: {child} is not a directory")
                path = child
            if not rest:
                return path or "/"
        raise Malformed(f"{name} has too many components or symbolic links")

    def _create(self, name: str, new: Inode) -> None:
        lookup = name.rstrip("/") if stat.S_ISDIR(new.mode) else name
        path = self._resolve(lookup)
        old = self.files.get(path, new)
        kind, old_kind = stat.S_IFMT(new.mode), stat.S_IFMT(old.mode)
        # The kernel follows a link before a final slash, and never replaces a device with another.
        is_fixed = path in self._parents or name.rpartition("/")[2] in ("", ".", "..")
        ensure(kind == old_kind == stat.S_IFDIR or not is_fixed, f"{name} cannot replace {path}")
        ensure(old == new or old_kind not in SPECIAL, f"{name} cannot replace {path}")
        if old is not new and not kind == old_kind == stat.S_IFDIR:
            del self.files[path]
            self._resolve(lookup)  # The kernel removes first, so a name like a/../a no longer resolves.
            if old != new:
                self.replaced.append((path, dataclasses.replace(old)))
        if kind == old_kind == stat.S_IFREG:  # Written in place, so its hard links change too.
            vars(old).update(vars(new))
            new = old
        self.files[path] = new
        self._parents.add(path.rpartition("/")[0])

    def _link(self, name: str, new: Inode, key: tuple[int, int, int]) -> None:
        """Creates one name of a file that has several. Any of their entries may carry the contents."""
        if key not in self._first_names:
            self._first_names[key] = name
            self._create(name, new)
            return
        first = self._resolve(self._first_names[key])
        old = self.files.get(first, Inode(0))
        ensure(stat.S_ISREG(old.mode) and self._resolve(name) not in self.files,
               f"{name} cannot be a hard link to {first}")
        if not new.data:
            new.data, new.identity = old.data, old.identity
        if old.data and old != new:
            self.replaced.append((first, dataclasses.replace(old)))
        vars(old).update(vars(new))
        self._create(name, old)

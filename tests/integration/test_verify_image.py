# SPDX-License-Identifier: Apache-2.0
"""tools/release/verify-image on honest, altered and malformed enclave image files."""
import base64
import contextlib
import functools
import hashlib
import json
import lzma
import random
import ssl
import stat
import struct
import subprocess
import sys
import zlib
from pathlib import Path
from typing import Any

import pytest
from Cryptodome.Hash import keccak

from harness import ROOT, plain_environment, program
from enclave_image import Entry, cpio
from platform_image import (COMMAND, DIRECTORY, FILE, LINK, MANIFEST, NODE, PATH, PROGRAM, RESOLV_CONF,
                            acceptance, compress, pack, verify)

sys.path.append(str(ROOT / "tools/release"))

import eif  # noqa: E402
import initramfs  # noqa: E402

VECTORS = json.loads((ROOT / "tests/vectors/eif.json").read_text())["cases"]
ENV = b"NODE_CONNECTIONS_MAX=192\n"
TRAILER = cpio([])
EVIL_HASH = hashlib.sha256(b"evil").hexdigest()


def entry(name: str, mode: int = FILE, data: bytes = b"", links: int = 1, uid: int = 0) -> bytes:
    """One entry without a trailer. All have the same inode number."""
    plain = cpio([(name, mode, data)])[:-len(TRAILER)]
    return plain[:22] + b"%08x%08x%08x" % (uid, 0, links) + plain[46:]


EVIL = entry(NODE, PROGRAM, b"evil")


LISTING = "usr/share/doc/nova-kms/trust-roots.txt"
CUSTODIANS = (ROOT / "tests/vectors/03c4a16/shares/custodians.txt").read_text() + "approval on\n"
ADDRESS, PIN = "0x" + "aB" * 20, "0x" + "cd" * 32


@functools.cache
def listing(custodians: str = CUSTODIANS, /, **settings: str) -> bytes:
    env = {"RECOVERY_CUSTODIANS": "/dev/stdin", "KMS_GENERATIONS_ADDRESS": "0x" + "12" * 20, **settings}
    return subprocess.check_output([program("nova-kms"), "--trust-roots"], env=plain_environment(env),
                                   input=custodians.encode())


class Custodian:
    """Has a build, and has approved an earlier image with the same platform's part."""

    def __init__(self, home: Path) -> None:
        self.build, self.file = home / "build", home / "new.eif"
        for name in "", "usr", "usr/local", "usr/local/bin", "etc", "tmp":
            (self.build / name).mkdir()
            (self.build / name).chmod(0o1777 if name == "tmp" else 0o755)
        (self.build / "usr/local/bin/nova-kms").write_bytes(b"\0node")
        (self.build / "usr/local/bin/nova-kms").chmod(0o755)
        (home / "build.json").write_text(json.dumps({
            "Entrypoint": ["/usr/local/bin/nova-kms"], "Env": ENV.decode().split(), "User": "1:1"}))
        self.listing = self.build / LISTING
        self.listing.parent.mkdir(parents=True)
        self.listing.write_bytes(listing())
        self.approved = pack(home / "old.eif", self.build, b"OLD=1\n", (NODE, PROGRAM, b"\0old"))

    def check(self, *changes: Entry, status: int, words: tuple[str, ...] = (), **options: Any) -> str:
        """The operator sends the true measurement of the changed image."""
        data = pack(self.file, self.build, ENV, *changes, **options).read_bytes()
        return verify(self.file, "--build", self.build, "--previous", self.approved, *words,
                      "--measurement", eif.measurement(eif.pcrs(eif.parse(data))), status=status)


@pytest.fixture
def custodian(tmp_path: Path) -> Custodian:
    return Custodian(tmp_path)


@pytest.mark.parametrize("case", VECTORS, ids=lambda case: str(case["name"]))
def test_pcrs_equal_those_of_aws(case: dict[str, Any], tmp_path: Path) -> None:
    (tmp_path / "image").write_bytes(base64.b64decode(case["eif"]))
    expected = keccak.new(digest_bits=256, data=bytes.fromhex("".join(case["pcrs"]))).hexdigest()
    report = verify(tmp_path / "image", "--measurement", expected, status=3)
    assert [line.split()[1] for line in report.splitlines()[1:4]] == case["pcrs"]
    assert all(hashlib.sha256(name[1:].encode()).hexdigest() in report for name in case["files"])
    assert report.count("not measured") == (2 if case["name"] == "signed" else 1)


def test_a_first_approval_needs_every_check(custodian: Custodian) -> None:
    words = pack(custodian.file, custodian.build, ENV), "--build", custodian.build
    report = verify(*words, status=3)
    for data in b"kernel", b"\0init", b"\0runtime", b"\0node":
        assert hashlib.sha256(data).hexdigest() in report
    assert "console=ttyS0" in report and "| rpc: good" in report and "unusual" not in report
    accept = acceptance(report)
    verify(*words, *accept, status=0)
    verify(*words, *accept[2:], status=3)
    verify(custodian.file, *accept, status=3)
    assert "itself" in verify(*words, *accept[:2], "--previous", custodian.file, status=3)
    assert "Failed: measurement." in verify(*words, *accept[2:], "--measurement", "1" * 64, status=4)
    pack(custodian.file, custodian.build, ENV, kernel=b"evil")
    assert "Failed: platform." in verify(*words, *accept[2:], status=4)


def test_an_upgrade_shows_what_has_changed(custodian: Custodian) -> None:
    changes = custodian.check(status=0).split("Changes since")[1]
    assert NODE in changes and "| -OLD=1" in changes and "capsule" not in changes


def test_chain_sources_are_shown_and_a_change_needs_a_review(custodian: Custodian) -> None:
    assert "Chain sources: none" in custodian.check(status=0)
    file = Path("/usr/share/ca-certificates/mozilla/ISRG_Root_X1.crt")
    root = file.read_bytes()
    listed = listing(CHAIN_SOURCES="https://a.example/key,https://b.example,https://c.example",
                     CHAIN_SOURCES_CA_FILE=str(file))
    custodian.listing.write_bytes(listed)
    report = custodian.check(status=3)
    assert {"+ source https://a.example/key", "+ CA ISRG_Root_X1"} < shown(report)
    assert "NOT A PUBLIC ROOT" not in report and "unusual" not in report
    pack(custodian.approved, custodian.build, b"OLD=1\n")
    custodian.check(status=0)
    for pem in (root + b"# ISRG Root X2 " + root.replace(b"MII", b"MIJ"),
                ssl.PEM_cert_to_DER_cert(root.decode()) + b"\n" + root):
        custodian.listing.write_bytes(listed.replace(root, pem))
        assert "is NOT A PUBLIC ROOT" in custodian.check(status=3)


def shown(report: str) -> set[str]:
    return {" ".join(line.split()) for line in report.splitlines()}


@pytest.mark.parametrize("name,value", [
    ("CHAIN_ID", "1"), ("KMS_APP_ID", "50"), ("NOVA_APP_REGISTRY_ADDRESS", ADDRESS),
    ("KMS_REGISTRY_ADDRESS", ADDRESS), ("KMS_GENERATIONS_ADDRESS", ADDRESS),
    ("KMS_GENERATIONS_ADDRESS", "")])
def test_another_cluster_cannot_be_accepted(custodian: Custodian, name: str, value: str) -> None:
    custodian.listing.write_bytes(listing(**{name: value}))
    accept = acceptance(custodian.check(status=4))
    assert "Failed: cluster." in custodian.check(status=4, words=tuple(accept))


def test_a_first_generations_contract_needs_only_a_review(custodian: Custodian) -> None:
    pack(custodian.approved, custodian.build, ENV,
         ("rootfs/" + LISTING, FILE, listing(KMS_GENERATIONS_ADDRESS="")))
    assert "- KMSGenerations none" in shown(custodian.check(status=3))


def test_other_custodians_need_a_review(custodian: Custodian) -> None:
    first = next(line for line in CUSTODIANS.splitlines() if line.startswith("age1"))
    custodian.listing.write_bytes(listing(CUSTODIANS.replace(first, "")))
    report = custodian.check(status=3)
    assert shown("- custodian " + first) < shown(report)
    accept = tuple(acceptance(report)[2:])
    custodian.check(status=0, words=accept)
    custodian.listing.write_bytes(listing(CUSTODIANS.replace("approval on", "")))
    assert "+ approval off" in shown(custodian.check(status=4, words=accept))


def test_a_new_pin_must_be_the_custodians(custodian: Custodian) -> None:
    assert "Failed: pin." in custodian.check(status=4, words=("--pin", PIN))
    custodian.listing.write_bytes(listing(PINNED_GENERATION_HASH=PIN))
    assert f"+ pin {PIN}" in shown(custodian.check(status=3))
    custodian.check(status=4, words=("--pin", "1" * 64))
    custodian.check(status=0, words=("--pin", PIN))


def test_an_image_without_a_listing_is_compared_too(custodian: Custodian) -> None:
    """Imitates the constant data of 0.4.0. test_static.py reads a real node."""
    node = b"\0" * 300 + CUSTODIANS.encode() + b"\0"
    for line in listing().splitlines():
        name, _, value = line.partition(b"=")
        if name.isupper() and b"SOURCES" not in name:
            row = struct.pack("<4Q", len(node), 1, 64, len(node) + len(name) + 1)
            node += name + b"\0" + value + b"\0" + row
    for old, status in (node, 0), (node.replace(b"84532", b"84533"), 4), (b"\0unreadable", 3):
        pack(custodian.approved, custodian.build, ENV, (NODE, PROGRAM, old),
             ("rootfs/" + LISTING, 0, b""))
        custodian.check(status=status)


@pytest.mark.parametrize("check,change", [
    ("files", (NODE, PROGRAM, b"evil")),
    ("files", (NODE, PROGRAM | stat.S_ISUID, b"\0node")),
    ("files", (NODE, LINK, b"/sbin/capsule-runtime")),
    ("files", (NODE, 0, b"")),
    ("files", ("rootfs/usr/local/bin", DIRECTORY | 0o777, b"")),
    ("command", ("cmd", FILE, COMMAND + b"--http\n")),
    ("command", ("cmd", FILE, b"/bin/sh\n" + COMMAND)),
    ("command", ("cmd", FILE, COMMAND.replace(b"\n/\n", b"\n/tmp\n"))),
    ("command", ("cmd", LINK, COMMAND)),
    ("environment", ("env", FILE, ENV + b"LD_PRELOAD=/x\n")),
    ("environment", ("env", FILE, PATH)),
    ("environment", ("env", FILE, ENV + ENV)),
    ("environment", ("env", FILE, PATH.replace(b"\n", b"\r") + ENV)),
    ("environment", ("env", 0, b""))])
def test_a_difference_from_the_build_fails(custodian: Custodian, check: str, change: Entry) -> None:
    assert f"Failed: {check}." in custodian.check(change, status=4)


@pytest.mark.parametrize("text,changes,options", [
    ("changed: kernel\n", [], {"kernel": b"evil"}),
    ("changed: kernel command line", [], {"cmdline": "rdinit=/x"}),
    ("changed: first ramdisk", [], {"padding": bytes(512)}),
    ("| +rpc: evil", [(MANIFEST, FILE, b"name: kms\nrpc: evil\n")], {}),
    ("unusual file: /" + MANIFEST, [(MANIFEST, FILE, b"\n" * 5000 + b"rpc: evil\n")], {}),
    (EVIL_HASH, [("rootfs/sbin/capsule-runtime", PROGRAM, b"evil")], {}),
    ("changed: /rootfs/etc/mtab", [("rootfs/etc/mtab", 0, b"")], {}),
    ("changed: runtime command", [("cmd", FILE, COMMAND.replace(b"--\n", b"--app-user=1:1\n--\n"))], {}),
    ("unusual file: /" + RESOLV_CONF, [(RESOLV_CONF, LINK, b"/elsewhere")], {}),
    ("unusual file: /" + RESOLV_CONF, [(RESOLV_CONF, LINK, b"/run/resolvconf/resolv.conf/../x")], {}),
    ("unusual file: /rootfs/etc/hosts",
     [("rootfs/etc/hosts", LINK, b"/run/resolvconf/resolv.conf")], {}),
    ("unusual file: /TRAILER!!!", [("TRAILER!!!", LINK, b"x")], {}),
    (r"unusual file: /\x1b[2J\nVerified: ", [("\x1b[2J\nVerified: ", FILE, b"\x1b")], {})])
def test_any_other_change_needs_a_review(custodian: Custodian, text: str, changes: list[Entry],
                                         options: dict[str, Any]) -> None:
    report = custodian.check(*changes, status=3, **options)
    assert text in report and "\x1b" not in report


def test_another_owner_of_the_node_fails(custodian: Custodian) -> None:
    custodian.check((NODE, 0, b""), more=(entry(NODE, PROGRAM, b"\0node"),), status=0)
    assert "Failed: files." in custodian.check(
        (NODE, 0, b""), more=(entry(NODE, PROGRAM, b"\0node", uid=1),), status=4)


OVERWRITES = {
    "after a trailer": (TRAILER + bytes(512) + EVIL,),
    "in a second gzip stream": (compress(TRAILER) + compress(TRAILER + EVIL),),
    "across two sections": (EVIL[:50], EVIL[50:]),
    "by another spelling": (entry("/../dev/.././/" + NODE, PROGRAM, b"evil"),),
    "through a link": (entry("dev/x", LINK, b"/rootfs/usr/local/bin")
                       + entry("dev/x/../bin/nova-kms", PROGRAM, b"evil"),),
    "by a hard link": (entry(NODE, PROGRAM, b"\0node", 2) + entry("x", PROGRAM, b"evil", 2),),
    "through a hard link": (entry(NODE, PROGRAM, b"\0node", 2) + entry("x", PROGRAM, b"", 2) + TRAILER
                            + entry("x", PROGRAM, b"evil"),)}


@pytest.mark.parametrize("name", OVERWRITES)
def test_a_later_entry_replaces_the_node(custodian: Custodian, name: str) -> None:
    report = custodian.check(more=OVERWRITES[name], status=4)
    assert f"/{NODE}: -rwxr-xr-x 0:0 {EVIL_HASH}" in report and "Failed: archives, files." in report


def test_an_overwritten_file_fails_unless_it_is_identical(custodian: Custodian) -> None:
    again = (entry(NODE, PROGRAM, b"\0node"),)
    report = custodian.check((NODE, PROGRAM, b"evil"), more=again, status=4)
    assert EVIL_HASH in report and "Failed: archives." in report
    custodian.check(more=again, status=0)


@pytest.mark.parametrize("after, zero_count, cut", [
    (b"", 0, 0), (b"x", 0, 0), (b"x\0", 0, 0), (b"xyz", 0, 0), (b"\0\0\0", 0, 0),
    (b"", 512, 0), (b"", 0, 6)])
def test_a_bootconfig_footer_is_refused(custodian: Custodian, after: bytes, zero_count: int,
                                        cut: int) -> None:
    """The footer ends the last file, and names the bytes of the manifest. `cut` moves the marker's
    end to a section of its own."""
    def check(marker: bytes, status: int) -> str:
        body = bytes(-len(after) % 4 + 20 + len(after))
        entries = entry(MANIFEST, FILE, b"name: only-on-paper\n") + entry("nsm.ko", PROGRAM, body)
        dropped = entries[:-20 - len(after)]
        tail = dropped + struct.pack("<II", len(dropped), sum(dropped)) + marker + after
        sections = tail[:len(tail) - cut], tail[len(tail) - cut:] + bytes(zero_count)
        return custodian.check((MANIFEST, 0, b""), more=tuple(filter(None, sections)), status=status)

    assert "only-on-paper" in check(b"#OTHERBYTES\n", status=3)
    assert "Linux would drop files" in check(b"#BOOTCONFIG\n", status=4)


def test_a_file_may_contain_the_bootconfig_marker() -> None:
    assert "/a" in initramfs.Tree(entry("a", FILE, b"#BOOTCONFIG\n") + TRAILER).files


def test_a_trailer_separates_hard_links() -> None:
    tree = initramfs.Tree(entry("a", links=2) + entry("b", FILE, b"1", 2) + TRAILER
                          + entry("c", FILE, b"2", 2))
    assert [bytes(inode.data) for inode in tree.files.values()] == [b"1", b"1", b"2"]
    assert not tree.replaced


@pytest.mark.parametrize("message,ramdisk", [
    ("not a newc", TRAILER + b"junk"),
    ("not a newc", lzma.compress(TRAILER, preset=0)),
    ("not a newc", compress(compress(TRAILER))),
    ("not a newc", compress(bytes(4) + TRAILER)),
    ("not a newc", b"070702" + TRAILER[6:]),
    ("not a newc", b"0707010x" + TRAILER[8:]),
    ("optional fields", b"\x1f\x8b\x08\x04" + bytes(8) + compress(TRAILER)[10:]),
    ("gzip stream is truncated", compress(TRAILER)[:20]),
    ("misaligned", b"\0" + TRAILER),
    ("misaligned", TRAILER + b"\0" + compress(TRAILER)),
    ("archive is truncated", EVIL[:-1]),
    ("padding", entry("a", FILE, b"1")[:-1] + b"x"),
    ("zero byte", entry("a\0b")),
    ("too long", entry("a" * 256)),
    ("trailer has contents", entry("TRAILER!!!", FILE, EVIL)),
    ("invalid type", entry("a", DIRECTORY, EVIL)),
    ("invalid mode", entry("a", FILE | 1 << 16)),
    ("or owner", entry("a", uid=0xFFFFFFFF)),
    ("not a directory", entry("missing/../a")),
    ("not a directory", entry("a", LINK, b".") + entry("a/a", LINK, b".")),
    ("symbolic links", entry("a", LINK, b"a") + entry("a/b")),
    ("cannot replace", entry("a", DIRECTORY) + entry("a/b") + entry("a", LINK, b"/")),
    ("cannot replace", entry("a", LINK, b"/") + entry("a/", DIRECTORY)),
    ("hard link", entry("a", links=2) + entry("a", LINK, b"x") + entry("b", links=2)),
    ("more than 20000 entries", TRAILER * 20_001),
    ("unpack to more", compress(TRAILER + bytes(600_000)) * 2)],
    ids=lambda value: value if isinstance(value, str) else "")
def test_ambiguous_ramdisks_are_refused(monkeypatch: pytest.MonkeyPatch, message: str,
                                        ramdisk: bytes) -> None:
    monkeypatch.setattr(initramfs, "UNPACKED_BYTES_MAX", 1_000_000)
    with pytest.raises(eif.Malformed, match=message):
        initramfs.Tree(ramdisk)


def patched(offset: int, new: bytes) -> bytes:
    """An image that AWS's library has built, with other bytes at the offset and a correct CRC."""
    data = bytearray(base64.b64decode(VECTORS[1]["eif"]))
    data[offset:offset + len(new)] = new
    data[544:548] = struct.pack(">I", zlib.crc32(data[:544] + data[548:]))
    return bytes(data)


@pytest.mark.parametrize("message,offset,new", [
    ("not an enclave", 0, b"x"), ("version 5", 5, b"\5"), ("x86-64", 7, b"\1"),
    ("number of sections", 27, b"\4"), ("number of sections", 27, b"\41"),
    ("overlap", 36, struct.pack(">Q", 548)), ("truncated", 284, b"\xff"), ("two different", 559, b"\1"),
    ("unknown type", 549, b"\6"), ("in that order", 549, b"\3"), ("1 bytes follow", 1 << 20, b"\0")])
def test_ambiguous_sections_are_refused(message: str, offset: int, new: bytes) -> None:
    with pytest.raises(eif.Malformed, match=message):
        eif.parse(patched(offset, new))


def test_random_damage_raises_no_other_error() -> None:
    rng = random.Random(1)
    archive = (entry("a", DIRECTORY) + entry("b", LINK, b"a") + entry("b/c", FILE, b"1", 2)
               + entry("d", links=2) + compress(TRAILER))
    for _ in range(2000):
        at, byte = rng.randrange(len(archive)), bytes([rng.choice(b"\0\xff/.0148af")])
        with contextlib.suppress(eif.Malformed):
            initramfs.Tree(archive[:at] + byte + archive[at + 1:])
        with contextlib.suppress(eif.Malformed):
            eif.parse(patched(at, byte))


def test_unusable_input(custodian: Custodian) -> None:
    assert "No such file" in verify(custodian.file, status=1)
    assert "image --keep" in verify(custodian.approved, "--build", custodian.build / "usr", status=1)
    assert "64 hex digits" in verify(custodian.approved, "--measurement", "", status=2)
    custodian.file.write_bytes(custodian.approved.read_bytes()[:-1] + b"x")
    assert "new.eif: its CRC is wrong" in verify(custodian.file, status=4)

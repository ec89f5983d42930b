# SPDX-License-Identifier: Apache-2.0
"""tools/release/enclave: packing, and what an operator and a custodian see.

git, AWS's builder and the node are real. Only buildah's work is replaced, because it takes minutes and
needs root; tools/release/build-and-test runs that."""
import hashlib
import json
import os
import re
import stat
import subprocess
import sys
from pathlib import Path

import pytest

from harness import DEADLINE_S, ROOT
from release_world import (CAS, CMDLINE, CUSTODIANS, ELF, GENERATIONS, INPUTS, LAST_STAGE, OTHER, PIN,
                           REGISTRY, SOURCES, TEE_KEY, Clone, World, kernel, write_anchor, write_blobs)

sys.path.append(str(ROOT / "tools/release"))

import eif  # noqa: E402
import eif_pack  # noqa: E402
import enclave_command  # noqa: E402
import initramfs  # noqa: E402
from enclave_source import instructions  # noqa: E402
from image_store import Failure  # noqa: E402

RELEASED = (ROOT / "Dockerfile").read_text()


def unpack(image: Path) -> tuple[bytes, list[dict[str, initramfs.Inode]]]:
    """Returns the kernel's command line, and the files of each ramdisk by Linux's rules."""
    _, cmdline, *ramdisks = eif.measured(eif.parse(image.read_bytes()))
    return bytes(cmdline.data), [initramfs.Tree(bytes(ramdisk.data)).files for ramdisk in ramdisks]


def write_root(root: Path, names: list[str], mode: int) -> Path:
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(name)
        (root / name).chmod(mode if name.startswith("bin/") else mode & 0o666)
    return root


def test_the_ramdisks_are_what_init_reads(tmp_path: Path) -> None:
    blobs = eif_pack.read_blobs(write_blobs(tmp_path / "blobs"))
    root = write_root(tmp_path / "root", ["bin/run", "text"], 0o755)
    eif_pack.pack(blobs, root, ["/bin/run", "a b"], {"B": "2", "A": "x=y"}, tmp_path / "image")
    cmdline, (first, second) = unpack(tmp_path / "image")
    assert cmdline == CMDLINE.encode()
    assert {name: (stat.filemode(inode.mode), bytes(inode.data)) for name, inode in first.items()} == {
        "/dev": ("drwxr-xr-x", b""), "/init": ("-rwxr-xr-x", ELF + b"init"),
        "/nsm.ko": ("-rwxr-xr-x", ELF + b"nsm")}
    assert [(name, bytes(inode.data)) for name, inode in second.items() if stat.S_ISREG(inode.mode)] == [
        ("/cmd", b"/bin/run\na b\n"), ("/env", b"A=x=y\nB=2\n"), ("/rootfs/bin/run", b"bin/run"),
        ("/rootfs/text", b"text")]
    assert all(stat.S_ISDIR(second[f"/rootfs/{name}"].mode) for name in "dev proc run sys tmp".split())


def test_folders_times_order_and_umask_do_not_count(tmp_path: Path) -> None:
    blobs = eif_pack.read_blobs(write_blobs(tmp_path / "blobs"))
    names = ["bin/run", "a/b", "a.b", "z", "é"]
    one, two = write_root(tmp_path / "1", names, 0o755), write_root(tmp_path / "2 2", names[::-1], 0o700)
    for path in two.rglob("*"):
        os.utime(path, (1, 1))
    first = eif_pack.pack(blobs, one, ["/bin/run"], {"A": "1", "B": "2"}, tmp_path / "one")
    assert first == eif_pack.pack(blobs, two, ["/bin/run"], {"B": "2", "A": "1"}, tmp_path / "two")
    assert (tmp_path / "one").read_bytes() == (tmp_path / "two").read_bytes()
    (two / "z").write_text("Z")
    other = eif_pack.pack(blobs, two, ["/bin/run"], {"A": "1", "B": "2"}, tmp_path / "two")
    assert [a == b for a, b in zip(first.pcrs, other.pcrs)] == [False, True, False]


@pytest.mark.parametrize("name,data,message", [
    ("nsm.ko", None, "nsm.ko is missing"), ("bzImage", b"MZ" + bytes(999), "not a Linux kernel"),
    ("init", ELF[:18] + b"\xb7\0", "not an ELF file for x86-64"), ("cmdline", b"a\nb", "one line"),
    *(("cmdline", line, "one line") for line in (b"\n", b"a" * 2048, b"a\0"))])
def test_unusable_blobs_are_refused(tmp_path: Path, name: str, data: bytes | None, message: str) -> None:
    folder = write_blobs(tmp_path / "blobs")
    (folder / name).unlink()
    if data is not None:
        (folder / name).write_bytes(data)
    with pytest.raises(Failure, match=message):
        eif_pack.read_blobs(folder)


def test_a_kernel_with_the_driver_needs_no_module(tmp_path: Path) -> None:
    folder = write_blobs(tmp_path / "blobs")
    (folder / "nsm.ko").unlink()
    (folder / "bzImage.config").write_text("CONFIG_VSOCKETS=y\nCONFIG_NSM=y\n")
    assert set(eif_pack.read_blobs(folder)) == {"bzImage", "cmdline", "init"}


@pytest.mark.parametrize("names,command,value,message", [
    (["bin/run"], "/bin/run", "1\nB=2", "line break"), (["text"], "/text", "", "path of a program"),
    (["bin/run", "proc"], "/bin/run", "", "must be a directory")])
def test_what_init_cannot_start_is_refused(tmp_path: Path, names: list[str], command: str, value: str,
                                           message: str) -> None:
    blobs = eif_pack.read_blobs(write_blobs(tmp_path / "blobs"))
    with pytest.raises(Failure, match=message):
        eif_pack.ramdisks(blobs, write_root(tmp_path / "root", names, 0o755), [command], {"A": value})


@pytest.fixture
def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch,
          capsys: pytest.CaptureFixture[str]) -> World:
    write_anchor(tmp_path / "anchors", REGISTRY)
    monkeypatch.setenv("NOVAKMS_ANCHOR_DIR", str(tmp_path / "anchors"))
    return World(tmp_path.resolve(), monkeypatch, capsys)


@pytest.fixture
def approved(world: World) -> World:
    """The custodian has verified the first image."""
    world.custodian.accept(*world.operator.release())
    return world


def test_the_operator_sees_and_records_what_the_image_trusts(world: World) -> None:
    commit = world.operator.commit()
    report, record = world.operator.run(), world.operator.record()
    pcrs = eif.pcrs(eif.parse((world.operator.path / "nova-kms.eif").read_bytes()))
    hashes = {name: hashlib.sha256((world.blobs / name).read_bytes()).hexdigest()
              for name in ("bzImage", "cmdline", "init", "nsm.ko")}
    assert [record[name] for name in ("measurement", "pcrs", "blobs", "commit")] == [
        eif.measurement(pcrs), [pcr.hex() for pcr in pcrs], hashes, commit]
    for line in (f"measurement {record['measurement']}", f" KMSGenerations {GENERATIONS}",
                 " source https://b.example/v1?key=1", " CA ISRG_Root_X1", " threshold 2", " pin none",
                 " ENV NODE_REQUIRE_TEE_KEY=true", f" kernel options {CMDLINE}",
                 f" blob {hashes['init']} init", " chain 84532"):
        assert f"\n{line}\n" in report
    assert "Alice" in report and "warning" not in report


def test_an_earlier_image_is_compared_and_kept(world: World) -> None:
    operator = world.operator
    operator.release()
    first = operator.images()
    assert "is kept" not in operator.run() and operator.images() == first
    operator.set(NOVA_KMS_PINNED_GENERATION=PIN)
    operator.commit()
    (world.blobs / "init").write_bytes(ELF + b"newer")
    report = operator.run()
    assert f"\n- pin none\n+ pin {PIN}\n" in report and "THE BLOBS HAVE CHANGED" in report
    assert "kept as nova-kms.1.eif" in report
    second = operator.images()
    assert all(second[name.replace(".eif", ".1.eif")] == data for name, data in first.items())
    operator.run("--self-test", "--out", "nova-kms.eif")
    assert operator.images()["nova-kms.2.eif"] == second["nova-kms.eif"] != first["nova-kms.eif"]


@pytest.mark.parametrize("argument", [{"NOVA_KMS_CHAIN_ID": "1"}, {"NOVA_KMS_REGISTRY": GENERATIONS},
                                      {"NOVA_KMS_GENERATIONS": ""}])
def test_another_cluster_fails_for_both(approved: World, argument: dict[str, str]) -> None:
    operator, custodian = approved.operator, approved.custodian
    before = operator.images(), custodian.images()
    operator.set(**argument)
    commit = operator.commit()
    assert "for another cluster" in operator.run(status=4)
    for out in "verified.eif", "new.eif":
        report = custodian.run("--commit", commit, "--out", out, status=4)
        assert "FAILED contracts" in report and "--out" not in report
        assert out == "new.eif" or "for another cluster" in report
    assert (operator.images(), custodian.images()) == before
    operator.run("--out", "other.eif")


@pytest.mark.parametrize("name,old,new,message", [
    ("Dockerfile", SOURCES, "", "no chain sources"),
    (CUSTODIANS, "approval on", "approval off", 'needs the line "approval on"'),
    ("Dockerfile", TEE_KEY, "", "needs ENV NODE_REQUIRE_TEE_KEY=true"),
    ("Dockerfile", TEE_KEY, TEE_KEY + "ENV NODE_REQUIRE_TEE_KEY=0\n", "needs ENV NODE_REQUIRE_TEE_KEY"),
    ("Dockerfile", "LEGACY=OFF", "LEGACY=ON", "has legacy code"),
    ("Dockerfile", "127.0.0.1:18000", "127.0.0.1:10000", "needs ARG NOVA_KMS_ODYN_URL"),
    ("Dockerfile", TEE_KEY, TEE_KEY + "ENV GLIBC_TUNABLES=a\n", "GLIBC_TUNABLES is not a setting"),
    ("Dockerfile", TEE_KEY, TEE_KEY + "ENV NODE_WORKERS=99\n", "NODE_WORKERS=99: not allowed")])
def test_a_missing_protection_fails(world: World, name: str, old: str, new: str, message: str) -> None:
    world.operator.edit(name, old, new)
    commit = world.operator.commit()
    assert message in world.operator.run(status=4)
    assert message in world.custodian.run("--commit", commit, status=4)
    assert not world.operator.images() and not world.custodian.images()


def test_the_self_test_needs_no_cluster(world: World) -> None:
    assert "no chain sources" in world.custodian.run(status=4) and not world.builds
    report = world.custodian.run("--self-test")
    assert world.custodian.record("nova-self-test.eif")["measurement"] in report
    assert "UNKNOWN" not in report and "warning" not in report
    files = unpack(world.custodian.path / "nova-self-test.eif")[1][1]
    assert bytes(files["/cmd"].data) == b"/usr/local/bin/nova-self-test\n"


@pytest.mark.parametrize("release", ["4.14.256-209.484.amzn2.x86_64", "6.6.9", "6.6.61", ""])
def test_an_old_kernel_serves_only_the_self_test(world: World, release: str) -> None:
    (world.blobs / "bzImage").write_bytes(kernel(release))
    commit = world.operator.commit()
    for report in world.operator.run(status=4), world.custodian.run("--commit", commit, status=4):
        assert "needs 6.6.62 or later" in report and "sdk-bootstrap" in report and not world.builds
    assert "warning: the kernel" in world.operator.run("--self-test")


def test_only_the_commits_own_bytes_are_built(world: World) -> None:
    operator = world.operator
    assert "commit or remove these changes first: Dockerfile" in operator.run(status=1)
    operator.write(".gitattributes", "src/main.c export-ignore\n")
    commit = operator.commit()
    operator.write("src/ignored.o", "")
    operator.run()
    operator.write("src/new.c", "")
    assert "src/new.c" in operator.run(status=1)
    operator.write("src/main.c", "uncommitted")
    operator.run("--commit", commit, status=3)
    assert world.builds[0] == world.builds[1] and world.builds[0]["src/main.c"] == b"released"
    assert set(world.builds[0]) == {*INPUTS, "src/main.c"}


def test_a_custodian_reviews_once_and_then_needs_one_command(world: World) -> None:
    operator, custodian = world.operator, world.custodian
    head, asked = custodian.git("rev-parse", "HEAD"), operator.release()
    assert "no earlier record" in custodian.run(*asked, status=3) and not custodian.images()
    assert "not what --accept names" in custodian.run(*asked, "--accept", OTHER, status=4)
    custodian.accept(*asked)
    assert custodian.images()["verified.eif"] == operator.images()["nova-kms.eif"]

    operator.write("src/main.c", "the next release")
    release = operator.commit()
    operator.set(NOVA_KMS_PINNED_GENERATION=PIN, SNAPSHOT="20261224T000000Z")
    asked = [*operator.release(), "--reviewed", release]
    assert "check it with --pin" in custodian.run(*asked, status=3)
    assert "does not pin" in custodian.run(*asked, "--pin", OTHER, status=4)
    assert f"Verified: {operator.record()['measurement']}" in custodian.run(*asked, "--pin", PIN)
    assert custodian.git("rev-parse", "HEAD") == head and not custodian.git("status", "--porcelain")

    operator.write("src/main.c", "released")
    asked = [*operator.release(), "--pin", PIN]
    for words in asked, [*asked, "--reviewed", head]:
        assert re.search("(?s)may lack security fixes.*a new --out", custodian.run(*words, status=3))
    custodian.accept(*asked, "--out", "rollback.eif")
    custodian.run(*asked, "--previous", "verified.1.eif.json")


@pytest.mark.parametrize("name,old,new,messages", [
    ("Dockerfile", "c.example", "d.example", ["+ source https://d.example", "changed: source"]),
    ("Dockerfile", TEE_KEY, TEE_KEY + "ENV HEAD_STALL_SECONDS=3600\n",
     ["changed: ENV", "HEAD_STALL_SECONDS=3600 replaces the default, 30"]),
    ("Dockerfile", "20261201T", "99991231T", ["SNAPSHOT is in the future"]),
    ("Dockerfile", "20261201T", "20250101T", ["changed: SNAPSHOT"]),
    ("Dockerfile", "SNAPSHOT=20261201T000000Z\nARG", "SNAPSHOT=\nARG", ["warning: SNAPSHOT is not set"]),
    (CUSTODIANS, "needed 2", "needed 3", ["- threshold 2", "changed: threshold"]),
    ("../blobs/cmdline", "ttyS0", "ttyS0 init=/x", ["changed: blob", "unusual kernel option: init=/x"]),
    ("../blobs/nsm.ko", "nsm", "other", ["THE BLOBS HAVE CHANGED", "changed: blob"])])
def test_a_change_of_trust_needs_a_review(approved: World, name: str, old: str, new: str,
                                          messages: list[str]) -> None:
    first = approved.custodian.record("verified.eif")
    reviewed = re.findall(r"--accept (0x\w+)", approved.custodian.run(
        "--commit", first["commit"], "--out", "new.eif", status=3))[0]
    approved.operator.edit(name, old, new)
    asked = approved.operator.release()
    report = approved.custodian.run(*asked, status=3)
    assert [message for message in messages if message not in report] == []
    approved.custodian.run(*asked, "--accept", reviewed, status=4)
    assert approved.custodian.record("verified.eif") == first
    approved.custodian.accept(*asked)


@pytest.mark.parametrize("name", ["src/main.c", "tools/release/install", ".dockerignore", "Dockerfile"])
def test_unreviewed_code_is_never_run(world: World, name: str) -> None:
    world.operator.write(name, RELEASED + "RUN true\n")
    commit = world.operator.commit()
    report = world.custodian.run("--commit", commit, status=3)
    assert f"\n {name}\n" in report and not world.builds
    assert name in world.custodian.git(*re.findall(r"review: git (.*)", report)[0].split())


@pytest.mark.parametrize("argument", [{"NOVA_KMS_APP_REGISTRY": GENERATIONS}, {"NOVA_KMS_APP_ID": "2"},
                                      {"NOVA_KMS_GENERATIONS": REGISTRY}])
def test_a_custodian_refuses_other_contracts(world: World, argument: dict[str, str]) -> None:
    world.operator.set(**argument)
    assert "may have an administrator" in world.custodian.run(*world.operator.release(), status=4)


def test_only_the_custodians_own_file_names_the_cluster(world: World, tmp_path: Path) -> None:
    custodian, asked = world.custodian, world.operator.release()
    asked += ["--accept", re.findall(r"--accept (0x\w+)", custodian.run(*asked, status=3))[0]]
    own, = (tmp_path / "anchors").iterdir()
    other = write_anchor(own.parent, GENERATIONS)
    assert "NOT CHECKED contracts" in custodian.run(*asked, status=3)
    assert "for another cluster" in custodian.run(*asked, "--anchor", str(other), status=4)
    own = own.rename(tmp_path / own.name)
    origin = {"chain_id": 84532, "app_registry": REGISTRY, "kms_app_id": 1}
    custodian.write("kms.origin", json.dumps(origin))
    assert "for another cluster" in custodian.run(*asked, status=4)  # The anchor comes first.
    report = custodian.run(*asked, "--origin", "kms.origin", status=3)
    assert "NOT CHECKED contracts" in report and "A second cluster" in report
    second = write_anchor(other.parent, REGISTRY)
    custodian.run(*asked, "--origin", "kms.origin", "--out", "second.eif")
    second.unlink()
    other.unlink()
    assert "ok contracts those of kms.origin" in custodian.run(*asked, "--out", "first.eif")
    custodian.write("kms.origin", json.dumps({**origin, "chain_id": 1}))
    assert "chain is not 1" in custodian.run(*asked, "--origin", "kms.origin", status=4)
    assert "not an anchor" in custodian.run(*asked, "--anchor", "kms.origin", status=1)
    assert "not an origin file" in custodian.run(*asked, "--origin", str(own), status=1)
    assert "may not be your own" in custodian.run(*asked, "--origin", "Dockerfile", status=1)
    (custodian.path / "kms.origin").unlink()
    assert "NOT CHECKED contracts" in custodian.run(*asked, status=3)
    assert "ok contracts" in custodian.run(*asked, "--anchor", str(own))
    report = custodian.run(*asked)
    assert "unchanged contracts" in report and not re.search("ok (contracts|cluster)", report)


def test_the_operators_commit_is_no_release(world: World, tmp_path: Path) -> None:
    operator, custodian = world.operator, world.custodian
    upstream = Clone(tmp_path / "upstream", world, operator.path)
    custodian.git("remote", "set-url", "origin", str(upstream.path))
    operator.write("src/main.c", "the operator's")
    commit = operator.commit()
    asked = "--commit", commit, "--from", str(operator.path), "--reviewed", commit
    report = custodian.run(*asked, status=3)
    assert "is on no branch" in report and not world.builds
    custodian.git(*re.findall(r"run: git (.*)", report)[0].split())
    custodian.accept(*asked)


def test_a_link_is_no_configuration(world: World) -> None:
    (world.operator.path / CAS).unlink()
    (world.operator.path / CAS).symlink_to("../../main.c")
    assert CAS in world.custodian.run("--commit", world.operator.commit(), status=3) and not world.builds


@pytest.mark.parametrize("old,new,is_code", [
    ("\n", "\r\n", False), (LAST_STAGE, f'{LAST_STAGE}\n# Ours.\nENV A=1,2 B="c d"\n', False),
    ("BASE=debian:13-slim\n", f"BASE=debian:13-slim@sha256:{'a' * 64}\n", False),
    ("ENV NODE_CONNECTIONS_MAX=192\n", "", False),
    ("# SPDX", "# escape=`\n# SPDX", True), ("BASE=debian:13-slim\n", "BASE=debian:12-slim\n", True),
    ("MIRROR=http://deb.debian.org/debian\n", "MIRROR=http://a.example\n", True),
    ("ARG SNAPSHOT=\n", "ARG SNAPSHOT=a\n", True), ("LEGACY=ON\n", "LEGACY=ON CFLAGS=-O0\n", True),
    ("LEGACY=ON\n", "LEGACY=${BASE}\n", True), ("LEGACY=ON\n", "LEGACY=ON\nARG CFLAGS=-O0\n", True),
    ("LEGACY=ON\n", "LEGACY=ON\nENV CFLAGS=-O0\n", True),
    (LAST_STAGE, f"ENV A=1 \\\n{LAST_STAGE}", True),
    (LAST_STAGE, f"{LAST_STAGE}# a\rUSER 1\n", True), ('"/usr/local/bin/nova-runtime", ', "", True)])
def test_only_settings_are_configuration(old: str, new: str, is_code: bool) -> None:
    assert old in RELEASED
    changed = RELEASED.replace(old, new)
    assert (instructions(changed.encode()) != instructions(RELEASED.encode())) == is_code


def test_the_operators_files_vouch_for_nothing(world: World) -> None:
    operator, custodian = world.operator, world.custodian
    asked = operator.release()
    custodian.write("nova-kms.eif.json", json.dumps({**operator.record(), "is_verified": True}))
    assert "no earlier record" in custodian.run(*asked, status=3)
    assert "vouch for itself" in custodian.run(*asked, "--previous", "nova-kms.eif.json", status=3)
    custodian.write("nova-kms.eif.json", json.dumps({**operator.record(), "measurement": OTHER}))
    assert "vouches for nothing" in custodian.run(*asked, "--previous", "nova-kms.eif.json", status=3)

    operator.write("verified.eif.json", json.dumps({**operator.record(), "is_verified": True}))
    write_blobs(operator.path / "blobs")
    operator.git("add", "--force", "verified.eif.json")
    custodian.git("pull", "--ff-only", "origin", operator.commit())
    assert "may not be your own record" in custodian.run(*asked, status=1)
    assert "take the blobs from AWS" in custodian.run(*asked, "--blobs", "blobs", status=1)


def test_another_measurement_is_explained(world: World) -> None:
    world.operator.set(SNAPSHOT="")
    world.operator.commit()
    assert re.search(r"\n ARG SNAPSHOT=\d{8}T000000Z\n", world.operator.run())
    asked = world.operator.release()
    world.gcc = "14.3"
    report = world.custodian.run(*asked, status=4)
    assert "add --compare" in report and "SNAPSHOT is not set, so Debian's packages may differ" in report
    report = world.custodian.run(*asked, "--compare", "../operator/nova-kms.eif.json", status=4)
    assert re.findall(r"\n (.*): yours is", report) == [
        "package gcc-14", f"file /{enclave_command.NODE}"]
    assert "yours is 14.3, theirs 14.2" in report and not world.custodian.images()


def test_only_a_hash_is_fetched(world: World) -> None:
    commit = world.operator.commit()
    world.custodian.git("remote", "remove", "origin")
    assert "give all digits" in world.custodian.run("--commit", commit[:12], status=1)
    assert "--from URL" in world.custodian.run("--commit", commit, status=1)
    asked = "--commit", commit.upper(), "--from", str(world.operator.path)
    assert f"commit {commit}" in world.custodian.run(*asked, status=3)


@pytest.mark.parametrize("text", ["", "[]", "{}", "[" * 100_000, '{"measurement": 1}', None])
def test_a_damaged_record_is_not_ignored(world: World, text: str | None) -> None:
    world.operator.release()
    mistyped = json.dumps({**world.operator.record(), "trusts": {"chain": 1}})
    world.operator.write("nova-kms.eif.json", mistyped if text is None else text)
    assert "nova-kms.eif.json is not a record" in world.operator.run(status=1)


@pytest.mark.parametrize("words,status,message", [
    ("--help", 0, "exit status:"), ("", 2, "--blobs DIR"), ("--out x", 2, "required: --blobs"),
    ("--blobs b --measurement 0x12", 2, "64 hex digits"), ("--blobs b --commit=", 2, "cannot be empty"),
    ("--blobs b --commit a --reviewed v9", 2, "all digits"),
    ("--blobs b --commit a --reviewed 3b289b8a", 2, "all digits"),
    ("--blobs b --config c --commit a", 2, "for a fork"), ("--blobs b --config .", 2, "outside the"),
    ("--blobs b --self-test --commit a", 2, "takes only"),
    (f"--blobs b --accept {PIN}", 2, "need --commit"), ("--blobs b --out no/x", 2, "existing folder")])
def test_options(tmp_path: Path, words: str, status: int, message: str) -> None:
    done = subprocess.run([str(ROOT / "tools/release/enclave"), *words.split()], cwd=tmp_path, text=True,
                          env={**os.environ, "NOVA_SETUP": "no"}, capture_output=True,
                          timeout=DEADLINE_S)
    assert done.returncode == status and message in done.stdout + done.stderr

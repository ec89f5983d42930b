# SPDX-License-Identifier: Apache-2.0
"""The configuration folder, as tools/release/enclave builds and verifies it, and a fork's conversion."""
import re
import shutil
import sys
from pathlib import Path

import pytest

from harness import ROOT, program
from release_world import (ELF, GENERATIONS, KMS_REGISTRY, LISTED, OTHER, PIN, REGISTRY, SOURCES, Clone,
                           World, write_anchor)
from scenario import run

sys.path.append(str(ROOT / "tools/release"))

import configuration  # noqa: E402
import eif_pack  # noqa: E402
import remarks  # noqa: E402
import trust_roots  # noqa: E402
from image_store import Failure  # noqa: E402

ENV, LIST, PEM, HASHES = (f"kms.config/{name}" for name in configuration.FILES)
CONFIG = "--config", "kms.config"
SNAPSHOT = configuration.RELEASE_SNAPSHOT
TEST_ROOT = (ROOT / "tools/simulators/test-root.pem").read_text().partition("\n")[2]
KEY = re.findall(trust_roots.RECIPIENT, LISTED)[0]
FOLDER = {ENV: f"CHAIN_ID=84532\nKMS_APP_ID=1\nNOVA_APP_REGISTRY_ADDRESS={REGISTRY}\n"
               f"KMS_REGISTRY_ADDRESS={KMS_REGISTRY}\nKMS_GENERATIONS_ADDRESS={GENERATIONS}\n"
               f"CHAIN_SOURCES={SOURCES}\nPINNED_GENERATION_HASH=\n",
          LIST: "approval on\nstrict on\n" + LISTED}


def write_folder(home: Path, files: dict[str, str]) -> Path:
    (home / "kms.config").mkdir(exist_ok=True)
    for name, text in (FOLDER | files).items():
        (home / name).write_text(text, errors="surrogateescape")
    return home / "kms.config"


@pytest.fixture
def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch,
          capsys: pytest.CaptureFixture[str]) -> World:
    write_anchor(tmp_path / "anchors", REGISTRY)
    monkeypatch.setenv("NOVAKMS_ANCHOR_DIR", str(tmp_path / "anchors"))
    return World(tmp_path.resolve(), monkeypatch, capsys)


@pytest.fixture
def plain(world: World) -> World:
    """The operator has the release as it is, and a folder."""
    world.operator.git("checkout", ".")
    write_folder(world.operator.path, {})
    return world


def send(world: World) -> list[str]:
    """The operator builds, and sends the folder. Returns the custodian's options."""
    world.operator.run(*CONFIG)
    shutil.copytree(world.operator.path / CONFIG[1], world.custodian.path / CONFIG[1],
                    dirs_exist_ok=True)
    return [*CONFIG, "--measurement", world.operator.record()["measurement"]]


def test_a_folder_is_deployed_and_upgraded_without_a_commit(plain: World) -> None:
    operator, custodian = plain.operator, plain.custodian
    asked = send(plain)
    report = custodian.run(*asked, status=3)
    assert re.search(r"\n CA (\d+) of the release's \1 roots\n", report) and report.count("\n") <= 55
    assert "\n strict on\n" in report and f"\nSNAPSHOT {SNAPSHOT}\n" in report
    custodian.accept(*asked)
    assert "--strict-rule none,0\n" in custodian.run(*asked)

    operator.edit(ENV, "HASH=", f"HASH={PIN}")
    report = custodian.run(*send(plain), "--pin", PIN)
    assert re.findall(r"\n[-+] .*", report) == ["\n- pin none", f"\n+ pin {PIN}"]
    assert "TEST NETWORK" in report and custodian.record("verified.eif")["strict"] == f"{PIN},0"
    assert operator.git("rev-list", "--count", "HEAD") == "1" and not operator.git("diff")
    with pytest.raises(SystemExit):  # A converted fork would still build, with its old pin.
        operator.run()
    custodian.write("src/main.c", "changed")
    assert "remove these changes" in custodian.run(*asked, status=1)


def test_a_weaker_rule_needs_a_review_and_the_custodians_own_pin(plain: World) -> None:
    operator, custodian = plain.operator, plain.custodian
    operator.edit(ENV, "HASH=", f"HASH={PIN}")
    custodian.accept(*send(plain), "--pin", PIN)
    operator.edit(LIST, "strict on\n", f"strict on\nreviewed 3\ndetached {OTHER}\n")
    asked = send(plain)
    report = custodian.run(*asked, status=3)
    assert "+ reviewed 3" in report and f"+ detached {OTHER}" in report
    asked += ["--accept", re.findall(r"--accept (0x\w+)", report)[0]]
    assert "Not checked: pin." in custodian.run(*asked, status=3)
    assert f"--strict-rule {PIN},3,{OTHER}\n" in custodian.run(*asked, "--pin", PIN)
    operator.write(LIST, "approval on\n" + LISTED)
    report = custodian.run(*send(plain), "--pin", PIN, status=3)
    assert "- strict on\n+ strict off" in report and "remark strict is off" in report


def test_no_review_replaces_the_custodians_pin(plain: World) -> None:
    write_folder(plain.operator.path, {ENV: FOLDER[ENV].replace("HASH=", f"HASH={PIN}")})
    plain.custodian.accept(*send(plain), "--pin", PIN)
    for pin, line in (OTHER, f"detached {PIN}"), (OTHER, ""), ("", ""):
        write_folder(plain.operator.path, {ENV: FOLDER[ENV].replace("HASH=", f"HASH={pin}"),
                                           LIST: FOLDER[LIST] + line})
        asked = send(plain)
        asked += ["--accept", re.findall(r"--accept (0x\w+)", plain.custodian.run(*asked, status=3))[0]]
        assert "Not checked: pin." in plain.custodian.run(*asked, status=3)


def test_a_folder_for_another_registry_is_never_verified(plain: World, tmp_path: Path) -> None:
    """The custodian has a new clone, and so no record of an earlier image."""
    asked = send(plain)
    asked += ["--accept", re.findall(r"--accept (0x\w+)", plain.custodian.run(*asked, status=3))[0]]
    shutil.rmtree(tmp_path / "anchors")
    assert "NOT CHECKED contracts" in plain.custodian.run(*asked, status=3)
    write_anchor(tmp_path / "anchors", GENERATIONS)
    assert "for another cluster" in plain.custodian.run(*asked, status=4)


def test_spelling_and_comments_do_not_reach_the_image(plain: World) -> None:
    roots = (ROOT / trust_roots.DEFAULT_ROOTS).read_text()
    plain.operator.write(PEM, roots + TEST_ROOT)
    asked = send(plain)
    settings = FOLDER[ENV].replace(REGISTRY, REGISTRY.upper()).replace(",", ", ")
    spelled = {ENV: "".join('export %s = "%s" # hidden\n\n' % line.partition("=")[::2]
                            for line in settings.splitlines()[::-1]) + f"SNAPSHOT={SNAPSHOT}",
               LIST: LISTED.replace(KEY, f"  {KEY.upper()}\t") + "STRICT  On\nreviewed 0\napproval\ton",
               PEM: TEST_ROOT + "# hidden\n" + roots,
               HASHES: (plain.operator.path / HASHES).read_text().replace("  ", " *")}
    for name, text in spelled.items():
        plain.custodian.write(name, "\ufeff# hidden\r\n" + text.replace("\n", " \r\n"))
    report = plain.custodian.run(*asked, status=3)
    assert "ok measurement" in report and "\n CA NOT A PUBLIC ROOT" in report
    assert plain.builds[0] == plain.builds[1]


def test_a_change_during_the_build_has_no_effect(plain: World) -> None:
    asked = send(plain)
    read_blobs = eif_pack.read_blobs

    def after_a_change(folder: Path) -> eif_pack.Blobs:
        write_folder(plain.custodian.path, {ENV: FOLDER[ENV] + "LOG_LEVEL=DEBUG", PEM: TEST_ROOT,
                                            LIST: "approval on\n" + LISTED})
        return read_blobs(folder)
    plain.patch.setattr(eif_pack, "read_blobs", after_a_change)
    assert "ok measurement" in plain.custodian.run(*asked, status=3)
    report = plain.custodian.run(*asked, "--compare", "../operator/nova-kms.eif.json", status=4)
    assert {"strict", "CA", "ENV"} < set(re.findall(r"\n (.*): yours is", report))


@pytest.mark.parametrize("name,line,message", [
    *((ENV, f"{name}=1", f"{name} is unknown") for name in (
        "CHAIN_SOURCE", "LD_PRELOAD", "DEBIAN_MIRROR", "ODYN_URL", "MASTER_SECRET_HEX")),
    *((ENV, f"NODE_URL={value}", "must be made of") for value in (
        "$(id)", "`id`", "${BASE}", "a;b", 'a"b', "a\\", "<<END", "'a", "\u0430")),
    *((ENV, f"# {text}", "control character") for text in ("\x1b[2K", "\0", "\x85", "\u2028", "\u202e")),
    (ENV, "RUN id", "NAME=VALUE"), (ENV, "CHAIN_ID=84532", "repeats the entry of line 1"),
    (ENV, f"PINNED_GENERATION_HASH={PIN}", "repeats"), (ENV, "# \udcff", "as UTF-8"),
    (ENV, "NODE_REQUIRE_TEE_KEY=false", "the release decides"), (ENV, "#" * 4097, "longer than"),
    (ENV, "SNAPSHOT=20260101T000000Z", "before this release's"), (ENV, "SNAPSHOT=../a", "must be"),
    (ENV, "SNAPSHOT=20991301T000000Z", "not a valid time"),
    (LIST, "strict off", "repeats"), (LIST, "stict on", "must begin"), (LIST, KEY, "repeats"),
    (LIST, "approval off", "must be on"), (LIST, KEY[:-6] + "q" * 6, "must begin"),
    (LIST, "reviewed 1 # Ours.", "a comment needs"),
    (LIST, "reviewed 129", "to 128"), (LIST, "detached 0x12", "64 hex"),
    (LIST, "# public key: age1" + "q" * 58, "line of its own"), (LIST, "# AGE-SECRET-KEY-1", "private"),
    (PEM, "text", "only certificates"), (PEM, TEST_ROOT, "repeats"),
    (PEM, "-----BEGIN CERTIFICATE-----", "no end"), (PEM, TEST_ROOT.replace("MI", "M I", 1), "damaged"),
    (PEM, TEST_ROOT.replace("-----END", "AAAA\n-----END"), "damaged"),
    (HASHES, f"{PIN[2:]}  ../init", "sha256sum"), (HASHES, f"{PIN[2:]}  init", "repeats")],
    ids=lambda value: ascii(value)[1:30])
def test_a_wrong_entry_is_refused_with_its_line(tmp_path: Path, name: str, line: str,
                                                message: str) -> None:
    before = (FOLDER | {PEM: TEST_ROOT, HASHES: f"{PIN[2:]}  init\n"})[name]
    with pytest.raises(Failure, match=f"{name}, line {len(before.splitlines()) + 1}: .*{message}"):
        configuration.read(write_folder(tmp_path, {name: before + line}), ROOT)


@pytest.mark.parametrize("name,old,new,message", [
    (ENV, "84532", "1 -DX=1", "line 1"), (ENV, REGISTRY, REGISTRY[:-1], "line 3"),
    *((ENV, "c.example", host, "line 6") for host in (
        "A.example.:1", "c.example@d.example", "c.example/$<1:a>", "c.example/" + "a" * 239)),
    (ENV, ",https://c.example", "", "3 to 5"), (ENV, "KMS_APP_ID=1", "", "lacks KMS_APP_ID"),
    (LIST, LISTED, "", '"needed N"'), (LIST, "approval on", "", '"approval on"'),
    (LIST, "needed 2", "needed 9", "above the number"), (LIST, "Alice", "\xe9" * 32, "63 bytes"),
    (LIST, "Alice", KEY, "line of its own"), (LIST, "strict on", "reviewed 1", "line 2: it needs")],
    ids=lambda value: ascii(value)[1:30])
def test_a_wrong_value_is_refused(tmp_path: Path, name: str, old: str, new: str, message: str) -> None:
    with pytest.raises(Failure, match=message):
        configuration.read(write_folder(tmp_path, {name: FOLDER[name].replace(old, new)}), ROOT)


def test_a_folder_takes_the_nodes_settings_within_their_limits(plain: World) -> None:
    listed = run(program("nova-kms"), "--check-config").stdout.partition("\nCHAIN_ID=")[0]
    assert configuration.node_settings(ROOT) == set(re.findall(r"(?m)^\w+", listed))
    plain.operator.write(ENV, FOLDER[ENV] + "SERVED_APP_IDS=2, 3")
    assert "ENV SERVED_APP_IDS=2,3 replaces the default" in plain.operator.run(*CONFIG)
    plain.operator.write(ENV, FOLDER[ENV] + "NODE_WORKERS=99")
    assert re.search("line 8: .*NODE_WORKERS=99: not allowed", plain.operator.run(*CONFIG, status=1))


def test_only_four_regular_files_are_read(plain: World, tmp_path: Path) -> None:
    (tmp_path / "root.pem").write_text(TEST_ROOT)
    for command, message in (
            (f"ln -s ../../root.pem {PEM}", "regular file"), (f"mkfifo {PEM}", "regular file"),
            (f"ln -s ../../new {HASHES}", "regular file"), (f"mkdir {PEM}", "regular file"),
            (f"truncate -s 1G {PEM}", "larger than"), (f"touch {PEM}", "no certificate"),
            ("mkdir kms.config/.git", "remove .git"), ("touch kms.config/\x1b[2K\nok", "may contain"),
            (f"rm {LIST}", "lacks custodians.txt")):
        folder = write_folder(plain.operator.path, {})
        run(*command.split(" "), cwd=plain.operator.path)
        report = plain.operator.run(*CONFIG, status=1)
        assert message in report and report[:-1].isprintable() and not plain.builds
        shutil.rmtree(folder)


def test_the_folder_records_the_blobs(plain: World) -> None:
    asked = send(plain)
    assert run("sha256sum", "-c", plain.operator.path / HASHES, cwd=plain.blobs).stdout.count("OK") == 4
    for name in "other.ko", "init":
        (plain.blobs / name).write_bytes(ELF)
        assert f" {name}: yours is" in plain.operator.run(*CONFIG, status=4)
    assert "never take the operator's" in plain.custodian.run(*asked, status=4)
    for clone in plain.operator, plain.custodian:
        (clone.path / HASHES).unlink()
    assert "is missing" in plain.custodian.run(*asked, status=4) and len(plain.builds) == 1
    assert "THE BLOBS HAVE CHANGED" in plain.operator.run(*CONFIG)


def test_the_default_authorities_do_not_depend_on_the_machine(plain: World, tmp_path: Path) -> None:
    asked = send(plain)
    plain.patch.setattr(trust_roots, "PUBLIC_ROOTS", tmp_path / "none")
    report = plain.custodian.run(*asked, status=3)
    assert "ok measurement" in report and "NOT A PUBLIC ROOT" not in report
    assert "SSL.com_TLS_ECC_Root_CA_2022" in str(plain.operator.record()["trusts"])


@pytest.mark.parametrize("old,new,days,expected", [
    ("", "", 30, ""), ("", "", 31, "over 30 days old"), ("=8453\n", "=84532\n", 0, "TEST NETWORK"),
    ("=8453\n", "=7\n", 0, "who controls it"), ("c.example", "rpc.A.example.:8545", 0, "ONE DOMAIN"),
    (".example", ".co.uk", 0, ""), ("c.example", "0x7f000001", 0, "is an address")])
def test_remarks(plain: World, old: str, new: str, days: int, expected: str) -> None:
    plain.patch.setattr(remarks, "days_ago", lambda count: SNAPSHOT if count >= days else "9999")
    plain.operator.write(ENV, FOLDER[ENV].replace("84532", "8453").replace(old, new))
    found = re.findall(r"\nremark (.*)", plain.operator.run(*CONFIG))
    assert len(found) == bool(expected) and expected in "".join(found)


def test_a_converted_fork_trusts_the_same(world: World) -> None:
    operator, custodian = world.operator, world.custodian

    def convert(fork: Clone, code: int) -> str:
        return run(ROOT / "tools/release/convert-fork", fork.path, "kms.config", cwd=operator.path,
                   code=code).stderr
    assert "has no Dockerfile" in convert(Clone(operator.path.with_name("empty"), world), 1)
    assert "not configured for plain Nitro" in convert(custodian, 1)
    operator.set(NOVA_KMS_PINNED_GENERATION=PIN)
    operator.edit("Dockerfile", "MAX=192\n", "MAX=1024\nENV NODE_HTTP_API=false\nENV LOG_LEVEL DEBUG\n")
    assert re.search(r"Dockerfile, line \d+: write it as ENV", convert(operator, 1))
    operator.edit("Dockerfile", "LEVEL DEBUG", "LEVEL=DEBUG")
    custodian.accept(*operator.release())
    convert(operator, 0)
    assert "exists already" in convert(operator, 1)
    report = custodian.run(*send(world))
    assert "\n ENV LOG_LEVEL=DEBUG\n" in report and not re.search(r"\n[-+] ", report)

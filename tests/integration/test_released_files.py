# SPDX-License-Identifier: Apache-2.0
"""What release 0.2.0 wrote still opens, including the versions of named keys that it lost or gave to
other keys. The README beside the files describes them."""
import base64
import json
import pathlib
import subprocess
from collections.abc import Iterator

import ecdsa
import pytest

import harness
from harness import Node, Wallet
from test_owner import DONE, USAGE, run

FILES = harness.ROOT / "tests/vectors/0ad05b44"
SIGNERS = json.loads((FILES / "signers.json").read_text())
DISK_KEYS = ["639c76c96eecbe326ac917ddb66f2433066f2a57caf6f541062c556e0f5da6e2",
             "3747ccea174893b6b70753d1aec5776cea8e6114a9fe113435f5dfb41b50e379"]
RECORDED, LOST = [(1, 0), (2, 1)], [(2, 0), (3, 0)]  # Versions and generations.
REFUSED, MISSING = 1, 3
DIGEST = "d" * 32


@pytest.fixture
def released(tmp_path: pathlib.Path) -> Iterator[Node]:
    subprocess.run(["tar", "-xpzf", FILES / "dev.tar.gz", "--no-same-owner", "-C", tmp_path], check=True)
    node = Node(tmp_path / "dev", env={"MASTER_SECRET_HEX": ""})
    yield node
    node.stop()


def ctl(node: Node, line: str, *more: object, code: int = DONE, stdin: str = "") -> str:
    done = run("--dev-dir", node.dir, *line.split(), *more, code=code, stdin=stdin)
    return (done.stdout if code == DONE else done.stderr).strip()


def card(node: Node, line: str, tag: str, code: int = DONE) -> str:
    return ctl(node, line + " --associated-data row --file", FILES / f"card-{tag}.txt", code=code)


def public_key(tag: str) -> str:
    return str(json.loads((FILES / f"wallet-{tag}.json").read_text())["public_key"])


def check_wallet(node: Node, name: str, version: int, tag: str) -> None:
    statement = json.loads(ctl(node, f"public-key {name} --version {version} --json"))
    assert statement == json.loads((FILES / f"wallet-{tag}.json").read_text())
    signature = ctl(node, f"sign {name} --version {version} --format hex", stdin=DIGEST)
    key = ecdsa.VerifyingKey.from_string(bytes.fromhex(public_key(tag)[2:]), ecdsa.SECP256k1)
    assert key.verify_digest(bytes.fromhex(signature)[:64], DIGEST.encode())


def check_keys(node: Node, selector: str, version: int, generation: int) -> None:
    tag = f"v{version}-g{generation}"
    check_wallet(node, "wallet" + selector, version, tag)
    assert card(node, "decrypt cards" + selector, tag) == "card " + tag
    assert ctl(node, f"decrypt inbox{selector} --version {version} --file",
               FILES / f"letter-{tag}.age") == "letter " + tag


def test_the_folder_the_ciphertexts_and_the_backups_open(released: Node) -> None:
    assert [ctl(released, "derive disk --generation", n) for n in (0, 1)] == DISK_KEYS
    assert ctl(released, "get greeting") == "hello"
    with released.connect(Wallet((released.dir / "app.key").read_text())) as kms:
        assert kms.call("KeyService/GetSecret", name="token").value == b"s3cret"
    for version, generation in RECORDED:
        check_keys(released, "", version, generation)
    for name in "g0.backup", "g1.backup":
        ctl(released, "backup --check", FILES / name)
        ctl(released, "delete greeting")
        ctl(released, "restore --app-id 1001 --yes", FILES / name)
        assert ctl(released, "get greeting") == "hello"


def test_statements_and_audit_exports_verify() -> None:
    for version, generation in RECORDED + LOST:
        run("verify-statement", FILES / f"wallet-v{version}-g{generation}.json", "--app-id", 1001,
            "--name", "wallet", "--signer", SIGNERS[str(generation)])
    for name, kind in ("cluster.audit", "rotation.switched"), ("app.audit", "key.rotated"):
        assert kind in run("audit", "--file", FILES / name, "--signer", SIGNERS["1"]).stdout


def test_every_key_can_be_used_until_it_is_disabled(released: Node) -> None:
    for version, generation in LOST + RECORDED:
        tag = f"v{version}-g{generation}"
        check_keys(released, f"@{generation}", version, generation)
        check_wallet(released, "wallet@" + public_key(tag), version, tag)
    recipient = ctl(released, "public-key inbox@0 --version 2 --format hex")
    ctl(released, f"decrypt inbox@0x{recipient} --version 2 --file", FILES / "letter-v2-g0.age")
    moved = card(released, "rewrap cards@0", "v2-g0")
    assert base64.b64decode(moved)[1:9].hex() == "00000001" "00000002"
    assert ctl(released, "decrypt cards --associated-data row", stdin=moved) == "card v2-g0"

    for name in "cards", "wallet", "inbox":
        ctl(released, f"key rotate {name} --from-version 2 --generation 1 --confirm-reuse")
        ctl(released, f"key disable {name} --version 2")
    check_keys(released, "@0", 3, 0)
    assert "disabled" in card(released, "decrypt cards@0", "v2-g0", REFUSED)
    for line in "sign wallet@0", "sign wallet@" + public_key("v2-g0"):
        assert "disabled" in ctl(released, line + " --version 2", code=REFUSED, stdin=DIGEST)
    assert "disabled" in ctl(released, "decrypt inbox@0 --version 2 --file", FILES / "letter-v2-g0.age",
                             code=REFUSED)


def test_only_the_caller_selects_another_generation(released: Node) -> None:
    for name, tag in ("cards", "v2-g0"), ("cards", "v3-g0"), ("cards@1", "v2-g0"), ("cards@0", "v2-g1"):
        assert "names generation" in card(released, "decrypt " + name, tag, USAGE)
    assert "have a public key" in card(released, "decrypt cards@0x00", "v2-g0", REFUSED)
    for line, code, says in [
            ("sign wallet@0", USAGE, "version: is required"),
            ("sign wallet@1 --version 3", MISSING, "rotate the key up to it"),  # The next rotation's.
            (f"sign wallet@{public_key('v2-g0')} --version 1", MISSING, "in no generation"),
            ("sign wallet@0x04 --version 1", USAGE, "has 1 bytes"),
            *((f"sign wallet@{bad} --version 1", USAGE, "@ must be") for bad in ("", 129, "0x", "0@0")),
            ("public-key wallet@0 --version 2 --app-id 1001", USAGE, "name: "),
            ("encrypt cards@0", USAGE, "name: "), ("key rotate cards@0", USAGE, "name: "),
            ("key create new@0 --type age", USAGE, "name: "),
            ("key rotate cards --confirm-reuse --generation 1", USAGE, "needs from_version"),
            ("key rotate cards --confirm-reuse --from-version 2", USAGE, "and generation")]:
        assert says in ctl(released, line, code=code, stdin=DIGEST)


def test_a_rewrap_never_moves_to_an_older_version(released: Node) -> None:
    released.stop()
    (released.dir / "data.backup").unlink()
    released.start()
    ctl(released, "key create cards --type xaes-256-gcm --generation 0")
    assert "move it back" in card(released, "rewrap cards", "v2-g0", REFUSED)
    ctl(released, "key rotate cards --generation 0")
    card(released, "rewrap cards", "v2-g0")
    assert "move it back" in card(released, "rewrap cards@1", "v2-g1", REFUSED)

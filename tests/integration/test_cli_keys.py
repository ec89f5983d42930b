# SPDX-License-Identifier: Apache-2.0
"""novakmsctl's commands for named keys against a real node. OpenSSL verifies the signatures, and age
encrypts the files."""
import base64
import hashlib
import json
import os
import pathlib
import subprocess
from collections.abc import Callable
from typing import Any

import ecdsa
import pytest

import harness
from harness import ROOT, Node
from sdk_drivers import blocks, shell
from test_cli import BINARY, DONE, NOT_FOUND, OTHER, USAGE, assert_one_sentence, fails, run

CONDITION_FAILED = 6
VECTORS = json.loads((ROOT / "tests/vectors/named-keys.json").read_text())
Ctl = Callable[..., bytes]


@pytest.fixture
def ctl(node: Node, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Ctl:
    monkeypatch.chdir(tmp_path)

    def call(line: str, stdin: bytes = b"", code: int = DONE) -> bytes:
        """Returns the output, or the error message."""
        done = run("--dev-dir", node.dir, *line.split(), stdin=stdin)
        assert done.returncode == code, (line, done.stderr)
        assert_one_sentence(done, code)
        assert code == DONE or "--json" in line or done.stdout == b""
        return bytes(done.stdout if code == DONE else done.stderr)

    return call


def tool(line: str, stdin: bytes = b"") -> bytes:
    return subprocess.run(line.split(), input=stdin, stdout=subprocess.PIPE, check=True,
                          timeout=harness.DEADLINE_S).stdout


def test_the_guides_commands(make_node: Any, tmp_path: pathlib.Path) -> None:
    (tmp_path / "kms").symlink_to(make_node().dir)
    pages = ("docs/developers/named-keys.md#prove-that-a-public-key-is-the-applications",
             "docs/reference/manual-keys.md")
    script = "".join(block for page in pages for block in blocks(page, "sh")) + "novakmsctl key list"
    wallet = shell("""export NOVAKMS_DEV_DIR=./kms
                      novakmsctl key create wallet --type secp256k1 --public >&2
                      novakmsctl public-key wallet --format address""", tmp_path).strip()
    lines = shell(script, tmp_path).splitlines()
    assert {wallet, "two pizzas"} <= set(lines)
    assert "orders xaes-256-gcm newest 2 enabled 2".split() in map(str.split, lines)


def test_the_life_of_a_key(ctl: Ctl) -> None:
    assert json.loads(ctl("key create life --type xaes-256-gcm --json"))["created"]
    assert b"already existed" in ctl("key create life --type XAES-256-GCM")
    ctl("key create life --type p256", code=CONDITION_FAILED)
    first = ctl("encrypt life", BINARY)
    ctl("key rotate life --from-version 1")
    ctl("key rotate life --from-version 1", code=CONDITION_FAILED)
    assert b"enabled versions  1 to 3\n" in ctl("key rotate life")
    assert ctl("decrypt life", first) == BINARY
    third = ctl("rewrap life", first)
    ctl("--version 2 key disable life")
    assert b"disabled" in ctl("decrypt life", first, code=OTHER)
    assert json.loads(ctl("decrypt life --json", third)) == {
        "plaintext": base64.b64encode(BINARY).decode(), "format": "base64", "version": 3}
    shown = json.loads(ctl("key show life --json"))
    assert shown.pop("created_unix_ms") <= shown.pop("changed_unix_ms")
    assert shown == {"name": "life", "type": "xaes-256-gcm", "is_public": False, "newest_version": 3,
                     "lowest_enabled_version": 3, "generation": 0,
                     "versions": [{"first": 1, "last": 3, "generation": 0}]}
    ctl("key disable life --version 3")
    assert b"life  xaes-256-gcm  newest 3  enabled none\n" in ctl("key list")
    ctl("key show lost", code=NOT_FOUND)


def test_formats_of_ciphertexts(ctl: Ctl) -> None:
    ctl("key create cards --type xaes-256-gcm")
    decoders: dict[str, Callable[[bytes], bytes]] = {
        "raw": bytes, "hex": lambda text: bytes.fromhex(text.decode()), "base64": base64.b64decode}
    for name, decode in decoders.items():
        ciphertext = ctl("encrypt cards --format " + name, BINARY)
        assert len(decode(ciphertext)) == len(BINARY) + 49
        assert ctl("decrypt cards --format raw", ciphertext) == BINARY
        assert ctl("decrypt cards", decode(ctl("rewrap cards", ciphertext))) == BINARY
    wrapped = base64.encodebytes(base64.b64decode(ciphertext)).replace(b"\n", b"\r\n")
    assert ctl("decrypt cards", b"\xef\xbb\xbf" + wrapped) == BINARY
    ctl("decrypt cards --input-format raw", ciphertext, code=USAGE)
    assert ctl("decrypt cards", ctl("encrypt cards --input-format hex", b"0xAB\n")) == b"\xab"
    for plaintext in b"x", os.urandom(1 << 20):
        assert ctl("decrypt cards", ctl("encrypt cards", plaintext)) == plaintext
    assert b"at most 1048576 bytes" in ctl("encrypt cards", plaintext + b"x", code=USAGE)
    for garbage in b"", b"not a ciphertext", b"\xff" * 60, ciphertext[:40]:
        assert b"ciphertext" in ctl("decrypt cards", garbage, code=USAGE)


def test_associated_data_and_files(ctl: Ctl) -> None:
    ctl("key create rows --type xaes-256-gcm")
    pathlib.Path("row").write_text("users/ada")
    assert ctl("encrypt rows --associated-data users/ada --out card.enc", b"4111") == b""
    ctl("rewrap rows --associated-data-file row --file card.enc --out card.enc")
    ctl("decrypt rows --associated-data users/ada --file card.enc --out card")
    for other in "", "--associated-data users/bob":
        ctl("decrypt rows --file card.enc --out card " + other, code=USAGE)
    card = pathlib.Path("card")
    assert card.read_text() == "4111" and card.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("kind", ["secp256k1", "p256", "ed25519"])
def test_openssl_verifies_signatures(ctl: Ctl, kind: str) -> None:
    ctl(f"key create {kind} --type {kind}")
    pathlib.Path("key.pem").write_bytes(ctl("public-key " + kind))
    ctl("key rotate " + kind)
    pathlib.Path("message").write_bytes(BINARY)
    digest = hashlib.sha256(BINARY).digest()
    ways = {"ed25519": [("", BINARY)], "secp256k1": [("--der", digest)],
            "p256": [("--der", BINARY), ("--der --digest", digest)]}
    for options, data in ways[kind]:
        ctl(f"sign {kind} --version 1 --format raw --out signature {options}", data)
        tool("openssl pkeyutl -verify -pubin -inkey key.pem -sigfile signature -rawin -in message")
    signed = json.loads(ctl(f"sign {kind} --json", digest))
    assert len(bytes.fromhex(signed.pop("signature"))) == (65 if kind == "secp256k1" else 64)
    assert signed == {"format": "hex", "version": 2, "type": kind,
                      "public_key": ctl(f"public-key {kind} --format hex").decode().strip()}
    if kind == "ed25519":
        assert b"--der" in ctl("sign ed25519 --der", BINARY, code=USAGE)


def test_der_has_minimal_integers(ctl: Ctl, node: Node) -> None:
    """OpenSSL refuses any other encoding. One signature in 256 has an integer that is too short."""
    ctl("key create short --type secp256k1")
    pathlib.Path("key.pem").write_bytes(ctl("public-key short"))
    wallet = harness.Wallet((node.dir / "app.key").read_text())
    cases = {}
    with node.connect(wallet) as conn:
        for number in range(20000):
            digest = number.to_bytes(32, "big")
            signature = conn.call("KeyService/Sign", name="short", input=digest).signature
            is_short = any(signature[at] == 0 and signature[at + 1] < 0x80 for at in (0, 32))
            cases["short" if is_short else "padded" if signature[0] >= 0x80 else "plain"] = digest
            if len(cases) == 3:
                break
    assert len(cases) == 3
    for digest in cases.values():
        ctl("sign short --der --format raw --out signature", digest)
        tool("openssl pkeyutl -verify -pubin -inkey key.pem -sigfile signature", digest)


def is_schnorr_signature(x_only_key: bytes, digest: bytes, signature: bytes) -> bool:
    curve, tag = ecdsa.SECP256k1, hashlib.sha256(b"BIP0340/challenge").digest()
    point = ecdsa.VerifyingKey.from_string(b"\2" + x_only_key, curve).pubkey.point
    challenge = hashlib.sha256(tag + tag + signature[:32] + x_only_key + digest).digest()
    r, s, e = (int.from_bytes(part, "big") for part in (signature[:32], signature[32:], challenge))
    nonce = curve.generator * s + point * (-e % curve.order)
    return bool(nonce.x() == r and nonce.y() % 2 == 0)


def test_schnorr_signatures_verify_with_the_shown_key(ctl: Ctl) -> None:
    ctl("key create coins --type secp256k1")
    digest, root = os.urandom(32), "--script-root " + "ab" * 32
    point = ctl("public-key coins --format raw")
    shown = []
    for options in "--schnorr", "--taproot", "--taproot " + root:
        key = json.loads(ctl(f"public-key coins {options} --json"))
        signed = json.loads(ctl(f"sign coins {options} --json", digest))
        x_only_key = ctl(f"public-key coins {options} --format raw")
        assert key["x_only_key"] == signed["x_only_key"] == x_only_key.hex()
        assert key["public_key"] == signed["public_key"] == point.hex()
        assert is_schnorr_signature(x_only_key, digest, bytes.fromhex(signed["signature"]))
        shown.append(key)
    assert len({key["x_only_key"] for key in shown}) == 3 and "address" not in shown[0]
    assert ctl("public-key coins --schnorr").decode() == point[1:33].hex() + "\n"
    address = "public-key coins --taproot --format address "
    assert ctl(address + root).decode() == shown[2]["address"] + "\n"
    for network, start in ("mainnet", b"bc1p"), ("signet", b"tb1p"), ("regtest", b"bcrt1p"):
        text = ctl(address + "--network " + network).strip()
        assert text.startswith(start) and len(text) == len(start) + 58
    ctl("sign coins --taproot", digest + b"\n", code=USAGE)


def test_macs_verify_after_a_rotation(ctl: Ctl) -> None:
    ctl("key create hooks --type hmac-sha256")
    mac = ctl("mac hooks", BINARY).decode().strip()
    ctl("key rotate hooks")
    assert json.loads(ctl("mac hooks --json", BINARY))["mac"][:10] == "0100000002"
    assert ctl("mac hooks --bare --version 1", BINARY).decode().strip() == mac[10:]
    in_base64 = ctl("mac hooks --version 1 --format base64", BINARY).decode()
    for valid in mac, "0x" + mac, in_base64, mac[10:] + " --version 1":
        verified = json.loads(ctl("verify-mac hooks --json " + valid, BINARY))
        assert verified == {"is_valid": True, "version": 1}
    assert b"is valid" in ctl("verify-mac hooks " + mac, BINARY)
    ctl("verify-mac hooks " + mac, BINARY + b"x", code=USAGE)
    for invalid in mac[10:], mac[:-2], mac + "00", mac + " --version 2", mac[10:] + " --version 2":
        ctl("verify-mac hooks " + invalid, BINARY, code=USAGE)
    ctl("key disable hooks --version 1")
    ctl("verify-mac hooks " + mac, BINARY, code=OTHER)


def test_age_files_decrypt(ctl: Ctl) -> None:
    ctl("key create inbox --type age")
    recipient = ctl("public-key inbox --format address").decode()
    ctl("key rotate inbox")
    plaintext = os.urandom(200000)
    for options in "", "--armor":
        file = tool(f"age {options} -r {recipient}", plaintext)
        assert ctl("decrypt inbox", file) == plaintext
    assert ctl("decrypt inbox --version 1", base64.b64encode(file)) == plaintext
    ctl("decrypt inbox --version 2", file, code=USAGE)


def test_anybody_reads_and_verifies_a_published_key(ctl: Ctl, node: Node) -> None:
    ctl("key create wallet --type secp256k1 --public")
    ctl("key create private --type secp256k1")
    run("identity", "new", "unregistered.key")
    anybody = ["--server", node.info["rpc"], "--server-wallet", node.wallet, "--chain-id",
               harness.CHAIN_ID, "--identity", "unregistered.key", "--app-id", 1001, "public-key"]
    fails(NOT_FOUND, *anybody, "private")
    statement = run(*anybody, "wallet", "--json").stdout
    signer = json.loads(ctl("status --json"))["statement_signer"]
    assert f"signer       {signer}\n".encode() in ctl("status")
    verified = run("verify-statement", "-", "--signer", signer, "--app-id", 1001, "--name", "wallet",
                   stdin=statement)
    assert verified.stdout == ctl("public-key wallet") and verified.stdout.startswith(b"-----BEGIN")
    key, other = (ctl(f"public-key {name} --format hex").decode() for name in ("wallet", "private"))
    ctl("key create wallet --type secp256k1 --public --expected-public-key " + key)
    ctl("key create new --type secp256k1 --expected-public-key " + other, code=CONDITION_FAILED)
    ctl("key show new", code=NOT_FOUND)


def verify(statement: dict[str, Any], *options: object) -> Any:
    """Later options override the earlier ones."""
    return run("verify-statement", "-", "--signer", VECTORS["signer"], "--app-id", statement["app_id"],
               "--name", statement["name"], *options, stdin=json.dumps(statement).encode())


def base58(data: bytes) -> str:
    number, text = int.from_bytes(data, "big"), ""
    while number:
        number, digit = divmod(number, 58)
        text = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"[digit] + text
    return "1" * (len(data) - len(data.lstrip(b"\0"))) + text


def test_every_form_is_computed_from_the_signed_key() -> None:
    for vector in {key["type"]: key for key in VECTORS["keys"] if "statement" in key}.values():
        if vector["type"] == "ed25519":
            vector = {**vector, "address": base58(bytes.fromhex(vector["public_key"]))}
        forged = dict(vector["statement"], pem="forged", jwk={}, address="0x" + "66" * 20)
        for member in "pem", "jwk", "public_key", "address":
            done = verify(forged, "--format", member.replace("public_key", "hex"))
            assert done.stdout.decode().strip() == vector.get(member, "").strip()
            assert (done.returncode == DONE) == bool(vector.get(member))
        assert json.loads(verify(forged, "--json").stdout)["pem"] == vector["pem"]


def test_a_signer_is_pinned_for_its_generation_only() -> None:
    vectors = json.loads((ROOT / "tests/vectors/generations.json").read_text())
    zero, one, _ = (row["signer"] for row in vectors["generations"])
    statements = {row["statement"]["generation"]: row["statement"] for row in vectors["keys"]}
    for generation, pins, says in [(0, f"0={zero},1={one}", ""), (1, f"1={one}, 0={zero}", ""),
                                   (1, one, ""),
                                   (2, f"0={zero},1={one}", "no signer is pinned"),
                                   (1, f"0={one},1={zero}", "not signed by"), (1, zero, "not signed by"),
                                   (1, f"1={one},1={zero}", "one address for each"),
                                   (1, f"{zero},{one}", "one address for each"),
                                   (1, f"1={one},129={zero}", "one address for each")]:
        done = verify(statements[generation], "--signer", pins)
        assert (done.returncode, bool(done.stdout)) == ((USAGE, False) if says else (DONE, True)), pins
        assert says.encode() in done.stderr


def test_a_wrong_statement_shows_no_key() -> None:
    statement = VECTORS["keys"][0]["statement"]
    other_key = VECTORS["keys"][1]["statement"]["public_key"]
    for text, done in [("not signed by", verify(statement, "--signer", "0x" + "12" * 20)),
                       ("40 hex digits", verify(statement, "--signer", "0x12")),
                       ("another key", verify(statement, "--app-id", 8)),
                       ("another key", verify(statement, "--name", "other")),
                       ("not signed by", verify(dict(statement, public_key=other_key))),
                       ('"signature"', verify(dict(statement, signature="0x")))]:
        assert (done.returncode, done.stdout) == (USAGE, b"") and text in done.stderr.decode(), done


@pytest.mark.parametrize("line, text", [
    ("key", "needs create"), ("key create k", "--type"), ("key create k --type rsa", "hmac-sha256"),
    ("mac k --bare", "--version"), ("verify-mac k", "NAME MAC"), ("sign k --taproot --der", "no DER"),
    ("sign k --schnorr --script-root " + "00" * 32, "need --taproot"),
    ("sign k --taproot --script-root=", "32 bytes"), ("public-key k --network signet", "need --taproot"),
    ("public-key k --taproot --network main", "mainnet"),
    ("public-key k --taproot --format pem", "no PEM"),
    ("public-key k --schnorr --format address", "only a Taproot"),
    ("public-key k --taproot --app-id 7", "leave out --app-id"),
    ("key create k --type p256 --expected-public-key=", "must be a public key"),
    ("key disable k", "--version N"), ("key disable k --version", "needs a value"),
    ("key disable k --version 0", "1 or more"), ("key rotate k --version 2", "not an option of key"),
    ("derive p --format pem", "hex, base64 or raw."), ("sign k --json --format raw", "not --format raw"),
    ("public-key k --json --format pem", "leave out --format"),
    ("encrypt k --associated-data a --associated-data-file b", "exclude each other"),
    ("verify-statement - --app-id 7 --name wallet", "--signer")])
def test_usage_errors(line: str, text: str) -> None:
    assert text in fails(USAGE, *line.split())


def test_version_still_shows_the_programs() -> None:
    assert run("get", "key", "--version").stdout == run("--version", "status").stdout != b""


def test_a_list_has_every_page(make_node: Any) -> None:
    node = make_node()
    assert json.loads(run("--dev-dir", node.dir, "key", "list", "--json").stdout) == {"keys": []}
    names = ["key/%04d" % number for number in range(1001)]
    with node.connect(harness.Wallet((node.dir / "app.key").read_text())) as conn:
        for name in names:
            conn.call("KeyService/CreateKey", name=name, type="KEY_TYPE_XAES_256_GCM")
    listed = json.loads(run("--dev-dir", node.dir, "key", "list", "--json").stdout)
    assert [key["name"] for key in listed["keys"]] == names

# SPDX-License-Identifier: Apache-2.0
"""novakmsctl with imported and exportable keys, without a cluster. The sample application file already
has the key, so an import succeeds exactly if it reads that key again."""
import json
import os
import pty
import re
import select
import subprocess
import termios
import textwrap
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

import child_keys
from harness import DEADLINE_S, Node, plain_environment, program
from key_files import ETHEREUM, FILES, KEY, SOLANA
from kits import NOT_FOUND, OTHER, USAGE, VECTORS, Kit
from scenario import ctl, run, run_bytes
from wallets import keccak256

PLAIN_APP = VECTORS / "d4b7c48f/novakms.app"
APP = PLAIN_APP.read_text() + (VECTORS / "kit-1/imports.txt").read_text()
EXPECTED = {"secp256k1": ("--address", ETHEREUM), "ed25519": ("--address", SOLANA),
            "p256": ("--public-key", FILES / "p256-public")}
HEX, ORDER = KEY.hex(), "fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141"
PEM, STORE, PAIR = ((FILES / n).read_text() for n in ("secp256k1-pkcs8", "scrypt.json", "solana.json"))


@pytest.fixture(autouse=True)
def app(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    Path("password").write_text("password\n")
    Path("novakms.app").write_text(APP)
    return tmp_path / "novakms.app"


def say(line: str, code: int = 0, **how: Any) -> str:
    done = ctl(*line.split(), code=code, **how)
    return done.stdout + done.stderr


def bring(content: str | bytes, kind: str = "secp256k1", *expected: object, code: int = 0) -> str:
    before = Path("novakms.app").read_bytes()
    done = run_bytes(program("novakmsctl"), "app", "key", "import", ".import/" + kind, "--file", "-",
                     "--password-file", "password", *(expected or EXPECTED[kind]), code=code,
                     stdin=content.encode() if isinstance(content, str) else content)
    said = (done.stdout + done.stderr).decode()
    assert Path("novakms.app").read_bytes() == before and HEX[8:24] not in said
    return said


def keystore(password: bytes = b"password", key: bytes = KEY, iv: bytes = 16 * b"i", **kdf: Any) -> str:
    stretched = Scrypt(b"salt", 32, 4, 8, 1).derive(password)
    body = Cipher(algorithms.AES(stretched[:16]), modes.CTR(iv.rjust(16, b"\0"))).encryptor().update(key)
    return json.dumps({"version": 3, "crypto": {
        "cipher": "aes-128-ctr", "cipherparams": {"iv": iv.hex()}, "ciphertext": body.hex(),
        "kdf": "scrypt", "kdfparams": {"n": 4, "r": 8, "p": 1, "salt": b"salt".hex(), **kdf},
        "mac": keccak256(stretched[16:] + body).hex()}})


# --- key files

@pytest.mark.parametrize("kind, names", [
    ("secp256k1", "hex env cast.json pbkdf2.json secp256k1-sec1 secp256k1-pkcs8 secp256k1-der"),
    ("ed25519", "hex solana.json base58 ed25519-pkcs8"), ("p256", "hex p256-pkcs8 p256-der")])
def test_the_files_of_other_programs(kind: str, names: str) -> None:
    for name in names.split():
        content = (FILES / name).read_bytes()
        assert f"already has .import/{kind} ({kind})" in bring(content, kind)
        if not name.endswith("der"):
            bring(("# Zoë's key\n" + content.decode()).replace("\n", "\r\n").encode("utf-16"), kind)


def test_keys_as_people_paste_them() -> None:
    for text in (f"\ufeff“0X{HEX.upper()}”\u200b", textwrap.fill(HEX, 60), KEY.hex(" "), "00" + HEX,
                 f"Address: {ETHEREUM}\nPrivate key: 0x{HEX}\n", json.dumps([{"private_key": HEX}]),
                 f"Treasury\u00a0{HEX}", json.dumps({"use": "cipher, crypto", "key": HEX}),
                 json.dumps({"key": PEM}), PEM.replace("\n", " "), textwrap.indent(PEM, "  "),
                 (FILES / "p256-pkcs8").read_text() + PEM, STORE.replace("crypto", "Crypto"),
                 keystore(n="4", r=8.0), keystore(iv=15 * b"i")):
        bring(text)
    for text in json.dumps(json.loads(PAIR), indent=2), "KEY=" + PAIR, bytes(json.loads(PAIR)).hex():
        bring(text, "ed25519")


def test_a_key_without_its_leading_zeros() -> None:
    address = "0x" + keccak256(child_keys.public_key("secp256k1", b"\0" + KEY[1:])[1:])[12:].hex()
    for text in HEX[2:], keystore(key=KEY[1:]):
        assert "needs to read the chain" in bring(text, "new", "--address", address, code=USAGE)
        assert "never changes" in bring(text, "secp256k1", "--address", address, code=OTHER)


def test_the_forms_of_the_expected_key() -> None:
    point = child_keys.public_key("secp256k1", KEY)
    x, prefix = point[1:33], 2 + point[64] % 2
    for public, code in ((point, 0), (point[1:], 0), (x, 0), (bytes([prefix]) + x, 0),
                         (bytes([prefix ^ 1]) + x, USAGE), (x[1:], USAGE), (KEY, USAGE)):
        Path("public").write_text(public.hex())
        bring(HEX, "secp256k1", "--public-key", "public", code=code)
    bring(HEX, "secp256k1", "--address", f" {ETHEREUM.lower()}\r")
    for text, reason in (ETHEREUM[:-1] + "f", "checksum"), (HEX, "must be"), ("1" + SOLANA, "must be"):
        assert reason in bring(HEX, "secp256k1", "--address", text, code=USAGE)


REFUSALS = {
    "is empty": ["", "\n"], "seed phrase": [11 * "test " + "junk", ETHEREUM],
    "invalid key": [64 * "0", ORDER, keystore(key=bytes(32))], "cut off": [HEX[:-1]],
    "another key than the expected one": [HEX[:-1] + "0", (FILES / "p256-pkcs8").read_text()],
    "with the address " + SOLANA: [PAIR], "no key pair": [PAIR.replace("97", "98", 1)],
    "64 numbers": [PAIR[:60], PAIR[:-1] + ",1]", PAIR.replace("112", "368", 1)],
    "incomplete PEM": [PEM[:100]], "public key or a certificate": [(FILES / "p256-public").read_text()],
    "password is wrong": [keystore(b"Password")], "not one valid JSON": [STORE[:-1], 2 * STORE],
    "excessive scrypt": [keystore(n=2**21), keystore(n=2**62), keystore(n=2**18, p=9), keystore(r=257)],
    "damaged keystore": [keystore(n=3), keystore(n=4.5), keystore(p=0), keystore(r=-1),
                         keystore(salt=1)],
    "PBKDF2 iterations": [keystore(c=10**7 + 1, prf="hmac-sha256").replace("scrypt", "pbkdf2")],
    "BLS": [STORE.replace('"version": 3', '"version": 4')], "age -d": ["age-encryption.org/v1\n"]}


@pytest.mark.parametrize("reason", REFUSALS)
def test_a_refusal_names_its_cause(reason: str) -> None:
    for text in REFUSALS[reason]:
        assert reason in bring(text, code=USAGE)


def test_pem_files_that_cannot_be_used() -> None:
    for line, reason in (("pkey -aes128 -passout pass:word", "openssl pkey -in"),
                         ("ec -aes128 -passout pass:word", "openssl pkey -in"),
                         ("genpkey -algorithm x25519", "named curves"), ("genrsa 1024", "named curves"),
                         ("ecparam -genkey -name secp384r1", "named curves")):
        assert reason in bring(run("openssl", *line.split(), stdin=PEM).stdout, code=USAGE)


def test_password_files() -> None:
    for saved, meant in (("\ufeffpäss word\r\n", "päss word"), (" a \n", " a "), ("a \n", "a"), ("", ""),
                         ("a\nb\n", "a"), ("a\n", "a\n")):
        Path("password").write_text(saved)
        bring(keystore(meant.encode()))


@pytest.mark.parametrize("typed, code", [(b"s3cret\n", 0), (b"s3cret\x03", USAGE)])
def test_the_terminal_does_not_show_a_password(typed: bytes, code: int) -> None:
    Path("store").write_text(keystore(b"s3cret"))
    line = f"app key import .import/secp256k1 --file store --address {ETHEREUM}"
    assert "--password-file" in say(line, USAGE)
    ours, theirs = pty.openpty()
    with subprocess.Popen(["setsid", "-wc", program("novakmsctl"), *line.split()], stdin=theirs,
                          stdout=theirs, stderr=theirs, env=plain_environment()) as process:
        assert select.select([ours], [], [], DEADLINE_S)[0]
        os.write(ours, typed)
        assert process.wait(DEADLINE_S) == code
    assert b"s3cret" not in os.read(ours, 4096) and termios.tcgetattr(theirs)[3] & termios.ECHO
    os.close(ours)
    os.close(theirs)


def test_usage_errors_repeat_no_key(node: Node) -> None:
    say("app init --new --app local.app")
    base58, usual = (FILES / "base58").read_text(), f"--app novakms.app --address {ETHEREUM} --file"
    for words, reason in ((f"treasury {usual} -", "starts with .import/"),
                          (".import/a --file -", "either"),
                          (f".import/a {usual} - --password-file -", "only one"),
                          (f".import/a {usual} - --dev-dir {node.dir}", "stand-in"),
                          (f".import/a {usual} - --app local.app", "app pin"),
                          (f".import/a {HEX}", "no more"),
                          *((f".import/a {usual} {key}", "history") for key in (HEX, PAIR, base58))):
        said = say("app key import " + words, USAGE, stdin=HEX)
        assert reason in said and not any(key[:20] in said for key in (HEX, PAIR, base58))


# --- the other commands

def test_declarations(app: Path) -> None:
    for words in ".import/a --type p256", ".export/a --type age", ".export/.import/a --type p256":
        say("app key add " + words, USAGE)
    assert "move the funds" in say("app key rotate .import/p256", OTHER)
    assert app.read_text() == APP
    assert "exportable" in say("app key add .export/users --type ed25519 --per-user")
    say("app key rotate .export/users")
    assert ETHEREUM in say("app show")
    assert "Only the public key was compared" in bring(HEX)
    assert {key.get("address") for key in json.loads(say("app show --json"))["keys"]} == {
        ETHEREUM, SOLANA, None}
    say("app key retire .import/secp256k1 --version 1")
    assert "retired" in say("app key activate .import/secp256k1", OTHER)
    assert "retired" in bring(HEX, code=OTHER)
    assert re.findall("wrapped=.*", app.read_text()) == re.findall("wrapped=.*", APP)


def test_another_deployment_gets_no_imported_key() -> None:
    say("app key add .export/users --type ed25519 --per-user")
    Path("bound").write_text(PLAIN_APP.read_text().replace("app_id=2", "app_id=3"))
    assert ".import/p256 is not copied" in say("app key sync --like novakms.app --app bound")
    assert ".export/users" in Path("bound").read_text() and ".import" not in Path("bound").read_text()


def test_a_development_file_has_stand_ins_until_it_is_bound(node: Node) -> None:
    say("app key retire .import/secp256k1 --version 1")
    say("app init --like novakms.app --app local")
    assert "stand-in" in say("app key add .import/new --type ed25519 --app local")
    assert "wrapped" not in Path("local").read_text()
    for name in "new", "p256":
        say(f"sign .import/{name} --app local", at=node, stdin="message")
    assert "only one version" in say("key rotate .import/new --app local", USAGE, at=node)
    Path("cluster").write_text(f"chain_id=1\nkms_app_id=9\napp_registry=0x{40 * '1'}\n"
                               f"kms_registry=0x{40 * '2'}\nrpc_url=http://127.0.0.1:{node.http[1]}\n")
    for command, name in ("init --like local", "copy"), ("pin", "local"):
        said = say(f"app {command} --app {name} --cluster cluster --app-id 3 --signer 0={ETHEREUM}")
        assert said.count("app key import") == 3 and "secp256k1" not in said
        assert re.findall(r"key='(\S+)", Path(name).read_text()) == ["cards", "tokens", "users"]


def test_a_development_node_has_a_stand_in_that_can_be_disabled(node: Node) -> None:
    key = ".import/ed25519 --app novakms.app"
    shown = json.loads(ctl("public-key", "--json", *key.split(), at=node).stdout)
    assert shown["address"] != SOLANA and "signature" not in shown
    say("sign " + key, at=node, stdin="message")
    say("key disable .import/ed25519 --version 1", at=node)
    assert ".import/ed25519  ed25519  newest 1  enabled none" in say("key list", at=node)
    assert "disabled" in say("sign " + key, OTHER, at=node, stdin="message")


def test_the_kit_opens_an_import_only_as_the_file_declares_it(app: Path) -> None:
    kit = Kit(VECTORS / "kit-1/app.kit", "--app", app)
    say("app key retire .import/p256 --version 1")
    assert {kit.get("key .import/" + kind) for kind in EXPECTED} == {HEX}
    assert {ETHEREUM, SOLANA} < {key.get("address") for key in kit.json()["keys"]}
    bring(kit.get("key .import/ed25519 --form solana"), "ed25519")
    kit.refuses(OTHER, "key .import/p256 --type ed25519 --generation 0")
    kit.refuses(USAGE, "key .import/p256 --user ada")
    kit.refuses(NOT_FOUND, "key .import/other --type p256 --version 1 --generation 0")
    public = child_keys.public_key("ed25519", KEY)
    app.write_text(APP.replace("/p256", "/moved").replace(public.hex(), public[::-1].hex()))
    for name in "moved", "ed25519":
        assert "is damaged" in kit.refuses(OTHER, "key .import/" + name)
    listing = kit.run("")
    assert ETHEREUM in listing.stdout and listing.stderr.count("cannot be opened") == 2

# SPDX-License-Identifier: Apache-2.0
"""The offline exit with the files of every release, and with wrong and hostile input. No node runs."""
import base64
import hashlib
import hmac
import json
import re
import shutil
import struct
import tarfile
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization

import bip340
import child_keys
from kits import (DATE_MS, INTERNAL, NOT_FOUND, OTHER, OWNER_KEY, PERMISSION, RECIPIENT, USAGE, VECTORS,
                  Kit, address_of, backup_parts, encrypt, hkdf, make, read_kit, record, refusal,
                  with_backup, write_shares)
from scenario import run
from wallets import keccak256

V1, V2, V4, V5 = (VECTORS / name for name in ("03c4a16", "0ad05b44", "c50593f9", "d4b7c48f"))
APP_FILE = V5 / "novakms.app"
PRINTED = dict(line.split() for line in (V5 / "output.txt").read_text().splitlines())
V5_SHARES = [path for n in (1, 2) for path in (V5 / f"custodian-{n}/shares", V2 / f"shares/key-{n}.txt")]
SAMPLE = Kit(VECTORS / "kit-1/app.kit", "--app", APP_FILE)
FIRST, SECOND, THIRD, ABANDONED = (bytes([byte]) * 32 for byte in b"\x42\x43\x44\x45")


def folders(shares: Path, *numbers: int) -> list[Path]:
    return [path for n in numbers for path in (shares / str(n), shares / f"key-{n}.txt")]


def disk_key(kit: Kit, generation: int) -> str:
    return kit.get("derive disk --kdf nova-v1 --generation", generation)


def data(kit: Kit) -> dict[bytes, bytes]:
    return {base64.b64decode(row["name_base64"]): base64.b64decode(row["value_base64"])
            for row in map(json.loads, kit.get("data").splitlines())}


def saved(folder: Path, parts: list[bytes]) -> list[object]:
    (folder / "backup").write_bytes(b"".join(parts))
    return with_backup(folder / "backup")


def edited_app(folder: Path, old: str, new: str) -> Path:
    text = re.sub("#.*\n", "", APP_FILE.read_text())
    assert old in text
    (folder / "edited.app").write_text(text.replace(old, new))
    return folder / "edited.app"


# --- released files

def test_release_0_5_and_the_sample_kit(tmp_path: Path) -> None:
    made = make(tmp_path, 2, *V5_SHARES, *with_backup(V5 / "kms.backup"), "--app", APP_FILE)
    assert list(tmp_path.iterdir()) == [made.path]
    assert read_kit(made.path)[2] == read_kit(SAMPLE.path)[2]
    card = SAMPLE.get("value card --format base64")
    assert PRINTED == {
        "derived": SAMPLE.get("derive disk"), "address": SAMPLE.get("address users --user ada"),
        "mac": SAMPLE.get("mac tokens", stdin="message"), "secret": SAMPLE.get("secret token"),
        "card": SAMPLE.get("decrypt cards --user ada --associated-data row", stdin=card)}
    assert "another key, user" in SAMPLE.refuses(USAGE, "decrypt cards --user ada", stdin=card)
    for mac in PRINTED["mac"], PRINTED["mac"][10:]:
        SAMPLE.run("verify-mac tokens", mac, stdin="message")
        SAMPLE.run("verify-mac tokens", mac, stdin="another", code=USAGE)


def test_release_0_4_with_a_detached_generation(tmp_path: Path) -> None:
    shares = shutil.copytree(V4 / "shares", tmp_path / "shares")
    derived = (shares / "derived.txt").read_text().split()
    kit = make(tmp_path, 1001, *folders(shares, 1, 3))
    assert [disk_key(kit, n) for n in range(3)] == derived
    for number in 1, 3:
        next(shares.glob(f"{number}/*generation-1-*.age")).unlink()
        said = refusal(tmp_path, 1001, *folders(shares, 1, 3))
        assert "nothing confirms that the cluster used generation 2 (7c9e5fe9)" in said
        assert "generation 1 is missing" in said and ("1 of the 2 needed" in said) == (number == 1)
    kit = make(tmp_path, 1001, *folders(shares, 1, 3), "--allow-missing")
    assert [disk_key(kit, n) for n in (0, 2)] == derived[::2]
    assert "generation 1 is missing" in kit.refuses(NOT_FOUND, "derive d --kdf nova-v1 --generation 1")


@pytest.mark.parametrize("release", ["7e97fcb5", "c50593f9"])
def test_shares_with_a_backup_of_releases_0_3_and_0_4(tmp_path: Path, release: str) -> None:
    files = VECTORS / release / "exit"
    printed = dict(line.split() for line in (files / "output.txt").read_text().splitlines())
    shares = [path for n in (1, 2) for path in (files / str(n), V2 / f"shares/key-{n}.txt")]
    kit = make(tmp_path, 1001, *shares, "--backup-file", files / "kms.backup",
               "--backup-hash", printed.pop("hash"))
    assert printed == {**{f"wallet-{n}": kit.get("address wallet --version", n) for n in (1, 2)},
                       **{f"disk-{n}": disk_key(kit, n) for n in (0, 1)}}
    assert data(kit) == {b"greeting": b"hello", b"token": b"s3cret"}


def test_the_shares_of_releases_0_1_and_0_2(tmp_path: Path) -> None:
    kit = make(tmp_path, 1001, *folders(V2 / "shares", 1, 2))
    assert [disk_key(kit, n)[:16] for n in (0, 1)] == ["0f903ea67b802f8d", "b3bb02fab78759fb"]
    pairs = {n: (V1 / f"shares/share-{n}.age", V1 / f"shares/key-{n}.txt") for n in (1, 2, 3)}
    for n, (share, key) in pairs.items():
        run("age", "-d", "-i", key, "-o", tmp_path / f"secret.00{n}", share)
    run("gfcombine", *tmp_path.glob("secret.*"))
    kit = make(tmp_path, 7, *pairs[3], *pairs[2], *pairs[1])
    assert disk_key(kit, 0) == hkdf((tmp_path / "secret").read_bytes(), b"nova-kms:app:7", b"disk").hex()


def test_the_backups_of_release_0_1(tmp_path: Path) -> None:
    shares = write_shares(tmp_path, FIRST)
    kit = make(tmp_path, 1001, *shares, *with_backup(VECTORS / "backup-1"))
    assert data(kit) == {b"wallet": b"a value of version 1", b"short": b"a day"}
    kit = make(tmp_path, 1001, *shares, *with_backup(V1 / "kms.backup"))
    assert kit.get("value greeting") == "hello" and b"gone" not in data(kit)
    assert kit.get("wallet") == 32 * "11"
    assert [wallet["address"] for wallet in kit.json()["wallets"]] == [address_of(32 * "11")]
    assert "not a private key" in kit.refuses(OTHER, "wallet greeting")


def test_release_0_2_with_lost_and_reused_versions(tmp_path: Path) -> None:
    with tarfile.open(V2 / "dev.tar.gz") as tar:
        tar.extractall(tmp_path)
    first, second = (bytes.fromhex(next(tmp_path.glob(name)).read_text().split()[0][-64:])
                     for name in ("dev/master.key", "dev/generation-1-*"))
    assert "generation that encrypts" in refusal(tmp_path, 1001, *write_shares(tmp_path, first),
                                                 *with_backup(V2 / "g1.backup"))
    latest = with_backup(tmp_path / "dev/data.backup")  # Encrypted with generation 0.
    assert "generation 1 is missing" in refusal(tmp_path, 1001, tmp_path, OWNER_KEY, *latest)
    shares = write_shares(tmp_path, first, second)
    for name in "g0.backup", "g1.backup":
        assert make(tmp_path, 1001, *shares, *with_backup(V2 / name)).get("value greeting") == "hello"
    kit = make(tmp_path, 1001, *shares, *latest)
    assert data(kit) == {b"greeting": b"hello", b"token": b"s3cret"}
    assert "versions 1 to 2" in kit.run("address wallet --version 1 --users -", stdin="ada").stderr
    assert "no such app wallet" in kit.refuses(NOT_FOUND, "wallet")
    assert "Give --version, from 1 to 2" in kit.refuses(USAGE, "address wallet")
    for version, generation, is_lost in (1, 0, False), (2, 1, False), (2, 0, True), (3, 0, True):
        tag = f"v{version}-g{generation}"
        by_hand = f" --version {version} --generation {generation} --type {{}}" if is_lost else ""
        card = "--associated-data", "row", "--file", V2 / f"card-{tag}.txt"
        assert kit.get("address wallet" + (by_hand.format("secp256k1") or f" --version {version}")) == (
            json.loads((V2 / f"wallet-{tag}.json").read_text())["address"])
        assert kit.get("decrypt cards" + by_hand.format("xaes-256-gcm"), *card) == "card " + tag
        assert kit.get("decrypt inbox" + by_hand.format("age"), "--file",
                       V2 / f"letter-{tag}.age") == "letter " + tag
        if is_lost:
            assert f"names version {version} and generation 0" in kit.refuses(
                USAGE if version == 2 else NOT_FOUND, "decrypt cards", *card)


# --- making a kit

def test_wrong_shares_are_named(tmp_path: Path) -> None:
    one, key, two, _ = V5_SHARES
    for operands in (one, key), (one, key, one, key), (one, key, two, key):
        assert "too few shares of generation 0 (254e851c): 1 of the 2" in refusal(tmp_path, 2, *operands)
    others = folders(V4 / "shares", 1, 2)
    assert "different clusters" in refusal(tmp_path, 2, *V5_SHARES, *others, code=USAGE)
    assert "do not yield the signer" in refusal(tmp_path, 2, *others, "--app", APP_FILE)
    assert "and then their key" in refusal(tmp_path, 2, key, one, code=USAGE)
    later = edited_app(tmp_path, "signer_generation=0", "signer_generation=1")
    assert "generation 1 is missing" in refusal(tmp_path, 2, *V5_SHARES, "--app", later)


def test_a_damaged_share_or_a_lost_text_is_survived(tmp_path: Path) -> None:
    shares = shutil.copytree(V4 / "shares", tmp_path / "shares")
    next(shares.glob("1/*generation-2-*.age")).write_text("damaged")
    assert disk_key(make(tmp_path, 1001, *folders(shares, 1, 2, 3)), 2) in (
        shares / "derived.txt").read_text().split()
    text = shutil.copytree(V5_SHARES[0], tmp_path / "one") / "share-1.txt"
    text.write_text(text.read_text().replace("chain: 84532", "chain: 1"))
    assert "was altered" in refusal(tmp_path, 2, text.parent, *V5_SHARES[1:])
    text.unlink()
    kit = Kit(make(tmp_path, 2, text.with_suffix(".age"), *V5_SHARES[1:]).path, "--app", APP_FILE)
    assert kit.get("address users --user ada") == PRINTED["address"]
    for line in "secret token", "value card", "wallet", "data":
        assert "without a backup" in kit.refuses(OTHER, line)


def test_a_text_cannot_renumber_a_generation(tmp_path: Path) -> None:
    shares = write_shares(tmp_path, FIRST, SECOND)
    for text in tmp_path.glob("*.txt"):
        text.write_text(re.sub("(generation: |parent-of-)1", r"\g<1>2", text.read_text()))
    assert "was altered" in refusal(tmp_path, 7, *shares, "--allow-missing")


def test_an_abandoned_rotation_is_never_taken_on_a_guess(tmp_path: Path) -> None:
    expected = hkdf(SECOND, b"nova-kms:app:7", b"disk").hex()
    shares = write_shares(tmp_path, FIRST, ABANDONED)
    write_shares(tmp_path, FIRST, SECOND)
    assert "two secrets claim generation 1" in refusal(tmp_path, 7, *shares, "--allow-missing")
    assert disk_key(make(tmp_path, 7, *shares, *saved(tmp_path, backup_parts(SECOND))), 1) == expected
    (tmp_path / f"share-1-{keccak256(SECOND).hex()[:8]}.age").unlink()
    assert "two secrets claim generation 1" in refusal(tmp_path, 7, *shares)
    write_shares(tmp_path, FIRST, SECOND, THIRD)
    assert disk_key(make(tmp_path, 7, *shares), 1) == expected


def test_the_custodians_name_the_app_and_the_hash(tmp_path: Path) -> None:
    for app_id in 0, 1 << 61, INTERNAL + 2, 2**64 - 2:
        assert "--app-id" in refusal(tmp_path, app_id, *V5_SHARES, code=USAGE)
    assert "is of app 2" in refusal(tmp_path, 3, *V5_SHARES, "--app", APP_FILE, code=USAGE)
    assert "own records" in refusal(tmp_path, 2, *V5_SHARES, "--backup-file", V5 / "kms.backup",
                                    code=USAGE)


def test_a_hostile_backup_makes_no_kit(tmp_path: Path) -> None:
    shares, good = write_shares(tmp_path, FIRST), record(FIRST, 7, b"key", b"value")
    header, one, two, end = parts = backup_parts(FIRST, good, record(FIRST, 7, b"key", None))
    recorded, whole = saved(tmp_path, parts), b"".join(parts)
    flipped = [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:] for at in range(20, len(whole), 61)]
    for content in whole[:-1], header, b"".join(backup_parts(FIRST, good)), *flipped:
        (tmp_path / "backup").write_bytes(content)
        said = refusal(tmp_path, 7, *shares, *recorded)
        assert "is damaged" in said and not re.search("[0-9a-f]{64}", said)
    # These fail even if the custodians take the hash from the file.
    foreign = good[:22] + record(FIRST, 8, b"key", b"value")[22:]
    bodies = foreign, good[:-1], *(record(FIRST, INTERNAL + 7, k, b"\1") for k in (b"", b"ka", b"sa"))
    for parts in [header, one, end], [header, two, one, end], *(backup_parts(FIRST, b) for b in bodies):
        assert "is damaged" in refusal(tmp_path, 7, *shares, *saved(tmp_path, parts))


def test_a_kit_has_only_the_live_records_and_roots_of_its_app(tmp_path: Path) -> None:
    earlier = [record(FIRST, 7, key, b"old") for key in (b"\xff", b"deleted", b"expired")]
    later = [record(FIRST, 7, b"\xff", b"new", DATE_MS + 1), record(FIRST, 7, b"deleted", None),
             record(FIRST, 7, b"expired", b"new", DATE_MS), record(FIRST, 7, b"empty", b""),
             record(FIRST, INTERNAL + 7, b"sdeleted", b"\1\1" + bytes(56)),
             *(record(FIRST, app_id, b"sother", b"\1" + bytes(60)) for app_id in (8, INTERNAL + 8))]
    backup = saved(tmp_path, backup_parts(FIRST, b"".join(earlier), b"".join(later)))
    kit = make(tmp_path, 7, *write_shares(tmp_path, FIRST), *backup)
    assert read_kit(kit.path)[2][:-65] == b"".join([
        struct.pack(">QQ20sQ", 7, 1, 20 * b"\x11", DATE_MS), bytes.fromhex(str(backup[3])[2:]), b"\1\0",
        *(hmac.digest(b"nova-kms:%sapp:7" % part, FIRST, "sha256") for part in (b"", b"v2:", b"keys:")),
        struct.pack(">cHIQ5s", b"v", 5, 0, 0, b"empty"),
        struct.pack(">cHIQ4s", b"v", 1, 3, DATE_MS + 1, b"\xffnew")])
    assert data(kit) == {b"empty": b"", b"\xff": b"new"}
    assert (kit.get("value ff --key-format hex"), kit.get("value empty")) == ("new", "")


# --- opening a kit

def test_only_a_genuine_kit_opens(tmp_path: Path) -> None:
    line, file = "address users --user ada", tmp_path / "forged"
    header, key, plain = read_kit(SAMPLE.path)
    file.write_bytes(header + encrypt(key, plain[:142] + bytes(32) + plain[174:], header))
    for trust in SAMPLE.trust, make(tmp_path, 2, *V5_SHARES).trust:
        assert "has not signed" in Kit(file, *trust).refuses(PERMISSION, line)
    assert "genuine" in Kit(file).refuses(USAGE, line)
    other = make(tmp_path, 3, *V5_SHARES)
    assert "is of app 3" in Kit(other.path, *SAMPLE.trust).refuses(PERMISSION, line)
    later = Kit(SAMPLE.path, "--app", edited_app(tmp_path, "signer_generation=0", "signer_generation=1"))
    assert "generation 1 is missing" in later.refuses(PERMISSION, line)
    assert later.get(line, *other.trust[2:]) == PRINTED["address"]
    pins = f"0={other.trust[3]}"
    assert later.get(line, "--signer", pins) == PRINTED["address"]
    later.refuses(PERMISSION, line, "--signer", f"{pins},1=0x{20 * '12'}")
    for length in 0, 12, 100, len(header) + 30, -1:
        file.write_bytes(SAMPLE.path.read_bytes()[:length])
        assert "is damaged" in Kit(file, *SAMPLE.trust).refuses(OTHER, line)
    assert RECIPIENT in SAMPLE.refuses(OTHER, line, "--identity", V5_SHARES[1])


def test_no_key_is_guessed(tmp_path: Path) -> None:
    for line in ("address typo", "address typo --type p256 --version 1", "address users#a --version 2",
                 "address typo --type p256 --generation 0", "address users#a --generation 1"):
        assert "give --type, --version and --generation" in SAMPLE.refuses(NOT_FOUND, line)
    for line in ("address users", "address users --user=", "address users@0 --user a", "address tokens",
                 "derive disk --user ada", "key users#a --context b", "key users#a --form solana"):
        SAMPLE.refuses(USAGE, line)
    assert all("address" not in key for key in SAMPLE.json()["keys"])
    bare = make(tmp_path, 2, *V5_SHARES)
    bare.refuses(NOT_FOUND, "address users --user ada")
    bare.refuses(USAGE, "derive disk --generation 0")
    done = bare.run("address users --user ada --type secp256k1 --version 1 --generation 0")
    assert done.stdout.strip() == PRINTED["address"] and "nothing confirms" in done.stderr
    retyped = Kit(SAMPLE.path, "--app", edited_app(tmp_path, "users secp256k1", "users ed25519"))
    assert "Both keys may have been used" in retyped.refuses(USAGE, "address users --user ada")
    assert retyped.get("address users --user ada --type secp256k1") == PRINTED["address"]
    assert retyped.run("").stdout.count("the sources disagree") == 2


def test_nothing_secret_is_written_unasked_and_no_file_is_replaced(tmp_path: Path) -> None:
    for line in "key users#ada", "derive disk", "secret token", "data", "mac tokens":
        assert SAMPLE.run(line, code=USAGE).stdout == ""
        out = tmp_path / line
        done = SAMPLE.run(line, "--json", "--out", out)
        assert out.stat().st_mode & 0o777 == 0o600
        assert out.read_text().strip() not in done.stdout + done.stderr + SAMPLE.run("").stdout
        assert "is not replaced" in SAMPLE.run(line, "--out", out, code=OTHER).stderr


def test_every_stored_wallet_is_listed(tmp_path: Path) -> None:
    values = {b"app/bad": b"text", b"app/main": b"0x" + 32 * b"11", b"conflict/ab/main": 32 * b"\x11"}
    body = b"".join(record(FIRST, 7, b"wallet/eth/%s/private_key" % k, v) for k, v in values.items())
    kit = make(tmp_path, 7, *write_shares(tmp_path, FIRST), *saved(tmp_path, backup_parts(FIRST, body)))
    assert [row["address"] for row in kit.json()["wallets"]] == [None, *2 * [address_of(32 * "11")]]
    assert kit.get("wallet") == 32 * "11"


def test_a_variable_changes_no_derived_key_unnoticed() -> None:
    for kdf in "nova-v1", "nova-v2":
        done = SAMPLE.run("derive disk --out /dev/stdout", env={"NOVAKMS_KDF": kdf})
        assert ("warning" in done.stderr) == (done.stdout.strip() != PRINTED["derived"])


def test_a_list_of_users() -> None:
    ids = ["ada", "a b:c#d%", "zoë", 300 * "x", "12e4", ' "a|b"\n']
    text = "\ufeff" + "\r\n".join([*ids[:-1], "", "  ", json.dumps(ids[-1])])
    rows = [json.loads(line) for line in SAMPLE.get("key users --users -", stdin=text).splitlines()]
    assert [row["id"] for row in rows] == ids and rows[0]["address"] == PRINTED["address"]
    assert rows[1]["name"] == "users#a%20b%3Ac%23d%25"
    for row in rows:
        assert row["address"] == SAMPLE.get("address users --user", row["id"])
        assert row["address"] == address_of(row["private_key"])
    done = SAMPLE.run("address users --users -", stdin=text)
    assert "private_key" not in done.stdout
    assert PRINTED["address"] in done.stderr and "Ids: 6." in done.stderr
    assert "white space at an end. Remove" in SAMPLE.refuses(USAGE, "key users --users -", stdin="bob ")
    for line in ("bob\t7", '"bob', '""', "\ufeffbob", "bob\u200b", "42,bob", "bob;", "42|bob", '["bob"]',
                 '{"id":42}', "42.0", "1.23457E+11", "(2 rows)"):
        assert "line 2" in SAMPLE.refuses(USAGE, "key users --users -", stdin="ada\n" + line)


def from_base58(text: str, length: int) -> bytes:
    digits = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
    return int(sum(digits.index(c) * 58**i for i, c in enumerate(text[::-1]))).to_bytes(length, "big")


@pytest.mark.parametrize("number, kind", enumerate(
    ["xaes-256-gcm", "secp256k1", "ed25519", "p256", "age", "hmac-sha256"], 1))
def test_the_forms_of_a_private_key(tmp_path: Path, number: int, kind: str) -> None:
    kit = make(tmp_path, 7, *write_shares(tmp_path, FIRST, SECOND))
    key = f"k --type {kind} --version 3 --generation 1"
    secret = hkdf(SECOND, b"nova-kms:keys:app:7", struct.pack(">IcIIBIB", 1, b"k", 10, 1, number, 3, 0))
    assert kit.get(f"key {key} --form hex") == secret.hex()
    if kind == "age":
        recipient = run("age-keygen", "-y", stdin=kit.get(f"key {key}")).stdout.strip()
        assert recipient == kit.get(f"address {key}")
    if kind not in ("secp256k1", "ed25519", "p256"):
        kit.refuses(USAGE, f"key {key} --form pem")
        return
    public, pem = child_keys.public_key(kind, secret), kit.get(f"key {key} --form pem")
    assert "Key is valid" in run("openssl", "pkey", "-check", "-noout", stdin=pem).stdout
    assert serialization.load_pem_private_key(pem.encode(), None).public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo).endswith(public)
    if kind == "ed25519":
        assert bytes(json.loads(kit.get(f"key {key} --form solana"))) == secret + public
        assert from_base58(kit.get(f"key {key} --form base58"), 64) == secret + public
    if kind == "secp256k1":
        for network, first, prefix in ("mainnet", b"\x80", "bc"), ("regtest", b"\xef", "bcrt"):
            body = first + secret + b"\1"
            assert from_base58(kit.get(f"key {key} --form wif --network", network), 38) == (
                body + hashlib.sha256(hashlib.sha256(body).digest()).digest()[:4])
            assert kit.get(f"address {key} --taproot --network", network) == bip340.address(
                prefix, bip340.output_key(public[1:33], b"")[0])

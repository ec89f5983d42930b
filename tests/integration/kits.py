# SPDX-License-Identifier: Apache-2.0
"""Makes and opens kits with novakmsctl. Also writes shares and backups, and reads kits, from the
documented formats alone."""
import hashlib
import hmac
import json
import os
import re
import struct
from pathlib import Path
from typing import Any

from cryptography.hazmat.primitives.ciphers import aead, algorithms
from cryptography.hazmat.primitives.cmac import CMAC

from harness import ROOT
from scenario import Done, ctl, run_bytes
from devnet_chain import cast
from wallets import keccak256

VECTORS = ROOT / "tests/vectors"
OWNER_KEY = VECTORS / "kit-1/key.txt"
RECIPIENT = re.findall(r"age1\w+", OWNER_KEY.read_text())[0]
INTERNAL = 6 << 61
DATE_MS = 1_700_000_000_000
OTHER, USAGE, NOT_FOUND, PERMISSION = 1, 2, 3, 4


class Kit:
    """A kit, with the options that authenticate it."""

    def __init__(self, path: Path, *trust: object, identity: Path = OWNER_KEY) -> None:
        self.path, self.trust, self.identity = path, trust, identity

    def run(self, line: str, *more: object, **how: Any) -> Done:
        return ctl("exit", "open", self.path, "--identity", self.identity, *self.trust, *line.split(),
                   *more, **how)

    def get(self, line: str, *more: object, stdin: str = "") -> str:
        return self.run(line, *more, "--out", "/dev/stdout", stdin=stdin).stdout.removesuffix("\n")

    def json(self, line: str = "") -> Any:
        return json.loads(self.run(line, "--json").stdout)

    def refuses(self, code: int, line: str, *more: object, stdin: str = "") -> str:
        done = self.run(line, *more, "--out", "/dev/stdout", code=code, stdin=stdin)
        assert done.stdout == ""
        return done.stderr


def make(folder: Path, app_id: int, *words: object) -> Kit:
    path = folder / f"{len(list(folder.glob('*.kit')))}.kit"
    made = json.loads(ctl("exit", "kit", "--app-id", app_id, "--recipient", RECIPIENT, "--out", path,
                          "--json", *words).stdout)
    return Kit(path, "--app-id", app_id, "--signer", made["kit"]["generations"][0]["signer"])


def refusal(folder: Path, app_id: int, *words: object, code: int = OTHER) -> str:
    done = ctl("exit", "kit", "--app-id", app_id, "--recipient", RECIPIENT, "--out", folder / "refused",
               *words, code=code)
    assert not (folder / "refused").exists()
    return done.stderr


def with_backup(path: Path) -> list[object]:
    return ["--backup-file", path, "--backup-hash", ctl("backup", "--hash", path).stdout.strip()]


def hkdf(secret: bytes, salt: bytes, info: bytes) -> bytes:
    return hmac.digest(hmac.digest(salt, secret, "sha256"), info + b"\1", "sha256")


def xaes(key: bytes, nonce: bytes) -> aead.AESGCM:
    halves = [CMAC(algorithms.AES(key)) for _ in range(2)]
    for number, half in enumerate(halves, 1):
        half.update(b"\0%cX\0" % number + nonce[:12])
    return aead.AESGCM(b"".join(half.finalize() for half in halves))


def encrypt(key: bytes, plain: bytes, associated: bytes) -> bytes:
    nonce = os.urandom(24)
    return nonce + xaes(key, nonce).encrypt(nonce[12:], plain, associated)


def read_kit(path: Path, identity: Path = OWNER_KEY) -> tuple[bytes, bytes, bytes]:
    """Returns the header, the key and the plaintext."""
    file = path.read_bytes()
    end = 47 + int.from_bytes(file[45:47], "big")
    header, rest = file[:end], file[end:]
    key = run_bytes("age", "-d", "-i", identity, stdin=header[47:]).stdout
    return header, key, xaes(key, rest).decrypt(rest[12:24], rest[24:], header)


def write_shares(folder: Path, *secrets: bytes) -> list[Path]:
    """Writes both shares of the last of these generations, and returns the operands of `exit kit`."""
    folder.mkdir(exist_ok=True)
    newest, hashes = len(secrets) - 1, [keccak256(secret) for secret in secrets]
    shares = {x: bytes(byte ^ x for byte in secrets[-1]) for x in (1, 2)}  # f(x) = secret + x
    lines = ["chain: 1", f"KMSRegistry: 0x{20 * '11'}", f"secret-keccak256: {hashes[0].hex()}",
             "needed: 2", "count: 2"]
    if newest:
        lines += [f"KMSGenerations: 0x{20 * '22'}", f"generation: {newest}",
                  f"generation-keccak256: {hashes[-1].hex()}"]
    for number in range(newest, 0, -1):
        info = struct.pack(">I", number) + hashes[number - 1]
        stream = hkdf(secrets[number], b"nova-kms:generation:1", info)
        parent = bytes(a ^ b for a, b in zip(stream, secrets[number - 1]))
        lines.append(f"parent-of-{number}: {hashes[number - 1].hex()} {parent.hex()}")
    lines += [f"{'generation-' if newest else ''}share-{x}-sha256: {hashlib.sha256(share).hexdigest()}"
              for x, share in shares.items()]
    for x, share in shares.items():
        file = folder / f"share-{x}-{hashes[-1].hex()[:8]}.age"
        run_bytes("age", "-r", RECIPIENT, "-o", file, stdin=share)
        file.with_suffix(".txt").write_text("\n".join([*lines, f"number: {x}\n"]))
    return [folder, OWNER_KEY]


def record(secret: bytes, app_id: int, key: bytes, value: bytes | None, expires_ms: int = 0) -> bytes:
    """A record of a backup of version 1. None deletes the key."""
    data_key = hkdf(secret, b"nova-kms:app:%d" % app_id, b"data_key")
    stored = b"" if value is None else encrypt(data_key, value, struct.pack(">Q", app_id) + key)
    return struct.pack(">HIQQ", len(key), len(stored), app_id, expires_ms) + key + stored


def backup_parts(secret: bytes, *bodies: bytes) -> list[bytes]:
    """The header, a chunk for each body, and the end."""
    header = b"NovaKMS backup\0\1" + os.urandom(32) + keccak256(secret)
    key, parts, head = hkdf(secret, b"nova-kms:backup:1", header[16:48]), [header], bytes(16)
    for number, body in enumerate([*bodies, b""]):
        head = encrypt(key, struct.pack(">QB16s32xQQ16x", number, 1 if body else 2, head[-16:], DATE_MS,
                                        DATE_MS), header)
        encrypted = body and encrypt(key, body, head)
        parts.append(struct.pack(">I", len(encrypted)) + head + encrypted)
    return parts


def address_of(private_key: str) -> str:
    return cast("wallet", "address", private_key)

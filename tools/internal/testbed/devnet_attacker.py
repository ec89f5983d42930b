# SPDX-License-Identifier: Apache-2.0
"""Checks what a leaked master secret opens after a rotation. This is a second implementation of the
documented formats (shares, generations, backups and named keys), and uses no code of the node."""
from __future__ import annotations

import functools
import hmac
import itertools
import operator
import struct
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from Cryptodome.Cipher import AES
from Cryptodome.Hash import CMAC, keccak
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

BACKUP_MAGIC = b"NovaKMS backup"
BACKUP_HEADER_BYTES = len(BACKUP_MAGIC) + 2 + 32 + 32 + 17  # Version 2.
BACKUP_HEAD_BYTES = 129
XAES_KEY_TYPE = 1


class Entry(NamedTuple):
    """An entry of KMSGenerations."""
    generation: int
    hash: bytes
    parent_hash: bytes
    encrypted_parent: bytes


def keccak256(data: bytes) -> bytes:
    return bytes(keccak.new(digest_bits=256, data=data).digest())


def hkdf(secret: bytes, salt: bytes, info: bytes) -> bytes:
    """The first 32 bytes of HKDF-SHA256."""
    return hmac.digest(hmac.digest(salt, secret, "sha256"), info + b"\x01", "sha256")


def xor(a: bytes, b: bytes) -> bytes:
    return bytes(x ^ y for x, y in zip(a, b))


@functools.cache
def multiply(a: int, b: int) -> int:
    """In GF(256), with libgfshare's polynomial."""
    product = 0
    for bit in range(7, -1, -1):
        product = product << 1 ^ (0x11d if product & 0x80 else 0) ^ (a if b >> bit & 1 else 0)
    return product


def combine(shares: Mapping[int, bytes]) -> bytes:
    """Interpolates Shamir's shares, by their numbers, at 0."""
    terms = []
    for number, share in shares.items():
        others = [other for other in shares if other != number]
        above = functools.reduce(multiply, others, 1)
        below = functools.reduce(multiply, (other ^ number for other in others), 1)
        weight = next(w for w in range(256) if multiply(w, below) == above)
        terms.append([multiply(weight, byte) for byte in share])
    return bytes(functools.reduce(operator.xor, column) for column in zip(*terms))


def xaes_opens(key: bytes, encrypted: bytes, associated: bytes) -> bool:
    """XAES-256-GCM: a nonce of 24 bytes, the ciphertext, and a tag."""
    derived = b"".join(CMAC.new(key, bytes([0, half]) + b"X\0" + encrypted[:12], AES).digest()
                       for half in (1, 2))
    try:
        AESGCM(derived).decrypt(encrypted[12:24], encrypted[24:], associated)
    except InvalidTag:
        return False
    return True


def key_stream(secret: bytes, entry: Entry) -> bytes:
    info = struct.pack(">I", entry.generation) + entry.parent_hash
    return hkdf(secret, b"nova-kms:generation:1", info)


def guesses(share_sets: Iterable[Mapping[int, bytes]], chain: Sequence[Entry]) -> set[bytes]:
    """Returns every value that might be a master secret: the shares and all their combinations, the
    words on chain, and what these yield when an entry is applied to them in either direction."""
    known = {word for entry in chain for word in entry[1:] if isinstance(word, bytes)}
    for shares in share_sets:
        for count in range(1, len(shares) + 1):
            for numbers in itertools.combinations(shares, count):
                known.add(combine({number: shares[number] for number in numbers}))
    derived = {value for secret in known for entry in chain for value in (
        keccak256(secret), key_stream(secret, entry), xor(secret, entry.encrypted_parent),
        xor(key_stream(secret, entry), entry.encrypted_parent))}
    return known | derived


def opens_backup(secret: bytes, file: bytes) -> bool:
    """Decrypts the first chunk's head, whatever hash the header names."""
    header = file[:BACKUP_HEADER_BYTES]
    key = hkdf(secret, b"nova-kms:backup:1", header[len(BACKUP_MAGIC) + 2:][:32])
    return xaes_opens(key, file[len(header) + 4:][:BACKUP_HEAD_BYTES], header)


def opens_ciphertext(secret: bytes, app_id: int, name: bytes, ciphertext: bytes) -> bool:
    """Tries the named key of the ciphertext's generation, and of every earlier one."""
    _, newest, version = struct.unpack(">BII", ciphertext[:9])
    associated = ciphertext[:9] + struct.pack(">QB", app_id, len(name)) + name
    for generation in range(newest + 1):
        info = (struct.pack(">I", len(name)) + name
                + struct.pack(">IIBIB", 10, generation, XAES_KEY_TYPE, version, 0))
        if xaes_opens(hkdf(secret, b"nova-kms:keys:app:%d" % app_id, info), ciphertext[9:], associated):
            return True
    return False


def derives(secret: bytes, app_id: int, path: bytes, key: bytes) -> bool:
    """Returns true if Derive yields this key of 32 bytes with nova-v1."""
    return hkdf(secret, b"nova-kms:app:%d" % app_id, path) == key

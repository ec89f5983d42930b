# SPDX-License-Identifier: Apache-2.0
"""Wallets as Ethereum has them."""
from __future__ import annotations

import hashlib
import os

import ecdsa
from Cryptodome.Hash import keccak
from ecdsa import rfc6979


def keccak256(data: bytes) -> bytes:
    return bytes(keccak.new(digest_bits=256, data=data).digest())


class Key:
    """A secp256k1 key."""

    def __init__(self, key: bytes | str | None = None) -> None:
        """A new one, or of a key: 32 bytes, or the text of a key file."""
        if isinstance(key, str):
            key = bytes.fromhex(key.strip())
        self.key = key or os.urandom(31) + b"\1"
        self.signing_key = ecdsa.SigningKey.from_string(self.key, ecdsa.SECP256k1)
        self.public: bytes = self.signing_key.verifying_key.to_string()
        self.address = keccak256(self.public)[12:]
        self.text = "0x" + self.address.hex()

    def sign(self, text: bytes) -> bytes:
        """EIP-191, 65 bytes."""
        return self.sign_digest(keccak256(b"\x19Ethereum Signed Message:\n%d" % len(text) + text))

    def sign_digest(self, digest: bytes) -> bytes:
        """r, a low s, and a v of 27 or 28."""
        order, secret = ecdsa.SECP256k1.order, int.from_bytes(self.key, "big")
        k = rfc6979.generate_k(order, secret, hashlib.sha256, digest)
        point = ecdsa.SECP256k1.generator * k
        r, is_odd = point.x() % order, point.y() % 2
        s = pow(k, -1, order) * (int.from_bytes(digest, "big") + r * secret) % order
        if s > order // 2:
            s, is_odd = order - s, 1 - is_odd
        return bytes(r.to_bytes(32, "big") + s.to_bytes(32, "big") + bytes([27 + is_odd]))
